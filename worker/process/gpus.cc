#include "worker/process/gpus.h"

#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/os/subprocess.h"
#include "worker/process/slurm_step.h"
#include "worker/process/spawn.h"

namespace fanmill {
namespace {

constexpr char kGpuLister[] = "nvidia-smi";
constexpr Duration kGpuListerTimeMax = Seconds(60);  // It hangs if the driver does.
constexpr size_t kGpuListerBytesShown = 200;

bool IsGpuName(const std::string& name) {
  const bool is_index = name.find_first_not_of("0123456789") == name.npos;
  return IsTag(name) && name.size() <= kItemBytesMax &&
         (is_index || name.starts_with("GPU-") || name.starts_with("MIG-"));
}

// CUDA ignores an entry that names no GPU, such as -1 or Slurm's NoDevFiles, and all later ones.
std::vector<std::string> GpusIn(const std::string& list, char separator) {
  std::vector<std::string> gpus;
  for (const auto entry : absl::StrSplit(list, separator)) {
    std::string name(absl::StripAsciiWhitespace(entry));
    if (!IsGpuName(name) || gpus.size() == kItemsMax) break;
    if (std::ranges::count(gpus, name) == 0) gpus.push_back(std::move(name));
  }
  return gpus;
}

absl::Status CannotListGpus(const std::string& why) {
  return absl::UnavailableError(
      absl::StrCat("--offer gpu=auto: ", why, "; list the GPUs instead, as in --offer gpu=0,1"));
}

absl::StatusOr<std::vector<std::string>> ListGpus(const Variables& environment) {
  const Resolved found =
      Resolve(kGpuLister, FindVariable(environment, "PATH").value_or(kDefaultSearchPath), "");
  if (found.failure.error != 0) return CannotListGpus(found.failure.text);
  const ProgramCall call{.argv = {found.path, "--query-gpu=index", "--format=csv,noheader"},
                         .variables = environment};
  const absl::StatusOr<ProgramResult> result = RunProgram(call, kGpuListerTimeMax);
  if (!result.ok()) return CannotListGpus(std::string(result.status().message()));
  const std::string list(absl::StripAsciiWhitespace(result->output));
  std::vector<std::string> gpus = GpusIn(list, '\n');
  if (result->code == 0 && !gpus.empty()) return gpus;
  const std::string text(absl::StripAsciiWhitespace(list.empty() ? result->errors : list));
  return CannotListGpus(absl::StrCat(
      kGpuLister, result->code == 0 ? " lists no GPU" : " failed", text.empty() ? "" : ": ",
      Printable(text.substr(0, text.find('\n')), kGpuListerBytesShown)));
}

}  // namespace

// Slurm sets both variables by default, whatever the GPUs are. AMD's runtime applies CUDA's list to
// the GPUs that its own list leaves, so a task on such a host must get only one (gres.conf(5)).
std::vector<const char*> GpuVariables(const Variables& environment) {
  if (!FindVariable(environment, kRocrVariable).has_value()) return {kCudaVariable};
  if (!FindVariable(environment, kCudaVariable).has_value()) return {kRocrVariable};
  if (access("/dev/kfd", F_OK) == 0 && access("/dev/nvidiactl", F_OK) != 0) return {kRocrVariable};
  return {kCudaVariable, kRocrVariable};
}

absl::Status DetectGpus(const Variables& environment, Resources& resources) {
  const auto offered = resources.items.find(kGpuResource);
  if (offered == resources.items.end()) {
    if (SharesSlurmGpus(environment) || resources.items.size() == kResourcesMax) {
      return absl::OkStatus();
    }
    std::vector<std::string> gpus =
        GpusIn(FindVariable(environment, GpuVariables(environment)[0]).value_or(""), ',');
    if (!gpus.empty()) resources.items[kGpuResource] = std::move(gpus);
    return absl::OkStatus();
  }
  if (std::ranges::count(offered->second, "auto") == 0) return absl::OkStatus();
  if (offered->second.size() > 1) {
    return absl::InvalidArgumentError("--offer: write either gpu=auto or a list such as gpu=0,1");
  }
  absl::StatusOr<std::vector<std::string>> gpus = ListGpus(environment);
  if (!gpus.ok()) return gpus.status();
  offered->second = *std::move(gpus);
  return absl::OkStatus();
}

}  // namespace fanmill
