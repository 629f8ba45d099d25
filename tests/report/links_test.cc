// When the report states that links decided the time. R182
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "lib/report/timing_report.h"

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

}  // namespace
}  // namespace fanmill
