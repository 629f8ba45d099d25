// How many Slurm jobs a cluster requests, against a clock and a queue of the test's own.
#include "fleet/jobs/allocation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/fleet/allocation_rig.h"
#include "tests/fleet/slurm_rig.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

TEST_F(AllocationTest, RequestsNothingWhileNoTaskWaits) {
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Summary(), HasSubstr("no tasks are waiting"));
  pb::BatchProgress& batch = AddBatch(10, kMinute);
  batch.set_hold(true);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.set_hold(false);
  batch.set_outstanding(4);
  batch.set_ok(6);
  EXPECT_EQ(LookAtQueue().submit, 0u);
}

TEST_F(AllocationTest, RequestsNothingForAPausedBatch) {  // R155
  pb::BatchProgress& batch = AddBatch(10, kMinute);
  batch.set_paused(true);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.set_paused(false);
  EXPECT_EQ(LookAtQueue().submit, 1u);
}

TEST_F(AllocationTest, RequestsAllJobsWhenTheFirstOneHasAWorker) {
  AddBatch(100'000, kMinute);
  EXPECT_EQ(LookAtQueue().submit, 1u);
  EXPECT_THAT(Summary(), HasSubstr("further jobs follow when the first one has a worker"));
  StartJobs();
  EXPECT_EQ(LookAtQueue().submit, 99u);
  EXPECT_EQ(arrays_, 2u);
  EXPECT_THAT(Summary(), HasSubstr("--max-workers allows 100 workers"));
}

TEST_F(AllocationTest, RequestsAMinuteOfWorkForEachSlot) {
  AddWorker("here");  // 4 slots
  pb::BatchProgress& batch = AddBatch(239, Seconds(1));
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Summary(), HasSubstr("less than a minute"));
  batch.set_tasks(600);
  EXPECT_EQ(Look().submit, 1u);
  batch.set_outstanding(4);  // long tasks fill the slots, and few wait
  batch.set_tasks(5);
  batch.set_cost_us((60 * kMinute).count());
  EXPECT_THAT(Look().cancel, IsEmpty());
}

TEST_F(AllocationTest, ReplacesAWorkerThatDrains) {
  AddWorker("here");
  pb::BatchProgress& batch = AddBatch(104, Seconds(1));
  batch.set_outstanding(4);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  status_.mutable_members()->rbegin()->set_draining(true);
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, WaitsAMinuteForTheRunTimesOfANewBatch) {
  AddWorker("here");
  pb::BatchProgress& batch = AddBatch(1000, Duration{0});
  batch.set_age_us(Seconds(1).count());
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.set_age_us(kMinute.count());
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, RequestsNothingForABatchThatWaitsForMoreThanWorkers) {
  AddWorker("here");
  pb::BatchProgress& batch = AddBatch(1000, kMinute);
  batch.set_wait_kind(pb::WAIT_SINK_FULL);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.clear_wait_kind();
  EXPECT_EQ(Look().submit, 1u);
}

// R152, R224
TEST_F(AllocationTest, GoesByTheKindOfAReasonAndRequestsJobsIfItIsUnknown) {
  AddWorker("here");
  pb::BatchProgress& batch = AddBatch(1000, kMinute);
  batch.set_waiting("all slots are taken");
  for (const pb::WaitKind kind : {pb::WAIT_SERVER, pb::WAIT_BACK_OFF, pb::WAIT_REMOTE}) {
    batch.set_wait_kind(kind);
    EXPECT_EQ(LookAtQueue().submit, 0u) << kind;
  }
  batch.set_wait_kind(static_cast<pb::WaitKind>(99));
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, RequestsOneWorkerAtOnceWhereThereIsNone) {
  AddBatch(1, Duration{0}).set_age_us(0);
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, RequestsTheWorkersWithoutWhichABatchDoesNotStart) {
  pb::BatchProgress& batch = AddBatch(1, Seconds(1));
  status_.mutable_states(0)->set_phase(pb::FORMING);
  batch.set_min_workers(3);
  uint32_t submitted = 0;
  for (int round = 0; round < 5; ++round) {
    submitted += Look().submit;
    StartJobs();
  }
  EXPECT_EQ(submitted, 3u);
}

TEST_F(AllocationTest, CancelsJobsThatAreNotNeededAndLeavesThoseThatRun) {
  pb::BatchProgress& batch = AddBatch(1000, kMinute);
  Look();
  StartJobs();
  EXPECT_EQ(LookAtQueue().submit, 99u);
  batch.set_cost_us(1);
  EXPECT_THAT(Look().cancel, IsEmpty()) << "an estimate may change again";
  batch.set_ok(1000);
  EXPECT_THAT(Look().cancel, SizeIs(99));
  EXPECT_THAT(queue_, SizeIs(1));
  EXPECT_THAT(LookAtQueue().cancel, IsEmpty());
}

TEST_F(AllocationTest, PausesLongerAfterEachJobWhoseWorkerNeverJoined) {
  AddBatch(1000, kMinute);
  std::vector<size_t> jobs;
  std::vector<int64_t> pauses;
  for (int round = 0; round < 6; ++round) {
    while (Look().submit == 0) {
    }
    jobs.push_back(queue_.size());
    queue_.clear();
    while (Look().failed.empty()) {
    }
    const Instant failed = now_;
    if (round == 0) {
      EXPECT_THAT(Summary(), ::testing::ContainsRegex("job 1_1 failed.*; next attempt in 1 min"));
    }
    while (allocation_.Next(now_, &queue_, status_).submit == 0) now_ += Seconds(1);
    pauses.push_back((now_ - failed) / kMinute);
  }
  EXPECT_THAT(pauses, ElementsAre(1, 6, 24, 60, 140, 140));
  EXPECT_THAT(jobs, ElementsAre(1, 2, 3, 1, 2, 2));
  Look();
  StartJobs();
  Look();
  EXPECT_THAT(Summary(), Not(HasSubstr("failed"))) << "a worker has joined";
}

TEST_F(AllocationTest, KnowsTheJobsOfAnEarlierProcess) {
  AddBatch(1000, kMinute);
  queue_ = {{"6_1", JobPhase::kEnded},
            {"7_1", JobPhase::kRunning},
            {"7_2", JobPhase::kRunning},
            {"7_3", JobPhase::kWaiting, "", "Resources"}};
  AddWorker(SchedulerKind().WorkerOf("7_1"));
  AddWorker(SchedulerKind().WorkerOf("7_2"));
  EXPECT_EQ(Look().submit, 97u) << "2 workers have joined, and 1 job waits";
  EXPECT_THAT(Summary(), HasSubstr("2 workers, 98 jobs in the queue (Resources)"));
}

TEST_F(AllocationTest, AWorkerThatLeftBetweenTwoLooksHadJoined) {
  AddBatch(1, Seconds(1));
  EXPECT_EQ(Look().submit, 1u);
  StartJobs();
  queue_.clear();
  status_.mutable_members()->rbegin()->set_gone(true);
  EXPECT_THAT(LookAtQueue().failed, IsEmpty());
}

TEST_F(AllocationTest, AJobThatSlurmPutBackIntoTheQueueIsNoFailure) {
  AddBatch(1000, kMinute);
  Look();
  StartJobs();
  Look();
  status_.mutable_members()->rbegin()->set_gone(true);
  status_.mutable_members()->rbegin()->set_ready(false);
  for (Job& job : queue_) job.phase = JobPhase::kWaiting;
  EXPECT_THAT(LookAtQueue().failed, IsEmpty());
  EXPECT_THAT(Summary(), HasSubstr("0 workers"));
}

TEST_F(AllocationTest, NamesABatchWhoseTasksAreLongerThanAJob) {
  AddBatch(10, 360 * kMinute);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Summary(),
              HasSubstr("batch 1 gets no jobs: a task takes about 6 h, and a job ends after 4 h"));
  EXPECT_THAT(Causes(), ElementsAre("slurm_job_too_short"));
}

TEST_F(AllocationTest, RequestsNoJobForAGang) {
  pb::BatchProgress& batch = AddBatch(2, kMinute);
  batch.mutable_gang()->set_parts(2);
  batch.set_wait_kind(pb::WAIT_NO_WORKER);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Summary(), HasSubstr("batch 1 gets no jobs: with --nodes"));
  EXPECT_THAT(Causes(), ElementsAre("slurm_gang"));
}

TEST_F(AllocationTest, RequestsAJobThatIsAMinuteLongerThanItsTask) {
  AddBatch(1, 239 * kMinute);
  EXPECT_EQ(LookAtQueue().submit, 1u);
}

TEST_F(AllocationTest, NamesABatchWithoutAnEndInTwoWholeJobs) {
  pb::BatchProgress& batch = AddBatch(10, Duration{0});
  batch.set_outstanding(4);
  EXPECT_EQ(Look().submit, 1u);
  for (int look = 0; look <= (8 * 60 + 1) * 12; ++look) Look();
  EXPECT_THAT(Summary(), HasSubstr("batch 1 gets no jobs: no task has ended for"));
  EXPECT_THAT(queue_, IsEmpty());
  batch.set_ok(1);
  EXPECT_EQ(LookAtQueue().submit, 1u);
}

TEST_F(AllocationTest, GoesOnWithATaskThatResumesInEachJob) {  // R294
  pb::BatchProgress& batch = AddBatch(10, Duration{0});
  batch.set_outstanding(4);
  batch.set_retried(4);
  for (int look = 0; look <= (8 * 60 + 1) * 12; ++look) Look();
  EXPECT_THAT(Summary(), testing::Not(HasSubstr("gets no jobs")));
}

TEST_F(AllocationTest, ReplacesAJobThatSlurmHoldsAfterAFailure) {
  AddBatch(1000, kMinute);
  Look();
  queue_[0] = SlurmJobOf("1_1", "PENDING", "launch failed requeued held");
  EXPECT_THAT(LookAtQueue().abandon, ElementsAre("1_1"));
  EXPECT_THAT(Causes(), ElementsAre("slurm_job_failed"));
  EXPECT_EQ(LookAtQueue().submit, 2u);
}

TEST_F(AllocationTest, ReportsAJobThatFailsLaterAndReplacesItWithoutAPause) {
  AddBatch(1, kMinute);
  Look();
  StartJobs();
  Look();
  status_.clear_members();
  queue_[0] = {"1_1", JobPhase::kFailed, "n1", "OOMKilled"};
  const Allocation::Step step = LookAtQueue();
  EXPECT_THAT(step.abandon, ElementsAre("1_1"));
  EXPECT_EQ(step.submit, 1u);
  EXPECT_THAT(JobLines(), ::testing::Contains("job 1_1 on n1: failed (OOMKilled)"));
}

TEST_F(AllocationTest, KeepsAnUnlistedJobWhileItsWorkerReplies) {
  AddBatch(1, kMinute);
  Look();
  StartJobs();
  queue_.clear();
  LookAtQueue();
  EXPECT_THAT(JobLines(), SizeIs(1));
  status_.mutable_members(0)->set_gone(true);
  Look();
  EXPECT_THAT(JobLines(), ElementsAre("job 2_1: waiting"));
}

TEST_F(AllocationTest, UsesAJobAgainWhoseCancelHasFailed) {
  pb::BatchProgress& batch = AddBatch(1, kMinute);
  LookAtQueue();
  batch.set_paused(true);
  EXPECT_THAT(allocation_.Next(now_, &queue_, status_).cancel, SizeIs(1));
  allocation_.OnCancelFailed();
  batch.set_paused(false);
  EXPECT_EQ(Look().submit, 0u);
}

struct LaggingList : AllocationTest {
  LaggingList() : AllocationTest(1, {"lsf"}) {}
};

TEST_F(LaggingList, ANewJobHasTimeToAppear) {
  AddBatch(1, kMinute);
  Look();
  queue_.clear();
  EXPECT_THAT(Look().failed, IsEmpty());
  EXPECT_THAT(Look().failed, IsEmpty());
  EXPECT_THAT(Look().failed, SizeIs(1));
}

TEST_F(AllocationTest, FindsAJobThatHasStartedJustBeforeItsCancel) {
  pb::BatchProgress& batch = AddBatch(1, kMinute);
  Look();
  batch.set_ok(1);
  EXPECT_THAT(Look().cancel, ElementsAre("1_1"));
  queue_ = {{"1_1", JobPhase::kRunning}};
  LookAtQueue();
  EXPECT_THAT(JobLines(), ElementsAre("job 1_1: starting"));
}

TEST_F(AllocationTest, AWaitingJobThatVanishesWasCancelled) {
  AddBatch(1000, kMinute);
  Look();
  queue_.clear();
  Look();
  EXPECT_THAT(JobLines(), ElementsAre("job 1_1: failed (it was cancelled)"));
}

TEST_F(AllocationTest, ReadsTheQueueBeforeItRepeatsASubmissionThatFailed) {
  AddBatch(1000, kMinute);
  EXPECT_EQ(allocation_.Next(now_, &queue_, status_).submit, 1u);
  allocation_.OnSubmitFailed(now_, {"slurm_refused", "timed out", ""});
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Causes(), ElementsAre("slurm_refused"));
  now_ += kMinute;
  queue_ = {{"9_1"}};  // Slurm has handled the request at last
  EXPECT_EQ(allocation_.Next(now_, nullptr, status_).submit, 0u);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Causes(), IsEmpty());
  EXPECT_THAT(JobLines(), ElementsAre("job 9_1: waiting"));
}

TEST_F(AllocationTest, RepeatsASubmissionThatMadeNoJob) {
  AddBatch(1000, kMinute);
  EXPECT_EQ(allocation_.Next(now_, &queue_, status_).submit, 1u);
  allocation_.OnSubmitFailed(now_, {"slurm_refused", "invalid partition", ""});
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_EQ(LookAtQueue().submit, 1u);
}

TEST_F(AllocationTest, WaitsForALongSetupButNotForAWorkerWithoutAReply) {
  AddBatch(1000, kMinute);
  Look();
  queue_[0] = {"1_1", JobPhase::kRunning, "n2"};
  for (int round = 0; round < 20; ++round) EXPECT_THAT(LookAtQueue().abandon, IsEmpty());
  EXPECT_THAT(JobLines(), ::testing::Contains("job 1_1 on n2: starting"));
  logs_["1_1"] = {"/log", true, "level=info event=started version=1"};
  EXPECT_THAT(LookAtQueue().abandon, IsEmpty());
  EXPECT_THAT(LookAtQueue().abandon, ElementsAre("1_1"));
  EXPECT_THAT(Causes(), ElementsAre("slurm_unreachable"));
  EXPECT_THAT(
      JobLines(),
      ::testing::Contains("job 1_1 on n2: failed (its worker got no reply from 10.0.0.1:21000)"));
}

TEST_F(AllocationTest, DoesNotBlameAWorkerForAnOutageOfTheController) {
  AddBatch(1000, kMinute);
  Look();
  queue_[0].phase = JobPhase::kRunning;
  logs_["1_1"] = {"/log", true, "level=info event=started version=1"};
  Look();
  now_ += 5 * kMinute;
  EXPECT_THAT(Look().abandon, IsEmpty());
}

TEST_F(AllocationTest, ReportsASuspendedJobSoonAfterItsWorkerFallsSilent) {
  AddBatch(1, Seconds(1)).set_outstanding(1);
  queue_ = {{"7_1"}};
  StartJobs();
  Look();
  EXPECT_THAT(JobLines(), ElementsAre("job 7_1 on n1: running"));
  queue_[0].phase = JobPhase::kSuspended;
  status_.mutable_members()->rbegin()->set_gone(true);
  Look();
  EXPECT_THAT(Summary(), HasSubstr("0 workers, 1 job silent"));
  Look();
  EXPECT_THAT(Summary(), HasSubstr("0 workers, 1 job suspended"));
  EXPECT_THAT(Causes(), ElementsAre("slurm_suspended"));
}

TEST_F(AllocationTest, AJobThatCannotStartIsAProblemOnlyWithoutWorkers) {
  AddBatch(1000, kMinute);
  Look();
  queue_[0] = SlurmJobOf("1_1", "PENDING", "PartitionTimeLimit");
  Look();
  EXPECT_THAT(Causes(), ElementsAre("slurm_time_limit"));
  EXPECT_TRUE(allocation_.Report(now_).is_awaited);
  AddWorker("here");
  Look();
  EXPECT_THAT(Summary(), HasSubstr("job 1_1 cannot start"));
  EXPECT_THAT(Causes(), IsEmpty());
  EXPECT_FALSE(allocation_.Report(now_).is_awaited);
}

TEST_F(AllocationTest, ReadsTheQueueTwiceAMinuteWhileNothingChanges) {
  AddBatch(1000, kMinute);
  LookAtQueue();
  queue_reads_ = 0;
  for (int look = 0; look < 120; ++look) Look();
  EXPECT_EQ(queue_reads_, 20u);
}

TEST_F(AllocationTest, ReportsOnlyTheLastJobsThatFailed) {
  AddBatch(1000, kMinute);
  for (size_t task = 0; task <= kFailedJobsReportedMax; ++task) {
    queue_.push_back({absl::StrCat("7_", task), JobPhase::kRunning});
  }
  Look();
  for (Job& job : queue_) job.phase = JobPhase::kEnded;
  EXPECT_THAT(LookAtQueue().failed, SizeIs(kFailedJobsReportedMax + 1));
  EXPECT_THAT(JobLines(), SizeIs(kFailedJobsReportedMax));
  EXPECT_THAT(Summary(), HasSubstr("next attempt in 1 min"));
}

}  // namespace
}  // namespace fanmill::fleet
