// A task that was killed runs again with more memory. The look-ahead finds a task that is short
// enough.
#include <cerrno>
#include <csignal>

#include "tests/ventilator/played_cluster.h"
#include "tests/ventilator/steering_rig.h"

namespace fanmill::ventilator {
namespace {

// A started batch of four tasks with --memory 8G,20G.
class MoreMemory : public testing::Test {
 protected:
  MoreMemory() {
    pb::Spec& spec = *open_.mutable_spec();
    spec.set_handler("exec");
    spec.mutable_needs()->set_memory_bytes(8 * kGiB);
    spec.mutable_needs()->set_memory_max_bytes(20 * kGiB);
  }

  Batch& Start() {
    batch_.emplace(1, open_, options_, now_, ready_);
    pb::AppendTasks append;
    append.set_count(4);
    batch_->blocks.Append(append, 1);
    batch_->life.MakeDurable(4);
    batch_->life.Start();
    batch_->fresh.SetFrontier(4);
    batch_->fresh.Take(0, 4);
    return *batch_;
  }
  static pb::AttemptFailure Failure(uint64_t task, uint32_t attempt, pb::Status status, int code) {
    pb::AttemptFailure failure;
    failure.set_task(task);
    failure.set_attempt(attempt);
    failure.set_status(status);
    failure.set_code(code);
    return failure;
  }
  // Ends an attempt as an ack does.
  void End(uint64_t task, pb::Status status = pb::SIGNALLED, int code = SIGKILL) {
    batch_->waiting.Adopt(task);
    const uint64_t bytes = batch_->MemoryOf(task);
    const auto failure = Failure(task, batch_->troubles.NextAttempt(task), status, code);
    batch_->AttemptFailed(failure);
    batch_->AttemptFailed(failure);  // The facts repeat it.
    batch_->troubles.JudgeKill(failure, bytes, 64 * kGiB);
    batch_->Lose(now_, task, failure.attempt(), batch_->JudgeFailure(now_, "h1", failure), "");
    batch_->CheckInvariants();
  }

  const Instant now_{Seconds(1000)};
  const DispatcherOptions options_ = RigOptions();
  ReadyHosts ready_;
  pb::OpenBatch open_;
  std::optional<Batch> batch_;
};

TEST_F(MoreMemory, AKillDoublesTheMemoryUpToTheLargestSize) {  // R167
  Batch& batch = Start();
  End(0);
  EXPECT_EQ(batch.MemoryOf(0), 16 * kGiB);
  EXPECT_EQ(batch.MemoryOf(1), 8 * kGiB);
  End(0, pb::FAILED, 137);
  EXPECT_EQ(batch.MemoryWanted(), 20 * kGiB);
  EXPECT_EQ(batch.Startable(), 1u);
  End(0);
  EXPECT_EQ(batch.waiting.finalising().at(0).attempt(), 3u);
  EXPECT_EQ(batch.memory_retries(), 2u);
  EXPECT_EQ(batch.MemoryWanted(), 0u);
}

TEST_F(MoreMemory, OtherFailuresRaiseNothing) {  // R167
  Batch& batch = Start();
  End(0, pb::FAILED, SIGKILL);
  End(1, pb::SIGNALLED, SIGSEGV);
  End(2, pb::TIMED_OUT, SIGKILL);
  EXPECT_EQ(batch.waiting.finalising().size(), 3u);
}

TEST_F(MoreMemory, AKillIgnoresTheOptionsOfRetries) {  // R167, R107, R108
  open_.mutable_spec()->set_retries(1);
  open_.mutable_spec()->set_retry_delay_us(1'000'000);
  *open_.mutable_spec()->mutable_retry_on()->mutable_codes() = RangeOf(75, 76);
  Batch& batch = Start();
  End(0);
  EXPECT_TRUE(batch.HasWork());
  End(0, pb::FAILED, 75);
  EXPECT_TRUE(batch.waiting.back_off().Contains(0));
  EXPECT_EQ(batch.MemoryOf(0), 16 * kGiB);
}

TEST_F(MoreMemory, NoRerunForbidsASecondStart) {  // R167, R151
  open_.mutable_spec()->set_no_rerun(true);
  Batch& batch = Start();
  End(0);
  EXPECT_TRUE(batch.waiting.finalising().contains(0));
}

TEST_F(MoreMemory, AWorkerGetsTheLargestTaskThatFits) {  // R167
  Batch& batch = Start();
  batch.Lose(now_, 0, 1, Loss::kReturned, "");
  End(1);
  End(2);
  End(2);
  EXPECT_EQ(batch.waiting.PeekAgain(now_, "h1").first, 2u);
  EXPECT_EQ(batch.waiting.PeekAgain(now_, "h1", 19 * kGiB).first, 1u);
  EXPECT_EQ(batch.waiting.PeekAgain(now_, "h1", 8 * kGiB).second, 1u);
}

TEST_F(MoreMemory, TheFactsOfTheSinkRestoreTheSize) {  // R167, R71
  Batch& batch = Start();
  batch.Lose(now_, 0, 0, Loss::kLost, "");
  batch.AttemptFailed(Failure(0, 1, pb::SIGNALLED, SIGKILL));
  EXPECT_EQ(batch.MemoryWanted(), 16 * kGiB);
  batch.AttemptFailed(Failure(0, 2, pb::SIGNALLED, SIGKILL));
  EXPECT_EQ(batch.MemoryWanted(), 20 * kGiB);
  batch.CheckInvariants();
}

TEST_F(MoreMemory, KillsOfAnUnknownSizeEndNoTask) {  // R167
  Batch& batch = Start();
  batch.Lose(now_, 0, 0, Loss::kLost, "");
  for (const uint32_t attempt : {1, 2, 3}) {
    batch.AttemptFailed(Failure(0, attempt, pb::SIGNALLED, SIGKILL));
  }
  EXPECT_EQ(batch.MemoryWanted(), 20 * kGiB);
  End(0);
  EXPECT_TRUE(batch.waiting.finalising().contains(0));
}

// A task with --memory 2G,16G was killed on the only worker, which has 3 GiB.
class LargestWorker : public testing::Test, public Rig {
 protected:
  LargestWorker() {
    Tell();
    JoinWorker(*this, 1, {.memory_bytes = 3 * kGiB});
    pb::Spec spec = SpecWith({.memory_bytes = 2 * kGiB});
    spec.mutable_needs()->set_memory_max_bytes(16 * kGiB);
    StartBatchWith(*this, 1, spec);
    Ack(KillOf(Chunks().at(0), pb::NO_NOTE));
    second_ = Chunks().at(0);
  }

  pb::TaskChunk second_;
};

TEST_F(LargestWorker, IsTriedBeforeTheTaskWaits) {  // R167
  EXPECT_EQ(second_.memory_bytes(), 3 * kGiB);
  Ack(KillOf(second_));
  EXPECT_EQ(Progress(1).memory_wanted_bytes(), 6 * kGiB);
  JoinWorker(*this, 2, {.memory_bytes = 5 * kGiB});
  Pass(Millis(100));
  EXPECT_EQ(Chunks().at(0).memory_bytes(), 5 * kGiB);
}

TEST_F(LargestWorker, EndsAKilledTaskThatHasUsedLittle) {  // R167
  Ack(KillOf(second_, pb::NO_NOTE));
  Pass(Millis(100));
  EXPECT_EQ(FactsOf(1).finalise_size(), 1);
}

TEST_F(LargestWorker, DoesNotEndATaskThatTheKernelMayHaveKilled) {  // R167
  pb::Ack ack = KillOf(second_, pb::NO_NOTE);
  ack.mutable_failed(0)->set_peak_kib(2 * kGiB / 1024);
  Ack(ack);
  EXPECT_EQ(Progress(1).memory_wanted_bytes(), 6 * kGiB);
}

TEST(MoreMemoryOnOneHost, NoKillSetsTheHostAside) {  // R167, R115, R116
  Rig rig;
  rig.hosts = {{1, "large"}, {2, "small"}};
  rig.Tell();
  JoinWorker(rig, 1, {.memory_bytes = 2 * kGiB});
  JoinWorker(rig, 2, {.memory_bytes = kGiB});
  pb::Spec spec = SpecWith({.memory_bytes = kGiB});
  spec.mutable_needs()->set_memory_max_bytes(2 * kGiB);
  spec.set_retries(1);
  const uint32_t batch = StartBatchWith(rig, 40, spec);
  uint64_t attempts = 0;
  for (auto chunks = rig.Chunks(); !chunks.empty(); chunks = rig.Chunks()) {
    for (const pb::TaskChunk& chunk : chunks) {
      ++attempts;
      rig.Ack(KillOf(chunk));
    }
  }
  EXPECT_EQ(attempts, 3 * 40u);
  EXPECT_TRUE(rig.Progress(batch).set_aside().empty());
  EXPECT_EQ(rig.Progress(batch).memory_retries(), 40u);
}

TEST(LookAhead, FindsTheLongestTaskThatIsShortEnough) {  // R168
  LookAhead ahead;
  for (uint64_t task = 0; task < 100; ++task) ahead.Add({task * 37 % 100, task});
  for (const uint64_t most : {49, 99}) {
    for (uint64_t cost = most + 1; cost-- > most - 49;) {
      ASSERT_EQ(ahead.Longest(most)->cost_us, cost);
      ahead.Remove(ahead.Longest(most));
    }
    EXPECT_EQ(ahead.Longest(most), nullptr);
  }
  EXPECT_EQ(ahead.cost_us(), 0u);
}

TEST(TaskCosts, KeepsACostOfManyHours) {  // R168
  pb::OpenBatch open;
  open.mutable_spec()->set_expected_us(7'200'000'000);
  const ReadyHosts ready;
  Batch batch(1, open, RigOptions(), Instant(), ready);
  pb::AppendTasks append;
  append.set_count(1);
  batch.blocks.Append(append, 1);
  EXPECT_EQ(batch.costs.CostNs(0), 7'200'000'000'000u);
}

TEST_F(MoreMemory, ATaskThatCannotStartTriesOnlyTheHostsThatAreLargeEnough) {  // R114, R167
  for (const auto& [host, gib] : {std::pair("h1", 16), {"h2", 16}, {"small", 8}}) {
    ready_.Add(Instant{}, host, Offer{{"exec"}, kRevision, {1, gib * kGiB}});
  }
  Batch& batch = Start();
  End(0);
  batch.waiting.Adopt(0);
  pb::AttemptFailure missing = Failure(0, 2, pb::NOT_STARTED, 0);
  missing.set_host_error(ENOENT);
  EXPECT_EQ(batch.JudgeFailure(now_, "h1", missing), Loss::kElsewhere);
  EXPECT_EQ(batch.JudgeFailure(now_, "h2", missing), Loss::kFailed);
}

TEST_F(MoreMemory, TheLateKillOfALostAttemptDoesNotUseUpASize) {  // R167
  open_.mutable_spec()->mutable_needs()->set_memory_max_bytes(16 * kGiB);
  Troubles troubles(open_.spec(), 1);
  troubles.Used(0, 1);  // The worker has died, and the second attempt gets 8 GiB too.
  pb::AttemptFailure kill;
  kill.set_epoch(1);
  kill.set_status(pb::SIGNALLED);
  kill.set_code(SIGKILL);
  for (const uint32_t attempt : {1, 2}) {
    kill.set_attempt(attempt);
    troubles.Failed(kill);
  }
  troubles.JudgeKill(kill, 8 * kGiB, 64 * kGiB);
  EXPECT_EQ(troubles.MemoryOf(0), 16 * kGiB);
  EXPECT_FALSE(troubles.Verdict(1, 0).has_value());
}

}  // namespace
}  // namespace fanmill::ventilator
