// The facts of a batch that outlive its report: its owner, its phase and its usage.
#include <random>

#include "absl/strings/str_join.h"
#include "tests/controller/fixture.h"

namespace fanmill {
namespace {

constexpr uint64_t kUsPerDay = uint64_t{86400} * 1'000'000;

pb::Days DaysFrom(uint32_t since, uint32_t until = UINT32_MAX) {
  pb::Days days;
  days.set_since(since);
  days.set_until(until);
  return days;
}

pb::BatchReport EndedOn(uint32_t day, uint32_t batch, const std::string& owner) {
  pb::BatchReport report;
  report.set_batch(batch);
  report.set_owner(owner);
  report.set_final(true);
  report.set_phase(pb::DONE);
  report.set_ended_unix_us(day * kUsPerDay);
  return report;
}

class HistoryTest : public ControllerTest {
 protected:
  void SetUp() override {
    options_.reports_max = 2;
    options_.clock.unix_offset = [] { return Micros(100 * kUsPerDay); };
    Boot();
    Assemble(1);
  }
  static pb::BatchProgress Owned(uint32_t batch, const std::string& owner) {
    pb::BatchProgress progress = Progress(batch);
    progress.set_owner(owner);
    progress.set_started(true);
    progress.set_closed(true);
    return progress;
  }
  void RunToEnd(const pb::BatchProgress& progress, uint64_t failed = 0) {
    Tell(progress);
    Summary(Closed(progress.batch(), 1, failed));
    Give(101, Account(101, progress.batch()));
  }
  pb::BatchPhase EndOf(uint32_t batch) { return Ask(pb::Command::STATUS, batch).states(0).phase(); }
  uint64_t BatchesCounted(const pb::Days& days = DaysFrom(0)) {
    pb::Envelope command = Command(pb::Command::STATUS);
    *command.mutable_command()->mutable_usage_of() = days;
    Give(9, command);
    uint64_t batches = 0;
    for (const auto& owner : Answer().usage().owners()) batches += owner.usage(0).batches();
    return batches;
  }
};

TEST_F(HistoryTest, TheOwnerOutlivesTheReport) {  // R233
  RunToEnd(Owned(1, "alice"), 1);
  EXPECT_FALSE(Ask(pb::Command::STATUS).omits_old_batches());
  for (uint32_t batch = 2; batch <= 4; ++batch) RunToEnd(Owned(batch, "bob"));
  Boot();
  EXPECT_TRUE(Ask(pb::Command::STATUS).omits_old_batches());
  pb::Envelope command = Command(pb::Command::STATUS);
  command.mutable_command()->set_last_of("alice");
  Give(9, command);
  ASSERT_EQ(Answer().batches_size(), 1);
  EXPECT_EQ(Answer().batches(0).owner(), "alice");
  EXPECT_EQ(Answer().members_size(), 3) << "Python uses this request to list the workers";
  command.mutable_command()->set_wants_old_batches(true);
  Give(9, command);
  const pb::OldBatches& old = Answer().old_batches();
  EXPECT_EQ(absl::StrJoin(old.batches().step(), "+"), "1+2");
  EXPECT_EQ(absl::StrJoin(old.failed().step(), "+"), "1+1");
  EXPECT_EQ(old.owners(1).owner(), "bob");
  EXPECT_EQ(absl::StrJoin(old.owners(1).batches().step(), "+"), "2+3");
}

TEST_F(HistoryTest, WithdrawnTasksAreNoFailures) {  // R234
  pb::BatchProgress progress = Owned(1, "alice");
  progress.set_handler("tool");
  progress.set_closed(false);
  Tell(progress);
  Summary(Closed(1, 1, 5));
  EXPECT_EQ(EndOf(1), pb::RUNNING) << "the ventilator has not reported these five tasks";
  progress.set_closed(true);
  progress.set_withdrawn(5);
  Tell(progress);
  EXPECT_EQ(EndOf(1), pb::DONE);
  Boot();
  EXPECT_EQ(EndOf(1), pb::DONE);
  RunToEnd(progress, 5);
  Boot();
  EXPECT_EQ(Ask(pb::Command::REPORT, 1).report().phase(), pb::DONE);
  for (uint32_t batch = 2; batch <= 3; ++batch) {
    progress.set_batch(batch);
    RunToEnd(progress, 6);
  }
  EXPECT_EQ(EndOf(1), pb::DONE);
  EXPECT_EQ(EndOf(2), pb::BATCH_FAILED);
}

// The disk commits a few rows at a time, so that saved sums fall between reports. A crash may also
// keep rows whose deletion was requested.
TEST_F(HistoryTest, EachBatchCountsOnceThroughCrashes) {  // R235
  constexpr uint32_t kBatches = 200;
  std::mt19937 random(kBatches);
  std::vector<std::set<uint64_t>> forgotten_before(disk_.size());  // by the index of a row
  const auto step = [&](const auto& action) {
    const std::set<uint64_t> before = forgotten_;
    action();
    forgotten_before.resize(disk_.size(), before);
  };
  slow_disk_ = true;
  for (uint32_t next = 1, ended = 0; ended < kBatches;) {
    for (; next <= std::min(ended + 4, kBatches); ++next) {
      told_[next] = Owned(next, next % 3 == 0 ? "alice" : "bob");
    }
    step([&] { RunToEnd(std::next(told_.begin(), random() % told_.size())->second); });
    durable_ = std::min<size_t>(disk_.size(), durable_ + random() % 3);
    if (random() % 12 == 0) {
      if (durable_ < disk_.size()) forgotten_ = forgotten_before[durable_];
      forgotten_before.resize(durable_);
      step([&] { Boot(); });
    } else {
      step([&] { Give(PeerId{Channel::kJournal}, JournalDurable{durable_}); });
    }
    ended += std::erase_if(told_, [&](const auto& entry) {
      const pb::CommandReply status = Ask(pb::Command::STATUS);
      const bool is_live =
          std::ranges::count(status.state().batches(), entry.first, &pb::BatchState::batch) > 0;
      answer_.Clear();
      Give(9, Command(pb::Command::STATUS, entry.first));
      return !is_live && !Answer().states().empty() && Answer().states(0).ended();
    });
    ASSERT_EQ(BatchesCounted(DaysFrom(100, 101)), ended);
  }
}

TEST_F(HistoryTest, TheSumsStayWhenMembersAreForgotten) {  // R235
  for (uint32_t batch = 1; batch <= 5; ++batch) RunToEnd(Owned(batch, "bob"));
  for (const uint64_t worker : {200, 201, 202}) {
    Give(worker, WorkerHello(worker));
    Give(worker, Leaving(Receipt(worker, 0, 0)));
    Boot();
    EXPECT_EQ(BatchesCounted(), 5u);
  }
}

TEST_F(HistoryTest, TheReportsOfAnOlderBookCountByTheSubmittersClock) {  // R235
  pb::BookRecord record;
  *record.mutable_report() = EndedOn(0, 7, "alice");
  record.mutable_report()->set_submitted_unix_us(50 * kUsPerDay);
  record.mutable_report()->set_age_us(kUsPerDay);
  disk_.push_back({++durable_, 7, false, Frame::Own(record.SerializeAsString())});
  for (const uint64_t step : {1, 7}) record.mutable_bygone()->mutable_ended()->add_step(step);
  disk_.push_back({++durable_, 0, false, Frame::Own(record.SerializeAsString())});
  for (uint32_t batch = 8; batch <= 11; ++batch) {
    Boot();
    EXPECT_EQ(BatchesCounted(DaysFrom(51, 52)), 1u);
    RunToEnd(Owned(batch, "bob"));
  }
  EXPECT_EQ(BatchesCounted(), 5u);
}

TEST(History, CountsStoppedAttemptsAndTheWorkOfADeadWorker) {  // R235
  pb::BatchReport report = EndedOn(1, 1, "alice");
  report.mutable_needs()->set_cpus(4);
  pb::Amount& gpus = *report.mutable_needs()->add_items();
  gpus.set_name("gpu");
  gpus.set_count(2);
  pb::SlotAccount& account = *report.add_workers()->mutable_account();
  account.set_run_us(40);
  account.set_stopped_us(20);
  account.set_waiting_us(1000);
  for (const uint32_t number : {0, 1}) {
    pb::WorkerTasks& worker = *report.mutable_summary()->add_workers();
    worker.set_number(number);
    worker.set_run_us(10);
  }
  control::History history({.owners = 1, .ranges = 1, .sums = 1});
  history.Add(report);
  const pb::UsageSum sum = history.UsageOf(DaysFrom(0)).owners(0).usage(0);
  EXPECT_EQ(sum.slot_us(), 100u);
  EXPECT_EQ(sum.gpu_us(), 50u);

  report.set_batch(2);
  gpus.set_count(1);
  gpus.set_shares(5);  // R240
  history.Add(report);
  EXPECT_EQ(history.UsageOf(DaysFrom(0)).owners(0).usage(0).gpu_us(), 55u);
}

TEST(History, DropsTheOldestFactsAtItsLimits) {  // R233, R235
  control::History history({.owners = 2, .ranges = 3, .sums = 2});
  uint32_t batch = 0;
  for (const char* owner : {"alice", "bob", "alice", "carol"}) {
    ++batch;
    history.Add(EndedOn(batch, batch, owner));
  }
  history.Load(history.Save(), {});
  EXPECT_EQ(history.OwnerOf(1), "");
  EXPECT_EQ(history.OwnerOf(2), "bob");
  EXPECT_EQ(history.OwnerOf(4), "");
  const pb::History usage = history.UsageOf(DaysFrom(0));
  EXPECT_EQ(usage.first_day(), 3u);
  ASSERT_EQ(usage.owners_size(), 2);
  EXPECT_EQ(usage.owners(0).owner(), "");
}

TEST(History, AYearOfBatchesCostsAFewBytesForEach) {  // R233, R235
  constexpr uint32_t kBatchesPerDay = 40;
  control::ControllerState state({});
  control::BookCompaction compaction(state);
  uint64_t written = 0;
  for (uint32_t batch = 1; batch <= 365 * kBatchesPerDay; ++batch) {
    const pb::BatchReport report =
        EndedOn(batch / kBatchesPerDay, batch, std::to_string(batch % 20));
    state.history.Add(report);
    state.reports.Keep(report, {});
    Outbox outbox;
    compaction.ForgetReports(outbox);
    for (const auto& row : state.book.Durable(state.book.last())) written += row.ByteSizeLong();
  }
  EXPECT_LT(written / 365 / kBatchesPerDay, 1000u);
  EXPECT_EQ(state.history.OwnerOf(1), "1");
}

}  // namespace
}  // namespace fanmill
