// fanmill down: stops the cluster that `fanmill up` started, here and on its hosts.
#include <algorithm>
#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/fleet/shutdown.h"
#include "fleet/fleet_view.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/hosts/host_workers.h"
#include "fleet/jobs/fleet_jobs.h"
#include "fleet/journal_place.h"
#include "fleet/record/record_machine.h"
#include "fleet/supervisor/supervisor.h"
#include "fleet/supervisor/supervisor_record.h"
#include "fleet/up_plan.h"
#include "lib/daemon/flags.h"
#include "lib/net/restored.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/receipts.h"

namespace fanmill::cli {
namespace {

constexpr Duration kPartsEndPatience = Seconds(10);
// For workers that did not hear of the shutdown. The results of their tasks have nowhere to go.
constexpr Duration kHostPatience = Seconds(20);
constexpr Duration kHostPatienceNow = Seconds(3);

struct DownOptions {
  std::string state;
  std::string ssh;
  bool now = false;
};

struct Ends {
  bool is_complete = false;        // the controller has ended the cluster in order
  client::Members silent;          // did not confirm to the controller that they stopped
  std::vector<std::string> known;  // names of workers that have ended nevertheless
};

// The address is empty if no controller has written one.
ClusterOptions ClusterIn(const std::string& state) {
  const client::Options recorded = fleet::RecordedClient(state);
  return {recorded.controller, recorded.key_file};
}

// Another `fanmill down` may be waiting for the running tasks. That one reports the errors.
void StopRunningTasks(const std::string& state) {
  const ClusterOptions options = ClusterIn(state);
  if (options.controller.empty() || !fleet::CheckMachine(state).ok()) return;
  const auto cluster = Connect(options);
  if (cluster.ok()) (void)(*cluster)->Shutdown(true);
}

// Prints the reason if it returns false.
bool CanReachController(const fleet::ClusterRecord& record) {
  std::string why;
  if (record.Running().empty() && record.reached_hosts().empty()) {
    Say(absl::StrCat("no cluster is running from ", record.state()));
    return false;
  }
  if (const std::optional<Problem> gone = fleet::AddressProblem(record.state())) {
    why = gone->text;
  } else if (!fleet::IsRunning(record.processes(), "controller") || record.address().empty()) {
    why = "no controller is running";
  } else if (HasLoss(fleet::FindLosses(record.state()), FileLoss::Kind::kJournal)) {
    why = "a server cannot start without its files";
  }
  if (!why.empty()) Say(why + "; stopping the remaining processes directly");
  return why.empty();
}

// Asks the processes on this machine to end. Returns the exit code.
int StopHere(fleet::ClusterRecord& record, bool now, Ends& ends) {
  const std::vector<fleet::RecordedProcess> running = record.Running();
  int code = kExitOk;
  if (CanReachController(record)) {
    Supervisor supervisor(record);
    code = ShutDown(ClusterIn(record.state()), now, "", &ends.silent,
                    "fanmill down" + StateWords(record.state()),
                    [&supervisor] { supervisor.KeepServers(); });
    ends.is_complete = code == kExitOk;
  } else {  // no message reaches the other parts
    for (const fleet::RecordedProcess& process : running) process.Signal(SIGTERM);
  }
  if (ends.is_complete) return code;
  for (const fleet::RecordedProcess& process : running) ends.known.push_back(process.name);
  return code;
}

// Waits until they have ended, and kills those that take too long. Returns the exit code.
int AwaitEndsHere(const fleet::ClusterRecord& record) {
  const auto killed = fleet::AwaitEnds(record.Running(), kPartsEndPatience);
  for (const fleet::RecordedProcess& each : killed) {
    Say(absl::StrCat(each.name, " (pid ", each.pid, ") did not stop in time and was killed"));
  }
  return killed.empty() ? kExitOk : kExitNoReceipt;
}

// Ends what still runs on the hosts, and deletes the cluster's key there. `ended` receives the
// names of the hosts that are done; the others stay on record, for the next `fanmill down`.
absl::Status StopThere(fleet::ClusterRecord& record, const fleet::SshOptions& ssh, bool now,
                       std::vector<std::string>& ended) {
  absl::Status recorded;
  const std::vector<fleet::Host> hosts = record.reached_hosts();
  if (hosts.empty()) return absl::OkStatus();
  if (absl::Status usable = fleet::CheckSsh(ssh); !usable.ok()) return usable;
  const absl::StatusOr<std::string> id = record.Id();
  if (!id.ok()) return id.status();
  absl::Status stopped = fleet::StopHosts(ssh, *id, hosts, now ? kHostPatienceNow : kHostPatience,
                                          HooksOfCommand(), [&](const fleet::Host& host) {
                                            ended.push_back(host.name);
                                            recorded.Update(record.DropReachedHost(host.name));
                                          });
  stopped.Update(recorded);
  return stopped;
}

// Names those that did not confirm and are not known to have ended. Returns the exit code.
int ShowSilent(const Ends& ends) {
  client::Members unknown;
  for (const pb::Member& member : ends.silent) {
    const bool is_known = std::ranges::count(ends.known, member.name()) > 0;
    if (member.role() != pb::WORKER || !is_known) *unknown.Add() = member;
  }
  return Receipts().ShowMissing(unknown, "it");
}

void SayLeft(const fleet::ClusterRecord& record) {
  const std::string names = absl::StrJoin(
      record.reached_hosts(), ", ",
      [](std::string* text, const fleet::Host& host) { absl::StrAppend(text, host.name); });
  Say(absl::StrCat(
      "workers may still be running on: ", names,
      ". To stop them when ssh reaches these hosts: fanmill down", StateWords(record.state()),
      ". If a host no longer exists, delete its line from ", record.ReachedHostFile()));
}

void SayHowToStartAgain(const std::string& state, bool has_key) {
  const fleet::Request request =
      fleet::StillApplying(RememberedRequest(state), {}, fleet::ClusterState::kNone);
  const std::string remembered = fleet::Describe(request, request.IsRemote());
  const bool has_journals_here = !request.settings.journal_machine.empty();
  Say(absl::StrCat("to start the cluster again and continue its batches",
                   has_journals_here ? ", on " + HostName() : "", ": fanmill up", StateWords(state),
                   has_key ? "" : " --no-key"));
  if (!remembered.empty()) Say("that command remembers: " + remembered);
}

int Down(const DownOptions& options) {
  if (fleet::IsRunning(fleet::RecordedProcesses(options.state), "controller") &&
      !ConfirmShutdown(ClusterIn(options.state))) {
    return kExitUnable;
  }
  WatchSignals();
  absl::StatusOr<fleet::ClusterRecord> record =
      OpenRecord(options.state, kNever - Now(), [&options] {
        if (options.now) StopRunningTasks(options.state);
      });
  if (!record.ok()) return Complain(record.status());
  if (absl::Status own = CheckNotOnlyJoined(*record, "down"); !own.ok()) return Complain(own);
  if (absl::Status own = fleet::CheckNotStartedByHand(*record); !own.ok()) return Complain(own);
  if (IsRestored(options.state)) {  // The hosts and jobs on record are still the original's.
    Say(absl::StrCat("no cluster is running from the restored copy ", options.state));
    return kExitOk;
  }
  StopJobRequests(*record);
  const bool had_cluster = fleet::StateOfCluster(options.state) != fleet::ClusterState::kNone;
  const bool had_key = !ClusterIn(options.state).key.empty();
  Ends ends;
  ends.known = record->EndedWorkers();
  // The tasks of a worker that has died here have ended with it.
  for (const fleet::Restart& restart : fleet::RecordedRestarts(options.state)) {
    if (fleet::RecordedProcess{.name = restart.name}.IsWorker()) ends.known.push_back(restart.name);
  }
  int code = StopHere(*record, options.now, ends);
  if (code > kExitSignalBase) return code;  // The shutdown goes on, under the supervisor.
  fleet::StopSupervisor(*record);
  absl::Status stopped =
      StopThere(*record, SshOf(options.state, options.ssh), options.now, ends.known);
  code = std::max(code, AwaitEndsHere(*record));  // the controller has ended during the logins
  record->Clear();
  fleet::ForgetRestarts(*record);
  const absl::Status jobs = EndJobs(*record, ends.silent, &ends.known);
  if (!jobs.ok()) Complain(jobs);
  code = std::max(code, ShowSilent(ends));
  if (ends.is_complete) ends.known.clear();  // the next controller begins afresh
  stopped.Update(record->SetEndedWorkers(ends.known));
  if (!PrintLosses(options.state) && had_cluster) SayHowToStartAgain(options.state, had_key);
  if (!stopped.ok()) return Complain(stopped);
  if (!record->reached_hosts().empty()) {
    SayLeft(*record);
    return kExitNoReceipt;
  }
  if (jobs.ok()) return code;
  return SignalSeen() != 0 ? kExitSignalBase + SignalSeen() : kExitNoReceipt;
}

}  // namespace

void AddDown(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<DownOptions>();
  CommandSpec* down = app.AddSubcommand(
      "down",
      "Stop all that fanmill up started; --now sends the kill signal.\n\n"
      "Running tasks finish first. Batches that have tasks left continue at the next fanmill up; "
      "the command lists them. That start uses the same hosts and options. Workers on other hosts "
      "that miss the signal are stopped over ssh. "
      "If a host cannot be reached, run the command again later.");
  down->option_group = kExecutionOptions;
  down->AddFlag("--now", options->now, "also stop the running tasks");
  down->AddOption("--ssh", options->ssh, "ssh command")
      ->Check(NotEmpty)
      ->Default("that of fanmill up")
      ->ValueName("COMMAND");
  down->option_group = kGeneralOptions;
  AddStateOption(*down, options->state);
  down->footer =
      "  fanmill down\n"
      "  fanmill down --now\n\n"
      "Exit codes: 0 all processes stopped, 2 wrong usage, 5 Fanmill itself failed, 6 a process "
      "did not confirm or a host was not reached, 128+N ended by signal N.";
  down->run = [options] { return Down(*options); };
}

}  // namespace fanmill::cli
