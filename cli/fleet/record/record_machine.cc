#include "cli/fleet/record/record_machine.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/fleet/record/cluster_record.h"
#include "cli/fleet/record/record_file.h"
#include "lib/client/cluster.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/journal/state_directory.h"
#include "lib/net/address.h"
#include "lib/net/listener.h"
#include "lib/net/own_cluster.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

std::string MachineFileIn(const std::string& state) {
  return absl::StrCat(state, "/", kMachineFile);
}

// Only the key proves that a controller at the recorded address belongs to this cluster.
bool ControllerRunsSomewhere(const std::string& state) {
  if (StateDirectory::IsHeld(state + "/controller")) return true;
  const client::Options options = RecordedClient(state);
  if (options.controller.empty() || options.key_file.empty()) return false;
  const absl::StatusOr<Address> address = ParseAddress(options.controller, kControlPort);
  if (!address.ok() || !SomebodyListens(*address)) return false;
  const auto cluster = client::Cluster::Connect(options);
  return cluster.ok() && (*cluster)->BriefStatus().ok();
}

}  // namespace

absl::Status CheckMachine(const std::string& state) {
  const std::vector<RecordedProcess> processes = RecordedProcesses(state);
  if (std::ranges::any_of(processes, &RecordedProcess::Runs)) return absl::OkStatus();
  const std::string machine = FirstRecordLine(MachineFileIn(state));
  const std::string name = Printable(machine, kNameBytesMax);
  if (!machine.empty() && machine != HostName()) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster in ", state, " was started on another machine, ", name,
        ". Run fanmill up, add and down there, or use another --state for a second cluster. If ",
        name, " is switched off or has been renamed, delete the file ", MachineFileIn(state)));
  }
  if (std::ranges::none_of(processes, &RecordedProcess::IsBeforeReboot) ||
      !ControllerRunsSomewhere(state)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster in ", state, " is running on another machine", name.empty() ? "" : ", " + name,
      ", at ", RecordedClient(state).controller,
      ". Run fanmill up, add and down there, or use another --state for a second cluster"));
}

absl::Status ClaimMachine(const std::string& state) {
  const std::string file = MachineFileIn(state);
  const std::string line = HostName() + "\n";
  // Unlike a lock, the creation of a file is exclusive on all shared file systems.
  const FileDescriptor made(open(file.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (made.get() >= 0 && WriteAll(made.get(), line)) return absl::OkStatus();
  if (errno != EEXIST) return UnusableState(state, errno);
  if (FirstRecordLine(file) == HostName()) return absl::OkStatus();
  if (absl::Status here = CheckMachine(state); !here.ok()) return here;
  return ReplaceFile(file, line, false);  // this machine has a new name
}

}  // namespace fanmill::fleet
