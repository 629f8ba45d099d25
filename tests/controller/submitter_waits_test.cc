// The controller adds the waits of the submitter to the report. R275
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class SubmitterWaitsTest : public ControllerTest {
 protected:
  // Returns the number of new rows.
  size_t Add(uint32_t batch, uint64_t send_us, uint64_t delivery_us) {
    pb::Envelope envelope = Command(pb::Command::REPORT, batch);
    envelope.mutable_command()->set_skips_sink(true);
    pb::SubmitterWaits& waits = *envelope.mutable_command()->mutable_submitter();
    waits.set_send_us(send_us);
    waits.set_delivery_us(delivery_us);
    waits.set_delivery_disk_us(UINT64_MAX);
    const size_t before = disk_.size();
    EXPECT_EQ(Give(9, envelope).back(), "9 CommandReply");
    return disk_.size() - before;
  }
};

TEST_F(SubmitterWaitsTest, TheFirstFiguresOfEachDirectionOutliveARestart) {
  RunBatch(1);
  EXPECT_EQ(Add(1, 5, 0), 1u);
  EXPECT_EQ(Add(1, 6, 0), 0u);
  answer_.Clear();
  Give(9, Command(pb::Command::REPORT, 1));
  Summary(Closed(1, 10));
  EXPECT_EQ(Answer().report().submitter().send_us(), 5u) << "the reply has waited for the sink";
  Give(101, Account(101, 1));
  EXPECT_EQ(Add(1, 5, 70), 1u);
  EXPECT_EQ(Add(1, 5, 80), 0u);
  Boot();
  const pb::BatchReport report = Ask(pb::Command::REPORT, 1).report();
  EXPECT_TRUE(report.complete());
  EXPECT_EQ(report.submitter().send_us(), 5u);
  EXPECT_EQ(report.submitter().delivery_us(), 70u);
  EXPECT_EQ(report.submitter().delivery_disk_us(), 70u);
  EXPECT_EQ(Counted("bad_row"), 0u);
}

TEST_F(SubmitterWaitsTest, AnUnknownBatchGetsNoRow) {
  RunBatch(1);
  EXPECT_EQ(Add(2, 5, 70), 0u);
  EXPECT_TRUE(Answer().no_such_batch());
}

}  // namespace
}  // namespace fanmill
