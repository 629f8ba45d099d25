#include "sink/ventilator_epoch.h"

#include <utility>

namespace fanmill {

// An epoch lasts for ever, so it counts only from a ventilator that the controller has welcomed.
bool VentilatorEpoch::Admits(const pb::Envelope& envelope, const LedgerScene& scene) {
  const uint64_t epoch = envelope.epoch();
  // The controller may yet refuse this sink, whose results would then be lost.
  const bool may_be_stranger = member_.identity().cluster == 0 && epoch != newest_;
  if (envelope.cluster() == 0 || epoch < newest_ || may_be_stranger) {
    scene.Count("R76");
    return false;
  }
  if (epoch > newest_) {
    newest_ = epoch;
    pb::LedgerRecord record;
    record.set_ventilator_epoch(epoch);
    row_ = commit_.WriteRecord(0, std::move(record), scene.now, scene.outbox);
  }
  return true;
}

// The cluster's only ventilator would otherwise wait for ever without knowing why.
void VentilatorEpoch::RefuseIfCurrent(PeerId from, const pb::Envelope& envelope,
                                      const LedgerScene& scene) const {
  if (envelope.cluster() == 0 || envelope.epoch() != member_.state().ventilator_epoch()) return;
  scene.Count("R217");
  pb::Envelope reply = NewEnvelope(scene.self);
  reply.mutable_refused()->set_protocol(reply.protocol());
  reply.mutable_refused()->set_reason(
      "the ledger knows a later start of the ventilator. Correct the clock of the ventilator's "
      "machine, or restore all three servers from the same copy");
  scene.outbox.Send(from, std::move(reply));
}

}  // namespace fanmill
