// Hosts that lack what the tasks of a batch need.
#include <cerrno>

#include "lib/core/limits.h"
#include "tests/ventilator/rig.h"
#include "ventilator/batch/host_record.h"

namespace fanmill {
namespace {

using ventilator::HostRecord;
using ventilator::ReadyHosts;
using ventilator::TriedHosts;

// ---- the record alone ---------------------------------------------------------------------------

class Record : public testing::Test {
 protected:
  Record() {
    for (const char* host : {"h1", "h2", "h3"}) Add(host, Instant{});
  }
  void Add(const std::string& host, Instant at) { ready.Add(at, host, {{"exec"}}); }

  Instant now{Seconds(1000)};
  ReadyHosts ready;
  HostRecord record{ready, {"exec"}};
};

TEST_F(Record, SetsAHostAsideForMoreFailuresInARowThanChanceExplains) {  // R116
  struct {
    uint64_t ended, failed;  // on another host
    uint64_t most;           // failures in a row that h3 may have
  } const cases[] = {{0, 0, 19}, {998, 0, 2}, {998, 99, 6}, {998, 499, 19}, {998, 600, 1000}};
  for (const auto& [ended, failed, most] : cases) {
    HostRecord fresh(ready, {"exec"});
    fresh.OnEnded(now, "h1", ended, failed);
    uint64_t failures = 0;
    while (failures < 1000 && fresh.Share(now, "h3") > 0) {
      fresh.OnEnded(now, "h3", 1, 1);
      ++failures;
    }
    EXPECT_EQ(failures, std::min<uint64_t>(most + 1, 1000)) << failed << " of " << ended;
  }
}

TEST_F(Record, TestsAHostThatIsSetAsideEverLessOftenUntilATaskEndsWell) {  // R116
  TriedHosts tried;
  EXPECT_TRUE(record.OnNotStarted(now, "h3", "h3: tool: command not found; install it", tried));
  EXPECT_TRUE(record.Advance(now));
  EXPECT_EQ(record.TakeSetAside(), (std::vector<std::string>{"h3"}));
  for (const int64_t wait : {1, 2, 4, 8, 16, 32, 60, 60}) {
    EXPECT_EQ(record.due(), now + Seconds(wait));
    EXPECT_EQ(record.Share(now, "h3"), 0u);
    EXPECT_EQ(record.Share(now, "h1"), kTasksPerChunkMax);
    now += Seconds(wait);
    EXPECT_TRUE(record.Advance(now));
    EXPECT_EQ(record.Share(now, "h3"), 1u);
    record.OnSent(now, "h3");
    record.OnEnded(now, "h3", 1, 1);
  }
  EXPECT_EQ(record.Describe(now).size(), 1u);
  record.OnEnded(now, "h3", 1, 0);
  EXPECT_EQ(record.Share(now, "h3"), kTasksPerChunkMax);
  EXPECT_TRUE(record.Describe(now).empty());
}

TEST_F(Record, UsesAHostAgainThatStartsATaskIfMostFailEverywhere) {  // R116
  TriedHosts tried;
  record.OnNotStarted(now, "h3", "", tried);
  pb::AttemptFailure failure;
  failure.set_status(pb::FAILED);
  record.OnFailure("h3", failure);
  EXPECT_EQ(record.Share(now, "h3"), 0u) << "others may end well elsewhere";
  record.OnEnded(now, "h1", 10, 9);
  failure.set_status(pb::NOT_STARTED);  // the fault of the task
  record.OnFailure("h3", failure);
  EXPECT_EQ(record.Share(now, "h3"), 0u);
  failure.set_status(pb::FAILED);
  record.OnFailure("h3", failure);
  EXPECT_EQ(record.Share(now, "h3"), kTasksPerChunkMax);
}

TEST_F(Record, NamesAHostOnceAndCountsTheTasksThatItCouldNotStart) {  // R116
  const std::string text = "h3: tool: command not found; install it";
  for (int i = 0; i < 40; ++i) {
    TriedHosts tried;
    record.OnNotStarted(now, "h3", i % 2 == 0 ? text : "", tried);
    EXPECT_EQ(record.TakeNotices().size(), i == 0 ? 1u : 0u);
  }
  EXPECT_EQ(record.Describe(now),
            (std::vector<std::string>{"h3: tool: command not found; 40 tasks go to other hosts"}));
}

TEST_F(Record, NamesWhatFailsThereAndElsewhere) {  // R116
  pb::AttemptFailure failure;
  failure.set_status(pb::FAILED);
  failure.set_code(7);
  record.OnEnded(now, "h1", 100, 2);
  record.OnEnded(now, "h3", 9, 9);
  EXPECT_TRUE(record.TakeNotices().empty()) << "the reason is not known yet";
  record.OnFailure("h3", failure);
  const std::vector<std::string> texts = {
      "h3: the last 9 tasks failed (exit code 7), elsewhere 2 in 100 do; its tasks go to other "
      "hosts"};
  EXPECT_EQ(record.TakeNotices(), texts);
  EXPECT_EQ(record.Describe(now), texts);
}

TEST_F(Record, SetsNoHostAsideIfItWouldBeAllOfThem) {  // R116
  for (const char* host : {"h1", "h2", "h3"}) {
    EXPECT_EQ(record.Share(now, host), kTasksPerChunkMax);
    TriedHosts tried;
    record.OnNotStarted(now, host, "", tried);
  }
  for (const char* host : {"h1", "h2", "h3"}) {
    EXPECT_EQ(record.Share(now, host), kTasksPerChunkMax) << host;
  }
  EXPECT_TRUE(record.Describe(now).empty());
  Add("h4", now);
  EXPECT_EQ(record.Share(now, "h1"), 0u);
  ready.Add(now, "h5", {{"noop"}});
  ready.Remove(now, "h4", {{"exec"}});
  EXPECT_EQ(record.Share(now, "h1"), 0u) << "more hosts may come";
  now += ReadyHosts::kSettledAfter;
  EXPECT_EQ(record.Share(now, "h1"), kTasksPerChunkMax) << "h5 cannot run these tasks";
}

TEST_F(Record, BlamesTheTaskThatThreeHostsCannotStart) {  // R114
  Add("h4", Instant{});
  TriedHosts tried;
  EXPECT_TRUE(record.OnNotStarted(now, "h1", "", tried));
  EXPECT_TRUE(record.OnNotStarted(now, "h2", "", tried));
  EXPECT_FALSE(record.MayRetry(now, "h1", tried));
  EXPECT_TRUE(record.MayRetry(now, "h3", tried));
  EXPECT_FALSE(record.OnNotStarted(now, "h3", "", tried));
  for (const char* host : {"h1", "h2", "h3"}) {
    EXPECT_EQ(record.Share(now, host), kTasksPerChunkMax) << host;
  }
}

TEST_F(Record, TestsNoHostWithATaskThatAnotherCouldNotStart) {  // R116
  TriedHosts first, second;
  record.OnNotStarted(now, "h1", "", first);
  record.OnNotStarted(now, "h2", "", second);
  now += Seconds(1);
  EXPECT_EQ(record.Share(now, "h2"), 1u);
  EXPECT_FALSE(record.MayRetry(now, "h2", first));
  EXPECT_TRUE(record.MayRetry(now, "h3", first));
  TriedHosts none;
  EXPECT_TRUE(record.MayRetry(now, "h2", none));
}

TEST_F(Record, ReturnsATaskToAHostThatHasRecoveredIfAllOthersAreSetAside) {  // R114
  for (const char* bad : {"h2", "h3"}) {
    TriedHosts other;
    record.OnNotStarted(now, bad, "", other);
  }
  TriedHosts tried;
  for (int refusal = 0; refusal < 2; ++refusal) {
    EXPECT_TRUE(record.OnNotStarted(now, "h1", "", tried));
    record.OnEnded(now, "h1", 1, 0);
    now += HostRecord::kOtherHostWait - Seconds(1);
    EXPECT_FALSE(record.MayRetry(now, "h1", tried));
    now += Seconds(1);
    EXPECT_TRUE(record.MayRetry(now, "h1", tried));
  }
  record.OnEnded(now, "h2", 1, 0);
  EXPECT_FALSE(record.MayRetry(now, "h1", tried));
}

TEST_F(Record, DescribesAFewOfManyHosts) {  // R116
  for (int i = 10; i < 30; ++i) {
    const std::string host = "h" + std::to_string(i);
    Add(host, Instant{});
    TriedHosts tried;
    record.OnNotStarted(now, host, "no tool", tried);
  }
  const std::vector<std::string> texts = record.Describe(now);
  ASSERT_EQ(texts.size(), 9u);
  EXPECT_EQ(texts.back(), "12 more hosts cannot run these tasks");
}

// ---- the ventilator -----------------------------------------------------------------------------

class Hosts : public testing::Test {
 protected:
  Hosts() {
    rig.worker_answers = true;
    rig.Tell();
  }
  void Add(uint64_t worker, const std::string& host, uint32_t slots = 1) {
    rig.hosts[worker] = host;
    worker_of_[rig.Ready(worker, slots)] = worker;
  }
  // No more hosts are expected.
  void Settle() { rig.Pass(ReadyHosts::kSettledAfter); }
  uint64_t WorkerOf(const pb::TaskChunk& chunk) const { return worker_of_.at(chunk.lane()); }
  // The chunks that were sent since the last call, by worker; the workers hold them.
  std::map<uint64_t, pb::TaskChunk> Sent() {
    std::map<uint64_t, pb::TaskChunk> sent;
    for (const pb::TaskChunk& chunk : rig.Chunks()) {
      const uint64_t worker = WorkerOf(chunk);
      EXPECT_TRUE(sent.emplace(worker, chunk).second) << "two chunks for worker " << worker;
      rig.holds[worker].push_back(chunk.chunk());
    }
    return sent;
  }
  void End(uint64_t worker, const pb::TaskChunk& chunk, uint64_t failed) {
    std::erase(rig.holds[worker], chunk.chunk());
    rig.Finish(worker, chunk, 100, failed);
  }
  void Fail(uint64_t worker, const pb::TaskChunk& chunk, pb::Status status = pb::FAILED) {
    End(worker, chunk, chunk.tasks().count());
    rig.FailWhole(chunk, status);
  }
  void DoNotStart(uint64_t worker, const pb::TaskChunk& chunk) {
    End(worker, chunk, chunk.tasks().count());
    pb::Ack ack;
    PackDeltas({chunk.chunk()}, ack.mutable_whole());
    uint64_t index = 0;
    for (const uint64_t task : Unpack(chunk.tasks())) {
      pb::AttemptFailure& failure = *ack.add_failed();
      failure = Rig::Failure(chunk, task, index++, pb::NOT_STARTED);
      failure.set_code(0);
      failure.set_host_error(ENOENT);
      failure.set_cause(rig.hosts.at(worker) + ": tool: command not found; install it");
    }
    rig.Ack(ack);
  }
  void Succeed(uint64_t worker, const pb::TaskChunk& chunk) {
    End(worker, chunk, 0);
    rig.AckWhole({chunk.chunk()});
  }
  int Finalised(uint32_t batch) {
    rig.Pass(Millis(20));
    return rig.FactsOf(batch).finalise_size();
  }

  Rig rig;

 private:
  std::map<uint64_t, uint64_t> worker_of_;  // by lane
};

TEST_F(Hosts, MayEachTryATaskThatTheOthersCannotStart) {  // R114
  for (uint64_t worker = 1; worker <= 4; ++worker) Add(worker, "h" + std::to_string(worker));
  const uint32_t batch = rig.Batch(1, "exec");
  std::set<uint64_t> tried;
  for (uint32_t attempt = 1; attempt <= 3; ++attempt) {
    EXPECT_EQ(Finalised(batch), 0) << attempt;
    const auto sent = Sent();
    ASSERT_EQ(sent.size(), 1u) << attempt;
    const auto& [worker, chunk] = *sent.begin();
    EXPECT_TRUE(tried.insert(worker).second) << worker;
    EXPECT_EQ(chunk.attempt_size() == 0 ? 1 : chunk.attempt(0), attempt);
    DoNotStart(worker, chunk);
  }
  EXPECT_EQ(rig.Counted("R114"), 2u);
  rig.Pass(Millis(20));
  const pb::BatchFacts facts = rig.FactsOf(batch);
  ASSERT_EQ(facts.finalise_size(), 1);
  EXPECT_EQ(facts.finalise(0).status(), pb::NOT_STARTED);
  EXPECT_TRUE(Sent().empty());
}

TEST_F(Hosts, AreNotWorkers) {  // R114
  Add(1, "h1");
  Add(2, "h1");
  Settle();
  const uint32_t batch = rig.Batch(1, "exec");
  const auto sent = Sent();
  DoNotStart(sent.begin()->first, sent.begin()->second);
  EXPECT_EQ(Finalised(batch), 1) << "no other host could start it";
  EXPECT_TRUE(Sent().empty());
}

TEST_F(Hosts, ThatDrainAreNoOthers) {  // R114
  Add(1, "h1");
  Add(2, "h2");
  rig.draining = {2};
  rig.Report(2, [](pb::LeaseReport& report) { report.set_draining(true); });
  Settle();
  const uint32_t batch = rig.Batch(1, "exec");
  DoNotStart(1, Sent().at(1));
  EXPECT_EQ(Finalised(batch), 1);
}

TEST_F(Hosts, GetNoTaskThatFailedThereWhileAnotherHostIsThere) {  // R115
  Add(1, "h1");
  Add(2, "h2");
  rig.Batch(2, "exec", 3);
  const auto first = Sent();
  ASSERT_EQ(first.size(), 2u);
  Fail(1, first.at(1));
  EXPECT_TRUE(Sent().empty()) << "h1 is idle, and the task waits for h2";
  rig.Pass(Seconds(59));
  EXPECT_TRUE(Sent().empty());
  rig.Pass(Seconds(2));
  const auto again = Sent();
  ASSERT_TRUE(again.contains(1)) << "h2 had a minute";
  EXPECT_EQ(again.at(1).attempt(0), 2u);
  Fail(1, again.at(1));
  Succeed(2, first.at(2));
  EXPECT_EQ(Rig::Tasks({Sent().at(2)}), Rig::Tasks({first.at(1)}));
}

TEST_F(Hosts, GetOtherTasksWhileThoseThatFailedThereWait) {  // R115
  Add(1, "h1");
  Add(2, "h2");
  rig.Batch(3, "exec", 1);
  const auto first = Sent();
  Fail(1, first.at(1));
  EXPECT_EQ(Rig::Tasks({Sent().at(1)}), (std::vector<uint64_t>{2}));
}

TEST_F(Hosts, GetAFailedTaskAgainIfTheyAreAlone) {  // R115
  Add(1, "h1");
  rig.Batch(1, "exec", 1);
  Fail(1, Sent().at(1));
  EXPECT_EQ(Sent().at(1).attempt(0), 2u);
  Add(2, "h2");  // too late for this attempt
  EXPECT_TRUE(Sent().empty());
}

TEST_F(Hosts, ThatJoinLaterGetTheTasksOfABadOne) {  // R114
  Add(3, "h3");
  const uint32_t batch = rig.Batch(2, "exec");
  DoNotStart(3, Sent().at(3));
  DoNotStart(3, Sent().at(3));
  EXPECT_EQ(Finalised(batch), 0);
  EXPECT_EQ(rig.Progress(batch).set_aside(0),
            "h3: tool: command not found; 2 tasks wait for other hosts");
  EXPECT_TRUE(rig.Progress(batch).no_host_left());
  Add(1, "h1", 2);
  std::set<uint64_t> started;
  for (const pb::TaskChunk& chunk : rig.Chunks()) {
    EXPECT_EQ(WorkerOf(chunk), 1u);
    for (const uint64_t task : Unpack(chunk.tasks())) started.insert(task);
  }
  EXPECT_EQ(started.size(), 2u);
}

TEST_F(Hosts, ThatNeverJoinAreNotAwaitedForLong) {  // R114
  Add(3, "h3");
  const uint32_t batch = rig.Batch(1, "exec");
  DoNotStart(3, Sent().at(3));
  EXPECT_EQ(Finalised(batch), 0);
  Settle();
  DoNotStart(3, Sent().at(3));
  EXPECT_EQ(Finalised(batch), 1);
}

TEST_F(Hosts, ThatCannotStartATaskGetNoMoreOfItsBatch) {  // R116
  Add(1, "h1");
  Add(3, "h3", 2);
  const uint32_t batch = rig.Batch(100, "exec");
  std::vector<pb::TaskChunk> of_h3 = rig.Chunks();
  std::erase_if(of_h3, [this](const pb::TaskChunk& chunk) { return WorkerOf(chunk) != 3; });
  ASSERT_EQ(of_h3.size(), 2u);
  DoNotStart(3, of_h3[0]);
  const auto recalls = rig.Sent(pb::Envelope::kRecall);
  ASSERT_EQ(recalls.size(), 1u) << "what waits there goes elsewhere";
  EXPECT_EQ(recalls[0].recall().batch(), batch);
  EXPECT_EQ(rig.Chunks().size(), 1u) << "sent before the sink knew of the failure";
  DoNotStart(3, of_h3[1]);
  EXPECT_TRUE(rig.Chunks().empty());
  EXPECT_EQ(rig.Progress(batch).set_aside(0),
            "h3: tool: command not found; 2 tasks go to other hosts");
  EXPECT_TRUE(rig.Progress(batch).has_no_host_left());
  EXPECT_FALSE(rig.Progress(batch).no_host_left());
  rig.Batch(1, "exec");
  EXPECT_EQ(rig.Chunks().size(), 1u) << "another batch may need something else";
}

TEST_F(Hosts, GetNoTasksBackThatTheyCouldNotStart) {  // R44, R114
  Add(3, "h3");
  const uint32_t batch = rig.Open("exec");
  rig.AppendCosts(batch, 0, std::vector<uint32_t>(3, 1000));
  rig.Seal(batch, 3);
  rig.StartBatch(batch);
  for (const pb::TaskChunk& chunk : rig.Chunks()) DoNotStart(3, chunk);
  Add(1, "h1");
  uint64_t tasks = 0;
  for (const pb::TaskChunk& chunk : rig.Chunks()) {
    rig.holds[1].push_back(chunk.chunk());
    tasks += chunk.tasks().count();
  }
  ASSERT_EQ(tasks, 3u) << "one runs for long, and two wait";
  rig.Sent(pb::Envelope::kRecall);
  rig.Pass(Seconds(10));
  EXPECT_TRUE(rig.Sent(pb::Envelope::kRecall).empty()) << "h3 is idle, and cannot help";
}

TEST_F(Hosts, WhereEveryTaskFailsTeachNoCost) {  // R116
  Add(1, "h1");
  Add(3, "h3");
  const uint32_t batch = rig.Batch(100'000, "exec", 1);
  auto sent = Sent();
  for (int i = 0; i < 10; ++i) {
    Fail(3, sent.at(3));
    sent = Sent();
    ASSERT_EQ(sent.at(3).tasks().count(), 1u) << "a cost was learned";
  }
  EXPECT_EQ(rig.Progress(batch).set_aside_size(), 0);
}

TEST_F(Hosts, TeachTheCostIfTasksFailEverywhere) {  // R116
  Add(1, "h1");
  Add(2, "h2");
  rig.Batch(100'000, "exec");
  std::vector<pb::TaskChunk> running = rig.Chunks();
  uint64_t largest = 0;
  for (size_t i = 0; i < 50 && i < running.size(); ++i) {
    Fail(WorkerOf(running[i]), pb::TaskChunk(running[i]));
    for (pb::TaskChunk& chunk : rig.Chunks()) {
      largest = std::max(largest, chunk.tasks().count());
      running.push_back(std::move(chunk));
    }
  }
  EXPECT_GT(largest, 10u);
}

}  // namespace
}  // namespace fanmill
