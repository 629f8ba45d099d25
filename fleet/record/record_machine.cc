#include "fleet/record/record_machine.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/str_cat.h"
#include "fleet/launch/parts.h"
#include "fleet/record/cluster_record.h"
#include "fleet/record/door_record.h"
#include "fleet/record/record_file.h"
#include "fleet/record/restored_address.h"
#include "lib/command/shell_quote.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/journal/state_directory.h"
#include "lib/net/address.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/os/file.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kOriginalPatience = Seconds(2);

std::string MachineFileIn(const std::string& state) {
  return absl::StrCat(state, "/", kMachineFile);
}

// A copy of the directory has the same processes on record, but their key is in the original.
bool HasKeyIn(const RecordedProcess& process, const std::string& state) {
  const std::filesystem::path key = process.OptionValue("--key").value_or("");
  std::error_code ignored;
  return std::filesystem::equivalent(key.parent_path(), state, ignored);
}

// The lock may have been deleted.
bool HasController(const std::string& state) {
  return StateDirectory::IsHeld(state + "/controller") ||
         std::ranges::any_of(RecordedProcesses(state), [&state](const RecordedProcess& process) {
           return process.name == "controller" && process.Runs() && HasKeyIn(process, state);
         });
}

// Only the key proves that a controller at a recorded address belongs to this cluster.
bool AcceptsKey(const std::string& where, const KeyPair& key) {
  const absl::StatusOr<Address> address = ParseAddress(where, kControlPort);
  return address.ok() && ConnectPlain(*address, kOriginalPatience).ok() &&
         IsAdmitted(*address, &key, kOriginalPatience);
}

bool ControllerRunsSomewhere(const std::string& state) {
  if (HasController(state)) return true;
  const client::Options options = RecordedClient(state);
  const absl::StatusOr<KeyPair> key = LoadKeyFile(options.key_file);
  return key.ok() && AcceptsKey(options.controller, *key);
}

}  // namespace

absl::Status CheckMachine(const std::string& state) {
  if (absl::Status usable = CheckNoBackup(state); !usable.ok()) return usable;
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

absl::Status CheckNotStartedByHand(const ClusterRecord& record) {
  const auto is_alive = [](const RecordedProcess& each) { return each.Runs() || each.IsEnding(); };
  if (std::ranges::any_of(record.processes(), is_alive) || !HasController(record.state()))
    return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "a controller that fanmill up has not started is using ", record.state(),
      ". To stop its cluster: fanmill shutdown. A second cluster needs another --state"));
}

absl::Status CheckNoCopy(const ClusterRecord& record) {
  const std::string& state = record.state();
  absl::StatusOr<KeyPair> key = LoadKeyFile(record.KeyFile());
  if (!key.ok()) key = LoadKeyFile(record.KeptKeyFile());
  if (!key.ok() || HasController(state)) return absl::OkStatus();
  std::string where = LastAddressIn(state);
  if (!AcceptsKey(where, *key)) {
    where = RecordedDoor(state);
    key->ticket =
        Ticket{.address = where, .has_door = true, .cluster_key = key->public_key, .bearer = {}};
    // The handshake would wait in vain at a closed port, and at this cluster's own door.
    const absl::StatusOr<Address> door = ParseAddress(where, 0);
    if (!door.ok() || IsRunning(record.processes(), kDoorPart) ||
        !ConnectPlain(*door, kOriginalPatience).ok() || !TryTicket(*key, kOriginalPatience).ok()) {
      return absl::OkStatus();
    }
  }
  if (HasController(state)) return absl::OkStatus();  // The supervisor has just started it.
  return absl::FailedPreconditionError(absl::StrCat(
      state, " is a copy of the cluster that is running at ", where,
      ", and this command would stop the workers of that cluster. To move the cluster here, stop "
      "its servers there first. To test the copy: fanmill verify --state ",
      ShellQuote(state)));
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
