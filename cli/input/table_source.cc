#include "cli/input/table_source.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

constexpr std::string_view kSeparatorLine = "sep=";

// How many commas separate columns for certain. Between digits, a comma may be a decimal point.
size_t SureCommas(std::string_view row) {
  const auto is_digit = [row](size_t at) {
    return at < row.size() && absl::ascii_isdigit(static_cast<unsigned char>(row[at]));
  };
  size_t count = 0;
  for (size_t at = row.find(','); at != row.npos; at = row.find(',', at + 1)) {
    if (!is_digit(at - 1) || !is_digit(at + 1)) ++count;
  }
  return count;
}

}  // namespace

TableSource::TableSource(LineReader lines, TableFormat format)
    : lines_(std::move(lines)), format_(std::move(format)) {}

absl::StatusOr<Got> TableSource::Next(Duration timeout, std::vector<std::string_view>& values) {
  do {
    std::string_view line;
    const absl::StatusOr<Got> got = lines_.Next(timeout, line);
    if (!got.ok() || *got == Got::kNothingYet) return got;
    if (*got == Got::kEnd) {
      if (state_ == State::kQuoted)
        return Wrong("the row has an opening quote without a closing quote");
      return Got::kEnd;
    }
    // By the first rules, only a table has none of it.
    if (lines_.lines() == 1 && line.starts_with(kByteOrderMark))
      line.remove_prefix(kByteOrderMark.size());
    if (TakeSeparator(line)) continue;
    if (absl::Status taken = TakeLine(line); !taken.ok()) return taken;
  } while (state_ == State::kQuoted || IsEmpty());
  if (absl::Status checked = CheckColumns(); !checked.ok()) return checked;
  values.clear();
  for (size_t i = 0; i < column_count_; ++i) values.push_back(columns_[i]);
  return Got::kOne;
}

// As Excel writes and reads it.
bool TableSource::TakeSeparator(std::string_view line) {
  if (lines_.lines() != 1 || lines_.rules() == InputRules::kFirst) return false;
  if (!line.starts_with(kSeparatorLine) || line.size() != kSeparatorLine.size() + 1) return false;
  const std::string_view separator = line.substr(kSeparatorLine.size());
  if (!format_.quotes && separator != format_.separator) return false;
  format_.separator = separator;
  format_.is_sure = true;
  return true;
}

absl::Status TableSource::TakeLine(std::string_view line) {
  if (state_ != State::kQuoted) {
    column_count_ = 0;
    row_bytes_ = 0;
    row_line_ = lines_.lines();
    first_plain_.clear();
    if (line.empty()) return absl::OkStatus();
    BeginColumn();
  }
  row_bytes_ += line.size() + lines_.line_end().size();
  if (row_bytes_ > kTaskPayloadBytesMax) {
    return Wrong(absl::StrCat("the row has more than ", kTaskPayloadBytesMax,
                              " bytes; is a closing quote missing?"));
  }
  if (format_.quotes) return TakeQuotedLine(line);
  TakePlainLine(line);
  return absl::OkStatus();
}

void TableSource::BeginColumn() {
  if (column_count_ == columns_.size()) columns_.emplace_back();
  columns_[column_count_++].clear();
  state_ = State::kBegin;
}

void TableSource::TakePlainLine(std::string_view line) {
  if (first_columns_ == 0) first_plain_ = line;
  while (true) {
    const size_t end = line.find(format_.separator);
    columns_[column_count_ - 1] = line.substr(0, end);
    if (end == std::string_view::npos) return;
    line.remove_prefix(end + format_.separator.size());
    BeginColumn();
  }
}

absl::Status TableSource::TakeQuotedLine(std::string_view line) {
  for (const char c : line) {
    if (first_columns_ == 0 && state_ != State::kQuoted) first_plain_ += c;
    std::string& column = columns_[column_count_ - 1];
    if (state_ == State::kQuoted) {
      if (c == '"') {
        state_ = State::kAfterQuote;
      } else {
        column += c;
      }
    } else if (c == format_.separator[0]) {
      BeginColumn();
    } else if (c == '"' && state_ == State::kBegin) {
      state_ = State::kQuoted;
    } else if (c == '"' && state_ == State::kAfterQuote) {
      column += c;
      state_ = State::kQuoted;
    } else if (state_ == State::kAfterQuote) {
      if (c == '\r') return Wrong(absl::StrCat("the row ", kConvertReturns));
      return Wrong(absl::StrCat(
          "column ", column_count_,
          ": text after the closing quote; write a quote inside a quoted field as \"\""));
    } else {
      column += c;
      state_ = State::kPlain;
    }
  }
  if (state_ == State::kQuoted) {
    columns_[column_count_ - 1] += lines_.line_end();
  } else {
    state_ = State::kBegin;
  }
  return absl::OkStatus();
}

// Spreadsheets write such rows, and show them as empty.
bool TableSource::IsEmpty() const {
  if (lines_.rules() == InputRules::kFirst) return column_count_ == 0;
  return std::all_of(columns_.begin(), columns_.begin() + static_cast<ptrdiff_t>(column_count_),
                     [](const std::string& column) {
                       return column.find_first_not_of(" \t") == std::string::npos;
                     });
}

absl::Status TableSource::CheckColumns() {
  if (first_columns_ == 0) {
    if (absl::Status first = CheckFirstRow(); !first.ok()) return first;
    first_columns_ = column_count_;
    first_line_ = row_line_;
  }
  if (column_count_ > kValuesPerTaskMax) {
    return Wrong(absl::StrCat("the row has ", column_count_, " columns; the maximum is ",
                              kValuesPerTaskMax));
  }
  if (column_count_ == first_columns_) return absl::OkStatus();
  return Wrong(absl::StrCat("the row has ", CountText(column_count_, "column"),
                            ", but the first row (line ", first_line_, ") has ", first_columns_));
}

// With other line ends or another separator, this row would run as a task before the next one shows
// that, or would be the only one.
absl::Status TableSource::CheckFirstRow() const {
  if (lines_.rules() == InputRules::kFirst) return absl::OkStatus();
  if (lines_.HasStrayReturn(first_plain_)) return Wrong(absl::StrCat("the row ", kConvertReturns));
  const std::string& separator = format_.separator;
  const bool may_be_pattern = !format_.quotes && separator.size() > 1 &&
                              separator.find_first_of("+*?[(|") != separator.npos;
  if (may_be_pattern && column_count_ == 1) {
    return Wrong(absl::StrCat("the row does not contain '", Printable(separator, kTypedBytesShown),
                              "'. ", kNoPattern));
  }
  if (!format_.quotes || format_.is_sure) return absl::OkStatus();
  const size_t commas = SureCommas(first_plain_);
  for (const char other : {';', '\t', '|'}) {
    if (static_cast<size_t>(std::ranges::count(first_plain_, other)) <= commas) continue;
    const std::string shown = other == '\t' ? "\\t" : std::string(1, other);
    return Wrong(absl::StrCat("the columns seem to be separated by '", shown,
                              "'. If so, add --colsep '", shown, "', and otherwise --colsep ','"));
  }
  return absl::OkStatus();
}

absl::Status TableSource::Wrong(const std::string& what) const {
  return absl::InvalidArgumentError(absl::StrCat(Where(), ": ", what));
}

}  // namespace fanmill::cli
