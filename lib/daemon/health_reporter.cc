#include "lib/daemon/health_reporter.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill {

void HealthReporter::Start(Instant now, Outbox& outbox) {
  const size_t first = outbox.sent().size();
  WrappedNode::Start(now, outbox);
  Complete(now, first, outbox);
}

void HealthReporter::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  if (const auto* wire = std::get_if<Wire>(&message)) {
    const pb::HeartbeatReply& reply = wire->envelope->heartbeat_reply();
    if (wire->envelope->has_heartbeat_reply()) {
      OnCheckup(now, reply.checkup(), reply.peers());
      OnPrune(reply.prune());
    }
  } else if (const auto* bad = std::get_if<BadFrame>(&message)) {
    OnBadFrame(now, from.channel, *bad);
  } else if (std::holds_alternative<Signal>(message)) {
    deaf_ = false;
  }
  const size_t first = outbox.sent().size();
  WrappedNode::Handle(now, from, message, outbox);
  Complete(now, first, outbox);
}

void HealthReporter::Tick(Instant now, Outbox& outbox) {
  const size_t first = outbox.sent().size();
  WrappedNode::Tick(now, outbox);
  Complete(now, first, outbox);
}

// Only a reply makes a member deaf: it proves that the controller runs, and so sends signals.
void HealthReporter::OnCheckup(Instant now, uint64_t checkup,
                               const google::protobuf::RepeatedPtrField<std::string>& peers) {
  const uint64_t before = std::exchange(checkup_, checkup);
  if (checkup == 0) return;
  if (checkup != before) {
    source_.Begin(now);
    for (const std::string& endpoint : peers) source_.TryPeer(endpoint);
  }
  if (before == 0) {
    asked_ = now;
    deaf_.reset();
  } else if (!deaf_.has_value() && now >= asked_ + kDeafAfter) {
    deaf_ = true;
  }
}

void HealthReporter::OnPrune(uint64_t prune) {  // R277
  awaits_prune_ = prune != 0;
  if (awaits_prune_ && std::exchange(prune_, prune) != prune) source_.Prune();
}

void HealthReporter::OnBadFrame(Instant now, Channel channel, const BadFrame& bad) {
  pb::DroppedFrames frames;
  frames.set_channel(std::string(ChannelName(channel)));
  frames.set_reason(Printable(bad.reason, kNameBytesMax));
  frames.set_other_protocol(bad.protocol.has_value());
  frames.set_count(1);
  const auto same = std::ranges::find_if(dropped_, [&frames](const Dropped& each) {
    return each.frames.channel() == frames.channel() && each.frames.reason() == frames.reason();
  });
  if (same != dropped_.end()) {
    frames.set_count(same->frames.count() + 1);
    dropped_.erase(same);
  }
  dropped_.push_front({std::move(frames), now});
  if (dropped_.size() > kReasonsMax) dropped_.pop_back();
}

void HealthReporter::Complete(Instant now, size_t first, Outbox& outbox) {
  for (size_t i = first; i < outbox.sent().size(); ++i) {
    const Outgoing& sent = outbox.sent()[i];
    if (const auto* connect = std::get_if<Connect>(&sent.message)) {
      links_[connect->channel] = connect->endpoint;
    }
    if (sent.to.channel != Channel::kControl) continue;
    std::optional<pb::Envelope> completed = Completed(now, *std::get<Wire>(sent.message).envelope);
    if (!completed.has_value()) continue;
    std::vector<Outgoing> all = outbox.Take();
    all[i].message = Wire{std::make_shared<const pb::Envelope>(*std::move(completed)), {}};
    for (Outgoing& each : all) outbox.Send(each.to, std::move(each.message));
  }
}

// Returns nullopt if the message stays as it is.
std::optional<pb::Envelope> HealthReporter::Completed(Instant now, const pb::Envelope& envelope) {
  if (envelope.has_hello()) {
    pb::Envelope completed = envelope;
    completed.mutable_hello()->set_reports_health(true);
    return completed;
  }
  const uint64_t of_controller = envelope.command_reply().checkup();
  if (of_controller != 0) {
    OnCheckup(now, of_controller, {});
    deaf_ = false;  // it sends the signals
  } else if (!envelope.has_heartbeat() || checkup_ == 0) {
    return std::nullopt;
  }
  std::optional<std::string> report = Report(now);
  if (!report.has_value()) return std::nullopt;
  pb::Envelope completed = envelope;
  if (of_controller != 0) {
    completed.mutable_command_reply()->set_health(*std::move(report));
  } else {
    completed.mutable_heartbeat()->set_health(*std::move(report));
    completed.mutable_heartbeat()->set_checkup(checkup_);
  }
  return completed;
}

std::optional<std::string> HealthReporter::Report(Instant now) {
  std::optional<pb::Health> measured = source_.Result(now);
  if (!measured.has_value() || !deaf_.has_value()) return std::nullopt;
  pb::Health& health = *measured;
  if (awaits_prune_) {
    std::optional<pb::PrunedCache> cache = source_.Pruned();
    if (!cache.has_value()) return std::nullopt;
    *health.mutable_cache() = *std::move(cache);
  }
  health.set_deaf(*deaf_);
  for (const auto& [channel, endpoint] : links_) {
    pb::Link& link = *health.add_links();
    link.set_channel(std::string(ChannelName(channel)));
    link.set_endpoint(Printable(endpoint, kNameBytesMax));
  }
  for (const Dropped& dropped : dropped_) {
    pb::DroppedFrames& frames = *health.add_dropped();
    frames = dropped.frames;
    frames.set_age_us(static_cast<uint64_t>((now - dropped.newest).count()));
  }
  for (const auto& [name, count] : Counters()) {
    pb::Counter& counter = *health.add_counters();
    counter.set_name(name);
    counter.set_count(count);
  }
  // The controller would drop a heartbeat with a larger report.
  if (health.ByteSizeLong() > kHealthBytesMax) health.clear_counters();
  return health.SerializeAsString();
}

}  // namespace fanmill
