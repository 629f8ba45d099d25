#include "lib/software/sent_editables.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/files/paths.h"
#include "lib/software/environment.h"
#include "lib/software/members.h"

namespace fanmill {
namespace {

constexpr char kEndsOfName[] = "/'\"";  // in a string of Python

// Returns the name of the editable's folder among the sent files. Links may give it several, and
// then the shortest one counts.
std::optional<std::string> FindPlace(const Editable& editable, const NamedFiles& sent) {
  NamedFiles files;
  for (const Editable::Package& package : editable.packages)
    files.insert(package.files.begin(), package.files.end());
  std::optional<std::string> best;
  for (const auto& [name, path] : sent) {
    if (!IsModule(name)) continue;
    for (std::string_view place = name; !place.empty();) {
      place = FolderOf(place);
      if (best.has_value() && best->size() <= place.size()) continue;
      const auto file = files.find(name.substr(place.empty() ? 0 : place.size() + 1));
      if (file != files.end() && RealPath(path) == file->second) best = place;
    }
  }
  return best;
}

bool IsTopOfProject(const std::string& folder) {
  return Stamp::Of(folder + "/pyproject.toml").mode != 0 ||
         Stamp::Of(folder + "/setup.py").mode != 0;
}

bool IsBelowTopOfProject(const std::string& folder) {
  return !IsTopOfProject(folder) &&
         (folder.ends_with("/src") || IsTopOfProject(std::string(FolderOf(folder))));
}

// The last words of the strings in the sent modules, and of their folders: "a/*.csv" gives "a" and
// "csv". It reads the modules at the first question.
class NamesInCode {
 public:
  explicit NamesInCode(const NamedFiles& sent) : sent_(sent) {}

  // Returns true if the code has the file's stem, its suffix, or a folder below its package.
  bool MayLeadTo(std::string_view file) {
    if (!words_.has_value()) Read();
    const std::vector<std::string> parts =
        absl::StrSplit(std::string(file.substr(file.find('/') + 1)), absl::ByAnyChar("/."));
    return std::ranges::any_of(
        parts, [this](const std::string& part) { return words_->contains(LastWord(part)); });
  }

 private:
  static std::string_view LastWord(std::string_view text) {
    const auto before = std::find_if_not(text.rbegin(), text.rend(), absl::ascii_isalnum);
    return {before.base(), text.end()};
  }

  void Read() {
    words_.emplace();
    for (const auto& [name, path] : sent_) {
      if (!name.ends_with(".py")) continue;
      const std::string code = ReadStart(path);
      for (size_t at = 0; (at = code.find_first_of(kEndsOfName, at)) != code.npos; ++at)
        words_->emplace(LastWord({code.data(), at}));
    }
  }

  const NamedFiles& sent_;
  std::optional<std::set<std::string, std::less<>>> words_;
};

// Returns the names in the strings of those modules that use their own path.
std::set<std::string> NamesNearOwnPath(const Editable& editable) {
  std::set<std::string> names;
  for (const Editable::Package& package : editable.packages) {
    for (const auto& [name, path] : package.files) {
      const std::string code = package.is_own && name.ends_with(".py") ? ReadStart(path) : "";
      if (!absl::StrContains(code, "__file__")) continue;
      for (const auto piece : absl::StrSplit(code, absl::ByAnyChar(kEndsOfName)))
        names.emplace(piece);
    }
  }
  return names;
}

// Returns the paths in the project's top folder that the package names.
std::vector<std::string> FindData(const Editable& editable) {
  const std::set<std::string> names = NamesNearOwnPath(editable);
  std::vector<std::string> paths = PathsIn(std::string(
      IsBelowTopOfProject(editable.folder) ? FolderOf(editable.folder) : editable.folder));
  std::erase_if(paths, [&](const std::string& path) {
    const std::string name(BaseName(path));
    return !names.contains(name) || name.starts_with('.') || path == editable.folder ||
           Stamp::Of(path + "/__init__.py").mode != 0;
  });
  return paths;
}

bool HasPartOf(const std::string& name, const NamedFiles& sent) {
  const auto inner = sent.lower_bound(name + "/");
  return sent.contains(name) || (inner != sent.end() && IsWithin(inner->first, name));
}

// Returns the first of the paths, or of their visible entries, that the sent `folder` lacks.
std::string FindGap(const std::vector<std::string>& paths, std::string_view folder,
                    const NamedFiles& sent) {
  for (const std::string& path : paths) {
    const std::string name = JoinPath(folder, BaseName(path));
    if (sent.contains(name) || BaseName(path).starts_with('.') || path.ends_with("/__pycache__"))
      continue;
    const std::vector<std::string> entries = PathsIn(path);
    if (!HasPartOf(name, sent) && (!entries.empty() || S_ISREG(Stamp::Of(path).mode))) return path;
    if (std::string gap = FindGap(entries, name, sent); !gap.empty()) return gap;
  }
  return "";
}

// A user who has picked some of the data knows the rest, which may be results. A gap in a whole
// project comes from an exclusion, often one that was meant for git.
std::string FindUnsentData(const Editable& editable, std::string_view place,
                           const NamedFiles& sent) {
  const std::string_view top = IsBelowTopOfProject(editable.folder) ? FolderOf(place) : place;
  const auto is_sent = [&](std::string_view path) {
    return HasPartOf(JoinPath(top, BaseName(path)), sent);
  };
  const std::vector<std::string> data = FindData(editable);
  const bool is_whole =
      is_sent("pyproject.toml") || is_sent("setup.py") || is_sent(".fanmillignore");
  return is_whole || std::ranges::none_of(data, is_sent) ? FindGap(data, top, sent) : "";
}

struct Choice {
  std::optional<std::string> place = {};  // of the copy that the tasks import
  std::string unsent = {};                // a path that the user has yet to send
  std::string left_out = {};              // a file that the chosen copy lacks
};

Choice ChooseCopy(const Editable& editable, const NamedFiles& sent, NamesInCode& names) {
  Choice choice{FindPlace(editable, sent)};
  for (const Editable::Package& package : editable.packages) {
    std::vector<std::string> missing;
    bool hides_tree = false;
    for (const auto& [name, path] : package.files) {
      if (!choice.place.has_value() || !sent.contains(JoinPath(*choice.place, name))) {
        missing.push_back(name);
      } else {
        hides_tree |= package.is_own ? IsModule(name) : name.ends_with("/__init__.py");
      }
    }
    for (const std::string& name : missing) {
      if (hides_tree && (IsModule(name) || names.MayLeadTo(name)))
        return {.unsent = JoinPath(editable.folder, name)};
      if (!package.is_own) continue;
      if (hides_tree) {
        choice.left_out = JoinPath(editable.folder, name);
      } else {
        choice.unsent = JoinPath(editable.folder, name.substr(0, name.find('/')));
      }
    }
  }
  // An argument may name the missing file, so only a package that needs its project takes that
  // risk.
  if (!choice.left_out.empty() && FindData(editable).empty()) return {.unsent = choice.left_out};
  if (choice.place == "" && IsBelowTopOfProject(editable.folder)) choice.unsent = editable.folder;
  return choice;
}

void AddToList(const std::string& path, std::string& list) {
  if (!path.empty()) absl::StrAppend(&list, list.empty() ? "" : ", ", PathText(path));
}

}  // namespace

SentEditables FindSentEditables(const std::vector<Editable>& editables, const NamedFiles& sent,
                                bool sends_more, const std::string& option) {
  SentEditables found;
  NamesInCode names(sent);
  std::string unsent, left_out;
  for (const Editable& editable : editables) {
    Choice choice = ChooseCopy(editable, sent, names);
    if (choice.place.has_value() && choice.unsent.empty() && !sends_more)
      choice.unsent = FindUnsentData(editable, *choice.place, sent);
    if (choice.place.has_value())
      found.variables.push_back(absl::StrCat(kSentVariable, editable.number, "=", *choice.place));
    AddToList(choice.unsent, unsent);
    AddToList(choice.left_out, left_out);
  }
  if (!unsent.empty()) {
    found.notice = absl::StrCat(
        "an editable package travels without the other files of its project, and files that a task "
        "writes beside it do not return. If it needs them, check your exclusions, and add its "
        "project to ",
        option, ", including ", unsent, left_out.empty() ? "" : "; also, ");
  }
  if (!left_out.empty()) {
    absl::StrAppend(&found.notice,
                    "the tasks import a sent copy that lacks files of an editable package, but the "
                    "software still brings these to the hosts. Send such a file if the package "
                    "reads it, and otherwise move it out of the package: ",
                    left_out);
  }
  return found;
}

void SentEditables::WriteTo(v1::Spec& spec) const {
  for (const std::string& entry : std::exchange(*spec.mutable_env(), {})) {
    if (!entry.starts_with(kSentVariable)) spec.add_env(entry);
  }
  for (const std::string& entry : variables) spec.add_env(entry);
}

}  // namespace fanmill
