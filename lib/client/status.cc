#include "lib/client/status.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/net/address.h"

namespace fanmill::client {
namespace {

// Why the worker cannot work with the ventilator or the sink; empty if no reason is known.
std::string Obstacle(const pb::CommandReply& status, const pb::Member& worker, pb::Role role,
                     const absl::StatusOr<Address>& address) {
  const std::string name(RoleName(role));
  const auto found = std::ranges::find(status.members(), role, &pb::Member::role);
  if (found == status.members().end()) {
    return absl::StrCat("there is no ", name, "; start one with fanmill-", name);
  }
  if (found->gone()) return absl::StrCat("no contact with the ", name);
  // Only the relay or the door has to reach the address.
  if (!worker.via().empty() || !worker.ticket().empty()) return "";
  if (!address.ok() || !IsLocal(*address) || found->host() == worker.host()) return "";
  return absl::StrCat("the ", name, " listens on ", address->ForPeople(),
                      ", which other machines cannot reach; restart it with --listen ADDRESS");
}

}  // namespace

Verdict BatchStatus::verdict() const {
  if (!ended()) return Verdict::kUnfinished;
  if (progress.halted().on_ok()) return Verdict::kSucceeded;
  if (progress.has_halted() && progress.has_gang()) return Verdict::kFailed;
  if (progress.has_halted() || is_cancelled()) return Verdict::kStopped;
  return has_failures() ? Verdict::kFailed : Verdict::kSucceeded;
}

std::vector<BatchStatus> BatchesOf(const pb::CommandReply& reply) {
  std::vector<BatchStatus> batches;
  std::map<uint32_t, pb::BatchPhase> phases;
  for (const pb::BatchState& state : reply.states()) phases[state.batch()] = state.phase();
  for (const pb::BatchProgress& progress : reply.batches()) {
    batches.push_back({progress, phases[progress.batch()]});
  }
  return batches;
}

// The run times of the newest tasks count most, and a declared time only until one has ended.
Duration CostOf(const pb::BatchProgress& batch) {
  const uint64_t declared = batch.tasks() == 0 ? 0 : batch.expected_us() / batch.tasks();
  const uint64_t cost = batch.cost_us() > 0 ? batch.cost_us() : declared;
  return Micros(static_cast<int64_t>(std::min<uint64_t>(cost, INT64_MAX)));
}

pb::WaitKind WaitKindOf(const pb::BatchProgress& batch) {
  return pb::WaitKind_IsValid(batch.wait_kind()) ? batch.wait_kind() : pb::WAIT_OTHER;
}

Problem WhyJoining(const pb::CommandReply& status, const pb::Member& member) {
  if (!IsJoiningWorker(member)) return {};
  const auto ventilator = ParseEndpoint(status.state().ventilator().lease());
  const auto sink = ParseEndpoint(status.state().sink().results());
  std::string why = Obstacle(status, member, pb::VENTILATOR, ventilator);
  if (why.empty()) why = Obstacle(status, member, pb::SINK, sink);
  if (!why.empty()) return {"server", why};
  if (!ventilator.ok() || !sink.ok()) return {};
  return {"connecting", absl::StrCat("connecting to the ventilator (", ventilator->ForPeople(),
                                     ") and the sink (", sink->ForPeople(), ")")};
}

bool WaitingReasons::IsNew(std::string reason) {
  std::erase_if(reason, [](char c) { return c >= '0' && c <= '9'; });
  if (reason.empty() || reason == previous_) return false;
  previous_ = std::move(reason);
  return true;
}

bool WaitingReasons::IsNew(const pb::BatchProgress& batch) {
  const pb::WaitKind kind = batch.wait_kind();
  if (kind == pb::WAIT_TURN || kind == pb::WAIT_EARLIER_BATCH || kind == pb::WAIT_LINK)
    return awaited_.insert(kind).second;
  return IsNew(batch.waiting());
}

}  // namespace fanmill::client
