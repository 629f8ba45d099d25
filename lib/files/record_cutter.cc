#include "lib/files/record_cutter.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/size_text.h"

namespace fanmill {
namespace {

constexpr size_t kFormatBytesMax = 64 << 10;  // A first read may be far longer.

// Returns the position of the first byte that no lines of bases have. Blanks may end a line.
size_t FindEndOfBases(std::string_view lines) {
  for (size_t at = 0; at < lines.size(); ++at) {
    const bool is_base = absl::ascii_isalpha(lines[at]) || lines[at] == '.';
    if (is_base ? at > 0 && absl::ascii_isblank(lines[at - 1]) : !absl::ascii_isspace(lines[at]))
      return at;
  }
  return lines.npos;
}

// Returns the text without a byte order mark and blank lines at its start.
std::string_view FromFirstTitle(std::string_view text) {
  text = WithoutByteOrderMark(text);
  const size_t first = text.find_first_not_of(" \t\r\n");
  return first == text.npos ? "" : text.substr(text.rfind('\n', first) + 1);  // npos + 1: all
}

// Two matches of such a mark can overlap, as "\n\n" does in "\n\n\n". Only the first one counts.
bool OverlapsItself(std::string_view mark) {
  for (size_t size = 1; size < mark.size(); ++size) {
    if (mark.ends_with(mark.substr(0, size))) return true;
  }
  return false;
}

size_t CountLetters(std::string_view lines) {
  size_t count = 0;
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, lines.find('\n'));
    count += line.find_last_not_of(" \t\r") + 1;  // npos + 1: a blank line
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
  }
  return count;
}

// A FASTQ read has a title, lines of bases, a line that starts with +, and a quality for each base.
// Returns the number of qualities that the record lacks, or 0 if it is not the start of a read.
size_t CountMissingQualities(std::string_view record) {
  const size_t title_end = record.find('\n');
  const size_t bases_end = record.find("\n+", title_end);
  if (bases_end == record.npos) return 0;
  const size_t plus_end = record.find('\n', bases_end + 1);
  if (plus_end == record.npos) return 0;
  const std::string_view bases = record.substr(title_end, bases_end - title_end);
  const size_t needed = CountLetters(bases);
  const size_t present = CountLetters(record.substr(plus_end));
  return present < needed && FindEndOfBases(bases) == bases.npos ? needed - present : 0;
}

}  // namespace

std::optional<CutRules> RulesForFormat(CutRules lines, std::string_view text, bool is_all) {
  const bool is_long = text.size() >= kFormatBytesMax;
  auto undecided = is_all || is_long ? std::optional(lines) : std::nullopt;
  text = text.substr(0, kFormatBytesMax);
  if (kByteOrderMark.starts_with(text)) return undecided;
  text = FromFirstTitle(text);
  if (text.empty()) return undecided;
  if (text[0] != '>' && text[0] != '@') return lines;
  if (text[0] == '@') {
    const size_t title_end = text.find('\n');
    if (title_end == text.npos) return undecided;
    const size_t bases_end = FindEndOfBases(text.substr(title_end));
    if (bases_end == text.npos && !is_long) return undecided;
    if (bases_end != text.npos && text.substr(title_end + bases_end - 1, 2) != "\n+") return lines;
    lines.keeps_reads = true;
    lines.keeps_pairs = lines.records == 0;  // The file may have interleaved pairs.
  }
  lines.start = text[0];
  lines.counts_lines = lines.records != 0;
  return lines;
}

RecordCutter::RecordCutter(CutRules rules)
    : rules_(std::move(rules)),
      mark_(rules_.end + rules_.start),
      can_seek_(rules_.records == 0 && rules_.separators.empty() && !rules_.keeps_reads &&
                !OverlapsItself(mark_)) {
  for (const char separator : rules_.separators) {
    is_separator_[static_cast<uint8_t>(separator)] = true;
  }
}

absl::StatusOr<size_t> RecordCutter::Cut(std::string_view text, bool is_all) {
  if (can_seek_ && scanned_ == 0) {
    if (is_all && text.size() <= rules_.block_bytes) return text.size();
    if (!is_all && text.size() < rules_.block_bytes + lookahead()) return 0;
    if (const size_t end = LastEnd(text, rules_.block_bytes); end != 0) return end;
  }
  absl::StatusOr<size_t> size = CutForwards(text, is_all);
  if (!size.ok()) return size;
  if (*size > rules_.bytes_max ||
      (*size == 0 && dropped_ + text.size() >= rules_.bytes_max + lookahead())) {
    dropped_ = last_end_ = 0;
    return absl::InvalidArgumentError(absl::StrCat(
        "starts a block of more than ", SizeText(rules_.bytes_max), ", which is the maximum; ",
        is_quoted_           ? "is a closing quote missing?"
        : rules_.records > 1 ? "use a smaller -n"
                             : "set the end of a record with --recend"));
  }
  if (*size == 0) return 0;
  dropped_ = scanned_ = last_end_ = records_ = mate_bytes_ = 0;
  is_quoted_ = false;
  may_open_ = true;
  return size;
}

size_t RecordCutter::DropRecords() {
  dropped_ += last_end_;
  scanned_ -= last_end_;
  return std::exchange(last_end_, 0);
}

size_t RecordCutter::LastEnd(std::string_view text, size_t limit) const {
  if (mark_.empty()) return limit;
  if (limit < rules_.end.size()) return 0;
  for (size_t size = std::min(limit - rules_.end.size() + 1, text.size()); size > 0;) {
    const void* const found = memrchr(text.data(), mark_[0], size);
    if (found == nullptr) break;
    size = static_cast<size_t>(static_cast<const char*>(found) - text.data());
    if (text.substr(size).starts_with(mark_)) return size + rules_.end.size();
  }
  return 0;
}

absl::StatusOr<size_t> RecordCutter::CutForwards(std::string_view text, bool is_all) {
  const bool by_size = rules_.records == 0;
  while (const size_t end = rules_.keeps_reads          ? NextReadEnd(text)
                            : rules_.separators.empty() ? NextEnd(text)
                                                        : NextRowEnd(text)) {
    const size_t size = dropped_ + end;
    if (by_size && size > rules_.block_bytes) return records_ != 0 ? record_at() : size;
    records_ +=
        rules_.counts_lines ? std::count(text.begin() + last_end_, text.begin() + end, '\n') : 1;
    last_end_ = end;
    if (!by_size && records_ >= rules_.records) return size;
  }
  const size_t known = dropped_ + text.size();
  const bool is_full = known >= rules_.block_bytes + (is_all ? 1 : lookahead());
  if (by_size && is_full && records_ != 0) return record_at();
  if (!is_all) return 0;
  if (!is_quoted_) return known;
  return absl::InvalidArgumentError(
      "has a quote that is never closed; close it, or use --recend '\\n' without --csv to cut at "
      "each line end");
}

size_t RecordCutter::NextEnd(std::string_view text) {
  const size_t from = std::max(scanned_, last_end_ + (rules_.end.empty() ? 1 : 0));
  if (from + mark_.size() > text.size()) return 0;
  const void* const found =
      memmem(text.data() + from, text.size() - from, mark_.data(), mark_.size());
  if (found == nullptr) {
    scanned_ = text.size() - mark_.size() + 1;
    return 0;
  }
  scanned_ = static_cast<size_t>(static_cast<const char*>(found) - text.data()) + rules_.end.size();
  return scanned_;
}

size_t RecordCutter::NextReadEnd(std::string_view text) {
  while (const size_t end = NextEnd(text)) {
    const size_t begin = last_end_ + mate_bytes_;
    const std::string_view read = FromFirstTitle(text.substr(begin, end - begin));
    const size_t missing = CountMissingQualities(read);
    scanned_ += missing;
    if (missing != 0 || (read.empty() && rules_.keeps_pairs)) continue;
    if (!rules_.keeps_pairs || std::exchange(mate_bytes_, 0) != 0) return end;
    mate_bytes_ = end - last_end_;
  }
  return 0;
}

size_t RecordCutter::NextRowEnd(std::string_view text) {
  const size_t first_cell = text.size() - WithoutByteOrderMark(text.substr(last_end_)).size();
  bool is_quoted = is_quoted_;
  bool may_open = may_open_;
  for (size_t at = scanned_; at < text.size(); ++at) {
    const char byte = text[at];
    if (byte == '"') {
      may_open = may_open || at == first_cell;
      is_quoted = may_open && !is_quoted;
    } else if (!is_quoted && byte == '\n') {
      is_quoted_ = false;
      may_open_ = true;
      return scanned_ = at + 1;
    } else if (!is_quoted) {
      may_open = is_separator_[static_cast<uint8_t>(byte)];
    }
  }
  scanned_ = text.size();
  is_quoted_ = is_quoted;
  may_open_ = may_open;
  return 0;
}

}  // namespace fanmill
