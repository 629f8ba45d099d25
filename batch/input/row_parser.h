// RowParser: cuts the lines of a table into the cells of a row. Pure.
#ifndef FANMILL_BATCH_INPUT_ROW_PARSER_H_
#define FANMILL_BATCH_INPUT_ROW_PARSER_H_

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"

namespace fanmill::cli {

// How a row is cut. Quotes as RFC 4180 has them: a column between double quotes may hold
// separators, line ends, and "" for one quote.
struct TableFormat {
  // The blanks outside of quotes that are not part of a cell.
  enum class Padding { kNone, kBefore, kAround };

  // Takes the separator from Excel's line sep=; and returns true, if `line` is such a line.
  bool TakeSeparatorLine(std::string_view line);
  bool IsBlank(char c) const { return (c == ' ' || c == '\t') && c != separator[0]; }

  std::string separator = ",";  // REQUIRES: with quotes one byte
  bool quotes = false;
  bool is_sure = false;              // the separator was chosen
  Padding padding = Padding::kNone;  // applies only with quotes
};

// The separators that CSV may have instead of a comma.
inline constexpr char kOtherSeparators[] = {';', '\t', '|'};

// Returns the separator in quotes, as --colsep takes it.
std::string SeparatorText(char separator);

class RowParser {
 public:
  explicit RowParser(TableFormat format) : format_(std::move(format)) {}

  // Begins a row, or continues the one that is open. An empty line is a row without cells.
  absl::Status TakeLine(std::string_view line, std::string_view line_end);

  bool is_open() const { return state_ == State::kQuoted; }  // a quoted cell continues
  std::span<const std::string> cells() const { return {cells_.data(), cell_count_}; }
  // Returns the number of cells up to the last one that is not blank.
  size_t Width() const;
  // The row without the text inside quotes. It is empty after StopOutlines, which saves time.
  const std::string& outline() const { return outline_; }
  void StopOutlines() { keeps_outline_ = false; }
  const TableFormat& format() const { return format_; }

 private:
  enum class State { kBegin, kPlain, kQuoted, kAfterQuote, kAfterCell };

  absl::Status TakeQuotedLine(std::string_view line, std::string_view line_end);
  void TakePlainLine(std::string_view line);
  void BeginCell();
  void EndCell();

  TableFormat format_;
  State state_ = State::kBegin;
  std::vector<std::string> cells_;  // those beyond cell_count_ are kept for their memory
  size_t cell_count_ = 0;
  size_t row_bytes_ = 0;
  bool keeps_outline_ = true;
  std::string outline_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_ROW_PARSER_H_
