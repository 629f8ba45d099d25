#include "relay/devices/end.h"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

#include "lib/core/describe.h"
#include "lib/core/wire.h"
#include "lib/os/clock.h"

namespace fanmill::relay {
namespace {

constexpr int kMessagesInARowMax = 64;

const char* DeviceOf(Channel channel) {
  if (channel == Channel::kSignal) return "forwarder";
  return channel == Channel::kResults || channel == Channel::kLane ? "streamer" : "queue";
}

std::string DescribeFrame(Channel channel, const Frame& frame) {
  if (channel == Channel::kSignal) {
    if (frame.bytes.starts_with('\1')) return "subscribe " + Quoted(frame.bytes.substr(1));
    if (frame.bytes.starts_with('\0')) return "unsubscribe " + Quoted(frame.bytes.substr(1));
  }
  return Describe(Decode(channel, frame));
}

}  // namespace

End::End(Site& site, Entrance entrance, std::function<void()> on_event)
    : site_(site),
      line_(std::move(entrance.line)),
      port_(std::move(entrance.port)),
      watch_(site.poller, line_.event_fd(), [this, call = std::move(on_event)](uint32_t events) {
        if (events != 0) line_.Touch();  // otherwise the descriptor of a held socket stays readable
        call();
      }) {
  if (!line_.bound()) --site_.back_ends_left;
  WakeAfter(Duration{0});
}

End::~End() {
  if (!line_.bound()) ++site_.back_ends_left;
}

std::unique_ptr<End> End::Connect(Site& site, Channel channel, const std::string& endpoint,
                                  std::function<void()> on_event, uint64_t lane) {
  if (endpoint.empty()) return nullptr;
  if (site.back_ends_left == 0) {
    site.warnings.Log("not_connected", "too many connections to the cluster; raise ulimit -n");
    return nullptr;
  }
  const absl::StatusOr<Address> address = ParseEndpoint(endpoint);
  auto socket = address.ok() ? site.sockets.Connect(channel, *address, {}, lane) : address.status();
  if (!socket.ok()) {
    site.warnings.Log(fmt::format("not_connected channel={}", ChannelName(channel)),
                      std::string(socket.status().message()));
    return nullptr;
  }
  Entrance back{Line(channel, false, *std::move(socket)), nullptr};
  return std::make_unique<End>(site, std::move(back), std::move(on_event));
}

std::optional<Received> End::Receive() {
  while (++received_in_a_row_ <= kMessagesInARowMax) {
    std::optional<Received> received = line_.Receive();
    if (!received.has_value()) break;
    if (received->bad.empty()) {
      Trace(Direction::kIn, received->frame);
      return received;
    }
    site_.warnings.Log(fmt::format("bad_frame channel={}", ChannelName(channel())), received->bad);
  }
  if (std::exchange(received_in_a_row_, 0) > kMessagesInARowMax) WakeAfter(Duration{0});
  return std::nullopt;
}

Sent End::Send(const Frame& frame, uint64_t to) {
  const Sent sent = line_.Send(to, frame);
  if (line_.receives()) WakeAfter(Duration{0});  // a send may use up the event of a new message
  if (sent == Sent::kTaken) Trace(Direction::kOut, frame);
  if (sent == Sent::kTooLarge) {
    site_.warnings.Log(fmt::format("bad_frame channel={}", ChannelName(channel())),
                       fmt::format("frame above {} bytes", FrameBytesMax(channel())));
  }
  return sent;
}

void End::Discard() {
  while (line_.Receive().has_value()) continue;
}

void End::WakeAfter(Duration delay) { watch_.CallAt(Now() + delay); }

void End::Trace(Direction direction, const Frame& frame) const {
  if (!site_.trace_messages) return;
  const bool out = direction == Direction::kOut;
  const std::string_view own = SocketTypeName(line_.type());
  const std::string_view other = SocketTypeName(SocketType(channel(), !line_.bound()));
  const std::string line =
      fmt::format("{:<18} {:<9} {:<14} {:<8} {} {}\n", "fanmill-relay", DeviceOf(channel()),
                  fmt::format("{}->{}", out ? own : other, out ? other : own),
                  ChannelName(channel()), out ? "->" : "<-", DescribeFrame(channel(), frame));
  std::fputs(line.c_str(), stderr);
}

}  // namespace fanmill::relay
