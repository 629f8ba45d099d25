// Workers below the ventilator's revision, and batches with their own task numbers.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class Revisions : public testing::Test, public SteeringRig {
 protected:
  Revisions() { Tell(); }
  static pb::Spec RetrySpec() {
    pb::Spec spec = ExecSpec();
    *spec.mutable_numbers() = RangeOf(17, 19);
    spec.set_retry_of(4);
    spec.set_owner("alice");
    spec.set_submitted_unix_us(123);
    return spec;
  }
};

TEST_F(Revisions, GivesNoTaskToAnOlderWorker) {  // R153, R158
  old_workers = {1};
  Ready(1);
  const uint32_t batch = Submit(RetrySpec(), 2);
  EXPECT_TRUE(Chunks().empty());
  const pb::BatchProgress progress = Progress(batch);
  EXPECT_EQ(progress.revision(), kRevision);
  EXPECT_EQ(progress.retry_of(), 4u);
  EXPECT_EQ(progress.owner(), "alice");
  EXPECT_EQ(progress.submitted_unix_us(), 123u);
  EXPECT_EQ(progress.wait_kind(), pb::WAIT_NO_WORKER);
  EXPECT_NE(progress.waiting().find("too old"), std::string::npos);
  Ready(2);
  EXPECT_EQ(Drain(), (List{0, 1}));
  Pass(Millis(0));
  const pb::Heartbeat heartbeat = Heartbeat();
  ASSERT_EQ(heartbeat.ready_size(), 2);
  for (const pb::ReadyWorker& worker : heartbeat.ready()) {
    EXPECT_EQ(worker.revision(), worker.incarnation() == 1 ? old_revision : kRevision);
  }
}

TEST_F(Revisions, LetsAnOlderWorkerFinishItsTaskAfterAnUpgrade) {  // R153
  Ready(1, 1);
  const uint32_t batch = Submit(ExecSpec(), 3);
  const pb::TaskChunk chunk = Chunks().at(0);

  SteeringRig next(NextEpoch(), journal);
  next.old_workers = {1};
  next.workers_before = {1};
  next.Rejoin(*this, batch);
  const pb::LeaseGrant grant = next.Hello(1, 4, {AsHeld(chunk)});
  EXPECT_EQ(grant.verdicts(0).kind(), pb::ADOPT);
  next.Echo(grant.lane());
  next.ReportHolding(1, {.running = {chunk}});
  next.Pass(Seconds(1));
  EXPECT_TRUE(next.Chunks().empty());
  EXPECT_TRUE(next.Sent(pb::Envelope::kRecall).empty());
  EXPECT_EQ(next.Progress(batch).outstanding(), 1u);
  next.Ready(2);
  EXPECT_EQ(next.Drain(), (List{1, 2}));
}

TEST_F(Revisions, RefusesMoreTasksThanNumbers) {  // R158
  const uint32_t batch = Open(RetrySpec());
  Append(batch, 0, 3);
  EXPECT_EQ(Sent(pb::Envelope::kAppended).back().appended().error(),
            "the batch has numbers for only 2 tasks; submit the rest as another batch");
  EXPECT_EQ(Progress(batch).tasks(), 0u);
}

}  // namespace
}  // namespace fanmill
