#include "lib/core/stamp.h"

namespace fanmill {

uint32_t StampedBatch(const pb::Envelope& envelope) {
  switch (envelope.body_case()) {
    case pb::Envelope::kRefused:
      return envelope.refused().batch();
    case pb::Envelope::kCommand:
      return envelope.command().batch();
    case pb::Envelope::kTasks:
      return envelope.tasks().batch();
    case pb::Envelope::kResults:
      return envelope.results().batch();
    case pb::Envelope::kOutput:
      return envelope.output().batch();
    case pb::Envelope::kBatchOpen:
      return envelope.batch_open().batch();
    case pb::Envelope::kFinished:
      return envelope.finished().batch();
    case pb::Envelope::kSpecReply:
      return envelope.spec_reply().batch();
    case pb::Envelope::kBatchOpened:
      return envelope.batch_opened().batch();
    case pb::Envelope::kAppend:
      return envelope.append().batch();
    case pb::Envelope::kSeal:
      return envelope.seal().batch();
    case pb::Envelope::kValuesRequest:
      return envelope.values_request().batch();
    case pb::Envelope::kValuesReply:
      return envelope.values_reply().batch();
    case pb::Envelope::kActivityRequest:
      return envelope.activity_request().batch();
    case pb::Envelope::kSteer:
      return envelope.steer().batch();
    case pb::Envelope::kEstimates:
      return envelope.estimates().batch();
    case pb::Envelope::kOutputRequest:
      return envelope.output_request().batch();
    case pb::Envelope::kReadReply:
      return envelope.read_reply().batch();
    case pb::Envelope::kPruneRequest:
      return envelope.prune_request().batch();
    case pb::Envelope::kStoreRequest:
      return envelope.store_request().batch();
    case pb::Envelope::kReadRequest: {
      const pb::ReadRequest& read = envelope.read_request();
      return read.has_details() ? read.details().batch() : read.batch();
    }
    default:
      return 0;
  }
}

std::string LostBatchText(uint32_t batch) {
  return "the cluster has lost batch " + std::to_string(batch) +
         ", because a server has returned with an older or an empty state. Submit its tasks "
         "again; its number may now belong to another batch";
}

pb::Envelope LostBatchReply(const Identity& server, uint32_t batch, uint64_t stamp_of_request) {
  pb::Envelope envelope = NewEnvelope(server);
  envelope.set_stamp(stamp_of_request);
  pb::Refused& refused = *envelope.mutable_refused();
  refused.set_reason(LostBatchText(batch));
  refused.set_protocol(envelope.protocol());
  refused.set_batch(batch);
  return envelope;
}

bool BatchStamps::Learn(uint32_t batch, uint64_t stamp) {
  if (batch == 0 || stamp == 0) return true;
  const bool fits = stamps_.try_emplace(batch, stamp).first->second == stamp;
  if (stamps_.size() > kBatchesMax) stamps_.erase(stamps_.begin());
  return fits;
}

uint64_t BatchStamps::Of(uint32_t batch) const {
  const auto found = stamps_.find(batch);
  return found == stamps_.end() ? 0 : found->second;
}

}  // namespace fanmill
