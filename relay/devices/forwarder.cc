#include "relay/devices/forwarder.h"

#include <utility>

#include "lib/core/limits.h"

namespace fanmill::relay {

Forwarder::Forwarder(Site& site, Entrance entrance)
    : site_(site), front_(site, std::move(entrance), [this] { PassSubscriptions(); }) {}

void Forwarder::LeadTo(const Target& target) {
  if (std::exchange(target_, target) == target && back_ != nullptr) return;
  back_ = End::Connect(site_, Channel::kSignal, target.endpoint, [this] { PassSignals(); });
  if (back_ == nullptr) return;
  for (const std::string& topic : topics_) back_->Send(Frame::Own('\1' + topic));
}

// An XPUB reports the first subscription to a topic as "\1TOPIC", and the end of the last one as
// "\0TOPIC".
void Forwarder::PassSubscriptions() {
  while (const std::optional<Received> received = front_.Receive()) {
    const Frame& frame = received->frame;
    if (frame.bytes.empty() || frame.bytes.size() > kSignalFrameBytesMax) continue;
    const std::string topic(frame.bytes.substr(1));
    const bool is_news = frame.bytes[0] == '\1'
                             ? topics_.insert(topic).second
                             : frame.bytes[0] == '\0' && topics_.erase(topic) > 0;
    if (is_news && back_ != nullptr) back_->Send(frame);
  }
}

void Forwarder::PassSignals() {
  while (const std::optional<Received> signal = back_->Receive()) front_.Send(signal->frame);
}

}  // namespace fanmill::relay
