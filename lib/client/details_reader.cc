#include "lib/client/details_reader.h"

#include "lib/client/await.h"
#include "lib/client/connection.h"

namespace fanmill::client {

absl::StatusOr<v1::BatchDetails> ReadDetails(Cluster& cluster, uint32_t batch,
                                             v1::DetailsRequest::Extent extent) {
  constexpr uint32_t kUnusedBatch = UINT32_MAX;  // R143
  v1::ReadRequest read;
  read.set_batch(kUnusedBatch);
  read.mutable_details()->set_batch(batch);
  read.mutable_details()->set_extent(extent);
  const absl::StatusOr<v1::ReadReply> reply = cluster.connection().Read(read);
  if (!reply.ok()) return reply.status();
  if (!reply->error().empty()) return absl::NotFoundError(reply->error());
  v1::BatchDetails details;
  if (details.ParseFromString(reply->details())) return details;
  return absl::DataLossError("the sink sent invalid details; check the version of fanmill-sink");
}

TimeFacts ReadFacts(Cluster& cluster, const v1::BatchReport& report) {
  const BriefPatience patience(cluster, kRetryPatience);
  v1::BatchDetails details;
  if (NeedsDetails(report))
    details = ReadDetails(cluster, report.batch(), v1::DetailsRequest::ALL).value_or(details);
  return FactsOf(report, details);
}

}  // namespace fanmill::client
