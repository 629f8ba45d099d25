// The findings of the report page, its size, and what it shows if data is missing.
#include "monitor/page/report_page.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/str_replace.h"
#include "lib/details/limits.h"
#include "monitor/page/words.h"
#include "tests/page/made_batch.h"

namespace fanmill::page {
namespace {

namespace pb = ::fanmill::v1;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;
using testing::UnorderedElementsAre;

// Returns the text without its tags.
std::string TextOf(std::string_view html) {
  std::string text;
  bool in_tag = false;
  for (const char letter : html) {
    if (letter == '<' || letter == '>') {
      in_tag = letter == '<';
    } else if (!in_tag) {
      text += letter;
    }
  }
  return absl::StrReplaceAll(text, {{"\u00a0", " "}});
}

std::string TextOf(const PageFacts& facts) {
  const std::string page = ReportPage(facts);
  const size_t body = page.find("<body>");
  return TextOf(std::string_view(page).substr(body, page.find("</main>") - body));
}

std::vector<std::string> Headings(const PageFacts& facts) {
  const std::string page = ReportPage(facts);
  std::vector<std::string> headings;
  for (size_t at = page.find("<h1"); at != std::string::npos; at = page.find("<h2", at + 1)) {
    headings.push_back(TextOf(page.substr(at, page.find("</h", at) - at)));
  }
  return headings;
}

TEST(ReportPage, TheHeadingsOfAnEventfulBatchAreItsFindings) {
  EXPECT_THAT(
      Headings(MakeBatch(EventfulPlan())),
      UnorderedElementsAre(
          "29 of 5,000 tasks failed. The batch took 2 min 27 s",
          "For the last 30.1 s, 17 slots waited for one task",
          "27.4 s of 2 min 27 s were lost, most to “tail: no tasks left”",
          "29 tasks failed, for 2 causes",
          "The batch would have ended 29.1 s sooner if node1 had been as fast as the others",
          "Up to 69 slots can help. Then the longest task, 34.0 s, is the limit",
          "node1 needed 1.7 times as long as the others for the same work",
          "In sum, the successful tasks took 19% longer than declared",
          "Half of the tasks took at most 331 ms, the longest 34.0 s",
          "The slowest successful task took 103 times as long as the median"));
}

TEST(ReportPage, TheHeadingsOfAPlainBatchFindNoFault) {
  EXPECT_THAT(Headings(MakeBatch({})),
              UnorderedElementsAre(
                  "All 100 tasks succeeded in 2.50 s", "The slots had work from start to end",
                  "The slots ran tasks for 99.8% of their time",
                  "Only more slots would have made the batch faster",
                  "Up to 100 slots can help. Then the longest task, 100 ms, is the limit",
                  "No worker was clearly slower than the others", "No costs were declared",
                  "Half of the tasks took at most 99.7 ms, the longest 100 ms",
                  "The slowest successful task took 100 ms"));
}

TEST(ReportPage, NamesTasksByTheirValuesOrElseByTheirNumbers) {
  PageFacts facts = MakeBatch(EventfulPlan());
  EXPECT_THAT(TextOf(facts), HasSubstr("Only the task “IMG_4900.jpg” was left."));
  EXPECT_THAT(TextOf(facts), HasSubstr("IMG_7.jpg, IMG_218.jpg and 22 more"));
  facts.values.clear();
  facts.number = [](uint64_t task) { return 2 * task; };
  EXPECT_THAT(TextOf(facts), HasSubstr("Only task 9800 was left."));
}

TEST(ReportPage, DoesNotCallAWorkerSlowIfChanceExplainsIt) {
  Plan plan = EventfulPlan();
  plan.tasks = 60;
  plan.cost_us = [](uint64_t) { return 0; };
  plan.first_worker_slowness = 1.3;
  plan.last_worker_dies_us = 0;
  EXPECT_THAT(Headings(MakeBatch(plan)), Contains("No worker was clearly slower than the others"));
}

TEST(ReportPage, JudgesAWorkerThatJoinedLateOnlyWithDeclaredCosts) {
  Plan plan;
  plan.first_worker_slowness = 2;
  const auto text = [&](uint64_t joined_us) {
    PageFacts facts = MakeBatch(plan);
    facts.report.mutable_workers(0)->set_joined_us(joined_us);
    return TextOf(facts);
  };
  EXPECT_THAT(text(0), HasSubstr("node1 needed 2.0 times"));
  EXPECT_THAT(text(1'000'000), Not(HasSubstr("node1 needed")));
  EXPECT_THAT(text(1'000'000), HasSubstr("node1 missed a part of the batch"));
  plan.cost_us = plan.run_us;
  EXPECT_THAT(text(1'000'000), HasSubstr("node1 needed"));
}

TEST(ReportPage, DoesNotAddUpTheSlotsOfWorkersThatReplaceEachOther) {
  Plan plan;
  plan.last_worker_dies_us = 1'000'000;
  PageFacts facts = MakeBatch(plan);
  EXPECT_THAT(TextOf(facts), HasSubstr("4 slots on 2 workers"));
  facts.report.mutable_workers(0)->set_joined_us(1'000'000);
  EXPECT_THAT(TextOf(facts), HasSubstr("2 slots on 2 workers"));
}

TEST(ReportPage, SaysThatItHasNoEstimatesIfTheReplayMisses) {
  PageFacts facts = MakeBatch({});
  pb::Attempt& last = *facts.details.mutable_attempts()->rbegin();
  last.set_start_us(last.start_us() + 400'000);
  facts.report.mutable_summary()->set_elapsed_us(last.start_us() + last.run_us());
  EXPECT_THAT(Headings(facts), Contains("There are no estimates of what would have helped"));
}

TEST(ReportPage, NamesTheDelayBetweenStartsIfItExplainsTheIdleSlots) {
  Plan plan;
  plan.gap_us = 700'000;
  PageFacts facts = MakeBatch(plan);
  facts.start_delay_s = 0.001;
  EXPECT_THAT(TextOf(facts), HasSubstr("idle for an unexplained reason"));
  facts.start_delay_s = 0.2;
  EXPECT_THAT(TextOf(facts), HasSubstr("Lower --delay."));
  EXPECT_THAT(TextOf(facts), Not(HasSubstr("more work")));
}

TEST(ReportPage, HasFittingHeadingsForOneTaskThatIsFarFasterThanDeclared) {
  Plan plan;
  plan.tasks = 1;
  plan.cost_us = [](uint64_t) { return 500'000'000; };
  EXPECT_THAT(
      Headings(MakeBatch(plan)),
      testing::IsSupersetOf({"The batch had only one task",
                             "In sum, the successful tasks were 5,000 times as fast as declared"}));
}

TEST(ReportPage, WarnsIfTheEstimatesDependOnWhichWorkerGetsTheLongestTask) {
  Plan plan = EventfulPlan();
  // That task takes 20 s, or 34 s on node1.
  EXPECT_THAT(TextOf(MakeBatch(plan)), testing::ContainsRegex("They can be off by 1[34]\\.. s"));
  plan.first_worker_slowness = 1;
  EXPECT_THAT(TextOf(MakeBatch(plan)), Not(HasSubstr("can be off")));
}

TEST(ReportPage, NamesAHostWithMostOfTheFailures) {
  PageFacts facts = MakeBatch(EventfulPlan());
  pb::FailureGroup& group = *facts.details.mutable_failures(0);
  group.set_repeated(group.repeated() + 1000);
  pb::WorkerFailures& worker = *group.add_workers();
  worker.set_host("node2");
  worker.set_repeated(1000);
  EXPECT_THAT(Headings(facts),
              Contains(testing::ContainsRegex("node2 had 9.% of the failed attempts")));
}

TEST(ReportPage, DoesNotRecommendMoreSlotsIfTheSlotsWaitedForTasks) {
  PageFacts facts = MakeBatch({});
  facts.report.mutable_summary()->set_elapsed_us(10'000'000);
  for (auto& worker : *facts.report.mutable_workers()) {
    worker.mutable_account()->set_waiting_us(14'000'000);
  }
  facts.report.set_input_us(10'000'000);
  EXPECT_THAT(TextOf(facts), HasSubstr("Speed up the program that writes them"));
  EXPECT_THAT(TextOf(facts), Not(HasSubstr("can help")));
}

TEST(ReportPage, JoinsEventsThatAreCloseAndListsAtMostEight) {
  PageFacts facts = MakeBatch({});
  for (uint32_t i = 0; i < 20; ++i) {
    pb::WorkerEvent& event = *facts.report.add_events();
    event.set_worker(1 + i % 2);
    event.set_at_us(uint64_t{100'000} * (1 + i / 2));
  }
  EXPECT_THAT(TextOf(facts), HasSubstr("8 800 ms: node1 and node2 joined.More workers joined"));
}

TEST(ReportPage, UserTextNeverBecomesMarkup) {
  Plan plan = EventfulPlan();
  plan.text = kHostileText;
  const std::string page = ReportPage(MakeBatch(plan));
  EXPECT_THAT(page, HasSubstr("thumbnails&lt;/script&gt;"));
  EXPECT_EQ(page.find("</script>"), page.rfind("</script>"));
  for (const char* raw : {"<img", "'broken'", "\xe2\x80\xae", "\x1b", "\xff"}) {
    EXPECT_EQ(page.find(raw), std::string::npos) << raw;
  }
}

// Adds what takes the most bytes: bands that change at every step, and many causes of failure.
void MakeRestless(pb::BatchDetails& details) {
  for (pb::WorkerDetails& worker : *details.mutable_workers()) {
    worker.clear_worked_us();
    for (uint64_t step = 0; step < kFilmStepsMax; ++step) {
      worker.add_worked_us(details.film_step_us() * (step * step % 7) / 7);
      worker.add_in_vain_us(details.film_step_us() * (step % 5) / 5);
    }
  }
  for (int code = 1; code <= 64; ++code) {
    pb::FailureGroup& group = *details.add_failures();
    group.set_status(pb::FAILED);
    group.set_code(code);
    group.set_line(std::string(80, 'x'));
    group.set_failed(1'000'000);
    for (uint32_t number = 1; number <= 32; ++number) {
      group.add_workers()->set_number(number);
      group.mutable_workers()->rbegin()->set_failed(30'000);
    }
  }
}

TEST(ReportPage, StaysSmall) {
  EXPECT_LT(ReportPage(MakeBatch(EventfulPlan())).size(), 200'000u);
  for (const uint32_t workers : {6, 20, 1000}) {
    PageFacts facts = MakeBatch(HugePlan(workers));
    MakeRestless(facts.details);
    EXPECT_LT(ReportPage(facts).size(), 50'000u) << workers;
  }
}

TEST(ReportPage, StaysSmallWithManyFailuresByDrawingBands) {
  Plan plan = EventfulPlan();
  plan.slots = 16;
  plan.last_worker_dies_us = 0;
  for (const uint64_t every : {10, 3, 1}) {
    plan.exit_code = [every](uint64_t task) { return task % every == 0; };
    const std::string page = ReportPage(MakeBatch(plan));
    EXPECT_LT(page.size(), 200'000u) << every;
    if (every == 3) continue;
    EXPECT_EQ(page.find("<svg class=film") != std::string::npos, every == 1) << every;
  }
}

TEST(ReportPage, DrawsAThousandWorkersAsOneBand) {
  const std::string text = TextOf(MakeBatch(HugePlan(1000)));
  EXPECT_THAT(text, HasSubstr("all 1,000 workers100,000,000 tasks"));
  EXPECT_THAT(text, HasSubstr("The 10 workers that worked least, among the first 256"));
}

TEST(ReportPage, GivesNoAdviceOnARunningOrCancelledBatch) {
  PageFacts facts = MakeBatch({});
  pb::BatchSummary& summary = *facts.report.mutable_summary();
  summary.set_tasks(300);
  summary.set_closed(false);
  EXPECT_EQ(Headings(facts)[0], "Still running: 100 of 300 tasks ended in 2.50 s");
  EXPECT_THAT(TextOf(facts), Not(HasSubstr("would have made")));
  summary.set_closed(true);
  summary.set_cancelled_tasks(200);
  EXPECT_EQ(Headings(facts)[0], "Cancelled after 2.50 s: 100 of 300 tasks succeeded");
  EXPECT_THAT(TextOf(facts), Not(HasSubstr("would have made")));
  EXPECT_THAT(TextOf(facts), Not(HasSubstr("est possible")));
}

TEST(ReportPage, DoesNotCallAStoppedRunRunning) {
  PageFacts facts = MakeBatch({});
  facts.report.mutable_summary()->set_tasks(300);
  facts.report.mutable_summary()->set_closed(false);
  facts.stopped = true;
  pb::WorkerEvent& event = *facts.report.add_events();
  event.set_kind(pb::WorkerEvent::LEFT);
  event.set_worker(1);
  EXPECT_THAT(TextOf(facts), Not(HasSubstr("node1 left")));
  EXPECT_EQ(Headings(facts)[0], "Stopped after 2.50 s: 100 of 300 tasks succeeded");
}

TEST(ReportPage, HasOnlyAVerdictIfNoTaskRan) {
  Plan plan;
  plan.tasks = 0;
  EXPECT_THAT(Headings(MakeBatch(plan)), ElementsAre("The batch has no tasks"));
  PageFacts held;
  held.report.mutable_summary()->set_tasks(5);
  EXPECT_THAT(Headings(held), ElementsAre("The batch has 5 tasks, and has not started"));
}

TEST(ReportPage, ExplainsMissingDetailsAndKeepsTheTotals) {
  PageFacts facts = MakeBatch({});
  facts.details.Clear();
  EXPECT_THAT(TextOf(facts), HasSubstr("the results were deleted"));
  EXPECT_THAT(Headings(facts), Contains(StartsWith("Half of the tasks took at most")));
  EXPECT_THAT(Headings(facts), Contains("Only more slots would have made the batch faster"));
  facts.sink_failed = true;
  EXPECT_THAT(TextOf(facts), HasSubstr("missing: the sink did not send them."));
}

TEST(ReportPage, DrawsTheOtherWorkersIfOneReportsNoStarts) {
  PageFacts facts = MakeBatch({});
  for (pb::Attempt& attempt : *facts.details.mutable_attempts()) {
    if (attempt.worker() == 2) attempt.clear_slot();
  }
  facts.details.mutable_workers(1)->clear_slots();
  facts.details.mutable_workers(1)->clear_worked_us();
  EXPECT_THAT(TextOf(facts), HasSubstr("This worker is too old to report start times"));
  EXPECT_THAT(ReportPage(facts), HasSubstr("<svg class=film"));
}

TEST(ReportPage, ShowsTheUsageAndTheOwnerWithTheNumbersOfARetry) {  // R158, R160
  PageFacts facts = MakeBatch({});
  AddUsage(facts);
  facts.report.set_owner("<alice>");
  facts.report.set_retry_of(2);
  facts.values[2] = "big.jpg";
  facts.number = [](uint64_t task) { return task + 1000; };
  const std::string text = TextOf(facts);
  EXPECT_THAT(text, HasSubstr("retry of batch 2owner &lt;alice&gt;"));
  EXPECT_THAT(text, HasSubstr("CPU time: 9.70 s, 97% of the run time"));
  EXPECT_THAT(text, HasSubstr("Peak memory: median 1.9 GiB, largest 6.2 GiB (task 1002: big.jpg)"));
  facts.lacks_numbers = true;
  EXPECT_THAT(TextOf(facts), HasSubstr("numbers that the tasks had in batch 2 are missing"));
}

TEST(ReportPage, NamesAPauseAndTheReasonOfAHalt) {  // R155, R156
  PageFacts facts = MakeBatch({});
  pb::BatchSummary& summary = *facts.report.mutable_summary();
  summary.set_elapsed_us(summary.elapsed_us() + 5'000'000);
  for (pb::WorkerReport& worker : *facts.report.mutable_workers()) {
    worker.mutable_account()->set_waiting_us(10'000'000);
    worker.mutable_account()->set_paused_us(10'000'000);
  }
  EXPECT_THAT(Headings(facts), Contains(HasSubstr("were lost, most to “paused”")));
  EXPECT_THAT(TextOf(facts), HasSubstr("The batch was paused, which cost about 5.0 s"));
  summary.set_cancelled(true);
  facts.report.mutable_halted()->set_why("3 tasks failed");
  EXPECT_THAT(Headings(facts).front(), StartsWith("Halted after"));
  EXPECT_THAT(TextOf(facts), HasSubstr("--halt was met: 3 tasks failed."));
}

TEST(ReportPage, NamesTheWaitForFilesAndTheirBytes) {  // R182
  PageFacts facts = MakeBatch({});
  EXPECT_THAT(TextOf(facts), Not(HasSubstr("fetched")));
  pb::BatchSummary& summary = *facts.report.mutable_summary();
  summary.set_elapsed_us(summary.elapsed_us() + 5'000'000);
  for (pb::WorkerReport& worker : *facts.report.mutable_workers()) {
    worker.mutable_account()->set_transferring_us(10'000'000);
    worker.mutable_account()->set_files_us(10'000'000);
  }
  pb::FileBytes& bytes = *facts.report.mutable_workers(0)->mutable_account()->mutable_file_bytes();
  bytes.set_fetched(3 << 20);
  bytes.set_cached(77 << 10);
  bytes.set_returned(2048);
  EXPECT_THAT(Headings(facts), Contains(HasSubstr("were lost, most to “waiting for files”")));
  EXPECT_THAT(TextOf(facts), HasSubstr("fetched and prepared their files"));
  EXPECT_THAT(Headings(facts), Contains("The workers fetched 3 MiB of files and returned 2 KiB"));
  EXPECT_THAT(TextOf(facts), HasSubstr("77 KiB"));
  bytes.set_from_remote(5 << 20);
  bytes.set_remote_us(100 * summary.elapsed_us());
  EXPECT_THAT(Headings(facts), Contains("The batch was limited by the links to the object store"));
  EXPECT_THAT(Headings(facts), Contains("The workers fetched 8 MiB of files and returned 2 KiB"));
  EXPECT_THAT(TextOf(facts), HasSubstr("5 MiB"));
}

TEST(ReportPage, CallsTasksCancelledIfNoOtherTaskFailed) {  // R154
  PageFacts facts = MakeBatch({});
  facts.report.mutable_summary()->set_ok(97);
  facts.report.mutable_summary()->set_failed(3);
  pb::FailureGroup& group = *facts.details.add_failures();
  group.set_status(pb::CANCELLED);
  group.set_failed(3);
  EXPECT_THAT(Headings(facts).front(), StartsWith("3 of 100 tasks were cancelled."));
  EXPECT_THAT(Headings(facts), Contains("3 tasks were cancelled, which counts as a failure"));
}

TEST(PageWords, TimesHaveThreeFiguresOrTwoUnits) {
  std::vector<std::string> spans;
  for (const double seconds : {0.0, 0.0009996, 0.01234, 0.9996, 59.96, 134.0, 3661.0, 90'000.0}) {
    spans.push_back(TextOf(Span(seconds).text()));
  }
  EXPECT_THAT(spans, ElementsAre("0 µs", "1.00 ms", "12.3 ms", "1.00 s", "1 min", "2 min 14 s",
                                 "1 h 1 min", "1 d 1 h"));
  EXPECT_EQ(Count(100'002'030).text(), "100,002,030");
  EXPECT_EQ(TextOf(Date(1'797'937'380'000'000).text()), "2026-12-22 11:03 UTC");
}

}  // namespace
}  // namespace fanmill::page
