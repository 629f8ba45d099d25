#include "cli/slurm/query/commands.h"
#include "cli/slurm/query/jobs.h"

namespace fanmill::slurm {

absl::Status Squeue(const Call&) { return absl::UnimplementedError("not built yet"); }
absl::Status Sacct(const Call&) { return absl::UnimplementedError("not built yet"); }
absl::Status Scancel(const Call&) { return absl::UnimplementedError("not built yet"); }
absl::Status Sinfo(const Call&) { return absl::UnimplementedError("not built yet"); }
absl::Status Scontrol(const Call&) { return absl::UnimplementedError("not built yet"); }
absl::Status Sacctmgr(const Call&) { return absl::UnimplementedError("not built yet"); }
absl::StatusOr<std::vector<Job>> ReadJobs(client::Cluster&, const Selection&) {
  return absl::UnimplementedError("not built yet");
}
absl::StatusOr<Job> ReadJob(client::Cluster&, uint64_t) {
  return absl::UnimplementedError("not built yet");
}

}  // namespace fanmill::slurm
