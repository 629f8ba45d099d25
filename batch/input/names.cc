#include "batch/input/names.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "batch/input/similar_names.h"
#include "batch/options/option_advice.h"
#include "lib/command/shell_quote.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

using Texts = std::vector<std::string>;

constexpr size_t kNamesShownBytesMax = 400;

// Placeholders of GNU parallel, each with what Fanmill has for it. nullptr: only a shell has it.
constexpr std::pair<std::string_view, const char*> kForeignPlaceholders[] = {
    {"..", nullptr},
    {"...", nullptr},
    {"/..", nullptr},
    {"/...", nullptr},
    {"+.", nullptr},
    {"+..", nullptr},
    {"+...", nullptr},
    {"+/", "write {//} for the folder"},
    {"##", "to know the number of tasks, count the values first: wc -l < FILE"}};
constexpr char kCountForwards[] = "write {1} for the first value, {2} for the second";

std::string InQuotes(std::string_view name) {
  return absl::StrCat("'", Printable(name, kTypedBytesShown), "'");
}

// A file whose columns were not split has one name, or names in quotes.
std::string FormatHint(const Texts& names, OptionName name_of) {
  if (names[0].size() > 1 && names[0].starts_with('"') && names[0].ends_with('"')) {
    return ". To remove the quotes, add " + OptionToAdd(name_of, "--csv");
  }
  const size_t at = names.size() == 1 ? names[0].find_first_of(",;\t|") : std::string::npos;
  if (at == std::string::npos) return "";
  const std::string separator = names[0][at] == '\t' ? "\\t" : names[0].substr(at, 1);
  return absl::StrCat(". To split them, add ", CsvAnd(name_of),
                      OptionToAdd(name_of, "--colsep", "'" + separator + "'"));
}

// Quotes show the blanks in a name.
std::string Listed(const Texts& names, const std::optional<std::string>& meant) {
  const std::string list = absl::StrJoin(
      names, ", ", [](std::string* out, const std::string& name) { *out += ShellQuote(name); });
  const bool is_cut = list.size() > kNamesShownBytesMax;
  return Printable(list, kNamesShownBytesMax) +
         (is_cut && meant ? absl::StrCat(". Did you mean {", *meant, "}?") : "");
}

bool Contains(const Texts& texts, std::string_view text) {
  return std::ranges::find(texts, text) != texts.end();
}

ptrdiff_t CountInAnyCase(std::string_view text, const Texts& names) {
  return std::ranges::count_if(
      names, [text](const std::string& name) { return LooksLikeInAnyCase(text, name); });
}

absl::Status Unknown(const std::string& user, const std::string& name, const Texts& names,
                     NamesOf of, OptionName name_of) {
  const std::string start =
      absl::StrCat(name_of(user), " contains {", Printable(name, kTypedBytesShown), "}, but the ");
  if (names.empty()) {
    return absl::InvalidArgumentError(start + "first line is not a JSON object with keys");
  }
  const std::string list = Listed(names, MeantName(name, names));
  if (of == NamesOf::kKeys) return absl::InvalidArgumentError(start + "keys are: " + list);
  const std::string hint =
      CountInAnyCase(name, names) < 2
          ? FormatHint(names, name_of)
          : ". Several of them differ from it only in letter case or blanks; write the exact name, "
            "or the number of the column";
  return absl::InvalidArgumentError(absl::StrCat(start, "columns are: ", list, hint));
}

const Placeholder* AsPlaceholder(const Piece& piece) { return std::get_if<Placeholder>(&piece); }

bool HasPlaceholder(const Recipe& recipe) {
  return std::ranges::any_of(recipe.words, [&recipe](const std::string& word) {
    return std::ranges::any_of(ParseWord(word, recipe), AsPlaceholder);
  });
}

std::string WithBraces(std::string_view inside) { return "{" + std::string(inside) + "}"; }

bool IsText(std::string_view inside, const Recipe& recipe) {
  const std::vector<Piece> pieces = ParseWord(WithBraces(inside), recipe);
  return std::ranges::none_of(pieces, AsPlaceholder);
}

// As in awk programs: { print } and {print $1}.
bool IsAwk(std::string_view text) {
  if (text == " print ") return true;
  for (size_t at = text.find('$'); at != std::string_view::npos; at = text.find('$', at + 1)) {
    const char next = at + 1 < text.size() ? text[at + 1] : ' ';
    if (absl::ascii_isalnum(static_cast<unsigned char>(next))) return true;
  }
  return false;
}

// As in the body of a request: {"id": 1}.
bool IsJson(std::string_view text) {
  return text.find("\":") != text.npos || text.find("\" :") != text.npos;
}

bool HasLetter(std::string_view text) {
  return std::ranges::any_of(text, [](char c) {
    return absl::ascii_isalpha(static_cast<unsigned char>(c)) || (c & 0x80) != 0;
  });
}

// As the names of columns with several words are written: "File name", "size (mb)". Code looks
// different: {print NR} and {exit 1} are awk, {s/a b/c/} is sed, and {len(x)} is Python.
bool IsTitle(std::string_view text) {
  static constexpr std::string_view kCode[] = {"print",   "exit ", "getline ", "delete ",
                                               "return ", "s/",    "y/"};
  const auto fits = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || (c & 0x80) != 0 ||
           std::string_view(" _-.()/%").find(c) != std::string_view::npos;
  };
  const auto is_code = [text](std::string_view begin) { return text.starts_with(begin); };
  size_t blank = text.find(' ');
  if (blank == text.npos || !HasLetter(text.substr(0, 1)) || !std::ranges::all_of(text, fits) ||
      std::ranges::any_of(kCode, is_code)) {
    return false;
  }
  for (; blank != text.npos; blank = text.find(' ', blank + 1)) {
    const std::string_view next = text.substr(blank + 1, 1);
    if (next != "(" && !HasLetter(next)) return false;
  }
  return true;
}

// As in groups of shell commands, and in awk programs beside {name}.
bool HasBlanksAround(std::string_view text) {
  const auto is_blank = [](char c) { return absl::ascii_isspace(static_cast<unsigned char>(c)); };
  return !text.empty() && is_blank(text.front()) && is_blank(text.back());
}

absl::Status Foreign(const std::string& placeholder, const char* instead, OptionName name_of) {
  const std::string in_shell = "use the shell: " + name_of("--shell") + " 'f={}; echo ${f%.*.*}'";
  return absl::InvalidArgumentError(absl::StrCat(name_of("COMMAND"), " contains ", placeholder,
                                                 ", which is a placeholder of GNU parallel only; ",
                                                 instead == nullptr ? in_shell.c_str() : instead));
}

// {= perl =}, also with the number of a value.
bool HasPerl(std::string_view word) {
  const size_t end = word.rfind("=}");
  for (size_t open = word.find('{'); open < end && end != word.npos;
       open = word.find('{', open + 1)) {
    const size_t equals = word.find_first_not_of("-0123456789", open + 1);
    if (equals < end && word[equals] == '=') return true;
  }
  return false;
}

// Each text in braces, with and without its /, . and so on.
Texts PossibleNames(const Texts& words) {
  Texts texts;
  for (const std::string& word : words) {
    for (const std::string_view inside : InBraces(word)) {
      texts.emplace_back(inside);
      if (const auto name = WithoutPart(inside); name != inside) texts.emplace_back(name);
    }
  }
  return texts;
}

// Whether a text in braces is meant as a name, whichever names there are.
bool MustBeName(std::string_view text, bool has_placeholder) {
  return IsTitle(text) || (!has_placeholder && !HasBlanksAround(text));
}

}  // namespace

absl::Status CheckForeignPlaceholders(const Recipe& recipe, OptionName name_of) {
  for (const std::string_view word : recipe.words) {
    if (HasPerl(word)) return Foreign("{= =}", nullptr, name_of);
    for (const std::string_view inside : InBraces(word)) {
      const auto open = static_cast<size_t>(inside.data() - word.data()) - 1;
      // git checkout @{-1}, and the label m^{-1} of a plot.
      const bool is_index = open > 0 && (word[open - 1] == '@' || word[open - 1] == '^');
      if (is_index || !IsText(inside, recipe)) continue;
      const std::string shown = WithBraces(inside);
      const std::string_view number = WithoutPart(inside);
      if (number.size() > 1 && number[0] == '-' &&
          std::ranges::all_of(number.substr(1), absl::ascii_isdigit)) {
        return Foreign(shown, kCountForwards, name_of);
      }
      const size_t behind_number = std::min(inside.find_first_not_of("0123456789"), inside.size());
      for (const auto& [foreign, instead] : kForeignPlaceholders) {
        if (inside.substr(behind_number) == foreign) return Foreign(shown, instead, name_of);
      }
    }
  }
  return absl::OkStatus();
}

absl::Status CheckNames(const Texts& names, OptionName name_of) {
  if (names.size() > static_cast<size_t>(kNamesPerSpecMax)) {
    return absl::InvalidArgumentError(absl::StrCat(name_of("--header"), ": there are ",
                                                   names.size(), " names; the maximum is ",
                                                   kNamesPerSpecMax));
  }
  for (const std::string& name : names) {
    if (name.size() > kNameBytesMax) {
      return absl::InvalidArgumentError(absl::StrCat(name_of("--header"), ": the name ",
                                                     InQuotes(name), " has ", name.size(),
                                                     " bytes; the maximum is ", kNameBytesMax));
    }
    if (!IsUtf8(name)) {
      return absl::InvalidArgumentError(
          absl::StrCat(name_of("--header"), ": the name ", InQuotes(name),
                       " is not UTF-8. Check that the first line contains the names, or convert "
                       "the file, for example with iconv -f WINDOWS-1252 -t UTF-8"));
    }
  }
  return absl::OkStatus();
}

void AcceptLookAlikes(const Texts& words, Texts& names) {
  const Texts used = PossibleNames(words);
  for (const std::string& name : used) {
    if (Contains(names, name)) continue;
    const auto is_alike = [&](const std::string& other) {
      return !Contains(used, other) && LooksLike(name, other);
    };
    if (std::ranges::count_if(names, is_alike) == 1) *std::ranges::find_if(names, is_alike) = name;
  }
}

void AcceptAnyCase(const Texts& words, Texts& names) {
  const Texts used = PossibleNames(words);
  for (const std::string& word : words) {
    for (const std::string_view inside : InBraces(word)) {
      for (const std::string_view text : {inside, WithoutPart(inside)}) {
        const bool is_known = Contains(names, inside) || Contains(names, WithoutPart(inside));
        if (is_known || !HasLetter(text) || HasBlanksAround(text)) continue;
        if (CountInAnyCase(text, names) != 1) continue;
        for (std::string& name : names) {
          if (LooksLikeInAnyCase(text, name) && !Contains(used, name)) name = text;
        }
      }
    }
  }
}

Texts NamesNeeded(Recipe recipe) {
  recipe.names.clear();
  for (const std::string& word : recipe.words) {
    for (const std::string& name : NamesIn(word)) {
      if (!Contains(recipe.names, name)) recipe.names.push_back(name);
    }
  }
  const bool has_placeholder = HasPlaceholder(recipe);
  for (const std::string& text : TextsInBraces(recipe)) {
    const bool is_new = !Contains(recipe.names, text);
    if (is_new && MustBeName(text, has_placeholder)) recipe.names.push_back(text);
  }
  return recipe.names;
}

absl::Status CheckName(const std::string& user, const std::string& name, const Texts& names,
                       OptionName name_of) {
  const auto count = std::ranges::count(names, name);
  if (count == 1) return absl::OkStatus();
  if (count == 0) return Unknown(user, name, names, NamesOf::kColumns, name_of);
  const auto first = std::ranges::find(names, name) - names.begin() + 1;
  return absl::InvalidArgumentError(absl::StrCat(name_of(user), " contains {", name, "}, but ",
                                                 count, " columns have that name; write {", first,
                                                 "} for the first of them"));
}

Texts TextsInBraces(const Recipe& recipe) {
  Texts texts;
  for (const std::string& word : recipe.words) {
    for (const std::string_view inside : InBraces(word)) {
      const bool may_be_name = HasLetter(inside) && !IsAwk(inside) && !IsJson(inside);
      if (may_be_name && IsText(inside, recipe)) texts.emplace_back(WithoutPart(inside));
    }
  }
  return texts;
}

absl::Status CheckTextsInBraces(const Recipe& recipe, const Texts& names, NamesOf of,
                                OptionName name_of) {
  const bool has_placeholder = HasPlaceholder(recipe);
  for (const std::string& text : TextsInBraces(recipe)) {
    const bool is_meant = MeantName(text, names).has_value() || MustBeName(text, has_placeholder);
    if (is_meant) return Unknown("COMMAND", text, names, of, name_of);
  }
  return absl::OkStatus();
}

absl::Status CheckColumns(const Recipe& recipe, OptionName name_of) {
  for (const std::string& word : recipe.words) {
    for (const std::string& name : NamesIn(word, recipe.names)) {
      if (absl::Status known = CheckName("COMMAND", name, recipe.names, name_of); !known.ok())
        return known;
    }
  }
  return CheckTextsInBraces(recipe, recipe.names, NamesOf::kColumns, name_of);
}

absl::Status CheckForHeader(const Recipe& recipe, const std::vector<std::string_view>& values,
                            OptionName name_of) {
  for (const std::string& text : TextsInBraces(recipe)) {
    if (HasBlanksAround(text)) continue;
    const std::string shown = Printable(text, kTypedBytesShown);
    const auto is_name = [&text](std::string_view value) { return IsSameName(text, value); };
    const auto is_cell_name = [&is_name](std::string_view cell) {
      const bool is_quoted = cell.size() > 1 && cell.starts_with('"') && cell.ends_with('"');
      return is_name(is_quoted ? cell.substr(1, cell.size() - 2) : cell);
    };
    for (const std::string_view value : values) {
      const std::vector<std::string> cells =
          absl::StrSplit(std::string(value), absl::ByAnyChar(",;\t|"));
      const bool is_whole = is_name(value);
      const bool is_cell = !recipe.packed && std::ranges::any_of(cells, is_cell_name);
      if (!is_whole && !is_cell) continue;
      return absl::InvalidArgumentError(
          absl::StrCat(name_of("COMMAND"), " contains {", shown, "}, and the first value is ",
                       InQuotes(value), ". If that is the name of a column, add ",
                       is_whole ? "" : CsvAnd(name_of), OptionToAdd(name_of, "--header"), ". If {",
                       shown, "} is plain text, write { ", shown, " }"));
    }
  }
  return absl::OkStatus();
}

}  // namespace fanmill::cli
