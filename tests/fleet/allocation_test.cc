// How many Slurm jobs a cluster requests, against a clock and a queue of the test's own.
#include "lib/fleet/allocation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "absl/strings/str_cat.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

constexpr Duration kMinute = Seconds(60);

class AllocationTest : public ::testing::Test {
 protected:
  // The caller's part: a look every 5 s, with the queue where it is needed.
  Allocation::Step Look() {
    now_ += Seconds(5);
    const bool asks = allocation_.NeedsQueue(now_);
    Allocation::Step step = allocation_.Next(now_, asks ? &queue_ : nullptr, status_);
    if (!step.failed.empty()) allocation_.OnFailure(now_, "job " + step.failed[0] + " failed");
    for (const std::string& id : step.cancel) {
      std::erase_if(queue_, [&id](const Job& job) { return job.id == id; });
    }
    std::vector<std::string> jobs;
    if (step.submit > 0) ++arrays_;
    for (uint32_t task = 1; task <= step.submit; ++task) {
      jobs.push_back(absl::StrCat(arrays_, "_", task));
      queue_.push_back({jobs.back(), true, "Priority"});
    }
    allocation_.OnSubmitted(jobs);
    return step;
  }
  // Looks until the queue was read.
  Allocation::Step LookAtQueue() {
    Allocation::Step all;
    for (int i = 0; i < 7; ++i) {
      const Allocation::Step step = Look();
      all.submit += step.submit;
      all.failed.insert(all.failed.end(), step.failed.begin(), step.failed.end());
      all.cancel.insert(all.cancel.end(), step.cancel.begin(), step.cancel.end());
    }
    return all;
  }
  // All jobs start, and their workers join.
  void StartJobs() {
    for (Job& job : queue_) {
      if (!std::exchange(job.waiting, false)) continue;
      AddWorker(WorkerNameOf(job.id));
    }
  }
  void AddWorker(const std::string& name) {
    client::MemberStatus worker;
    worker.role = "worker";
    worker.name = name;
    worker.slots = 4;
    worker.ready = true;
    status_.members.push_back(worker);
  }
  client::BatchStatus& AddBatch(uint64_t tasks, Duration cost) {
    client::BatchStatus batch;
    batch.batch = static_cast<uint32_t>(status_.batches.size()) + 1;
    batch.phase = "running";
    batch.tasks = tasks;
    batch.cost = cost;
    batch.age = 10 * kMinute;
    status_.batches.push_back(batch);
    return status_.batches.back();
  }

  Allocation allocation_{{100, 240 * kMinute}};
  client::ClusterStatus status_;
  std::vector<Job> queue_;
  Instant now_ = Instant(Seconds(1000));
  uint32_t arrays_ = 0;
};

TEST_F(AllocationTest, RequestsNothingWhileNoTaskWaits) {
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(allocation_.Describe(now_), HasSubstr("no tasks are waiting"));
  client::BatchStatus& batch = AddBatch(10, kMinute);
  batch.held = true;
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.held = false;
  batch.outstanding = 4;
  batch.ok = 6;
  EXPECT_EQ(LookAtQueue().submit, 0u);
}

TEST_F(AllocationTest, DoublesTheJobsWithTheWorkersThatJoin) {
  AddBatch(100'000, kMinute);
  std::vector<uint32_t> submitted;
  for (int round = 0; round < 8; ++round) {
    submitted.push_back(Look().submit);
    EXPECT_EQ(LookAtQueue().submit, 0u) << "the jobs still wait";
    StartJobs();
  }
  EXPECT_THAT(submitted, ElementsAre(1, 1, 2, 4, 8, 16, 32, 36));
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(allocation_.Describe(now_), HasSubstr("--max-workers allows 100 workers"));
}

TEST_F(AllocationTest, RequestsAMinuteOfWorkForEachSlot) {
  AddWorker("here");  // 4 slots
  client::BatchStatus& batch = AddBatch(239, Seconds(1));
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(allocation_.Describe(now_), HasSubstr("less than a minute"));
  batch.tasks = 600;
  EXPECT_EQ(Look().submit, 1u);
  batch.outstanding = 4;  // long tasks fill the slots, and few wait
  batch.tasks = 5;
  batch.cost = 60 * kMinute;
  EXPECT_THAT(Look().cancel, IsEmpty());
}

TEST_F(AllocationTest, ReplacesAWorkerThatDrains) {
  AddWorker("here");
  client::BatchStatus& batch = AddBatch(104, Seconds(1));
  batch.outstanding = 4;
  EXPECT_EQ(LookAtQueue().submit, 0u);
  status_.members.back().draining = true;
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, WaitsAMinuteForTheRunTimesOfANewBatch) {
  AddWorker("here");
  client::BatchStatus& batch = AddBatch(1000, Duration{0});
  batch.age = Seconds(1);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.age = kMinute;
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, RequestsNothingForABatchThatWaitsForMoreThanWorkers) {
  AddWorker("here");
  client::BatchStatus& batch = AddBatch(1000, kMinute);
  batch.waiting = "the sink is full";
  EXPECT_EQ(LookAtQueue().submit, 0u);
  batch.waiting.clear();
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, RequestsOneWorkerAtOnceWhereThereIsNone) {
  AddBatch(1, Duration{0}).age = Duration{0};
  EXPECT_EQ(Look().submit, 1u);
}

TEST_F(AllocationTest, RequestsTheWorkersWithoutWhichABatchDoesNotStart) {
  client::BatchStatus& batch = AddBatch(1, Seconds(1));
  batch.phase = "forming";
  batch.min_workers = 3;
  uint32_t submitted = 0;
  for (int round = 0; round < 5; ++round) {
    submitted += Look().submit;
    StartJobs();
  }
  EXPECT_EQ(submitted, 3u);
}

TEST_F(AllocationTest, CancelsJobsThatAreNotNeededAndLeavesThoseThatRun) {
  client::BatchStatus& batch = AddBatch(1000, kMinute);
  for (int round = 0; round < 3; ++round) {
    Look();
    StartJobs();
  }
  EXPECT_EQ(Look().submit, 4u);
  batch.ok = 1000;
  EXPECT_THAT(Look().cancel, SizeIs(4));
  EXPECT_THAT(queue_, SizeIs(4));
  EXPECT_THAT(LookAtQueue().cancel, IsEmpty());
}

TEST_F(AllocationTest, PausesLongerAfterEachJobWhoseWorkerNeverJoined) {
  AddBatch(1000, kMinute);
  std::vector<int64_t> pauses;
  for (int round = 0; round < 8; ++round) {
    while (Look().submit == 0) {
    }
    EXPECT_THAT(queue_, SizeIs(1));
    queue_.clear();
    while (Look().failed.empty()) {
    }
    const Instant failed = now_;
    if (round == 1) {
      EXPECT_THAT(allocation_.Describe(now_), HasSubstr("job 2_1 failed; next attempt in 2 min"));
    }
    while (allocation_.Next(now_, &queue_, status_).submit == 0) now_ += Seconds(1);
    pauses.push_back((now_ - failed) / kMinute);
  }
  EXPECT_THAT(pauses, ElementsAre(1, 2, 4, 8, 16, 32, 60, 60));
  Look();
  StartJobs();
  Look();
  EXPECT_THAT(allocation_.Describe(now_), Not(HasSubstr("failed"))) << "a worker has joined";
}

TEST_F(AllocationTest, KnowsTheJobsOfAnEarlierProcess) {
  AddBatch(1000, kMinute);
  queue_ = {{"7_1", false, "None"}, {"7_2", false, "None"}, {"7_3", true, "Resources"}};
  AddWorker(WorkerNameOf("7_1"));
  AddWorker(WorkerNameOf("7_2"));
  EXPECT_EQ(Look().submit, 1u) << "2 workers have joined, and 1 job waits";
  EXPECT_THAT(allocation_.Describe(now_), HasSubstr("2 workers, 2 jobs in the queue (Resources)"));
}

TEST_F(AllocationTest, AWorkerThatLeftBetweenTwoLooksHadJoined) {
  AddBatch(1, Seconds(1));
  EXPECT_EQ(Look().submit, 1u);
  StartJobs();
  queue_.clear();
  status_.members.back().gone = true;
  EXPECT_THAT(LookAtQueue().failed, IsEmpty());
}

TEST_F(AllocationTest, AJobThatSlurmPutBackIntoTheQueueIsNoFailure) {
  AddBatch(1000, kMinute);
  Look();
  StartJobs();
  Look();
  status_.members.back().gone = true;
  status_.members.back().ready = false;
  for (Job& job : queue_) job.waiting = true;
  EXPECT_THAT(LookAtQueue().failed, IsEmpty());
  EXPECT_THAT(allocation_.Describe(now_), HasSubstr("0 workers"));
}

TEST_F(AllocationTest, NamesABatchWhoseTasksAreLongerThanAJob) {
  AddBatch(10, 360 * kMinute);
  EXPECT_EQ(LookAtQueue().submit, 0u);
  EXPECT_THAT(allocation_.Describe(now_),
              HasSubstr("batch 1 gets no jobs: a task takes about 6 h, and a job ends after 4 h"));
}

TEST_F(AllocationTest, NamesABatchWithoutAnEndInTwoWholeJobs) {
  client::BatchStatus& batch = AddBatch(10, Duration{0});
  batch.outstanding = 4;
  EXPECT_EQ(Look().submit, 1u);
  for (int look = 0; look <= 8 * 60 * 12; ++look) Look();
  EXPECT_THAT(allocation_.Describe(now_), HasSubstr("batch 1 gets no jobs: no task has ended for"));
  EXPECT_THAT(queue_, IsEmpty());
  batch.ok = 1;
  EXPECT_EQ(LookAtQueue().submit, 1u);
}

}  // namespace
}  // namespace fanmill::fleet
