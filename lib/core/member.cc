#include "lib/core/member.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/core/duration_text.h"
#include "lib/core/names.h"

namespace fanmill {
namespace {

// One refusal may have been meant for an earlier process behind the same address.
constexpr int kRefusalsBelieved = 2;
constexpr Duration kHeartbeatEveryMin = Millis(10);
constexpr Duration kHeartbeatEveryMax = Seconds(60);

// Each start and each end of a batch is news, and a heartbeat costs time for each running batch.
Duration NewsGap(const pb::ClusterState& state) {
  constexpr int64_t kFewBatches = 16;
  const int64_t started = std::ranges::count_if(
      state.batches(), [](const pb::BatchState& batch) { return batch.phase() != pb::FORMING; });
  return std::clamp(Micros(100) * (started - kFewBatches), Duration{0}, Millis(50));
}

}  // namespace

void Member::Start(Instant now, Outbox& outbox) {
  Connect(outbox);
  SayHello(now, outbox);
}

void Member::Connect(Outbox& outbox) const {
  outbox.Send(PeerId{Channel::kNet}, fanmill::Connect{Channel::kControl, options_.controller});
  Subscribe(outbox);
}

void Member::Subscribe(Outbox& outbox) const {
  if (signal_.empty()) return;
  std::vector<std::string> topics = options_.topics;
  if (options_.role == pb::WORKER) {
    topics.push_back(SignalPrefix(Signal::Topic::kWorker, number()));
  }
  outbox.Send(PeerId{Channel::kNet}, fanmill::Connect{Channel::kSignal, signal_, topics});
}

void Member::SayHello(Instant now, Outbox& outbox) {  // R10
  pb::Envelope envelope = NewEnvelope(identity_);
  envelope.set_cluster(0);  // the controller may be another one by now
  *envelope.mutable_hello() = options_.hello;
  outbox.Send(PeerId{Channel::kControl}, std::move(envelope));
  unanswered_ = std::min(unanswered_, now);
  due_ = now + options_.hello_every;
}

Member::Event Member::Handle(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  if (envelope.role() != pb::CONTROLLER) return Event::kNothing;
  if (!envelope.has_welcome() && !IsOurs(envelope.cluster())) return Event::kNothing;  // R3
  const Duration waited = now - std::min(now, std::exchange(unanswered_, kNever));
  switch (envelope.body_case()) {
    case pb::Envelope::kWelcome: {
      const Event event = OnWelcome(now, envelope.welcome(), outbox);
      // The handshake of the signal channel takes as long as that of this one. R18
      if (event == Event::kWelcomed)
        watch_.Excuse(std::max(Duration{0}, 2 * waited - options_.signal_patience));
      return event;
    }
    case pb::Envelope::kHeartbeatReply:
      return OnReply(now, envelope.heartbeat_reply(), outbox);
    case pb::Envelope::kRefused:
      if (joined_ || ++refusals_ < kRefusalsBelieved) return Event::kNothing;
      refused_ = envelope.refused().reason();
      return Event::kRefused;
    default:
      return Event::kNothing;
  }
}

Member::Event Member::OnWelcome(Instant now, const pb::Welcome& welcome, Outbox& outbox) {
  if (welcome.cluster() == 0) return Event::kNothing;
  if (joined_ && welcome.cluster() == identity_.cluster) return Event::kNothing;  // said twice
  joined_ = true;
  refusals_ = 0;
  identity_.cluster = welcome.cluster();
  if (welcome.number() != 0) options_.hello.set_number(welcome.number());  // R15
  BeatEvery(welcome.heartbeat_us());
  signal_ = welcome.signal();
  Subscribe(outbox);
  if (!signal_.empty()) watch_.Connected(now, options_.signal_patience);
  Take(welcome.state());
  due_ = now;
  return Event::kWelcomed;
}

void Member::BeatEvery(uint64_t wanted_us) {
  if (wanted_us == 0) return;
  heartbeat_every_ =
      std::clamp(Micros(static_cast<int64_t>(wanted_us)), kHeartbeatEveryMin, kHeartbeatEveryMax);
}

Member::Event Member::OnReply(Instant now, const pb::HeartbeatReply& reply, Outbox& outbox) {
  if (reply.unknown()) {  // R11
    joined_ = false;
    SayHello(now, outbox);
    return Event::kNothing;
  }
  if (sequence_ != 0 && reply.sequence() == sequence_)
    round_trip_ = std::min(now - sent_, round_trip_.value_or(Duration::max()));
  answered_ = std::max(answered_, reply.sequence());
  BeatEvery(reply.heartbeat_us());  // R19
  return reply.has_state() && Take(reply.state()) ? Event::kNewState : Event::kNothing;
}

bool Member::Take(const pb::ClusterState& state) {  // R12
  if (state.version() == state_.version()) return false;
  state_ = state;
  return true;
}

void Member::Tick(Instant now, Outbox& outbox, Fill fill) {
  if (!refused_.empty()) return;
  // libzmq may have given up on that socket for ever.
  if (now >= After(unanswered_, options_.lease)) {
    unanswered_ = due_ = now;
    Connect(outbox);
  }
  if (now < due_) return;
  if (!joined_) return SayHello(now, outbox);
  pb::Envelope envelope = NewEnvelope(identity_);
  pb::Heartbeat& heartbeat = *envelope.mutable_heartbeat();
  heartbeat.set_state_version(state_.version());
  heartbeat.set_sequence(++sequence_);
  heartbeat.set_unheard(watch_.Ask(now, sequence_, answered_));
  const Duration next = watch_.Every(now, heartbeat_every_);
  heartbeat.set_next_us(static_cast<uint64_t>(next.count()));
  AddCommits(now, heartbeat);
  fill(heartbeat);
  if (heartbeat.leaving() && farewell_ == 0) farewell_ = sequence_;
  outbox.Send(PeerId{Channel::kControl}, std::move(envelope));
  unanswered_ = std::min(unanswered_, now);
  sent_ = now;
  due_ = now + next;
  next_news_ = now + NewsGap(state_);
}

void Member::AddCommits(Instant now, pb::Heartbeat& heartbeat) {  // R272
  if (!options_.read_commits) return;
  const pb::SlowCommits before = std::exchange(journal_commits_, options_.read_commits(now));
  // If the process is stopped during a commit, the journal blames the disk.
  if (!std::exchange(has_paused_, false)) {
    commits_.set_count(commits_.count() + journal_commits_.count() - before.count());
    commits_.set_us(commits_.us() + journal_commits_.us() - before.us());
  }
  if (commits_.us() > 0) *heartbeat.mutable_commits() = commits_;
}

void Member::ReportCommits(Instant now) {
  if (options_.read_commits && options_.read_commits(now).us() > journal_commits_.us()) News(now);
}

std::string Member::TakeWarning() {  // R18
  if (!watch_.TakeDeaf()) return "";
  return "no message on the signal channel " + signal_ + " for " +
         FormatDuration(options_.signal_patience) + ", although the controller at " +
         options_.controller + " replies. This " + std::string(RoleName(options_.role)) +
         " keeps working, but it learns of a cancelled batch or a shutdown only with its next "
         "heartbeat, up to " +
         FormatDuration(heartbeat_every_) +
         " later. Check that this host can connect to that port, and that the controller's "
         "--advertise is an address that other hosts can reach";
}

Instant Member::NextDeadline() const {
  if (!refused_.empty()) return kNever;
  return std::min(due_, After(unanswered_, options_.lease));
}

}  // namespace fanmill
