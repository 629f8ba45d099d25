#include "tests/fleet/site/checker.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace fanmill::site {
namespace {

constexpr Duration kRequestWithin = 3 * kMinute;
constexpr Duration kHangSeenWithin = 6 * kMinute;
constexpr Duration kUsefulWork = 3 * kMinute;  // for each slot
constexpr uint64_t kFruitlessPerDayMax = 29;
constexpr Duration kFruitlessWithWorkerEvery = Seconds(12);

}  // namespace

void Checker::Require(bool holds, const char* rule) {
  if (holds || !violation_.empty()) return;
  violation_ = absl::StrCat("after ", (now_ - kStart) / Seconds(1), " s: ", rule);
}

void Checker::Check(Instant now, Duration passed) {
  now_ = now;
  Require(site_.jobs().size() - site_.Count(Stage::kEnding) <= plan_.workers_max,
          "the fleet has more jobs than --max-workers");
  if (site_.IsListDown()) watched_since_ = now;
  SeeWorkers(passed);
  for (auto& [shape, history] : shapes_) {
    const bool starves = !site_.IsListDown() && WouldRunUsefulJob(shape, history.has_worker);
    history.starved = starves ? history.starved + passed : Duration{0};
    Require(history.starved <= PatienceFor(history), "a useful job is not requested");
  }
}

// A worker that is about to be killed proves nothing. After many such, only one that lasts does.
bool Checker::IsProof(const SiteJob& job) const {
  if (job.stage != Stage::kWorking || plan_.nodes[job.node] == NodeKind::kKills) return false;
  return site_.kills() < fleet::kEndedJobsMax / 2 ||
         now_ - job.started >= plan_.setup + 10 * kMinute;
}

void Checker::SeeWorkers(Duration passed) {
  std::set<fleet::JobShape> working;
  for (const auto& [id, job] : site_.jobs()) {
    if (!IsProof(job)) continue;
    ShapeHistory& history = shapes_[job.shape];
    if (joined_.insert(id).second) {
      history = {.starved = history.has_worker ? history.starved : Duration{0},
                 .failures_before = site_.failures()};
    }
    working.insert(job.shape);
  }
  for (auto& [shape, history] : shapes_) {
    history.has_worker = working.contains(shape);
    if (history.has_worker) history.with_worker += passed;
  }
}

// Only the site knows that a job hangs, so such a job counts as coming for some minutes of lists. A
// job without a worker keeps no place, because the fleet can cancel it.
bool Checker::WouldRunUsefulJob(const fleet::JobShape& shape, bool has_worker) const {
  uint64_t taken = 0;
  uint64_t coming = 0;
  uint64_t working = 0;
  bool has_test = false;
  for (const auto& [id, job] : site_.jobs()) {
    const bool is_recent =
        now_ - std::max(job.started, watched_since_) < kHangSeenWithin + 2 * plan_.setup;
    if (job.stage != Stage::kDeserted && (job.stage != Stage::kEnding || is_recent)) ++taken;
    if (job.stage == Stage::kWorking && job.shape.gpus >= shape.gpus) ++working;
    const bool is_coming = job.stage == Stage::kQueued || job.stage == Stage::kStarting ||
                           (job.stage == Stage::kHanging && is_recent);
    if (is_coming && job.shape == shape) ++coming;
    if (job.shape == shape && (is_coming || job.stage == Stage::kWorking)) has_test = true;
  }
  const uint64_t deserted = site_.Count(Stage::kDeserted);
  if (taken >= plan_.workers_max || site_.QuotaLeft() + deserted == 0) return false;
  if (site_.GoodRoom() + deserted <= site_.Count(Stage::kQueued)) return false;
  if (!has_worker && has_test) return false;
  uint64_t tasks = 0;
  Duration work{0};
  for (const Cluster::Batch& batch : cluster_.batches()) {
    if (batch.plan.shape != shape || !cluster_.HasArrived(batch)) continue;
    tasks += batch.waiting.size();
    // Nothing shows that a task is longer than all those before it.
    for (const Duration length : batch.waiting) work += std::min(length, batch.longest);
  }
  const uint64_t slots = shape.IsPlain() ? plan_.slots : 1;
  return tasks > coming * slots &&
         work >= kUsefulWork * static_cast<int64_t>((working + coming) * slots);
}

// Without a worker, a pause may grow with the time for which the attempts have been failing.
Duration Checker::PatienceFor(const ShapeHistory& history) const {
  const auto failures = static_cast<int64_t>(site_.failures() - history.failures_before);
  if (history.has_worker || !history.trying_since || (failures == 0 && !history.has_had_setback)) {
    return kRequestWithin + failures * Seconds(15);
  }
  return kRequestWithin + std::min(6 * (now_ - history.starved - *history.trying_since), 7 * kHour);
}

// A fleet that has had a worker may lose a whole round of jobs before it learns of a fault. A new
// process begins with short pauses again.
void Checker::OnSubmission(const fleet::JobShape& shape, uint64_t jobs) {
  ShapeHistory& history = shapes_[shape];
  history.starved = Duration{0};
  if (!history.trying_since.has_value()) history.trying_since = now_;
  if (jobs == 0) history.has_had_setback = true;
  const bool admits_none = plan_.quota == 0;
  const bool fails_all =
      site_.GoodRoom() == 0 && site_.kills() == 0 && site_.failures() > history.failures_before;
  if (!admits_none && (!fails_all || jobs == 0)) return;
  history.fruitless += std::max<uint64_t>(jobs, 1);
  const uint64_t days = 1 + (now_ - *history.trying_since) / (24 * kHour);
  Require(history.fruitless <= allocators_ * (days * kFruitlessPerDayMax +
                                              (joined_.empty() ? 0 : plan_.workers_max)) +
                                   history.with_worker / kFruitlessWithWorkerEvery,
          "the fleet floods the scheduler");
}

void Checker::OnNewAllocator() {
  ++allocators_;
  for (auto& [shape, history] : shapes_) history.starved = Duration{0};
  watched_since_ = now_;
}

bool Checker::NeedsReason() const {
  return std::ranges::any_of(shapes_,
                             [](const auto& each) { return each.second.starved > 2 * kMinute; });
}

void Checker::CheckReason(const fleet::JobReport& report) {
  const auto is_reason = [](const std::string& line) {
    return line.starts_with("  fix: ") || line.starts_with("--max-workers") ||
           line.ends_with("a minute for the waiting tasks");
  };
  Require(std::ranges::any_of(report.summary, is_reason),
          "the report gives no reason for the size");
}

void Checker::CheckAfterDown() {
  Require(site_.jobs().size() == site_.Count(Stage::kEnding), "a job is left after down");
}

}  // namespace fanmill::site
