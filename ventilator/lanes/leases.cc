#include "ventilator/lanes/leases.h"

#include <algorithm>
#include <set>
#include <string>

#include "absl/types/span.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"

namespace fanmill::ventilator {
namespace {

constexpr size_t kCauseBytesMax = 64;
constexpr size_t kManyLanes = 4;                     // R52
constexpr size_t kManyVanishPercent = 30;            // R52
constexpr Duration kQuietPingGapMin = Millis(5);     // between the pings of two quiet lanes
constexpr Duration kOverdueCheckEvery = Seconds(1);  // R150
constexpr int64_t kQuietParts = 4;  // until it is asked again: this part of how long it was quiet

}  // namespace

Duration Leases::PingQuiet() const {
  return std::clamp(kQuietPingGapMin * static_cast<int64_t>(lanes_.all().size()),
                    mill_.options.ping_quiet, mill_.options.ping_quiet_max);
}

// Whoever has had no news for long will hardly have some in the next moment.
Duration Leases::PingEvery(Instant now, const Lane& lane) const {
  if (lane.unreachable != kNever || lane.spool_full) return lanes_.PingBusy();
  if (lane.chunks.empty()) return 2 * PingQuiet();
  return std::clamp((now - lane.changed) / kQuietParts, lanes_.PingBusy(), PingQuiet());
}

pb::Envelope Leases::Reply(const Lane& lane) const {
  pb::Envelope envelope = BeginReply(lane);
  AddCauses(lane, *envelope.mutable_lease_reply());
  return envelope;
}

pb::Envelope Leases::BeginReply(const Lane& lane) const {
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::LeaseReply& reply = *envelope.mutable_lease_reply();
  reply.set_durable_through(lane.DurableThrough());
  reply.set_ready(lane.ready);
  reply.set_pause(lane.pause);
  AddCancelled(lane, reply);
  for (const BatchWindows::Window& window : lane.windows.all()) {
    if (window.shares->batch->IsPrepared()) reply.add_prepared(window.batch);  // R285
  }
  reply.set_state_version(mill_.member.state().version());
  return envelope;
}

void Leases::AddCauses(const Lane& lane, pb::LeaseReply& reply) const {
  if (!mill_.yielding.empty()) *reply.mutable_yielding() = mill_.yielding.Pack();  // R231
  if (!still_.dry.empty()) *reply.mutable_dry() = still_.dry.Pack();
  if (!still_.backing_off.empty()) *reply.mutable_backing_off() = still_.backing_off.Pack();
  if (!mill_.stopped.empty()) *reply.mutable_paused() = mill_.stopped.Pack();  // R155
  RangeSet halted;
  for (const auto& [begin, end] : mill_.stopped.ranges()) {
    for (auto at = mill_.ActiveFrom(static_cast<uint32_t>(begin));
         at != mill_.active.end() && at->first < end; ++at) {
      if (at->second->life.halted()) halted.Add(at->first);
    }
  }
  if (!halted.empty()) *reply.mutable_halted() = halted.Pack();  // R156
  const auto add = [&reply](pb::IdleCause::Kind kind, absl::Span<const uint64_t> steps,
                            const std::string& scarce) {  // R171
    pb::IdleCause& cause = *reply.add_idle();
    cause.set_kind(kind);
    cause.mutable_batches()->mutable_step()->Add(steps.begin(), steps.end());
    if (!scarce.empty()) cause.set_scarce(scarce);
  };
  if (!still_.limited.empty()) add(pb::IdleCause::LIMITED, still_.limited.Pack().step(), "");
  if (!still_.blocked.empty()) add(pb::IdleCause::BLOCKED, still_.blocked.Pack().step(), "");
  for (const auto& [scarce, steps] : lane.packed_causes) {
    add(scarce.empty() ? pb::IdleCause::RESERVED : pb::IdleCause::UNFIT, steps, scarce);
  }
}

void Leases::AddCancelled(const Lane& lane, pb::LeaseReply& reply) const {  // R154
  const auto has_cancels = [](const BatchWindows::Window& window) {
    return !window.shares->batch->states.cancels().empty();
  };
  if (std::ranges::none_of(lane.windows.all(), has_cancels)) return;
  for (const auto& [id, chunk] : lane.chunks) {
    const Batch* batch = mill_.Find(chunk.batch);
    if (batch == nullptr || batch->states.cancels().empty()) continue;
    if (chunk.finished && !batch->spec.has_files()) continue;  // Uploads outlast their tasks. R183
    RangeSet indexes = chunk.IndexesOf(batch->states.cancels().tasks());
    // The worker may still hold a task that the ventilator has taken from the chunk. R148
    if (batch->copies.stage() == Copies::Stage::kNone) indexes = Subtract(indexes, chunk.gone);
    if (indexes.empty()) continue;
    pb::CancelledTasks& cancelled = *reply.add_cancelled();
    cancelled.set_chunk(id);
    *cancelled.mutable_indexes() = indexes.Pack();
  }
}

void Leases::Ping(Instant now, Lane& lane, Outbox& outbox) {
  pb::Envelope envelope = Reply(lane);
  envelope.mutable_lease_reply()->set_ask(true);
  envelope.mutable_lease_reply()->set_sequence(++lane.asks);
  lane.delay.OnAsk(now, lane.asks);
  const Duration every = std::max(PingEvery(now, lane), lane.ping_gap);
  const Duration delay = lanes_.congestion().Patience(now);  // R254
  envelope.mutable_lease_reply()->set_next_us(static_cast<uint64_t>((every + delay).count()));
  outbox.Send(lane.lease, std::move(envelope));
  lane.asked = std::min(lane.asked, now);
  const bool in_no_hurry = every >= mill_.options.ping_quiet;
  lane.ping_due = in_no_hurry ? Together(now + every, every / 8) : now + every;
}

void Leases::Probe(Instant now, Lane& lane, Outbox& outbox) {  // R23
  pb::Envelope envelope = mill_.NewEnvelope();
  envelope.mutable_probe()->set_lane(lane.token);
  envelope.mutable_probe()->set_nonce(lane.nonce);
  outbox.Send(PeerId{Channel::kLane, lane.token}, std::move(envelope));
  lane.probe_due = now + lane.probe_wait;
  lane.probe_wait = std::min(lane.probe_wait * 2, mill_.options.probe_every);
}

uint64_t Leases::AskNow(Instant now, Lane& lane, Outbox& outbox) {
  Ping(now, lane, outbox);
  lanes_.Wake(lane, lanes_.DeadlineOf(lane));
  return lane.asks;
}

void Leases::NotifyAll(Outbox& outbox) const {
  for (const auto& [token, lane] : lanes_.all()) {
    if (lane.ready) outbox.Send(lane.lease, Reply(lane));
  }
}

void Leases::Recall(const Lane& lane, uint32_t batch, uint64_t tasks, Outbox& outbox) const {
  pb::Envelope envelope = mill_.NewEnvelope();
  envelope.mutable_recall()->set_batch(batch);
  envelope.mutable_recall()->set_tasks(tasks);
  outbox.Send(lane.lease, std::move(envelope));
}

void Leases::OnUndeliverable(Instant now, const Undeliverable& failed) {
  if (failed.to.channel == Channel::kLane) {
    Lane* lane = lanes_.ByToken(failed.to.id);
    if (lane == nullptr || !lane->ready) return;  // its probe: repeated anyway
    mill_.Count("lane_full");
    // Congestion also ends connections. The flow repeats its slices on the next one. R254
    if (lanes_.congestion().IsRecent(now) &&
        now < After(lane->flow->stalled_since(), kDeadPathLeases * mill_.options.lease))
      return;
    // A flow also sends marks, and their refusal says nothing about an older chunk. R218
    for (auto& [id, chunk] : lane->chunks) {
      if (now < chunk.sent + mill_.options.unreachable_after) chunk.doubted = true;
    }
    return lanes_.Doubt(now, *lane);
  }
  Lane* lane = lanes_.ByPeer(failed.to);
  if (failed.to.channel != Channel::kLease || !failed.unreachable || lane == nullptr) return;
  lane->unreachable = std::min(lane->unreachable, now);
  lane->ping_due = std::min(lane->ping_due, now + mill_.options.ping_busy);
  lanes_.Wake(*lane, lanes_.DeadlineOf(*lane));
}

void Leases::OnDeath(Instant now, uint64_t incarnation, const pb::DeathReport& report,
                     Outbox& outbox) {
  Lane* lane = lanes_.ByIncarnation(incarnation);
  if (lane == nullptr) return mill_.Count("stray_death");
  mill_.Count("R53");
  lane->death =
      report.cause().empty() ? "unknown cause" : Printable(report.cause(), kCauseBytesMax);
  mill_.notices.push_back("worker " + Printable(lane->name, 64) + " on " +
                          Printable(lane->host, 64) + " died (" + lane->death +
                          "); its unfinished tasks are rescheduled");
  lanes_.Close(
      now, lane->token,
      [&report](const Chunk& chunk, uint64_t index) {
        for (const pb::StartedAttempt& started : report.started()) {
          if (started.chunk() == chunk.id && started.task() == chunk.tasks[index])
            return Loss::kBlamed;
        }
        return Loss::kLost;
      },
      outbox);
}

void Leases::Tick(Instant now, Outbox& outbox) {
  const std::vector<uint64_t> due = lanes_.TakeDue(now);
  LeaseTick(now, due, outbox);
  lanes_.losses().Tick(now);
  for (const uint64_t token : due) {
    Lane* lane = lanes_.ByToken(token);
    if (lane == nullptr) continue;  // its lease has ended
    lanes_.SendMore(now, *lane, outbox);
    if (now >= lane->ping_due) Ping(now, *lane, outbox);
    if (!lane->endpoint.empty() && now >= lane->probe_due) Probe(now, *lane, outbox);
    lanes_.Wake(*lane, lanes_.DeadlineOf(*lane));
  }
}

void Leases::LeaseTick(Instant now, const std::vector<uint64_t>& due, Outbox& outbox) {
  std::vector<uint64_t> silent;
  for (const uint64_t token : due) {
    Lane& lane = *lanes_.ByToken(token);
    if (const Duration patience = lanes_.congestion().Patience(now);
        patience > Duration{0}) {  // R254
      // The grace grows in steps, so that it ends soon after the congestion.
      if (now >= lane.LeaseEnd(mill_.options.lease) && !HasSuccessor(lane))
        lane.grace = std::max(lane.grace, std::min(patience, now - lane.asked));
      if (lane.unreachable != kNever) lane.unreachable = now;
    }
    if (now >= lane.LeaseEnd(mill_.options.lease)) silent.push_back(token);
    if (now >= lane.StripDue(mill_.options.unreachable_after)) Strip(now, lane);
  }
  if (silent.empty()) return;
  GiveGraceIfManyVanish(now);
  for (const uint64_t token : silent) {
    Lane& lane = *lanes_.ByToken(token);
    if (now >= lane.LeaseEnd(mill_.options.lease)) EndLease(now, lane, outbox);
  }
}

// The worker loses its tasks, except those that have run for long. R50, R150
void Leases::EndLease(Instant now, Lane& lane, Outbox& outbox) {
  const Duration silence = now - lane.asked;
  std::set<std::pair<uint64_t, uint64_t>> kept;  // by chunk and index
  Duration longest{0};
  for (const Lane::Running& task : lane.running) {
    const Duration patience = PatienceFor(lane, task);
    if (patience <= silence) continue;
    kept.emplace(task.chunk, task.index);
    longest = std::max(longest, patience);
  }
  const std::string news = "no contact with worker " + Printable(lane.name, 64) + " on " +
                           Printable(lane.host, 64) + " for " +
                           std::to_string(silence / Seconds(1)) + " s; ";
  const auto running = lane.PresumedRunning();
  const auto loss_of = [&running](const Chunk& chunk, uint64_t index) {
    return running.contains({chunk.id, index}) ? Loss::kSilent : Loss::kLost;
  };
  if (kept.empty() || HasSuccessor(lane)) {
    mill_.Count("R50");
    mill_.notices.push_back(
        news + (lane.chunks.empty() ? "it held no task" : "its unfinished tasks are rescheduled"));
    return lanes_.Close(now, lane.token, loss_of, outbox);
  }
  if (!lane.IsOverdue()) {
    mill_.Count("R150");
    mill_.notices.push_back(news + "it keeps " + CountText(kept.size(), "long task") +
                            " for up to " + std::to_string(longest / Seconds(1)) + " s of silence");
  }
  lane.patience = std::min(longest, silence + kOverdueCheckEvery);
  lanes_.Doubt(now, lane);
  for (auto it = lane.chunks.begin(); it != lane.chunks.end();
       it = lanes_.RemoveIfEmpty(lane, it)) {
    Chunk& chunk = it->second;
    for (uint64_t index = 0; index < chunk.tasks.size(); ++index) {
      if (chunk.gone.Contains(index) || kept.contains({chunk.id, index})) continue;
      lanes_.LoseIndex(now, lane, chunk, index, loss_of(chunk, index));
    }
  }
}

// Returns the silence after which the worker loses this task, or 0 if it does not hold the task.
Duration Leases::PatienceFor(const Lane& lane, const Lane::Running& task) const {
  const auto chunk = lane.chunks.find(task.chunk);
  if (chunk == lane.chunks.end() || chunk->second.gone.Contains(task.index)) return Duration{0};
  return std::min((lane.asked - task.since) / mill_.options.patience_parts,
                  mill_.options.patience_max);
}

// A new worker with the same name on the same host shows that the silent one has ended.
bool Leases::HasSuccessor(const Lane& lane) const {
  return std::ranges::any_of(lanes_.all(), [&lane](const auto& entry) {
    const Lane& other = entry.second;
    return other.opened > lane.heard && other.name == lane.name && other.host == lane.host;
  });
}

void Leases::GiveGraceIfManyVanish(Instant now) {  // R52
  std::vector<Lane*> vanishing;
  std::vector<Lane*> others;
  Instant since = kNever;
  for (auto& [token, lane] : lanes_.all()) {
    const bool vanishes = now >= After(lane.asked, mill_.options.suspect_after);
    (vanishes ? vanishing : others).push_back(&lane);
    if (vanishes) since = std::min(since, lane.asked);
  }
  // Of those that were not asked meanwhile nobody knows.
  const auto there =
      std::ranges::count_if(others, [&](Lane* lane) { return lane->heard >= since; });
  const size_t known = vanishing.size() + static_cast<size_t>(there);
  if (known < kManyLanes || vanishing.size() * 100 <= known * kManyVanishPercent) return;
  bool news = false;
  for (Lane* lane : vanishing) {
    if (lane->grace != Duration{0}) continue;
    lane->grace = mill_.options.lease;
    news = true;
  }
  if (!news) return;
  mill_.Count("R52");
  mill_.notices.push_back("lost contact with " + std::to_string(vanishing.size()) + " of " +
                          std::to_string(lanes_.all().size()) +
                          " workers at the same time; the network of this host may be down. Their "
                          "tasks are rescheduled one lease later than usual");
}

// R51: what is not known to run there goes to others at once.
void Leases::Strip(Instant now, Lane& lane) {
  lane.stripped = true;
  mill_.Count("R51");
  const auto running = lane.PresumedRunning();
  for (auto it = lane.chunks.begin(); it != lane.chunks.end();) {
    Chunk& chunk = it->second;
    const bool may_rerun = !mill_.Find(chunk.batch)->spec.no_rerun() && !chunk.finished;  // R151
    const uint64_t held = chunk.live();
    for (uint64_t index = 0; may_rerun && index < chunk.tasks.size(); ++index) {
      if (!running.contains({chunk.id, index}))
        lanes_.LoseIndex(now, lane, chunk, index, Loss::kLost);
    }
    lanes_.losses().Add(now, lane, chunk.batch, held - chunk.live(),
                        "its connection to the ventilator has ended");
    it = lanes_.RemoveIfEmpty(lane, it);
  }
}

void Leases::Excuse(Duration pause) {  // R55
  for (auto& [token, lane] : lanes_.all()) {
    lane.opened += pause;
    lane.heard += pause;
    lane.moved += pause;
    lane.flow->ForgiveStall(After(lane.flow->stalled_since(), pause));
    lane.changed += pause;
    lane.unreachable = After(lane.unreachable, pause);
    lane.asked = After(lane.asked, pause);
    for (auto& [id, chunk] : lane.chunks) {
      chunk.sent += pause;
      chunk.finished_at += pause;
      chunk.resend_due = After(chunk.resend_due, pause);
    }
  }
}

}  // namespace fanmill::ventilator
