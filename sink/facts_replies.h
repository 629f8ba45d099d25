// FactsReplies: replies to the ventilator's requests for facts. A reply waits until the rows that
// its request has caused are durable. R75
#ifndef FANMILL_SINK_FACTS_REPLIES_H_
#define FANMILL_SINK_FACTS_REPLIES_H_

#include <cstdint>

#include "absl/container/btree_map.h"
#include "sink/admission.h"
#include "sink/options.h"
#include "sink/scene.h"

namespace fanmill {

class FactsReplies {
 public:
  FactsReplies(const LedgerOptions& options, const Admission& admission)
      : options_(options), admission_(admission) {}

  void Send(uint64_t connection, const pb::FactsRequest& request, const LedgerScene& scene) const;
  // Replaces the connection's waiting request. If too many wait, the ventilator has to ask again.
  void SendAfter(uint64_t row, uint64_t connection, const pb::FactsRequest& request,
                 const LedgerScene& scene);
  void OnDurable(const LedgerScene& scene);
  void Forget(uint64_t connection) { waiting_.erase(connection); }
  size_t waiting() const { return waiting_.size(); }

 private:
  struct Waiting {
    uint64_t row;
    pb::FactsRequest request;
  };

  const LedgerOptions& options_;
  const Admission& admission_;
  absl::btree_map<uint64_t, Waiting> waiting_;  // by connection
};

}  // namespace fanmill

#endif  // FANMILL_SINK_FACTS_REPLIES_H_
