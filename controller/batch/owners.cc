#include "controller/batch/owners.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "lib/core/access.h"

namespace fanmill::control {
namespace {

std::string OwnerOfBatch(const ControllerState& state, uint32_t id) {
  if (const Batch* live = state.Find(id)) return live->progress.owner();
  const Reports::Ended* ended = state.reports.Find(id);
  return ended != nullptr ? ended->report.owner() : state.history.OwnerOf(id);
}

}  // namespace

std::optional<std::string> WhyForbidden(const ControllerState& state, const Wire& wire) {
  const pb::Command& command = wire.envelope->command();
  if (command.prunes_caches() && IsPerson(wire))  // R277
    return "a ticket cannot free the hosts' caches; ask the cluster's administrator";
  const bool changes = command.verb() == pb::Command::START ||
                       command.verb() == pb::Command::CANCEL || command.has_submitter();
  if (!changes || !IsPerson(wire)) return "";
  const uint32_t id = command.batch();
  const Batch* live = state.Find(id);
  if (live == nullptr && !state.reports.HasEnded(id)) return "";  // The command itself fails.
  const std::string owner = OwnerOfBatch(state, id);
  // The rows of an older controller lack the owner.
  const bool is_unreported = live != nullptr && !live->listed && live->unlisted == kNever;
  if (!owner.empty() || !is_unreported) return WhyNotOwner(wire, id, owner);
  const Member* ventilator = state.members.ventilator();
  if (ventilator != nullptr && ventilator->live()) return std::nullopt;
  return absl::StrCat("the controller does not know the owner of batch ", id,
                      ", because no ventilator has reported yet; try again when one runs");
}

void WithholdReportedTexts(const ControllerState& state, const Wire& wire,
                           pb::CommandReply& reply) {
  if (!IsPerson(wire)) return;
  for (pb::BatchProgress& batch : *reply.mutable_batches()) {
    if (batch.owner() == wire.bearer->name) continue;
    const std::string stall = state.members.StallText(batch.batch());
    if (const size_t at = batch.waiting().find(stall); !stall.empty() && at != std::string::npos)
      batch.mutable_waiting()->replace(at, stall.size(), "a host is waiting for an object store");
    for (std::string& text : *batch.mutable_set_aside()) {  // "HOST: CAUSE; EFFECT"
      const bool is_cut = text.ends_with("...");
      const size_t cause = text.find(": "), effect = is_cut ? text.size() : text.rfind("; ");
      if (cause < effect && effect != std::string::npos)
        text.replace(cause, effect - cause, ": cannot run the tasks");
    }
  }
}

std::string SenderText(const Wire& wire) {
  const std::string sender = SenderOf(wire);
  return sender.empty() ? "a client without a name" : sender;
}

void NameOwners(const ControllerState& state, const pb::Ranges& batches,
                pb::HeartbeatReply& reply) {
  constexpr int kNamedMax = 1000;
  if (!state.view.knows_all_batches()) return;  // The sink would take a missing name as final.
  RangeSet rest;
  RangeSet::Unpack(batches, UINT32_MAX, &rest);
  std::map<std::string, RangeSet> by_owner;
  for (int count = 0; count < kNamedMax && !rest.empty(); ++count) {
    const auto id = static_cast<uint32_t>(rest.TakeRun(1).first);
    by_owner[OwnerOfBatch(state, id)].Add(id);
  }
  for (const auto& [owner, owned] : by_owner) {
    pb::NamedBatches& named = *reply.add_owners();
    named.set_name(owner);
    *named.mutable_batches() = owned.Pack();
  }
}

}  // namespace fanmill::control
