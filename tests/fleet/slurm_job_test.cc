// Tests how we explain the state, the reason and the log of a Slurm job to the user.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fleet/jobs/job.h"
#include "fleet/jobs/job_report.h"
#include "tests/fleet/slurm_rig.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST(SlurmJob, SeparatesObstaclesFromWaitingItsTurn) {
  const std::pair<const char*, const char*> cases[] = {
      {"PartitionTimeLimit", "slurm_time_limit"},
      {"QOSMaxWallDurationPerJobLimit", "slurm_time_limit"},
      {"ReqNodeNotAvail, UnavailableNodes:n[1-3]", "slurm_nodes_down"},
      {"Nodes required for job are DOWN, DRAINED or reserved", "slurm_nodes_down"},
      {"PartitionDown", "slurm_nodes_down"},
      {"JobHeldUser", "slurm_held"},
      {"InvalidAccount", "slurm_request"},
      {"AssocGrpCPUMinutesLimit", "slurm_request"},
      {"AssocGrpBillingMinutes", "slurm_request"},
      {"AssocGrpBillingRunMinutes", ""},
      {"AssocGrpCPURunMinutesLimit", ""},
      {"ReqNodeNotAvail, May be reserved for other job", ""},
      {"QOSMaxJobsPerUserLimit", ""},
      {"Resources", ""},
      {"", ""}};
  for (const auto& [reason, cause] : cases) {
    EXPECT_EQ(ObstacleOf({}, SlurmJobOf("7", "PENDING", reason)).value_or(Problem()).cause, cause)
        << reason;
  }
}

TEST(SlurmJob, AHoldByAPersonIsNoFailure) {
  EXPECT_EQ(SlurmJobOf("7", "PENDING", "JobHeldAdmin").phase, JobPhase::kWaiting);
  EXPECT_EQ(SlurmJobOf("7", "REQUEUE_HOLD", "JobHoldMaxRequeue").phase, JobPhase::kFailed);
}

TEST(SlurmJob, FindsWhyItsWorkerNeverJoined) {
  const auto failure = [](const char* state, const JobLog& log) {
    return FailureOf({}, SlurmJobOf("7", state), log, "head:21000");
  };
  EXPECT_EQ(failure("FAILED", {"/l", true, "a\nno module x\n--setup failed\n"}).text,
            "no module x | --setup failed");
  EXPECT_EQ(
      failure("FAILED",
              {"/l", true, "level=info event=notice text=\"why\"\nlevel=info event=left code=5"})
          .text,
      "why");
  const Problem idle = failure("COMPLETED", {"/l", true, "level=info event=left code=0"});
  EXPECT_THAT(idle.text, HasSubstr("head:21000"));
  EXPECT_THAT(idle.advice, HasSubstr("--address"));
  EXPECT_EQ(failure("FAILED", {"/l", true, "level=info event=cut_off"}).cause, "slurm_unreachable");
  EXPECT_THAT(failure("FAILED", {"/l"}).advice, HasSubstr("--shared"));
  EXPECT_EQ(failure("CANCELLED", {"/l"}).text, "it was cancelled");
  EXPECT_THAT(failure("BOOT_FAIL", {"/l"}).text, HasSubstr("BOOT_FAIL"));
}

TEST(JobReport, IsTheSameAfterItWasRead) {
  JobReport report;
  report.jobs = {{"7_1", "running", "n1", ""}, {"7_2", "waiting", "", "Resources"}};
  report.Add({"slurm_held", "text", "fix"}, true);
  EXPECT_EQ(JobReport::Parse(report.Text()), report);
  report.summary = {"job\ta\tb\tc\td\ne"};
  EXPECT_EQ(JobReport::Parse(report.Text()).jobs, report.jobs);
}

TEST(JobReport, ReadsTheFileOfAnEarlierVersion) {
  EXPECT_THAT(JobReport::Parse("2 workers\nno tasks\n").summary,
              ElementsAre("2 workers", "no tasks"));
}

}  // namespace
}  // namespace fanmill::fleet
