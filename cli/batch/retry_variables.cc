#include "cli/batch/retry_variables.h"

#include <algorithm>
#include <cstdlib>
#include <set>

#include "absl/strings/str_cat.h"
#include "lib/client/batch_writer.h"
#include "lib/client/own_variables.h"
#include "lib/command/caller_variables.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::cli {

absl::Status CheckRetryVariables(client::Cluster& cluster, const EarlierBatch& earlier,
                                 const std::string& payload, pb::Spec& spec) {
  if (!spec.inherits()) return absl::OkStatus();
  if (earlier.spec.owner() != client::OwnName(cluster)) {
    spec.clear_inherits();
    if (spec.caller_env().empty()) return absl::OkStatus();
    const std::string owner = Printable(earlier.spec.owner(), kNameBytesMax);
    return absl::InvalidArgumentError(
        absl::StrCat("batch ", earlier.batch, " had the variables of ", owner,
                     ", which the cluster has deleted; let ", owner,
                     " retry it, or add --clean-env and pass the needed ones with --env"));
  }
  const std::set<std::string> names = client::NamesInCommand(spec, payload);
  for (const std::string& name : spec.caller_env()) {
    if (!names.contains(name) || std::getenv(name.c_str()) != nullptr ||
        !VariableForTask(name + "=").has_value() ||
        std::ranges::count(spec.env(), name, VariableName) > 0)
      continue;
    return absl::InvalidArgumentError(
        absl::StrCat("batch ", earlier.batch, " had your variable ", name,
                     ", which its command names, but it is not set now; export it, or add --env ",
                     name, "=VALUE"));
  }
  return absl::OkStatus();
}

std::optional<std::vector<std::string>> VariablesOfRetry(const pb::Spec& spec) {
  if (!spec.has_job()) return std::nullopt;
  std::vector<std::string> variables;
  for (const std::string& name : spec.caller_env()) {
    if (const char* value = std::getenv(name.c_str()))
      variables.push_back(absl::StrCat(name, "=", value));
  }
  return variables;
}

}  // namespace fanmill::cli
