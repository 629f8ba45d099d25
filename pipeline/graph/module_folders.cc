#include "pipeline/graph/module_folders.h"

#include <algorithm>
#include <filesystem>
#include <set>
#include <string_view>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "lib/client/names.h"
#include "lib/files/paths.h"
#include "lib/os/subprocess.h"
#include "lib/software/members.h"
#include "lib/transfer/directory.h"
#include "pipeline/file/script.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kPythonStartMax = std::chrono::minutes(2);

// The names of Python, Perl and R. The METADATA of a Python package has its version.
constexpr std::string_view kModuleEndings[] = {".py", ".so",  ".zip", ".egg",    ".pm",
                                               ".pl", ".rdb", ".R",   "METADATA"};

// The file leads to an editable package, by a path that differs between the copies of a project.
bool IsPointer(std::string_view name) {
  return name.ends_with(".pth") || name.starts_with("__editable__");
}

bool MayBePackage(const std::string& name) {
  return name != kBytecodeFolder && !name.starts_with('.') &&
         (name.ends_with(".dist-info") ||
          name.find_first_not_of(std::string(kNameCharacters) + ".") == name.npos);
}

// `above` has the real paths of the links that have led here.
void AddModules(const std::string& top, const std::string& folder, std::set<std::string>& above,
                Words& modules) {
  std::error_code error;
  for (std::filesystem::directory_iterator next(JoinPath(top, folder), error), end;
       !error && next != end; next.increment(error)) {
    const std::string name = next->path().filename();
    const auto is_ending = [&name](std::string_view ending) { return name.ends_with(ending); };
    if (std::error_code ignored; !next->is_directory(ignored)) {
      if (std::ranges::any_of(kModuleEndings, is_ending) && !name.starts_with('.') &&
          !IsPointer(name))
        modules.push_back(JoinPath(folder, name));
    } else if (MayBePackage(name) && name != "site-packages" &&
               (!next->is_symlink(ignored) || above.insert(RealPath(next->path())).second)) {
      AddModules(top, JoinPath(folder, name), above, modules);
    }
  }
}

Words EditableFolders(const std::string& packages) {
  Words folders;
  for (const std::string& path : PathsIn(packages)) {
    if (!IsPointer(BaseName(path))) continue;
    const std::string text = ReadStart(path);
    for (const absl::string_view word :
         absl::StrSplit(text, absl::ByAnyChar("'\"\r\n"), absl::SkipEmpty())) {
      if (word[0] != '/' || word.size() == 1) continue;
      folders.emplace_back(word);
      folders.push_back(absl::StrCat(word, ".py"));
    }
  }
  return folders;
}

}  // namespace

Words ModulesIn(const std::string& folder) {
  Words modules;
  std::set<std::string> above = {RealPath(folder)};
  AddModules(folder, "", above, modules);
  std::ranges::sort(modules);
  return modules;
}

std::optional<Digest> ModuleFolders::OfFolders(const Words& folders) {
  std::optional<Digest> all;
  for (const std::string& folder : folders) {
    if (const std::optional<Digest> one = OfFolder(RealPath(folder), ""))
      all = Digest::Of({all.value_or(Digest()).view(), one->view()});
  }
  return all;
}

std::optional<Digest> ModuleFolders::OfEnvironment(const std::string& prefix) {
  const auto [known, is_new] = known_.try_emplace(prefix + "/");
  if (!is_new) return known->second;
  std::string all;
  for (const std::string& path : PathsIn(prefix + "/conda-meta")) {
    if (path.ends_with(".json")) PackValue(BaseName(path), all);
  }
  std::set<std::string> folders = {RealPath(prefix + "/lib/R/library")};
  for (const std::string& path : MatchesOfGlob(WithEscapes(prefix) + "/*-library/*"))  // of ~/R
    folders.insert(RealPath(path));
  for (const std::string& path : PathsIn(prefix + "/lib")) {
    if (BaseName(path).starts_with("py")) folders.insert(RealPath(path + "/site-packages"));
  }
  folders.erase("");
  for (const std::string& folder : folders) {
    package_folders_[folder] = Stamp::Of(folder);
    for (const auto& part : {OfFolder(folder, prefix), OfFolders(EditableFolders(folder))})
      all += part.value_or(Digest()).view();
  }
  return known->second = all.empty() ? std::nullopt : std::optional(Digest::Of({all}));
}

const std::string& ModuleFolders::PrefixOf(const std::string& python, const std::string& folder) {
  const auto [known, is_new] = prefixes_.try_emplace({python, folder});
  if (!is_new) return known->second;
  const absl::StatusOr<ProgramResult> answer =
      RunProgram({.argv = {python, "-I", "-c", "import sys; sys.stdout.write(sys.prefix)"},
                  .directory = folder},
                 kPythonStartMax);
  if (answer.ok() && answer->code == 0 && answer->output.starts_with('/') &&
      !client::IsSystemPath(answer->output + "/lib"))
    known->second = answer->output;
  return known->second;
}

void ModuleFolders::NoticeInstalls() {
  const auto is_same = [](const auto& entry) { return Stamp::Of(entry.first) == entry.second; };
  if (std::ranges::all_of(package_folders_, is_same)) return;
  package_folders_.clear();
  known_.clear();
}

// The folder is a real path, and may be a single module or an archive. An environment may have
// written its `prefix` into its files, and its large ones change only with their package.
std::optional<Digest> ModuleFolders::OfFolder(const std::string& folder,
                                              const std::string& prefix) {
  if (folder.empty() || client::IsSystemPath(folder)) return std::nullopt;
  const auto [known, is_new] = known_.try_emplace(folder);
  if (!is_new) return known->second;
  Words modules = S_ISREG(Stamp::Of(folder).mode) ? Words{""} : ModulesIn(folder);
  std::erase_if(modules,
                [&](const std::string& name) { return is_product_(JoinPath(folder, name)); });
  if (modules.empty()) return std::nullopt;
  StampSum stamps;
  for (const std::string& name : modules) stamps.Add(name, Stamp::Of(JoinPath(folder, name)));
  return known->second = versions_.OfFolder(folder, stamps, [&] {
    std::string packed;
    for (const std::string& name : modules) {
      const std::string path = JoinPath(folder, name);
      PackValue(name, packed);
      if (prefix.empty()) {
        PackValue(ReadVersion(path).value_or(FileVersion()).digest.view(), packed);
      } else if (const uint64_t size = Stamp::Of(path).size; size >= kLargeFileBytes) {
        PackValue(absl::StrCat(size), packed);
      } else {
        PackValue(Sha256(absl::StrReplaceAll(ReadStart(path, size), {{prefix, ""}})), packed);
      }
    }
    return Digest::Of({packed});
  });
}

}  // namespace fanmill::pipeline
