#include "cli/fleet/up_access.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>

#include "absl/strings/str_cat.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/jobs/fleet_jobs.h"
#include "fleet/record/door_record.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/net/free_ports.h"
#include "lib/net/keys.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kDoorPortPatience = Millis(500);  // a killed door needs a moment to end
constexpr Duration kDoorPortRetry = Millis(20);

std::string CheckDoorText(const std::string& text) {
  if (fleet::ParseDoor(text).has_value()) return "";
  return absl::StrCat(
      "invalid door '", Printable(text, kTypedBytesShown),
      "' (expected NAME:PORT as other machines reach this one, such as mill.example:7000)");
}

absl::Status CheckDoorPort(uint16_t port) {
  for (const Instant deadline = Now() + kDoorPortPatience; !CanListen("0.0.0.0", port, 1);) {
    const int error = errno;
    if (Now() >= deadline) {
      return absl::UnavailableError(absl::StrCat("the door cannot listen on port ", port, ": ",
                                                 ErrorText(error),
                                                 "; choose another port with --door NAME:PORT"));
    }
    WaitFor(kDoorPortRetry);
  }
  return absl::OkStatus();
}

absl::Status CopyKey(const std::string& from, const std::string& to) {
  std::error_code error;
  std::filesystem::copy_file(from, to, std::filesystem::copy_options::overwrite_existing, error);
  if (!error) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("cannot copy ", from, " to ", to, ": ", error.message()));
}

// A ticket works only with the key for which it was made.
absl::Status MakeClusterKey(const fleet::ClusterRecord& record,
                            const std::set<std::string>& tickets) {
  if (absl::Status revoked = fleet::RevokeTickets(record, tickets); !revoked.ok()) return revoked;
  if (!tickets.empty()) {
    Say(absl::StrCat("the new key revokes ", CountText(tickets.size(), "ticket"),
                     "; to make a new one: fanmill invite NAME"));
  }
  return MakeKeyFile(record.KeyFile());
}

}  // namespace

void AddAccessOptions(CommandSpec& up, KeyOptions& keys, std::string& door) {
  up.AddOption("--door", door,
               "let hosts, jobs and tickets connect through this one port. NAME is this machine or "
               "its NAT, as they reach it. Implies --keep-key")
      ->Check(CheckDoorText)
      ->ValueName("NAME:PORT");
  up.AddFlag("--no-key", keys.no_key,
             "use no key; every user of this machine can then run commands as you")
      ->Excludes(up.FindOption("HOST"))
      ->Excludes(up.FindOption("--slurm"))
      ->Excludes(up.FindOption("--scheduler"))
      ->Excludes(up.FindOption("--hosts"))
      ->Excludes(up.FindOption("--door"));
  up.AddFlag("--keep-key", keys.keep_key,
             "use the same key again after fanmill down, so that its copies stay valid")
      ->Excludes(up.FindOption("--no-key"));
  up.AddFlag("--new-key", keys.new_key, "undo an earlier --keep-key, and revoke all tickets")
      ->Excludes(up.FindOption("--keep-key"));
}

absl::Status CheckDoor(const fleet::ClusterRecord& record, const std::string& door) {
  if (door.empty()) return absl::OkStatus();
  const uint16_t port = fleet::DoorPort(door);
  if (port == 0) {
    return absl::FailedPreconditionError(
        absl::StrCat(record.state(), "/door has an ", CheckDoorText(door), "; pass --door"));
  }
  const std::string last = fleet::RecordedDoor(record.state());
  if (fleet::IsRunning(record.processes(), fleet::kDoorPart)) {
    const uint16_t open = fleet::DoorPort(last);
    if (open == port || open == 0) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        "the door is open at ", last, ". To change its port, stop the cluster first: fanmill down",
        StateWords(record.state())));
  }
  return CheckDoorPort(port);
}

// Only `fanmill down` ends a key, because workers that outlive the servers still have it. Parts
// that join a running cluster never go without its key.
absl::StatusOr<std::string> ChooseKey(const fleet::ClusterRecord& record, KeyOptions options,
                                      bool is_fresh, const std::string& door) {
  std::string file = record.KeyFile();
  const std::string kept = record.KeptKeyFile();
  const std::set<std::string> tickets = fleet::ValidTickets(record.state());
  const bool has_key = access(file.c_str(), F_OK) == 0;
  const bool is_shared = !door.empty() || !std::ranges::all_of(tickets, fleet::IsFleetTicket);
  if (options.new_key && has_key && is_shared) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--new-key revokes all tickets, and needs a new cluster; end this one first: fanmill down",
        StateWords(record.state()),
        ". To replace only the ticket of hosts and jobs: fanmill restart --new-worker-key"));
  }
  if (options.new_key || (is_fresh && !options.keep_key && !is_shared)) unlink(kept.c_str());
  absl::Status status;
  if (has_key) {
    if (options.new_key)
      Say("the cluster keeps its key until fanmill down, and then gets a new one");
    if (options.no_key) Say("ignoring --no-key: the cluster keeps its key until fanmill down");
  } else if (options.no_key) {
    return "";
  } else if (!record.Running().empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the running cluster has no key in ", file,
                     ". To go on without one: fanmill up --no-key. To get one: fanmill down, then "
                     "fanmill up"));
  } else if (access(kept.c_str(), F_OK) == 0) {
    status = CopyKey(kept, file);
    Say(absl::StrCat("using the key of the last cluster",
                     is_shared ? ", so that tickets stay valid" : " (--keep-key)",
                     "; to get a new one: fanmill down, then fanmill up --new-key"));
  } else {
    status = MakeClusterKey(record, tickets);
  }
  if (status.ok() && (options.keep_key || !door.empty())) status = CopyKey(file, kept);
  if (!status.ok()) return status;
  return file;
}

absl::Status PrepareDoor(const fleet::ClusterRecord& record, const fleet::Request& request) {
  const std::string& door = request.settings.door;
  const std::string last = fleet::RecordedDoor(record.state());
  // Jobs that wait have the old address in their script.
  if (door != last && !record.address().empty()) StopJobRequests(record);
  if (door != last && !last.empty() &&
      !std::ranges::all_of(fleet::ValidTickets(record.state()), fleet::IsFleetTicket)) {
    Say(absl::StrCat("earlier tickets name the door ", Printable(last, kTypedBytesShown),
                     door.empty()
                         ? ", which is now closed; to open it again, pass it with --door"
                         : "; to use one with the new door: fanmill join TICKET --door " + door));
  }
  const absl::Status recorded = fleet::RecordDoor(record, door);
  return recorded.ok() && request.IsRemote() ? fleet::RenewFleetTicket(record) : recorded;
}

void SayDoor(const fleet::ClusterRecord& record, const fleet::Request& request,
             const client::Members& members) {
  if (request.settings.door.empty()) return;
  const std::string state = StateWords(record.state());
  Say(absl::StrCat("the door is open at ", request.settings.door,
                   "; to admit a colleague: fanmill invite", state, " NAME >ticket"));
  const auto has_cluster_key = [&request](const pb::Member& member) {
    return client::IsReadyWorker(member) && member.ticket().empty() &&
           request.HasRemoteWorker(member.name());
  };
  if (std::ranges::none_of(members, has_cluster_key)) return;
  Say("running hosts and jobs keep the cluster's key and ports; to move them behind the door: "
      "fanmill restart" +
      state);
}

}  // namespace fanmill::cli
