// Explains why the tasks themselves took longer than they had to.
#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/count_text.h"
#include "lib/report/loss.h"

namespace fanmill {
namespace {

constexpr double kTakenShareMin = 0.15;     // of the CPUs
constexpr double kShortTaskSeconds = 0.02;  // For shorter tasks, the servers need CPUs too.
constexpr double kWaitError = 0.35;         // The kernel's waits may be too low by this share.

enum class Brake { kOthers, kSteal, kQuota, kSlots, kThreads, kSwap, kDisk, kSlowWorker };

// The users of a worker's CPUs have these shares of them.
struct CpuUse {
  double own = 0;
  double others = 0;
  double steal = 0;
  double throttled = 0;
  uint64_t slots = 0;
};

double ShareOfCpus(const pb::HostLoad& load, uint64_t us) {
  const double all_s = InSeconds(load.window_us()) * load.cpus();
  return all_s > 0 ? std::min(1.0, InSeconds(us) / all_s) : 0;
}

class TaskJudge {
 public:
  explicit TaskJudge(const TimeFacts& facts) : facts_(facts) {
    for (const WorkerFacts& worker : facts.workers) {
      run_s_ += worker.run_s;
      if (worker.is_last) last_run_s_ += worker.run_s;
      if (worker.is_lost) continue;
      hosts_[worker.host].own += ShareOfCpus(worker.load, worker.load.own_us());
      hosts_[worker.host].slots += worker.slots;
    }
  }

  SlowTasks Explain() {
    if (run_s_ <= 0) return {};
    for (const WorkerFacts& worker : facts_.workers) Judge(worker);
    for (const auto& [brake, blame] : blames_) {
      if (blame.empty()) continue;
      slow_.losses.push_back(Describe(brake, blame.worst(), blame.In(facts_)));
      slow_.losses.back().s = blame.sum();
    }
    AddSurplus();
    return slow_;
  }

 private:
  // Workers of one host share its CPUs, unless they have used more than these CPUs can give.
  CpuUse UseOf(const WorkerFacts& worker) {
    const pb::HostLoad& load = worker.load;
    const double busy = ShareOfCpus(load, load.busy_us());
    CpuUse use = hosts_[worker.host];
    if (worker.is_lost || use.own > busy * 1.05)
      use = {.own = ShareOfCpus(load, load.own_us()), .slots = worker.slots};
    use.others = std::max(0.0, busy - use.own);
    use.steal = ShareOfCpus(load, load.steal_us());
    use.throttled = std::min(1.0, ShareOfCpus(load, load.throttled_us()) * load.cpus());
    return use;
  }

  Brake WhyCpusWereScarce(const WorkerFacts& worker) {
    const CpuUse use = UseOf(worker);
    const uint64_t cpus = worker.load.cpus();
    const double crowded =
        cpus > 0 && use.slots > cpus
            ? use.own * (1 - static_cast<double>(cpus) / static_cast<double>(use.slots))
            : 0;
    const bool are_tasks_short =
        worker.run_s < kShortTaskSeconds * static_cast<double>(worker.tasks);
    const auto [share, brake] =
        std::max({std::pair{are_tasks_short && use.others < 0.5 ? 0 : use.others, Brake::kOthers},
                  {use.steal, Brake::kSteal},
                  {2 * use.throttled, Brake::kQuota},
                  {crowded, Brake::kSlots}});
    return share >= kTakenShareMin ? brake : Brake::kThreads;
  }

  // Waits for the disk and for its own threads may be the nature of a task. They count only if an
  // expected time or another worker shows that it can be faster.
  void Judge(const WorkerFacts& worker) {
    const bool can_be_faster = facts_.cost_ratio.value_or(0) > kLateFrom || worker.slowness > 1;
    if (!can_be_faster && facts_.cost_ratio.has_value()) return;
    double waits_s = 0;
    for (const auto& [brake, us] : {std::pair{WhyCpusWereScarce(worker), worker.load.cpu_wait_us()},
                                    {Brake::kSwap, worker.load.swap_wait_us()},
                                    {Brake::kDisk, worker.load.disk_wait_us()}}) {
      if (!can_be_faster && (brake == Brake::kThreads || brake == Brake::kDisk)) continue;
      const double wait_s = std::min(InSeconds(us), worker.run_s - waits_s);
      if (wait_s * kLateFrom < worker.run_s * (kLateFrom - 1)) continue;
      Charge(brake, worker, wait_s);
      waits_s += wait_s;
    }
    const double rest_s = worker.run_s * (1 - 1 / worker.slowness) - waits_s;
    if (rest_s > kWaitError * waits_s) Charge(Brake::kSlowWorker, worker, rest_s);
  }

  // All slots share the extra work. The last tasks also keep the other slots waiting for longer.
  void Charge(Brake brake, const WorkerFacts& worker, double slot_s) {
    if (slot_s <= 0) return;
    const double tail_s = worker.is_last ? facts_.tail_s * slot_s / last_run_s_ : 0;
    blames_[brake].Add(worker, slot_s / facts_.slots + tail_s);
    slow_.share += slot_s / run_s_;
    slow_.tail_s += tail_s;
  }

  Loss Describe(Brake brake, const WorkerFacts& worker, const Place& place) {
    const CpuUse use = UseOf(worker);
    const std::string& name = place.name;
    const auto loss = [&](const char* cause, const std::string& fact, const std::string& cure) {
      return Loss{cause, name, fact + place.others, cure + place.avoidance};
    };
    switch (brake) {
      case Brake::kOthers:
        return loss(
            "cpu",
            absl::StrFormat("Other programs used %.0f %% of %s's CPUs", 100 * use.others, name),
            "Wait until they have ended");
      case Brake::kSteal:
        return loss("cpu",
                    absl::StrFormat("Other virtual machines took %.0f %% of %s's CPUs",
                                    100 * use.steal, name),
                    "Choose a machine with dedicated CPUs");
      case Brake::kQuota:
        return loss("cpu",
                    absl::StrFormat("A CPU quota stopped the tasks on %s for %.0f %% of the time",
                                    name, 100 * use.throttled),
                    "Raise the CPU limit of its container, job or service");
      case Brake::kSlots:
        return loss("cpu",
                    absl::StrCat(place.subject, " ran ", use.slots, " slots on ",
                                 CountText(worker.load.cpus(), "CPU")),
                    "Only more CPUs make the tasks faster, so add CPUs instead of slots");
      case Brake::kThreads:
        return loss(
            "cpu", "The processes and threads of the tasks competed for the CPUs of " + name,
            "Let each task start fewer, or declare them with " + OptionText(facts_, "cpus"));
      case Brake::kSwap:
        return loss("memory",
                    place.subject + " was short of memory, so the tasks waited for swapping",
                    "Run fewer tasks at once by setting " + OptionText(facts_, "memory"));
      case Brake::kDisk:
        return loss("disk", "The tasks waited for a disk of " + name,
                    "Keep their files on a faster disk");
      case Brake::kSlowWorker:
        break;
    }
    return loss("slow_worker",
                absl::StrFormat("%s needed %.1f times as long for a task as the typical worker",
                                place.subject, worker.slowness),
                "Check its hardware and its software");
  }

  // The rest of the run time beyond the expected one.
  void AddSurplus() {
    const double ratio = facts_.cost_ratio.value_or(1);
    const double own_ratio = ratio * (1 - slow_.share);
    if (own_ratio <= kLateFrom) return;
    const double share = (own_ratio - 1) / ratio;
    const bool is_proven = facts_.cpu_share < 1 && facts_.cpu_share * ratio > 1 + kWaitError;
    if (share < kWaitError * slow_.share && !is_proven) return;
    Blame unmeasured;
    for (const WorkerFacts& worker : facts_.workers) {
      if (!worker.load.has_cpu_wait_us()) unmeasured.Add(worker, worker.run_s);
    }
    const double lost_s = share * std::max(facts_.best_s, run_s_ / facts_.slots);
    const std::string fact =
        absl::StrFormat("The tasks needed %.1f times the expected time", own_ratio);
    if (unmeasured.sum() > run_s_ / 2 && facts_.cpu_share * kLateFrom < 1) {
      const std::string name = unmeasured.In(facts_).name;
      slow_.losses.push_back({"unexplained", name, fact,
                              "This is unexplained, because the worker or the kernel of " + name +
                                  " gives no figures of its load",
                              lost_s});
      return;
    }
    const std::string cure = IsPipeline(facts_) ? "check the stages that differed"
                                                : "raise --expect, or check the program";
    slow_.losses.push_back({"expectation", "tasks", fact,
                            "No wait for a CPU or a disk explains that, so " + cure, lost_s});
  }

  const TimeFacts& facts_;
  std::map<std::string, CpuUse> hosts_;  // with only `own` and `slots`
  std::map<Brake, Blame> blames_;
  double run_s_ = 0;
  double last_run_s_ = 0;
  SlowTasks slow_;
};

}  // namespace

SlowTasks ExplainSlowTasks(const TimeFacts& facts) { return TaskJudge(facts).Explain(); }

}  // namespace fanmill
