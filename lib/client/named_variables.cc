#include "lib/client/named_variables.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "absl/strings/ascii.h"
#include "lib/core/limits.h"
#include "lib/software/members.h"

namespace fanmill::client {
namespace {

constexpr size_t kScannedScriptBytesMax = 1 << 20;
constexpr size_t kScannedEntriesMax = 10'000;  // of one folder, which may have a data set
constexpr std::string_view kScriptEndings[] = {".sh",  ".bash", ".zsh", ".py",  ".r",    ".pl",
                                               ".pm",  ".rb",   ".jl",  ".js",  ".awk",  ".m",
                                               ".lua", ".tcl",  ".mk",  ".rmd", ".ipynb"};

void AddNamesIn(std::string_view text, std::set<std::string>& names) {
  const auto is_in_name = [](unsigned char c) { return c == '_' || absl::ascii_isalnum(c); };
  for (auto at = text.begin(); (at = std::find_if(at, text.end(), is_in_name)) != text.end();) {
    const std::string_view name(at, std::find_if_not(at, text.end(), is_in_name));
    if (name.size() <= kNameBytesMax) names.emplace(name);
    at = name.end();
  }
}

void AddNamesOfScript(const std::filesystem::path& path, std::set<std::string>& names) {
  if (HasScriptEnding(path) || !path.has_extension() || access(path.c_str(), X_OK) == 0 ||
      ReadStart(path, 2) == "#!")
    AddNamesIn(TextOfScript(path), names);
}

}  // namespace

std::set<std::string> NamedVariables(const std::vector<std::string>& words,
                                     const std::vector<std::string>& files) {
  std::set<std::string> names;
  for (const std::string& word : words) AddNamesIn(word, names);
  for (const std::string& file : files) {
    AddNamesOfScript(file, names);
    std::error_code error;
    size_t entries = 0;
    for (std::filesystem::recursive_directory_iterator next(file, error), end;
         !error && next != end && ++entries <= kScannedEntriesMax; next.increment(error)) {
      if (next->path().filename().native().starts_with('.')) {
        next.disable_recursion_pending();
      } else {
        AddNamesOfScript(next->path(), names);
      }
    }
  }
  return names;
}

bool HasScriptEnding(const std::string& path) {
  const size_t dot = path.rfind('.');
  return dot != std::string::npos &&
         std::ranges::count(kScriptEndings, absl::AsciiStrToLower(path.substr(dot))) > 0;
}

std::string TextOfScript(const std::string& path) {
  std::error_code error;
  const uintmax_t size = std::filesystem::file_size(path, error);  // An error gives the maximum.
  const std::string text = size > kScannedScriptBytesMax ? "" : ReadStart(path, size);
  return text.find('\0') == std::string::npos ? text : "";
}

}  // namespace fanmill::client
