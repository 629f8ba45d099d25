#include "controller/status/status_replies.h"

#include <algorithm>
#include <optional>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "controller/batch/confirmation.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"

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

struct Wait {
  pb::WaitKind kind;
  std::vector<std::string> clauses;  // of the sentence; some may be empty
};

// R152
void SetWait(Wait wait, pb::BatchProgress& shown) {
  std::erase(wait.clauses, std::string());
  shown.set_waiting(absl::StrJoin(wait.clauses, "; "));
  shown.set_wait_kind(wait.clauses.empty() ? pb::WAIT_NONE : wait.kind);
}

// Explains why no ready worker suits the batch. Empty if there are none.
std::string OffersText(const Membership& members, const pb::BatchProgress& batch) {
  if (members.Offering({batch.handler()}) > 0) {
    return "the workers are too old for this batch; update them";
  }
  constexpr size_t kOffersBytesShown = 200;
  std::set<std::string> handlers;
  for (const auto& [offer, workers] : members.offering()) {
    if (workers > 0) handlers.insert(offer.handlers.begin(), offer.handlers.end());
  }
  const std::string names = absl::StrJoin(handlers, ", ");
  return names.empty() ? "" : "the workers offer " + Printable(names, kOffersBytesShown);
}

// Who is missing comes first: while nobody does its work, the rest explains nothing.
Wait WhyItWaits(const ControllerState& state, Instant now, const Batch& batch) {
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
    const bool held = batch.progress.hold() && !batch.released;
    const uint32_t offering = state.Offering(batch);
    const pb::WaitKind for_workers = offering == 0 ? pb::WAIT_NO_WORKER : pb::WAIT_FEW_WORKERS;
    return {held ? pb::WAIT_HELD : for_workers,
            {silent, WaitingText(batch, offering),
             held || offering > 0 ? "" : OffersText(state.members, batch.progress),
             held ? "" : JoiningText(state.members), batch.progress.waiting()}};
  }
  if (batch.phase != pb::DRAINING) {
    return {server_or(batch.progress.wait_kind()),
            {silent.empty() ? batch.progress.waiting() : silent}};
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

void ShowEnded(const ControllerState& state, Instant now, const Reports::Ended& ended,
               pb::CommandReply& reply) {
  pb::BatchProgress& shown = *reply.add_batches();
  shown = ended.progress;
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
  shown.set_closed(true);
  shown.set_cancelled(*phase == pb::BATCH_CANCELLED);
  shown.set_results_dropped(state.dropped.Contains(batch));
  pb::BatchState& end = *reply.add_states();
  end.set_batch(batch);
  end.set_phase(*phase);
  end.set_ended(true);
}

}  // namespace

pb::CommandReply Status(ControllerState& state, Instant now, uint32_t batch) {
  pb::CommandReply reply;
  const auto live = state.batches.find(batch);
  const Reports::Ended* ended = state.reports.Find(batch);
  if (batch != 0 && live == state.batches.end() && ended == nullptr) {
    SayNotLive(state, batch, reply);
    ShowOnlyPhase(state, batch, reply);
    return reply;
  }
  reply.set_done(true);
  reply.set_durability(std::min(state.options.durability, state.members.durability()));
  *reply.mutable_state() = state.ClusterState(now);
  for (const Member* member : state.members.Everybody()) {
    *reply.add_members() = ToMember(*member, now);
  }
  if (batch != 0) {
    if (live != state.batches.end()) Show(state, now, live->second, reply);
    if (ended != nullptr) ShowEnded(state, now, *ended, reply);
    return reply;
  }
  for (const auto& [id, entry] : state.reports.kept()) ShowEnded(state, now, entry, reply);
  for (const auto& [id, entry] : state.batches) Show(state, now, entry, reply);
  return reply;
}

void Show(const ControllerState& state, Instant now, const Batch& batch, pb::CommandReply& reply) {
  pb::BatchProgress& shown = *reply.add_batches();
  shown = batch.progress;
  shown.set_hold(shown.hold() && !batch.released);
  shown.set_age_us(AgeUs(batch, now));
  SetWait(WhyItWaits(state, now, batch), shown);
  *reply.add_states() = StateOf(batch, now);
}

void SayNotLive(const ControllerState& state, uint32_t batch, pb::CommandReply& reply) {
  if (const Reports::Ended* ended = state.reports.Find(batch)) {
    reply.set_error(HasEndedText(batch, ended->report.phase()));
  } else if (state.reports.HasEnded(batch)) {
    reply.set_error(
        absl::StrCat("batch ", batch, " ended long ago, and its status is no longer kept"));
  } else if (!state.listed) {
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
