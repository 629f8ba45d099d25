#include "lib/client/worker_facts.h"

#include "lib/client/batch_writer.h"

namespace fanmill::client {

const pb::CommandReply& WorkerFacts::Members() {
  if (members_.has_value()) return *members_;
  return members_.emplace(cluster_.LastStatus(Submitter()).value_or(pb::CommandReply()));
}

std::string WorkerFacts::Submitter() const { return OwnName(cluster_); }

bool WorkerFacts::HasConfinedTicket() {
  const pb::BatchProgress* last = &pb::BatchProgress::default_instance();
  for (const pb::BatchProgress& batch : Members().batches()) {
    if (batch.owner() == Submitter() && batch.batch() > last->batch()) last = &batch;
  }
  return last->is_confined();
}

}  // namespace fanmill::client
