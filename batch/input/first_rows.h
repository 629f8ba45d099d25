// FirstRows: the beginning of a table, cut at each separator that it may have. It reads a line only
// when it is asked for a row in that line, so that a slow stream holds up nothing needlessly.
#ifndef FANMILL_BATCH_INPUT_FIRST_ROWS_H_
#define FANMILL_BATCH_INPUT_FIRST_ROWS_H_

#include <cstddef>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "batch/input/line_reader.h"
#include "batch/input/row_parser.h"
#include "lib/core/instant.h"

namespace fanmill::cli {

// FirstRows ends after this many lines, or after the line that exceeds this size.
inline constexpr size_t kFirstLinesMax = 1000;
inline constexpr size_t kFirstBytesMax = 1 << 20;

// A row as one separator cuts it. Lines count from 0.
struct CutRow {
  size_t begin = 0;
  size_t end = 0;
  TableFormat format;              // with the padding that every separator of this row has
  std::vector<std::string> cells;  // without padding
  size_t width = 0;                // the number of cells up to the last one that is not blank
  bool is_comment = false;
};

// A row as each separator cuts it. A separator is missing if the quotes do not fit it.
struct RowCuts {
  bool IsEmpty() const;

  size_t begin = 0;
  size_t end = 0;
  std::vector<CutRow> cuts;
};

class FirstRows {
 public:
  // Also tries the other separators if `may_guess`, unless the format or the first line has chosen
  // one. REQUIRES: `lines` has returned no line yet.
  FirstRows(LineReader& lines, TableFormat format, bool may_guess);

  const TableFormat& format() const { return formats_.front(); }
  size_t begin() const { return begin_; }  // the line after Excel's sep=; line, or 0

  // Returns the row that begins in this line, or nothing at the end of the first rows.
  std::optional<RowCuts> At(size_t line);
  // Returns the next row that is not empty, cut like `row`. Returns nothing if it is invalid.
  std::optional<CutRow> Below(const CutRow& row);
  // Empties the line of dashes that Markdown has below `header`. Returns false if there is none.
  bool DropRuler(const CutRow& header);

  // Calls `on_pause` once if the input pauses for some seconds.
  void OnPause(std::function<void()> on_pause) { on_pause_ = std::move(on_pause); }
  // Lines that arrive later than this count as beyond the end.
  void WaitAtMost(Duration patience);
  // Makes the reader return the lines from this one on again. REQUIRES: it is the last call.
  void PutBackFrom(size_t line);

 private:
  bool Has(size_t line);
  std::optional<CutRow> Cut(size_t line, TableFormat format);

  LineReader& reader_;
  std::vector<TableFormat> formats_;
  std::deque<LineReader::Line> lines_;
  size_t bytes_ = 0;
  size_t begin_ = 0;
  bool has_ended_ = false;
  absl::Status error_;  // of the line after the last one
  std::optional<Instant> deadline_;
  std::function<void()> on_pause_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_FIRST_ROWS_H_
