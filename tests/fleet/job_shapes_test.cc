// Checks which shapes of tasks get Slurm jobs, and how they divide --max-workers.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "lib/core/limits.h"
#include "tests/fleet/allocation_rig.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr JobShape kOneGpu{.gpus = 1};
constexpr uint64_t kOneGib = uint64_t{1} << 30;

class JobShapes : public AllocationTest {
 protected:
  explicit JobShapes(uint32_t workers_max = 6) : AllocationTest(workers_max) {}

  // Adds a started batch whose tasks take an hour.
  pb::BatchProgress& AddShaped(uint64_t tasks, const JobShape& shape) {
    pb::BatchProgress& batch = AddBatch(tasks, 60 * kMinute);
    batch.set_started(true);
    batch.set_startable(tasks);
    batch.mutable_needs()->set_memory_bytes(shape.memory_bytes);
    if (shape.cpus > 1) batch.mutable_needs()->set_cpus(shape.cpus);
    if (shape.gpus > 0) AddNeed(batch, kGpu, shape.gpus);
    return batch;
  }
  static void AddNeed(pb::BatchProgress& batch, const char* name, uint32_t count) {
    pb::Amount& amount = *batch.mutable_needs()->add_items();
    amount.set_name(name);
    amount.set_count(count);
  }
  // Each job starts at once, and each drained worker leaves.
  void Settle() {
    for (int look = 0; look < 120; ++look) {
      const std::string drain = Look().drain;
      if (!drain.empty()) Leave(drain);
      StartJobs();
    }
  }
  void Leave(const std::string& name) {
    std::erase_if(queue_,
                  [&name](const Job& job) { return SchedulerKind().WorkerOf(job.id) == name; });
    for (pb::Member& member : *status_.mutable_members()) {
      if (member.name() == name) member.set_gone(true);
    }
  }
  int64_t JobsFor(const JobShape& shape) const {
    return std::ranges::count(queue_, shape, &Job::shape);
  }
};

class OneJob : public JobShapes {
 protected:
  OneJob() : JobShapes(1) {}
};

TEST_F(JobShapes, AGpuBatchGetsItsPartOfTheWorkersFromACpuBatch) {
  AddShaped(1000, {}).set_places(4);
  Settle();
  EXPECT_EQ(JobsFor({}), 6);
  AddShaped(1000, kOneGpu).set_places(1);
  Settle();
  EXPECT_EQ(JobsFor({}), 3);
  EXPECT_EQ(JobsFor(kOneGpu), 3);
  EXPECT_THAT(Summary(), HasSubstr("for tasks with 1 gpu: 3 workers"));
  const uint32_t submissions = arrays_;
  Settle();
  EXPECT_EQ(arrays_, submissions) << "no job moves back";
}

TEST_F(JobShapes, TasksWithAShareFillEachGpuEvenAfterASmallFirstJob) {
  pb::BatchProgress& batch = AddShaped(1, kOneGpu);
  batch.mutable_needs()->mutable_items(0)->set_shares(4);
  batch.set_sealed(true);
  EXPECT_EQ(Look().tasks, 1u);
  StartJobs();
  batch.set_places(1);
  batch.set_outstanding(1);
  batch.set_tasks(9);
  batch.set_startable(8);
  for (int look = 0; look < 60; ++look) {
    const Allocation::Step step = Look();
    EXPECT_TRUE(step.submit == 0 || step.tasks >= 4);
  }
  EXPECT_EQ(JobsFor({.gpus = 1, .shares = 4}), 3);
  EXPECT_THAT(Summary(), HasSubstr("for tasks with 1/4 gpu: 1 worker"));
}

TEST_F(JobShapes, TheFirstTaskOfAnOpenBatchGetsAJobWithRoomForAllShares) {
  AddShaped(1, kOneGpu).mutable_needs()->mutable_items(0)->set_shares(4);
  EXPECT_EQ(Look().tasks, 4u);
}

TEST_F(JobShapes, AJobForASharedGpuHasRoomForBlockedTasksUpToMaxRunning) {
  pb::BatchProgress& batch = AddShaped(1, kOneGpu);
  batch.mutable_needs()->mutable_items(0)->set_shares(4);
  batch.set_sealed(true);
  batch.set_tasks(9);
  batch.set_blocked(8);
  batch.set_max_running(3);
  EXPECT_EQ(Look().tasks, 3u);
}

TEST_F(JobShapes, AShapeWhoseJobWaitsHoldsOnlyOneWorker) {
  AddShaped(1000, {}).set_places(4);
  queue_ = {{"99_1", JobPhase::kRunning, "", "", kOneGpu}};  // from an earlier process
  AddShaped(1000, kOneGpu);
  Settle();
  EXPECT_EQ(JobsFor({}), 5);
  EXPECT_EQ(JobsFor(kOneGpu), 1);
}

TEST_F(OneJob, OnlyAnIdleWorkerMakesRoomForAnotherShape) {
  AddShaped(1, {}).set_places(4);
  Settle();
  status_.mutable_batches(0)->set_startable(0);
  EXPECT_EQ(Look().drain, "");
  AddShaped(1, kOneGpu);
  status_.mutable_members(0)->set_running(1);
  EXPECT_EQ(Look().drain, "");
  status_.mutable_members(0)->set_running(0);
  EXPECT_EQ(Look().drain, "slurm-1_1");
}

TEST_F(OneJob, ShapesTakeTurnsWithTheOnlyJob) {
  AddShaped(1000, {}).set_places(4);
  AddShaped(1000, kOneGpu).set_places(1);
  for (const JobShape& shape : {JobShape(), kOneGpu, JobShape()}) {
    Settle();
    ASSERT_THAT(queue_, SizeIs(1));
    EXPECT_EQ(queue_[0].shape, shape);
    Leave(SchedulerKind().WorkerOf(queue_[0].id));
  }
  EXPECT_EQ(arrays_, 3u);
}

TEST_F(JobShapes, ARefusedShapeLetsTheOthersContinue) {
  AddShaped(10, kOneGpu);
  AddShaped(1000, {}).set_places(4);
  EXPECT_EQ(allocation_.Next(now_, &queue_, status_).shape, kOneGpu);
  allocation_.OnSubmitFailed(now_, {"slurm_refused", "no such node", ""});
  EXPECT_EQ(LookAtQueue().submit, 1u);
  EXPECT_EQ(JobsFor({}), 1);
  EXPECT_THAT(Summary(), HasSubstr("for tasks with 1 gpu: no such node; next attempt in"));
  status_.mutable_states(0)->set_phase(pb::BATCH_CANCELLED);
  Look();
  EXPECT_THAT(Causes(), IsEmpty());
}

TEST_F(JobShapes, RequestsFourShapesOfTheMostBatches) {
  for (uint32_t batch = 1; batch <= kBatchesMax; ++batch) {
    AddShaped(1, {.memory_bytes = batch * kOneGib});
  }
  EXPECT_EQ(LookAtQueue().submit, kShapesAtOnceMax);
  EXPECT_THAT(Summary(), HasSubstr("batch 5 gets jobs later"));
  status_.mutable_states(0)->set_phase(pb::BATCH_CANCELLED);
  EXPECT_THAT(Look().cancel, ElementsAre("1_1"));
  EXPECT_EQ(JobsFor({.memory_bytes = 5 * kOneGib}), 1);
}

TEST_F(JobShapes, CountsOnlyTheTasksThatMayStartNow) {  // R163, R169, R170, R173
  pb::BatchProgress& batch = AddShaped(1000, kOneGpu);
  batch.set_startable(0);
  batch.set_blocked(1000);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.clear_blocked();
  batch.set_started(false);
  status_.mutable_states(0)->set_phase(pb::FORMING);
  batch.set_wait_kind(pb::WAIT_EARLIER_BATCH);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.set_wait_kind(pb::WAIT_TURN);
  batch.set_max_running(2);
  EXPECT_EQ(Look().tasks, 2u);
}

TEST_F(JobShapes, JobsThatAreSubmittedTogetherDivideTheWaitingTasks) {
  pb::BatchProgress& batch = AddShaped(8, kOneGpu);
  batch.set_startable(2);
  for (int job = 0; job < 2; ++job) {
    EXPECT_EQ(LookAtQueue().submit, 1u);
    StartJobs();
    batch.set_places(job + 1);
    batch.set_startable(1);
  }
  Look();
  batch.set_startable(2);
  const Allocation::Step step = Look();
  EXPECT_EQ(step.submit, 2u);
  EXPECT_EQ(step.tasks, 1u);
}

TEST_F(JobShapes, ARetryWithMoreMemoryGetsALargerJob) {  // R167
  pb::BatchProgress& batch = AddShaped(2, {.memory_bytes = kOneGib});
  batch.set_memory_retries(2);
  batch.set_memory_wanted_bytes(2 * kOneGib);
  EXPECT_EQ(LookAtQueue().submit, 1u);
  EXPECT_EQ(JobsFor({.memory_bytes = 2 * kOneGib}), 1);
}

TEST_F(JobShapes, NamesTheBatchesThatNoJobSuits) {  // R164
  AddNeed(AddShaped(1, {}), "licence", 1);
  for (size_t batch = 0; batch < kBatchesWithoutJobsMax; ++batch) {
    AddShaped(1, {}).mutable_needs()->add_on()->add_any("h7");
  }
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Summary(), HasSubstr("batch 1 gets no jobs: it needs licence"));
  EXPECT_THAT(Summary(), HasSubstr("batch 2 gets no jobs: jobs do not match its --on"));
  EXPECT_THAT(Summary(), HasSubstr("further batches that get no jobs: 1"));
  status_.mutable_batches(1)->mutable_needs()->mutable_on(0)->add_any("lab");  // a tag of the jobs
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(JobShapes, ReplacesAWorkerWithTooLittleTimeLeft) {  // R168
  pb::BatchProgress& batch = AddShaped(1, {});
  queue_ = {{"7_1", JobPhase::kRunning}};
  AddWorker(SchedulerKind().WorkerOf("7_1"));
  batch.set_time_wanted_us((240 * kMinute).count());  // the mean is an hour
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(Causes(), ElementsAre("slurm_job_too_short"));
  batch.set_time_wanted_us((238 * kMinute).count());
  EXPECT_EQ(LookAtQueue().submit, 1u);
}

TEST_F(JobShapes, PausesLongerAfterEachJobThatCannotRunTheTasks) {
  AddShaped(1000, kOneGpu);
  for (const char* pause : {"1 min", "7 min"}) {
    while (Look().submit == 0) {
    }
    StartJobs();
    status_.mutable_members()->rbegin()->mutable_offer()->clear_items();
    for (int look = 0; look < 3; ++look) EXPECT_EQ(Look().submit, 0u);
    EXPECT_THAT(Causes(), ElementsAre("slurm_job_unfit"));
    EXPECT_THAT(Summary(), HasSubstr(std::string("has 0 gpu; next attempt in ") + pause));
  }
}

}  // namespace
}  // namespace fanmill::fleet
