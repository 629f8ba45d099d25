#include "ventilator/lanes/links.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/printable.h"

namespace fanmill::ventilator {

void ForwardCredits(Instant now, Mill& mill, Lanes& lanes, const pb::Ack& ack, Outbox& outbox) {
  for (const pb::Credit& credit : ack.credits()) {
    mill.sink_written = ack.sequence() + ack.unsynced_rows();
    Lane* const lane = lanes.ByIncarnation(credit.worker());
    if (lane == nullptr) continue;
    lane->moved = now;
    pb::Envelope envelope = mill.NewEnvelope();
    *envelope.mutable_credit() = credit;
    envelope.mutable_credit()->clear_worker();
    outbox.Send(lane->lease, std::move(envelope));
  }
}

bool TakeLaneCredit(Instant now, Lanes& lanes, PeerId from, const pb::Envelope& envelope,
                    Outbox& outbox) {
  if (!envelope.has_credit() && !envelope.has_slice()) return false;
  Lane* const lane = lanes.ByIncarnation(envelope.epoch());
  if (lane == nullptr) return false;
  // Credits go on while the worker gets no request for a report, so they cannot replace one.
  if (from == lane->lease) lane->moved = now;
  if (!envelope.has_credit() || !lane->flow->OnCredit(now, envelope.credit())) return false;
  lanes.SendMore(now, *lane, outbox);
  return true;
}

std::optional<pb::FullLink> FullLinkOf(Instant now, const Mill& mill, const Lanes& lanes,
                                       uint32_t batch) {
  constexpr int kHostsNamed = 3;
  if (mill.SinkIsSilent(now)) return std::nullopt;
  pb::FullLink link;
  std::vector<std::pair<uint64_t, const Lane*>> waits;  // in seconds
  for (const uint64_t token : lanes.LanesOf(batch)) {
    const Lane& lane = *lanes.ByToken(token);
    const pb::Backlog* const backlog = lane.BacklogOf(batch);
    const uint64_t rate = lane.results.bytes_per_s();
    const bool is_stalled =
        std::cmp_greater(lane.results.stalled_us(), mill.options.lease.count()) ||
        now > After(lane.asked, mill.options.lease);
    if (backlog == nullptr || is_stalled) continue;
    link.set_bytes(link.bytes() + backlog->bytes());
    link.set_bytes_per_s(link.bytes_per_s() + rate);
    waits.emplace_back(rate == 0 ? 0 : backlog->bytes() / rate, &lane);
  }
  if (link.bytes_per_s() == 0 || link.bytes() < link.bytes_per_s() / 4) return std::nullopt;
  link.set_workers(static_cast<uint32_t>(waits.size()));
  std::ranges::stable_sort(waits, std::greater(), [](const auto& wait) { return wait.first; });
  for (const auto& [wait, lane] : waits) {
    std::string host = Printable(lane->host, 64);
    if (std::ranges::count(link.hosts(), host) == 0) link.add_hosts(std::move(host));
    if (link.hosts_size() == kHostsNamed) break;
  }
  return link;
}

}  // namespace fanmill::ventilator
