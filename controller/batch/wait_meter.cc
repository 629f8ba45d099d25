#include "controller/batch/wait_meter.h"

#include <algorithm>

namespace fanmill::control {
namespace {

// A heartbeat that is late by this time ends a silence.
constexpr Duration kSilentAfter = Millis(900);
// This is shorter, so that a pause which is too short for the report blames no member either.
constexpr Duration kDeafAfter = Millis(300);

bool RunsAt(const Batch& batch, Instant at) {
  return batch.started && !batch.end_recovered && !(batch.closed && batch.end <= at);
}

uint64_t Growth(uint64_t before, uint64_t after) { return after - std::min(before, after); }

}  // namespace

bool WaitMeter::Begin(Instant now, Instant down_since) {
  heard_ = down_since;
  deaf_until_ = now;
  for (const pb::Role role : {pb::VENTILATOR, pb::SINK}) {
    servers_[ServerIndex(role)].expected = now + heartbeat_every_;
  }
  for (auto& [incarnation, worker] : members_.workers()) worker.expected = worker.due;
  Advance(now);
  return OwnSilence(now).has_value();
}

void WaitMeter::Advance(Instant now) {
  if (now < After(heard_, heartbeat_every_ + kDeafAfter)) return;
  deaf_ += now - std::max(deaf_until_, heard_ + heartbeat_every_ / 2);
  deaf_until_ = now;
  if (const auto silence = OwnSilence(now))
    Charge(pb::CONTROLLER, &ServerSums::silent_us, *silence);
}

void WaitMeter::OnHeard(Instant now, Member& member, Duration next) {
  heard_ = now;
  const Instant expected = now - deaf_ + std::max(next, heartbeat_every_);
  if (member.role != pb::WORKER) {
    const Instant before = std::exchange(servers_[ServerIndex(member.role)].expected, expected);
    if (const auto silence = SilenceSince(now, before)) {
      Charge(member.role, &ServerSums::silent_us, *silence);
    }
    return;
  }
  const bool is_new = member.expected == kNever;
  const std::optional<Span> silence = SilenceOf(now, member);
  member.expected = expected;
  member.congested = congested_;
  if (!is_new && !silence.has_value()) return;
  for (auto& [id, batch] : batches_) {
    const auto served = batch.served.find(member.incarnation);
    if (served == batch.served.end()) continue;
    // After a long silence, only the batch remembers the worker.
    const Span span = silence.value_or(Span{std::min(served->second.attendance.away(), now), now});
    if (RunsAt(batch, span.from)) served->second.silent_us.Add(span, batch.start);
  }
}

void WaitMeter::OnServerHeartbeat(Instant now, const Member& server,
                                  const pb::Heartbeat& heartbeat) {
  Server& known = servers_[ServerIndex(server.role)];
  const bool is_first = std::exchange(known.epoch, server.incarnation) != server.incarnation;
  if (!is_first && now == known.reported) return;  // The next heartbeat repeats the sums.
  const Instant since = std::exchange(known.reported, now);
  const pb::SlowCommits before = std::exchange(known.commits, heartbeat.commits());
  if (is_first) return;
  if (heartbeat.sees_congestion()) congested_ += now - std::max(since, deaf_until_);
  const auto us = static_cast<double>(Growth(before.us(), known.commits.us()));
  const auto count = static_cast<double>(Growth(before.count(), known.commits.count()));
  if (us == 0) return;
  Charge(server.role, &ServerSums::commit_us, {since, now, us});
  Charge(server.role, &ServerSums::commits, {since, now, count});
}

void WaitMeter::AddServers(Instant now, const Batch& batch, Instant end,
                           pb::BatchReport& report) const {
  if (!batch.started) return;
  const uint64_t elapsed_us = report.summary().elapsed_us();
  for (const pb::Role role : kServerRoles) {
    const ServerSums& sums = batch.servers[ServerIndex(role)];
    pb::ServerWaits& waits = *report.add_servers();
    waits.set_role(role);
    if (role == pb::CONTROLLER) {
      waits.set_host(own_host_);
    } else if (const Member* member = role == pb::SINK ? members_.sink() : members_.ventilator()) {
      waits.set_host(member->hello.host());
    }
    SpanSum silent_us = sums.silent_us;
    const auto silence = SilenceSince(now, servers_[ServerIndex(role)].expected);
    if (silence.has_value() && RunsAt(batch, silence->from)) silent_us.Add(*silence, batch.start);
    waits.set_silent_us(std::min(silent_us.Until(end), elapsed_us));
    const uint64_t commits = sums.commits.Until(end);
    if (commits == 0 && sums.commit_us.Until(end) == 0) continue;
    waits.mutable_commits()->set_count(std::max<uint64_t>(commits, 1));
    waits.mutable_commits()->set_us(std::min(sums.commit_us.Until(end), elapsed_us));
  }
}

uint64_t WaitMeter::SilentUs(Instant now, const Batch& batch, Instant end, uint64_t worker) const {
  const Served& served = batch.served.at(worker);
  SpanSum silent_us = served.silent_us;
  const Member* member = members_.Find(pb::WORKER, worker);
  if (member != nullptr && member->live()) {
    if (const auto silence = SilenceOf(now, *member)) silent_us.Add(*silence, batch.start);
  }
  return silent_us.Until(std::min(end, served.attendance.away()));
}

// On average, a stop begins halfway between two heartbeats.
std::optional<Span> WaitMeter::OwnSilence(Instant now) const {
  if (now < After(heard_, heartbeat_every_ + kSilentAfter)) return std::nullopt;
  return Span{heard_ + heartbeat_every_ / 2, now};
}

std::optional<Span> WaitMeter::SilenceSince(Instant now, Instant expected) const {
  if (now < After(expected, deaf_ + kSilentAfter)) return std::nullopt;
  return Span{expected + deaf_ - heartbeat_every_ / 2, now};
}

// A full link excuses only a worker that it has also kept live. R254
std::optional<Span> WaitMeter::SilenceOf(Instant now, const Member& worker) const {
  const Duration excused = worker.gone ? Duration{0} : congested_ - worker.congested;
  return SilenceSince(now, After(worker.expected, excused));
}

void WaitMeter::Charge(pb::Role role, SpanSum ServerSums::*sum, const Span& span) {
  for (auto& [id, batch] : batches_) {
    if (RunsAt(batch, span.from)) (batch.servers[ServerIndex(role)].*sum).Add(span, batch.start);
  }
}

}  // namespace fanmill::control
