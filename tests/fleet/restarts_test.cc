// Which parts and hosts start again, and when.
#include "fleet/supervisor/restarts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using Result = HostRestarts::Probe::Result;

constexpr Instant kBegin = Instant(Seconds(1000));

pb::Member ReadyMember(pb::Role role, const std::string& name, uint64_t pid) {
  pb::Member member;
  member.set_role(role);
  member.set_name(name);
  member.set_pid(pid);
  member.set_ready(true);
  return member;
}

pb::Member SilentWorker(const std::string& name, uint64_t pid) {
  pb::Member worker = ReadyMember(pb::WORKER, name, pid);
  worker.set_ready(false);
  worker.set_gone(true);
  return worker;
}

pb::Member LeftWorker(const std::string& name, uint64_t pid) {
  pb::Member worker = SilentWorker(name, pid);
  worker.set_confirmed(true);
  return worker;
}

pb::Member DeadWorker(const std::string& name, uint64_t pid) {
  pb::Member worker = LeftWorker(name, pid);
  worker.set_death("signal 9");
  return worker;
}

Members MembersOf(const std::vector<pb::Member>& all) { return {all.begin(), all.end()}; }

TEST(Shutdown, NeedsAServerUntilTheWorkersAndThatServerHaveLeft) {  // R102
  EXPECT_TRUE(IsNeededForShutdown("controller", nullptr));
  EXPECT_FALSE(IsNeededForShutdown("sink", nullptr));
  Members members;
  members.Add(LeftWorker("worker-1", 1));
  members.Add(ReadyMember(pb::SINK, "", 2));
  EXPECT_TRUE(IsNeededForShutdown("sink", &members));
  EXPECT_FALSE(IsNeededForShutdown("ventilator", &members));
  members.Add(ReadyMember(pb::WORKER, "worker-2", 3));
  EXPECT_TRUE(IsNeededForShutdown("ventilator", &members));
  EXPECT_FALSE(IsNeededForShutdown("worker-1", &members));
}

TEST(PartRestarts, NeedNoControllerWhileAllPartsRun) {
  PartRestarts restarts;
  const std::vector<PartRestarts::Process> parts = {{"sink", 1, true}, {"worker-1", 2, true, true}};
  EXPECT_FALSE(restarts.NeedsMembers(parts));
  EXPECT_THAT(restarts.Next(kBegin, parts, nullptr), IsEmpty());
}

TEST(PartRestarts, StartServersAtOnceAndWorkersWhenTheControllerReplies) {
  PartRestarts restarts;
  std::vector<PartRestarts::Process> parts = {{"controller", 1}, {"worker-1", 2, false, true}};
  EXPECT_THAT(restarts.Next(kBegin, parts, nullptr), ElementsAre("controller"));
  parts[0].runs = true;
  const Members none;
  EXPECT_THAT(restarts.Next(kBegin, parts, &none), ElementsAre("worker-1"));
}

TEST(PartRestarts, PauseLongerEachTimeForAPartThatNeverGetsReady) {
  PartRestarts restarts;
  std::vector<Duration> pauses;
  Instant last = kBegin;
  for (Instant now = kBegin; pauses.size() < 10; now += Millis(500)) {
    if (restarts.Next(now, {{"sink", 1}}, nullptr).empty()) continue;
    restarts.OnAttempt(now, "sink");
    pauses.push_back(now - std::exchange(last, now));
  }
  EXPECT_THAT(pauses, ElementsAre(Seconds(0), Millis(500), Seconds(1), Seconds(2), Seconds(4),
                                  Seconds(8), Seconds(16), Seconds(32), Seconds(60), Seconds(60)));
}

TEST(PartRestarts, NeverPauseForAPartThatWasReady) {
  PartRestarts restarts;
  for (uint64_t pid = 1; pid < 10; ++pid) {
    ASSERT_THAT(restarts.Next(kBegin, {{"sink", pid}}, nullptr), ElementsAre("sink"));
    restarts.OnAttempt(kBegin, "sink");
    const std::vector<PartRestarts::Process> running = {{"sink", pid + 1, true}};
    EXPECT_TRUE(restarts.NeedsMembers(running));
    const Members members = MembersOf({ReadyMember(pb::SINK, "", pid + 1)});
    restarts.Next(kBegin, running, &members);
    EXPECT_FALSE(restarts.NeedsMembers(running));
  }
}

TEST(PartRestarts, StartADeadWorkerThatHadBegunAgain) {  // R214
  pb::Member earlier = LeftWorker("worker-1", 1);
  earlier.set_silent_us(1);
  const Members members = MembersOf({earlier, DeadWorker("worker-1", 1)});
  EXPECT_THAT(PartRestarts().Next(kBegin, {{"worker-1", 1, false, true}}, &members),
              ElementsAre("worker-1"));
}

TEST(PartRestarts, StartADeadWorkerAndNotOneThatHasLeft) {
  PartRestarts restarts;
  const std::vector<PartRestarts::Process> parts = {{"worker-1", 1, false, true},
                                                    {"worker-2", 2, false, true}};
  const Members members =
      MembersOf({LeftWorker("worker-1", 1), LeftWorker("worker-2", 7), DeadWorker("worker-2", 2)});
  EXPECT_THAT(restarts.Next(kBegin, parts, &members), ElementsAre("worker-2"));
  const Members forgotten;
  EXPECT_THAT(restarts.Next(kBegin, parts, &forgotten), ElementsAre("worker-2"));
  EXPECT_THAT(PartRestarts(restarts.left()).Next(kBegin, parts, &forgotten),
              ElementsAre("worker-2"));
}

// One host, n1, and a supervisor that looks once a second.
struct OneHost {
  // Returns the time until the next probe, or nothing if none comes within an hour.
  std::optional<Duration> AwaitProbe() {
    for (const Instant from = now; now < from + Seconds(3600); now += Seconds(1)) {
      if (!restarts.Next(now, {"n1"}, members).empty()) return now - from;
    }
    return std::nullopt;
  }
  std::optional<Duration> Probe(Result result, Duration uptime = Seconds(100'000)) {
    const std::optional<Duration> pause = AwaitProbe();
    restarts.OnProbe(now, "n1", {result, uptime});
    return pause;
  }

  HostRestarts restarts;
  Members members;
  Instant now = kBegin;
};

TEST(HostRestarts, LeaveAHostWithAWorkerAlone) {
  OneHost host;
  host.members = MembersOf({DeadWorker("n1", 1), ReadyMember(pb::WORKER, "n1", 2)});
  EXPECT_EQ(host.AwaitProbe(), std::nullopt);
  host.members[1].set_ready(false);
  EXPECT_EQ(host.AwaitProbe(), std::nullopt) << "it joins";
}

TEST(HostRestarts, ProbeAnUnreachableHostAtLeastEveryTenSeconds) {
  OneHost host;
  host.members = MembersOf({SilentWorker("n1", 1)});
  for (const int pause : {0, 1, 2, 4, 8, 10, 10}) {
    EXPECT_EQ(host.Probe(Result::kUnreached), Seconds(pause));
    EXPECT_FALSE(host.restarts.HasReached());
  }
  host.Probe(Result::kReplied);
  EXPECT_THAT(host.restarts.TakeReached(), ElementsAre("n1"));
  EXPECT_EQ(host.AwaitProbe(), std::nullopt) << "its start has not ended";
}

TEST(HostRestarts, PauseLongAfterFailedStartsUntilTheHostGoesDown) {
  OneHost host;
  for (const int pause : {0, 4, 8, 16, 32, 64, 128, 256, 300}) {
    EXPECT_EQ(host.Probe(Result::kReplied), Seconds(pause));
    EXPECT_THAT(host.restarts.TakeReached(), ElementsAre("n1"));
    host.restarts.OnStartsEnded(host.now);
  }
  host.Probe(Result::kUnreached);
  EXPECT_EQ(host.Probe(Result::kRefused), Seconds(1));
  EXPECT_EQ(host.Probe(Result::kRefused), Seconds(4));
  EXPECT_EQ(host.AwaitProbe(), Seconds(8));
}

TEST(HostRestarts, RepeatAnInterruptedStartWithTheNextOne) {
  OneHost host;
  host.Probe(Result::kReplied);
  EXPECT_THAT(host.restarts.TakeReached(), ElementsAre("n1"));
  host.restarts.OnStartsInterrupted();
  host.restarts.OnStartsEnded(host.now);
  EXPECT_THAT(host.restarts.TakeReached(), ElementsAre("n1"));
}

TEST(HostRestarts, ForgetAHostThatIsNoLongerOnRecord) {
  OneHost host;
  host.Probe(Result::kReplied);
  EXPECT_THAT(host.restarts.Next(host.now, {}, {}), IsEmpty());
  EXPECT_THAT(host.restarts.TakeReached(), IsEmpty());
}

TEST(HostRestarts, NeverStartAWorkerThatHasLeftOnAHostThatStaysUp) {
  OneHost host;
  host.members = MembersOf({LeftWorker("n1", 1)});
  while (host.Probe(Result::kReplied).has_value()) ASSERT_FALSE(host.restarts.HasReached());
  host.members.Clear();  // the controller forgets it
  EXPECT_EQ(host.AwaitProbe(), std::nullopt);
  host.restarts = HostRestarts(host.restarts.left());
  EXPECT_EQ(host.AwaitProbe(), std::nullopt);
  host.members = MembersOf({ReadyMember(pb::WORKER, "n1", 2)});  // the user adds the host
  host.AwaitProbe();
  host.members = MembersOf({DeadWorker("n1", 2)});
  EXPECT_EQ(host.AwaitProbe(), Seconds(0));
}

TEST(HostRestarts, StartAWorkerThatHasLeftBecauseItsHostRestarted) {
  OneHost slow;
  slow.members = MembersOf({LeftWorker("n1", 1)});
  slow.Probe(Result::kUnreached);
  slow.Probe(Result::kReplied);
  EXPECT_TRUE(slow.restarts.HasReached());
  OneHost quick;
  quick.members = slow.members;
  for (int i = 0; i < 4; ++i) quick.Probe(Result::kReplied);
  quick.Probe(Result::kReplied, Seconds(3));
  EXPECT_TRUE(quick.restarts.HasReached());
}

}  // namespace
}  // namespace fanmill::fleet
