#include "batch/input/similar_names.h"

#include <algorithm>
#include <cstddef>
#include <numeric>
#include <utility>

#include "absl/strings/ascii.h"

namespace fanmill::cli {
namespace {

constexpr char32_t kNoBreakSpace = 0xa0;

// Accents that may be characters of their own, behind their letter, as macOS writes file names.
constexpr struct {
  char32_t accent;
  std::u32string_view letters;
  std::u32string_view composed;  // the same letters with this accent
} kAccents[] = {
    {0x300, U"AEIOUaeiou", U"ÀÈÌÒÙàèìòù"},
    {0x301, U"AEIOUYaeiouyCLNRSZclnrsz", U"ÁÉÍÓÚÝáéíóúýĆĹŃŔŚŹćĺńŕśź"},
    {0x302, U"AEIOUaeiouCGHJSWYcghjswy", U"ÂÊÎÔÛâêîôûĈĜĤĴŜŴŶĉĝĥĵŝŵŷ"},
    {0x303, U"ANOIUanoiu", U"ÃÑÕĨŨãñõĩũ"},
    {0x304, U"AEIOUaeiou", U"ĀĒĪŌŪāēīōū"},
    {0x306, U"AEGIOUaegiou", U"ĂĔĞĬŎŬăĕğĭŏŭ"},
    {0x307, U"CEGIZcegz", U"ĊĖĠİŻċėġż"},
    {0x308, U"AEIOUYaeiouy", U"ÄËÏÖÜŸäëïöüÿ"},
    {0x30a, U"AUau", U"ÅŮåů"},
    {0x30b, U"OUou", U"ŐŰőű"},
    {0x30c, U"CDELNRSTZcdelnrstz", U"ČĎĚĽŇŘŠŤŽčďěľňřšťž"},
    {0x327, U"CGKLNRSTcgklnrst", U"ÇĢĶĻŅŖŞŢçģķļņŗşţ"},
    {0x328, U"AEIUaeiu", U"ĄĘĮŲąęįų"},
};

std::u32string Characters(std::string_view text) {
  std::u32string characters;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte & 0xc0) == 0x80 && !characters.empty()) {
      characters.back() = characters.back() << 6 | (byte & 0x3f);
    } else {
      characters += byte < 0x80 ? byte : byte < 0xe0 ? byte & 0x1f : byte & 0xf;
    }
  }
  return characters;
}

// Returns 0 if the character is no accent that this letter can have.
char32_t Composed(char32_t letter, char32_t character) {
  for (const auto& [accent, letters, composed] : kAccents) {
    const size_t at = accent == character ? letters.find(letter) : letters.npos;
    if (at != letters.npos) return composed[at];
  }
  return 0;
}

std::u32string Look(std::string_view text) {
  std::u32string look;
  for (const char32_t c : Characters(text)) {
    const char32_t composed = look.empty() ? 0 : Composed(look.back(), c);
    if (composed != 0) {
      look.back() = composed;
    } else {
      look += c == kNoBreakSpace ? U' ' : c;
    }
  }
  return look;
}

std::u32string Trimmed(std::u32string look) {
  look.erase(0, look.find_first_not_of(U" \t"));
  look.erase(look.find_last_not_of(U" \t") + 1);
  return look;
}

// The C library is no help here: its result depends on the locales that a machine has.
char32_t SmallLetter(char32_t c) {
  // Each `step`th character from `first` to `last` is a capital, and `small` belongs to `first`.
  static constexpr struct {
    char32_t first, last, step, small;
  } kCapitals[] = {
      {U'A', U'Z', 1, U'a'}, {U'À', U'Ö', 1, U'à'}, {U'Ø', U'Þ', 1, U'ø'}, {U'İ', U'İ', 1, U'i'},
      {U'ı', U'ı', 1, U'i'}, {U'Ā', U'Ķ', 2, U'ā'}, {U'Ĺ', U'Ň', 2, U'ĺ'}, {U'Ŋ', U'Ŷ', 2, U'ŋ'},
      {U'Ÿ', U'Ÿ', 1, U'ÿ'}, {U'Ź', U'Ž', 2, U'ź'}, {U'Ơ', U'Ơ', 1, U'ơ'}, {U'Ư', U'Ư', 1, U'ư'},
      {U'Ș', U'Ț', 2, U'ș'}, {U'Ά', U'Ά', 1, U'ά'}, {U'Έ', U'Ί', 1, U'έ'}, {U'Ό', U'Ό', 1, U'ό'},
      {U'Ύ', U'Ώ', 1, U'ύ'}, {U'Α', U'Ϋ', 1, U'α'}, {U'ς', U'ς', 1, U'σ'}, {U'Ѐ', U'Џ', 1, U'ѐ'},
      {U'А', U'Я', 1, U'а'}, {U'Ҋ', U'Ҿ', 2, U'ҋ'}, {U'Ạ', U'Ỹ', 2, U'ạ'}};
  for (const auto& [first, last, step, small] : kCapitals) {
    if (c >= first && c <= last && (c - first) % step == 0) return small + (c - first);
  }
  return c;
}

std::u32string InSmallLetters(std::string_view text) {
  std::u32string small;
  for (const char32_t c : Trimmed(Look(text))) {
    small += c == U'ß' ? U"ss" : std::u32string(1, SmallLetter(c));
  }
  return small;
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
