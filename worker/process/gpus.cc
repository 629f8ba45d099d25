#include "worker/process/gpus.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <optional>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "worker/process/slurm_step.h"
#include "worker/process/spawn.h"

namespace fanmill {
namespace {

constexpr char kGpuLister[] = "nvidia-smi";
constexpr int kGpuListerSecondsMax = 60;  // It hangs if the driver does.
constexpr size_t kGpuListBytesMax = 64 << 10;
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

FileDescriptor OpenFileInMemory() {
  const FileDescriptor file(memfd_create(kGpuLister, MFD_CLOEXEC));
  return FileDescriptor(fcntl(file.get(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
}

std::string TextIn(const FileDescriptor& file) {
  std::string text(kGpuListBytesMax, '\0');
  const ssize_t size = pread(file.get(), text.data(), text.size(), 0);
  text.resize(size < 0 ? 0 : static_cast<size_t>(size));
  return std::string(absl::StripAsciiWhitespace(text));
}

absl::Status CannotListGpus(const std::string& why) {
  return absl::UnavailableError(
      absl::StrCat("--offer gpu=auto: ", why, "; list the GPUs instead, as in --offer gpu=0,1"));
}

absl::StatusOr<std::vector<std::string>> ListGpus(const Variables& environment) {
  const Resolved found =
      Resolve(kGpuLister, FindVariable(environment, "PATH").value_or(kDefaultSearchPath), "");
  if (found.failure.error != 0) return CannotListGpus(found.failure.text);
  const FileDescriptor out = OpenFileInMemory();
  const FileDescriptor err = OpenFileInMemory();
  if (out.get() < 0 || err.get() < 0) return CannotListGpus(ErrorText(errno));
  std::signal(SIGCHLD, SIG_DFL);  // If it is ignored, the kernel discards the exit status.
  Spawned spawned = Spawn(
      {found.path, {kGpuLister, "--query-gpu=index", "--format=csv,noheader"}, environment, ""},
      out.get(), err.get());
  if (spawned.failure.error != 0) return CannotListGpus(spawned.failure.text);
  pollfd ended{spawned.child.pidfd, POLLIN, 0};
  while (poll(&ended, 1, kGpuListerSecondsMax * 1000) < 0 && errno == EINTR) continue;
  const std::optional<Ending> ending = Reap(spawned.child);
  if (!ending.has_value()) {
    SignalGroup(spawned.child, SIGKILL);
    return CannotListGpus(absl::StrCat(kGpuLister, " did not end in ", kGpuListerSecondsMax, " s"));
  }
  const std::string list = TextIn(out);
  std::vector<std::string> gpus = GpusIn(list, '\n');
  if (ending->code == 0 && !gpus.empty()) return gpus;
  const std::string text = list.empty() ? TextIn(err) : list;
  return CannotListGpus(absl::StrCat(
      kGpuLister, ending->code == 0 ? " lists no GPU" : " failed", text.empty() ? "" : ": ",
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
