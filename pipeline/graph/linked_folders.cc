#include "pipeline/graph/linked_folders.h"

#include <filesystem>

#include "lib/files/paths.h"

namespace fanmill::pipeline {

std::optional<std::string> LinkedFolders::RealPath(const std::string& path) {
  const std::string folder = path.substr(0, path.rfind('/') + 1);
  const std::string& real = RealFolder(folder);
  if (real == folder || (real.empty() && folder == path)) return std::nullopt;
  return real + path.substr(folder.size());
}

std::optional<std::string> LinkedFolders::RealPattern(const std::string& pattern) {
  const size_t end =
      pattern.rfind('/', HasWildcard(pattern) ? pattern.find_first_of("*?[") : pattern.size()) + 1;
  const std::string folder = WithoutEscapes(pattern.substr(0, end));
  const std::string& real = RealFolder(folder);
  if (real == folder) return std::nullopt;
  return real.empty() && end == pattern.size() ? "./" : WithEscapes(real) + pattern.substr(end);
}

std::optional<std::string> LinkedFolders::NameOf(const std::string& folder) const {
  std::error_code error;
  const std::string path = std::filesystem::canonical(PathIn(top_, folder), error).string() + "/";
  for (size_t end = path.size(); !error && end > 1; end = path.rfind('/', end - 2) + 1) {
    const auto name = names_.find(path.substr(0, end));
    if (name != names_.end()) return name->second + path.substr(end);
  }
  return std::nullopt;
}

const std::string& LinkedFolders::RealFolder(const std::string& folder) {
  constexpr size_t kKnownMax = 20'000;
  if (const auto known = known_.find(folder); known != known_.end()) return known->second;
  if (known_.size() > kKnownMax) known_.clear();
  std::string real;
  for (size_t at = 0, end = 0; at < folder.size(); at = end + 1) {
    end = folder.find('/', at);
    const auto [entry, is_new] = known_.try_emplace(folder.substr(0, end + 1));
    if (is_new) {
      const std::string name = real + folder.substr(at, end - at);
      entry->second = name + "/";
      std::error_code error;
      if (std::filesystem::is_symlink(PathIn(top_, name), error) &&
          record_.StageOfFile(name) == Record::kSource) {
        const std::string target =
            std::filesystem::canonical(PathIn(top_, name), error).string() + "/";
        if (!error) entry->second = names_[target] = NameOf(name).value_or(entry->second);
      }
    }
    real = entry->second;
  }
  return known_[folder];
}

}  // namespace fanmill::pipeline
