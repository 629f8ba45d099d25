#include "tests/sim/roles.h"

#include "controller/controller.h"
#include "lib/core/epoch.h"
#include "sink/ledger.h"
#include "tests/sim/client.h"
#include "tests/sim/lister.h"
#include "tests/sim/prober.h"
#include "tests/sim/snapshot_client.h"
#include "tests/sim/steering.h"
#include "ventilator/dispatcher.h"
#include "worker/session.h"

namespace fanmill::sim {
namespace {

constexpr uint64_t kCluster = 0xfa4;
constexpr uint64_t kRealDirectories = 100;  // plus the host
constexpr uint64_t kImpostorDirectories = 900;
constexpr uint32_t kLanesMax = 64;
constexpr uint64_t kCheckpointPieceBytes = 128;

std::string ControllerEndpoint() { return Process::Endpoint(kControllerHost, Channel::kControl); }

// What all roles but the controller have in common.
template <class Options>
Options OptionsOf(const std::string& name, uint64_t seed) {
  Options options;
  options.seed = seed;
  options.version = "sim";
  options.host = "host";
  options.name = name;
  options.pid = 1;
  options.controller = ControllerEndpoint();
  return options;
}

Process::Setup VentilatorAt(HostId host, const std::string& name, uint64_t directory,
                            const ClusterPlan& plan) {
  Process::Setup setup{host, name, pb::VENTILATOR};
  setup.binds = {Channel::kAcks, Channel::kLease, Channel::kIntake};
  setup.make = [=](uint64_t epoch, uint64_t seed, Instant) {
    auto options = OptionsOf<DispatcherOptions>(name, seed);
    options.epoch = epoch;
    options.directory = directory;
    options.lanes_max = std::max(kLanesMax, 2 * static_cast<uint32_t>(plan.workers.size()));
    if (seed % 2 == 0) options.checkpoint_bytes = 1;
    if (seed % 5 != 0) options.spent_bytes = 1;
    if (seed % 3 != 0) options.patience_parts = 1;  // no task runs for long enough otherwise. R150
    if (plan.heartbeat_bytes > 0) options.heartbeat_bytes_max = plan.heartbeat_bytes;
    if (plan.intake_bytes > 0) {
      options.intake_bytes_max = plan.intake_bytes;
      options.intake_batch_bytes_min = plan.intake_bytes / 2;
    }
    options.endpoints.set_acks(Process::Endpoint(host, Channel::kAcks));
    options.endpoints.set_lease(Process::Endpoint(host, Channel::kLease));
    options.endpoints.set_intake(Process::Endpoint(host, Channel::kIntake));
    return std::make_unique<Dispatcher>(std::move(options));
  };
  return setup;
}

// Checkpoints come often, and in many pieces.
CheckpointLimits CheckpointsEvery(uint64_t rows) {
  CheckpointLimits limits;
  limits.rows = rows;
  limits.piece_bytes = kCheckpointPieceBytes;
  return limits;
}

Process::Setup SinkAt(HostId host, const std::string& name, uint64_t directory,
                      const ClusterPlan& plan) {
  Process::Setup setup{host, name, pb::SINK};
  setup.binds = {Channel::kResults, Channel::kFacts};
  setup.make = [=](uint64_t epoch, uint64_t seed, Instant) {
    auto options = OptionsOf<LedgerOptions>(name, seed);
    options.epoch = epoch;
    options.directory = directory;
    if (plan.sink_memory > 0) options.memory_bytes = plan.sink_memory;
    options.disk_bytes = plan.sink_has_limit ? plan.sink_disk : 0;
    options.inflows = plan.inflows;
    options.batches_max = plan.sink_batches_max;
    options.checkpoints = CheckpointsEvery(plan.checkpoint_rows);
    options.endpoints.set_results(Process::Endpoint(host, Channel::kResults));
    options.endpoints.set_facts(Process::Endpoint(host, Channel::kFacts));
    return std::make_unique<Ledger>(std::move(options));
  };
  return setup;
}

}  // namespace

Process::Setup ControllerSetup(const ClusterPlan& plan, const Faults& faults) {
  Process::Setup setup{kControllerHost, "controller", pb::CONTROLLER};
  setup.binds = {Channel::kControl, Channel::kSignal};
  setup.may_crash = faults.crash_controller;
  setup.make = [&plan](uint64_t epoch, uint64_t seed, Instant) {
    ControllerOptions options;
    options.epoch = epoch;
    options.directory = kRealDirectories + kControllerHost;
    options.seed = seed;
    options.cluster = kCluster;
    options.version = "sim";
    options.host = "host";
    options.name = "controller";
    options.signal = Process::Endpoint(kControllerHost, Channel::kSignal);
    options.clock.boot = StartsOf(epoch) / 2;  // The machine reboots at every second start.
    if (plan.line_width > 0) options.line_width = plan.line_width;
    if (plan.started_per_owner_max > 0) options.started_per_owner_max = plan.started_per_owner_max;
    if (plan.page_batches_max > 0) options.page_batches_max = plan.page_batches_max;
    return std::make_unique<Controller>(std::move(options));
  };
  return setup;
}

Process::Setup VentilatorSetup(const ClusterPlan& plan, const Faults& faults) {
  Process::Setup setup =
      VentilatorAt(kVentilatorHost, "ventilator", kRealDirectories + kVentilatorHost, plan);
  setup.may_crash = faults.crash_ventilator;
  return setup;
}

Process::Setup SinkSetup(const ClusterPlan& plan, const Faults& faults) {
  Process::Setup setup = SinkAt(kSinkHost, "sink", kRealDirectories + kSinkHost, plan);
  setup.may_crash = faults.crash_sink;
  setup.disk_bytes = plan.sink_disk;
  return setup;
}

Process::Setup WorkerSetup(const ClusterPlan& plan, uint32_t index, const Faults& faults) {
  const WorkerPlan& worker = plan.workers[index];
  const std::string name = WorkerNameOf(index);
  Process::Setup setup{kFirstWorkerHost + index, name, pb::WORKER};
  setup.may_crash = faults.crash_workers;
  setup.comes_back = index < plan.lasting_workers || !faults.deaths_for_good;
  setup.worker = index;
  setup.is_old = worker.is_old;
  const bool has_tool = std::ranges::any_of(plan.batches, &BatchPlan::is_tool);
  setup.make = [=, spool_bytes = plan.spool_bytes, limits = worker.limits](
                   uint64_t epoch, uint64_t seed, Instant now) mutable {
    auto options = OptionsOf<SessionOptions>(name, seed);
    if (limits.has_value()) options.stopped_at = After(now, worker.TimeLeft());
    options.departure = std::exchange(limits, std::nullopt).value_or(options.departure);
    options.incarnation = epoch;
    options.host = HostNameOf(worker.machine);
    options.address = AddressOf(worker.machine);
    options.resources = worker.resources;
    options.slots = worker.slots;
    options.is_job = worker.has_job_id;
    options.landlock = worker.can_confine ? 2 : 0;
    options.handlers = {"noop", "sleep"};
    if (!worker.only_noop) options.handlers.push_back("exec");
    if (has_tool) options.handlers.push_back("model");
    if (spool_bytes > 0) options.spool_bytes = spool_bytes;
    auto session = std::make_unique<Session>(std::move(options));
    std::vector<LogicalCpu> cpus(worker.slots);
    for (uint32_t id = 0; id < worker.slots; ++id) cpus[id] = {id};
    session->SetCpus(std::move(cpus));
    return session;
  };
  return setup;
}

Process::Setup ClientSetup(const BatchPlan& plan, Checker& checker) {
  Process::Setup setup{kFirstClientHost + plan.index, "client-" + std::to_string(plan.index),
                       pb::CLIENT};
  setup.make = [&plan, &checker](uint64_t epoch, uint64_t seed, Instant) {
    return std::make_unique<Client>(
        ClientOptions{plan, checker, epoch, seed, ControllerEndpoint()});
  };
  return setup;
}

Process::Setup SteererSetup(const BatchPlan& plan, Checker& checker) {
  Process::Setup setup{kFirstSteererHost + plan.index, "steerer-" + std::to_string(plan.index),
                       pb::CLIENT};
  setup.make = [&plan, &checker](uint64_t epoch, uint64_t, Instant) {
    return std::make_unique<Steerer>(plan, checker, epoch,
                                     Process::Endpoint(kVentilatorHost, Channel::kIntake));
  };
  return setup;
}

Process::Setup FileClientSetup(const BatchPlan& plan, Checker& checker, const FileChecker& files) {
  Process::Setup setup{kFirstFileClientHost + plan.index, "files-" + std::to_string(plan.index),
                       pb::CLIENT};
  setup.make = [&plan, &checker, &files](uint64_t epoch, uint64_t, Instant) {
    return std::make_unique<FileClient>(plan, checker, files, epoch,
                                        Process::Endpoint(kSinkHost, Channel::kFacts));
  };
  return setup;
}

Process::Setup SnapshotClientSetup(const BatchPlan& plan, Checker& checker,
                                   const FileChecker& files) {
  Process::Setup setup{kSnapshotClientHost, "snapshots", pb::CLIENT};
  setup.make = [&plan, &checker, &files](uint64_t epoch, uint64_t, Instant) {
    return std::make_unique<SnapshotClient>(plan, checker, files, epoch,
                                            Process::Endpoint(kSinkHost, Channel::kFacts));
  };
  return setup;
}

Process::Setup ProberSetup(const BatchPlan& plan, uint64_t space, Checker& checker) {
  Process::Setup setup{kProberHost, "prober", pb::CLIENT};
  setup.make = [&plan, space, &checker](uint64_t, uint64_t seed, Instant) {
    return std::make_unique<Prober>(plan.index, space, checker, seed,
                                    Process::Endpoint(kSinkHost, Channel::kFacts));
  };
  return setup;
}

Process::Setup ListerSetup(Checker& checker) {
  Process::Setup setup{kListerHost, "lister", pb::CLIENT};
  setup.make = [&checker](uint64_t epoch, uint64_t, Instant) {
    return std::make_unique<Lister>(checker, epoch, ControllerEndpoint());
  };
  return setup;
}

Process::Setup OperatorSetup(bool kill) {
  Process::Setup setup{kOperatorHost, "operator", pb::CLIENT};
  setup.make = [kill](uint64_t epoch, uint64_t, Instant) {
    return std::make_unique<Operator>(kill, epoch, ControllerEndpoint());
  };
  return setup;
}

Process::Setup DrainerSetup(uint32_t worker, int times) {
  const HostId host = kFirstDrainerHost + 2 * worker + static_cast<HostId>(times - 1);
  Process::Setup setup{host, "drainer-" + std::to_string(host), pb::CLIENT};
  setup.make = [worker, times](uint64_t epoch, uint64_t, Instant) {
    return std::make_unique<Drainer>(WorkerNameOf(worker), times > 1, epoch, ControllerEndpoint());
  };
  return setup;
}

Process::Setup ImpostorVentilatorSetup() {
  return VentilatorAt(kImpostorVentilatorHost, "impostor-ventilator",
                      kImpostorDirectories + kImpostorVentilatorHost, {});
}

Process::Setup ImpostorSinkSetup() {
  return SinkAt(kImpostorSinkHost, "impostor-sink", kImpostorDirectories + kImpostorSinkHost, {});
}

}  // namespace fanmill::sim
