#include "lib/client/activity_reader.h"

#include <utility>

#include "lib/client/connection.h"

namespace fanmill::client {

absl::StatusOr<pb::ActivityReply> ReadActivity(Cluster& cluster, pb::ActivityRequest request,
                                               uint64_t* cluster_id) {
  const uint64_t id = cluster.connection().NextRequest();
  request.set_request(id);
  pb::Envelope envelope;
  *envelope.mutable_activity_request() = std::move(request);
  absl::StatusOr<pb::Envelope> reply =
      cluster.connection().Ask(Channel::kIntake, envelope, &pb::Envelope::activity_reply, id);
  if (!reply.ok()) return reply.status();
  if (cluster_id != nullptr) *cluster_id = reply->cluster();
  return std::move(*reply->mutable_activity_reply());
}

}  // namespace fanmill::client
