// TableSource: each line is a row, and its columns are the values of one task.
#ifndef FANMILL_BATCH_INPUT_TABLE_SOURCE_H_
#define FANMILL_BATCH_INPUT_TABLE_SOURCE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "batch/input/line_reader.h"
#include "batch/input/row_parser.h"
#include "batch/input/value_source.h"

namespace fanmill::cli {

// The name of --colsep precedes this text.
inline constexpr char kNoPattern[] =
    " is literal text, not a pattern. Change the separators first: tr -s ' ' merges "
    "repeated spaces, and tr ';' ',' replaces one separator with another";

class TableSource : public ValueSource {
 public:
  TableSource(LineReader lines, TableFormat format);

  // Leaves out empty lines and rows of blank cells. CSV may begin with Excel's sep=; line. A row
  // with another number of columns than the first is an error that names its line, and so are a
  // quote where none can be and a first row that seems to have other line ends or separators.
  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override;
  std::string Where() const override { return lines_.Where(row_line_); }

 private:
  bool TakeSeparator(std::string_view line);
  bool IsEmpty() const;
  absl::Status CheckColumns();
  absl::Status CheckFirstRow() const;
  absl::Status Wrong(const std::string& what) const;

  LineReader lines_;
  RowParser row_;
  uint64_t row_line_ = 0;
  uint64_t first_line_ = 0;  // of the first row
  size_t first_columns_ = 0;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_TABLE_SOURCE_H_
