#include "fleet/launch/launch.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <map>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "fleet/launch/ports.h"
#include "fleet/record/door_record.h"
#include "lib/client/await.h"
#include "lib/core/count_text.h"
#include "lib/os/clock.h"
#include "lib/os/kin.h"
#include "lib/os/process.h"

namespace fanmill::fleet {
namespace {

constexpr Duration kLookEvery = Millis(10);
constexpr Duration kCleanupPatience = Seconds(15);  // for the children of a killed process

// Returns the processes that still run when `patience` has passed.
std::vector<RecordedProcess> RunningAfter(std::vector<RecordedProcess> processes,
                                          Duration patience) {
  const Instant deadline = After(Now(), patience);
  std::erase_if(processes, [deadline](const RecordedProcess& process) {
    while (process.Runs() && Now() < deadline) WaitFor(kLookEvery);
    return !process.Runs();
  });
  return processes;
}

std::vector<RecordedProcess> ChildrenOfProcesses(const std::vector<RecordedProcess>& parents) {
  std::vector<RecordedProcess> children;
  for (const RecordedProcess& parent : parents) {
    WalkKin(parent.pid, [&](const Kin& kin) {
      if (kin.parent == parent.pid) children.push_back(RecordedProcess::Of(kin.pid, "child"));
    });
  }
  return children;
}

void StopAndAwait(const std::vector<RecordedProcess>& processes, std::initializer_list<int> signals,
                  Duration patience = kStopPatience) {
  for (const RecordedProcess& process : processes) {
    for (const int signal : signals) process.Signal(signal);
  }
  AwaitEnds(processes, patience);
}

// A process that is ending no longer serves, but its successor cannot start yet.
absl::Status AwaitExit(const RecordedProcess& process, const LaunchHooks& hooks, Instant deadline) {
  while (process.IsEnding()) {
    if (hooks.interrupted()) return absl::CancelledError("interrupted");
    if (Now() >= deadline) {
      return absl::UnavailableError(absl::StrCat(
          "the old ", process.name, " (process ", process.pid,
          ") has not finished exiting; check whether its disk responds, and try again"));
    }
    WaitFor(kLookEvery);
  }
  return absl::OkStatus();
}

}  // namespace

std::function<decltype(StartFree)> TiedStart(std::vector<ChildProcess>& children) {
  return [&children](const std::vector<Part>& parts, const StartHooks& hooks) {
    for (const Part& part : parts) {
      auto child = ChildProcess::Start(part.argv, hooks.log(part.name));
      if (!child.ok()) return child.status();
      const auto process = RecordedProcess::Of(child->pid(), part.name);
      children.push_back(*std::move(child));
      if (absl::Status kept = hooks.on_started(process); !kept.ok()) return kept;
    }
    return absl::OkStatus();
  };
}

std::vector<RecordedProcess> AwaitEnds(const std::vector<RecordedProcess>& processes,
                                       Duration patience) {
  for (const RecordedProcess& process : processes) {
    if (process.name == kDoorPart) process.Signal(SIGTERM);
  }
  std::vector<RecordedProcess> killed = RunningAfter(processes, patience);
  // The child of a worker's first process outlives it, to kill the tasks and to report the death.
  const std::vector<RecordedProcess> children = ChildrenOfProcesses(killed);
  for (const RecordedProcess& process : killed) process.Signal(SIGKILL);
  RunningAfter(killed, Duration::max());
  RunningAfter(children, kCleanupPatience);
  return killed;
}

void StopPart(std::vector<RecordedProcess> processes, const std::string& name, Duration patience) {
  std::erase_if(processes,
                [&name](const RecordedProcess& process) { return process.name != name; });
  StopAndAwait(processes, {SIGTERM}, patience);
}

absl::Status AwaitShutdown(const ClusterRecord& record, const LaunchHooks& hooks,
                           Duration patience) {
  const Instant deadline = After(Now(), patience);
  for (const RecordedProcess& process : record.processes()) {
    if (absl::Status ended = AwaitExit(process, hooks, deadline); !ended.ok()) return ended;
  }
  const std::vector<RecordedProcess> running = record.Running();
  const auto controller = std::ranges::find(running, "controller", &RecordedProcess::name);
  if (controller == running.end() || record.address().empty()) return absl::OkStatus();
  client::Options options = RecordedClient(record.state());
  options.interrupted = [&] { return hooks.interrupted() || !controller->Runs(); };
  const auto cluster = client::Cluster::Connect(options);
  // Launch reports the errors, and restarts a controller that has ended.
  if (!cluster.ok() || !(*cluster)->Listen().ok() || !(*cluster)->ShutdownHeard())
    return absl::OkStatus();
  hooks.say("waiting until the cluster has shut down");
  while (controller->Runs()) {
    if (hooks.interrupted()) return absl::CancelledError("interrupted");
    if (Now() >= deadline) {
      return absl::UnavailableError(
          "the shutdown still waits for running tasks; try again later, or stop them with fanmill "
          "down --now");
    }
    WaitFor(kLookEvery);
  }
  AwaitEnds(running, kStopPatience);
  return absl::OkStatus();
}

Launch::~Launch() {
  if (is_ready_ || started_.empty()) return;
  hooks_.say("stopping the processes that were started");
  std::vector<RecordedProcess> workers, others;
  for (const RecordedProcess& process : started_) {
    (process.IsWorker() ? workers : others).push_back(process);
  }
  // A worker may already run a task of a batch that continues. The second signal makes it stop and
  // return that task, and differs from the first because equal signals merge. The servers stay
  // until then, to receive the results and the returned tasks.
  StopAndAwait(workers, {SIGTERM, SIGINT});
  StopAndAwait(others, {SIGTERM});
  (void)record_.DropEnded();
  if (!last_address_.empty()) (void)ReplaceFile(record_.AddressFile(), last_address_ + "\n", false);
}

absl::Status Launch::Run(Duration patience) {
  deadline_ = After(Now(), patience);
  if (absl::Status dropped = record_.DropEnded(); !dropped.ok()) return dropped;
  const auto runs = [this](const std::string& name) {
    return IsRunning(record_.processes(), name);
  };
  absl::Status status = runs("controller") ? Connect() : StartController();
  if (status.ok()) status = EndLastShutdown();
  if (status.ok() && !plan_.door.empty() && !runs(kDoorPart)) status = StartDoor();
  std::vector<Part> missing;
  if (status.ok()) {
    std::vector<Part> wanted = RolesOf(plan_, controller_);
    // Drained workers may have left gaps in the numbers.
    Plan plan = plan_;
    for (const RecordedProcess& process : record_.processes()) plan.KeepCpusOf(process.name);
    auto workers = std::ranges::count_if(record_.Running(), &RecordedProcess::IsWorker);
    for (uint32_t number = 1; workers < plan_.workers; ++number) {
      wanted.push_back(WorkerOf(plan, controller_, number));
      if (!runs(wanted.back().name)) ++workers;
    }
    if (plan_.scheduler.has_value()) wanted.push_back(AllocateOf(plan_, controller_));
    std::ranges::copy_if(wanted, std::back_inserter(missing),
                         [&](const Part& part) { return !runs(part.name); });
    status = SetEnvironments(missing);
  }
  if (status.ok()) status = Start(missing);
  if (status.ok()) status = AwaitParts();
  is_ready_ = status.ok();
  return status;
}

absl::Status Launch::Start(const std::vector<Part>& parts) {
  if (parts.empty()) return absl::OkStatus();
  StartHooks hooks;
  hooks.log = [this](const std::string& name) { return record_.LogOf(name); };
  hooks.interrupted = hooks_.interrupted;
  hooks.on_started = [this](RecordedProcess process) {
    started_.push_back(process);
    return record_.Add(std::move(process));
  };
  return hooks_.start(parts, hooks);
}

// One that comes back serves at its old address, where the other parts look for it.
absl::Status Launch::StartController() {
  Plan plan = plan_;
  if (!record_.processes().empty() && !record_.address().empty()) plan.listen = record_.address();
  unlink(record_.AddressFile().c_str());
  absl::Status started = Start({ControllerOf(plan, record_.AddressFile())});
  if (!started.ok()) return started;
  while (record_.address().empty()) {
    started = StillWaiting("the controller does not listen");
    if (!started.ok()) return started;
  }
  return Connect();
}

absl::Status Launch::StartDoor() {
  absl::Status status = Start({DoorOf(plan_)});
  while (status.ok() && !IsOpenHere(DoorPort(plan_.door)))
    status = StillWaiting("the door does not listen");
  return status;
}

absl::Status Launch::SetEnvironments(std::vector<Part>& parts) {
  std::optional<PartEnvironment> environment;
  for (Part& part : parts) {
    if (!hooks_.environment || part.name == "ventilator" || part.name == "sink") continue;
    if (!environment.has_value()) {
      const absl::StatusOr<pb::CommandReply> status = cluster_->Status();
      if (!status.ok()) return status.status();
      environment = hooks_.environment(*status);
    }
    part.environment = environment;
  }
  return absl::OkStatus();
}

absl::Status Launch::Connect() {
  controller_ = record_.address();
  client::Options options;
  options.controller = controller_;
  options.key_file = plan_.key_file;
  options.is_temporary = plan_.is_temporary;
  options.interrupted = hooks_.interrupted;
  absl::StatusOr<std::unique_ptr<client::Cluster>> cluster = client::Cluster::Connect(options);
  if (!cluster.ok()) return cluster.status();
  cluster_ = *std::move(cluster);
  return absl::OkStatus();
}

// A controller continues a shutdown that was interrupted, and would stop each part that joins it.
absl::Status Launch::EndLastShutdown() {
  // It answers once it knows what was.
  if (const auto status = cluster_->BriefStatus(); !status.ok()) return status.status();
  if (absl::Status heard = cluster_->Listen(); !heard.ok()) return heard;
  if (!cluster_->ShutdownHeard()) return absl::OkStatus();
  hooks_.say("finishing the last shutdown first, because it was interrupted");
  absl::Status waits;
  client::ShutDownAndAwait(*cluster_, true, [&](const pb::CommandReply& reply) {
    if (!reply.done()) waits = StillWaiting("the last shutdown does not end");
    return waits.ok();
  }).IgnoreError();  // A controller that does not reply has left.
  if (!waits.ok()) return waits;
  AwaitEnds(record_.Running(), kStopPatience);
  started_.clear();
  if (absl::Status dropped = record_.DropEnded(); !dropped.ok()) return dropped;
  return StartController();
}

// Only the processes on record count. The controller also lists workers of other hosts, and for a
// few seconds the parts that were killed.
absl::Status Launch::AwaitParts() {
  std::map<std::string, uint64_t> pids;
  for (const RecordedProcess& process : record_.processes()) {
    pids[process.name] = static_cast<uint64_t>(process.pid);
  }
  while (true) {
    const absl::StatusOr<pb::CommandReply> status = cluster_->BriefStatus();
    if (!status.ok()) return status.status();
    std::map<pb::Role, uint64_t> ready;  // how many of each role
    for (const pb::Member& member : status->members()) {
      const auto own = pids.find(
          member.role() == pb::WORKER ? member.name() : std::string(RoleName(member.role())));
      const bool is_own = own != pids.end() && own->second == member.pid();
      if (is_own && member.ready() && !member.gone()) ++ready[member.role()];
    }
    std::string missing;
    if (ready[pb::VENTILATOR] == 0) {
      missing = "the ventilator is not ready";
    } else if (ready[pb::SINK] == 0) {
      missing = "the sink is not ready";
    } else if (ready[pb::WORKER] < plan_.workers) {
      missing = absl::StrCat("only ", ready[pb::WORKER], " of ", CountText(plan_.workers, "worker"),
                             " are ready");
    } else {
      return absl::OkStatus();
    }
    if (absl::Status waits = StillWaiting(missing); !waits.ok()) return waits;
  }
}

absl::Status Launch::Check() const {
  if (hooks_.interrupted()) return absl::CancelledError("interrupted");
  const std::optional<Problem> ended = EndedPart();
  return ended ? absl::UnavailableError(ended->text + "; " + ended->advice) : absl::OkStatus();
}

std::optional<Problem> Launch::EndedPart() const {
  for (const RecordedProcess& process : record_.processes()) {
    if (process.Runs()) continue;
    const std::string log = record_.LogOf(process.name);
    std::string last = LastLines(log, 1);
    // An orderly exit logs its reason first, and then its code.
    if (absl::StrContains(last, "event=left")) {
      last = LastLines(log, 2);
      last = last.substr(0, last.find('\n'));
    }
    return Problem{
        "part_ended", process.name + " exited unexpectedly",
        absl::StrCat("its log is ", log, last.empty() ? "" : ". The last line is: ", last)};
  }
  return std::nullopt;
}

absl::Status Launch::StillWaiting(const std::string& for_what) const {
  if (absl::Status status = Check(); !status.ok()) return status;
  if (Now() >= deadline_) {
    return absl::UnavailableError(
        absl::StrCat(for_what, " in time; the logs are in ", record_.LogFolder()));
  }
  WaitFor(kLookEvery);
  return absl::OkStatus();
}

}  // namespace fanmill::fleet
