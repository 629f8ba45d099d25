// Finds the header of a table by the names that COMMAND uses, and with it the separator and the
// padding. The header is the first row that has all names. The speed of a stream never changes the
// choice, but a second header that arrives late goes unnoticed.
#ifndef FANMILL_BATCH_INPUT_TABLE_HEADER_H_
#define FANMILL_BATCH_INPUT_TABLE_HEADER_H_

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/input/line_reader.h"
#include "batch/input/row_parser.h"

namespace fanmill::cli {

// A row with the names makes the header doubtful if it follows within this many lines.
inline constexpr size_t kSecondHeaderLinesMax = 100;

struct TableHeader {
  TableFormat format;
  std::vector<std::string> findings;  // what the user has not asked for: "the separator is ';'"
};

// Leaves `lines` before the header. If no row has all `names`, that is the row that comes closest,
// and the caller reports the missing names. Returns an error if the table has two readings. Calls
// `on_pause` once if the input pauses for some seconds after a row that lacks a name.
// REQUIRES: `lines` has returned no line yet.
absl::StatusOr<TableHeader> FindHeader(LineReader& lines, const TableFormat& format,
                                       const std::vector<std::string>& names,
                                       const std::function<void()>& on_pause = nullptr);

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_TABLE_HEADER_H_
