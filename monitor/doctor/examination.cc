#include "monitor/doctor/examination.h"

#include <algorithm>
#include <utility>

#include "lib/core/padding.h"

namespace fanmill::doctor {
namespace {

constexpr Duration kAskEveryMin = Millis(15);
constexpr Duration kAskEveryMax = Millis(250);

// Returns the workers whose number, name or host is `word`, and all that share a name with them.
std::set<uint64_t> WorkersCalled(const pb::CommandReply& status, const std::string& word) {
  std::set<std::string> names;
  for (const pb::Member& member : status.members()) {
    const bool is_called = word.empty() || word == std::to_string(member.number()) ||
                           word == member.name() || word == member.host();
    if (member.role() == pb::WORKER && !member.left() && is_called) names.insert(member.name());
  }
  std::set<uint64_t> workers;
  for (const pb::Member& member : status.members()) {
    if (member.role() == pb::WORKER && names.contains(member.name()))
      workers.insert(member.incarnation());
  }
  return workers;
}

}  // namespace

void Examination::Start(Instant now, Outbox& outbox) {
  began_ = ask_at_ = now;
  if (!options_.may_visit) evidence_.visit = VisitStage::kForbidden;
  give_up_ = After(now, options_.patience);
  LeadTo(Channel::kControl, options_.controller, outbox);
}

void Examination::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  if (std::holds_alternative<Signal>(message)) evidence_.signal_heard = true;
  const auto* const wire = std::get_if<Wire>(&message);
  if (wire == nullptr) return;
  const pb::Envelope& envelope = *wire->envelope;
  if (from.channel == Channel::kControl) {
    OnControl(now, envelope, outbox);
  } else if (envelope.cluster() != self_.cluster) {
    return;  // R3
  } else if (envelope.has_probe_reply()) {
    OnProbeReply(now, envelope.probe_reply());
  } else if (envelope.has_read_reply()) {
    evidence_.sink_replied = true;
  } else {
    visit_.Handle(envelope, outbox);
  }
  done_ = done_ || !evidence_.refusal.empty() || IsComplete();
}

void Examination::OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  if (envelope.has_refused()) {
    evidence_.refusal = envelope.refused().reason();
  } else if (envelope.has_welcome()) {
    evidence_.signal = envelope.welcome().signal();
    LeadTo(Channel::kSignal, evidence_.signal, outbox);
  } else if (envelope.command_reply().done()) {
    // Another doctor makes the controller measure its host again.
    if (envelope.command_reply().health().empty() && !evidence_.status.health().empty()) return;
    if (!evidence_.status.done())
      workers_ = WorkersCalled(envelope.command_reply(), options_.worker);
    const auto asked_us = static_cast<int64_t>(envelope.command_reply().request() & INT64_MAX);
    self_.cluster = envelope.cluster();
    evidence_.status = envelope.command_reply();
    evidence_.status_asked = began_ + std::min(Micros(asked_us), now - began_);
    evidence_.status_arrived = now;
    OnStatus(outbox);
  }
}

// The id of a large measurement is the complement of the small one's.
void Examination::OnProbeReply(Instant now, const pb::ProbeReply& reply) {
  const uint64_t incarnation = reply.doctor() ^ options_.id;
  if (std::ranges::count(probed_, incarnation) > 0) {
    evidence_.probes[incarnation] = reply;
    if (reply.lane_us() != 0 || reply.ring_us() != 0) {
      evidence_.large_probes.try_emplace(incarnation, LargeProbe{{}, now});
    }
  } else if (const auto large = evidence_.large_probes.find(~incarnation);
             large != evidence_.large_probes.end()) {
    large->second.times = reply;
    large->second.waited = now - large->second.began;
  }
}

void Examination::OnStatus(Outbox& outbox) {
  const pb::ClusterState& state = evidence_.status.state();
  if (IsLive(pb::VENTILATOR)) {
    LeadTo(Channel::kIntake, state.ventilator().intake(), outbox);
    LeadTo(Channel::kLease, state.ventilator().lease(), outbox);
  }
  if (IsLive(pb::SINK)) {
    LeadTo(Channel::kFacts, state.sink().facts(), outbox);
    LeadTo(Channel::kResults, state.sink().results(), outbox);
  }
  ChooseWorkers();
}

void Examination::ChooseWorkers() {
  auto& members = *evidence_.status.mutable_members();
  const auto is_other = [this](const pb::Member& member) {
    return member.role() == pb::WORKER && !workers_.contains(member.incarnation());
  };
  members.erase(std::remove_if(members.begin(), members.end(), is_other), members.end());
  probed_ = {0};
  for (const bool ready : {false, true}) {
    for (const pb::Member& member : members) {
      const bool is_wanted =
          member.role() == pb::WORKER && !member.gone() && member.ready() == ready;
      if (is_wanted && probed_.size() <= kWorkersProbedMax) probed_.push_back(member.incarnation());
    }
  }
  std::erase_if(evidence_.probes,
                [this](const auto& each) { return std::ranges::count(probed_, each.first) == 0; });
}

void Examination::LeadTo(Channel channel, const std::string& endpoint, Outbox& outbox) {
  if (std::exchange(endpoints_[channel], endpoint) == endpoint) return;
  Connect connect{channel, endpoint};
  if (channel == Channel::kSignal) connect.prefixes = {SignalPrefix(Signal::Topic::kAll, 0)};
  outbox.Send(PeerId{Channel::kNet}, std::move(connect));
}

void Examination::Tick(Instant now, Outbox& outbox) {
  done_ = done_ || now >= give_up_;
  if (done_ || now < ask_at_) return;
  ask_at_ = now + std::clamp((now - began_) / 4, kAskEveryMin, kAskEveryMax);
  AskController(now, outbox);
  AskVentilatorAndSink(outbox);
}

void Examination::AskController(Instant now, Outbox& outbox) {
  pb::Envelope envelope = NewEnvelope({pb::CLIENT, options_.id, 0});
  if (evidence_.signal.empty()) {
    envelope.mutable_hello();
    outbox.Send(PeerId{Channel::kControl}, envelope);
  }
  pb::Command& command = *envelope.mutable_command();
  command.set_verb(pb::Command::STATUS);
  command.set_doctor(options_.id);
  command.set_brief(true);
  command.set_request(static_cast<uint64_t>((now - began_).count()));  // gives the round trip
  outbox.Send(PeerId{Channel::kControl}, std::move(envelope));
}

void Examination::AskVentilatorAndSink(Outbox& outbox) {
  if (IsLive(pb::SINK) && !evidence_.sink_replied) {
    pb::Envelope envelope = NewEnvelope(self_);
    envelope.mutable_read_request();  // of batch 0: the reply is an error, and changes nothing
    outbox.Send(PeerId{Channel::kFacts}, std::move(envelope));
  }
  if (!IsLive(pb::VENTILATOR)) return;
  const auto request = [&](uint64_t incarnation, bool is_large) {
    pb::Envelope envelope = NewEnvelope(self_);
    pb::ProbeRequest& probe = *envelope.mutable_probe_request();
    probe.set_doctor(options_.id ^ (is_large ? ~incarnation : incarnation));
    probe.set_incarnation(incarnation);
    if (is_large) Pad(probe, kPaddedBytesMin);
    outbox.Send(PeerId{Channel::kIntake}, std::move(envelope));
  };
  for (const uint64_t incarnation : probed_) {
    if (!IsMeasured(incarnation)) request(incarnation, false);
    if (AwaitsLargeProbe(incarnation)) request(incarnation, true);
  }
  if (IsLive(pb::SINK) && !evidence_.AreLanesFull()) visit_.Ask(self_.cluster, outbox);
}

bool Examination::IsLive(pb::Role role) const {
  const pb::Member* const member = evidence_.Find(role);
  return member != nullptr && !member->gone();
}

bool Examination::IsMeasured(uint64_t incarnation) const {
  if (!IsLive(pb::SINK)) return evidence_.probes.contains(incarnation);
  const pb::ProbeReply& probe = evidence_.ProbeOf(incarnation);
  return incarnation == 0 ? probe.sink_us() != 0 : probe.lease_us() != 0 && probe.ring_us() != 0;
}

bool Examination::AwaitsLargeProbe(uint64_t incarnation) const {
  const auto large = evidence_.large_probes.find(incarnation);
  return IsLive(pb::SINK) && large != evidence_.large_probes.end() &&
         large->second.times.ring_us() == 0;
}

bool Examination::IsComplete() const {
  const pb::CommandReply& status = evidence_.status;
  if (!status.done()) return false;
  if (status.checkup() == 0 || status.wish() != pb::RUN) return true;  // nothing more will come
  const auto owes = [](const pb::Member& member) { return !member.gone() && OwesHealth(member); };
  if (status.health().empty() || !evidence_.signal_heard ||
      std::ranges::any_of(status.members(), owes)) {
    return false;
  }
  if (IsLive(pb::SINK) && !evidence_.sink_replied) return false;
  if (!IsLive(pb::VENTILATOR)) return true;
  const bool is_visit_over =
      evidence_.IsVisitOver() || !IsLive(pb::SINK) || evidence_.AreLanesFull();
  return is_visit_over && std::ranges::all_of(probed_, [this](uint64_t each) {
           return IsMeasured(each) && !AwaitsLargeProbe(each);
         });
}

}  // namespace fanmill::doctor
