#include "fleet/launch/part_environment.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/daemon/cluster_key.h"
#include "lib/os/kin.h"
#include "lib/os/subprocess.h"

namespace fanmill::fleet {
namespace {

void RemoveVariable(const std::string& name, std::vector<std::string>& variables) {
  std::erase_if(variables, [start = name + "="](const std::string& entry) {
    return entry.starts_with(start);
  });
}

}  // namespace

// The kernel shows no variables while a process starts or ends.
std::optional<PartEnvironment> ReadPartEnvironment(const RecordedProcess& process) {
  const std::string entries = EnvironmentOf(process.pid).value_or("");
  std::error_code error;
  PartEnvironment environment = {
      absl::StrSplit(entries, '\0', absl::SkipEmpty()),
      std::filesystem::read_symlink(absl::StrCat("/proc/", process.pid, "/cwd"), error)};
  if (entries.empty() || error || !process.Runs()) return std::nullopt;
  RemoveVariable(kKeptKey, environment.variables);
  return environment;
}

void PartEnvironments::Learn(const std::vector<RecordedProcess>& processes) {
  for (const RecordedProcess& process : processes) {
    const auto known = by_name_.find(process.name);
    if (known != by_name_.end() && known->second.process == process.Line()) continue;
    if (std::optional<PartEnvironment> environment = ReadPartEnvironment(process))
      by_name_[process.name] = {process.Line(), *std::move(environment)};
  }
}

std::optional<PartEnvironment> PartEnvironments::ForSuccessorOf(const std::string& name) const {
  const auto known = by_name_.find(name);
  if (known == by_name_.end()) return std::nullopt;
  PartEnvironment environment = known->second.environment;
  for (const std::string& entry : ProcessVariables()) {
    if (!entry.starts_with("SSH_") && !entry.starts_with("KRB5")) continue;
    RemoveVariable(entry.substr(0, entry.find('=')), environment.variables);
    environment.variables.push_back(entry);
  }
  return environment;
}

}  // namespace fanmill::fleet
