// The controller checks the owner of a batch, and records the sender of a request.
#include "lib/core/access.h"
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class OwnersTest : public ControllerTest {
 protected:
  static pb::BatchProgress OfAlice(uint32_t batch) {
    pb::BatchProgress progress = Progress(batch);
    progress.set_owner("alice");
    return progress;
  }
  Lines WithTicket(const std::string& name, const pb::Envelope& envelope,
                   KeyRole role = KeyRole::kPerson) {
    Wire wire{std::make_shared<const pb::Envelope>(envelope), {}};
    wire.bearer = std::make_shared<const Bearer>(Bearer{name, role});
    answer_.Clear();
    return Give(PeerId{Channel::kControl, 9}, wire);
  }
  void ExpectRefusal(const std::string& name, pb::Command::Verb verb, const std::string& text) {
    pb::Envelope command = Command(verb, 1);
    command.set_sender("alice");
    EXPECT_EQ(WithTicket(name, command), Lines{"9 CommandReply"});
    EXPECT_NE(Answer().error().find(text), std::string::npos) << Answer().error();
  }
  // Sends the command twice with the cluster's key, and returns the lines of the log.
  Lines LogOf(const std::string& sender, pb::Envelope command) {
    command.set_sender(sender);
    controller_->TakeNotices();
    Give(9, command);
    Give(9, command);
    return controller_->TakeNotices();
  }
  pb::BatchProgress Shown() { return Ask(pb::Command::STATUS, 1).batches(0); }
};

TEST_F(OwnersTest, APersonStartsAndCancelsOnlyOwnBatches) {  // R232
  Assemble(1);
  pb::BatchProgress held = OfAlice(1);
  held.set_hold(true);
  Tell(held);
  ExpectRefusal("bob", pb::Command::START, "alice");
  ExpectRefusal("bob", pb::Command::CANCEL, "alice");
  WithTicket("bob", Command(pb::Command::STATUS, 1));
  EXPECT_EQ(Answer().error(), "");
  WithTicket("bob", Command(pb::Command::CANCEL, 2));
  EXPECT_TRUE(Answer().no_such_batch());
  WithTicket("alice", Command(pb::Command::START, 1));
  EXPECT_EQ(PhaseOf(1), "running");
  Boot();
  ExpectRefusal("bob", pb::Command::CANCEL, "alice");
  WithTicket("alice", Command(pb::Command::CANCEL, 1));
  EXPECT_EQ(PhaseOf(1), "draining") << "it needs no ventilator";
}

TEST_F(OwnersTest, OnlyTheOwnerReadsWhatWorkersReportAboutABatch) {  // R299
  RunBatch(1);
  pb::BatchProgress progress = OfAlice(1);
  progress.add_set_aside("north: cannot open x; private; its tasks go to other hosts");
  progress.add_set_aside("south: cannot open x; private" + std::string(300, 'x') + "; 1 task");
  progress.add_set_aside("east: gpu 1 is set aside, because its last 3 tasks failed");
  Tell(progress);
  pb::Envelope beat = Beat(pb::WORKER, 101);
  pb::Stall& stall = *beat.mutable_heartbeat()->add_stalls();
  stall.set_batch(1);
  stall.set_why("s3://private does not answer");
  Give(101, beat);

  WithTicket("bob", Command(pb::Command::STATUS));
  const pb::BatchProgress shown = Answer().batches(0);
  EXPECT_EQ(shown.waiting(), "a host is waiting for an object store");
  EXPECT_EQ(Lines(shown.set_aside().begin(), shown.set_aside().end()),
            (Lines{"north: cannot run the tasks; its tasks go to other hosts",
                   "south: cannot run the tasks", progress.set_aside(2)}));

  WithTicket("alice", Command(pb::Command::STATUS));
  EXPECT_EQ(Answer().batches(0).waiting(), "on box, s3://private does not answer");
  EXPECT_EQ(Answer().batches(0).set_aside(0), progress.set_aside(0));
}

TEST_F(OwnersTest, APersonCannotPruneTheCaches) {  // R277
  pb::Envelope status = Command(pb::Command::STATUS);
  status.mutable_command()->set_doctor(77);
  status.mutable_command()->set_prunes_caches(true);
  WithTicket("bob", status);
  EXPECT_NE(Answer().error(), "");
  EXPECT_EQ(Answer().checkup(), 0u);
}

TEST_F(OwnersTest, OnlyTheOwnerAddsTheWaitsOfTheSubmitter) {  // R275
  Assemble(1);
  Tell(OfAlice(1));
  pb::Envelope command = Command(pb::Command::REPORT, 1);
  command.mutable_command()->set_skips_sink(true);
  command.mutable_command()->mutable_submitter()->set_send_us(7);
  EXPECT_EQ(WithTicket("bob", command), Lines{"9 CommandReply"});
  EXPECT_NE(Answer().error(), "");
  command.mutable_command()->mutable_submitter()->set_send_us(8);
  WithTicket("alice", command);
  EXPECT_EQ(Answer().report().submitter().send_us(), 8u);
}

TEST_F(OwnersTest, APersonWaitsForTheOwnerThatAnOlderBookLacks) {  // R232
  RunBatch(1);
  Boot();
  EXPECT_EQ(WithTicket("alice", Command(pb::Command::CANCEL, 1)), Lines{});
  FallSilent({}, /*sink=*/false, /*ventilator=*/true);
  ExpectRefusal("alice", pb::Command::CANCEL, "does not know the owner");
  Give(1, Hello(pb::VENTILATOR, 1));
  Tell(OfAlice(1));
  ExpectRefusal("bob", pb::Command::CANCEL, "alice");
  WithTicket("alice", Command(pb::Command::CANCEL, 1));
  EXPECT_EQ(PhaseOf(1), "draining");
}

TEST_F(OwnersTest, TheFirstSenderOfACancelOutlivesRestarts) {  // R232
  RunBatch(1);
  EXPECT_EQ(LogOf("bob", Command(pb::Command::CANCEL, 1)), Lines{"batch 1 is cancelled by bob"});
  Boot();
  EXPECT_EQ(LogOf("carol", Command(pb::Command::CANCEL, 1)), Lines{});
  EXPECT_EQ(Shown().cancelled_by(), "bob");
  VentilatorBeats();
  Give(101, Receipt(101, 1, State().batches(0).generation()));
  pb::BatchSummary summary = Closed(1, 1);
  summary.set_cancelled(true);
  Summary(summary);
  Wait(Seconds(11));
  Boot();
  EXPECT_TRUE(Ask(pb::Command::REPORT, 1).report().final());
  EXPECT_EQ(Shown().cancelled_by(), "bob");
}

TEST_F(OwnersTest, TheLogNamesTheSenderOfADrainAndOfAShutdown) {  // R232
  Assemble(2);
  pb::Envelope drain = Command(pb::Command::NONE);
  for (const uint32_t number : {1, 2}) {
    pb::WorkerWish& wish = *drain.mutable_command()->add_workers();
    wish.set_number(number);
    wish.set_wish(pb::DRAIN);
  }
  EXPECT_EQ(LogOf("bob", drain), Lines{"bob drains worker 1 (box:101) and 1 other worker"});
  EXPECT_EQ(LogOf("", Command(pb::Command::SHUTDOWN)),
            Lines{"a client without a name shuts the cluster down"});
  EXPECT_EQ(LogOf("b\nb", Command(pb::Command::SHUTDOWN_NOW)),
            Lines{"b\\nb shuts the cluster down (--now)"});
}

TEST_F(OwnersTest, TheSinkLearnsTheOwnersOfAThousandBatchesAtATime) {  // R230
  Assemble(1);
  Tell(OfAlice(1));
  pb::Envelope beat = Beat(pb::SINK, 1);
  beat.mutable_heartbeat()->mutable_ownerless()->add_step(1);
  beat.mutable_heartbeat()->mutable_ownerless()->add_step(5000);
  Give(2, beat);
  ASSERT_EQ(heard_.owners_size(), 2);
  EXPECT_EQ(heard_.owners(0).name(), "");
  EXPECT_EQ(heard_.owners(0).batches().step(1), 999u);
  EXPECT_EQ(heard_.owners(1).name(), "alice");
}

TEST_F(OwnersTest, AWorkerHasTheNameOfItsTicketAndCannotClaimOne) {  // R239
  pb::Envelope claim = WorkerHello(102);
  claim.mutable_hello()->set_ticket("lab");
  WithTicket("lab", WorkerHello(101), KeyRole::kWorker);
  Give(102, claim);
  Boot();
  const pb::CommandReply status = Ask(pb::Command::STATUS);
  EXPECT_EQ(status.members(0).ticket(), "lab");
  EXPECT_EQ(status.members(1).ticket(), "");
}

TEST_F(OwnersTest, ACancelByTheVentilatorHasAReasonAndNoSender) {  // R237
  RunBatch(1);
  pb::BatchProgress progress = Progress(1);
  progress.set_wants_cancel(true);
  progress.set_cancel_reason("its secrets are lost");
  Tell(progress);
  Boot();
  EXPECT_EQ(PhaseOf(1), "draining");
  EXPECT_EQ(Shown().cancel_reason(), "its secrets are lost");
  EXPECT_EQ(Shown().cancelled_by(), "");
}

}  // namespace
}  // namespace fanmill
