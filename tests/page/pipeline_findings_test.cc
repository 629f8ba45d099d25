// The findings of a whole run, from the reports of its batches.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_format.h"
#include "pipeline/views/cause.h"
#include "pipeline/views/report.h"
#include "pipeline/views/run_facts.h"
#include "tests/page/made_pipeline.h"

namespace fanmill::pipeline::views {
namespace {

// Two stages have run on four slots, each with two tasks of 7 s.
class PipelineFindings : public testing::Test {
 protected:
  static constexpr int64_t kSecond = 1'000'000;

  PipelineFindings() {
    run_.set_expected_us(14 * kSecond);
    run_.set_replayed_us(14 * kSecond);
    for (Link& link : *run_.mutable_chain()) {
      link.clear_start_us();
      link.clear_waited_us();
    }
    for (StageSummary& stage : *run_.mutable_stages()) {
      stage.mutable_costs()->set_expected_work_us(14 * kSecond);
      stage.mutable_costs()->set_is_declared(true);
    }
  }

  // The run ends with the batch that is added last.
  pb::BatchReport& AddBatch(int64_t from_s, int64_t until_s) {
    run_.set_elapsed_us(until_s * kSecond);
    pb::BatchReport& report = *run_.add_batches()->mutable_report();
    report.set_group(1);
    report.set_submitted_unix_us(from_s * kSecond);
    pb::BatchSummary& summary = *report.mutable_summary();
    summary.set_closed(true);
    summary.set_tasks(2);
    summary.set_ok(2);
    summary.set_elapsed_us((until_s - from_s) * kSecond);
    summary.set_run_us(14 * kSecond);
    summary.set_longest_us(7 * kSecond);
    summary.add_workers()->set_run_us(summary.run_us());
    summary.mutable_workers(0)->set_tasks(2);
    report.add_workers()->set_host("node2");
    pb::SlotAccount& account = AccountOf(report);
    account.set_slots(4);
    account.set_window_us(summary.elapsed_us());
    account.set_run_us(summary.run_us());
    account.mutable_load()->set_cpu_wait_us(0);
    return report;
  }

  static pb::SlotAccount& AccountOf(pb::BatchReport& report) {
    return *report.mutable_workers(0)->mutable_account();
  }
  static void StopSink(pb::BatchReport& report, int64_t seconds) {
    report.add_servers()->set_role(pb::SINK);
    report.mutable_servers(0)->set_silent_us(seconds * kSecond);
  }
  void ExpectFirstStageIn2Seconds() {
    run_.set_expected_us(9 * kSecond);
    run_.mutable_stages(0)->mutable_costs()->set_expected_work_us(4 * kSecond);
  }
  std::string Causes() const {
    std::string text;
    for (const Finding& each : FindingsOf(run_))
      absl::StrAppendFormat(&text, "%s %s %.0f;", each.cause, each.where, each.lost_s);
    return text;
  }

  Summary run_ = MakePipeline(2, 2);
};

TEST_F(PipelineFindings, AHealthyRunAndAnOlderSummaryHaveNone) {
  EXPECT_THAT(ReportJson(run_), testing::HasSubstr(R"("findings":[])"));
  AddBatch(0, 7);
  AddBatch(0, 14).set_input_us(7 * kSecond);
  EXPECT_EQ(Causes(), "");
  run_.set_elapsed_us(17 * kSecond);
  EXPECT_EQ(Causes(), "unexplained cluster 3;");
  run_.mutable_chain(0)->set_start_us(3 * kSecond);
  EXPECT_EQ(Causes(), "") << "the driver has checked the reusable tasks";
  run_.mutable_chain(0)->set_waited_us(3 * kSecond);
  EXPECT_EQ(Causes(), "") << "other tasks of the run came first";
}

TEST_F(PipelineFindings, ASilenceCountsOnceWhereBatchesOverlap) {
  StopSink(AddBatch(0, 17), 10);
  pb::BatchReport& second = AddBatch(0, 34);
  StopSink(second, 10);
  EXPECT_EQ(Causes(), "server_silent sink 10;unexplained cluster 10;");
  second.set_submitted_unix_us(17 * kSecond);
  EXPECT_EQ(Causes(), "server_silent sink 20;");
  for (const std::string& view : {ReportText(run_), ReportJson(run_), ReportHtml(run_)})
    EXPECT_THAT(view, testing::HasSubstr("The sink was silent"));
}

TEST_F(PipelineFindings, TheDriverKnowsSilencesWithoutTheCluster) {
  auto& silence = *run_.add_silences();
  silence.set_us(5 * kSecond);
  silence.set_role(pb::VENTILATOR);
  EXPECT_EQ(Causes(), "server_silent ventilator 5;");
  silence.set_role(pb::CLIENT);
  EXPECT_EQ(Causes(), "server_silent driver 5;");
}

TEST_F(PipelineFindings, OtherStagesAreNoOtherBatches) {
  AddBatch(0, 7);
  pb::SlotAccount& account = AccountOf(AddBatch(0, 24));
  account.set_other_us(14 * kSecond);
  EXPECT_EQ(Causes(), "unexplained cluster 10;");
  account.set_other_us(54 * kSecond);
  EXPECT_EQ(Causes(), "other_batch workers 10;");
}

TEST_F(PipelineFindings, TheMainCauseBlamesNoExpectForBusyCpus) {
  pb::HostLoad& load = *AccountOf(AddBatch(0, 7)).mutable_load();
  AddBatch(7, 14);
  ExpectFirstStageIn2Seconds();
  EXPECT_EQ(Causes(), "expectation tasks 5;");
  EXPECT_STREQ(MainCause(run_).kind, "expect");
  load.set_cpu_wait_us(10 * kSecond);
  load.set_cpus(4);
  load.set_window_us(7 * kSecond);
  load.set_busy_us(28 * kSecond);
  EXPECT_EQ(Causes(), "cpu node2 5;");
  EXPECT_THAT(MainCause(run_).text, testing::EndsWith("4.00 s: node2 was short of CPUs."));
}

TEST_F(PipelineFindings, APausedWorkerIsNoWrongExpectation) {
  pb::BatchReport& report = AddBatch(0, 7);
  AddBatch(7, 14);
  ExpectFirstStageIn2Seconds();
  report.mutable_workers(0)->set_silent_us(5 * kSecond);
  AccountOf(report).set_frozen_us(10 * kSecond);
  EXPECT_EQ(Causes(), "worker_silent node2 5;");
}

TEST_F(PipelineFindings, TheReportNamesTheDecidingLinkInsteadOfMoreSlots) {
  pb::FileBytes& bytes = *AccountOf(AddBatch(0, 40)).mutable_file_bytes();
  const auto expect = [&](const std::string& name, const std::string& words) {
    EXPECT_THAT(ReportJson(run_), testing::HasSubstr("\"deciding_link\":" + name));
    for (const std::string& text : {ReportText(run_), ReportHtml(run_)}) {
      EXPECT_THAT(text, testing::HasSubstr(words));
      EXPECT_EQ(text.find("More slots would save") != std::string::npos, name == "null");
    }
  };
  run_.mutable_own_link()->set_us(19 * kSecond);
  expect("null", "at most");
  run_.mutable_own_link()->set_us(30 * kSecond);
  expect("\"submitter\"", "([remote]), or run the driver beside the servers.");
  bytes.set_link_us(22 * kSecond);
  expect("\"submitter\"", "beside the servers");
  bytes.set_link_us(23 * kSecond);
  expect("\"sink\"", "bypass the sink");
  bytes.set_remote_us(39 * kSecond);
  expect("\"remote\"", "the links to the object store decided the time");
  run_.set_replayed_us(35 * kSecond);
  expect("null", "at most");
  run_.clear_replayed_us();
  run_.set_work_us(140 * kSecond);
  expect("null", "at most");
}

TEST_F(PipelineFindings, AWorkerWaitsForItsLinkNoLongerThanItIsThere) {
  run_.mutable_own_link()->set_us(120 * kSecond);
  for (const int64_t until_s : {199, 200}) {
    pb::BatchReport& report = AddBatch(120, until_s);
    AccountOf(report).mutable_file_bytes()->set_link_us(65 * kSecond);
  }
  EXPECT_THAT(Causes(), testing::StartsWith("link submitter"));
  EXPECT_THAT(ReportText(run_), testing::HasSubstr("node2 and the sink"));
}

TEST_F(PipelineFindings, TheExpectedTimeNamesItsOmissionsAndChanges) {
  auto& first = *run_.mutable_first();
  first.set_has_remote(true);
  first.set_expected_us(14 * kSecond);
  EXPECT_THAT(ReportText(run_), testing::HasSubstr("expected 14.0 s without transfers\n"));
  first.set_expected_us(28 * kSecond);
  first.set_slots(1);
  EXPECT_THAT(ReportHtml(run_), testing::HasSubstr("(at first 28.0 s, on 1 slot)"));
}

}  // namespace
}  // namespace fanmill::pipeline::views
