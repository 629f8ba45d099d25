#include "lib/client/path_candidates.h"

#include <algorithm>
#include <climits>
#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/files/paths.h"

namespace fanmill::client {
namespace {

using VariableValues = std::map<std::string, std::string>;

constexpr int kNestedVariablesMax = 4;

bool IsInVariableName(unsigned char c) { return c == '_' || absl::ascii_isalnum(c); }

// Returns nothing if only the running script knows a value.
std::optional<std::string> Expand(std::string word, const VariableValues& assigned,
                                  const VariableValues& exported, int depth = 0) {
  if (word == "~" || word.starts_with("~/")) word.replace(0, 1, "${HOME}");
  for (size_t at = 0; word.size() < PATH_MAX && (at = word.find('$', at)) != word.npos;) {
    const size_t begin = at + (word[at + 1] == '{' ? 2 : 1);
    const size_t end =
        std::find_if_not(word.begin() + begin, word.end(), IsInVariableName) - word.begin();
    if (end == at + 1 && word[end] != '(') return word;  // A value may have a plain $.
    const std::string name = word.substr(begin, end - begin);
    std::optional<std::string> value;
    if (assigned.contains(name) && !assigned.at(name).empty() && depth < kNestedVariablesMax)
      value = Expand(assigned.at(name), assigned, exported, depth + 1);
    if (!value && exported.contains(name)) value = exported.at(name);
    if (!value || (begin == at + 2 && word[end] != '}')) return std::nullopt;
    word.replace(at, end - at + (begin - at - 1), *value);
    at += value->size();
  }
  return word;
}

}  // namespace

std::vector<PathCandidate> PathCandidatesOf(const ScriptWords& words,
                                            const VariableValues& values) {
  std::vector<PathCandidate> all;
  const auto add = [&](const std::string& word, bool is_script) {
    const std::string text = Expand(word, words.assigned, values).value_or("");
    if (!text.empty() && text.size() < PATH_MAX && text.find('\0') == text.npos)
      all.push_back({word, text, is_script, words.is_shell && !is_script && HasWildcard(text)});
  };
  const auto is_built = [&](const std::string& part) {
    if (!words.is_shell && part.find_first_of("{%") != part.npos) return true;
    if (part.find('$') == part.npos) return false;
    const auto own =
        words.assigned.find(absl::StrReplaceAll(part, {{"$", ""}, {"{", ""}, {"}", ""}}));
    return (own != words.assigned.end() && own->second.empty()) ||
           !Expand(part, words.assigned, values);
  };
  for (const std::string& whole : words.all) {
    const bool is_script = words.scripts.contains(whole);
    add(whole, is_script);
    if (whole.size() >= PATH_MAX || whole.find_first_of(":/") == whole.npos) continue;
    for (const std::string& word : std::vector<std::string>(absl::StrSplit(whole, ':'))) {
      if (word != whole && words.is_shell) add(word, false);
      const std::vector<std::string> parts = absl::StrSplit(word, '/');
      const auto first = std::ranges::find_if(parts, is_built);
      if (first != parts.end()) {
        add(absl::StrJoin(parts.begin(), first, "/"), false);
        const auto last = std::find_if(parts.rbegin(), parts.rend(), is_built);
        add(absl::StrJoin(last.base(), parts.end(), "/"), is_script);
      } else if (!words.is_shell && word == whole && word.starts_with('/')) {
        add(word.substr(1), false);  // as in folder + "/name"
      }
    }
  }
  return all;
}

}  // namespace fanmill::client
