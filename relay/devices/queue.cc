#include "relay/devices/queue.h"

#include <utility>

#include "lib/net/tcp.h"

namespace fanmill::relay {
namespace {

// A ROUTER does not report which peer has room again.
constexpr Duration kRetryReplyAfter = Millis(10);
constexpr int kSweepsGoneMax = 3;

}  // namespace

Queue::Queue(Site& site, Entrance entrance, Filter on_request, Filter on_reply)
    : site_(site),
      front_(site, std::move(entrance), [this] { PassRequests(); }),
      on_request_(std::move(on_request)),
      on_reply_(std::move(on_reply)) {}

void Queue::LeadTo(const std::string& endpoint) {
  if (std::exchange(endpoint_, endpoint) != endpoint) links_.clear();
}

// Drops a request if the outgoing queue is full, because its sender repeats it (R4).
void Queue::PassRequests() {
  while (std::optional<Received> request = front_.Receive()) {
    Frame& frame = request->frame;
    Link* const link = LinkFor(*request);
    if (link != nullptr && (!on_request_ || on_request_(link->peer, frame)))
      link->back->Send(frame);
  }
}

Queue::Link* Queue::LinkFor(const Received& request) {
  const uint64_t id = request.from.id;
  if (const auto found = links_.find(id); found != links_.end()) return &found->second;
  const int descriptor = SourceDescriptor(request);
  Link link{{id},
            descriptor,
            SocketInode(descriptor),
            End::Connect(site_, front_.channel(), endpoint_, [this, id] { PassReplies(id); })};
  return link.back == nullptr ? nullptr : &links_.emplace(id, std::move(link)).first->second;
}

void Queue::PassReplies(uint64_t id) {
  Link& link = links_.at(id);
  const auto next = [&]() -> std::optional<Frame> {
    if (link.held.has_value()) return std::exchange(link.held, std::nullopt);
    while (std::optional<Received> reply = link.back->Receive()) {
      Frame& frame = reply->frame;
      if (!on_reply_ || on_reply_(link.peer, frame)) return frame;
    }
    return std::nullopt;
  };
  while (std::optional<Frame> reply = next()) {
    const Sent sent = front_.Send(*reply, id);
    if (sent == Sent::kUnreachable) {  // the cluster's next message to it fails too (R51)
      links_.erase(id);
      return;
    }
    if (sent == Sent::kNoRoom) {
      link.held = std::move(reply);
      return link.back->WakeAfter(kRetryReplyAfter);
    }
  }
}

// A ROUTER does not report the end of a connection either, but libzmq closes its descriptor.
void Queue::Sweep() {
  for (auto& [id, link] : links_) {
    if (link.inode == 0 || SocketInode(link.descriptor) != link.inode) ++link.sweeps_gone;
  }
  std::erase_if(links_,
                [](const auto& entry) { return entry.second.sweeps_gone > kSweepsGoneMax; });
}

}  // namespace fanmill::relay
