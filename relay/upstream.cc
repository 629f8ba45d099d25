#include "relay/upstream.h"

#include <utility>

namespace fanmill::relay {

void Upstream::Learn(const pb::Envelope& message, const pb::ClusterState& state) {
  // The epochs of another cluster count from the start.
  if (std::exchange(cluster_, message.cluster()) != message.cluster()) targets_.clear();
  Note(Channel::kSignal, message.welcome().signal(), message.epoch());
  Note(Channel::kLease, state.ventilator().lease(), state.ventilator_epoch());
  Note(Channel::kIntake, state.ventilator().intake(), state.ventilator_epoch());
  Note(Channel::kResults, state.sink().results(), state.sink_epoch());
  Note(Channel::kFacts, state.sink().facts(), state.sink_epoch());
}

// States arrive on many connections, so an older one may follow a newer one.
void Upstream::Note(Channel channel, const std::string& endpoint, uint64_t epoch) {
  Target& target = targets_[channel];
  if (!endpoint.empty() && epoch >= target.epoch) target = {endpoint, epoch, cluster_};
}

Upstream::Step Upstream::Tick(Instant now) {
  if (now < ask_at_) return Step::kWait;
  ask_at_ = now + kRepeatEvery;
  const bool is_silent = now >= new_socket_at_;
  if (is_silent || new_socket_at_ == kNever) new_socket_at_ = now + kNewSocketAfter;
  return is_silent ? Step::kAskOnNewSocket : Step::kAsk;
}

void Upstream::OnAnswer(Instant now) {
  ask_at_ = now + kAskEvery;
  new_socket_at_ = kNever;
}

}  // namespace fanmill::relay
