#include "tests/sim/link_checker.h"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "lib/core/flow/credit_window.h"
#include "lib/core/wire.h"
#include "tests/sim/bottleneck.h"
#include "tests/sim/roles.h"

namespace fanmill::sim {
namespace {

constexpr Duration kOpeningAndClosing = Seconds(3);
constexpr int kRoundTripsOfABatch = 20;
constexpr Duration kRecoveryTakes = Seconds(40);  // A dead path shows after six leases. R32

// The bytes beside a run of fillers may look like one, so the ends of each run do not count.
uint64_t CountFillers(std::string_view bytes) {
  const std::string ends(8, BatchPlan::kFiller);
  const std::string block(512, BatchPlan::kFiller);
  uint64_t count = 0;
  for (size_t at = bytes.find(ends); at != std::string_view::npos;) {
    size_t end = at;
    while (bytes.substr(end).starts_with(block)) end += block.size();
    end = std::min(bytes.find_first_not_of(BatchPlan::kFiller, end), bytes.size());
    count += end - at - ends.size();
    at = bytes.find(ends, end);
  }
  return count;
}

Duration TransferTime(uint64_t bytes, uint64_t kbit_per_s) {
  const uint64_t with_headers = bytes + bytes * kSegmentHeaderBytes / kSegmentBytes;
  return Micros(static_cast<int64_t>(with_headers * 8000 / kbit_per_s));
}

// A worker stores up neither tasks (R24) nor results (R251) for a later rate of its link. So the
// fuller direction of each moment sets the pace of both, and the slots limit a fast moment.
// Returns the time that the transfers add to `slot_time`.
Duration TimeOfBothWays(const LinkPlan& link, Duration slot_time, uint64_t up_bytes,
                        uint64_t down_bytes) {
  double speeds = 0;
  for (const LinkPlan::Rate& rate : link.rates) {
    const Duration time =
        std::max({TransferTime(up_bytes, rate.up), TransferTime(down_bytes, rate.down), Micros(1)});
    speeds += 1 / static_cast<double>((slot_time + time).count());
  }
  return Micros(static_cast<int64_t>(static_cast<double>(link.rates.size()) / speeds)) - slot_time;
}

std::string MillisText(Duration time) { return std::to_string(time / Millis(1)) + " ms"; }

}  // namespace

LinkChecker::LinkChecker(Scheduler& scheduler, const ClusterPlan& plan, const Faults& faults,
                         Checker& checker, Coverage& coverage)
    : scheduler_(scheduler), plan_(plan), faults_(faults), checker_(checker), coverage_(coverage) {
  if (plan.links.empty()) return;
  int64_t slots = 0;
  for (const WorkerPlan& worker : plan.workers) slots += worker.slots;
  Duration work{};
  int gangs = 0;
  for (const BatchPlan& batch : plan.batches) {
    const uint64_t arguments = batch.tasks * batch.argument_bytes;
    uint64_t results = batch.tasks * batch.value_bytes;
    for (uint64_t task = 0; task < batch.tasks; ++task) {
      results += batch.OutputBytes(task);
      work += batch.Run(task);
    }
    needed_bytes_[Channel::kIntake] += arguments + batch.spec_bytes;
    needed_bytes_[Channel::kLane] += arguments;
    needed_bytes_[Channel::kLease] += batch.spec_bytes * plan.workers.size();
    needed_bytes_[Channel::kResults] += results;
    needed_bytes_[Channel::kFacts] += results;
    if (batch.parts > 0) ++gangs;
    if (!batch.link.has_value()) continue;
    AddTransfer(arguments + batch.spec_bytes, plan.links[*batch.link].MeanRate().up);
    AddTransfer(results, plan.links[*batch.link].MeanRate().down);
  }
  const Duration slot_time = work / std::max<int64_t>(slots, 1);
  AddStage(slot_time);
  AddWorkerLinks(work, slot_time);
  allowed_ += kOpeningAndClosing;
  for (const LinkPlan& link : plan.links) {
    allowed_ += kRoundTripsOfABatch * (2 * link.delay + link.queue);
    allowed_ += link.changes_every * (std::ssize(link.rates) - 1);
  }
  allowed_ *= 1 + gangs;  // All other work may stand still while a gang waits for one host. R287
  CountPlan();
  Instant began = faults.any() ? faults.until + kRecoveryTakes : Instant{};
  for (const BatchPlan& batch : plan.batches) began = std::max(began, Instant{} + batch.opens);
  scheduler.At(began + allowed_, [this] {
    if (traffic_.took.size() == plan_.batches.size()) return;
    checker_.Fail("the batches need more than " + MillisText(allowed_) + ", but the floor is " +
                  MillisText(traffic_.floor));
  });
}

void LinkChecker::AddWorkerLinks(Duration work, Duration slot_time) {
  std::set<size_t> links;
  LinkPlan::Rate sum;
  for (const WorkerPlan& worker : plan_.workers) {
    if (!worker.link.has_value() || !links.insert(*worker.link).second) continue;
    sum.up += plan_.links[*worker.link].MeanRate().up;
    sum.down += plan_.links[*worker.link].MeanRate().down;
  }
  if (links.empty()) return;
  const uint64_t up = needed_bytes_[Channel::kResults];
  const uint64_t down = needed_bytes_[Channel::kLane] + needed_bytes_[Channel::kLease];
  const Duration before = allowed_;
  AddTransfer(up, sum.up);
  AddTransfer(down, sum.down);
  if (links.size() == 1) {
    const Duration time = TimeOfBothWays(plan_.links[*links.begin()], slot_time, up, down);
    allowed_ = std::max(allowed_, before + time * 5 / 4);
    return;
  }
  coverage_.Count("link.uneven");
  allowed_ = std::max(allowed_, TimeOfSeparateLinks(work, up, down) * 5 / 4) + SlowestTail();
}

// The slots behind a full link wait for it (R251), and cannot use the links of other slots. A near
// slot gets its next argument only after its task (R24).
Duration LinkChecker::TimeOfSeparateLinks(Duration work, uint64_t up, uint64_t down) const {
  std::map<size_t, int64_t> slots;
  for (const WorkerPlan& worker : plan_.workers) {
    if (worker.link.has_value()) slots[*worker.link] += worker.slots;
  }
  double speeds = 0;
  for (const auto& [link, count] : slots) {
    const LinkPlan::Rate rate = plan_.links[link].MeanRate();
    const Duration time = std::max(
        {work / count + TransferTime(down, rate.down), TransferTime(up, rate.up), Micros(1)});
    speeds += 1 / static_cast<double>(time.count());
  }
  return Micros(static_cast<int64_t>(1 / speeds));
}

// The stages cannot overlap if the tasks are few.
void LinkChecker::AddStage(Duration time) {
  traffic_.floor = std::max(traffic_.floor, time);
  allowed_ += time * 5 / 4;
}

void LinkChecker::AddTransfer(uint64_t bytes, uint64_t kbit_per_s) {
  traffic_.payload_bytes += bytes;
  AddStage(TransferTime(bytes, kbit_per_s));
}

// A worker takes some tasks before their size shows, and no faster link can relieve it of them.
Duration LinkChecker::SlowestTail() const {
  constexpr uint64_t kTasksPerSlot = 3;
  std::vector<Duration> tails(plan_.links.size());
  for (const WorkerPlan& worker : plan_.workers) {
    if (!worker.link.has_value()) continue;
    const LinkPlan::Rate rate = plan_.links[*worker.link].MeanRate();
    for (const BatchPlan& batch : plan_.batches) {
      const uint64_t tasks = std::min(batch.tasks, kTasksPerSlot * worker.slots);
      tails[*worker.link] +=
          TransferTime(tasks * (batch.value_bytes + batch.output_bytes), rate.up) +
          TransferTime(tasks * batch.argument_bytes + batch.spec_bytes, rate.down);
    }
  }
  return std::ranges::max(tails) * 5 / 4;
}

void LinkChecker::CountPlan() {
  for (const LinkPlan& link : plan_.links) {
    if (link.is_tunnel) coverage_.Count("link.tunnel");
    if (link.rates.size() > 1) coverage_.Count("link.changing");
  }
}

void LinkChecker::OnSends(HostId host, const Outgoing& outgoing) {
  if (plan_.links.empty()) return;
  const Instant now = scheduler_.now();
  if (std::holds_alternative<StopTasks>(outgoing.message) && cancelled_ != kNever)
    traffic_.kill_took = now - cancelled_;
  const auto* const wire = std::get_if<Wire>(&outgoing.message);
  if (wire == nullptr) return;
  const pb::Envelope& envelope = *wire->envelope;
  const Channel channel = outgoing.to.channel;
  if (envelope.has_slice()) coverage_.Count("link.slice." + std::string(ChannelName(channel)));
  // The ventilator's messages to the sink cross no link, and a small reply may be repeated. R249
  const bool is_free = (host == kVentilatorHost && channel == Channel::kFacts) ||
                       (envelope.has_read_reply() && EncodedBytes(*wire) <= kSliceBytesMin);
  if (needed_bytes_.contains(channel) && !is_free)
    sent_bytes_[channel] += CountFillers(Encode(outgoing.message).bytes);
  if (envelope.command().verb() == pb::Command::CANCEL) cancelled_ = std::min(cancelled_, now);
  const uint32_t index = host - kFirstClientHost;
  if (envelope.has_read_request() && index < plan_.batches.size())
    moves_[envelope.read_request().batch()].argument_bytes = plan_.batches[index].argument_bytes;
  if (envelope.has_recall())
    moves_[envelope.recall().batch()].recalled_tasks += envelope.recall().tasks();
  if (envelope.has_lease_report()) AllowReturned(envelope.lease_report());
  if (envelope.command().verb() == pb::Command::REPORT && index < plan_.batches.size())
    traffic_.took.emplace(index, now.time_since_epoch() - plan_.batches[index].opens);
}

// An unstarted task takes its argument along if it moves to an idle worker (R44). No other returned
// task may be sent again.
void LinkChecker::AllowReturned(const pb::LeaseReport& report) {
  for (const pb::HeldChunk& held : report.held()) {
    RangeSet returned;
    RangeSet::Unpack(held.returned(), UINT32_MAX, &returned);
    if (returned.empty()) continue;
    uint64_t tasks =
        returned.size() - std::exchange(returned_tasks_[held.chunk()], returned.size());
    Moves& moves = moves_[held.batch()];
    tasks = std::min(tasks, moves.recalled_tasks);
    moves.recalled_tasks -= tasks;
    moves.tasks += tasks;
  }
}

void LinkChecker::OnNotice(const std::string& notice) {
  if (!plan_.links.empty()) traffic_.notices.emplace_back(scheduler_.now(), notice);
}

void LinkChecker::OnSinkHolds(uint64_t bytes) {
  traffic_.sink_bytes_max = std::max(traffic_.sink_bytes_max, bytes);
}

Traffic LinkChecker::CheckEnd(uint64_t carried_bytes) {
  traffic_.carried_bytes = carried_bytes;
  if (plan_.links.empty() || faults_.any()) return traffic_;
  for (const auto& [batch, moves] : moves_)
    needed_bytes_[Channel::kLane] += moves.tasks * moves.argument_bytes;
  for (const auto& [channel, bytes] : sent_bytes_) {
    if (bytes <= needed_bytes_[channel]) continue;
    // R248: At four times its limit, the sink discards the slices of the flows without a turn.
    if (channel == Channel::kResults && traffic_.sink_bytes_max >= 4 * plan_.inflows.bytes)
      continue;
    checker_.Fail("without a fault, payload was sent twice on the " +
                  std::string(ChannelName(channel)) + " channel: " + std::to_string(bytes) +
                  " bytes instead of " + std::to_string(needed_bytes_[channel]));
  }
  // R248: Each flow with a turn may complete a message beyond the limit.
  if (traffic_.sink_bytes_max > 4 * plan_.inflows.bytes + plan_.inflows.turns * (2 << 20))
    checker_.Fail("the sink held " + std::to_string(traffic_.sink_bytes_max) + " bytes");
  return traffic_;
}

}  // namespace fanmill::sim
