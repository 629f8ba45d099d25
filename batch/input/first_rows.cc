#include "batch/input/first_rows.h"

#include <algorithm>
#include <string_view>

#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

constexpr Duration kLongPause = Seconds(3);

// Editors remove the blank after a separator that ends the line.
TableFormat::Padding PaddingOf(std::string_view outline, const TableFormat& format) {
  using enum TableFormat::Padding;
  TableFormat::Padding padding = kNone;
  const char separator = format.separator[0];
  for (size_t at = 0; format.quotes && at + 1 < outline.size(); ++at) {
    if (outline[at] != separator) continue;
    if (!format.IsBlank(outline[at + 1])) return kNone;
    const bool follows_blank =
        at > 1 && format.IsBlank(outline[at - 1]) && outline[at - 2] != separator;
    padding = std::max(padding, follows_blank ? kAround : kBefore);
  }
  return padding;
}

}  // namespace

bool RowCuts::IsEmpty() const {
  return std::ranges::any_of(cuts, [](const CutRow& cut) { return cut.width == 0; });
}

FirstRows::FirstRows(LineReader& lines, TableFormat format, bool may_guess) : reader_(lines) {
  if (Has(0) && format.TakeSeparatorLine(lines_[0].text)) begin_ = 1;
  formats_.push_back(format);
  if (!may_guess || format.is_sure) return;
  for (const char other : kOtherSeparators) formats_.push_back({{other}, format.quotes, true});
}

std::optional<RowCuts> FirstRows::At(size_t line) {
  if (!Has(line)) return std::nullopt;
  RowCuts row{line, line + 1, {}};
  for (const TableFormat& format : formats_) {
    std::optional<CutRow> cut = Cut(line, format);
    if (!cut.has_value()) continue;
    row.end = std::max(row.end, cut->end);
    row.cuts.push_back(*std::move(cut));
  }
  return row;
}

std::optional<CutRow> FirstRows::Below(const CutRow& row) {
  std::optional<CutRow> next = Cut(row.end, row.format);
  while (next.has_value() && next->width == 0) next = Cut(next->end, row.format);
  return next;
}

bool FirstRows::DropRuler(const CutRow& header) {
  if (!header.format.quotes || header.format.separator != "|" || !Has(header.end)) return false;
  std::string& text = lines_[header.end].text;
  if (text.find_first_not_of("-:|+ ") != text.npos || text.find("--") == text.npos) return false;
  text.clear();
  return true;
}

void FirstRows::WaitAtMost(Duration patience) { deadline_ = After(Now(), patience); }

void FirstRows::PutBackFrom(size_t line) {
  lines_.erase(lines_.begin(), lines_.begin() + static_cast<ptrdiff_t>(line));
  reader_.PutBack(line, std::move(lines_), error_);
}

bool FirstRows::Has(size_t line) {
  while (line >= lines_.size()) {
    if (has_ended_ || lines_.size() == kFirstLinesMax || bytes_ > kFirstBytesMax) return false;
    const Duration timeout =
        deadline_.has_value() ? std::max(*deadline_ - Now(), Duration{0}) : kLongPause;
    std::string_view text;
    const absl::StatusOr<Got> got = reader_.Next(timeout, text);
    error_ = got.status();
    if (got.ok() && *got == Got::kOne) {
      lines_.push_back({std::string(text), reader_.line_end()});
      bytes_ += text.size();
    } else if (!got.ok() || *got == Got::kEnd || deadline_.has_value()) {
      has_ended_ = true;
    } else if (on_pause_) {
      std::exchange(on_pause_, nullptr)();
    }
  }
  return true;
}

std::optional<CutRow> FirstRows::Cut(size_t line, TableFormat format) {
  format.padding = TableFormat::Padding::kAround;
  RowParser parser(format);
  size_t end = line;
  do {
    if (!Has(end) || !parser.TakeLine(lines_[end].text, lines_[end].end).ok()) return std::nullopt;
    ++end;
  } while (parser.is_open());
  format.padding = PaddingOf(parser.outline(), format);
  CutRow row{line, end, format, {parser.cells().begin(), parser.cells().end()}, parser.Width()};
  // A header may begin with a column named # or #id.
  const std::string& text = lines_[line].text;
  row.is_comment = text.starts_with("# ") || text.starts_with("##") || text.starts_with("// ") ||
                   (text.starts_with('#') && row.width == 1);
  return row;
}

}  // namespace fanmill::cli
