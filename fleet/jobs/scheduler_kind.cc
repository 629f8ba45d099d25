#include "fleet/jobs/scheduler_kind.h"

#include <algorithm>

#include "fleet/jobs/scheduler_scripts.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {

std::vector<std::string> ShippedSchedulers() {
  std::vector<std::string> names;
  for (const ShippedScript& script : kShippedScripts) names.emplace_back(script.name);
  return names;
}

const char* SchedulerKind::Script() const {
  const ShippedScript* const found = std::ranges::find(kShippedScripts, name, &ShippedScript::name);
  return found == std::end(kShippedScripts) ? nullptr : found->text;
}

std::string SchedulerKind::Title() const {
  const ShippedScript* const found = std::ranges::find(kShippedScripts, name, &ShippedScript::name);
  if (found != std::end(kShippedScripts)) return found->title;
  return IsSlurm() ? "Slurm" : Printable(name.substr(name.rfind('/') + 1), kTypedBytesShown);
}

std::vector<std::string> SchedulerKind::Flag() const {
  if (name == "slurm") return {"--slurm"};
  return {"--scheduler", name};
}

std::string SchedulerKind::Up() const { return "fanmill up " + ShellQuote(Flag()); }

}  // namespace fanmill::fleet
