// fanmill restart: replaces the processes of a running cluster, one at a time.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_options.h"
#include "fleet/fleet_view.h"
#include "fleet/hosts/fleet_hosts.h"
#include "fleet/jobs/fleet_jobs.h"
#include "fleet/journal_place.h"
#include "fleet/launch/part_environment.h"
#include "fleet/launch/ports.h"
#include "fleet/record/door_record.h"
#include "fleet/supervisor/replacement.h"
#include "fleet/supervisor/supervisor_record.h"
#include "fleet/up_plan.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/revisions.h"
#include "lib/daemon/flags.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/subprocess.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kRestartLookEvery = Millis(20);
constexpr Duration kRestartReplyPatience = Seconds(1);

struct RestartOptions {
  std::string state;
  bool new_worker_key = false;
  std::string timeout = "60s";
};

class ClusterRestart {
 public:
  ClusterRestart(fleet::ClusterRecord& record, bool new_worker_key, Duration patience)
      : record_(record), new_worker_key_(new_worker_key), patience_(patience) {}

  absl::Status Run() {
    environments_.Learn(record_.processes());
    absl::Status status = CheckCluster();
    if (status.ok()) status = CheckJournals(record_);
    if (status.ok()) status = CheckPrograms();
    if (status.ok()) status = ConnectToController();
    if (status.ok()) status = CheckRevisions();
    // The new supervisor comes first. If this command dies, it starts the part that is missing.
    if (status.ok() && is_supervised_) status = HandOverSupervisor();
    // A job that waits may have the old ticket, or a worker that would get no task.
    if (status.ok() && (new_worker_key_ || raises_revision_)) StopJobRequests(record_);
    if (status.ok() && new_worker_key_)
      status = fleet::RenewFleetTicket(record_, fleet::Renewal::kAlways);
    if (!status.ok()) return status;
    ListOutdated().IgnoreError();  // The controller may be dead or stalled.
    for (const std::string& name : PartNames()) {
      if (status.ok()) status = Replace(name);
    }
    if (status.ok()) status = ListOutdated();
    if (status.ok()) SayRest();
    return status;
  }

 private:
  absl::Status CheckCluster() const {
    const std::string up = "fanmill up" + StateWords(record_.state());
    if (absl::Status own = CheckNotOnlyJoined(record_, "restart"); !own.ok()) return own;
    if (record_.Running().empty() || plan_.listen.empty() || fleet::HasShutDown(record_.state())) {
      return absl::UnavailableError(absl::StrCat("no cluster of fanmill up is running from ",
                                                 record_.state(), "; to start one: ", up));
    }
    if (const std::optional<Problem> gone = fleet::AddressProblem(record_.state())) {
      return absl::FailedPreconditionError(absl::StrCat(gone->text, ". To fix: ", gone->advice));
    }
    if (new_worker_key_ && plan_.door.empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--new-worker-key needs a door; without one, the workers have the cluster's "
                       "key. To open one: ",
                       up, " --door NAME:PORT"));
    }
    if (new_worker_key_ && !is_supervised_) {
      return absl::InvalidArgumentError(
          absl::StrCat("--new-worker-key needs the supervisor; to start it: ", up, " --restart"));
    }
    return absl::OkStatus();
  }

  // A broken installation must stop no server.
  absl::Status CheckPrograms() const {
    const auto environment = environments_.ForSuccessorOf("controller");
    for (const std::string role : {"controller", "ventilator", "sink", "worker", "relay"}) {
      if (role == "relay" && plan_.door.empty()) continue;
      const std::string program = absl::StrCat(plan_.programs, "/fanmill-", role);
      ProgramCall call = {.argv = {program, "--version"}};
      if (environment.has_value()) call.variables = environment->variables;
      const auto ran = RunProgram(call, patience_);
      if (ran.ok() && ran->code == 0 && !ran->output.empty()) continue;
      return absl::UnavailableError(absl::StrCat(
          program,
          " --version fails, so nothing was restarted; install Fanmill again. If it needs other "
          "variables than the running cluster has, use fanmill down and fanmill up"));
    }
    return absl::OkStatus();
  }

  absl::Status ConnectToController() {
    // A dead controller is no error, also in a cluster without a key.
    auto cluster = Connect({plan_.listen, plan_.key_file, plan_.key_file.empty()});
    if (!cluster.ok()) return cluster.status();
    cluster_ = *std::move(cluster);
    cluster_->SetPatience(kRestartReplyPatience);
    if (!cluster_->Listen().ok() || !cluster_->ShutdownHeard()) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "the cluster is shutting down; to start it again afterwards: fanmill up" +
        StateWords(record_.state()));
  }

  // The new controller would not admit a part below kRevisionMin. R153
  absl::Status CheckRevisions() {
    const absl::StatusOr<pb::CommandReply> status = cluster_->BriefStatus();
    if (!status.ok()) return absl::OkStatus();  // The controller may be dead or stalled.
    raises_revision_ = status->revision() < kRevision;
    const auto refuse = [this](const std::string& part, const std::string& other_cure) {
      return absl::FailedPreconditionError(
          absl::StrCat(part, ", and this command has ", VersionText(Version(), kRevision),
                       ", which takes over nothing below revision ", kRevisionMin,
                       ". Nothing was restarted; use fanmill down", StateWords(record_.state()),
                       " and then fanmill up", StateWords(record_.state()), other_cure));
    };
    const bool has_servers = status->state().has_ventilator() && status->state().has_sink();
    if (has_servers && status->revision() < kRevisionMin)
      return refuse(OldestServerText(*status), "");
    for (const pb::Member& member : status->members()) {
      if (member.role() == pb::WORKER && !member.gone() && member.revision() < kRevisionMin)
        return refuse(WorkerVersionText(member), ", or first drain the workers of that version");
    }
    return absl::OkStatus();
  }

  absl::Status HandOverSupervisor() {
    const std::optional<fleet::RecordedProcess> old = fleet::RecordedSupervisor(record_.state());
    if (old.has_value()) environments_.Learn({*old});
    absl::Status started =
        fleet::StartSupervisor(record_, environments_.ForSuccessorOf("supervisor"));
    if (started.ok() && old.has_value()) fleet::StopPart({*old}, old->name);
    return started;
  }

  // Puts the workers on record that the supervisor replaces. One that drains already stays away.
  absl::Status ListOutdated() {
    const absl::StatusOr<pb::CommandReply> status = cluster_->BriefStatus();
    if (!status.ok()) return status.status();
    const std::string ticket = fleet::FleetTicket(record_.state());
    std::set<uint64_t> outdated;
    foreign_ = 0;
    for (const pb::Member& worker : status->members()) {
      if (worker.role() != pb::WORKER || worker.gone() || worker.draining()) continue;
      const bool is_remote = request_.HasRemoteWorker(worker.name());
      // Without a valid ticket, a host could not start its next worker.
      if (is_remote && !plan_.door.empty() && ticket.empty()) continue;
      if (!is_remote && !fleet::IsRunning(record_.processes(), worker.name())) {
        if (worker.version() != Version()) ++foreign_;
      } else if (fleet::HasOtherProgram(worker, Version()) ||
                 (is_remote && worker.ticket() != ticket)) {
        outdated.insert(worker.incarnation());
      }
    }
    outdated_ = outdated.size();
    return fleet::AddOutdated(record_, outdated);
  }

  std::vector<std::string> PartNames() const {
    std::vector<std::string> names = {"controller", "sink", "ventilator"};
    if (!plan_.door.empty()) names.insert(names.begin(), fleet::kDoorPart);
    if (plan_.scheduler.has_value()) names.emplace_back(fleet::kAllocate);
    return names;
  }

  // A stop signal lets the new process start, so that the cluster stays whole.
  absl::Status Replace(const std::string& name) {
    if (SignalSeen() != 0) return absl::CancelledError("interrupted");
    // The ventilator first stores its tasks, which would otherwise run again. R113
    const Duration to_store = name == "ventilator" ? patience_ : Duration{0};
    fleet::StopPart(record_.processes(), name, std::max(to_store, fleet::kStopPatience));
    fleet::RecordedProcess started;
    fleet::StartHooks hooks;
    hooks.log = [this](const std::string& each) { return record_.LogOf(each); };
    hooks.interrupted = [] { return false; };
    hooks.on_started = [&](const fleet::RecordedProcess& process) {
      started = process;
      return record_.Add(process);
    };
    fleet::Part part = fleet::PartNamed(plan_, name).value_or(fleet::Part());
    part.environment = environments_.ForSuccessorOf(name);
    const absl::Status status = fleet::StartFree({part}, hooks);
    return status.ok() ? AwaitReply(started) : status;
  }

  absl::Status AwaitReply(const fleet::RecordedProcess& process) {
    const std::string log = record_.LogOf(process.name);
    for (const Instant deadline = After(Now(), patience_); !Replies(process);) {
      if (SignalSeen() != 0) return absl::CancelledError("interrupted");
      if (!process.Runs() || Now() >= deadline) {
        return absl::UnavailableError(absl::StrCat(
            "the new ", process.name, process.Runs() ? " did not reply in time" : " has exited",
            "; remove the cause, and repeat this command. The last line of ", log,
            " is: ", fleet::LastLines(log, 1)));
      }
      WaitFor(kRestartLookEvery);
    }
    return absl::OkStatus();
  }

  bool Replies(const fleet::RecordedProcess& process) {
    if (process.name == fleet::kAllocate) return true;
    if (process.name == fleet::kDoorPart) return fleet::IsOpenHere(fleet::DoorPort(plan_.door));
    const absl::StatusOr<pb::CommandReply> status = cluster_->BriefStatus();
    if (!status.ok() || process.name == "controller") return status.ok();
    return std::ranges::any_of(status->members(), [&process](const pb::Member& member) {
      return RoleName(member.role()) == process.name && member.ready() &&
             member.pid() == static_cast<uint64_t>(process.pid);
    });
  }

  void SayRest() const {
    Say("the servers have restarted, with version " + Version());
    PrintLosses(record_.state());
    const std::string workers = CountText(outdated_, "worker");
    if (outdated_ > 0 && is_supervised_) {
      Say(absl::StrCat("the supervisor now replaces ", workers,
                       ", and running tasks finish first; to watch it: fanmill status"));
    } else if (outdated_ > 0) {
      Say(absl::StrCat("the cluster has no supervisor; to start one that replaces ", workers,
                       ": fanmill up --restart", StateWords(record_.state())));
    }
    if (new_worker_key_)
      Say("the old worker ticket is revoked when its last worker has left; to check: fanmill "
          "people");
    if (foreign_ > 0) {
      Say(absl::StrCat("the cluster keeps ", CountText(foreign_, "worker"),
                       " of another version that fanmill up has not started; to list the versions: "
                       "fanmill doctor"));
    }
  }

  fleet::ClusterRecord& record_;
  const bool new_worker_key_;
  const Duration patience_;  // for each part
  const fleet::Request request_ = RememberedRequest(record_.state());
  const fleet::Plan plan_ = RecordedPlan(record_, request_.settings);
  const bool is_supervised_ = request_.settings.restarts.value_or(true);
  fleet::PartEnvironments environments_;
  std::unique_ptr<client::Cluster> cluster_;
  bool raises_revision_ = false;
  size_t outdated_ = 0;
  size_t foreign_ = 0;  // workers of another version that the supervisor cannot start
};

int RestartCluster(const RestartOptions& options) {
  const absl::StatusOr<Duration> patience = DurationOption("--timeout", options.timeout);
  if (!patience.ok()) return Complain(patience.status());
  WatchSignals();
  absl::StatusOr<fleet::ClusterRecord> record = OpenRecord(options.state, *patience);
  if (!record.ok()) return Complain(record.status());
  const absl::Status status = ClusterRestart(*record, options.new_worker_key, *patience).Run();
  if (absl::IsCancelled(status)) Say("the restart is incomplete; repeat this command");
  return status.ok() ? kExitOk : Complain(status);
}

}  // namespace

void AddRestart(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<RestartOptions>();
  CommandSpec* restart = app.AddSubcommand(
      "restart",
      "Restart a cluster after an upgrade; running tasks continue.\n\n"
      "The command replaces the supervisor, the door and each server of fanmill up with the "
      "programs beside it, and returns when they reply. Waiting commands keep waiting.\n\n"
      "The supervisor then drains the workers of another version, and starts them again: idle ones "
      "at once, and a quarter of the busy ones at a time. The jobs of a scheduler only drain.");
  restart->option_group = kExecutionOptions;
  restart->AddFlag("--new-worker-key", options->new_worker_key,
                   "replace all workers of hosts and jobs in that way, with a new ticket, and then "
                   "revoke the old one. The cluster needs a door");
  AddTimeout(*restart, options->timeout, "give up on a server that takes longer to reply")
      ->ShowDefault();
  restart->option_group = kGeneralOptions;
  AddStateOption(*restart, options->state);
  restart->footer =
      "  fanmill restart\n"
      "  fanmill restart --new-worker-key\n\n"
      "Exit codes: 0 the new servers reply, 2 wrong usage, 5 no cluster is running, it is too old, "
      "or a server did not start, 128+N ended by signal N.";
  restart->run = [options] { return RestartCluster(*options); };
}

}  // namespace fanmill::cli
