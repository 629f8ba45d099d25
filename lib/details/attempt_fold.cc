#include "lib/details/attempt_fold.h"

#include <algorithm>
#include <cmath>

#include "lib/core/limits.h"
#include "lib/details/limits.h"

namespace fanmill {
namespace {

using Film = google::protobuf::RepeatedField<uint64_t>;
using PackedAttempts = google::protobuf::RepeatedPtrField<pb::Attempt>;

// 35 years. With this limit, no time that a peer sends can overflow the end of a span.
constexpr uint64_t kDetailTimeUsMax = uint64_t{1} << 50;

AttemptSpan Bounded(AttemptSpan span) {
  span.tasks = std::clamp<uint32_t>(span.tasks, 1, kTasksPerChunkMax);
  span.start_us = std::min(span.start_us, kDetailTimeUsMax);
  span.run_us = std::min(span.run_us, kDetailTimeUsMax);
  span.cost_us = std::min(span.cost_us, kDetailTimeUsMax);
  return span;
}

AttemptSpan SpanOf(const pb::Attempt& packed) {
  return Bounded({packed.serial(), packed.task(), packed.tasks(), packed.worker(), packed.slot(),
                  packed.start_us(), packed.run_us(), packed.cost_us(), packed.status(),
                  packed.fate()});
}

void PackSpan(const AttemptSpan& span, pb::Attempt& packed) {
  packed.set_serial(span.serial);
  packed.set_task(span.task);
  packed.set_tasks(span.tasks);
  packed.set_worker(span.worker);
  packed.set_slot(span.slot);
  packed.set_start_us(span.start_us);
  packed.set_run_us(span.run_us);
  packed.set_cost_us(span.cost_us);
  packed.set_status(span.status);
  packed.set_fate(span.fate);
}

// Packs the last `count_max` spans.
template <class Spans>
void PackSpans(const Spans& spans, size_t count_max, PackedAttempts& packed) {
  for (size_t i = spans.size() - std::min(spans.size(), count_max); i < spans.size(); ++i) {
    PackSpan(spans[i], *packed.Add());
  }
}

template <class Spans>
void LoadSpans(const PackedAttempts& packed, size_t count_max, Spans& spans) {
  for (const pb::Attempt& attempt : packed) {
    if (spans.size() < count_max) spans.push_back(SpanOf(attempt));
  }
}

AttemptSpan NthAttempt(AttemptSpan span, uint32_t n) {
  span.serial += n;
  span.task += n;
  span.tasks = 1;
  if (span.slot != 0) span.start_us += n * span.run_us;
  return span;
}

uint64_t RunUsOf(const AttemptSpan& span) { return span.run_us; }
uint64_t EndUsOf(const AttemptSpan& span) { return span.start_us + span.tasks * span.run_us; }

uint64_t RatioOf(const AttemptSpan& span) {
  const double ratio =
      static_cast<double>(span.run_us) / static_cast<double>(std::max<uint64_t>(span.cost_us, 1));
  return static_cast<uint64_t>(std::min(std::round(ratio * kRatioUnit), 0x1p63));
}

uint32_t CellOf(uint64_t time_us) {
  const auto time = static_cast<double>(std::max<uint64_t>(time_us, 1));
  return static_cast<uint32_t>(kCostCellsPerDecade * std::log10(time));
}

// Keeps the `count_max` attempts with the highest measure in `top`, the highest first.
void Rank(const AttemptSpan& span, uint64_t (*measure)(const AttemptSpan&), size_t count_max,
          std::vector<AttemptSpan>& top) {
  for (uint32_t left = span.tasks; left > 0; --left) {
    const AttemptSpan attempt = NthAttempt(span, left - 1);
    const uint64_t value = measure(attempt);
    if (top.size() >= count_max) {
      if (value <= measure(top.back())) return;
      top.pop_back();
    }
    top.insert(std::ranges::upper_bound(top, value, std::ranges::greater(), measure), attempt);
  }
}

void HalveFilm(Film& film) {
  const int steps = film.size();
  for (int i = 0; i < steps; i += 2) {
    film[i / 2] = film[i] + (i + 1 < steps ? film[i + 1] : 0);
  }
  film.Truncate((steps + 1) / 2);
}

}  // namespace

uint64_t AttemptFold::Add(AttemptSpan span, uint32_t attempt, const pb::ResultChunk& chunk) {
  span = Bounded(span);
  span.serial = attempts_ + 1;
  span.fate = span.status == pb::OK ? pb::Attempt::SUCCEEDED : pb::Attempt::REPEATED;
  attempts_ += span.tasks;
  has_costs_ = has_costs_ || span.cost_us != 0;
  if (origin_unix_us_ == 0) origin_unix_us_ = chunk.origin_unix_us();
  Worker& worker = WorkerOf(span.worker);
  pb::WorkerDetails& counts = worker.counts;
  if (counts.number() != 0 && counts.host().empty()) counts.set_host(chunk.host());
  counts.set_slots(std::max(counts.slots(), span.slot));
  if (span.status == pb::OK) {
    AddSuccess(span, worker);
    if (attempt > 1) ok_after_retry_ += span.tasks;
  } else {
    counts.set_repeated(counts.repeated() + span.tasks);
    counts.set_repeated_run_us(counts.repeated_run_us() + span.tasks * span.run_us);
  }
  if (span.slot != 0) {
    last_start_us_ = std::max(last_start_us_, EndUsOf(span) - span.run_us);
    AddToFilm(span, worker);
    Rank(span, EndUsOf, kLastAttemptsMax, last_);
  }
  Keep(span);
  return span.serial;
}

void AttemptFold::AddSuccess(const AttemptSpan& span, Worker& worker) {
  worker.counts.set_ok(worker.counts.ok() + span.tasks);
  worker.counts.set_ok_run_us(worker.counts.ok_run_us() + span.tasks * span.run_us);
  worker.ok_us.Add(span.run_us, span.tasks);
  ok_us_.Add(span.run_us, span.tasks);
  Rank(span, RunUsOf, kLongestAttemptsMax, longest_);
  if (span.cost_us == 0) return;
  costs_.set_ok_cost_us(costs_.ok_cost_us() + span.tasks * span.cost_us);
  costs_.set_ok_run_us(costs_.ok_run_us() + span.tasks * span.run_us);
  worker.ratio.Add(RatioOf(span), span.tasks);
  ratio_.Add(RatioOf(span), span.tasks);
  cells_[{CellOf(span.cost_us), CellOf(span.run_us)}] += span.tasks;
  Rank(span, RatioOf, kUnderestimatedMax, underestimated_);
}

void AttemptFold::EndTask(const AttemptSpan& failed) {
  const AttemptSpan span = Bounded(failed);
  pb::WorkerDetails& counts = WorkerOf(span.worker).counts;
  if (counts.repeated() == 0) return;
  counts.set_repeated(counts.repeated() - 1);
  counts.set_repeated_run_us(counts.repeated_run_us() - span.run_us);
  counts.set_failed(counts.failed() + 1);
  counts.set_failed_run_us(counts.failed_run_us() + span.run_us);
  failed_us_.Add(span.run_us);
  costs_.set_failed_cost_us(costs_.failed_cost_us() + span.cost_us);
  const auto kept = std::ranges::lower_bound(spans_, span.serial, {}, &AttemptSpan::serial);
  if (kept != spans_.end() && kept->serial == span.serial) kept->fate = pb::Attempt::ENDED_TASK;
  for (AttemptSpan& last : last_) {
    if (last.serial == span.serial) last.fate = pb::Attempt::ENDED_TASK;
  }
}

AttemptFold::Worker& AttemptFold::WorkerOf(uint32_t number) {
  if (const auto known = workers_.find(number); known != workers_.end()) return known->second;
  if (workers_.size() - workers_.count(0) >= kDetailedWorkersMax) number = 0;
  Worker& worker = workers_[number];
  worker.counts.set_number(number);
  return worker;
}

void AttemptFold::AddToFilm(const AttemptSpan& span, Worker& worker) {
  const uint64_t end = EndUsOf(span);
  if (end == span.start_us) return;
  while ((end - 1) / film_step_us_ >= kFilmStepsMax) DoubleFilmStep();
  Film& film = span.status == pb::OK ? *worker.counts.mutable_worked_us()
                                     : *worker.counts.mutable_in_vain_us();
  const auto steps = static_cast<int>((end - 1) / film_step_us_) + 1;
  if (film.size() < steps) film.Resize(steps, 0);
  for (uint64_t from = span.start_us; from < end;) {
    const uint64_t step = from / film_step_us_;
    const uint64_t to = std::min(end, (step + 1) * film_step_us_);
    film[static_cast<int>(step)] += to - from;
    from = to;
  }
}

void AttemptFold::DoubleFilmStep() {
  film_step_us_ *= 2;
  for (auto& [number, worker] : workers_) {
    HalveFilm(*worker.counts.mutable_worked_us());
    HalveFilm(*worker.counts.mutable_in_vain_us());
  }
}

void AttemptFold::Keep(const AttemptSpan& span) {
  spans_.push_back(span);
  while (attempts_ > kEveryAttemptMax && spans_.size() > kNewestSpansMax) spans_.pop_front();
}

void AttemptFold::Pack(pb::DetailsRequest::Extent extent, pb::BatchDetails& details) const {
  const bool all = extent == pb::DetailsRequest::ALL;
  for (const auto& [number, worker] : workers_) {
    pb::WorkerDetails& packed = *details.add_workers();
    packed = worker.counts;
    if (all) {
      *packed.mutable_ok_us() = worker.ok_us.Pack();
      if (worker.ratio.count() > 0) *packed.mutable_ratio() = worker.ratio.Pack();
    } else {
      packed.clear_worked_us();
      packed.clear_in_vain_us();
    }
  }
  PackSpans(spans_, all ? kEveryAttemptMax : kNewestSpansMax, *details.mutable_attempts());
  details.set_every_attempt(all && attempts_ <= kEveryAttemptMax);
  details.set_origin_unix_us(origin_unix_us_);
  details.set_last_start_us(last_start_us_);
  details.set_ok_after_retry(ok_after_retry_);
  *details.mutable_ok_us() = ok_us_.Pack();
  *details.mutable_failed_us() = failed_us_.Pack();
  if (has_costs_) {
    *details.mutable_declared() = costs_;
    *details.mutable_declared()->mutable_ratio() = ratio_.Pack();
  }
  if (!all) return;
  for (const auto& [cell, tasks] : cells_) {
    pb::CostCell& packed = *details.mutable_declared()->add_cells();
    packed.set_declared(cell.first);
    packed.set_measured(cell.second);
    packed.set_tasks(tasks);
  }
  details.set_film_step_us(film_step_us_);
  PackSpans(longest_, kLongestAttemptsMax, *details.mutable_longest());
  PackSpans(last_, kLastAttemptsMax, *details.mutable_last());
  PackSpans(underestimated_, kUnderestimatedMax, *details.mutable_underestimated());
}

void AttemptFold::Load(const pb::BatchDetails& details) {
  for (const pb::WorkerDetails& packed : details.workers()) {
    Worker& worker = WorkerOf(packed.number());
    if (worker.counts.number() != packed.number()) continue;
    worker = {packed, Sketch::Unpack(packed.ok_us()), Sketch::Unpack(packed.ratio())};
    worker.counts.clear_ok_us();
    worker.counts.clear_ratio();
    attempts_ += packed.ok() + packed.failed() + packed.repeated();
  }
  LoadSpans(details.attempts(), kEveryAttemptMax, spans_);
  origin_unix_us_ = details.origin_unix_us();
  last_start_us_ = details.last_start_us();
  ok_after_retry_ = details.ok_after_retry();
  film_step_us_ = std::clamp(details.film_step_us(), film_step_us_, uint64_t{1} << 56);
  ok_us_ = Sketch::Unpack(details.ok_us());
  failed_us_ = Sketch::Unpack(details.failed_us());
  has_costs_ = details.has_declared();
  costs_ = details.declared();
  costs_.clear_ratio();
  costs_.clear_cells();
  ratio_ = Sketch::Unpack(details.declared().ratio());
  for (const pb::CostCell& cell : details.declared().cells()) {
    cells_[{cell.declared(), cell.measured()}] = cell.tasks();
  }
  LoadSpans(details.longest(), kLongestAttemptsMax, longest_);
  LoadSpans(details.last(), kLastAttemptsMax, last_);
  LoadSpans(details.underestimated(), kUnderestimatedMax, underestimated_);
}

void SplitSpans(pb::BatchDetails& details) {
  PackedAttempts& attempts = *details.mutable_attempts();
  uint64_t count = 0;
  for (const pb::Attempt& span : attempts) count += span.tasks();
  if (!details.every_attempt() || count > kEveryAttemptMax) {
    details.set_every_attempt(false);
    const int older = attempts.size() - static_cast<int>(kNewestSpansMax);
    if (older > 0) attempts.DeleteSubrange(0, older);
    return;
  }
  PackedAttempts single;
  for (const pb::Attempt& packed : attempts) {
    const AttemptSpan span = SpanOf(packed);
    for (uint32_t n = 0; n < span.tasks; ++n) PackSpan(NthAttempt(span, n), *single.Add());
  }
  attempts.Swap(&single);
}

}  // namespace fanmill
