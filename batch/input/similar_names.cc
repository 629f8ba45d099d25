#include "batch/input/similar_names.h"

#include <utf8proc.h>

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"

namespace fanmill::cli {
namespace {

// Returns the characters in Unicode's NFC. Each byte of a text that is not UTF-8 counts as one.
std::u32string Look(std::string_view text, int options = 0) {
  const std::string plain = absl::StrReplaceAll(std::string(text), {{"\u00a0", " "}});
  const auto how = static_cast<utf8proc_option_t>(options | UTF8PROC_COMPOSE);
  const auto* const bytes = reinterpret_cast<const uint8_t*>(plain.data());
  const ptrdiff_t count = utf8proc_decompose(bytes, std::ssize(plain), nullptr, 0, how);
  if (count < 0) return {plain.begin(), plain.end()};
  std::vector<int32_t> points(count);
  utf8proc_decompose(bytes, std::ssize(plain), points.data(), count, how);
  return {points.begin(), points.begin() + utf8proc_normalize_utf32(points.data(), count, how)};
}

std::u32string Trimmed(std::u32string look) {
  look.erase(0, look.find_first_not_of(U" \t"));
  look.erase(look.find_last_not_of(U" \t") + 1);
  return look;
}

// Turkish has two letters i, and Unicode's folding keeps them apart from I.
std::u32string InSmallLetters(std::string_view text) {
  const std::string small = absl::StrReplaceAll(absl::AsciiStrToLower(std::string(text)),
                                                {{"İ", "i"}, {"i\u0307", "i"}, {"ı", "i"}});
  return Trimmed(Look(small, UTF8PROC_CASEFOLD));
}

std::u32string Letters(std::string_view text) {
  std::u32string letters = Look(absl::AsciiStrToLower(std::string(text)));
  std::erase(letters, U' ');
  return letters;
}

// How many letters have to be changed, added or removed to make one of the other (Levenshtein).
size_t Differences(const std::u32string& a, const std::u32string& b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), size_t{0});
  for (size_t i = 0; i < a.size(); ++i) {
    size_t before = std::exchange(row[0], i + 1);
    for (size_t j = 0; j < b.size(); ++j) {
      const size_t changed = before + (a[i] == b[j] ? 0 : 1);
      before = row[j + 1];
      row[j + 1] = std::min({changed, before + 1, row[j] + 1});
    }
  }
  return row.back();
}

}  // namespace

bool LooksLike(std::string_view text, std::string_view name) {
  return Look(text) == Trimmed(Look(name));
}

bool LooksLikeInAnyCase(std::string_view text, std::string_view name) {
  return InSmallLetters(text) == InSmallLetters(name);
}

bool IsSameName(std::string_view text, std::string_view name) {
  return Letters(text) == Letters(name);
}

std::optional<std::string> MeantName(std::string_view text, const std::vector<std::string>& names) {
  const std::u32string letters = Letters(text);
  size_t least = letters.size() >= 5 ? 2 : letters.size() >= 3 ? 1 : 0;
  std::optional<std::string> meant;
  for (const std::string& name : names) {
    const std::u32string other = Letters(name);
    // A program in braces may be long, and there may be many names.
    if (letters.size() > other.size() + least || other.size() > letters.size() + least) continue;
    const size_t differences = Differences(letters, other);
    if (differences > least || (differences == least && meant.has_value())) continue;
    least = differences;
    meant = name;
  }
  return meant;
}

}  // namespace fanmill::cli
