// fanmill-worker: runs tasks for a cluster. Three processes: this one and its fork are guardians,
// the fork of that works (see guardian.h).
#include <spdlog/spdlog.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/flow/conversations.h"
#include "lib/core/size_text.h"
#include "lib/core/wrapped_node.h"
#include "lib/daemon/cluster_key.h"
#include "lib/daemon/flags.h"
#include "lib/daemon/host_health.h"
#include "lib/daemon/log_file.h"
#include "lib/files/content.h"
#include "lib/net/address.h"
#include "lib/net/file_room.h"
#include "lib/net/free_ports.h"
#include "lib/net/keys.h"
#include "lib/net/loop.h"
#include "lib/net/trace.h"
#include "lib/os/cleaner.h"
#include "lib/os/file.h"
#include "lib/os/kernel_check.h"
#include "lib/os/person.h"
#include "lib/os/process.h"
#include "lib/os/scheduler_signals.h"
#include "lib/os/stop_signals.h"
#include "lib/os/variables_file.h"
#include "worker/death_report.h"
#include "worker/exec/executor.h"
#include "worker/files/file_stage.h"
#include "worker/files/remote_supply.h"
#include "worker/files/store_supply.h"
#include "worker/find_controller.h"
#include "worker/gang/part_main.h"
#include "worker/peers/peers.h"
#include "worker/process/cpu_watch.h"
#include "worker/process/guardian.h"
#include "worker/process/slot_table.h"
#include "worker/process/slurm_step.h"
#include "worker/process/spawn.h"
#include "worker/prune_cache.h"
#include "worker/session.h"
#include "worker/worker_flags.h"

namespace fanmill {
namespace {

constexpr char kAbout[] =
    "A worker of a Fanmill cluster. It runs tasks, as many at once as it has slots.\n\n"
    "It needs only the address of the controller, and can join and leave at any "
    "time. With a key, it opens one port, on which other workers fetch large files from its cache; "
    "it also works if they cannot reach that port. Tasks run with the rights and the environment "
    "of this process, except that those of tickets are confined. They also get the "
    "variables FANMILL_BATCH_ID, FANMILL_TASK_ID (from 1, as {#}), FANMILL_ATTEMPT and "
    "FANMILL_SLOT (from 1, as {%}).\n\n"
    "When the worker ends, even by SIGKILL to its process group, all processes of its tasks end "
    "too, unless all three processes of the worker are killed at the same instant. If a successful "
    "task leaves a process in a session of its own, that process may run until the worker ends.";

// Returns nullopt if the worker serves no files. It works without a port, so an error is a warning.
std::optional<OpenPort> OpenFilePort(const WorkerFlags& flags, const Address& controller,
                                     std::string& error) {
  if (flags.serve == "no" || !flags.common.key.has_value() || !controller.tcp())
    return std::nullopt;
  PortRange range;
  ReadPortRange(flags.serve_ports, range);
  const absl::StatusOr<std::string> host = OwnHostTowards(controller);
  std::optional<OpenPort> port = host.ok() ? ListenWithin(*host, range) : std::nullopt;
  if (port.has_value()) return port;
  error = host.ok()
              ? absl::StrCat("cannot listen on ", *host, " with --serve-ports ", flags.serve_ports,
                             ": ", ErrorText(errno), "; choose other ports")
              : std::string(host.status().message());
  spdlog::warn("event=notice text={}", Quoted("this worker serves no files to others: " + error));
  return std::nullopt;
}

absl::Status CheckSpillDir(const std::string& folder) {
  if (access(folder.c_str(), W_OK | X_OK) == 0) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat("cannot write large outputs to ", folder, ": ",
                                             ErrorText(errno),
                                             "; choose another directory with --spill-dir"));
}

// Copies two facts of the session into the slot table, where the guardian reads them: the servers
// that get a report of its death, and the time until which it holds its tasks.
class GuardedSession final : public WrappedNode {
 public:
  GuardedSession(Session& session, SlotTable& table, const SessionOptions& options)
      : WrappedNode(session), session_(session), table_(table) {
    told_.incarnation = options.incarnation;
    SetText(told_.name, options.name);
    SetText(told_.controller, options.controller);
    table_.identity().Set(told_);
  }

  // Cluster and ventilator change only when the controller says something.
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override {
    WrappedNode::Handle(now, from, message, outbox);
    if (from.channel != Channel::kControl) return;
    if (told_.cluster == session_.cluster() && told_.lease_endpoint == session_.lease_endpoint()) {
      return;
    }
    told_.cluster = session_.cluster();
    SetText(told_.lease_endpoint, session_.lease_endpoint());
    table_.identity().Set(told_);
  }

  void Tick(Instant now, Outbox& outbox) override {
    WrappedNode::Tick(now, outbox);
    table_.suspension().holds_tasks_until = session_.HoldsTasksUntil();
  }

 private:
  const Session& session_;
  SlotTable& table_;
  WorkerIdentity told_{};
};

// Passes the sink's address and the ended batches from the session to the file transfers, and their
// stalls and uploads back to the session.
class SessionWithFiles final : public WrappedNode {
 public:
  SessionWithFiles(Node& node, Session& session, StoreLink& link, Peers& peers, FileStage& stage)
      : WrappedNode(node), session_(session), link_(link), peers_(peers), stage_(stage) {
    stage.set_fates({std::bind_front(&Session::Holds, &session),
                     std::bind_front(&Session::IsCancelled, &session)});
  }

  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override {
    WrappedNode::Handle(now, from, message, outbox);
    const auto* wire = std::get_if<Wire>(&message);
    if (wire != nullptr && wire->envelope->spec_reply().has_spec()) {
      link_.LearnStamp(wire->envelope->spec_reply().batch(), wire->envelope->stamp());
      // The handshake then runs beside the first task.
      if (ReturnsFiles(wire->envelope->spec_reply().spec())) link_.Open();
    }
    if (from.channel != Channel::kControl) return;
    const pb::ClusterState& state = session_.member().state();
    link_.LeadTo(session_.member().identity(), state.sink().facts(), state.sink_epoch());
    peers_.OnControl(now, session_.member().identity(),
                     wire != nullptr && !wire->envelope->heartbeat_reply().peers().empty());
    stage_.KeepOnly([this](uint32_t batch) { return session_.HasSpec(batch); });
    session_.SetStalls(now, stage_.Stalls(now));
  }

  void Tick(Instant now, Outbox& outbox) override {
    stage_.SettleEnds();
    session_.SetUploads(stage_.Uploads(now));
    WrappedNode::Tick(now, outbox);
  }

 private:
  Session& session_;
  StoreLink& link_;
  Peers& peers_;
  FileStage& stage_;
};

// Joins slices first, because the nodes inside it read the specs and the chunks too.
class WholeMessages final : public WrappedNode {
 public:
  WholeMessages(Node& node, Session& session) : WrappedNode(node), session_(session) {}

  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override {
    const auto* const wire = std::get_if<Wire>(&message);
    if (wire == nullptr || !wire->envelope->has_slice())
      return WrappedNode::Handle(now, from, message, outbox);
    if (const auto whole = session_.Join(now, from, *wire, outbox))
      WrappedNode::Handle(now, from, *whole, outbox);
  }

 private:
  Session& session_;
};

// The working child.
absl::StatusOr<int> Work(const WorkerFlags& flags, SlotTable& table, int signals_fd) {
  absl::Status files =
      RaiseFileLimitForTasks(flags.slots, FilesOfOneTask(ExecutorOptionsOf(flags)));
  if (!files.ok()) return files;
  if (absl::Status usable = CheckSpillDir(flags.spill_dir); !usable.ok()) return usable;
  absl::StatusOr<Address> controller = FindController(flags.common, signals_fd);
  if (!controller.ok()) return controller.status();
  absl::StatusOr<std::unique_ptr<Sockets>> sockets = OpenSockets(flags.common);
  if (!sockets.ok()) return sockets.status();
  if (absl::Status allowed = (*sockets)->Allow(*controller); !allowed.ok()) return allowed;

  std::vector<int> signals;  // that came, in order
  Person person(signals_fd, [&signals, signals_fd] {
    const std::vector<int> more = TakeSignals(signals_fd);
    signals.insert(signals.end(), more.begin(), more.end());
    return static_cast<int>(more.size());
  });
  Executor executor(ExecutorOptionsOf(flags), table);
  WorkRoot root(flags.cache);
  // With dir=/tmp, the program, the key and the record of a host lie in a temporary folder.
  const FileDescriptor host_hold = HoldUsersFolderOf(flags.common.key_file);
  const FileDescriptor spill_hold =
      flags.spill_dir == TemporaryDirectory() ? FileDescriptor() : HoldFolder(flags.spill_dir);
  StoreLink link(flags.common.key, flags.common.insecure_network);
  const auto log = [](const auto& text) { spdlog::info("event=notice text={}", Quoted(text)); };
  root.kept().bytes_max = flags.cache_bytes;
  root.kept().stamp_of = std::bind_front(&StoreLink::StampOf, &link);
  root.kept().on_notice = log;
  root.RemoveThoseOfTheDead();
  std::string port_error;
  Peers peers(link, flags.common.key, *controller, OpenFilePort(flags, *controller, port_error),
              log);
  StoreSupply supply(root, link, peers, flags.cache_bytes);
  supply.on_notice = log;
  // The client watches the file that it gets. It reports the error of a wrong path file.
  const auto variables_file = [&flags] {
    return FollowPathFile(flags.remote_env).value_or(flags.remote_env);
  };
  Rclone rclone({.variables_file = variables_file, .on_notice = log});
  RemoteSupply with_objects(supply, root, rclone, flags.cache_bytes);
  SessionOptions options = SessionOptionsOf(flags, *controller);
  FileStage stage(
      executor, with_objects, root, HostName(), flags.slots,
      flags.confinement.Apply(flags.cache, flags.common.key_file, flags.remote_env, options));
  options.file_port = peers.port();
  Session session(options);
  GuardedSession guarded(session, table, options);
  HostHealth host(flags.spill_dir, false, port_error);
  host.prune_cache = std::bind_front(PruneCache, flags.cache);
  SessionWithFiles with_files(guarded, session, link, peers, stage);
  CpuWatch with_cpus(with_files, {flags.slots, flags.offer.pin_part(),
                                  std::bind_front(&Session::SetCpus, &session), log, "--slots"});
  HealthReporter reporter(with_cpus, host);
  WholeMessages node(reporter, session);
  spdlog::info(
      "event=started version={} name={} slots={} handlers={} controller={} memory={} items={} "
      "serves={}",
      Version(), Quoted(flags.name), flags.slots, absl::StrJoin(flags.executor.handlers, ","),
      controller->Endpoint(), Quoted(SizeText(flags.resources.memory_bytes)),
      ItemsText(flags.resources), peers.port().endpoint().empty() ? "no" : peers.port().endpoint());
  WarnWithoutKey(flags.common, *controller);
  flags.offer.Warn();
  if (!flags.remote_env.empty() && !flags.remote_env.ends_with(kVariablesPathFile)) {
    const absl::Status read = ReadVariablesFile(flags.remote_env).status();
    if (!read.ok()) log(absl::StrCat("--remote-env is not usable yet: ", read.message()));
  }
  int code = 0;
  {
    Loop loop(**sockets, {flags.common.program, flags.common.trace_messages});
    loop.AddPeer(Channel::kPerson, person);
    loop.AddPeer(Channel::kExecutor, stage);
    code = loop.Run(node);
  }
  if (code == kBeginAgain) return code;
  if (code == 0 && signals.size() >= 2) code = 128 + signals[1];
  if (session.is_cut_off()) spdlog::info("event=cut_off");
  spdlog::info("event=left code={}", code);
  ExitWatchdog watchdog(code);
  sockets->reset();
  return code;
}

int WorkOrComplain(const WorkerFlags& flags, SlotTable& table, int signals_fd) {
  absl::StatusOr<int> code = kBeginAgain;
  while (code.ok() && *code == kBeginAgain) code = Work(flags, table, signals_fd);  // R214
  return code.ok() ? *code : Complain(flags.common, code.status());
}

// A guardian, when the working child died and all that could be killed of it is.
void OnDeath(const WorkerFlags& flags, SlotTable& table, const Death& death) {
  const ExitWatchdog watchdog(kGuardianDiedCode, 3 * kDeathReportPatience);
  const KeyPair* const key = flags.common.key.has_value() ? &*flags.common.key : nullptr;
  const absl::Status ventilator = TellVentilator(table, death.status, key);
  const absl::Status controller = TellController(table, death.status, death.left_over == 0, key);
  const auto told = [](const absl::Status& status) {
    return Quoted(status.ok() ? "reported" : std::string(status.message()));
  };
  spdlog::error("event=worker_died cause={} attempts={} left_over={} ventilator={} controller={}",
                Quoted(CauseOfDeath(death.status)), table.Started().size(), death.left_over,
                told(ventilator), told(controller));
}

// In each of the three processes, of which the first one reports an error.
void OnHangup(const WorkerFlags& flags) {
  const absl::Status opened = ReopenLog(flags.common.log_file);
  if (!opened.ok() && static_cast<uint64_t>(getpid()) == flags.pid) {
    Complain(flags.common, opened);
  }
}

// Outside a job, SIGHUP comes from logrotate or a logout if the worker has a log or runs under
// nohup. It then reaches no task.
sigset_t JobSignalsOf(const WorkerFlags& flags) {
  sigset_t signals = SchedulerSignals();
  const sigset_t stop = StopSignals();
  const bool expects_hangup = !flags.common.log_file.empty() || sigismember(&stop, SIGHUP) == 0;
  if (expects_hangup && !IsInJob(OwnEnvironment())) sigdelset(&signals, SIGHUP);
  return signals;
}

int Main(int argc, char** argv) {
  if (const std::optional<int> code = RunPartMode(argc, argv)) return *code;
  WorkerFlags flags;
  flags.common.program = "fanmill-worker";
  prctl(PR_SET_NAME, "fanmill-worker");  // else ps and top show the loader that started it
  CommandSpec app(flags.common.program, kAbout);
  AddWorkerFlags(app, flags);
  if (const std::optional<int> code = ParseCommandLine(app, argc, argv)) return *code;
  if (flags.only_prunes) return PruneCacheAndPrint(flags.cache);
  flags.executor.job_signals = JobSignalsOf(flags);
  IgnoreHangupWithoutTerminal();
  absl::Status status = RequireFileLimit(kFileLimitMin);
  if (status.ok()) status = CheckKernel();
  if (status.ok()) status = flags.handlers.Fill(flags.executor);
  if (status.ok()) status = flags.offer.Fill(OwnEnvironment(), flags.resources);
  if (status.ok()) status = OpenLog(flags.common.log_file);
  // Here, before there are guardians: they need the key as well.
  StartLogging(flags.common);
  if (status.ok()) status = FindCluster(flags.common, "", flags.departure.controller_timeout);
  if (absl::IsCancelled(status)) return 0;
  if (!status.ok()) return Complain(flags.common, status);
  if (flags.remote_env.empty()) flags.remote_env = VariablesPathFileBeside(flags.common.key_file);
  SlotTable table(flags.slots);
  GuardianHooks hooks;
  hooks.expects_scheduler = true;
  if (IsInJob(OwnEnvironment())) flags.executor.suspension = hooks.suspension = &table.suspension();
  hooks.on_child_death = [&](const Death& death) { OnDeath(flags, table, death); };
  if (!flags.common.log_file.empty()) hooks.on_hangup = [&flags] { OnHangup(flags); };
  return RunGuarded([&](int signals_fd) { return WorkOrComplain(flags, table, signals_fd); },
                    hooks);
}

}  // namespace
}  // namespace fanmill

int main(int argc, char** argv) { return fanmill::Main(argc, argv); }
