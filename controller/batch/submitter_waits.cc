#include "controller/batch/submitter_waits.h"

#include <algorithm>
#include <utility>

#include "lib/core/printable.h"

namespace fanmill::control {

// The first figures for each direction count, so a batch gets at most two rows.
void TakeSubmitterWaits(ControllerState& state, const pb::Command& command, Outbox& outbox) {
  const uint32_t id = command.batch();
  if (!command.has_submitter() || (state.Find(id) == nullptr && state.reports.Find(id) == nullptr))
    return;
  const pb::SubmitterWaits& given = command.submitter();
  pb::SubmitterWaits& kept = state.submitters[id];
  const bool adds_send = kept.send_us() == 0 && given.send_us() > 0;
  const bool adds_delivery = kept.delivery_us() == 0 && given.delivery_us() > 0;
  if (!adds_send && !adds_delivery) return;
  kept.set_host(Printable(given.host(), kNameBytesMax));
  if (adds_send) {
    kept.set_send_us(static_cast<uint64_t>(Believable(given.send_us()).count()));
    kept.set_send_link_us(std::min(given.send_link_us(), kept.send_us()));
    kept.set_send_bytes(given.send_bytes());
  }
  if (adds_delivery) {
    kept.set_delivery_us(static_cast<uint64_t>(Believable(given.delivery_us()).count()));
    kept.set_delivery_link_us(std::min(given.delivery_link_us(), kept.delivery_us()));
    kept.set_delivery_disk_us(
        std::min(given.delivery_disk_us(), kept.delivery_us() - kept.delivery_link_us()));
    kept.set_delivery_bytes(given.delivery_bytes());
  }
  state.Count("R275");
  pb::BookRecord record;
  record.mutable_receipt()->set_batch(id);
  *record.mutable_submitter() = kept;
  state.book.Write(std::move(record), id, outbox);
}

void AddSubmitterWaits(const ControllerState& state, pb::CommandReply& reply) {
  const auto found = state.submitters.find(reply.report().batch());
  if (found != state.submitters.end()) *reply.mutable_report()->mutable_submitter() = found->second;
}

}  // namespace fanmill::control
