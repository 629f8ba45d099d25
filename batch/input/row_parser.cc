#include "batch/input/row_parser.h"

#include "absl/strings/str_cat.h"
#include "batch/input/line_reader.h"
#include "lib/core/limits.h"

namespace fanmill::cli {

bool TableFormat::TakeSeparatorLine(std::string_view line) {
  constexpr std::string_view kStart = "sep=";
  if (!line.starts_with(kStart) || line.size() != kStart.size() + 1) return false;
  line.remove_prefix(kStart.size());
  if (!quotes && line != separator) return false;
  separator = line;
  is_sure = true;
  return true;
}

std::string SeparatorText(char separator) {
  return separator == '\t' ? "'\\t'" : std::string{'\'', separator, '\''};
}

absl::Status RowParser::TakeLine(std::string_view line, std::string_view line_end) {
  if (!is_open()) {
    cell_count_ = 0;
    row_bytes_ = 0;
    outline_.clear();
    if (line.empty()) return absl::OkStatus();
    BeginCell();
  }
  row_bytes_ += line.size() + line_end.size();
  if (row_bytes_ > kTaskPayloadBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the row has more than ", kTaskPayloadBytesMax,
                                                   " bytes; is a closing quote missing?"));
  }
  if (format_.quotes) return TakeQuotedLine(line, line_end);
  TakePlainLine(line);
  return absl::OkStatus();
}

size_t RowParser::Width() const {
  size_t width = cell_count_;
  while (width > 0 && cells_[width - 1].find_first_not_of(" \t") == std::string::npos) --width;
  return width;
}

absl::Status RowParser::TakeQuotedLine(std::string_view line, std::string_view line_end) {
  using enum TableFormat::Padding;
  for (const char c : line) {
    if (keeps_outline_ && state_ != State::kQuoted) outline_ += c;
    std::string& cell = cells_[cell_count_ - 1];
    if (state_ == State::kQuoted) {
      if (c == '"') {
        state_ = State::kAfterQuote;
      } else {
        cell += c;
      }
    } else if (c == format_.separator[0]) {
      EndCell();
      BeginCell();
    } else if (state_ == State::kPlain) {
      cell += c;
    } else if (state_ == State::kBegin) {
      if (format_.padding != kNone && format_.IsBlank(c)) continue;
      state_ = c == '"' ? State::kQuoted : State::kPlain;
      if (c != '"') cell += c;
    } else if (c == '"' && state_ == State::kAfterQuote) {
      cell += c;
      state_ = State::kQuoted;
    } else if (format_.padding != kNone && format_.IsBlank(c)) {
      state_ = State::kAfterCell;
    } else if (c == '\r') {
      return absl::InvalidArgumentError(absl::StrCat("the row ", kConvertReturns));
    } else {
      return absl::InvalidArgumentError(absl::StrCat(
          "column ", cell_count_,
          ": text after the closing quote; write a quote inside a quoted field as \"\""));
    }
  }
  if (is_open()) {
    cells_[cell_count_ - 1] += line_end;
  } else {
    EndCell();
  }
  return absl::OkStatus();
}

void RowParser::TakePlainLine(std::string_view line) {
  if (keeps_outline_) outline_ = line;
  while (true) {
    const size_t end = line.find(format_.separator);
    cells_[cell_count_ - 1] = line.substr(0, end);
    if (end == std::string_view::npos) return;
    line.remove_prefix(end + format_.separator.size());
    BeginCell();
  }
}

void RowParser::BeginCell() {
  if (cell_count_ == cells_.size()) cells_.emplace_back();
  cells_[cell_count_++].clear();
  state_ = State::kBegin;
}

void RowParser::EndCell() {
  if (format_.padding != TableFormat::Padding::kAround || state_ != State::kPlain) return;
  std::string& cell = cells_[cell_count_ - 1];
  cell.erase(cell.find_last_not_of(" \t") + 1);
}

}  // namespace fanmill::cli
