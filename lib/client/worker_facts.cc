#include "lib/client/worker_facts.h"

#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"

namespace fanmill::client {

const pb::CommandReply& WorkerFacts::Members() {
  if (members_.has_value()) return *members_;
  return members_.emplace(cluster_.LastStatus(Submitter()).value_or(pb::CommandReply()));
}

const pb::CommandReply& WorkerFacts::SearchPaths() {
  if (search_paths_.has_value()) return *search_paths_;
  pb::Command command;
  command.set_verb(pb::Command::ENDPOINTS);
  command.set_wants_search_paths(true);
  return search_paths_.emplace(cluster_.connection().Command(command).value_or(pb::CommandReply()));
}

std::string WorkerFacts::Submitter() const { return OwnName(cluster_); }

}  // namespace fanmill::client
