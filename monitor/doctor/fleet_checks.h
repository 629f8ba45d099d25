// The checks of the batches, and of what `fanmill up` has recorded: its processes, hosts and
// jobs. They run after the other checks, and withdraw problems that the record explains better.
#ifndef FANMILL_MONITOR_DOCTOR_FLEET_CHECKS_H_
#define FANMILL_MONITOR_DOCTOR_FLEET_CHECKS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "fleet/fleet_view.h"
#include "fleet/hosts/host_workers.h"
#include "fleet/jobs/job_plan.h"
#include "fleet/jobs/job_report.h"
#include "lib/client/status.h"
#include "monitor/doctor/findings.h"

namespace fanmill::cli {

struct FleetFacts {
  std::optional<pb::CommandReply> status;  // empty: the controller has not replied
  std::optional<fleet::FleetView> view;    // empty: fanmill up has not started this cluster
  std::optional<fleet::JobPlan> jobs;      // empty: it uses no jobs
  fleet::JobReport report;
  std::string door = {};  // empty: the cluster has none
};

// `worker`: the name that the user gave, or empty. Other hosts are left out.
void CheckRecord(const FleetFacts& facts, const std::string& worker, Findings& findings);
void CheckJobs(const FleetFacts& facts, Findings& findings);
void CheckBatches(const FleetFacts& facts, Findings& findings);
// Returns true if the report of the jobs does not show yet whether a batch gets its workers.
bool IsJobReportBehind(const FleetFacts& facts);

// Judges what a login to a host on record has shown.
void CheckLogin(const FleetFacts& facts, const fleet::Host& host,
                const absl::StatusOr<fleet::HostLook>& look, Findings& findings);

}  // namespace fanmill::cli

#endif  // FANMILL_MONITOR_DOCTOR_FLEET_CHECKS_H_
