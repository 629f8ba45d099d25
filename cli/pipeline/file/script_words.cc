#include "cli/pipeline/file/script_words.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "lib/command/named_words.h"

namespace fanmill::pipeline {
namespace {

constexpr int kQuotedCommandsDepthMax = 2;

// An apostrophe in a comment would open a quotation.
std::string WithoutComments(std::string_view script) {
  std::string text;
  for (size_t at = 0; at < script.size();) {
    const size_t end = std::min(script.find('\n', at), script.size());
    const std::string_view line = script.substr(at, end - at);
    size_t comment = line.starts_with('#') ? 0 : line.rfind(" #");
    // Behind a quote, the # may be text.
    if (comment != line.npos && (std::count(line.begin(), line.begin() + comment, '\'') % 2 != 0 ||
                                 std::count(line.begin(), line.begin() + comment, '"') % 2 != 0))
      comment = line.npos;
    text.append(line.substr(0, comment));
    if (text.ends_with('\\')) {
      text.pop_back();
    } else {
      text += '\n';
    }
    at = end + 1;
  }
  return text;
}

bool IsInterpreter(std::string_view word) {
  const std::string_view name = word.substr(word.rfind('/') + 1);
  return name == "." || name == "source" || name == "sh" || name == "bash" || name == "perl" ||
         name == "Rscript" || name.starts_with("python");
}

void AddWords(std::string script, int depth, ShellWords& words, WordSet& written) {
  bool awaits_script = false;
  for (NamedWord& word : NamedWords({"sh", "-c", std::move(script)})) {
    if (depth < kQuotedCommandsDepthMax && !word.is_written &&
        word.text.find_first_of(" \n|;") != std::string::npos)
      AddWords(word.text, depth + 1, words, written);
    if (!word.text.starts_with('-') && std::exchange(awaits_script, IsInterpreter(word.text)))
      words.scripts.insert(word.text);
    (word.is_written ? written : words.all).insert(std::move(word.text));
  }
}

// Adds the files that cp, tee and the like write.
void AddTargets(const std::string& script, WordSet& written) {
  for (const absl::string_view part : absl::StrSplit(script, absl::ByAnyChar(";&|()\n"))) {
    const absl::string_view command = absl::StripAsciiWhitespace(part);
    const absl::string_view program = command.substr(0, command.find(' '));
    const bool writes_all = program == "tee" || program == "touch";
    const bool writes_last = (program == "cp" || program == "mv" || program == "install") &&
                             !absl::StrContains(command, " -");  // An option may change the order.
    if (!writes_all && !writes_last) continue;
    const std::string text(command.substr(0, command.find_first_of("<>")));
    const std::vector<NamedWord> words = NamedWords({"sh", "-c", text});
    // The words begin with sh, -c and the program, and a copy needs a source.
    for (size_t i = writes_all ? 3 : std::max<size_t>(words.size() - 1, 4); i < words.size(); ++i)
      written.insert(words[i].text);
  }
}

}  // namespace

ShellWords WordsOfShellScript(std::string_view script) {
  const std::string text = WithoutComments(script);
  ShellWords words;
  WordSet written;
  AddWords(text, 0, words, written);
  AddTargets(text, written);
  // NamedWords skips the arguments of echo, which may contain a command.
  for (size_t at = 0; (at = text.find("$(", at)) != text.npos; ++at) {
    const size_t end = text.find_first_of("()", at + 2);
    AddWords(text.substr(at + 2, end - at - 2), 1, words, written);
  }
  for (const std::string& word : written) words.all.erase(word);
  return words;
}

WordSet QuotedWords(std::string_view script) {
  WordSet words;
  const std::string text = WithoutComments(script);
  for (size_t at = 0; (at = text.find_first_of("'\"", at)) != text.npos;) {
    const size_t end =
        std::min(text.find_first_of(std::string{text[at], '\n'}, at + 1), text.size());
    const std::string quoted = text.substr(at + 1, end - at - 1);
    if (!quoted.empty()) words.insert(quoted.substr(0, quoted.find(' ')));
    at = end + 1;
  }
  return words;
}

WordSet ImportedNames(std::string_view script) {
  WordSet names;
  for (absl::string_view line :
       absl::StrSplit(absl::string_view(script.data(), script.size()), absl::ByAnyChar("\n;"))) {
    line = absl::StripAsciiWhitespace(line);
    if (!absl::StartsWith(line, "import ") && !absl::StartsWith(line, "from ")) continue;
    for (const absl::string_view name :
         absl::StrSplit(line, absl::ByAnyChar(" \t,.()/*"), absl::SkipEmpty()))
      names.emplace(name);
  }
  return names;
}

}  // namespace fanmill::pipeline
