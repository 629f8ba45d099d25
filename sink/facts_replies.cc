#include "sink/facts_replies.h"

#include <utility>

#include "sink/facts.h"

namespace fanmill {

void FactsReplies::Send(uint64_t connection, const pb::FactsRequest& request,
                        const LedgerScene& scene) const {
  pb::Envelope envelope = NewEnvelope(scene.self);
  pb::FactsReply& reply = *envelope.mutable_facts_reply();
  reply = AnswerFacts(request, scene.batches, options_.facts);
  reply.set_ledger_sequence(scene.durable);
  admission_.Report(reply, scene);
  scene.outbox.Send(PeerId{Channel::kFacts, connection}, std::move(envelope));
}

void FactsReplies::SendAfter(uint64_t row, uint64_t connection, const pb::FactsRequest& request,
                             const LedgerScene& scene) {
  if (waiting_.size() >= options_.askers_max && !waiting_.contains(connection)) {
    return scene.Count("asker_refused");
  }
  waiting_[connection] = Waiting{row, request};
}

void FactsReplies::OnDurable(const LedgerScene& scene) {
  for (auto each = waiting_.begin(); each != waiting_.end();) {
    if (each->second.row > scene.durable) {
      ++each;
      continue;
    }
    Send(each->first, each->second.request, scene);
    each = waiting_.erase(each);
  }
}

}  // namespace fanmill
