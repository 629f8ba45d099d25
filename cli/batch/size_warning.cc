#include "cli/batch/size_warning.h"

#include <string>

#include "cli/base/command.h"
#include "cli/doctor/ready_offers.h"
#include "lib/client/batch_writer.h"

namespace fanmill::cli {

void WarnOfLargestSize(client::Cluster& cluster, const v1::Spec& spec) {
  if (spec.needs().memory_max_bytes() <= spec.needs().memory_bytes()) return;
  const absl::StatusOr<v1::CommandReply> status = cluster.LastStatus(client::OwnName(cluster));
  if (!status.ok()) return;
  ReadyOffers offers(*status);
  v1::BatchProgress batch;
  *batch.mutable_needs() = spec.needs();
  if (!offers.WhyNoneSuits(batch).empty()) return;  // The batch reports that as its wait.
  batch.mutable_needs()->set_memory_bytes(spec.needs().memory_max_bytes());
  const std::string& lack = offers.WhyNoneSuits(batch);
  if (lack.empty()) return;
  Say("--memory: " + lack +
      ". A task that needs more will wait; add a larger worker, or lower the largest size");
}

}  // namespace fanmill::cli
