#include "lib/software/editables.h"

#include <algorithm>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/files/paths.h"
#include "lib/software/environment.h"

namespace fanmill {
namespace {

bool IsClutter(const TarMember& member) {
  const std::string_view name = BaseName(member.source);
  return name == ".git" || name == ".ipynb_checkpoints" ||
         (name.starts_with('.') && (name.ends_with("_cache") || name.ends_with(".swp"))) ||
         (S_ISDIR(member.stamp.mode) && IsEnvironment(member.source));
}

bool IsModule(std::string_view name) { return name.ends_with(".py") || name.ends_with(".so"); }

bool IsPackage(const std::string& folder) { return Stamp::Of(folder + "/__init__.py").mode != 0; }

bool HasModules(const std::string& folder) {
  return std::ranges::any_of(PathsIn(folder), [](const std::string& path) {
    return IsModule(path) ||
           (S_ISDIR(Stamp::OfName(AT_FDCWD, path.c_str()).mode) && HasModules(path));
  });
}

// Returns true if the name of the .pth file has the word, as "_lab_tools.pth" has "lab".
bool HasWord(std::string_view file, std::string_view word) {
  const auto padded = [](std::string_view text) {
    return absl::StrReplaceAll(absl::AsciiStrToLower("_" + std::string(text) + "_"),
                               {{"-", "_"}, {".", "_"}});
  };
  return absl::StrContains(padded(file), padded(word));
}

// A project's top folder also has data and results, so this takes only what Python can import. A
// folder without __init__.py gives only its modules, unless it is the project's own package.
// `path_file` is empty below the top.
void AddImportable(const std::string& folder, const std::string& below, std::string_view path_file,
                   TarList& list) {
  const std::vector<std::string> paths = PathsIn(folder);
  const bool any_may_be_own =
      !path_file.empty() && std::ranges::none_of(paths, [&](const std::string& path) {
        const std::string name(absl::StripSuffix(std::string(BaseName(path)), ".py"));
        return HasWord(path_file, name) || (IsPackage(path) && !name.starts_with("test"));
      });
  for (const std::string& path : paths) {
    const std::string_view name = BaseName(path);
    const bool may_be_package = name.find_first_of(".- ") == name.npos && name != "node_modules" &&
                                S_ISDIR(Stamp::Of(path).mode) && !IsEnvironment(path);
    if (IsModule(name) || name.ends_with(".egg-info") || name.ends_with(".dist-info") ||
        (may_be_package &&
         (IsPackage(path) || ((any_may_be_own || HasWord(path_file, name)) && HasModules(path))))) {
      list.Add(path, JoinPath(below, name));
    } else if (may_be_package &&
               (!path_file.empty() || !S_ISLNK(Stamp::OfName(AT_FDCWD, path.c_str()).mode))) {
      AddImportable(path, JoinPath(below, name), "", list);  // A deeper link may lead in a circle.
    }
  }
}

class Editables {
 public:
  Editables(const std::string& folder, const PackWatch& watch) : folder_(folder), watch_(watch) {}

  // Python adds each line to sys.path, or runs it if it starts with "import".
  std::string RewritePathFile(const TarMember& file) {
    std::vector<std::string> lines = absl::StrSplit(ReadStart(file.source), '\n');
    for (std::string& line : lines) {
      const std::string entry(
          absl::StripPrefix(absl::StripTrailingAsciiWhitespace(line), "\xef\xbb\xbf"));
      const std::string path =
          RealPath(std::filesystem::path(folder_) / FolderOf(file.name) / entry);
      if (entry.empty() || path.empty() || IsWithin(path, folder_)) continue;
      TarList list(watch_.on_news, IsClutter);
      const bool is_zip = S_ISREG(Stamp::Of(path).mode);
      if (is_zip || path.ends_with("/src") || path.ends_with("-packages")) {
        list.Add(path, "src");
      } else {
        AddImportable(path, "src", BaseName(file.name), list);
      }
      line = absl::StrCat("import sys; sys.path.append(", Add(path, list), " + '/src')");
    }
    return absl::StrJoin(lines, "\n");
  }

  // The finders of setuptools and of the package "editables" have the paths as Python's strings.
  std::string RewriteFinder(const TarMember& file) {
    std::vector<std::string> lines = absl::StrSplit(ReadStart(file.source), '\n');
    for (std::string& line : lines) {
      if (!line.starts_with("MAPPING") && !line.starts_with("NAMESPACES") &&
          !line.starts_with("F.map_module"))
        continue;
      for (size_t at = line.find_first_of("'\""); at != line.npos;
           at = line.find_first_of("'\"", at)) {
        const size_t end = std::min(line.find(line[at], at + 1), line.size() - 1) + 1;
        const std::string moved = MovePackage(line.substr(at, end - at));
        line.replace(at, end - at, moved);
        at += moved.size();
      }
    }
    return absl::StrJoin(lines, "\n");
  }

  absl::StatusOr<std::vector<TarMembers>> Take() {
    if (!status_.ok()) return status_;
    return std::move(parts_);
  }

 private:
  // Returns the expression that replaces the string. A module's path may lack its suffix.
  std::string MovePackage(const std::string& literal) {
    const std::string path = literal.substr(1, literal.size() - 2);
    if (!path.starts_with('/') || IsWithin(RealPath(path), folder_)) return literal;
    auto known = std::ranges::find_if(
        packages_, [&path](const auto& each) { return IsWithin(path, each.first); });
    if (known == packages_.end()) {
      const std::string top(absl::StripSuffix(path, "/__init__.py"));
      TarList list(watch_.on_news, IsClutter);
      for (const std::string& each : PathsIn(std::string(FolderOf(top)))) {
        if (each == top || (each.starts_with(top + ".") && IsModule(each)))
          list.Add(each, std::string(BaseName(each)));
      }
      known = packages_.emplace(known, top, Add(top, list));
    }
    return known->second + " + " + literal[0] + literal.substr(1 + FolderOf(known->first).size());
  }

  // Returns Python's expression for the path of the new part. Without the variable, an import
  // fails.
  std::string Add(const std::string& path, TarList& list) {
    watch_.on_editable(path);
    absl::StatusOr<TarMembers> members = list.Take();
    status_.Update(members.status());
    parts_.push_back(std::move(members).value_or(TarMembers()));
    return absl::StrCat("__import__('os').environ.get('", kEditableVariable, parts_.size(),
                        "', '/dev/null')");
  }

  const std::string& folder_;
  const PackWatch& watch_;
  std::vector<TarMembers> parts_;
  std::vector<std::pair<std::string, std::string>> packages_;  // paths with their expressions
  absl::Status status_;
};

}  // namespace

absl::StatusOr<std::vector<TarMembers>> TakeEditables(const std::string& folder,
                                                      TarMembers& environment,
                                                      const PackWatch& watch) {
  Editables editables(folder, watch);
  for (TarMember& member : environment) {
    if (!S_ISREG(member.stamp.mode) || !FolderOf(member.name).ends_with("/site-packages")) continue;
    const std::string name(BaseName(member.name));
    if (name.ends_with(".pth")) member.text = editables.RewritePathFile(member);
    if (!name.starts_with('_') || !name.ends_with(".py") || !absl::StrContains(name, "_editable"))
      continue;
    if (name.starts_with("__editable__") || name.starts_with("_editable_impl_")) {
      member.text = editables.RewriteFinder(member);
    } else {
      watch.on_notice(
          absl::StrCat("the editable package of ", PathText(name),
                       " needs its build folder, and does not travel; install it without -e"));
    }
  }
  return editables.Take();
}

}  // namespace fanmill
