// Two ways to cut an input, which must agree: RecordCutter, and a plain reading of the rules.
#ifndef FANMILL_TESTS_FILES_PLAIN_CUTTER_H_
#define FANMILL_TESTS_FILES_PLAIN_CUTTER_H_

#include <algorithm>
#include <optional>
#include <string_view>
#include <vector>

#include "lib/core/byte_order_mark.h"
#include "lib/files/record_cutter.h"

namespace fanmill {

using BlockSizes = std::optional<std::vector<size_t>>;  // none: the input is refused

// Returns the size of the first row, or nullopt if a quote stays open.
inline std::optional<size_t> FirstRowSize(std::string_view text, const std::string& separators) {
  for (size_t at = text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0;; ++at) {
    while (at < text.size() && text[at] == '"') {
      at = text.find('"', at + 1);
      if (at++ == text.npos) return std::nullopt;
    }
    at = text.find_first_of(separators + "\n", at);
    if (at == text.npos) return text.size();
    if (text[at] == '\n') return at + 1;
  }
}

inline std::optional<size_t> FirstRecordSize(std::string_view text, const CutRules& rules) {
  if (!rules.separators.empty()) return FirstRowSize(text, rules.separators);
  const size_t at = text.find(rules.end + rules.start, rules.end.empty() ? 1 : 0);
  return at == text.npos ? text.size() : at + rules.end.size();
}

inline BlockSizes CutPlainly(std::string_view text, const CutRules& rules) {
  std::vector<size_t> sizes;
  for (uint64_t records = 0; !text.empty(); ++records) {
    const std::optional<size_t> size = FirstRecordSize(text, rules);
    if (!size.has_value()) return std::nullopt;
    if (records == 0 || (rules.records > 0 ? records % rules.records == 0
                                           : sizes.back() + *size > rules.block_bytes)) {
      sizes.push_back(0);
    }
    sizes.back() += *size;
    if (sizes.back() > rules.bytes_max) return std::nullopt;
    text.remove_prefix(*size);
  }
  return sizes;
}

// The input arrives in portions of `portion` bytes. With an odd size, the cutter drops records.
inline BlockSizes CutInPortions(std::string_view text, const CutRules& rules, size_t portion) {
  RecordCutter cutter(rules);
  std::vector<size_t> sizes;
  for (size_t known = 0, dropped = 0;;) {
    const bool is_all = known > text.size();
    const absl::StatusOr<size_t> size = cutter.Cut(text.substr(dropped, known - dropped), is_all);
    if (!size.ok()) return std::nullopt;
    if (*size == 0 && is_all) return sizes;
    if (*size == 0) {
      if (portion % 2 == 1) dropped += cutter.DropRecords();
      known += portion;
      continue;
    }
    sizes.push_back(*size);
    text.remove_prefix(*size);
    known -= *size;
    dropped = 0;
  }
}

}  // namespace fanmill

#endif  // FANMILL_TESTS_FILES_PLAIN_CUTTER_H_
