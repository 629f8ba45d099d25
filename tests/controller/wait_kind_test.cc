// R152: a reply names the kind of the reason why a batch waits.
#include <cstdint>
#include <string>

#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class WaitKindTest : public ControllerTest {
 protected:
  pb::WaitKind KindOf(uint32_t batch) {
    return Ask(pb::Command::STATUS, batch).batches(0).wait_kind();
  }
  // Returns the sentence of the last reply.
  const std::string& Sentence() const { return Answer().batches(0).waiting(); }

  void ReportWait(const std::string& sentence, pb::WaitKind kind) {
    pb::BatchProgress progress = Progress(1);
    progress.set_waiting(sentence);
    progress.set_wait_kind(kind);
    Tell(progress);
  }
  void ReportStall(uint64_t worker, uint32_t batch, const std::string& why) {
    pb::Envelope beat = Beat(pb::WORKER, worker);
    pb::Stall& stall = *beat.mutable_heartbeat()->add_stalls();
    stall.set_batch(batch);
    stall.set_why(why);
    Give(worker, beat);
  }
  void Join(uint64_t worker, const std::string& host) {
    pb::Envelope hello = WorkerHello(worker);
    hello.mutable_hello()->set_host(host);
    Give(worker, hello);
  }
  void CloseAsCancelled() {
    pb::BatchSummary summary = Closed(1, 0);
    summary.set_cancelled(true);
    Summary(summary);
  }
};

TEST_F(WaitKindTest, AFormingBatchKeepsItsKindBesideASilentServerAndOtherReasons) {  // R152
  Assemble(1);
  pb::BatchProgress held = Progress(1);
  held.set_hold(true);
  held.set_waiting("the submitter is waiting: 9 KiB");
  held.set_wait_kind(pb::WAIT_OTHER);
  Tell(held);
  pb::BatchProgress exotic = Progress(2);
  exotic.set_handler("quantum");
  Tell(exotic);
  Tell(Progress(3, 2));
  for (const bool is_sink_silent : {false, true}) {
    if (is_sink_silent) FallSilent({}, true);
    EXPECT_EQ(KindOf(1), pb::WAIT_HELD);
    EXPECT_EQ(KindOf(2), pb::WAIT_NO_WORKER);
    EXPECT_EQ(KindOf(3), pb::WAIT_FEW_WORKERS);
    EXPECT_EQ(Sentence().starts_with("no contact with the sink"), is_sink_silent);
  }
}

TEST_F(WaitKindTest, ABatchWithoutASinkWaitsForAServer) {  // R152
  Give(1, Hello(pb::VENTILATOR, 1));
  Tell(Progress(1));
  EXPECT_EQ(KindOf(1), pb::WAIT_SERVER);
}

TEST_F(WaitKindTest, ARunningBatchHasTheKindOfTheVentilatorUnlessAServerIsSilent) {  // R152
  RunBatch(1);
  EXPECT_EQ(KindOf(1), pb::WAIT_NONE);
  ReportWait("waiting to retry 1 task", pb::WAIT_BACK_OFF);
  EXPECT_EQ(KindOf(1), pb::WAIT_BACK_OFF);
  EXPECT_EQ(Sentence(), "waiting to retry 1 task");
  FallSilent({}, true);
  EXPECT_EQ(KindOf(1), pb::WAIT_SERVER);
}

TEST_F(WaitKindTest, TheSentenceOfAnOlderVentilatorGetsNoKind) {  // R152
  RunBatch(1);
  ReportWait("waiting to retry 1 task", pb::WAIT_NONE);
  EXPECT_EQ(KindOf(1), pb::WAIT_NONE);
  EXPECT_EQ(Sentence(), "waiting to retry 1 task");
}

TEST_F(WaitKindTest, AKindWithoutASentenceIsDropped) {  // R152
  RunBatch(1);
  ReportWait("", pb::WAIT_BACK_OFF);
  EXPECT_EQ(KindOf(1), pb::WAIT_NONE);
}

TEST_F(WaitKindTest, ACancelledBatchWaitsForItsEndAndThenForNothing) {  // R152
  RunBatch(1);
  ReportWait("waiting to retry 1 task", pb::WAIT_BACK_OFF);
  EXPECT_EQ(Ask(pb::Command::CANCEL, 1).batches(0).wait_kind(), pb::WAIT_ENDING);
  Give(101, Receipt(101, 1, 1));
  EXPECT_EQ(KindOf(1), pb::WAIT_ENDING);
  EXPECT_EQ(Sentence(), "waiting for the sink to close the batch");
  CloseAsCancelled();
  ASSERT_EQ(PhaseOf(1), "cancelled");
  EXPECT_EQ(KindOf(1), pb::WAIT_NONE);
  Give(101, Account(101, 1));
  ASSERT_EQ(PhaseOf(1), "absent");
  EXPECT_EQ(KindOf(1), pb::WAIT_NONE);
}

TEST_F(WaitKindTest, AnEndedBatchThatLacksAReceiptHasAnotherReason) {  // R152
  RunBatch(1);
  Ask(pb::Command::CANCEL, 1);
  CloseAsCancelled();
  FallSilent({101});
  ASSERT_EQ(PhaseOf(1), "absent");
  EXPECT_EQ(KindOf(1), pb::WAIT_OTHER);
  EXPECT_TRUE(Sentence().starts_with("no confirmation from worker 1"));
}

TEST_F(WaitKindTest, ABatchThatTheVentilatorLostIsEnding) {  // R152
  RunBatch(1);
  told_.clear();
  VentilatorBeats();
  EXPECT_EQ(KindOf(1), pb::WAIT_ENDING);
}

TEST_F(WaitKindTest, TheReplyToAShutdownOmitsTheKindWithTheSentence) {  // R152
  Assemble(1);
  Tell(Progress(1, 2));
  EXPECT_EQ(Ask(pb::Command::SHUTDOWN).batches(0).wait_kind(), pb::WAIT_NONE);
  EXPECT_EQ(Sentence(), "");
  EXPECT_EQ(KindOf(1), pb::WAIT_SHUTDOWN);
}

TEST_F(WaitKindTest, AStallNamesItsHostsUntilTheyRecoverOrLeave) {  // R224
  RunBatch(1);
  Join(7, "south");
  Join(8, "north");
  ReportStall(7, 2, "another batch");
  EXPECT_EQ(KindOf(1), pb::WAIT_NONE);
  ReportStall(7, 1, "the store\x1b\xff");
  ReportStall(8, 1, "the store does not answer");
  EXPECT_EQ(KindOf(1), pb::WAIT_REMOTE);
  EXPECT_EQ(Sentence(), "on north and 1 other host, the store does not answer");
  Give(8, Beat(pb::WORKER, 8));
  EXPECT_EQ(KindOf(1), pb::WAIT_REMOTE);
  EXPECT_TRUE(Sentence().starts_with("on south, the store"));
  EXPECT_EQ(Sentence().find_first_of("\x1b\xff"), std::string::npos);
  Give(7, Death(7, true));
  EXPECT_EQ(KindOf(1), pb::WAIT_NONE);
}

TEST_F(WaitKindTest, AStallReplacesOnlyAPassingReason) {  // R224
  RunBatch(1);
  Join(7, "south");
  ReportStall(7, 1, "no answer");
  ReportWait("paused", pb::WAIT_PAUSED);
  EXPECT_EQ(KindOf(1), pb::WAIT_PAUSED);
  EXPECT_EQ(Sentence(), "paused; on south, no answer");
  pb::BatchProgress progress = Progress(1);
  progress.set_waiting("waiting for more tasks");
  progress.set_wait_kind(pb::WAIT_SUBMITTER);
  progress.set_passing(true);
  Tell(progress);
  EXPECT_EQ(KindOf(1), pb::WAIT_REMOTE);
  EXPECT_EQ(Sentence(), "on south, no answer");
  EXPECT_FALSE(Answer().batches(0).passing()) << "clients hide a passing reason";
}

}  // namespace
}  // namespace fanmill
