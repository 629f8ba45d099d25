// The withdrawal of tasks: it takes only tasks that have never started.
#include "tests/ventilator/steering_rig.h"
#include "ventilator/steering/steering.h"

namespace fanmill {
namespace {

class WithdrawTasks : public testing::Test, public SteeringRig {
 protected:
  WithdrawTasks() { Tell(); }

  // Submits a batch whose tasks are so long that a worker with one slot holds only the first.
  uint32_t SubmitLong(uint64_t tasks, pb::Spec spec = ExecSpec()) {
    spec.set_expected_us(60'000'000);
    const uint32_t batch = Open(spec);
    Append(batch, 0, tasks);
    StartBatch(batch);
    return batch;
  }
};

TEST_F(WithdrawTasks, TakesOnlyWaitingTasksAndStopsNone) {  // R204
  Ready(1, 1);
  const uint32_t batch = SubmitLong(5);
  AckWhole({Chunks().at(0).chunk()});
  const auto chunks = Chunks();
  ASSERT_EQ(Tasks(chunks), List{1});
  Cancel(batch, 2, 3);
  EXPECT_EQ(Withdraw(batch, 0, kTasksPerBatchMax), (List{3, 4}));
  EXPECT_EQ(FinaliseCancelled(batch), (List{2, 3, 4}));
  ReportHolding(1, {.running = chunks});
  Pass(RigOptions().ping_busy);
  EXPECT_EQ(Reply().cancelled_size(), 0);

  const size_t rows = journal.size();
  EXPECT_EQ(Withdraw(batch, 4, 9), List{4});
  EXPECT_EQ(Withdraw(batch, 7, 9), List{});
  EXPECT_EQ(journal.size(), rows);
  EXPECT_TRUE(Steer(batch + 1, pb::SteerBatch::WITHDRAW_TASKS, RangeOf(0, 1))->not_found());
}

TEST_F(WithdrawTasks, HandsOutAndEndsNoTaskBeforeTheRowIsDurable) {  // R204
  const uint32_t batch = SubmitLong(1);
  durable_at_once = false;
  Append(batch, 1, 2);
  EXPECT_FALSE(Steer(batch, pb::SteerBatch::WITHDRAW_TASKS, RangeOf(0, 2)).has_value());
  Ready(1, 4);
  EXPECT_EQ(Tasks(Chunks()), List{2});
  EXPECT_EQ(FinaliseCancelled(batch), List{});
  MakeDurable();
  EXPECT_EQ(Members(Sent(pb::Envelope::kSteered).at(0).steered().withdrawn()), (List{0, 1}));
  EXPECT_EQ(FinaliseCancelled(batch), (List{0, 1}));
}

TEST_F(WithdrawTasks, WaitsForTheAppendInABatchWithoutReruns) {  // R204
  pb::Spec spec = ExecSpec();
  spec.set_no_rerun(true);
  const uint32_t batch = SubmitLong(1, spec);
  durable_at_once = false;
  Append(batch, 1, 1);
  EXPECT_FALSE(Steer(batch, pb::SteerBatch::WITHDRAW_TASKS, RangeOf(0, 2)).has_value());
  durable_at_once = true;
  MakeDurable();
  EXPECT_EQ(Members(Sent(pb::Envelope::kSteered).at(0).steered().withdrawn()), (List{0, 1}));
}

TEST_F(WithdrawTasks, TakesAReturnedTaskOnlyIfItHasNotStarted) {  // R204
  Ready(1, 3);
  pb::Spec spec = ExecSpec();
  spec.set_retries(1);
  const uint32_t batch = SubmitLong(3, spec);
  const auto chunks = Chunks();
  ASSERT_EQ(chunks.size(), 3u);
  Pause(batch);
  FailWhole(chunks[0]);
  ReportHolding(1, {.waiting = {chunks[2]}, .returned = {chunks[1]}, .was_running = true});
  ReportHolding(1, {.returned = {chunks[2]}});
  EXPECT_EQ(Withdraw(batch, 0, 3), List{2});
}

TEST_F(WithdrawTasks, LeavesATaskWhoseResultTheSinkHasLost) {  // R204, R110
  Ready(1, 1);
  const uint32_t batch = SubmitLong(1);
  Drain();
  Pause(batch);
  ++sink_epoch;
  Rejoin(*this, batch);
  ASSERT_EQ(Counted("R110"), 1u);
  EXPECT_EQ(Withdraw(batch, 0, 1), List{});
}

TEST_F(WithdrawTasks, TakesNoFurtherTaskAtARepetition) {  // R204
  const uint32_t batch = SubmitLong(1);
  const uint64_t first = request;
  EXPECT_EQ(Withdraw(batch, 0, 9), List{0});
  Append(batch, 1, 1);
  for (size_t i = 1; i < ventilator::kWithdrawalsKnownMax; ++i) Withdraw(batch, 5, 6);
  const uint64_t next = std::exchange(request, first);
  EXPECT_EQ(Withdraw(batch, 0, 9), List{0});
  request = next;
  EXPECT_EQ(Withdraw(batch, 0, 9), (List{0, 1}));
}

TEST_F(WithdrawTasks, KeepsItsAnswerAndDoubtsTheFrontierAfterARestart) {  // R204, R113
  const uint32_t batch = SubmitLong(4);
  Cancel(batch, 0, 1);
  EXPECT_EQ(Withdraw(batch, 0, 2), List{1});

  SteeringRig next(NextEpoch(), journal);
  EXPECT_FALSE(next.Steer(batch, pb::SteerBatch::WITHDRAW_TASKS, RangeOf(0, 2)).has_value());
  next.Rejoin(*this, batch);
  next.Append(batch, 4, 2000);
  EXPECT_EQ(next.Withdraw(batch, 0, 1025), (List{1, 1024}));  // The frontier was 1024.
}

TEST_F(WithdrawTasks, TakesNothingWhileTheDiskIsFull) {  // R204
  const uint32_t batch = SubmitLong(2);
  EXPECT_EQ(Withdraw(batch, 0, 1), List{0});
  Handle(PeerId{Channel::kJournal}, JournalRoom{0});
  EXPECT_EQ(Withdraw(batch, 0, 2), List{0});
  Ready(1, 2);
  EXPECT_EQ(Drain(), List{1});
}

}  // namespace
}  // namespace fanmill
