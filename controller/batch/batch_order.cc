#include "controller/batch/batch_order.h"

#include <algorithm>
#include <optional>
#include <set>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"

namespace fanmill::control {
namespace {

// Returns the durable phase of a batch. Returns nullopt if it is unknown and will stay so.
std::optional<pb::BatchPhase> PhaseOfEarlier(const ControllerState& state, uint32_t id) {
  if (const Batch* live = state.Find(id)) return live->phase;
  if (state.unknown.Contains(id) && !state.reports.HasEnded(id)) return pb::FORMING;
  return state.reports.ends().PhaseOf(id);
}

// Returns true if a batch that has ended in another phase than DONE counts as a success.
bool IsExcused(const ControllerState& state, const pb::Order& order, uint32_t id) {
  const Batch* live = state.Find(id);
  const Reports::Ended* ended = state.reports.Find(id);
  if (live == nullptr && ended == nullptr) return false;
  if ((live != nullptr ? live->progress : ended->progress).halted().on_ok()) return true;
  const pb::BatchSummary& summary = live != nullptr ? live->summary : ended->report.summary();
  return !summary.cancelled() && std::ranges::any_of(order.excused(), [&](const auto& excused) {
    return excused.batch() == id && summary.failed() <= excused.failed();
  });
}

std::string FailureText(uint32_t id, std::optional<pb::BatchPhase> phase) {
  if (!phase.has_value()) return absl::StrCat("the end of batch ", id, " is unknown");
  return absl::StrCat("batch ", id, *phase == pb::BATCH_FAILED ? " failed" : " was cancelled");
}

}  // namespace

OrderVerdict JudgeOrder(const ControllerState& state, const Batch& batch) {
  OrderVerdict verdict;
  const auto await = [&](uint32_t id, const char* event) {
    if (verdict.awaited.empty()) {
      verdict.waiting = absl::StrCat("waiting for batch ", id, " to ", event);
    }
    verdict.awaited.push_back(id);
    verdict.is_unsure = verdict.is_unsure || state.Find(id) == nullptr;
  };
  const pb::Order& order = batch.progress.order();
  for (const uint32_t id : order.after()) {
    const std::optional<pb::BatchPhase> phase = PhaseOfEarlier(state, id);
    if (phase.has_value() && !IsEnd(*phase)) {
      await(id, "succeed");
    } else if (phase != pb::DONE && verdict.failure.empty() && !IsExcused(state, order, id)) {
      verdict.failure = FailureText(id, phase);
    }
  }
  std::set<uint32_t> to_end(order.after_any().begin(), order.after_any().end());
  for (const uint32_t id : order.after_any()) {
    for (const uint32_t stand_in : state.reports.ends().StandInsOf(id)) to_end.insert(stand_in);
  }
  for (const uint32_t id : to_end) {
    if (!IsEnd(PhaseOfEarlier(state, id).value_or(pb::DONE))) await(id, "end");
  }
  // Batches whose tasks are all blocked must not keep their earlier batch from starting. R173
  if (order.after_each() != 0) {
    const pb::BatchPhase phase = PhaseOfEarlier(state, order.after_each()).value_or(pb::DONE);
    if (phase == pb::FORMING || phase == pb::READY) await(order.after_each(), "start");
  }
  if (verdict.awaited.size() > 1) {
    absl::StrAppend(&verdict.waiting, ", and for ",
                    CountText(verdict.awaited.size() - 1, "other batch"));
  }
  return verdict;
}

pb::BatchPhase EarlierEndOf(const ControllerState& state, const Batch& batch) {
  const pb::BatchProgress& progress = batch.progress;
  const pb::Order& named = progress.has_conditions() ? progress.conditions() : progress.order();
  std::set<pb::BatchPhase> ends;
  for (const uint32_t id : named.after_any()) {
    const pb::BatchPhase phase = PhaseOfEarlier(state, id).value_or(pb::FORMING);
    ends.insert(!IsEnd(phase) ? pb::FORMING : IsExcused(state, {}, id) ? pb::DONE : phase);
  }
  for (const pb::BatchPhase end : {pb::BATCH_FAILED, pb::BATCH_CANCELLED, pb::FORMING, pb::DONE}) {
    if (ends.contains(end)) return end;
  }
  return pb::FORMING;
}

}  // namespace fanmill::control
