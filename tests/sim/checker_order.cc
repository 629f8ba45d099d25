// No task starts before the tasks that it follows, and a failure cancels exactly the batches and
// tasks that depend on it. R169, R170
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/sim/checker.h"

namespace fanmill::sim {
namespace {

bool IsSuccess(const std::optional<v1::BatchClosed>& closed) {
  return closed.has_value() && !closed->cancelled() && closed->failed() == 0;
}

std::optional<uint64_t> EarlierTask(const ClusterPlan& all, const BatchPlan& plan, uint64_t task) {
  return all.batches[*plan.after_each].TaskWithNumber(plan.NumberOf(task) + plan.partner_offset);
}

std::string TaskText(uint32_t plan_index, uint64_t task) {
  return "plan " + std::to_string(plan_index) + ": task " + std::to_string(task);
}

}  // namespace

void Checker::OnTaskSucceeds(uint32_t plan_index, uint64_t task) {
  seen_[plan_index].succeeded.Add(task);
}

void Checker::OnManifestRead(uint32_t batch) {
  if (dropped_.contains(batch)) sought_after_drop_.insert(batch);
}

void Checker::OnSinkCloses(uint32_t batch, const v1::BatchClosed& closed) {
  const auto plan = plan_of_.find(batch);
  if (plan == plan_of_.end()) return;
  seen_[plan->second].closed_at_sink = closed;
  if (!IsSuccess(closed)) AllowCancelOfLater(plan->second);
}

void Checker::AllowCancelOfLater(uint32_t plan_index) {
  for (const BatchPlan& later : plan_.batches) {
    if (std::ranges::count(later.after, plan_index) > 0) OnCancelAsked(later.index);
  }
}

std::optional<std::pair<uint32_t, uint64_t>> Checker::PartnerOf(uint32_t batch, uint64_t task) {
  const BatchPlan& plan = plan_.batches[plan_of_.at(batch)];
  const auto first = EarlierTask(plan_, plan, task);
  if (plan.no_rerun || !first.has_value()) return std::nullopt;  // Its frontier waits for a slot.
  return std::pair(*seen_[*plan.after_each].batch, *first);
}

// A halt on success counts as a success. Only the report shows that halt for sure. R156
bool Checker::HasSucceeded(uint32_t plan_index) {
  const Seen& seen = seen_[plan_index];
  return IsSuccess(seen.closed_at_sink) || (seen.report && seen.report->halted().on_ok());
}

bool Checker::MayHaveSucceeded(uint32_t plan_index) {
  const Seen& seen = seen_[plan_index];
  const v1::Halt& halt = plan_.batches[plan_index].halt;
  if (HasSucceeded(plan_index)) return true;
  if (seen.closed_at_sink && !seen.closed_at_sink->cancelled()) {  // R234
    const uint64_t withdrawn =
        seen.report && !plan_.loses_book ? seen.report->withdrawn() : WithdrawnAtMost(plan_index);
    if (seen.closed_at_sink->failed() <= withdrawn) return true;
  }
  return (!seen.report || plan_.loses_book) && halt.on_ok() && seen.closed_at_sink &&
         seen.closed_at_sink->ok() >= halt.count();
}

// A batch that its order has cancelled ends only with the batches that it followed.
bool Checker::MayHaveEnded(uint32_t plan_index) {
  const Seen& seen = seen_[plan_index];
  const BatchPlan& plan = plan_.batches[plan_index];
  // A cancelled batch can end without the sink.
  if (!seen.closed_at_sink.has_value() && !seen.cancel_asked) return false;
  const auto has_succeeded = [this](uint32_t earlier) { return MayHaveSucceeded(earlier); };
  if (plan.cancel_after || plan_.loses_book || std::ranges::all_of(plan.after, has_succeeded)) {
    return true;
  }
  const auto has_ended = [this](uint32_t earlier) { return MayHaveEnded(earlier); };
  return std::ranges::all_of(plan.after, has_ended) &&
         std::ranges::all_of(plan.after_any, has_ended) &&
         (!plan.after_each.has_value() || has_ended(*plan.after_each));
}

void Checker::CheckOrderedStart(uint32_t plan_index, uint64_t task) {
  const BatchPlan& plan = plan_.batches[plan_index];
  for (const uint32_t earlier : plan.after) {
    coverage_.Count("seen.start_after");
    if (MayHaveSucceeded(earlier)) continue;
    Fail(TaskText(plan_index, task) + " started before a batch of --after had succeeded");
  }
  for (const uint32_t earlier : plan.after_any) {
    coverage_.Count("seen.start_after_any");
    if (MayHaveEnded(earlier)) continue;
    Fail(TaskText(plan_index, task) + " started before a batch of --after-any had ended");
  }
  if (!plan.after_each.has_value()) return;
  coverage_.Count(plan.numbers.empty() ? "seen.start_after_each" : "seen.retry_after_each");
  const auto first = EarlierTask(plan_, plan, task);
  if (first.has_value() && seen_[*plan.after_each].succeeded.Contains(*first)) return;
  Fail(TaskText(plan_index, task) + " started before its task of --after-each had succeeded");
}

void Checker::CheckOutcome(const BatchPlan& plan, const v1::Spec& spec) {  // R278
  if (plan.after_any.empty()) return;
  const auto is = [&spec](const std::string& word) {
    return std::ranges::count(spec.env(), "FANMILL_OUTCOME=" + word) == 1;
  };
  bool may_be_done = true;
  bool is_done = true;
  for (const uint32_t earlier : plan.after_any) {
    may_be_done &= MayHaveSucceeded(earlier);
    is_done &= HasSucceeded(earlier) && !seen_[earlier].cancel_asked;
  }
  if ((is("done") && may_be_done) || ((is("failed") || is("cancelled")) && !is_done) ||
      (is("unknown") && plan_.loses_book)) {
    return;
  }
  Fail("plan " + std::to_string(plan.index) +
       " got a wrong outcome of --after-any: " + absl::StrJoin(spec.env(), " "));
}

// R169: An end is unknown once the ventilator has forgotten its batch, and the book is lost.
bool Checker::FollowsUnknownEnd(const BatchPlan& plan, const Seen& seen) {
  return plan_.loses_book && seen.report.has_value() &&
         std::ranges::any_of(plan.after, [&](uint32_t earlier) {
           const uint32_t batch = seen_[earlier].batch.value_or(0);
           return seen_[earlier].closed_at_sink.has_value() &&
                  seen.report->cancel_reason() ==
                      absl::StrCat("the end of batch ", batch, " is unknown");
         });
}

void Checker::CheckAfter(const BatchPlan& plan, const Seen& seen) {
  const std::string text = "plan " + std::to_string(plan.index);
  const bool is_blocked =
      std::ranges::any_of(plan.after, [&](uint32_t earlier) { return !MayHaveSucceeded(earlier); });
  const bool is_free =
      std::ranges::all_of(plan.after, [&](uint32_t earlier) { return HasSucceeded(earlier); });
  if (is_blocked && !seen.closed->cancelled()) {
    Fail(text + " was not cancelled, although a batch of --after did not succeed");
  }
  if (!seen.report.has_value() || plan.after.empty()) return;
  if (!seen.report->cancel_reason().empty()) {
    coverage_.Count("seen.cancelled_after_failure");
    if (is_free && !FollowsUnknownEnd(plan, seen) &&
        (plan.parts == 0 || seen.cancels_asked.empty()))  // R286
      Fail(text + " was cancelled: " + seen.report->cancel_reason());
  } else if (is_blocked && !plan.cancel_after.has_value() && !plan_.loses_book) {
    Fail(text + " was cancelled without a reason");
  }
}

void Checker::CheckAfterEach(const BatchPlan& plan, const Seen& seen) {
  if (!plan.after_each.has_value()) return;
  const Seen& earlier = seen_[*plan.after_each];
  // Returns the end of the task that this one follows, if the client has read one.
  const auto end_before = [&](uint64_t task) -> std::optional<v1::Status> {
    const auto first = EarlierTask(plan_, plan, task);
    const auto row = first.has_value() ? earlier.terminal.find(*first) : earlier.terminal.end();
    return row == earlier.terminal.end() ? std::nullopt : std::optional(row->second.status());
  };
  for (const auto& [task, times] : seen.starts) {
    if (end_before(task).value_or(v1::OK) == v1::OK) continue;
    Fail(TaskText(plan.index, task) + " ran, although its task of --after-each failed");
  }
  for (const auto& [task, row] : seen.terminal) {
    if (row.status() != v1::CANCELLED || seen.cancels_asked.Contains(task)) continue;
    coverage_.Count("seen.cancelled_after_each");
    if (end_before(task) != v1::OK) continue;
    if (dropped_.contains(*earlier.batch) && !IsSuccess(earlier.closed_at_sink)) continue;
    // R170: The ventilator has forgotten that batch, and its numbers are deleted.
    if (seen.follows_dropped && sought_after_drop_.contains(*earlier.batch)) continue;
    Fail(TaskText(plan.index, task) + " was cancelled, although its task of --after-each is OK");
  }
}

}  // namespace fanmill::sim
