#include "worker/files/returned.h"

#include <unistd.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/command/shell_quote.h"
#include "worker/files/salvage.h"

namespace fanmill {

void Returned::Clear() {
  if (!kept_name.empty()) UnlabelReturned(prefix);
  for (int i = 0; i < list.files_size(); ++i) unlink(PathOf(i).c_str());
  list.Clear();
  kept_name.clear();
  if (on_clear) std::exchange(on_clear, nullptr)();
}

// After a crash, the task runs again unless its result has counted.
void Returned::OnArrived(bool awaits_result) {
  value.reset();
  awaits_result && !kept_name.empty() ? UnlabelReturned(prefix) : Clear();
}

void Returned::Keep() {
  if (!kept_name.empty()) {
    KeepReturned(root.kept(), prefix, list, kept_name);
    root.kept().Settle();
  }
  Clear();
}

std::string Returned::KeepUndelivered(const pb::Spec& spec, const std::string& target) {
  const std::string name = kept_name + kUndeliveredSuffix;
  if (kept_name.empty() || !KeepReturned(root.kept(), prefix, list, name)) return "";
  kept_name.clear();
  UnlabelReturned(prefix);
  return absl::StrCat(
      "remove the cause, then fetch them: cp -r --preserve=timestamps ",
      ShellQuote(root.kept().PathOf(name) + "/."), " ", ShellQuote(target),
      spec.files().has_remote() ? " (then move those of remote folders to their stores)" : "");
}

void Returned::KeepAs(const std::string& name) {
  kept_name = name;
  LabelReturned(prefix, list, name);
}

}  // namespace fanmill
