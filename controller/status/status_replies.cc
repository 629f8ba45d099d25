#include "controller/status/status_replies.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "controller/batch/batch_order.h"
#include "controller/batch/confirmation.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"
#include "lib/core/range_algebra.h"
#include "lib/core/revisions.h"

namespace fanmill::control {
namespace {

// "no contact with the sink for 7 s: check the network with fanmill doctor; if it ...".
std::string SilentText(const std::vector<const Member*>& silent, Instant now) {
  if (silent.empty()) return {};
  std::vector<std::string> parts;
  parts.reserve(silent.size());
  for (const Member* role : silent) {
    parts.push_back(
        absl::StrCat(MemberName(*role), " for ", (now - role->heard) / Seconds(1), " s"));
  }
  return absl::StrCat(
      "no contact with ", absl::StrJoin(parts, " and "),
      ": check the network with fanmill doctor; if ",
      silent.size() == 1 ? "it has exited, restart it" : "they have exited, restart them",
      " with the same --state, or end the cluster with fanmill shutdown --now");
}

// Empty if every worker is ready.
std::string JoiningText(const Membership& members) {
  const auto joining = std::ranges::count_if(members.workers(), [](const auto& entry) {
    return entry.second.live() && !entry.second.ready;
  });
  if (joining == 0) return {};
  return absl::StrCat(CountText(static_cast<uint64_t>(joining), "worker"),
                      " still joining; to see why: fanmill status");
}

void AddMembers(const Membership& members, Instant now, pb::CommandReply& reply) {
  for (const Member* member : members.Everybody()) *reply.add_members() = ToMember(*member, now);
}

// Only the controller knows the versions, so it adds them to the ventilator's reasons too. R153
std::string OldWorkersClause(const Membership& members, Instant now) {
  pb::CommandReply listed;
  AddMembers(members, now, listed);
  return OldWorkersText(listed.members());
}

struct Wait {
  pb::WaitKind kind;
  std::vector<std::string> clauses;  // of the sentence; some may be empty
};

// R152
void SetWait(Wait wait, pb::BatchProgress& shown) {
  std::erase(wait.clauses, std::string());
  shown.set_waiting(absl::StrJoin(wait.clauses, "; "));
  shown.set_wait_kind(wait.clauses.empty() ? pb::WAIT_NONE : wait.kind);
  if (wait.kind == pb::WAIT_REMOTE) shown.clear_passing();
}

// REQUIRES: the batch is FORMING. `joining` is computed when it is first needed.
Wait WhyNotStarted(const ControllerState& state, const Batch& batch,
                   std::optional<std::string>& joining) {
  const pb::BatchProgress& progress = batch.progress;
  if (batch.IsHeld()) return {pb::WAIT_HELD, {WaitingText(batch, 0)}};
  if (const OrderVerdict order = JudgeOrder(state, batch); !order.IsMet()) {  // R169
    return {pb::WAIT_EARLIER_BATCH, {order.failure.empty() ? order.waiting : order.failure}};
  }
  const ReadyWorkers::Suiting& suiting = state.Suiting(batch);
  if (suiting.workers >= std::max(1u, progress.min_workers())) {  // R173
    if (progress.paused()) return {pb::WAIT_PAUSED, {}};
    return {pb::WAIT_TURN,
            {absl::StrCat("queued behind earlier batches", progress.owner().empty() ? "" : " of ",
                          progress.owner())}};
  }
  if (!joining.has_value()) joining = JoiningText(state.members);
  if (suiting.workers > 0) {
    return {pb::WAIT_FEW_WORKERS, {WaitingText(batch, suiting.workers), *joining}};
  }
  // The mismatch of needs repeats them.
  const bool is_enough = suiting.has_handler && progress.has_needs();
  return {pb::WAIT_NO_WORKER, {is_enough ? "" : WaitingText(batch, 0), suiting.mismatch, *joining}};
}

// A stall replaces a reason that passes by itself, and follows any other. R224
Wait WhyRunningWaits(const ControllerState& state, const Batch& batch) {
  const pb::BatchProgress& progress = batch.progress;
  const std::string stall = state.members.StallText(batch.id);
  if (!stall.empty() && (progress.waiting().empty() || progress.passing()))
    return {pb::WAIT_REMOTE, {stall}};
  return {progress.wait_kind(), {progress.waiting(), stall}};
}

// Who is missing comes first: while nobody does its work, the rest explains nothing.
Wait WhyItWaits(const ControllerState& state, Instant now, const Batch& batch,
                std::optional<std::string>& joining) {
  std::string lacking;
  if (batch.generation != 0) lacking = LackingText(Unconfirmed(batch, state.members));
  if (IsEnd(batch.phase)) return {pb::WAIT_OTHER, {batch.lost, lacking}};
  // Workers are not ready without one either.
  if (state.members.sink() == nullptr) {
    return {pb::WAIT_SERVER, {"waiting for a sink; start one with fanmill-sink"}};
  }
  const std::string silent = SilentText(state.members.SilentRoles(), now);
  const auto server_or = [&](pb::WaitKind kind) { return silent.empty() ? kind : pb::WAIT_SERVER; };
  if (!batch.lost.empty()) return {server_or(pb::WAIT_ENDING), {silent, batch.lost, lacking}};
  if (batch.unlisted != kNever) {
    return {server_or(pb::WAIT_ENDING),
            {silent, "the ventilator no longer has this batch", lacking}};
  }
  if (batch.phase == pb::FORMING && state.wishes.wish() != pb::RUN) {
    return {pb::WAIT_SHUTDOWN,
            {silent, "the cluster is shutting down, so this batch will not start"}};
  }
  if (batch.phase == pb::FORMING && batch.listed) {
    Wait wait = WhyNotStarted(state, batch, joining);
    wait.clauses.insert(wait.clauses.begin(), silent);
    wait.clauses.push_back(batch.progress.waiting());
    return wait;
  }
  if (batch.phase != pb::DRAINING) {
    return silent.empty() ? WhyRunningWaits(state, batch) : Wait{pb::WAIT_SERVER, {silent}};
  }
  const auto owed = OwedReceipts(batch, state.members);
  if (!owed.empty()) {
    return {server_or(pb::WAIT_ENDING),
            {silent, absl::StrCat("waiting for ", OwedText(owed), " to confirm the cancellation"),
             lacking}};
  }
  return {server_or(pb::WAIT_ENDING),
          {silent.empty() ? "waiting for the sink to close the batch" : silent, lacking}};
}

// The texts of a job would overfill the reply, and an older client would reject them. R244
void KeepOnlyMarkOfJob(pb::BatchProgress& shown) {
  if (shown.has_job()) shown.mutable_job()->Clear();
}

void ShowEnded(const ControllerState& state, Instant now, const Reports::Ended& ended,
               pb::CommandReply& reply) {
  pb::BatchProgress& shown = *reply.add_batches();
  shown = ended.progress;
  KeepOnlyMarkOfJob(shown);
  const std::string lacking = LackingText(StillUnconfirmed(ended.unconfirmed, state.members, now));
  SetWait({pb::WAIT_OTHER, {ended.progress.waiting(), lacking}}, shown);
  shown.set_results_dropped(state.dropped.Contains(shown.batch()));
  *reply.add_states() = StateOfEnded(ended.report);
}

// R159
void ShowOnlyPhase(const ControllerState& state, uint32_t batch, pb::CommandReply& reply) {
  const std::optional<pb::BatchPhase> phase = state.reports.ends().PhaseOf(batch);
  if (!phase.has_value()) return;
  pb::BatchProgress& shown = *reply.add_batches();
  shown.set_batch(batch);
  shown.set_only_phase(true);
  shown.set_owner(state.history.OwnerOf(batch));
  if (const PastJobs::Entry* job = state.jobs.Find(batch)) RestoreJob(job->Parse(), shown);
  KeepOnlyMarkOfJob(shown);
  shown.set_closed(true);
  shown.set_cancelled(*phase == pb::BATCH_CANCELLED);
  shown.set_results_dropped(state.dropped.Contains(batch));
  pb::BatchState& end = *reply.add_states();
  end.set_batch(batch);
  end.set_phase(*phase);
  end.set_ended(true);
}

// Lists the batches that run tasks, and the first few for each owner and kind of wait. R174
void ListBriefly(const ControllerState& state, Instant now, pb::CommandReply& reply) {
  constexpr uint32_t kListedPerKind = 5;
  constexpr size_t kKindsMax = 1024;
  struct Kind {
    uint32_t seen = 0;
    pb::OmittedBatches omitted;
  };
  std::map<std::pair<std::string, pb::WaitKind>, Kind> kinds;
  std::optional<std::string> joining;
  BatchPage page(state, now, reply);
  state.ForEachBatch(0, [&](const Batch& batch) {
    const Wait wait = WhyItWaits(state, now, batch, joining);
    Kind& kind = kinds[{kinds.size() < kKindsMax ? batch.progress.owner() : "", wait.kind}];
    const bool is_wanted = batch.progress.outstanding() > 0 || ++kind.seen <= kListedPerKind;
    if (is_wanted && page.Add(batch) != nullptr) return true;
    pb::OmittedBatches& omitted = kind.omitted;
    if (omitted.batches() == 0) omitted.set_first(batch.id);
    omitted.set_last(batch.id);
    omitted.set_batches(omitted.batches() + 1);
    omitted.set_tasks(omitted.tasks() + batch.progress.tasks());
    return true;
  });
  reply.clear_batches_next();
  for (auto& [key, kind] : kinds) {
    kind.omitted.set_owner(key.first);
    kind.omitted.set_wait_kind(key.second);
    if (kind.omitted.batches() > 0) *reply.add_omitted() = std::move(kind.omitted);
  }
}

// Returns the newest batch of the owner, or 0. R174, R233
uint32_t NewestOf(const ControllerState& state, const std::string& owner) {
  const auto newest_in = [&owner](const auto& batches) {
    const auto found = std::find_if(batches.rbegin(), batches.rend(), [&owner](const auto& entry) {
      return entry.second.progress.owner() == owner;
    });
    return found == batches.rend() ? 0 : found->first;
  };
  return std::max({newest_in(state.batches), newest_in(state.queue.batches()),
                   newest_in(state.reports.kept()), state.history.NewestOf(owner)});
}

// R233, R235
pb::CommandReply StatusOfPast(const ControllerState& state, const pb::Command& command) {
  pb::CommandReply reply;
  reply.set_done(true);
  if (command.has_usage_of()) {
    *reply.mutable_usage() = state.history.UsageOf(command.usage_of());
    return reply;
  }
  RangeSet batches = Subtract(state.reports.ends().all(), state.dropped);
  for (const auto& [id, ended] : state.reports.kept()) batches.Remove(id);
  pb::OldBatches& old = *reply.mutable_old_batches();
  *old.mutable_batches() = batches.Pack();
  state.reports.ends().PackPhases(old);
  state.history.ListOwners(old);
  return reply;
}

}  // namespace

pb::CommandReply Status(ControllerState& state, Instant now, const pb::Command& command) {
  constexpr size_t kEndedTermsBytesMax = 512;  // A thousand ended batches have to fit the frame.
  constexpr size_t kFewBatches = 1024;         // Even a brief reply lists so many.
  if (command.has_usage_of() || command.wants_old_batches()) return StatusOfPast(state, command);
  pb::CommandReply reply;
  const uint32_t batch =
      command.last_of().empty() ? command.batch() : NewestOf(state, command.last_of());
  const Batch* live = state.Find(batch);
  const Reports::Ended* ended = state.reports.Find(batch);
  const bool is_listed = live != nullptr || ended != nullptr;
  if (batch != 0 && !is_listed && command.last_of().empty()) {
    SayNotLive(state, batch, reply);
    ShowOnlyPhase(state, batch, reply);
    return reply;
  }
  reply.set_done(true);
  reply.set_knows_all_batches(state.view.knows_all_batches());
  reply.set_durability(std::min(state.options.durability, state.members.durability()));
  if (const Member* sink = state.members.sink(); sink != nullptr && sink->live()) {  // R65
    if (const std::optional<uint64_t> bytes = sink->free_bytes) reply.set_sink_free_bytes(*bytes);
  }
  const uint32_t from = batch == 0 ? command.batches_from() : 0;
  if (from == 0) {
    *reply.mutable_state() = state.ClusterState(now);
    AddMembers(state.members, now, reply);
  }
  BatchPage page(state, now, reply);
  if (batch != 0) {
    if (live != nullptr) page.Add(*live);
    if (ended != nullptr) ShowEnded(state, now, *ended, reply);
    if (!is_listed) ShowOnlyPhase(state, batch, reply);
    return reply;
  }
  reply.set_omits_old_batches(state.reports.ends().all().size() > state.reports.kept().size());
  if (command.brief() && state.batches.size() + state.queue.batches().size() > kFewBatches) {
    ListBriefly(state, now, reply);
  } else {
    state.ForEachBatch(from, [&](const Batch& each) { return page.Add(each) != nullptr; });
  }
  if (reply.batches_next() != 0) state.Count("R174");
  // A page covers a range of numbers, so a batch that ends between two pages is in one of them.
  pb::CommandReply with_ended;
  const auto& kept = state.reports.kept();
  const size_t listed =
      std::min<size_t>(kept.size(), command.has_ended_max() ? command.ended_max() : UINT32_MAX);
  reply.set_ended_omitted(static_cast<uint32_t>(kept.size() - listed));
  for (auto at = std::prev(kept.end(), static_cast<int64_t>(listed)); at != kept.end(); ++at) {
    if (at->first < from) continue;
    if (reply.batches_next() != 0 && at->first >= reply.batches_next()) break;
    ShowEnded(state, now, at->second, with_ended);
    pb::BatchProgress& shown = *with_ended.mutable_batches()->rbegin();
    if (shown.needs().ByteSizeLong() + shown.order().ByteSizeLong() > kEndedTermsBytesMax) {
      shown.clear_needs();
      shown.clear_order();
    }
  }
  with_ended.mutable_batches()->MergeFrom(reply.batches());
  with_ended.mutable_states()->MergeFrom(reply.states());
  reply.mutable_batches()->Swap(with_ended.mutable_batches());
  reply.mutable_states()->Swap(with_ended.mutable_states());
  return reply;
}

pb::BatchProgress* BatchPage::Add(const Batch& batch) {
  if (batches_ == state_.options.page_batches_max || bytes_ >= kPageBytes) {
    reply_.set_batches_next(batch.id);
    return nullptr;
  }
  pb::BatchProgress& shown = *reply_.add_batches();
  shown = batch.progress;
  KeepOnlyMarkOfJob(shown);
  shown.set_hold(batch.IsHeld());
  shown.set_age_us(AgeUs(batch, now_));
  shown.set_cancel_reason(batch.cancel_reason);
  shown.set_cancelled_by(batch.cancelled_by);
  Wait wait = WhyItWaits(state_, now_, batch, joining_);
  if (wait.kind == pb::WAIT_NO_WORKER || wait.kind == pb::WAIT_FEW_WORKERS) {
    if (!old_workers_.has_value()) old_workers_ = OldWorkersClause(state_.members, now_);
    wait.clauses.push_back(*old_workers_);
  }
  SetWait(std::move(wait), shown);
  *reply_.add_states() = StateOf(batch, now_);
  ++batches_;
  bytes_ += shown.ByteSizeLong();
  return &shown;
}

pb::WaitKind WaitKindOf(const ControllerState& state, Instant now, const Batch& batch,
                        std::optional<std::string>& joining) {
  return WhyItWaits(state, now, batch, joining).kind;
}

void SayNotLive(const ControllerState& state, uint32_t batch, pb::CommandReply& reply) {
  if (const Reports::Ended* ended = state.reports.Find(batch)) {
    reply.set_error(HasEndedText(batch, ended->report.phase()));
  } else if (state.reports.HasEnded(batch)) {
    reply.set_error(
        absl::StrCat("batch ", batch, " ended long ago, and its status is no longer kept"));
  } else if (!state.view.knows_all_batches()) {
    reply.set_error(
        absl::StrCat("the controller does not know batch ", batch,
                     ", but no ventilator has reported its batches yet; try again when one runs"));
  } else {
    reply.set_no_such_batch(true);
    reply.set_error(
        absl::StrCat("there is no batch ", batch, "; to see all batches: fanmill list"));
  }
}

std::string HasEndedText(uint32_t batch, pb::BatchPhase phase) {
  return absl::StrCat("batch ", batch, " has ended (", std::string(PhaseName(phase)), ")");
}

pb::BatchState StateOfEnded(const pb::BatchReport& report) {
  pb::BatchState state;
  state.set_batch(report.batch());
  state.set_phase(report.phase());
  state.set_started(report.summary().opened());
  state.set_ended(true);
  return state;
}

}  // namespace fanmill::control
