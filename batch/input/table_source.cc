#include "batch/input/table_source.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "batch/options/option_advice.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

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
    : lines_(std::move(lines)), row_(std::move(format)) {}

absl::StatusOr<Got> TableSource::Next(Duration timeout, std::vector<std::string_view>& values) {
  do {
    std::string_view line;
    const absl::StatusOr<Got> got = lines_.Next(timeout, line);
    if (!got.ok() || *got == Got::kNothingYet) return got;
    if (*got == Got::kEnd) {
      if (row_.is_open()) return Wrong("the row has an opening quote without a closing quote");
      return Got::kEnd;
    }
    // By the first rules, only a table has none of it.
    if (lines_.lines() == 1) line = WithoutByteOrderMark(line);
    if (TakeSeparator(line)) continue;
    if (!row_.is_open()) row_line_ = lines_.lines();
    if (absl::Status taken = row_.TakeLine(line, lines_.line_end()); !taken.ok()) {
      return Wrong(std::string(taken.message()));
    }
  } while (row_.is_open() || IsEmpty());
  if (absl::Status checked = CheckColumns(); !checked.ok()) return checked;
  values.assign(row_.cells().begin(), row_.cells().end());
  return Got::kOne;
}

bool TableSource::TakeSeparator(std::string_view line) {
  if (lines_.lines() != 1 || lines_.rules() == InputRules::kFirst) return false;
  TableFormat format = row_.format();
  if (!format.TakeSeparatorLine(line)) return false;
  row_ = RowParser(std::move(format));
  return true;
}

// Spreadsheets write such rows, and show them as empty.
bool TableSource::IsEmpty() const {
  return lines_.rules() == InputRules::kFirst ? row_.cells().empty() : row_.Width() == 0;
}

absl::Status TableSource::CheckColumns() {
  const size_t columns = row_.cells().size();
  if (first_columns_ == 0) {
    if (absl::Status first = CheckFirstRow(); !first.ok()) return first;
    first_columns_ = columns;
    first_line_ = row_line_;
    row_.StopOutlines();
  }
  if (columns > kValuesPerTaskMax) {
    return Wrong(
        absl::StrCat("the row has ", columns, " columns; the maximum is ", kValuesPerTaskMax));
  }
  if (columns == first_columns_) return absl::OkStatus();
  return Wrong(absl::StrCat("the row has ", CountText(columns, "column"),
                            ", but the first row (line ", first_line_, ") has ", first_columns_));
}

// With other line ends or another separator, this row would run as a task before the next one shows
// that, or would be the only one.
absl::Status TableSource::CheckFirstRow() const {
  if (lines_.rules() == InputRules::kFirst) return absl::OkStatus();
  if (lines_.HasStrayReturn(row_.outline()))
    return Wrong(absl::StrCat("the row ", kConvertReturns));
  const TableFormat& format = row_.format();
  const std::string& separator = format.separator;
  const bool may_be_pattern =
      !format.quotes && separator.size() > 1 && separator.find_first_of("+*?[(|") != separator.npos;
  if (may_be_pattern && row_.cells().size() == 1) {
    return Wrong(absl::StrCat("the row does not contain '", Printable(separator, kTypedBytesShown),
                              "'. ", lines_.NameOf("--colsep"), kNoPattern));
  }
  if (!format.quotes || format.is_sure) return absl::OkStatus();
  const size_t commas = SureCommas(row_.outline());
  for (const char other : kOtherSeparators) {
    if (static_cast<size_t>(std::ranges::count(row_.outline(), other)) <= commas) continue;
    const std::string shown = SeparatorText(other);
    return Wrong(absl::StrCat("the columns seem to be separated by ", shown, ". If so, add ",
                              OptionToAdd(lines_.name_of(), "--colsep", shown), ", and otherwise ",
                              OptionToAdd(lines_.name_of(), "--colsep", "','")));
  }
  return absl::OkStatus();
}

absl::Status TableSource::Wrong(const std::string& what) const {
  return absl::InvalidArgumentError(absl::StrCat(Where(), ": ", what));
}

}  // namespace fanmill::cli
