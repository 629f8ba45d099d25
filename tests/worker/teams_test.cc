// The members of a team share one item, and the session never overbooks it.
#include <gmock/gmock.h>

#include <cstdint>
#include <iterator>
#include <map>
#include <string>
#include <vector>

#include "lib/core/random.h"
#include "tests/worker/grants_rig.h"

namespace fanmill {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class SessionTeams : public SessionGrants {
 protected:
  enum : uint32_t { kHalf = 1, kThird, kWhole, kHalfOfBob, kLargeHalf };  // batches

  SessionTeams() {
    stage_.Join();
    Define(kWhole, 0, 0, 1);
    for (const uint32_t batch : {kHalf, kThird, kHalfOfBob, kLargeHalf}) {
      Define(batch, 0, batch == kLargeHalf ? 600 : 0, 1);
      specs_[batch].mutable_needs()->mutable_items(0)->set_shares(batch == kThird ? 3 : 2);
    }
    specs_[kHalfOfBob].set_owner("bob");
  }

  Chunks SendMember(uint32_t batch, uint64_t team) { return Send(batch, 0, team); }
  Chunks EndAny(Random& random) {
    return End(
        std::next(running_.begin(), static_cast<int>(random.Uniform(running_.size())))->first);
  }
};

TEST_F(SessionTeams, FreesTheItemWithTheLastMember) {  // R242
  Send(kWhole);
  SendMember(kHalf, 7);
  EXPECT_THAT(SendMember(kLargeHalf, 7), ElementsAre(3));
  EXPECT_EQ(GpusOf(2), GpusOf(3));
  EXPECT_THAT(Send(kWhole), IsEmpty());
  EXPECT_THAT(End(2), IsEmpty());
  EXPECT_THAT(End(3), ElementsAre(4));
}

TEST_F(SessionTeams, AMemberOfAFullTeamWaitsAndLeavesTheFreeItemAlone) {  // R242
  SendMember(kHalf, 7);
  SendMember(kHalf, 7);
  EXPECT_THAT(SendMember(kHalf, 7), IsEmpty());
  EXPECT_THAT(Send(kWhole), ElementsAre(4));
  EXPECT_THAT(End(1), ElementsAre(3));
  EXPECT_EQ(GpusOf(2), GpusOf(3));
}

TEST_F(SessionTeams, TakesNoMemberWhileAnOlderChunkWaitsForAnItem) {  // R242
  SendMember(kHalf, 7);
  SendMember(kHalf, 8);
  Send(kWhole);
  EXPECT_THAT(SendMember(kHalf, 7), IsEmpty());
  EXPECT_THAT(End(1), ElementsAre(3));
  EXPECT_THAT(End(2), ElementsAre(4));
}

TEST_F(SessionTeams, ATaskWithoutATeamHasItsItemAlone) {  // R242
  Send(kHalf);
  Send(kHalf);
  EXPECT_THAT(Send(kHalf), IsEmpty());
}

TEST_F(SessionTeams, ALateMemberGetsTheLastItemOfItsTeam) {  // R242
  SendMember(kHalf, 7);
  SendMember(kHalf, 8);
  const std::vector<std::string> had = GpusOf(1);
  End(1);
  End(2);
  SendMember(kHalf, 7);
  EXPECT_EQ(GpusOf(3), had);
}

TEST_F(SessionTeams, NamesTheTeamsInAHello) {  // R242
  SendMember(kHalf, 7);
  Send(kWhole);
  stage_.HearReply([](pb::LeaseReply& reply) { reply.set_unknown(true); });
  stage_.Tick();
  const pb::LeaseHello hello = stage_.Said(pb::Envelope::kLeaseHello).lease_hello();
  ASSERT_EQ(hello.held_size(), 2);
  EXPECT_EQ(hello.held(0).team(), 7u);
  EXPECT_EQ(hello.held(1).team(), 0u);
}

TEST_F(SessionTeams, EachSlotKeepsItsGrantInLaterTeams) {  // R242
  Random random(1);
  std::map<uint32_t, Grant> first;
  for (uint64_t round = 1; round <= 30; ++round) {
    for (uint64_t left = 1 + random.Uniform(4); left > 0; --left)
      SendMember(kHalf, 2 * round + left % 2);
    for (const auto& [chunk, run] : running_)
      ASSERT_EQ(first.emplace(run.slot, *run.grant).first->second, *run.grant);
    while (!running_.empty()) EndAny(random);
  }
}

TEST_F(SessionTeams, RunsAllTasksOfArbitraryTeamsWithoutOverbooking) {  // R242
  Random random(2);
  size_t started = 0;
  while (chunks_ < 400 || !running_.empty()) {
    const auto batch = static_cast<uint32_t>(1 + random.Uniform(kLargeHalf));
    const bool sends = chunks_ < 400 && (running_.empty() || random.Uniform(5) < 2);
    started += (sends ? SendMember(batch, random.Uniform(2)) : EndAny(random)).size();
    std::map<std::string, std::vector<ItemShare>> users;
    for (const auto& [chunk, run] : running_) users[GpusOf(chunk)[0]].push_back(run.grant->share);
    for (const auto& [gpu, shares] : users) {
      ASSERT_TRUE(shares.size() == 1 || shares.size() <= shares[0].tasks);
      ASSERT_THAT(shares, testing::Each(shares[0]));
    }
  }
  EXPECT_EQ(started, chunks_);
}

}  // namespace
}  // namespace fanmill
