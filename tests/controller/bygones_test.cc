// The book does not grow with all who ever joined and all batches that ever ran.
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class BygonesTest : public ControllerTest {
 protected:
  size_t Rows() const { return disk_.size() - forgotten_.size(); }
  void Boot() {
    ControllerTest::Boot();
    Give(1, Hello(pb::VENTILATOR, 1));
    Give(2, Hello(pb::SINK, 1));
  }
  // A batch from its start to its report.
  void RunToItsReport(uint32_t batch, uint64_t failed = 0) {
    Tell(Progress(batch));
    pb::BatchProgress closed = Progress(batch);
    closed.set_started(true);
    closed.set_closed(true);
    Tell(closed);
    Summary(Closed(batch, 1, failed));
    Give(101, Account(101, batch));
    ASSERT_EQ(PhaseOf(batch), "absent");
  }
};

TEST_F(BygonesTest, RowsOfAMemberGoWhenItIsForgotten) {
  Assemble(1);
  const size_t before = Rows();
  for (uint64_t worker = 200; worker < 220; ++worker) {
    Give(worker, WorkerHello(worker));
    Give(worker, Leaving(Receipt(worker, 0, 0)));
  }
  EXPECT_EQ(Rows(), before + 3 * 20) << "they are shown for a while";
  Boot();
  EXPECT_EQ(Rows(), before + 1) << "one row tells of all that are gone";
  EXPECT_EQ(Counted("members_forgotten"), 20u);
  Boot();
  EXPECT_EQ(Counted("members_forgotten"), 0u);
}

TEST_F(BygonesTest, RowsOfWhoServedALiveBatchStay) {  // R92
  RunBatch(2);
  Give(102, Leaving(Beat(pb::WORKER, 102)));
  Boot();
  EXPECT_EQ(Counted("members_forgotten"), 0u);
  Give(101, WorkerHello(101, 1));
  VentilatorBeats();
  Ask(pb::Command::CANCEL, 1);
  Give(101, Receipt(101, 1, State().batches(0).generation()));
  pb::BatchSummary summary = Closed(1, 1);
  summary.set_cancelled(true);
  Summary(summary);
  Wait(Seconds(11));
  ASSERT_EQ(PhaseOf(1), "absent");
  EXPECT_EQ(Counted("members_forgotten"), 1u) << "its report tells of it now";
}

TEST_F(BygonesTest, ABatchWhoseReportWentIsKnownToHaveEndedAllTheSame) {
  options_.reports_max = 2;
  ControllerTest::Boot();
  Assemble(1);
  RunToItsReport(1);
  RunToItsReport(2);
  const size_t before = Rows();
  for (uint32_t batch = 3; batch <= 12; ++batch) RunToItsReport(batch);
  EXPECT_EQ(Rows(), before + 1) << "one row tells of all that are gone";
  const uint32_t through = State().batches_through();
  const std::string error = Ask(pb::Command::REPORT, 1).error();
  Boot();
  EXPECT_EQ(Rows(), before + 1);
  EXPECT_EQ(State().batches_through(), through);
  EXPECT_EQ(Ask(pb::Command::REPORT, 1).error(), error);
  EXPECT_EQ(Ask(pb::Command::REPORT, 12).report().batch(), 12u);
  Tell(Progress(1));
  EXPECT_EQ(PhaseOf(1), "absent") << "an ended batch does not run again";
}

TEST_F(BygonesTest, TheEndOfABatchOutlivesItsReportAndARestart) {  // R159
  options_.reports_max = 1;
  ControllerTest::Boot();
  Assemble(1);
  RunToItsReport(1);
  RunToItsReport(2, 1);
  RunToItsReport(3);
  Boot();
  EXPECT_EQ(Ask(pb::Command::STATUS, 1).states(0).phase(), pb::DONE);
  const pb::CommandReply failed = Ask(pb::Command::STATUS, 2);
  EXPECT_EQ(failed.states(0).phase(), pb::BATCH_FAILED);
  EXPECT_TRUE(failed.batches(0).only_phase());
  EXPECT_NE(failed.error(), "") << "an older client would take the zero counts for a success";
  EXPECT_FALSE(Ask(pb::Command::STATUS, 3).batches(0).only_phase());
}

}  // namespace
}  // namespace fanmill
