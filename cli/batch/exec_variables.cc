#include "cli/batch/exec_variables.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "cli/base/caller_variables.h"
#include "cli/base/remote.h"
#include "lib/core/gpu_names.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/secrets.h"
#include "lib/os/subprocess.h"
#include "lib/os/variables_file.h"
#include "lib/remote/rclone.h"

namespace fanmill::cli {
namespace {

// The owner and the time of the submit are added to the spec later.
constexpr size_t kExecSpecBytesMax = kSpecBytesMax - 1024;

// The secrets of a task stay secret if that task calls this command.
void AddCallerSecrets(pb::Spec& spec) {
  const std::vector<std::string> names =
      absl::StrSplit(OwnVariable("FANMILL_SECRETS"), ' ', absl::SkipEmpty());
  for (const std::string& name : names) {
    const auto sets_it = [&name](const std::string& typed) {
      return typed.starts_with(name + "=");
    };
    if (!OwnVariable(name).empty() && !SetsSecret(name, spec) &&
        std::ranges::none_of(spec.env(), sets_it))
      spec.add_secrets(name);
  }
}

// The new task does not hold these GPUs. An empty list hides all GPUs, and stays.
bool NamesGpusOfCallingTask(const std::string& entry) {
  return IsGpuVariable(entry) && !entry.ends_with('=') &&
         !OwnVariable("FANMILL_RESOURCE_GPU").empty();
}

// These would connect the new task to the gang of the calling part.
bool DescribesCallingPart(const std::string& entry) {
  constexpr std::string_view kPrefixes[] = {"PET_NODE_RANK=",
                                            "PET_NNODES=",
                                            "PET_MASTER_",
                                            "HYDRA_LAUNCHER",
                                            "HYDRA_HOST_FILE=",
                                            "HYDRA_ENV=none",
                                            "OMPI_MCA_plm_",
                                            "OMPI_MCA_orte_",
                                            "PRTE_MCA_plm_",
                                            "PRTE_MCA_prte_default_hostfile=",
                                            "PRTE_MCA_prte_leave_session_attached="};
  if (OwnVariable("FANMILL_NODES").empty()) return false;
  return entry.ends_with("_SOCKET_IFNAME=" + OwnVariable("FANMILL_INTERFACE")) ||
         std::ranges::any_of(kPrefixes, [&](auto prefix) { return entry.starts_with(prefix); });
}

}  // namespace

void AddCallerVariables(bool has_remote, pb::Spec& spec) {
  AddCallerSecrets(spec);
  const auto typed = std::exchange(*spec.mutable_env(), {});
  const std::vector<std::string> all = ProcessVariables();
  for (const std::string& entry : all) {
    if (SetsSecret(entry, spec)) continue;
    if (NamesGpusOfCallingTask(entry) || DescribesCallingPart(entry)) continue;
    if (IsRemoteSecret(entry) && (has_remote || IsInRemoteEnv(entry))) continue;
    std::optional<std::string> sent = VariableForTask(entry);
    if (sent.has_value()) sent = VariableWithSoftware(*sent, spec.software(), all);
    if (!sent.has_value() || IsSetByWorker(*sent, spec.needs())) continue;
    spec.add_env(*sent);
    if (IsWeakVariable(*sent) && std::ranges::count(typed, *sent) == 0) spec.add_weak_env(*sent);
    const std::string name = sent->substr(0, sent->find('='));
    const auto has_name = [&name](const std::string& own) { return own.starts_with(name + "="); };
    if (spec.has_software() && !IsGpuVariable(*sent) && std::ranges::none_of(typed, has_name))
      spec.add_weak_env(name);  // R200
  }
  spec.mutable_env()->MergeFrom(typed);
}

absl::Status RefuseLargeVariables(const pb::Spec& spec, const char* cure) {
  const size_t bytes = spec.ByteSizeLong();
  if (bytes <= kExecSpecBytesMax || spec.env().empty()) return absl::OkStatus();
  const std::string& largest = *std::ranges::max_element(spec.env(), {}, &std::string::size);
  return absl::InvalidArgumentError(
      absl::StrCat("the variables have ", bytes, " bytes; the limit is ", kExecSpecBytesMax,
                   ". Unset ", Printable(largest.substr(0, largest.find('=')), kTypedBytesShown),
                   " (", largest.size(), " bytes), or use ", cure));
}

}  // namespace fanmill::cli
