#include "relay/devices/streamer.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "lib/core/failed_results.h"
#include "lib/core/wire.h"
#include "lib/os/clock.h"

namespace fanmill::relay {
namespace {

// After a protocol error, libzmq never connects a socket again. A slow link must not look like
// that.
constexpr Duration kStuckAfter = Seconds(120);
// A worker whose results do not arrive opens one connection after the other (R42). Each of them
// would keep its messages and its descriptor until they are read.
constexpr Duration kPauseAcceptingAfter = Seconds(1);

}  // namespace

Streamer::Streamer(Site& site, Entrance entrance, uint64_t lane)
    : site_(site), lane_(lane), front_(site, std::move(entrance), [this] { Pass(); }) {}

void Streamer::LeadTo(const Target& target) {
  if (target.endpoint.empty()) return;
  const bool is_new = std::exchange(target_, target) != target;
  const bool is_stuck = !is_new && Now() >= After(held_since_, kStuckAfter);
  if (is_stuck) {
    site_.warnings.Log(
        "stuck endpoint=" + target.endpoint,
        "the sink takes no results, so the workers keep them. To find the cause, run "
        "fanmill doctor on this machine");
    front_.Discard();
  }
  if (is_new || is_stuck || back_ == nullptr) Reconnect();
}

void Streamer::Reconnect() {
  back_.reset();  // first, because two sockets would share the chunks of a lane
  back_ = End::Connect(
      site_, front_.channel(), target_.endpoint, [this] { Pass(); }, lane_);
  HoldSince(kNever);
}

void Streamer::Pass() {
  if (back_ == nullptr) return HoldSince(std::min(held_since_, Now()));
  End& from = lane_ == 0 ? front_ : *back_;
  End& to = lane_ == 0 ? *back_ : front_;
  const std::optional<Frame> held = std::exchange(held_, std::nullopt);
  if (held.has_value() && !Push(to, *held)) return;
  while (const std::optional<Received> received = from.Receive()) {
    if (!Push(to, received->frame)) return;
  }
}

bool Streamer::Push(End& to, const Frame& frame) {
  const Sent sent = to.Send(frame);
  if (sent == Sent::kNoRoom) {
    held_ = frame;
    HoldSince(std::min(held_since_, Now()));
    return false;
  }
  HoldSince(kNever);
  if (sent != Sent::kTooLarge || lane_ != 0) return true;
  // The sink would fail these tasks. Dropped, they would run again without end (R117).
  const std::optional<Wire> failed =
      FailedResultsOf(frame, std::get<BadFrame>(Decode(Channel::kResults, frame)).reason);
  return !failed.has_value() || Push(to, Encode(*failed));
}

void Streamer::HoldSince(Instant since) {
  if (lane_ != 0) return;  // a lane holds its frames until its worker connects
  held_since_ = since;
  front_.PauseAccepting(After(since, kPauseAcceptingAfter));
}

}  // namespace fanmill::relay
