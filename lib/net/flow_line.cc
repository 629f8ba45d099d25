#include "lib/net/flow_line.h"

#include <utility>
#include <variant>

#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill {

FlowLine::FlowLine(Line line) : line_(std::move(line)), flows_(self_, RandomId()) {}

bool FlowLine::Send(uint64_t to, pb::Envelope envelope) {
  if (envelope.ByteSizeLong() > FrameBytesMax(channel())) return false;
  const Instant now = Now();
  self_ = {envelope.role(), envelope.epoch(), envelope.cluster()};
  if (envelope.takes_slices()) flows_.AddPeer(now, {channel(), to});
  outbox_.Send({channel(), to}, std::move(envelope));
  flows_.Divert(now, 0, outbox_);
  return Flush();
}

// A send may take the socket's news, so the marks go first.
std::optional<Received> FlowLine::Receive() {
  flows_.Tick(Now(), outbox_);
  Flush();
  return line_.Receive();
}

std::optional<Message> FlowLine::Join(PeerId from, Message frame) {
  const auto* const wire = std::get_if<Wire>(&frame);
  if (wire == nullptr) return frame;
  std::optional<Message> joined = flows_.Receive(Now(), from, *wire, outbox_);
  Flush();
  return joined;
}

bool FlowLine::HasUnsent(uint64_t to) const {
  const Outflow* const flow = flows_.FlowTo({channel(), to});
  return flow != nullptr && flow->HasUnsent();
}

bool FlowLine::HasUnconfirmed(uint64_t to) const {
  const Outflow* const flow = flows_.FlowTo({channel(), to});
  return flow != nullptr && flow->open() > 0;
}

bool FlowLine::Flush() {
  bool is_taken = true;
  for (const Outgoing& each : outbox_.Take()) {
    const Sent sent = line_.Send(each.to.id, Encode(each.message));
    if (sent == Sent::kUnreachable) flows_.ForgetPeer(each.to);
    is_taken = is_taken && sent == Sent::kTaken;
  }
  return is_taken;
}

}  // namespace fanmill
