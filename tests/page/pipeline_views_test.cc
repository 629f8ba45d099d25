#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"
#include "pipeline/views/report.h"
#include "tests/page/made_pipeline.h"

namespace fanmill::pipeline {
namespace {

using testing::AllOf;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

Summary MakeRunning(int stages) {
  Summary summary = MakePipeline(stages, stages);
  AddFailure(summary, "a", "exit 1");
  summary.set_state(Summary::RUNNING);
  summary.set_pid(77);
  summary.set_left_us(5'000'000);
  summary.set_is_left_partial(true);
  auto& stage = *summary.mutable_stages(stages - 1);
  stage.set_sent(2);
  stage.set_tasks(4);
  stage.add_batches(9);
  stage.set_obstacle("no workers");
  summary.add_stages()->set_name("late");
  return summary;
}

TEST(PipelineViews, StatusHasARowForEachStage) {
  EXPECT_EQ(StatusText(MakeRunning(2)), R"(/data/pipeline.toml: running on node1 (pid 77)
elapsed 20s, expected 18s, at least 5s left

s0    3/3  1 failed, 2 ok
s1    2/4  2 sent, 2 ok    batch 9  no workers
late  0/?  values unknown

a failed: exit 1
)");
  EXPECT_THAT(StatusJson(MakeRunning(2)),
              AllOf(HasSubstr(R"("pid":77,)"), HasSubstr(R"("batches":[9])"),
                    HasSubstr(R"("late","tasks":null)")));
  EXPECT_THAT(StatusJson(Summary()), HasSubstr(R"("expected_s":null,"stages":[],"pid":null)"));
}

TEST(PipelineViews, NoTaskOfACancelledRunWaits) {
  Summary summary = MakePipeline(2, 2);
  summary.set_state(Summary::CANCELLED);
  summary.mutable_stages(1)->set_waiting(3);
  EXPECT_THAT(StatusText(summary), HasSubstr("3 cancelled"));
}

TEST(PipelineViews, ProgressPrefersFailedAndActiveStages) {
  EXPECT_EQ(ProgressRows(MakeRunning(61), 80, 4),
            "s0              [##########]  3/3      1 failed, 2 ok\n"
            "s60             [#####.....]  2/4      no workers\n"
            "60 more stages  [##########]  118/118  118 ok\n"
            "elapsed 10:10, expected 9:09, at least 5s left");
}

TEST(PipelineViews, ProgressFitsEveryTerminal) {
  const Summary summary = MakePipeline(5, 5, "\n日本語\xff");
  for (size_t rows = 1; rows < 8; ++rows) {
    for (size_t columns = 0; columns < 90; ++columns) {
      const std::vector<std::string> lines =
          absl::StrSplit(ProgressRows(summary, columns, rows), '\n');
      EXPECT_LE(lines.size(), rows);
      for (const std::string& line : lines) EXPECT_EQ(Printable(line, columns), line);
    }
  }
}

TEST(PipelineViews, ClosingLinesGroupAndBoundTheFailures) {
  Summary summary = MakePipeline(2, 2);
  for (const char* id : {"a", "b"}) AddFailure(summary, id, "exit 1");
  summary.mutable_stages(1)->set_skipped(3);
  summary.add_leftovers("old");
  summary.set_leftover_count(5);
  summary.add_changed("in");
  EXPECT_THAT(
      ClosingLines(summary),
      ElementsAre("ignored 5 leftover files that no task returns: old and 4 more; fanmill pipeline "
                  "clean deletes leftovers",
                  "a, b failed: exit 1", "3 tasks did not start because of these failures",
                  "in changed during the run; run the pipeline again",
                  "failed: 6 tasks run (2 failed), 0 reused; elapsed 20.0 s, expected 18.0 s"));
  for (int i = 0; i < 900; ++i) AddFailure(summary, "x", std::to_string(i % 30));
  EXPECT_THAT(ClosingLines(summary).at(10), EndsWith("x and 20 more failed: 8"));
  EXPECT_EQ(ClosingLines(summary).at(11), "630 more tasks failed");
}

TEST(PipelineViews, AStoppedRunNamesTheCommandThatResumesIt) {
  Summary summary = MakePipeline(1, 1);
  summary.set_state(Summary::STOPPED);
  EXPECT_THAT(ClosingLines(summary).back(),
              EndsWith("to resume: fanmill pipeline submit " + summary.file()));
  summary.set_is_local(true);
  summary.set_file("/my pipeline.toml");
  summary.set_why_stopped("the disk is full");
  EXPECT_THAT(
      StatusText(summary),
      HasSubstr("(the disk is full); to resume: fanmill pipeline run '/my pipeline.toml'\n"));
}

TEST(PipelineViews, TheReportComparesTheRunWithItsBound) {
  Summary summary = MakePipeline(2, 2);
  EXPECT_EQ(ReportText(summary), R"(done: 4 ok
elapsed 20.0 s, 1.43 times the bound: critical path 14.0 s, work 28.0 s on 4 slots (7.00 s)
expected 18.0 s
deciding chain: t0 > t1
  ran 14.0 s, waited 4.00 s, overhead 2.00 s
More slots would save at most 6.00 s.

STAGE  START   END     WORK    TASKS
s0     2.00 s  10.0 s  14.0 s  2 ok
s1     12.0 s  20.0 s  14.0 s  2 ok

The run took 2.00 s longer than expected, and did not record the cause.
)");
  EXPECT_THAT(ReportHtml(summary), HasSubstr("<i class=ran style='left:60%;width:35%'>"));
  summary.set_slots(0);
  EXPECT_THAT(ReportJson(summary), HasSubstr(R"("bound_s":14.0,"chain":[{"id":"t0","stage":"s0")"));
  summary.set_state(Summary::CANCELLED);
  EXPECT_THAT(ReportText(summary), Not(HasSubstr("bound")));
}

TEST(PipelineViews, TheReportNamesTheSourcesOfFilesAndTheStagesThatLinksDecided) {
  Summary summary = MakePipeline(2, 2);
  EXPECT_THAT(ReportJson(summary), HasSubstr(R"("file_bytes":null,"link_bound_stages":null)"));
  v1::FileBytes& bytes = *summary.mutable_transfers()->mutable_bytes();
  EXPECT_THAT(ReportText(summary), Not(HasSubstr("sink")));
  bytes.set_fetched(8 << 20);
  bytes.set_from_peers(56 << 20);
  bytes.set_cached(3 << 20);
  const std::string sources =
      "The hosts got 8 MiB from the sink, 56 MiB from peers and 3 MiB from their caches.";
  EXPECT_THAT(ReportText(summary), HasSubstr(sources + "\n\nSTAGE"));
  summary.mutable_transfers()->add_link_bound("s1");
  EXPECT_THAT(ReportText(summary), HasSubstr("\nLinks decided the time of 1 stage: s1.\n"));
  EXPECT_THAT(ReportHtml(summary), HasSubstr(sources + " Links decided"));
  EXPECT_THAT(ReportJson(summary),
              HasSubstr(R"("from_peers":58720256,"from_remote":0,"to_remote":0},)"
                        R"("link_bound_stages":["s1"])"));
  bytes.set_from_remote(1 << 20);
  bytes.set_to_remote(2 << 20);
  EXPECT_THAT(ReportText(summary), HasSubstr("1 MiB from object storage, and uploaded 2 MiB.\n"));
}

TEST(PipelineViews, AReusedRunHasOneClosingLine) {
  Summary summary = MakePipeline(1, 0);
  summary.mutable_stages(0)->set_reused(3);
  EXPECT_THAT(ClosingLines(summary), ElementsAre("done: 0 tasks run, 3 reused; elapsed 0 s"));
  EXPECT_THAT(ReportText(summary), HasSubstr("elapsed 0 s\nAll tasks were reused.\n"));
}

TEST(PipelineViews, ALongChainKeepsItsLongestLinks) {
  Summary summary = MakePipeline(256, 100'000);
  summary.mutable_chain(500)->set_run_us(8'000'000);
  EXPECT_THAT(ReportText(summary), HasSubstr("(494 tasks) > t500 > (99498 tasks) > t99999\n"));
  EXPECT_LT(ReportHtml(summary).size(), 120'000U);
}

TEST(PipelineViews, ADamagedSummaryStaysText) {
  const std::string text = "<img>\033[2J\xff";
  Summary summary = MakePipeline(2, 2, text);
  AddFailure(summary, text, text);
  summary.set_why_stopped(text);
  summary.add_changed(text);
  summary.add_leftovers(text);
  summary.mutable_transfers()->mutable_bytes()->set_fetched(UINT64_MAX);
  summary.mutable_transfers()->add_link_bound(text);
  summary.mutable_stages(0)->set_obstacle(text);
  summary.mutable_stages(1)->set_ok(UINT64_MAX);
  summary.mutable_chain(0)->set_stage(UINT32_MAX);
  for (int i = 0; i < 12; ++i) {
    const int64_t time = i % 2 == 0 ? INT64_MIN : INT64_MAX;
    summary.set_state(static_cast<Summary::State>(i / 2));
    summary.set_began_unix_us(time);
    summary.set_elapsed_us(time);
    summary.set_left_us(time);
    summary.mutable_chain(1)->set_run_us(time);
    EXPECT_THAT(ReportHtml(summary), Not(HasSubstr("<img")));
    for (const std::string& view :
         {StatusText(summary), StatusJson(summary), ProgressRows(summary, 200, 9),
          absl::StrJoin(ClosingLines(summary), ""), ReportText(summary), ReportJson(summary),
          ReportHtml(summary)}) {
      EXPECT_EQ(view.find_first_of("\033\xff"), view.npos) << view;
    }
  }
}

}  // namespace
}  // namespace fanmill::pipeline
