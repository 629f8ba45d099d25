// Checks the steps and reports of an Allocation whose site refuses, delays or ends its jobs.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "fleet/jobs/bad_nodes.h"
#include "fleet/jobs/job_removal.h"
#include "tests/fleet/allocation_rig.h"

namespace fanmill::fleet {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

class JobTrouble : public AllocationTest {
 protected:
  pb::Member& StartOneJob() {
    EXPECT_EQ(Look().submit, 1u);
    StartJobs();
    Look();
    return *status_.mutable_members()->rbegin();
  }
  void LookFor(Duration time) {
    for (const Instant end = now_ + time; now_ < end;) Look();
  }
};

TEST_F(JobTrouble, ARefusalHalvesTheSubmission) {
  AddBatch(1000, kMinute);
  StartOneJob();
  now_ += Seconds(5);
  std::vector<uint32_t> counts;
  while (const uint32_t count = allocation_.Next(now_, &queue_, status_).submit) {
    counts.push_back(count);
    allocation_.OnSubmitFailed(now_, {"slurm_refused", "QOSMaxSubmitJobPerUserLimit", ""});
  }
  EXPECT_THAT(counts, ElementsAre(99, 49, 24, 12, 6, 3, 1));
  EXPECT_THAT(Summary(), HasSubstr("UserLimit; next attempt in 1 min\n  fix: the site may limit"));
  const JobReport report = JobReport::Parse(allocation_.Report(now_).Text());
  EXPECT_TRUE(report.is_short);
  EXPECT_TRUE(report.is_paused);
  EXPECT_THAT(report.problems, IsEmpty());
}

TEST_F(JobTrouble, LongTasksInTheQueueOfAWorkerGetJobs) {
  AddWorker("here");  // 4 slots
  pb::BatchProgress& batch = AddBatch(120, Millis(1));
  batch.set_ok(100);
  batch.set_outstanding(20);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_EQ(LookAtQueue().submit, 1u);
}

TEST_F(JobTrouble, NamesTheCommandThatExplainsALongWait) {
  AddBatch(1, kMinute);
  const auto lines = [this] { return allocation_.Report(now_, "why {}").Lines(); };
  LookFor(4 * kMinute);
  EXPECT_THAT(lines(), Not(HasSubstr("why 1_1")));
  LookFor(2 * kMinute);
  EXPECT_THAT(
      lines(),
      HasSubstr(
          "job 1_1 has waited for 6 min (Priority)\n  fix: wait, or ask for the cause: why 1_1"));
  EXPECT_THAT(Causes(), IsEmpty());
  queue_[0].node = "n1";
  LookFor(6 * kMinute);
  EXPECT_THAT(lines(), HasSubstr("job 1_1 on n1 has started no worker in 6 min"));
  EXPECT_THAT(Causes(), ElementsAre("slurm_job_stuck"));
}

TEST_F(JobTrouble, AJobKeepsItsPlaceInALongQueueThroughAShortGap) {
  pb::BatchProgress& batch = AddBatch(1, kMinute);
  LookFor(10 * kMinute);
  batch.set_paused(true);
  EXPECT_THAT(LookAtQueue().cancel, IsEmpty());
  EXPECT_THAT(LookAtQueue().cancel, SizeIs(1));
}

TEST_F(JobTrouble, CancelsAJobSoonAfterItsWorkerHasLeft) {
  pb::BatchProgress& batch = AddBatch(1, kMinute);
  pb::Member& worker = StartOneJob();
  batch.set_ok(1);
  worker.set_gone(true);
  worker.set_confirmed(true);
  LookFor(Seconds(10));
  EXPECT_THAT(queue_, IsEmpty());
  EXPECT_THAT(JobLines(), IsEmpty());
}

TEST_F(JobTrouble, WaitsForASilentWorkerButNotForEver) {
  pb::BatchProgress& batch = AddBatch(1, kMinute);
  StartOneJob().set_gone(true);
  batch.set_ok(1);
  queue_[0].phase = JobPhase::kSuspended;
  LookFor(60 * kMinute);
  ASSERT_THAT(queue_, SizeIs(1));
  queue_[0].phase = JobPhase::kRunning;
  LookFor(14 * kMinute);
  EXPECT_THAT(queue_, SizeIs(1));
  LookFor(3 * kMinute);
  EXPECT_THAT(queue_, IsEmpty());
}

TEST_F(JobTrouble, KeepsTheReasonOfAJobThatEndsBeforeItsWorkerIsMissed) {
  AddBatch(1, kMinute);
  pb::Member& worker = StartOneJob();
  queue_[0] = {"1_1", JobPhase::kEnded, "n1", "OUT_OF_MEMORY"};
  LookAtQueue();
  queue_.clear();
  LookAtQueue();
  worker.set_gone(true);
  Look();
  EXPECT_THAT(JobLines(), Contains("job 1_1 on n1: failed (OUT_OF_MEMORY)"));
}

TEST_F(JobTrouble, PausesAfterTenJobsHaveEndedUnderOneTask) {  // R219
  pb::BatchProgress& batch = AddBatch(1, kMinute);
  for (uint32_t ended = 1; ended <= kEndedJobsMax; ++ended) {
    EXPECT_THAT(Causes(), IsEmpty());
    pb::Member& worker = StartOneJob();
    worker.set_gone(true);
    worker.set_confirmed(true);
    queue_.clear();
    batch.set_ended_jobs(ended);
  }
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Summary(), HasSubstr("10 jobs have ended while task 1.1 ran"));
  EXPECT_THAT(Causes(), Contains("slurm_task_ends_jobs"));
  // The task may save its state, and need many whole jobs.
  EXPECT_EQ(LookAtQueue().submit, 1u);
  StartJobs();
  LookFor(11 * kMinute);
  status_.mutable_members()->rbegin()->set_gone(true);
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(JobTrouble, TheLogNamesTheNodeOfAJobThatNoListHasShownThere) {
  AddBatch(1, kMinute);
  Look();
  queue_.clear();
  logs_["1_1"] = {"/log", true, "level=info event=node text=\"n7\"\nno such module"};
  Look();
  EXPECT_THAT(JobLines(), ElementsAre("job 1_1 on n7: failed (no such module)"));
  now_ += kMinute;
  EXPECT_THAT(Look().avoid, ElementsAre("n7"));
}

TEST_F(JobTrouble, ThePauseEndsWithTheTaskThatEndsJobs) {  // R219
  pb::BatchProgress& batch = AddBatch(1, kMinute);
  batch.set_ended_jobs(kEndedJobsMax);
  pb::Member& worker = StartOneJob();
  worker.set_gone(true);
  worker.set_confirmed(true);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.clear_ended_jobs();
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(JobTrouble, NeitherASilenceNorOneCrashOfAllWorkersCausesAPause) {
  AddBatch(1000, kMinute);
  StartOneJob();
  LookAtQueue();
  StartJobs();
  for (const bool is_gone : {false, true, false, true}) {
    for (pb::Member& worker : *status_.mutable_members()) worker.set_gone(is_gone);
    EXPECT_EQ(LookAtQueue().submit, 0u);
  }
  queue_.clear();
  EXPECT_EQ(LookAtQueue().submit, 100u);
  EXPECT_EQ(Summary(),
            "0 workers, 100 jobs in the queue (Priority)\n--max-workers allows 100 workers");
}

TEST_F(JobTrouble, ASlowStartThatSucceedsExcusesTheOthers) {
  AddBatch(1000, kMinute);
  StartOneJob();
  LookAtQueue();
  for (Job& job : queue_) job.phase = JobPhase::kRunning;
  LookFor(6 * kMinute);
  EXPECT_THAT(Causes(), ElementsAre("slurm_job_stuck"));
  AddWorker("slurm-2_1");
  LookAtQueue();
  EXPECT_THAT(Causes(), IsEmpty());
}

TEST_F(JobTrouble, ReadsOnlyAFewLogsAtEachLook) {
  AddBatch(1000, kMinute);
  StartOneJob();
  LookAtQueue();
  for (const JobPhase phase : {JobPhase::kRunning, JobPhase::kEnded}) {
    logs_.clear();
    for (Job& job : queue_) job.phase = phase;
    LookFor(Seconds(30));
    EXPECT_THAT(logs_, SizeIs(kLogsPerLookMax));
  }
}

TEST(BadNodes, AFaultOfTheWholeSiteBlamesNoNodeForLong) {
  const Instant now(kMinute);
  BadNodes nodes;
  for (const char* name : {"n1", "n2", "n1", "", "$(n3)"}) nodes.OnFailed(now, name);
  EXPECT_THAT(nodes.ToAvoid(now), ElementsAre("n1", "n2"));
  nodes.OnPassed("n4");
  EXPECT_THAT(nodes.ToAvoid(now), IsEmpty());
  nodes.OnFailed(now, "n2");
  nodes.OnPassed("n4");
  EXPECT_THAT(nodes.ToAvoid(now), ElementsAre("n2"));
  EXPECT_THAT(nodes.ToAvoid(now + 360 * kMinute), IsEmpty());
  nodes.OnPassed("n2");
  EXPECT_THAT(nodes.ToAvoid(now), IsEmpty());
}

TEST(JobRemoval, CancelsTheJobsThatAListShowsLateOrNever) {
  const Instant now(kMinute);
  JobRemoval removal(now, {"lsf"}, {{"7"}, true});
  const JobRemoval::Step first = removal.Next(now, {});
  EXPECT_THAT(first.unlisted, ElementsAre("7"));
  EXPECT_EQ(first.state, JobRemoval::State::kGoesOn);
  EXPECT_THAT(removal.Next(now + Seconds(14), {{"8"}}).cancel, ElementsAre("8"));
  EXPECT_EQ(removal.Next(now + Seconds(16), {}).state, JobRemoval::State::kDone);
}

}  // namespace
}  // namespace fanmill::fleet
