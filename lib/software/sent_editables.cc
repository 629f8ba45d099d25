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

// Returns a path of the project that the package names, if no such path is sent. One sent path is
// enough, because the others may be results.
std::string FindUnsentData(const Editable& editable, std::string_view place,
                           const NamedFiles& sent) {
  const bool is_below = IsBelowTopOfProject(editable.folder);
  const std::string top(is_below ? FolderOf(editable.folder) : editable.folder);
  const std::set<std::string> names = NamesNearOwnPath(editable);
  std::string unsent;
  for (const std::string& path : PathsIn(top)) {
    const std::string name(BaseName(path));
    if (!names.contains(name) || name.starts_with('.') || path == editable.folder ||
        Stamp::Of(path + "/__init__.py").mode != 0)
      continue;
    const std::string copy = JoinPath(is_below ? FolderOf(place) : place, name);
    const auto inner = sent.lower_bound(copy + "/");
    if (sent.contains(copy) || (inner != sent.end() && IsWithin(inner->first, copy))) return "";
    if (unsent.empty()) unsent = path;
  }
  return unsent;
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
        "writes beside it do not return. If it needs them, add its project to ",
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
