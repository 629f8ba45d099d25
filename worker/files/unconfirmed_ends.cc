#include "worker/files/unconfirmed_ends.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "lib/os/clock.h"

namespace fanmill {

UnconfirmedEnds::~UnconfirmedEnds() {
  for (const auto& [chunk, ends] : ends_) {
    for (const End& end : ends) {
      if (end.returned != nullptr) end.returned->Clear();
    }
  }
}

void UnconfirmedEnds::Add(RunTasks work, TaskOutcome outcome) {
  for (const uint64_t handle : {outcome.out_spill.handle, outcome.err_spill.handle}) {
    if (handle != 0) spills_.emplace(handle, false);
  }
  std::vector<End>& ends = ends_[outcome.chunk];
  ends.push_back({std::move(work), std::move(outcome)});
}

void UnconfirmedEnds::OnUploaded(uint64_t chunk, uint32_t index,
                                 std::shared_ptr<Returned> returned) {
  const auto ends = ends_.find(chunk);
  if (ends == ends_.end()) return;
  const auto end =
      std::ranges::find(ends->second, index, [](const End& each) { return each.outcome.index; });
  if (end != ends->second.end()) end->returned = std::move(returned);
}

bool UnconfirmedEnds::Delays(const OutputDone& done) {
  const auto spill = spills_.find(done.handle);
  if (spill != spills_.end()) spill->second = true;
  return spill != spills_.end();
}

void UnconfirmedEnds::Settle(const ResultFates& fates) {
  for (auto next = ends_.begin(); next != ends_.end();) {
    const uint64_t chunk = next->first;
    std::vector<End>& ends = next->second;
    const auto counts = [&](const End& end) {
      return !fates.is_cancelled(end.work.batch, chunk, end.outcome.index);
    };
    if (!std::ranges::all_of(ends, counts)) {
      const auto overtaken = std::stable_partition(ends.begin(), ends.end(), counts);
      StartSaving({std::move_iterator(overtaken), std::move_iterator(ends.end())});
      ends.erase(overtaken, ends.end());
    }
    if (!ends.empty() && fates.is_held(chunk)) {
      ++next;
      continue;
    }
    for (const End& end : ends) {
      ReleaseSpills(end.outcome);
      if (end.returned != nullptr && !jobs_.Start([files = end.returned] { files->Clear(); }))
        end.returned->Clear();
    }
    next = ends_.erase(next);
  }
}

void UnconfirmedEnds::StartSaving(std::vector<End> ends) {
  const auto shared = std::make_shared<std::vector<End>>(std::move(ends));
  const auto saving = saving_.insert(shared->front().work.batch);
  const auto finish = [this, shared, saving] {
    for (const End& end : *shared) ReleaseSpills(end.outcome);
    saving_.erase(saving);
  };
  const auto save = [this, shared, finish] {
    Save(*shared);
    post_(finish);
  };
  if (!jobs_.Start(save)) finish();
}

// The sink refuses the snapshot of an attempt whose result it has. The small results of a chunk
// arrive in order, so one refusal settles all earlier ones.
void UnconfirmedEnds::Save(const std::vector<End>& ends) {
  bool has_earlier_ones = false;
  bool takes_snapshots = true;
  const Instant deadline = Now() + kUploadAfterCancelMax;
  for (const End& end : ends | std::views::reverse) {
    const TaskOutcome& outcome = end.outcome;
    const bool is_small =
        outcome.upload == 0 && outcome.out_spill.handle == 0 && outcome.err_spill.handle == 0;
    if ((is_small && has_earlier_ones) || (end.returned == nullptr && !HasOutput(outcome)))
      continue;
    absl::Status saved = absl::UnavailableError("");
    if (takes_snapshots) {
      saved = outputs_.SaveStopped(end.work, outcome, nullptr, deadline);
    } else {
      outputs_.Keep(end.work, outcome);
    }
    const bool has_counted = absl::IsAlreadyExists(saved);
    takes_snapshots = saved.ok() || has_counted;
    has_earlier_ones = has_earlier_ones || (has_counted && is_small);
    if (end.returned != nullptr) has_counted ? end.returned->Clear() : end.returned->Keep();
  }
}

void UnconfirmedEnds::ReleaseSpills(const TaskOutcome& outcome) {
  for (const uint64_t handle : {outcome.out_spill.handle, outcome.err_spill.handle}) {
    const auto spill = spills_.extract(handle);
    if (spill && spill.mapped()) executor_.Deliver(OutputDone{handle});
  }
}

}  // namespace fanmill
