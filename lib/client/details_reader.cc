#include "lib/client/details_reader.h"

#include "lib/client/connection.h"

namespace fanmill::client {

absl::StatusOr<v1::BatchDetails> ReadDetails(Cluster& cluster, uint32_t batch,
                                             v1::DetailsRequest::Extent extent) {
  // An older sink sees a read of a batch that does not exist, and replies at once. R143
  constexpr uint32_t kUnusedBatch = UINT32_MAX;
  Connection& connection = cluster.connection();
  const uint64_t request = connection.NextRequest();
  v1::Envelope envelope;
  v1::ReadRequest& read = *envelope.mutable_read_request();
  read.set_batch(kUnusedBatch);
  read.set_request(request);
  read.mutable_details()->set_batch(batch);
  read.mutable_details()->set_extent(extent);
  const absl::StatusOr<v1::Envelope> answer =
      connection.Ask(Channel::kFacts, envelope, &v1::Envelope::read_reply, request);
  if (!answer.ok()) return answer.status();
  const v1::ReadReply& reply = answer->read_reply();
  if (reply.batch() != batch) {
    return absl::UnimplementedError(
        "the sink is of an older version of Fanmill and keeps no details of batches; upgrade "
        "fanmill-sink");
  }
  if (!reply.error().empty()) return absl::NotFoundError(reply.error());
  v1::BatchDetails details;
  if (details.ParseFromString(reply.details())) return details;
  return absl::DataLossError("the sink sent invalid details; check the version of fanmill-sink");
}

}  // namespace fanmill::client
