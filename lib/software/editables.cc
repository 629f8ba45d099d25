#include "lib/software/editables.h"

#include <algorithm>
#include <deque>
#include <filesystem>
#include <map>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/core/byte_order_mark.h"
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

bool IsFolderOfInstalled(const std::string& path) { return path.ends_with("-packages"); }

bool TravelsWhole(const std::string& path) {
  const bool is_zip = S_ISREG(Stamp::Of(path).mode);
  return is_zip || path.ends_with("/src") || IsFolderOfInstalled(path);
}

// Returns the files that a sent copy must have, by their names behind `start`.
NamedFiles NeededFiles(const TarMembers& members, std::string_view start) {
  NamedFiles files;
  for (const TarMember& member : members) {
    const std::string& name = member.name;
    if (S_ISREG(member.stamp.mode) && name.starts_with(start) && !absl::StrContains(name, "/.") &&
        !absl::StrContains(name, "-info/") && !name.ends_with('~') && !name.ends_with(".pyc"))
      files[name.substr(start.size())] = member.source;
  }
  return files;
}

// `path_file` is empty unless the files are those of a project's top folder. There, the project's
// own packages have its name. Otherwise they are the folders with __init__.py, or else all modules.
std::vector<Editable::Package> SplitIntoPackages(const NamedFiles& files,
                                                 std::string_view path_file) {
  std::map<std::string, NamedFiles> tops;
  for (const auto& file : files) tops[file.first.substr(0, file.first.find('/'))].insert(file);
  std::erase_if(tops, [](const auto& top) {
    return std::ranges::none_of(top.second, [](const auto& file) { return IsModule(file.first); });
  });
  const auto rank = [&](const std::string& top) {
    if (path_file.empty() || HasWord(path_file, top.substr(0, top.find('.')))) return 3;
    if (top.starts_with("test") || top == "setup.py") return 0;
    return files.contains(top + "/__init__.py") ? 2 : 1;
  };
  int best = 0;
  for (const auto& top : tops) best = std::max(best, rank(top.first));
  std::vector<Editable::Package> packages;
  packages.reserve(tops.size());
  for (auto& [top, own] : tops) packages.push_back({std::move(own), rank(top) == best});
  return packages;
}

// Returns the value of Python's string whose quote is at `at`, and moves `at` behind it.
std::string ReadLiteral(const std::string& line, size_t& at) {
  std::string value;
  for (const char quote = line[at++]; at < line.size() && line[at] != quote; ++at) {
    if (line[at] == '\\' && line[++at] == 'x') {
      value += absl::HexStringToBytes(line.substr(at + 1, 2));
      at += 2;
    } else {
      value += line[at];
    }
  }
  at = std::min(at + 1, line.size());
  return value;
}

// Returns Python's expression for the tree of a part. Without the variable, an import fails.
std::string TreeExpression(size_t number) {
  return absl::StrCat("__import__('os').environ.get('", kEditableVariable, number,
                      "', '/dev/null')");
}

// Returns Python's expression for a list of the sent copy, if there is one, and `in_tree`.
std::string CopiesExpression(size_t number, const std::string& in_tree) {
  const std::string name = absl::StrCat("'", kSentVariable, number, "'");
  return absl::StrCat("([os.path.normpath(os.path.join(os.getenv('FANMILL_FILES', ''), os.getenv(",
                      name, "))) for os in [__import__('os')] if ", name, " in os.environ] + [",
                      in_tree, "])");
}

class Editables {
 public:
  Editables(const std::string& folder, const PackWatch& watch, PackFormat format)
      : folder_(folder), watch_(watch), is_first_format_(format == PackFormat::kFirst) {}

  // `site` is the folder in which Python finds the member.
  void Rewrite(TarMember& member, const std::string& site) {
    if (!S_ISREG(member.stamp.mode)) return;
    const std::string name(BaseName(member.name));
    if (name.ends_with(".pth")) member.text = RewritePathFile(member, site);
    if (!name.starts_with('_') || !name.ends_with(".py") || !absl::StrContains(name, "_editable"))
      return;
    if (name.starts_with("__editable__") || name.starts_with("_editable_impl_")) {
      member.text = RewriteFinder(member);
    } else {
      watch_.on_notice(
          absl::StrCat("the editable package of ", PathText(name),
                       " needs its build folder, and does not travel; install it without -e"));
    }
  }

  absl::StatusOr<std::vector<TarMembers>> Take() {
    if (!status_.ok()) return status_;
    return std::vector<TarMembers>(std::move_iterator(parts_.begin()),
                                   std::move_iterator(parts_.end()));
  }

 private:
  // Python adds each line to sys.path, or runs it if it starts with "import".
  std::string RewritePathFile(const TarMember& file, const std::string& site) {
    std::vector<std::string> lines = absl::StrSplit(ReadStart(file.source), '\n');
    for (std::string& line : lines) {
      const std::string entry(
          WithoutByteOrderMark(std::string(absl::StripTrailingAsciiWhitespace(line))));
      if (entry.starts_with("import") && !is_first_format_) RewriteCode(BaseName(file.name), line);
      const std::string path = RealPath(std::filesystem::path(site) / entry);
      if (entry.empty() || path.empty() || IsWithin(path, folder_)) continue;
      const std::string_view path_file = TravelsWhole(path) ? "" : BaseName(file.name);
      const NamedFiles files = AddFolder(path, path_file);
      watch_.on_editable({path, path, parts_.size(), SplitIntoPackages(files, path_file)});
      const std::string in_tree = TreeExpression(parts_.size()) + " + '/src'";
      line = is_first_format_
                 ? "import sys; sys.path.append(" + in_tree + ")"
                 : "import sys; sys.path += " + CopiesExpression(parts_.size(), in_tree);
    }
    return absl::StrJoin(lines, "\n");
  }

  // Moves each folder that the line adds by its literal path, as that of `uv run --with` does.
  void RewriteCode(std::string_view path_file, std::string& line) {
    for (const std::string_view call : {"addsitedir(", "addsitedir(__import__(\"os\").fsdecode(",
                                        "sys.path.append(", "sys.path.insert(0,"}) {
      for (size_t at = line.find(call); at != line.npos; at = line.find(call, at)) {
        at += call.size();
        size_t end = line.find_first_not_of(" br", at);
        if (end == line.npos || (line[end] != '"' && line[end] != '\'')) continue;
        const std::string value = ReadLiteral(line, end), path = RealPath(value);
        if (line[end] == ')' && value.starts_with('/') && !path.empty() && !IsWithin(path, folder_))
          line.replace(at, end - at, MoveFolder(path, path_file, call.starts_with("addsitedir")));
      }
    }
  }

  // Returns the expression that replaces the path. Python also reads the .pth files of a site.
  std::string MoveFolder(const std::string& path, std::string_view path_file, bool is_site) {
    const auto [known, is_new] = folders_.emplace(path, parts_.size() + 1);
    const size_t number = known->second;
    if (is_new) {
      const Editable::Package all{AddFolder(path, TravelsWhole(path) ? "" : path_file)};
      watch_.on_editable({path, path, number, {all}});
      for (TarMember& member : parts_.back()) {
        if (is_site && FolderOf(member.name) == "src") Rewrite(member, path);
      }
    }
    return CopiesExpression(number, TreeExpression(number) + " + '/src'") + "[0]";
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
      const Editable::Package all{NeededFiles(AddPart(list), "")};
      watch_.on_editable({top, std::string(FolderOf(top)), parts_.size(), {all}});
      const std::string tree = TreeExpression(parts_.size());
      known = packages_.emplace(
          known, top, is_first_format_ ? tree : CopiesExpression(parts_.size(), tree) + "[0]");
    }
    return known->second + " + " + literal[0] + literal.substr(1 + FolderOf(known->first).size());
  }

  // Returns the files that a sent copy must have. Without `path_file`, the whole folder travels.
  NamedFiles AddFolder(const std::string& path, std::string_view path_file) {
    TarList list(watch_.on_news, IsClutter);
    path_file.empty() ? list.Add(path, "src") : AddImportable(path, "src", path_file, list);
    const TarMembers& members = AddPart(list);
    return IsFolderOfInstalled(path) ? NamedFiles() : NeededFiles(members, "src/");
  }

  const TarMembers& AddPart(TarList& list) {
    absl::StatusOr<TarMembers> members = list.Take();
    status_.Update(members.status());
    return parts_.emplace_back(std::move(members).value_or(TarMembers()));
  }

  const std::string& folder_;
  const PackWatch& watch_;
  const bool is_first_format_;
  std::deque<TarMembers> parts_;           // The members of one part may add further parts.
  std::map<std::string, size_t> folders_;  // the numbers of those that MoveFolder has added
  std::vector<std::pair<std::string, std::string>> packages_;  // paths with their expressions
  absl::Status status_;
};

}  // namespace

absl::StatusOr<std::vector<TarMembers>> TakeEditables(const std::string& folder,
                                                      TarMembers& environment,
                                                      const PackWatch& watch, PackFormat format) {
  Editables editables(folder, watch, format);
  for (TarMember& member : environment) {
    const std::string_view site = FolderOf(member.name);
    if (site.ends_with("/site-packages")) editables.Rewrite(member, JoinPath(folder, site));
  }
  return editables.Take();
}

}  // namespace fanmill
