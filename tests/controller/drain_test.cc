// Single workers are asked to leave, and the cluster goes on. R131
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

class DrainTest : public ControllerTest {
 protected:
  pb::Envelope Drain(const std::vector<uint32_t>& numbers, pb::Wish wish = pb::DRAIN) {
    pb::Envelope envelope = Command(pb::Command::NONE);
    for (const uint32_t number : numbers) {
      envelope.mutable_command()->add_workers()->set_number(number);
      envelope.mutable_command()->mutable_workers()->rbegin()->set_wish(wish);
    }
    return envelope;
  }
  // "2 DRAIN" for each wish in the state.
  Lines Wishes() {
    Lines lines;
    const pb::ClusterState state = State();
    for (const pb::WorkerWish& wish : state.workers()) {
      lines.push_back(std::to_string(wish.number()) + " " + pb::Wish_Name(wish.wish()));
    }
    return lines;
  }
};

TEST_F(DrainTest, ReachesTheNamedWorkerAloneAndEndsWithIt) {  // R131
  Assemble(2);
  EXPECT_EQ(Give(9, Drain({2})), (Lines{"row worker", "signal w/2 DRAIN 1", "9 CommandReply"}));
  EXPECT_FALSE(Answer().done());
  ASSERT_EQ(Answer().members_size(), 1);
  EXPECT_EQ(Answer().members(0).incarnation(), 102u);
  EXPECT_TRUE(Answer().members(0).draining());
  EXPECT_EQ(Wishes(), Lines{"2 DRAIN"});
  EXPECT_EQ(Give(9, Drain({2})), Lines{"9 CommandReply"}) << "asking again changes nothing";
  Give(102, Leaving(Receipt(102, 0, 1)));
  EXPECT_EQ(Wishes(), Lines{}) << "another worker may get its number";
  Give(9, Drain({2}));
  EXPECT_TRUE(Answer().done());
  EXPECT_TRUE(Answer().members(0).confirmed());
  EXPECT_FALSE(Ask(pb::Command::STATUS).members(2).draining());
}

TEST_F(DrainTest, IsAnsweredWhenTheWishesAreDurable) {  // R131
  Assemble(2);
  slow_disk_ = true;
  EXPECT_EQ(Give(9, Drain({1, 2})), (Lines{"row worker", "row worker"}));
  EXPECT_EQ(Wishes(), Lines{});
  EXPECT_EQ(Sync(), (Lines{"signal w/1 DRAIN 1", "signal w/2 DRAIN 2", "9 CommandReply"}));
}

TEST_F(DrainTest, AKillGoesOverADrainAndIsNotTakenBack) {  // R131
  Assemble(1);
  Give(9, Drain({1}));
  EXPECT_EQ(Give(9, Drain({1}, pb::KILL)),
            (Lines{"row worker", "signal w/1 KILL 2", "9 CommandReply"}));
  EXPECT_EQ(Give(9, Drain({1})), Lines{"9 CommandReply"});
  EXPECT_EQ(Wishes(), Lines{"1 KILL"});
}

TEST_F(DrainTest, SurvivesARestartUntilTheWorkerHasLeft) {  // R131
  Assemble(2);
  Give(9, Drain({1}));
  Boot();
  EXPECT_EQ(Wishes(), Lines{"1 DRAIN"});
  EXPECT_TRUE(Ask(pb::Command::STATUS).members(2).draining());
  Give(101, Leaving(Receipt(101, 0, 1)));
  Boot();
  EXPECT_EQ(Wishes(), Lines{});
  Give(9, Drain({2}));
  EXPECT_EQ(State().workers(0).generation(), 2u) << "no generation is used twice";
}

TEST_F(DrainTest, ReachesAWorkerThatWasSilent) {  // R131
  Assemble(2);
  FallSilent({102});
  Give(9, Drain({2}));
  EXPECT_TRUE(Answer().done()) << "a silent worker is not waited for";
  EXPECT_FALSE(Answer().members(0).confirmed());
  Give(102, WorkerHello(102, 2));
  ASSERT_EQ(welcome_.state().workers_size(), 1);
  EXPECT_EQ(welcome_.state().workers(0).number(), 2u);
}

TEST_F(DrainTest, FollowsTheWorkerAndNotItsNumber) {  // R15, R131
  Assemble(2);
  FallSilent({102});
  Give(9, Drain({2}));
  Give(103, WorkerHello(103, 2));
  EXPECT_EQ(welcome_.number(), 2u);
  EXPECT_EQ(Wishes(), Lines{});
  Give(102, WorkerHello(102, 2));
  EXPECT_EQ(welcome_.number(), 3u);
  EXPECT_EQ(Wishes(), Lines{"3 DRAIN"});
}

TEST_F(DrainTest, SparesAnotherWorkerThatHasTheNumber) {  // R15, R131
  Assemble(2);
  pb::Envelope command = Drain({1, 2});
  command.mutable_command()->mutable_workers(0)->set_incarnation(101);
  command.mutable_command()->mutable_workers(1)->set_incarnation(999);
  Give(9, command);
  EXPECT_EQ(Wishes(), Lines{"1 DRAIN"});
}

TEST_F(DrainTest, FindsItsWorkerAfterARestartIfAnotherHadTheNumber) {  // R15, R131
  Assemble(2);
  FallSilent({102});
  Give(103, WorkerHello(103, 2));
  Give(102, WorkerHello(102, 2));
  ASSERT_EQ(welcome_.number(), 3u);
  Give(9, Drain({2}));
  Boot();
  EXPECT_EQ(Wishes(), Lines{"2 DRAIN"});
  const pb::CommandReply status = Ask(pb::Command::STATUS);
  ASSERT_EQ(status.members_size(), 5);
  EXPECT_FALSE(status.members(3).draining());
  EXPECT_EQ(status.members(4).incarnation(), 103u);
  EXPECT_TRUE(status.members(4).draining());
}

TEST_F(DrainTest, TakesTheWorkerOutOfTheBarrier) {  // R90, R131
  Assemble(2);
  Give(9, Drain({2}));
  Tell(Progress(1, 2));
  EXPECT_EQ(PhaseOf(1), "forming");
  EXPECT_TRUE(Ask(pb::Command::STATUS).members(3).ready()) << "older commands show it as ready";
  TellReady({101, 102, 103});
  EXPECT_EQ(PhaseOf(1), "running");
}

TEST_F(DrainTest, ShowsAWorkerThatDrainsOfItsOwnAccord) {  // R103, R131
  Assemble(1);
  pb::Envelope beat = Beat(pb::WORKER, 101);
  beat.mutable_heartbeat()->set_draining(true);
  Give(101, beat);
  EXPECT_TRUE(Ask(pb::Command::STATUS).members(2).draining());
  EXPECT_EQ(Wishes(), Lines{});
}

TEST_F(DrainTest, NamesTheBatchesThatNoOtherWorkerCanRun) {  // R131
  RunBatch(2);
  Give(9, Drain({1}));
  EXPECT_EQ(Answer().batches_size(), 0);
  Give(9, Drain({2}));
  ASSERT_EQ(Answer().batches_size(), 1);
  EXPECT_EQ(Answer().batches(0).batch(), 1u);
  pb::Envelope beat = Beat(pb::WORKER, 102);
  beat.mutable_heartbeat()->set_running(10);
  Give(102, beat);
  Give(9, Drain({2}));
  EXPECT_EQ(Answer().batches_size(), 0) << "all its tasks run already";
}

TEST_F(DrainTest, OfAnUnknownWorkerIsOver) {  // R131
  Assemble(1);
  EXPECT_EQ(Give(9, Drain({7})), Lines{"9 CommandReply"});
  EXPECT_TRUE(Answer().done());
  EXPECT_EQ(Answer().members_size(), 0);
}

TEST_F(DrainTest, KnowsNoOtherWish) {  // R131
  Assemble(1);
  Give(9, Drain({1}, pb::RUN));
  EXPECT_NE(Answer().error().find("does not support this command"), std::string::npos);
}

}  // namespace
}  // namespace fanmill
