#include "lib/software/sent_editables.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/software/environment.h"
#include "lib/software/members.h"

namespace fanmill {
namespace {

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

// Adds the variable if the task can use its copy. Returns the path that the user has yet to send,
// or "".
std::string ChooseCopy(const Editable& editable, const NamedFiles& sent,
                       std::vector<std::string>& variables) {
  const std::optional<std::string> place = FindPlace(editable, sent);
  std::string unsent;
  for (const Editable::Package& package : editable.packages) {
    std::string missing;
    bool hides_tree = false;
    for (const auto& [name, path] : package.files) {
      if (!place.has_value() || !sent.contains(JoinPath(*place, name))) {
        missing = name;
      } else {
        hides_tree |= package.is_own ? IsModule(name) : name.ends_with("/__init__.py");
      }
    }
    if (missing.empty()) continue;
    if (hides_tree) return JoinPath(editable.folder, missing);
    if (package.is_own) unsent = JoinPath(editable.folder, missing.substr(0, missing.find('/')));
  }
  if (!place.has_value()) return unsent;
  variables.push_back(absl::StrCat(kSentVariable, editable.number, "=", *place));
  return place->empty() && IsBelowTopOfProject(editable.folder) ? editable.folder : unsent;
}

}  // namespace

SentEditables FindSentEditables(const std::vector<Editable>& editables, const NamedFiles& sent,
                                const std::string& option) {
  SentEditables found;
  std::string unsent;
  for (const Editable& editable : editables) {
    const std::string path = ChooseCopy(editable, sent, found.variables);
    if (!path.empty()) absl::StrAppend(&unsent, unsent.empty() ? "" : ", ", PathText(path));
  }
  if (unsent.empty()) return found;
  found.notice = absl::StrCat(
      "an editable package travels without the other files of its project, and files that a task "
      "writes beside it do not return. If it needs them, add its project to ",
      option, ", including ", unsent);
  return found;
}

void SentEditables::WriteTo(v1::Spec& spec) const {
  for (const std::string& entry : std::exchange(*spec.mutable_env(), {})) {
    if (!entry.starts_with(kSentVariable)) spec.add_env(entry);
  }
  for (const std::string& entry : variables) spec.add_env(entry);
}

}  // namespace fanmill
