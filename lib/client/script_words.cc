#include "lib/client/script_words.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/command/named_words.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

constexpr int kQuotedCommandsDepthMax = 2;
// The name of a package or a variable is used many times, so a limit keeps the time linear.
constexpr size_t kRepeatedNameBytesMax = 255;

// These programs read files that no word names.
constexpr std::pair<std::string_view, const char*> kImpliedWords[] = {
    {"make", "GNUmakefile"},
    {"make", "makefile"},
    {"make", "Makefile"},
    {"uv", ".venv"},
    {"poetry", ".venv"},
    {"conda", "~/.conda/envs"},
    {"conda", "$CONDA_EXE/../../envs"},
    {"mamba", "$CONDA_EXE/../../envs"},
    {"mamba", "$MAMBA_ROOT_PREFIX/envs"},
    {"micromamba", "$MAMBA_ROOT_PREFIX/envs"}};

std::vector<std::string> SplitAtAny(std::string_view text, const char* separators) {
  return absl::StrSplit(absl::string_view(text.data(), text.size()), absl::ByAnyChar(separators),
                        absl::SkipEmpty());
}

// Without the blank, a leading - would make the text an option of the shell.
std::vector<NamedWord> WordsOfCommands(const std::string& text) {
  return NamedWords({"sh", "-c", " " + text});
}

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

bool IsMakefile(std::string_view path) {
  return path.ends_with("makefile") || path.ends_with("Makefile") || path.ends_with(".mk");
}

bool IsInterpreter(std::string_view word) {
  const std::string_view name = BaseName(word);
  return name == "." || name == "source" || name == "sh" || name == "bash" || name == "perl" ||
         name == "Rscript" || name.starts_with("python");
}

// Turns "a.b" into "a/b", and "..a" into "./../a".
std::string PathOfModule(const std::string& name) {
  const size_t dots = std::min(name.find_first_not_of('.'), name.size());
  std::string path;
  for (size_t i = 0; i < dots; ++i) path += i == 0 ? "./" : "../";
  return path + absl::StrReplaceAll(name.substr(dots), {{".", "/"}});
}

// The code may also stand in quotes or in a here-document.
void AddImports(const std::string& text, WordSet& modules) {
  if (!absl::StrContains(text, "import ")) return;
  for (size_t at = 0, end = 0; at < text.size(); at = end + 1) {
    end = std::min(text.find_first_of("\n;:'\"", at), text.size());
    const std::string_view line = std::string_view(text).substr(at, end - at);
    if (line.find("import ") == line.npos) continue;
    if (line.find("import (") != line.npos) end = std::min(text.find(')', at), text.size());
    const std::vector<std::string> words = SplitAtAny(text.substr(at, end - at), " \t\r\n,()*");
    const bool has_from = words.size() > 2 && words[0] == "from" && words[2] == "import";
    if (has_from ? words[1].size() > kRepeatedNameBytesMax : words[0] != "import") continue;
    std::string package = has_from ? PathOfModule(words[1]) : "";
    if (has_from && !package.ends_with('/')) package += '/';
    if (has_from) modules.insert(package + "__init__");
    for (size_t i = has_from ? 3 : 1; i < words.size(); ++i) {
      if (words[i] != "as" && words[i - 1] != "as")
        modules.insert(package + PathOfModule(words[i]));
    }
  }
}

void AddAssignment(const std::string& word, ScriptWords& words) {
  const size_t equals = word.find('=');
  if (equals == 0 || equals > kRepeatedNameBytesMax || word[0] == '-') return;
  const std::string name = word.substr(0, equals);
  const std::string value = word.substr(equals + 1);
  const auto [known, is_new] = words.assigned.try_emplace(name, value);
  if (known->second != value || value.ends_with('$') || absl::StrContains(value, "$" + name) ||
      absl::StrContains(value, "${" + name))
    known->second.clear();
  if (name != "PYTHONPATH") return;
  for (std::string& folder : SplitAtAny(value, ":")) words.module_path.insert(std::move(folder));
}

void AddWordList(std::vector<NamedWord> list, int depth, ScriptWords& words, WordSet& written) {
  bool awaits_script = false;
  std::string last;
  for (NamedWord& word : list) {
    if (depth < kQuotedCommandsDepthMax && !word.is_written &&
        word.text.find_first_of(" \n|;(") != std::string::npos)
      AddWordList(WordsOfCommands(word.text), depth + 1, words, written);
    if (!word.text.starts_with('-') && std::exchange(awaits_script, IsInterpreter(word.text)))
      words.scripts.insert(word.text);
    if (last == "." || last == "source") words.sourced.insert(word.text);
    if (last == "cd" || last == "-C") words.entered.insert(word.text);
    if (last == "-m") words.modules.insert(PathOfModule(word.text) + "/__main__");
    AddAssignment(word.text, words);
    last = word.text;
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
    const std::vector<NamedWord> words = WordsOfCommands(text);
    // The words begin with sh, -c and the program, and a copy needs a source.
    for (size_t i = writes_all ? 3 : std::max<size_t>(words.size() - 1, 4); i < words.size(); ++i)
      written.insert(words[i].text);
  }
}

void AddImpliedWords(ScriptWords& words) {
  WordSet implied;
  for (const std::string& word : words.all) {
    for (const auto& [program, name] : kImpliedWords) {
      if (BaseName(word) == program) implied.insert(name);
    }
    if (IsMakefile(word)) words.scripts.insert(word);
  }
  words.all.insert(implied.begin(), implied.end());
  std::ranges::copy_if(implied, std::inserter(words.scripts, words.scripts.end()), IsMakefile);
}

// A target with a recipe is an output, and a % is a wildcard.
std::string ShellTextOfMakefile(std::string_view makefile) {
  const std::vector<std::string> lines = SplitAtAny(WithoutComments(makefile), "\n");
  std::string text;
  for (size_t i = 0; i < lines.size(); ++i) {
    std::string line = absl::StrReplaceAll(lines[i], {{"%", "*"}, {"\t@", "\t"}, {"\t-", "\t"}});
    const size_t colon = line.find(':');
    if (line[0] != '\t' && colon != line.npos && i + 1 < lines.size() && lines[i + 1][0] == '\t') {
      for (const std::string& target : SplitAtAny(line.substr(0, colon), " "))
        text += ">" + target + ";";
      line.erase(0, colon + 1);
    }
    text += line + "\n";
  }
  return text;
}

// Returns true for the name in open(NAME, "w"), to_csv(NAME) or savefig(NAME).
bool IsQuotedOutput(std::string_view before, std::string_view behind) {
  if (!before.ends_with('(')) return false;
  before.remove_suffix(1);
  const std::string_view call = before.substr(before.find_last_of(".=( \t\n") + 1);
  const std::string mode = absl::StrReplaceAll(std::string(behind), {{" ", ""}, {"'", "\""}});
  return call.starts_with("save") || call == "to_csv" || call == "to_parquet" ||
         (call == "open" && (mode.starts_with(",\"w") || mode.starts_with(",\"a")));
}

ScriptWords QuotedWords(std::string_view script) {
  constexpr size_t kContextBytes = 16;
  ScriptWords words;
  words.is_shell = false;
  const std::string text = WithoutComments(script);
  const std::string_view view = text;
  for (size_t at = 0; (at = text.find_first_of("'\"", at)) != text.npos;) {
    const size_t end =
        std::min(text.find_first_of(std::string{text[at], '\n'}, at + 1), text.size());
    const std::string quoted = text.substr(at + 1, end - at - 1);
    const size_t before = std::min(at, kContextBytes);
    if (!quoted.empty() &&
        !IsQuotedOutput(view.substr(at - before, before),
                        view.substr(std::min(end + 1, text.size()), kContextBytes)))
      words.all.insert(quoted.substr(0, quoted.find(' ')));
    at = end + 1;
  }
  AddImports(text, words.modules);
  return words;
}

}  // namespace

ScriptWords WordsOfShellScript(std::string_view script) {
  const std::string text = WithoutComments(script);
  ScriptWords words;
  WordSet written;
  AddWordList(WordsOfCommands(text), 0, words, written);
  AddTargets(text, written);
  // Without quotes, $(dirname $0)/name falls into two words.
  for (size_t at = 0; (at = text.find(")/", at)) != text.npos; at += 2) {
    const size_t end = std::min(text.find_first_of(" \t\n;&|<>()`'\"", at + 2), text.size());
    const std::string rest = text.substr(at + 1, end - at - 1);
    if (words.all.contains(rest) && !written.contains(rest)) words.all.insert(rest.substr(1));
    if (words.sourced.contains("$")) words.sourced.insert(rest.substr(1));
  }
  // NamedWords skips the arguments of echo, which may contain a command.
  for (size_t at = 0; (at = text.find("$(", at)) != text.npos; ++at) {
    const size_t end = text.find_first_of("()", at + 2);
    AddWordList(WordsOfCommands(text.substr(at + 2, end - at - 2)), 1, words, written);
  }
  for (const std::string& word : written) {
    if (!words.entered.contains(word)) words.all.erase(word);
  }
  AddImports(text, words.modules);
  AddImpliedWords(words);
  return words;
}

ScriptWords WordsOfArguments(const std::vector<std::string>& arguments) {
  ScriptWords words;
  WordSet written;
  std::vector<NamedWord> list;
  for (const std::string& argument : arguments) {
    list.push_back({argument});
    AddImports(argument, words.modules);
  }
  AddWordList(std::move(list), 1, words, written);
  AddImpliedWords(words);
  return words;
}

ScriptWords WordsOfFile(std::string_view path, std::string_view text) {
  if (IsMakefile(path)) return WordsOfShellScript(ShellTextOfMakefile(text));
  const std::vector<std::string> interpreter =
      SplitAtAny(text.starts_with("#!") ? text.substr(2, text.find('\n') - 2) : "", " \t\r");
  const auto is_shell = [](std::string_view name) { return name.ends_with("sh"); };
  ScriptWords words =
      (interpreter.empty() ? is_shell(path) || BaseName(path).find('.', 1) == path.npos
                           : std::ranges::any_of(interpreter, is_shell))
          ? WordsOfShellScript(text)
          : QuotedWords(text);
  words.all.insert(interpreter.begin(), interpreter.end());
  return words;
}

}  // namespace fanmill::client
