// WorkerFacts: the facts about a cluster's workers that notices and hints need.
#ifndef FANMILL_LIB_CLIENT_WORKER_FACTS_H_
#define FANMILL_LIB_CLIENT_WORKER_FACTS_H_

#include <optional>
#include <string>

#include "lib/client/cluster.h"

namespace fanmill::client {

// Requests each fact at its first use. A failed request gives an empty reply.
class WorkerFacts {
 public:
  explicit WorkerFacts(Cluster& cluster) : cluster_(cluster) {}

  const pb::CommandReply& Members();
  std::string Submitter() const;  // the name of this user on the cluster
  bool HasConfinedTicket();       // as the last batch of this user shows it. R300

 private:
  Cluster& cluster_;
  std::optional<pb::CommandReply> members_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_WORKER_FACTS_H_
