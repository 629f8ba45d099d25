// The rules of the driver. Each test chooses the outcomes and their order, and no task runs.
#include "pipeline/driver/driver.h"

#include <gtest/gtest.h>

#include <fstream>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "lib/transfer/file_fault.h"
#include "tests/pipeline/stand_in_site.h"

namespace fanmill::pipeline {
namespace {

// `second` reads the product of `first`. `lone` is the longest task, but their chain is longer.
constexpr char kThreeStages[] = R"(
[[stage]]
name = "lone"
run = "date > lone.out"
return = "lone.out"
expect = "30s"
[[stage]]
name = "first"
run = "cp in first.out"
send = "in"
return = "first.out"
expect = "20s"
[[stage]]
name = "second"
run = "cp first.out second.out"
return = "second.out"
send = "first.out"
expect = "20s"
)";

class DriverTest : public testing::Test {
 protected:
  using Kind = Outcome::Kind;
  using Summary = rows::Summary;

  DriverTest() {
    Write("pipeline.toml", kThreeStages);
    Write("in", "one");
    Write("batches", "");
    mkdir((folder_ / ".fanmill").c_str(), S_IRWXU);
    order_.set_file(folder_ / "pipeline.toml");
  }

  void Write(const std::string& name, const std::string& text) const {
    std::ofstream(folder_ / name) << text;
  }

  void BeginRun() {
    order_.set_run(order_.run() + 1);
    StartDriver({});
  }

  // Abandons the driver, as a kill would. Its successor adopts the logged batches.
  void Restart() { StartDriver(std::exchange(site_->log, {})); }

  void StartDriver(const std::list<rows::BatchRow>& log) {
    project_ = Project::Load(order_, order_.file(), "pipeline.toml").value();
    ASSERT_TRUE(project_->record.log().Open(DEFFILEMODE).ok());
    site_.emplace(is_cluster_, slots_);
    static auto* const drivers = new std::list<Driver*>;  // A driver lasts until the process ends.
    driver_ =
        drivers->emplace_back(new Driver(*project_, *site_, run_folder_, order_, HeadOf(order_)));
    last_.reset();
    for (const rows::BatchRow& row : log) driver_->Adopt(row);
  }

  // Lets the driver and the site react to each other.
  void Settle() {
    constexpr int kPasses = 8;
    for (int pass = 0; pass < kPasses && !last_; ++pass) {
      last_ = driver_->Advance(Duration{0});
      site_->Serve();
    }
  }

  // Returns the tasks that the driver has sent since the last call.
  Words Sent() {
    Settle();
    return std::exchange(site_->sent, {});
  }

  // Ends the task, and returns the tasks that the driver sends in response.
  Words End(const std::string& id, Kind kind = Kind::kOk) {
    Sent();
    StandInSite::Files files;
    if (kind == Kind::kOk) files[id + ".out"] = product_;
    site_->End(id, {kind, "the cause"}, files);
    return Sent();
  }

  Summary::State State() {
    Settle();
    return last_ ? last_->state() : Summary::RUNNING;
  }

  void RunAll() {
    BeginRun();
    for (const char* id : {"first", "lone", "second"}) End(id);
    ASSERT_EQ(State(), Summary::DONE);
  }

  void ExpectResultsOutlast(const absl::Status& error, Kind kind) {
    ASSERT_EQ(OutcomeOf({Kind::kOk}, error, false).kind, kind);
    BeginRun();
    Settle();
    site_->Fail(error);
    ASSERT_EQ(State(), Summary::STOPPED);
    EXPECT_EQ(driver_->why_stopped(), error);
    EXPECT_TRUE(last_->failures().empty());
    Restart();
    EXPECT_EQ(Sent(), Words{});
    EXPECT_EQ(End("first"), Words{"second"});
  }

  const TemporaryFolder folder_;
  const RunFolder run_folder_{folder_ / "."};
  rows::Order order_;
  bool is_cluster_ = true;
  uint32_t slots_ = 2;
  std::string product_ = "made";
  std::unique_ptr<Project> project_;
  std::optional<StandInSite> site_;
  Driver* driver_ = nullptr;
  std::optional<Summary> last_;
};

TEST(Silences, EachMomentCountsOnceThroughRestarts) {
  Silences silences;
  silences.Add(pb::VENTILATOR, "a", Millis(500), Seconds(100));
  silences.Add(pb::SINK, "a", Seconds(3), Seconds(103));
  silences.Add(pb::SINK, "a", Seconds(4), Seconds(104));
  silences.Add(pb::SINK, "a", Seconds(2), Seconds(110));
  rows::Summary summary;
  silences.Describe(summary);
  summary.set_elapsed_us(Seconds(110).count());
  summary.set_why_stopped("no contact with the sink");
  AddAbsence(summary, Seconds(115));
  ASSERT_EQ(summary.silences_size(), 1);
  summary.set_state(rows::Summary::STOPPED);
  AddAbsence(summary, Seconds(115));
  AddAbsence(summary, Seconds(120));
  ASSERT_EQ(summary.silences_size(), 2);
  EXPECT_EQ(summary.silences(0).us(), 10'000'000);
  EXPECT_EQ(summary.silences(1).us(), 6'000'000);
}

TEST_F(DriverTest, ReleasesTheLongestChainFirstAndAReaderAfterItsInput) {
  slots_ = 1;
  BeginRun();
  EXPECT_EQ(Sent(), (Words{"first", "lone"}));
  EXPECT_EQ(End("first"), Words{"second"});
  End("second");
  EXPECT_EQ(State(), Summary::RUNNING);
  End("lone");
  EXPECT_EQ(State(), Summary::DONE);
}

TEST_F(DriverTest, ReleasesALocalTaskOnlyForAFreeSlot) {
  is_cluster_ = false;
  slots_ = 1;
  BeginRun();
  EXPECT_EQ(Sent(), Words{"first"});
  EXPECT_EQ(End("first"), Words{"lone"});
  EXPECT_EQ(End("lone"), Words{"second"});
}

TEST_F(DriverTest, ReusesEachSuccess) {
  RunAll();
  BeginRun();
  EXPECT_EQ(Sent(), Words{});
  ASSERT_EQ(State(), Summary::DONE);
  for (const rows::StageSummary& stage : last_->stages()) EXPECT_EQ(stage.reused(), 1U);
}

TEST_F(DriverTest, RepeatsAReaderOnlyIfItsInputHasOtherBytes) {
  RunAll();
  Write("in", "longer");
  BeginRun();
  EXPECT_EQ(Sent(), Words{"first"});
  EXPECT_EQ(End("first"), Words{});
  EXPECT_EQ(State(), Summary::DONE);

  order_.add_forced("first");
  product_ = "another";
  BeginRun();
  EXPECT_EQ(End("first"), Words{"second"});
}

TEST_F(DriverTest, FailsARunWhoseSourceHasChangedMeanwhile) {
  BeginRun();
  End("first");
  Write("in", "longer");
  End("second");
  End("lone");
  ASSERT_EQ(State(), Summary::FAILED);
  EXPECT_EQ(Words(last_->changed().begin(), last_->changed().end()), Words{"in"});
}

TEST_F(DriverTest, SkipsTheReadersOfAFailedTaskAndKeepsGoing) {
  is_cluster_ = false;
  slots_ = 1;
  BeginRun();
  EXPECT_EQ(End("first", Kind::kTaskFailed), Words{"lone"});
  End("lone");
  ASSERT_EQ(State(), Summary::FAILED);
  ASSERT_EQ(last_->failures_size(), 1);
  EXPECT_EQ(last_->failures(0).id(), "first");
  EXPECT_EQ(last_->failures(0).cause(), "the cause");
  EXPECT_EQ(last_->stages(2).skipped(), 1U);

  slots_ = 2;
  BeginRun();
  EXPECT_EQ(Sent(), Words{"first"});
}

TEST_F(DriverTest, FailsATaskThatTheSiteRefuses) {
  BeginRun();
  site_->refusal = absl::InvalidArgumentError("too many cpus");
  EXPECT_EQ(Sent(), Words{});
  ASSERT_EQ(State(), Summary::FAILED);
  EXPECT_EQ(last_->failures_size(), 2);
}

TEST_F(DriverTest, LetsRunningTasksEndAfterASoftHalt) {
  order_.mutable_halt()->set_count(1);
  BeginRun();
  End("lone", Kind::kTaskFailed);
  EXPECT_EQ(site_->phase, Site::Phase::kHalting);
  EXPECT_EQ(End("first"), Words{});
  ASSERT_EQ(State(), Summary::CANCELLED);
  EXPECT_EQ(last_->stages(1).ok(), 1U);
}

TEST_F(DriverTest, CancelsRunningTasksAfterAHardHalt) {
  order_.mutable_halt()->set_count(1);
  order_.mutable_halt()->set_now(true);
  BeginRun();
  EXPECT_EQ(End("lone", Kind::kTaskFailed), Words{});
  ASSERT_EQ(State(), Summary::CANCELLED);
  EXPECT_EQ(last_->failures_size(), 1);
}

TEST_F(DriverTest, RepeatsALostTaskOnce) {
  BeginRun();
  End("lone");
  EXPECT_EQ(End("first", Kind::kRunAgain), Words{"first"});
  EXPECT_EQ(End("first", Kind::kRunAgain), Words{});
  EXPECT_EQ(State(), Summary::FAILED);
}

TEST_F(DriverTest, LeavesTheResultsToTheNextDriverIfTheDiskFails) {
  ExpectResultsOutlast(FileError(FileFault::kTarget, "full"), Kind::kDiskFailed);
}

TEST_F(DriverTest, LeavesTheResultsToTheNextDriverIfTheClusterIsSilent) {
  ExpectResultsOutlast(absl::UnavailableError("silent"), Kind::kNoContact);
}

TEST_F(DriverTest, RecordsTheRunningTasksAfterALocalStopAndKeepsTheFirstReason) {
  is_cluster_ = false;
  BeginRun();
  Settle();
  driver_->Stop(absl::CancelledError("one"));
  driver_->Stop(absl::CancelledError("two"));
  EXPECT_EQ(End("first"), Words{});
  EXPECT_EQ(State(), Summary::RUNNING);
  End("lone");
  ASSERT_EQ(State(), Summary::STOPPED);
  EXPECT_EQ(last_->why_stopped(), "one");
  BeginRun();
  EXPECT_EQ(Sent(), Words{"second"});
}

TEST_F(DriverTest, CountsNoCancelledTaskAsFailed) {
  BeginRun();
  End("first", Kind::kRunAgain);
  Write("cancel", "");
  EXPECT_EQ(Sent(), Words{});
  ASSERT_EQ(State(), Summary::CANCELLED);
  EXPECT_TRUE(last_->failures().empty());
}

TEST_F(DriverTest, CancelsASubmittedRunWhoseStateIsDeleted) {
  BeginRun();
  Settle();
  run_folder_.Remove("batches");
  EXPECT_EQ(State(), Summary::CANCELLED);
}

TEST_F(DriverTest, AdoptsTheSentTasksAfterARestart) {
  BeginRun();
  End("first");
  EXPECT_TRUE(site_->log.front().is_over());
  Restart();
  EXPECT_EQ(Sent(), Words{});
  End("second");
  End("lone");
  EXPECT_EQ(State(), Summary::DONE);
}

TEST_F(DriverTest, ReplacesAnAdoptedTaskWhoseInputHasChanged) {
  BeginRun();
  Settle();
  Write("in", "longer");
  Restart();
  driver_->Advance(Duration{0});
  EXPECT_EQ(site_->sent, Words{}) << "the old task has to end first";
  EXPECT_EQ(Sent(), Words{"first"});
}

TEST_F(DriverTest, CancelsAnAdoptedTaskThatTheRunNoLongerNeeds) {
  BeginRun();
  Settle();
  order_.add_until("lone");
  Restart();
  End("lone");
  EXPECT_EQ(State(), Summary::DONE);
}

TEST_F(DriverTest, DoesNotCountTheLossOfAnAdoptedTask) {
  BeginRun();
  Settle();
  Restart();
  EXPECT_EQ(End("first", Kind::kRunAgain), Words{"first"});
  EXPECT_EQ(End("first", Kind::kRunAgain), Words{"first"});
}

TEST_F(DriverTest, ReadsAFailureAgainAfterARestartInsteadOfRepeatingTheTask) {
  BeginRun();
  End("first", Kind::kTaskFailed);
  Restart();
  EXPECT_EQ(Sent(), Words{});
  End("first", Kind::kTaskFailed);
  End("lone");
  EXPECT_EQ(State(), Summary::FAILED);
}

TEST_F(DriverTest, CountsTheEarlierFailuresForAShareOfSuccessesAfterARestart) {
  Write("pipeline.toml", std::string(kThreeStages) + "[[stage]]\nname = 'bad'\nrun = 'false'\n" +
                             "[[stage]]\nname = 'slow'\nrun = 'true'\n");
  order_.mutable_halt()->set_on_ok(true);
  order_.mutable_halt()->set_percent(90);
  BeginRun();
  End("bad", Kind::kTaskFailed);
  for (const char* id : {"first", "second", "lone"}) End(id);
  Restart();
  End("bad", Kind::kTaskFailed);
  End("slow", Kind::kTaskFailed);
  EXPECT_EQ(State(), Summary::FAILED);
}

TEST_F(DriverTest, StaysHaltedAfterARestart) {
  BeginRun();
  Settle();
  site_->log.front().set_is_halted(true);
  Restart();
  EXPECT_EQ(End("first"), Words{});
  End("lone");
  EXPECT_EQ(State(), Summary::CANCELLED);
}

}  // namespace
}  // namespace fanmill::pipeline
