#include "batch/options/own_command.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "batch/options/input_files.h"
#include "batch/options/software.h"
#include "lib/command/named_words.h"
#include "lib/command/template.h"
#include "lib/core/handlers.h"
#include "lib/files/paths.h"

namespace fanmill::cli {
namespace {

// No command contains it, so no word has a placeholder.
constexpr char kNoPlaceholder[] = "\n\n{}\n\n";
constexpr size_t kFileWordsMax = 1000;

v1::Spec WithWords(v1::Spec spec, const std::vector<std::string>& words, bool is_script) {
  spec.mutable_argv()->Assign(words.begin(), words.end());
  spec.set_shell(is_script);
  spec.set_packed(false);
  spec.set_replace(kNoPlaceholder);
  return spec;
}

}  // namespace

std::vector<std::string> ArgumentsOf(const v1::Spec& spec) {
  std::vector<std::string> argv(spec.argv().begin(), spec.argv().end());
  if (spec.shell()) argv.insert(argv.begin(), {"sh", "-c"});
  return argv;
}

bool HasCommandAsValues(const v1::Spec& spec) {
  return spec.packed() && spec.argv_size() == 1 && spec.argv(0) == "{}";
}

v1::Spec WithOwnCommand(v1::Spec spec, const std::string& payload) {
  if (payload.empty() || !spec.files().sent().empty()) return spec;
  const bool is_in_payload = spec.argv().empty() || HasCommandAsValues(spec);
  if (!is_in_payload || spec.handler() != "exec") return spec;
  const Expanded command = Template(RecipeOf(spec)).Expand(payload, 1, 1);
  return WithWords(std::move(spec), command.argv, false);
}

v1::Spec WithOwnScript(v1::Spec spec, const std::string& script) {
  return WithWords(std::move(spec), {script}, true);
}

std::vector<std::string> WordsOfCommand(const v1::Spec& spec) {
  const std::vector<std::string> argv(spec.argv().begin(), spec.argv().end());
  const std::optional<size_t> script = spec.shell() ? 0 : ScriptAt(argv);
  std::vector<std::string> words;
  for (size_t i = 0; i < argv.size(); ++i) {
    if (i != script) {
      words.push_back(argv[i]);
      continue;
    }
    for (const absl::string_view word :
         absl::StrSplit(argv[i], absl::ByAnyChar(" \t\n;&|<()'\""), absl::SkipEmpty()))
      words.emplace_back(word);
  }
  return words;
}

std::vector<std::string> WordsOfLastCommand(const v1::Spec& spec) {
  std::vector<std::string> argv = ArgumentsOf(spec);
  const std::optional<size_t> script = ScriptAt(argv);
  if (!script.has_value()) return argv;
  const std::vector<std::string> commands =
      absl::StrSplit(absl::StrReplaceAll(argv[*script], {{"&&", ";"}, {"||", ";"}, {"\\\n", ""}}),
                     absl::ByAnyChar(";\n"), absl::SkipWhitespace());
  return commands.empty() ? commands : WordsOfCommand(WithOwnScript({}, commands.back()));
}

std::vector<std::string> WordsForFiles(const v1::Spec& spec, const std::string& payload,
                                       absl::FunctionRef<bool(const std::string&)> is_wanted) {
  const Recipe recipe = RecipeOf(spec);
  const std::vector<std::string> command = WordsOfCommand(spec);
  std::vector<std::string> words;
  for (NamedWord& word : NamedWords(ArgumentsOf(spec))) {
    // The program travels by itself.
    const bool is_program =
        !command.empty() && word.text == command[0] && !HasPlaceholder(word.text, recipe);
    if (!word.is_written && !is_program && words.size() < kFileWordsMax)
      words.push_back(std::move(word.text));
  }
  if (Template(recipe).appends() && !IsTool(spec.handler())) words.emplace_back("{}");
  const auto is_here = [&](const std::string& path) {
    return is_wanted(path) &&
           (IsHere(spec, path) ||
            (RemoteFolderOf(spec.files().remote(), path) != nullptr && SizeOfInput(spec, path)));
  };
  std::vector<std::string> found;
  for (const std::string& text : words) {
    if (IsInSoftware(spec.software().folder(), spec.cwd(), text)) continue;
    google::protobuf::RepeatedPtrField<std::string> word;
    *word.Add() = text;
    const auto paths = ExpandPaths(word, recipe, payload, 1, ValuesAre::kPaths);
    if (!paths.empty() && std::ranges::all_of(paths, is_here) &&
        std::ranges::find(found, text) == found.end())
      found.push_back(text);
  }
  return found;
}

bool IsHere(const v1::Spec& spec, const std::string& path) {
  std::error_code error;
  return !CleanPath(path).value_or("").empty() &&
         std::filesystem::exists(JoinPath(spec.cwd(), path), error);
}

}  // namespace fanmill::cli
