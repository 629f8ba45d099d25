#include "lib/core/flow/inflows.h"

#include <algorithm>

#include "lib/core/routes.h"
#include "lib/core/wire.h"

namespace fanmill {
namespace {

constexpr Duration kInflowKeptFor = Seconds(120);
constexpr Duration kTurnKeptFor = Seconds(5);
constexpr uint64_t kTrackBytesReckoned = 128;
// The windows of the waiting flows are still on their way, and may fill the limit so many times.
constexpr uint64_t kInflowOverdraft = 4;

}  // namespace

Inflows::Arrival Inflows::OnSlice(Instant now, PeerId from, const Wire& wire, bool is_busy) {
  const pb::Slice& slice = wire.envelope->slice();
  Flow& flow = Find(wire);
  flow.heard = now;
  pb::Credit& credit = flow.answer.credit;
  if (slice.sequence() <= credit.sequence()) return {};  // It comes from a replaced connection.
  flow.answer.to = from;
  flow.answer.sender = wire.envelope->epoch();
  credit.set_flow(slice.flow());
  credit.set_sequence(slice.sequence());
  Arrival arrival;
  const bool has_room = bytes_ < kInflowOverdraft * limits_.bytes ||
                        slice.bytes().size() == slice.size() || !MustWait(now, flow);
  if (slice.number() == credit.received() + 1 && has_room) {
    credit.set_received(slice.number());
    arrival.has_moved = true;
    arrival.joined = Join(flow, slice);
  }
  credit.set_wait(is_busy || MustWait(now, flow));
  arrival.answers.push_back(flow.answer);
  if (is_busy || !arrival.joined.has_value()) return arrival;
  for (Flow* const next : FlowsWithTurn(now)) {
    if (!next->answer.credit.wait()) continue;
    next->answer.credit.set_wait(false);
    arrival.answers.push_back(next->answer);
  }
  return arrival;
}

Inflows::Flow& Inflows::Find(const Wire& wire) {
  const Key key(wire.envelope->slice().flow(), wire.bearer == nullptr ? "" : wire.bearer->name);
  const auto [entry, is_new] = flows_.try_emplace(key);
  Flow& flow = entry->second;
  if (is_new) flow.age = ages_.insert(ages_.end(), key);
  ages_.splice(ages_.end(), ages_, flow.age);
  if (flows_.size() > limits_.flows) ForgetOldest();
  return flow;
}

std::optional<Frame> Inflows::Join(Flow& flow, const pb::Slice& slice) {
  std::string message = TakeUnfinished(flow, slice.track());
  if (slice.offset() == 0) message.clear();
  const bool fits = slice.size() > 0 && slice.offset() == message.size();
  if (fits) {
    if (bytes_ < limits_.bytes) message.reserve(slice.size());
    message += slice.bytes();
  }
  std::optional<Frame> joined;
  if (fits && message.size() < slice.size()) {
    bytes_ += kTrackBytesReckoned + message.size();
    flow.unfinished[slice.track()] = std::move(message);
  } else {
    if (fits) joined = Frame::Own(std::move(message));
    // The end of a message ends the flow's turn.
    if (flow.place.has_value()) line_.erase(*flow.place);
    flow.place.reset();
  }
  if (!flow.place.has_value() && !flow.unfinished.empty())
    flow.place = line_.insert(line_.end(), &flow);
  return joined;
}

std::string Inflows::TakeUnfinished(Flow& flow, uint64_t track) {
  auto entry = flow.unfinished.extract(track);
  if (entry.empty()) return "";
  bytes_ -= kTrackBytesReckoned + entry.mapped().size();
  return std::move(entry.mapped());
}

// A silent flow loses its place, and joins the line again with its next slice.
std::vector<Inflows::Flow*> Inflows::FlowsWithTurn(Instant now) {
  std::vector<Flow*> first;
  for (auto at = line_.begin(); at != line_.end() && first.size() < limits_.turns;) {
    if (now < (*at)->heard + kTurnKeptFor) {
      first.push_back(*at++);
    } else {
      (*at)->place.reset();
      at = line_.erase(at);
    }
  }
  return first;
}

bool Inflows::MustWait(Instant now, const Flow& flow) {
  if (bytes_ <= limits_.bytes) return false;
  const std::vector<Flow*> first = FlowsWithTurn(now);
  return first.size() == limits_.turns && std::ranges::count(first, &flow) == 0;
}

void Inflows::Tick(Instant now) {
  while (!ages_.empty() && now > flows_.at(ages_.front()).heard + kInflowKeptFor) ForgetOldest();
}

void Inflows::ForgetOldest() {
  Flow& flow = flows_.at(ages_.front());
  while (!flow.unfinished.empty()) TakeUnfinished(flow, flow.unfinished.begin()->first);
  if (flow.place.has_value()) line_.erase(*flow.place);
  flows_.erase(ages_.front());
  ages_.pop_front();
}

Message DecodeJoined(Channel channel, const Wire& slice, Frame joined) {
  Message message = Decode(channel, std::move(joined));
  auto* const wire = std::get_if<Wire>(&message);
  if (wire == nullptr) return message;
  if (wire->envelope->has_slice() || wire->envelope->has_credit())
    return BadFrame{"flow inside a flow"};
  const uint64_t cluster = wire->envelope->cluster();
  if (cluster != 0 && cluster != slice.envelope->cluster())
    return BadFrame{"slices of another cluster"};
  if (slice.bearer != nullptr && !MaySend(slice.bearer->role, *wire->envelope)) {
    return BadFrame{"forbidden message in slices"};
  }
  wire->bearer = slice.bearer;
  return message;
}

}  // namespace fanmill
