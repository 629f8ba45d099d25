#include "lib/client/worker_facts.h"

#include "lib/client/batch_writer.h"

namespace fanmill::client {

const pb::CommandReply& WorkerFacts::Members() {
  if (members_.has_value()) return *members_;
  return members_.emplace(cluster_.LastStatus(Submitter()).value_or(pb::CommandReply()));
}

std::string WorkerFacts::Submitter() const { return OwnName(cluster_); }

bool WorkerFacts::HasTicket() const {
  const KeyPair* const key = cluster_.connection().key();
  return key != nullptr && key->Is(KeyRole::kPerson);
}

}  // namespace fanmill::client
