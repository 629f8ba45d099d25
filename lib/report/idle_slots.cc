// Explains the time beyond the best one. Each cause claims as much as was measured for it, but only
// from the kinds of idle time that it can produce. So a pause that delayed nothing costs nothing.
#include <algorithm>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "lib/report/idle_words.h"
#include "lib/report/loss.h"

namespace fanmill {
namespace {

constexpr double kUsualLeaseSeconds = 5;
constexpr double kFarFromSeconds = 0.01;
constexpr double kEndRoundTrips = 3;  // for the first task, its spec and the last result
constexpr double kTaskOverheadSecondsMax = 0.01;

class IdleJudge {
 public:
  IdleJudge(const TimeFacts& facts, const SlowTasks& slow) : facts_(facts), slow_(slow) {}

  // A cause that stops everything comes before those that merely last while it does.
  std::vector<Loss> Explain() {
    ChargeSilence(pb::CLIENT);
    ChargeSilence(pb::VENTILATOR);
    ChargeInput();
    ChargeSilence(pb::SINK);
    ChargeWorkers(&IdleWords::SilentWorker, [this](const WorkerFacts& worker) {
      return worker.silent_s + (worker.is_lost && SilenceOf(pb::CONTROLLER) == 0 ? RerunTime() : 0);
    });
    ChargeLinks();
    ChargeSilence(pb::CONTROLLER);
    Add(words_.NoWorker(), Take(facts_.vacant_s - SilenceOf(pb::CONTROLLER), {&gaps_s_}));
    ChargeCommits(pb::VENTILATOR);
    ChargeCommits(pb::SINK);
    Add(words_.SlowSending(),
        Take(SendTime() - InSeconds(facts_.submitter.send_link_us()), {&gaps_s_}));
    ChargeKnownCauses();
    ChargeDistance();
    ChargeRest();
    ChargeDelivery();
    return std::move(losses_);
  }

 private:
  using Wording = Loss (IdleWords::*)(const WorkerFacts&, const Place&) const;

  double Known(Cause cause) const { return facts_.known_s[static_cast<size_t>(cause)]; }
  double SendTime() const { return InSeconds(facts_.submitter.send_us()); }
  const pb::ServerWaits& Server(pb::Role role) const {
    const auto server = std::ranges::find(facts_.servers, role, &pb::ServerWaits::role);
    return server == facts_.servers.end() ? pb::ServerWaits::default_instance() : *server;
  }
  double SilenceOf(pb::Role role) const { return InSeconds(Server(role).silent_us()); }
  // Returns the longest time that the attempts of a lost worker can cost.
  double RerunTime() const { return kUsualLeaseSeconds + facts_.longest_task_s; }

  // Returns as much of the time as the delay still has.
  double Take(double wanted_s) {
    const double taken_s = std::max(0.0, std::min(wanted_s, delay_s_));
    delay_s_ -= taken_s;
    return taken_s;
  }

  // Likewise, but only from these kinds of idle time.
  double Take(double wanted_s, std::initializer_list<double*> kinds) {
    double taken_s = 0;
    for (double* left_s : kinds) {
      const double part_s = Take(std::min(wanted_s - taken_s, *left_s));
      *left_s -= part_s;
      taken_s += part_s;
    }
    return taken_s;
  }

  // Likewise for a cause that keeps tasks from their start. In a pipeline, tasks follow each end.
  double TakeBeforeTasks(double wanted_s) {
    return IsPipeline(facts_) ? Take(wanted_s, {&gaps_s_, &end_s_}) : Take(wanted_s, {&gaps_s_});
  }

  void Add(Loss loss, double seconds) {
    loss.s = seconds;
    losses_.push_back(std::move(loss));
  }

  void ChargeSilence(pb::Role role) {
    double silent_s = SilenceOf(role);
    if (role == pb::CONTROLLER && silent_s > 0 &&
        std::ranges::any_of(facts_.workers, &WorkerFacts::is_lost))
      silent_s += RerunTime();  // A reboot has also ended workers.
    Add(words_.SilentServer(Server(role)), role == pb::VENTILATOR
                                               ? TakeBeforeTasks(silent_s)
                                               : Take(silent_s, {&end_s_, &files_s_, &gaps_s_}));
  }

  void ChargeInput() {
    const double lost_s = Take(facts_.input_s - SendTime(), {&gaps_s_, &others_s_});
    Add(words_.SlowInput(lost_s), lost_s);
  }

  // A worker's wait idles its own slots. At the end, it keeps all slots waiting.
  void ChargeWorkers(Wording wording, absl::FunctionRef<double(const WorkerFacts&)> wait_of) {
    Blame blame;
    double idle_s = 0;
    double explained_s = 0;
    for (const WorkerFacts& worker : facts_.workers) {
      blame.Add(worker, wait_of(worker));
      idle_s += worker.gaps_s + worker.files_s;
      explained_s += std::min(wait_of(worker) * worker.slots, worker.gaps_s + worker.files_s);
    }
    if (blame.empty()) return;
    const double longest_s = wait_of(blame.worst());
    const double all_s = facts_.gaps_s + Known(Cause::kFiles) + Known(Cause::kSoftware);
    double lost_s = Take(std::min(longest_s, idle_s > 0 ? all_s * explained_s / idle_s : all_s),
                         {&files_s_, &gaps_s_});
    lost_s += Take(longest_s - lost_s, {&end_s_});
    Add((words_.*wording)(blame.worst(), blame.In(facts_)), lost_s);
  }

  void ChargeLinks() {
    const double own_s = InSeconds(facts_.submitter.send_link_us()) - SilenceOf(pb::SINK);
    const auto charge_submitter = [&] {
      Add(words_.SubmitterLink({own_s, facts_.submitter.send_bytes()}), TakeBeforeTasks(own_s));
    };
    // If the submitter and a worker have waited about as long, their common end is the slow one.
    const bool is_submitter_slowest =
        std::ranges::none_of(facts_.workers, [own_s](const WorkerFacts& worker) {
          return worker.files.s >= 0.75 * own_s || worker.objects.s > own_s;
        });
    if (is_submitter_slowest) charge_submitter();
    ChargeWorkers(&IdleWords::WorkerLink, [](const WorkerFacts& worker) {
      return worker.results.s + worker.files.s + worker.objects.s;
    });
    if (!is_submitter_slowest) charge_submitter();
  }

  // Only the sink's commits follow the last task of a batch, and delay the files of a cluster.
  void ChargeCommits(pb::Role role) {
    const pb::ServerWaits& server = Server(role);
    const double commits_s = InSeconds(server.commits().us());
    if (role != pb::SINK) return Add(words_.SlowCommits(server), TakeBeforeTasks(commits_s));
    double lost_s = Take(commits_s, {&end_s_, &gaps_s_});
    if (!IsOnOneMachine(facts_))
      lost_s += Take(std::min(commits_s - lost_s, Known(Cause::kFiles)), {&files_s_});
    Add(words_.SlowCommits(server), lost_s);
  }

  void ChargeKnownCauses() {
    for (const Cause cause :
         {Cause::kPaused, Cause::kBlocked, Cause::kBackingOff, Cause::kRetrying})
      Add(words_.KnownCause(cause), Take(Known(cause)));
    Add(words_.KnownCause(Known(Cause::kSoftware) > Known(Cause::kFiles) ? Cause::kSoftware
                                                                         : Cause::kFiles),
        Take(files_s_));
    if (facts_.is_gang) {  // More slots would not shorten it.
      const double taken_s = others_s_ + Known(Cause::kReserved) + Known(Cause::kUnfit);
      return Add(words_.Gathering(), Take(taken_s + gaps_s_));
    }
    for (const Cause cause : {Cause::kLimited, Cause::kUnfit})  // Slow tasks have their part of it.
      Add(words_.KnownCause(cause), Take(Known(cause)) * (1 - slow_.share));
    Add(words_.KnownCause(Cause::kOtherBatch), Take(others_s_));
    if (IsOnOneMachine(facts_)) return;  // Its worker drains only if the run is to stop.
    for (const Cause cause : {Cause::kReserved, Cause::kStarting, Cause::kDraining})
      Add(words_.KnownCause(cause), Take(Known(cause)));
  }

  // At worst, a slot waits for two round trips before each task.
  void ChargeDistance() {
    ChargeWorkers(&IdleWords::FarWorker, [this](const WorkerFacts& worker) {
      if (worker.round_trip_s < kFarFromSeconds || worker.tasks == 0 || IsOnOneMachine(facts_))
        return 0.0;
      const double rounds = static_cast<double>(worker.tasks) /
                            std::max(1.0, std::min<double>(worker.slots, facts_.slots));
      return worker.round_trip_s * (2 * rounds + kEndRoundTrips);
    });
  }

  void ChargeRest() {
    double tasks = 0;
    for (const WorkerFacts& worker : facts_.workers) tasks += static_cast<double>(worker.tasks);
    const double each_s = (gaps_s_ + end_s_) * facts_.slots / std::max(1.0, tasks);
    if (facts_.has_start_delay) Add(words_.StartDelay(), Take(delay_s_, {&gaps_s_, &end_s_}));
    Add(each_s < kTaskOverheadSecondsMax ? words_.Overhead(each_s) : words_.Unexplained(),
        Take(delay_s_, {&gaps_s_, &end_s_}));
    // Tasks of the usual length leave a tail in any order.
    const double tail_s = facts_.tail_s - slow_.tail_s;
    if (!facts_.is_gang && facts_.longest_task_s > 0 && tail_s > 1.5 * facts_.median_task_s)
      Add(words_.Tail(), Take(tail_s));
  }

  // This time follows the batch's end.
  void ChargeDelivery() {
    const pb::SubmitterWaits& waits = facts_.submitter;
    delay_s_ = InSeconds(waits.delivery_us());
    const double link_s = InSeconds(waits.delivery_link_us());
    Add(words_.SubmitterLink({link_s, waits.delivery_bytes()}), Take(link_s));
    Add(words_.SubmitterDisk(), Take(InSeconds(waits.delivery_disk_us())));
    Add(words_.SlowDelivery(), delay_s_);
  }

  const TimeFacts& facts_;
  const SlowTasks& slow_;
  const IdleWords words_{facts_};
  // These five have the time that no cause has claimed yet.
  double delay_s_ = facts_.elapsed_s - facts_.best_s;
  double gaps_s_ = facts_.gaps_s;
  double end_s_ = facts_.end_wait_s;
  double files_s_ = Known(Cause::kFiles) + Known(Cause::kSoftware);
  double others_s_ = Known(Cause::kOtherBatch);
  std::vector<Loss> losses_;
};

}  // namespace

std::vector<Loss> ExplainIdleSlots(const TimeFacts& facts, const SlowTasks& slow) {
  return IdleJudge(facts, slow).Explain();
}

}  // namespace fanmill
