#include "lib/client/job_records.h"

#include <utility>

#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::client {

absl::StatusOr<std::vector<pb::JobRecord>> ReadJobRecords(Cluster& cluster,
                                                          const pb::JobsRequest& request) {
  pb::Command command;
  command.set_verb(pb::Command::STATUS);
  *command.mutable_jobs() = request;
  std::vector<pb::JobRecord> records;
  const Instant deadline = Now() + cluster.connection().options().patience;
  for (EverLonger pause;;) {
    absl::StatusOr<pb::CommandReply> page = cluster.connection().Command(command);
    if (!page.ok()) return page.status();
    if (page->done()) {
      for (pb::JobRecord& record : *page->mutable_jobs()) records.push_back(std::move(record));
      if (page->batches_next() <= command.batches_from()) return records;
      command.set_batches_from(page->batches_next());
    } else if (Now() < deadline) {
      WaitFor(pause.Next());
    } else {
      return absl::UnavailableError(
          "the ventilator has not reported all jobs to the controller; to find the cause: fanmill "
          "doctor");
    }
  }
}

}  // namespace fanmill::client
