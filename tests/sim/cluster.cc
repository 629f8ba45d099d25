#include "tests/sim/cluster.h"

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "lib/core/routes.h"
#include "tests/sim/checker.h"
#include "tests/sim/client.h"
#include "tests/sim/doctor.h"
#include "tests/sim/gang_plan.h"
#include "tests/sim/link_plan.h"
#include "tests/sim/meddler.h"
#include "tests/sim/network.h"
#include "tests/sim/process.h"
#include "tests/sim/roles.h"
#include "tests/sim/scheduler.h"

namespace fanmill::sim {
namespace {

// After the last fault every batch must end within this, and a cluster that was told to end.
constexpr Duration kHealBound = Seconds(300);
constexpr Duration kEndingBound = Seconds(60);
constexpr Duration kCrashedAreBack = Seconds(5);  // after the last fault
constexpr Duration kJoined = Seconds(3);
constexpr Duration kDoctorComes = Seconds(3);
constexpr uint64_t kStepsMax = 300'000;
constexpr uint64_t kStepsPerLinkedWorker = 300'000;

class Cluster {
 public:
  Cluster(const Scenario& run, std::vector<std::string>* transcript)
      : run_(run),
        random_(run.seed),
        checker_(run_.plan, coverage_),
        copies_(scheduler_, checker_, coverage_),
        grants_(scheduler_, run_.plan, checker_, coverage_),
        gangs_(scheduler_, run_.plan, checker_, coverage_),
        files_(checker_, coverage_),
        links_(scheduler_, run_.plan, run_.faults, checker_, coverage_),
        network_(scheduler_, random_, run_.faults, coverage_,
                 [this](HostId host, PeerId from, Message message) {
                   AddTicket(run_.plan, message);
                   const auto found = by_host_.find(host);
                   if (found != by_host_.end()) found->second->Arrive(from, message);
                 }),
        world_{scheduler_, random_, run_.faults, run_.plan, coverage_, checker_, copies_,
               grants_,    gangs_,  files_,      links_,    network_,  bodies_,  transcript} {
    for (const LinkPlan& link : run_.plan.links) network_.AddLink(link);
    for (const Incident& incident : run_.faults.incidents)
      scheduler_.In(incident.at, [this, &incident] { Inflict(incident); });
    roles_ = {Add(ControllerSetup(run_.plan, run_.faults)),
              Add(VentilatorSetup(run_.plan, run_.faults)), Add(SinkSetup(run_.plan, run_.faults))};
    for (Process* role : roles_) StartAfter(DrawDelay(2'000'000), role);
    for (const Rollback& each : run_.plan.rollbacks) ScheduleRollback(each, roles_, scheduler_);
    for (uint32_t i = 0; i < run_.plan.workers.size(); ++i) AddWorker(i);
    for (const BatchPlan& plan : run_.plan.batches) {
      clients_.push_back(Add(ClientSetup(plan, checker_)));
      if (plan.link.has_value()) network_.PutBehind(clients_.back()->setup().host, *plan.link);
      StartAfter(plan.opens, clients_.back());
      if (!plan.steps.empty()) StartAfter(plan.opens, Add(SteererSetup(plan, checker_)));
      if (plan.has_files) StartAfter(plan.opens, Add(FileClientSetup(plan, checker_, files_)));
      if (plan.has_snapshots)
        StartAfter(plan.opens, Add(SnapshotClientSetup(plan, checker_, files_)));
      if (plan.probes_for > Duration{0}) {
        StartAfter(plan.opens, Add(ProberSetup(plan, run_.plan.sink_disk, checker_)));
      }
    }
    if (run_.plan.page_batches_max > 0) StartAfter(Seconds(1), Add(ListerSetup(checker_)));
    if (run_.plan.has_meddler) StartAfter(Duration{0}, Add(MeddlerSetup(run_.plan, checker_)));
    if (run_.plan.impostors) AddImpostors();
    if (run_.has_doctor) {
      clients_.push_back(Add(DoctorSetup(kDoctorHost, kControllerHost, run_.doctor_prunes)));
      StartAfter(kDoctorComes, clients_.back());
    }
  }

  Outcome Run() {
    const Instant healed = Instant{} + std::max(run_.faults.until.time_since_epoch(), Duration{0});
    if (run_.plan.midway()) {
      RunUntil(healed + (run_.faults.any() ? kCrashedAreBack : run_.plan.ends),
               [] { return false; });
      End();
    } else {
      RunUntil(healed + kHealBound + links_.allowed(), [this] { return AllLeft(clients_); });
      if (run_.plan.ending != Ending::kNone) {
        RunUntil(healed + kCrashedAreBack, [] { return false; });
        End();
      }
    }
    checker_.CheckEnd();
    return MakeOutcome();
  }

 private:
  Process* Add(Process::Setup setup) {
    const HostId host = setup.host;
    processes_.push_back(std::make_unique<Process>(world_, std::move(setup)));
    return by_host_[host] = processes_.back().get();
  }

  Duration DrawDelay(uint64_t micros) {
    return Micros(static_cast<int64_t>(random_.Uniform(micros)));
  }

  void StartAfter(Duration delay, Process* process) {
    scheduler_.In(delay, [this, process] {
      if (!ending_) process->Start();
    });
  }

  void AddWorker(uint32_t index) {
    const WorkerPlan& plan = run_.plan.workers[index];
    Process* worker = Add(WorkerSetup(run_.plan, index, run_.faults));
    workers_.push_back(worker);
    if (plan.link.has_value()) network_.PutBehind(worker->setup().host, *plan.link);
    StartAfter(plan.arrives, worker);
    if (run_.faults.cuts) CutOffLater(*worker);
    if (!run_.faults.leavers) return;
    if (plan.limits.has_value()) Replace(worker);
    if (!plan.leaves.has_value()) return;
    const Instant when = Instant{} + *plan.leaves;
    if (when >= run_.faults.until) return;
    scheduler_.At(when, [this, index] { AskToLeave(index, 1); });
    if (!plan.impatient) return;
    scheduler_.At(when + DrawDelay(500'000), [this, index] { AskToLeave(index, 2); });
  }

  void Inflict(const Incident& incident) {
    const Instant until = scheduler_.now() + incident.lasts;
    switch (incident.kind) {
      case Incident::kCrash:
        return by_host_.at(incident.host)->Crash("as planned");
      case Incident::kCut:
        coverage_.Count("fault.cut_off");
        return network_.CutOff(incident.host, until);
      case Incident::kCutResults:
        coverage_.Count("fault.results_cut");
        return network_.CutResults(incident.host, until);
      case Incident::kPause:
        return by_host_.at(incident.host)->PauseFor(incident.lasts);
      case Incident::kSever:
        coverage_.Count("fault.severed_all");
        return network_.SeverAll(incident.host);
    }
  }

  void CutOffLater(const Process& worker) {
    const auto faulty_us = static_cast<uint64_t>(run_.faults.until.time_since_epoch().count());
    const Instant from = Instant{} + DrawDelay(2 * faulty_us);
    if (from >= run_.faults.until) return;
    scheduler_.At(from, [this, host = worker.setup().host] {
      coverage_.Count("fault.cut_off");
      network_.CutOff(host, std::min(scheduler_.now() + DrawDelay(15'000'000), run_.faults.until));
    });
  }

  // Every other worker gets a signal on its host; the others are drained by command.
  void AskToLeave(uint32_t index, int times) {
    Process* worker = workers_[index];
    if (!worker->running()) return;
    if (index % 2 == 0) {
      coverage_.Count(times == 1 ? "fault.worker_asked_to_leave" : "fault.worker_told_to_leave");
      worker->Ask(StopAsked{times});
      if (index % 4 == 0) worker->TerminateTasks();
    } else {
      coverage_.Count(times == 1 ? "fault.worker_drained" : "fault.worker_drained_now");
      Add(DrainerSetup(index, times))->Start();
    }
    scheduler_.In(Millis(500) + DrawDelay(3'000'000), [this, worker] { Replace(worker); });
  }

  // A new worker comes when the old one has left, however long that takes.
  void Replace(Process* worker) {
    if (ending_) return;
    if (worker->left()) return worker->Start();
    scheduler_.In(Millis(500), [this, worker] { Replace(worker); });
  }

  void AddImpostors() {
    for (Process* impostor : {Add(ImpostorVentilatorSetup()), Add(ImpostorSinkSetup())}) {
      impostors_.push_back(impostor);
      AwaitReal(impostor);
    }
  }

  // An impostor comes when the real roles are known, or it would be the real one.
  void AwaitReal(Process* impostor) {
    scheduler_.In(Millis(200), [this, impostor] {
      const bool known = std::any_of(clients_.begin(), clients_.end(), [&](const Process* client) {
        return client->setup().host != kDoctorHost &&
               (client->left() || client->Counters().contains("client_opened"));
      });
      known ? impostor->Start() : AwaitReal(impostor);
    });
  }

  template <class Condition>
  void RunUntil(Instant bound, const Condition& condition) {
    const uint64_t steps_max =
        kStepsMax + (run_.plan.links.empty() ? 0 : kStepsPerLinkedWorker * workers_.size());
    while (!condition() && checker_.failures().empty() && scheduler_.Step(bound)) {
      if (scheduler_.steps() > steps_max) checker_.Fail("it goes on and on: a message storm");
    }
  }

  static bool AllLeft(const std::vector<Process*>& processes) {
    return std::all_of(processes.begin(), processes.end(),
                       [](const Process* process) { return process->left(); });
  }

  static bool NoneRuns(const std::vector<Process*>& processes) {
    return std::none_of(processes.begin(), processes.end(),
                        [](const Process* process) { return process->running(); });
  }

  // Nobody comes any more; who came last gets the time to join.
  void End() {
    ending_ = true;
    RunUntil(scheduler_.now() + kJoined, [] { return false; });
    const Ending ending = run_.plan.ending;
    const bool kill = ending == Ending::kKillAfter || ending == Ending::kKillMidway;
    coverage_.Count(kill ? "seen.shutdown_now" : "seen.shutdown");
    Add(OperatorSetup(kill))->Start();
    RunUntil(scheduler_.now() + kEndingBound,
             [this] { return NoneRuns(workers_) && NoneRuns(roles_); });
    for (const auto* group : {&workers_, &roles_}) {
      for (const Process* process : *group) {
        if (process->running()) checker_.Fail(process->setup().name + " outlived the shutdown");
      }
    }
  }

  Outcome MakeOutcome() {
    std::map<std::string, uint64_t> counters;
    for (const auto& process : processes_) {
      for (const auto& [what, times] : process->Counters()) counters[what] += times;
    }
    for (const auto& [what, times] : counters) coverage_.Count("node." + what, times);
    for (size_t body = 0; body < bodies_.size(); ++body) {
      if (bodies_[body] == 0) continue;
      const auto name = BodyName(static_cast<pb::Envelope::BodyCase>(body));
      coverage_.Count("message." + std::string(name), bodies_[body]);
    }
    for (const Process* impostor : impostors_) {
      if (impostor->left()) coverage_.Count("seen.impostor_refused");
    }
    Traffic traffic = links_.CheckEnd(network_.CarriedBytes());
    if (!run_.faults.any()) {
      checker_.CheckFaultFree(counters["redelivered"]);
      gangs_.CheckFaultFree();
    }
    if (run_.has_doctor && !run_.faults.any() && !run_.plan.midway() &&
        (counters["doctor_complete"] == 0 || counters["doctor_deaf"] != 0)) {
      checker_.Fail("without a fault, the doctor misses a reply or a signal");  // R136 R137 R138
    }
    return Outcome{checker_.failures(), coverage_, scheduler_.steps(), scheduler_.now(),
                   std::move(traffic)};
  }

  const Scenario run_;
  Random random_;
  Scheduler scheduler_;
  Coverage coverage_;
  Checker checker_;
  CopyChecker copies_;
  GrantChecker grants_;
  GangChecker gangs_;
  FileChecker files_;
  LinkChecker links_;
  Network network_;
  std::array<uint64_t, 128> bodies_{};
  World world_;
  bool ending_ = false;
  std::vector<std::unique_ptr<Process>> processes_;
  std::map<HostId, Process*> by_host_;
  std::vector<Process*> roles_;
  std::vector<Process*> workers_;
  std::vector<Process*> clients_;
  std::vector<Process*> impostors_;
};

// Removes the faults that the plan has drawn although the run has none of their kind.
Scenario WithoutNeedlessFaults(Scenario run) {
  if (!run.faults.leavers) {
    for (WorkerPlan& worker : run.plan.workers) worker.limits.reset();
  }
  if (!run.faults.any()) {
    for (BatchPlan& plan : run.plan.batches) plan.poison = 0;
    run.plan.sink_memory = 0;  // a sink without room drops results
  }
  return run;
}

}  // namespace

Scenario Scenario::FromSeed(uint64_t seed) {
  if (seed >= kFirstGangSeed) return WithoutNeedlessFaults(DrawGangs(seed));
  if (seed >= kFirstLinkSeed) return DrawLinks(seed);
  Random random(seed);
  Scenario run;
  run.seed = seed;
  run.has_doctor = seed % 3 == 0;
  run.plan = ClusterPlan::Draw(random);
  if (seed >= kFirstShareSeed) {
    DrawShares(run.plan, random);
  } else if (seed >= kFirstTeamSeed) {
    DrawTeam(run.plan, random);
  } else if (seed >= kFirstGroupSeed) {
    DrawGroups(run.plan, random);
  }
  run.faults = seed % 4 == 0 ? Faults::None() : Faults::Draw(random);
  if (seed >= kFirstRollbackSeed && seed < kFirstTeamSeed)
    DrawRollbacks(run.plan, run.faults, random);
  if (run.faults.any() && run.plan.rollbacks.empty() &&
      std::ranges::any_of(run.plan.batches, &BatchPlan::IsLong)) {
    run.faults.until += Seconds(12);
  }
  return WithoutNeedlessFaults(std::move(run));
}

Outcome Simulate(const Scenario& run, std::vector<std::string>* transcript) {
  return std::make_unique<Cluster>(run, transcript)->Run();
}

}  // namespace fanmill::sim
