// Jobs of a scheduler end while their tasks run.
#include "tests/ventilator/played_cluster.h"
#include "tests/ventilator/steering_rig.h"

namespace fanmill::ventilator {
namespace {

// One job runs at a time. Like the allocator, the test gives it the size that the batch wants.
class JobEnds : public testing::Test, public Rig {
 protected:
  void Submit(uint64_t first_gib, uint64_t most_gib, uint64_t tasks = 1) {
    Tell();
    pb::Spec spec = SpecWith({.memory_bytes = first_gib * kGiB});
    spec.mutable_needs()->set_memory_max_bytes(most_gib * kGiB);
    StartBatchWith(*this, tasks, spec);
  }
  uint64_t WantedGib() { return std::max<uint64_t>(Progress(1).memory_wanted_bytes() / kGiB, 1); }
  // Returns the GiB of the job's first task, or 0 if it gets none.
  uint64_t StartJob(uint64_t gib = 0) {
    shape_.memory_bytes = (gib == 0 ? WantedGib() : gib) * kGiB;
    JoinWorker(*this, ++job_, shape_);
    held_ = Chunks();
    return held_.empty() ? 0 : std::max<uint64_t>(held_[0].memory_bytes() / kGiB, 1);
  }
  void ReportRunning() {
    Report(job_, [&](pb::LeaseReport& report) {
      for (const pb::TaskChunk& chunk : held_) report.add_held()->set_chunk(chunk.chunk());
      report.add_running()->set_chunk(held_.at(0).chunk());
    });
  }
  void KillJob() { Pass(Seconds(8)); }
  void StopTask(bool drains = true) {
    Report(job_, [&](pb::LeaseReport& report) {
      report.set_draining(drains);
      pb::HeldChunk& held = *report.add_held();
      held.set_chunk(held_.at(0).chunk());
      *held.mutable_returned() = *held.mutable_stopped() = RangeOf(0, 1);
    });
  }
  std::vector<uint64_t> SizesOfKilledJobs(bool reports) {
    std::vector<uint64_t> sizes;
    for (uint64_t gib = StartJob(); gib != 0 && sizes.size() < 20; gib = StartJob()) {
      sizes.push_back(gib);
      if (reports) ReportRunning();
      KillJob();
    }
    return sizes;
  }

  WorkerShape shape_{.slots = 1, .is_job = true};
  uint64_t job_ = 0;
  std::vector<pb::TaskChunk> held_;
};

TEST_F(JobEnds, ASlurmJobThatRequeuesItselfWaitsForASecondEachTime) {  // R282
  Tell();
  pb::Spec spec = SpecWith({.memory_bytes = kGiB});
  spec.mutable_job();
  StartBatchWith(*this, 1, spec);
  StartJob(1);
  for (uint32_t attempt = 2; attempt < 10; ++attempt) {
    StopTask(/*drains=*/false);
    Pass(Millis(900));
    EXPECT_TRUE(Chunks().empty());
    Pass(Millis(700));
    held_ = Chunks();
    ASSERT_EQ(held_.size(), 1u);
    EXPECT_EQ(held_[0].attempt(0), attempt);
  }
}

TEST_F(JobEnds, ASlurmJobKeepsItsCountOfRestartsInOneRow) {  // R282
  Tell();
  pb::Spec spec = SpecWith({.memory_bytes = kGiB});
  spec.mutable_job();
  StartBatchWith(*this, 1, spec);
  StartJob(1);
  const size_t rows_before = journal.size();
  for (int restart = 0; restart < 5; ++restart) {
    StopTask(/*drains=*/false);
    Pass(Millis(1600));
    held_ = Chunks();
  }
  StopTask(/*drains=*/false);
  std::vector<JournalRow> rows = journal;
  for (const Outgoing& outgoing : sent) {
    const auto* forget = std::get_if<JournalForget>(&outgoing.message);
    if (forget == nullptr) continue;
    for (const uint64_t row : forget->rows) rows[row - 1] = {row, 0, false, {}};
  }
  EXPECT_EQ(std::ranges::count(rows, 1u, &JournalRow::batch), rows_before + 1);

  DispatcherOptions options = RigOptions();
  options.epoch = kEpoch + 1;
  options.workers_are_new = true;
  Rig next(options, rows);
  next.state = state;
  next.Tell();
  pb::KnownFacts known;
  known.set_batch(1);
  known.set_answered_through(1);
  next.Facts(known);
  JoinWorker(next, 2, shape_);
  next.Pass(Seconds(1));
  EXPECT_EQ(next.Chunks().at(0).attempt(0), 7u);
}

TEST_F(JobEnds, DoubleTheMemoryUntilTheTaskIsLost) {  // R218
  Submit(1, 4);
  EXPECT_EQ(SizesOfKilledJobs(true), (std::vector<uint64_t>{1, 2, 4, 4, 4, 4}));
  EXPECT_EQ(Progress(1).memory_retries(), 2u);
  EXPECT_EQ(FactsOf(1).finalise(0).cause(),
            "its worker stopped responding 6 times while running it; its job may have run out of "
            "memory (--memory) or disk space; for the scheduler's reason: fanmill status");
}

TEST_F(JobEnds, CountBeforeAnyReportAndReachTheLargestSize) {  // R218
  Submit(1, 100);
  EXPECT_EQ(SizesOfKilledJobs(false),
            (std::vector<uint64_t>{1, 2, 4, 8, 16, 32, 64, 100, 100, 100}));
}

TEST_F(JobEnds, LimitATaskWithoutMemoryToo) {  // R218
  Submit(0, 0);
  EXPECT_EQ(SizesOfKilledJobs(false).size(), 6u);
}

TEST_F(JobEnds, SpareTheTasksThatWaitForASlot) {  // R218, R219
  Tell();
  StartBatchWith(*this, 100, SpecWith({.expected = Millis(1)}));
  StartJob();
  ASSERT_GT(Tasks(held_).size(), 1u);
  KillJob();
  EXPECT_EQ(Counted("R219"), 1u);
  EXPECT_EQ(Progress(1).ended_jobs_task(), 0u);
}

TEST_F(JobEnds, DoNotConcernOtherWorkers) {  // R218
  shape_.is_job = false;
  Submit(1, 4);
  EXPECT_EQ(SizesOfKilledJobs(true), std::vector<uint64_t>(6, 1));
  EXPECT_EQ(Progress(1).ended_jobs(), 0u);
}

TEST_F(JobEnds, LetATaskWaitOnlyForALimitedTime) {  // R218
  Submit(1, 4);
  for (const Duration wait : {Seconds(600), Seconds(3'600), Seconds(21'600), Seconds(21'600)}) {
    ASSERT_EQ(StartJob(), 1u);
    KillJob();
    EXPECT_EQ(StartJob(1), 0u);
    KillJob();
    TickAt(now + wait - Seconds(60));
    EXPECT_EQ(WantedGib(), 2u);
    Pass(Seconds(60));
  }
  EXPECT_EQ(StartJob(8), 2u);
}

TEST_F(JobEnds, TryAWorkerThatIsALittleLarger) {  // R218
  Submit(2, 8);
  StartJob(2);
  KillJob();
  EXPECT_EQ(StartJob(3), 3u);
}

TEST_F(JobEnds, InOrderRaiseTheMemoryFromTheSecondOnAndEndNoTask) {  // R218, R219
  Submit(1, 4, 3);
  StartJob();
  AckWhole({held_.at(0).chunk()});
  held_ = Chunks();
  for (const uint64_t gib : {1, 2, 4, 4, 4, 4, 4, 4, 4, 4}) {
    StopTask();
    KillJob();
    ASSERT_EQ(StartJob(), gib);
  }
  EXPECT_EQ(Progress(1).ended_jobs(), 10u);
  EXPECT_EQ(Progress(1).ended_jobs_task(), 1u);
  AckWhole({held_.at(0).chunk()});
  EXPECT_EQ(Progress(1).ended_jobs(), 0u);
}

TEST_F(JobEnds, NameTheTaskOfARetryByItsOldNumber) {  // R219
  Tell();
  pb::Spec spec = SpecWith({});
  *spec.mutable_numbers() = RangeOf(7, 8);
  StartBatchWith(*this, 1, spec);
  StartJob();
  KillJob();
  EXPECT_EQ(Progress(1).ended_jobs_task() + 1, 7u);
}

TEST_F(JobEnds, AtTheTimeLimitRaiseNothing) {  // R218, R219
  shape_.time_left = Seconds(3);
  Submit(1, 4);
  StartJob();
  KillJob();
  EXPECT_EQ(Progress(1).ended_jobs(), 1u);
  EXPECT_EQ(WantedGib(), 1u);
}

TEST_F(JobEnds, ExcludeStopsOnAWorkerThatStaysOrThatAUserRemoves) {  // R219
  Submit(1, 4);
  StartJob();
  StopTask(false);
  held_ = Chunks();
  pb::WorkerWish& wish = *state.add_workers();
  wish.set_number(1);
  wish.set_wish(pb::KILL);
  Tell();
  StopTask();
  EXPECT_EQ(Progress(1).outstanding(), 0u);
  EXPECT_EQ(Progress(1).ended_jobs(), 0u);
}

}  // namespace
}  // namespace fanmill::ventilator
