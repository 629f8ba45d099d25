// Reads the details of a batch (proto/details.proto) from the sink: of a remote cluster, or of the
// cluster inside `fanmill run`. R143
#ifndef FANMILL_LIB_CLIENT_DETAILS_READER_H_
#define FANMILL_LIB_CLIENT_DETAILS_READER_H_

#include <cstdint>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/report/time_facts.h"
#include "proto/details.pb.h"

namespace fanmill::client {

// Sends one request and waits for the reply, at most for the cluster's patience. Errors:
//   kNotFound       the sink does not know the batch (yet)
//   kUnavailable    the sink did not reply
// The details may cover fewer tasks than their summary: if an older sink received a part of the
// results, or if the results are deleted. Only the summary and the failures outlive the results.
// Do not call it while a ResultReader of the same Cluster is in the middle of a call.
absl::StatusOr<v1::BatchDetails> ReadDetails(Cluster& cluster, uint32_t batch,
                                             v1::DetailsRequest::Extent extent);

// Returns the facts for the findings. It reads the details only if they may matter, and does
// without them if the sink is silent or refuses.
TimeFacts ReadFacts(Cluster& cluster, const v1::BatchReport& report);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_DETAILS_READER_H_
