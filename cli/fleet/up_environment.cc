#include "cli/fleet/up_environment.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/command/caller_variables.h"
#include "lib/command/task_environment.h"
#include "lib/os/subprocess.h"

namespace fanmill::cli {

fleet::PartEnvironment ChooseEnvironment(fleet::ClusterState before, const pb::CommandReply& status,
                                         const fleet::Request& typed,
                                         fleet::ClusterSettings& settings) {
  bool has_batches = false;
  for (const auto& [batch, phase] : client::BatchesOf(status)) has_batches |= !IsEnd(phase);
  // A user changes the environment with `down` and `up`, without a reboot between them.
  const bool resumes = !settings.variables.empty() && (before != fleet::ClusterState::kNone ||
                                                       settings.last_start.IsBeforeReboot());
  const bool keeps_paths = resumes && has_batches;
  std::vector<std::string> variables = ProcessVariables();
  if (!keeps_paths) settings.variables = variables;
  // Only these values are stored, because any other one may be a password.
  std::erase_if(settings.variables, [](const std::string& entry) { return !IsSearchPath(entry); });
  std::erase_if(variables, IsSearchPath);
  variables.insert(variables.end(), settings.variables.begin(), settings.variables.end());
  std::string names = absl::StrCat(kShellVariables, "=");
  for (const std::string& entry : variables) names.append(VariableName(entry)) += ' ';
  variables.push_back(names);
  // A relative path in a setup or a tool begins where the user has typed it.
  const bool keeps_directory = (keeps_paths || (resumes && !settings.worker.empty())) &&
                               typed.settings.worker.empty() && !typed.jobs.has_value();
  if (std::error_code error; !keeps_directory)
    settings.directory = std::filesystem::current_path(error).string();
  return {variables, settings.directory};
}

}  // namespace fanmill::cli
