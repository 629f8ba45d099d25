#include "worker/process/gpus.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/os/subprocess.h"
#include "worker/process/slurm_step.h"
#include "worker/process/spawn.h"

namespace fanmill {
namespace {

constexpr char kGpuOrderVariable[] = "CUDA_DEVICE_ORDER";
constexpr char kNoGpuOfHtcondor[] = "10000";
constexpr char kGpuLister[] = "nvidia-smi";
constexpr Duration kGpuListerTimeMax = Seconds(60);  // It hangs if the driver does.
constexpr size_t kGpuListerBytesShown = 200;
constexpr size_t kGpuDevicesMax = 256;

// CUDA ignores an entry that names no GPU, such as -1 or Slurm's NoDevFiles, and all later ones.
std::vector<std::string> GpusIn(const std::string& list, char separator) {
  std::vector<std::string> gpus;
  for (const auto entry : absl::StrSplit(list, separator)) {
    std::string name(absl::StripAsciiWhitespace(entry));
    if (!IsGpuName(name) || name == kNoGpuOfHtcondor || gpus.size() == kItemsMax) break;
    if (std::ranges::count(gpus, name) == 0) gpus.push_back(std::move(name));
  }
  return gpus;
}

absl::Status CannotListGpus(const Variables& environment, const std::string& why) {
  return absl::UnavailableError(
      JobGpus(environment) > 0
          ? absl::StrCat("cannot find the GPUs of this job: ", why,
                         "; check the node's driver, and how the scheduler script requests GPUs")
          : absl::StrCat("--offer gpu=auto: ", why,
                         "; list the GPUs instead, as in --offer gpu=0,1"));
}

absl::StatusOr<ProgramResult> RunGpuLister(std::vector<std::string> argv,
                                           const Variables& environment) {
  const Resolved found =
      Resolve(kGpuLister, FindVariable(environment, "PATH").value_or(kDefaultSearchPath), "");
  if (found.failure.error != 0) return absl::NotFoundError(found.failure.text);
  argv.insert(argv.begin(), found.path);
  return RunProgram({.argv = std::move(argv), .variables = environment}, kGpuListerTimeMax);
}

absl::StatusOr<std::vector<std::string>> ListGpus(const Variables& environment) {
  const absl::StatusOr<ProgramResult> result =
      RunGpuLister({"--query-gpu=index", "--format=csv,noheader"}, environment);
  if (!result.ok()) return CannotListGpus(environment, std::string(result.status().message()));
  const std::string list(absl::StripAsciiWhitespace(result->output));
  std::vector<std::string> gpus = GpusIn(list, '\n');
  if (result->code == 0 && !gpus.empty()) return gpus;
  const std::string text(absl::StripAsciiWhitespace(list.empty() ? result->errors : list));
  return CannotListGpus(
      environment, absl::StrCat(kGpuLister, result->code == 0 ? " lists no GPU" : " failed",
                                text.empty() ? "" : ": ",
                                Printable(text.substr(0, text.find('\n')), kGpuListerBytesShown)));
}

// Returns the MIG instances of a GPU, or the GPU itself if it has none. `listing` has such lines:
//   GPU 0: NVIDIA A30 (UUID: GPU-e28f423e-...)
//     MIG 2g.12gb     Device  0: (UUID: MIG-19db5564-...)
std::string InstancesOf(const std::string& gpu, const std::string& listing) {
  constexpr std::string_view kMark = "(UUID: ";
  std::string instances;
  bool is_below_gpu = false;
  for (const std::string& line : std::vector<std::string>(absl::StrSplit(listing, '\n'))) {
    const size_t mark = line.find(kMark);
    if (mark == std::string::npos) continue;
    const std::string uuid = line.substr(0, line.find(')', mark)).substr(mark + kMark.size());
    if (line.starts_with("GPU ")) {
      is_below_gpu = line.starts_with("GPU " + gpu + ":") || uuid.starts_with(gpu);
    } else if (is_below_gpu && IsGpuName(uuid)) {
      absl::StrAppend(&instances, instances.empty() ? "" : ",", uuid);
    }
  }
  return instances.empty() ? gpu : instances;
}

std::vector<std::string> WithInstances(const std::vector<std::string>& gpus,
                                       const Variables& environment) {
  const absl::StatusOr<ProgramResult> listing = RunGpuLister({"-L"}, environment);
  if (!listing.ok()) return gpus;
  std::string list;
  for (const std::string& gpu : gpus)
    absl::StrAppend(&list, InstancesOf(gpu, listing->output), ",");
  return GpusIn(list, ',');
}

// Returns the variable that assigns GPUs to a worker; it may be unset. Slurm sets those of CUDA and
// ROCR by default, whatever the GPUs are (gres.conf(5)).
std::string AssigningVariable(const Variables& worker) {
  const bool has_rocr = FindVariable(worker, kRocrVariable).has_value();
  if (!has_rocr && FindVariable(worker, kHipVariable).value_or("").empty()) return kCudaVariable;
  const bool is_amd = !FindVariable(worker, kCudaVariable).has_value() ||
                      (access("/dev/kfd", F_OK) == 0 && access("/dev/nvidiactl", F_OK) != 0);
  if (!is_amd) return kCudaVariable;
  return has_rocr ? kRocrVariable : kHipVariable;
}

std::vector<std::string> AssignedGpus(const Variables& worker) {
  const std::string name = AssigningVariable(worker);
  std::vector<std::string> gpus = GpusIn(FindVariable(worker, name).value_or(""), ',');
  if (name != kRocrVariable) return gpus;
  std::vector<std::string> chosen;
  for (const std::string& text : GpusIn(FindVariable(worker, kHipVariable).value_or(""), ',')) {
    size_t position = 0;
    if (!absl::SimpleAtoi(text, &position) || position >= gpus.size()) return gpus;
    if (std::ranges::count(chosen, gpus[position]) == 0) chosen.push_back(gpus[position]);
  }
  return chosen.empty() ? gpus : chosen;
}

// Returns a text that differs between jobs with different devices.
std::string UsableGpuDevices() {
  std::string devices;
  for (size_t number = 0; number < kGpuDevicesMax; ++number) {
    const std::string path = absl::StrCat("/dev/nvidia", number);
    if (access(path.c_str(), R_OK) == 0) devices += path;
  }
  return devices;
}

// Returns false if another process has the claim. The name of an abstract socket is unique among
// all users of the host, even if each job has its own /tmp, and it ends with its owner (unix(7)).
bool ClaimGpus(const std::string& description, FileDescriptor& claim) {
  sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = {}};
  const std::string name = absl::StrCat("fanmill-gpus-", std::hash<std::string>()(description));
  name.copy(address.sun_path + 1, name.size());
  claim = FileDescriptor(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return bind(claim.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 ||
         errno != EADDRINUSE;
}

}  // namespace

void SelectGpus(const std::string& list, const Variables& worker, Variables& task) {
  for (const char* name : kGpuVariables) {
    if (name == std::string_view(kCudaVariable) || FindVariable(task, name).has_value())
      SetVariable(task, name, list);
  }
  if (FindVariable(worker, kRocrVariable).has_value()) {
    // AMD's runtime reads the other lists as positions in that of ROCR.
    for (const char* name : {kHipVariable, kOpenClVariable}) EraseVariable(task, name);
    if (AssigningVariable(worker) == kRocrVariable) EraseVariable(task, kCudaVariable);
  } else {
    EraseVariable(task, kRocrVariable);
  }
  // The numbers of --offer are those of nvidia-smi, but CUDA counts the fastest GPU first. An
  // assigned list keeps its numbering, because it would otherwise name other GPUs.
  const std::optional<std::string> order = FindVariable(worker, kGpuOrderVariable);
  if (order.has_value() || AssignedGpus(worker).empty()) {
    SetVariable(task, kGpuOrderVariable, order.value_or("PCI_BUS_ID"));
  }
}

absl::Status DetectGpus(const Variables& environment, Resources& resources) {
  const auto offered = resources.items.find(kGpuResource);
  if (offered == resources.items.end()) {
    if (SharesSlurmGpus(environment) || resources.items.size() == kResourcesMax) {
      return absl::OkStatus();
    }
    std::vector<std::string> gpus = AssignedGpus(environment);
    if (!gpus.empty()) resources.items[kGpuResource] = std::move(gpus);
    return absl::OkStatus();
  }
  if (std::ranges::count(offered->second, "auto") == 0) return absl::OkStatus();
  if (offered->second.size() > 1) {
    return absl::InvalidArgumentError("--offer: write either gpu=auto or a list such as gpu=0,1");
  }
  const std::string name = AssigningVariable(environment);
  const bool is_assigned = FindVariable(environment, name).has_value();
  const absl::StatusOr<std::vector<std::string>> gpus =
      is_assigned ? AssignedGpus(environment) : ListGpus(environment);
  if (!gpus.ok()) return gpus.status();
  if (gpus->empty()) return CannotListGpus(environment, name + " is set, and names no GPU");
  offered->second = name == kCudaVariable ? WithInstances(*gpus, environment) : *gpus;
  if (is_assigned && SharesSlurmGpus(environment)) offered->second.clear();
  return absl::OkStatus();
}

absl::Status DetectGpusOfWorker(const Variables& environment, Resources& resources,
                                UnassignedGpus& unassigned) {
  const size_t requested = std::min<size_t>(JobGpus(environment), kItemsMax);
  const auto offered = resources.items.find(kGpuResource);
  if (requested == 0 || offered == resources.items.end() ||
      offered->second != std::vector<std::string>{"auto"} ||
      FindVariable(environment, AssigningVariable(environment)).has_value()) {
    return DetectGpus(environment, resources);
  }
  const absl::StatusOr<ProgramResult> listing = RunGpuLister({"-L"}, environment);
  std::string doubt;
  if (absl::IsNotFound(listing.status())) {
    offered->second.clear();
    for (size_t gpu = 0; gpu < requested; ++gpu) offered->second.push_back(absl::StrCat(gpu));
    doubt = absl::StrCat(kGpuLister, " is not in the PATH of this job");
  } else {
    const absl::StatusOr<std::vector<std::string>> gpus = ListGpus(environment);
    if (!gpus.ok()) return gpus.status();
    offered->second = WithInstances(*gpus, environment);
    if (gpus->size() <= requested) return absl::OkStatus();
    doubt = absl::StrCat("this job sees ", gpus->size(), " GPUs but has requested ", requested);
  }
  doubt = absl::StrCat(kCudaVariable, " is not set, and ", doubt);
  constexpr char kCure[] = "set the variable to the job's GPUs in --setup, or request whole nodes";
  if (!ClaimGpus(listing.ok() ? listing->output : UsableGpuDevices(), unassigned.claim)) {
    return absl::UnavailableError(absl::StrCat(doubt, ". Another job uses the same GPUs; ", kCure));
  }
  unassigned.notice =
      absl::StrCat(doubt, ". Its tasks use the first GPUs; if other jobs see these too, ", kCure);
  return absl::OkStatus();
}

}  // namespace fanmill
