// When the report states that links decided the time. R182
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "lib/report/timing_report.h"
#include "lib/transfer/link_meter.h"

namespace fanmill {
namespace {

TEST(Links, DecideTheTimeOnlyIfTransfersOutlastTheTasks) {
  pb::BatchReport report;
  report.mutable_summary()->set_closed(true);
  report.mutable_summary()->set_elapsed_us(10'000'000);
  pb::WorkerTasks& tasks = *report.mutable_summary()->add_workers();
  tasks.set_run_us(1'000'000);
  pb::WorkerReport& worker = *report.add_workers();
  worker.set_name("south");
  worker.mutable_account()->set_slots(2);
  worker.mutable_account()->set_tail_us(19'000'000);
  pb::FileBytes& bytes = *worker.mutable_account()->mutable_file_bytes();
  bytes.set_fetched(10 << 20);
  bytes.set_from_peers(6 << 20);
  const auto is_bound = [&report]() -> bool {
    return nlohmann::json::parse(ToJson(MakeTimingReport(report)))["is_link_bound"];
  };
  bytes.set_link_us(4'999'999);
  EXPECT_FALSE(is_bound());
  bytes.set_link_us(8'000'000);
  EXPECT_TRUE(is_bound());
  EXPECT_THAT(
      ToText(MakeTimingReport(report)),
      testing::ContainsRegex("Links decided the time: south waited 8[.0]* s for its transfers.\n"
                             "It moved files at 2.1 MB/s, and the sink at 1.0 MB/s on average."));
  tasks.set_run_us(9'000'000);
  EXPECT_FALSE(is_bound()) << "the transfers ran beside the tasks";
  worker.mutable_account()->set_transferring_us(10'000'000);
  worker.mutable_account()->set_files_us(10'000'000);
  EXPECT_TRUE(is_bound()) << "both slots waited for the one transfer";
}

// One slot runs tasks for 1 s of 10 s.
class LinksOfBatch : public testing::Test {
 protected:
  LinksOfBatch() {
    report_.mutable_summary()->set_closed(true);
    report_.mutable_summary()->set_elapsed_us(10'000'000);
    report_.mutable_summary()->add_workers()->set_run_us(1'000'000);
    account_.set_slots(1);
  }
  nlohmann::json Field(const char* name) const {
    return nlohmann::json::parse(ToJson(MakeTimingReport(report_)))[name];
  }
  std::string Text() const { return ToText(MakeTimingReport(report_)); }

  pb::BatchReport report_;
  pb::SlotAccount& account_ = *report_.add_workers()->mutable_account();
  pb::FileBytes& bytes_ = *account_.mutable_file_bytes();
};

TEST_F(LinksOfBatch, TheLongerWaitNamesTheSinkOrTheObjectStore) {
  account_.set_tail_us(9'000'000);
  bytes_.set_to_remote(7'000'000);
  bytes_.set_link_us(4'000'000);
  bytes_.set_remote_us(3'000'000);
  EXPECT_EQ(Field("deciding_link"), "sink");
  EXPECT_THAT(Text(), testing::HasSubstr("(--remote)"));
  bytes_.set_remote_us(5'000'000);
  EXPECT_EQ(Field("deciding_link"), "remote");
  EXPECT_THAT(Text(), testing::HasSubstr("and the object store at 0.70 MB/s"));
  report_.mutable_summary()->set_longest_us(8'000'000);
  EXPECT_EQ(Field("deciding_link"), nullptr) << "one long task decided";
}

TEST_F(LinksOfBatch, ASlowDiskIsNoLink) {
  account_.set_transferring_us(9'000'000);
  account_.set_files_us(9'000'000);
  bytes_.set_cached(1 << 30);
  EXPECT_EQ(Field("deciding_link"), nullptr);
}

TEST_F(LinksOfBatch, TheSubmitterDecidesIfTheSlotsWaitForTasksWithManyBytes) {
  account_.set_waiting_us(9'000'000);
  bytes_.set_fetched(9000);
  EXPECT_EQ(Field("deciding_link"), nullptr) << "the values came slowly";
  bytes_.set_fetched(5'000'000);
  EXPECT_EQ(Field("deciding_link"), "submitter");
  EXPECT_EQ(Field("is_link_bound"), false);
  EXPECT_THAT(Text(),
              testing::HasSubstr("0.50 MB/s.\nIf that is the speed of the submitter's link"));
  report_.set_group(1);
  EXPECT_EQ(Field("deciding_link"), nullptr) << "a stage waits for the stages before it";
}

TEST(LinkMeter, CountsOverlappingWaitsOnce) {
  LinkMeter meter;
  for (const auto& [began, ended] : {std::pair{1, 4}, {2, 6}, {3, 5}, {10, 11}})
    meter.Add(Instant(Seconds(began)), Instant(Seconds(ended)), 10);
  EXPECT_EQ(meter.Read().waited, Seconds(6));
  EXPECT_EQ(meter.Read().bytes, 40U);
}

}  // namespace
}  // namespace fanmill
