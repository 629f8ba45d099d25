#include "lib/client/script_helpers.h"

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

bool HasEndingOfCode(const std::string& path) {
  static constexpr std::string_view kEndings[] = {".sh", ".bash", ".py", ".r",  ".pl",
                                                  ".rb", ".jl",   ".js", ".awk"};
  const std::string ending = std::filesystem::path(path).extension();
  return std::ranges::count(kEndings, absl::AsciiStrToLower(ending)) > 0;
}

std::vector<std::string> HelpersInLine(const std::string& line) {
  const std::vector<std::string> words =
      absl::StrSplit(line, absl::ByAnyChar(" \t\r;&|<>()[]`'\",="), absl::SkipEmpty());
  std::vector<std::string> paths;
  if (words.empty() || words[0].starts_with('#')) return paths;
  const bool imports = words.size() > 1 && (words[0] == "import" || words[0] == "from");
  for (const std::string& word : words) {
    if (imports) {
      for (const std::string& name : {word, words[1] + "." + word}) {
        const std::string stem = "./" + absl::StrReplaceAll(name, {{".", "/"}});
        paths.insert(paths.end(), {stem + ".py", stem + "/__init__.py"});
      }
    } else if (HasEndingOfCode(word) || word.starts_with("./")) {
      // As in "$HERE/helper.sh", or "$(dirname $0)/helper.sh".
      const bool has_folder = word.starts_with('$') || word.starts_with('/');
      paths.push_back(word);
      if (has_folder) paths.push_back(word.substr(word.find('/') + 1));
    }
  }
  return paths;
}

}  // namespace

bool IsCodeFile(const std::string& path) {
  return HasEndingOfCode(path) || ReadStart(path, 2) == "#!";
}

std::set<std::string> HelpersIn(std::string_view script) {
  std::set<std::string> paths;
  for (const absl::string_view line : absl::StrSplit(std::string(script), '\n')) {
    for (std::string& path : HelpersInLine(std::string(line))) paths.insert(std::move(path));
  }
  return paths;
}

}  // namespace fanmill::client
