// The part of a pipeline's report that compares the costs with the expected ones.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cmath>

#include "pipeline/views/cause.h"
#include "pipeline/views/report.h"
#include "pipeline/views/requests.h"
#include "tests/page/made_pipeline.h"

namespace fanmill::pipeline::views {
namespace {

using testing::AllOf;
using testing::ContainsRegex;
using testing::EndsWith;
using testing::HasSubstr;
using testing::Not;

constexpr int64_t kS = 1'000'000;

// The run took 20 s instead of 12 s. Its first stage had 14 s of work instead of 4 s.
class PipelineCosts : public testing::Test {
 protected:
  PipelineCosts() {
    run_.set_expected_us(12 * kS);
    run_.set_replayed_us(18 * kS);
    costs_.set_expected_work_us(4 * kS);
    costs_.set_measured_us(14 * kS);
    run_.mutable_stages(1)->mutable_costs()->set_expected_work_us(14 * kS);
  }

  std::string Sentence() const { return MainCause(run_).text; }
  std::string AdvisedLines() const {
    std::string lines;
    for (const Advice& advice : AdviceFor(run_)) lines += advice.line;
    return lines;
  }

  Summary run_ = MakePipeline(2, 2);
  StageSummary& stage_ = *run_.mutable_stages(0);
  StageCosts& costs_ = *stage_.mutable_costs();
};

TEST_F(PipelineCosts, TheCauseNamesAStageAndTheStrongestReason) {
  EXPECT_EQ(Sentence(),
            "The run took 8.00 s longer than expected, mainly because stage s0 had 14.0 s of work "
            "instead of 4.00 s.");
  costs_.set_cpu_us(28 * kS);
  EXPECT_THAT(Sentence(), EndsWith(": its tasks used 2.0 CPUs each, but requested 1."));
  costs_.set_guess(Guess::GUESS_FAR_BEYOND);
  costs_.set_growth(40);
  auto& task = AddPoint(run_, 0, "big", 9, 12 * kS, 2 * kS);
  EXPECT_THAT(Sentence(), HasSubstr("up to 40 times as large"));
  costs_.set_guess(Guess::GUESS_CHANGED);
  EXPECT_THAT(Sentence(), EndsWith("have changed."));
  costs_.set_is_declared(true);
  EXPECT_THAT(Sentence(), EndsWith("`expect` is too low."));
  task.set_is_odd(true);
  EXPECT_THAT(Sentence(), EndsWith("its task big took 12.0 s instead of 2.00 s."));
}

TEST_F(PipelineCosts, AFasterRunNamesAFasterStage) {
  run_.set_expected_us(30 * kS);
  run_.mutable_stages(1)->mutable_costs()->set_expected_work_us(20 * kS);
  EXPECT_THAT(Sentence(), HasSubstr("10.0 s less than expected, mainly because stage s1"));
}

TEST_F(PipelineCosts, ANarrowStageOutweighsMoreWorkOnManySlots) {
  run_.set_slots(100);
  StageSummary& wide = *run_.mutable_stages(1);
  wide.set_ok(100);
  wide.set_work_us(700 * kS);
  wide.mutable_costs()->set_expected_work_us(600 * kS);
  EXPECT_EQ(MainCause(run_).stage, &stage_);
}

TEST_F(PipelineCosts, OtherCausesBlameNoStage) {
  run_.set_replayed_us(13 * kS);
  EXPECT_STREQ(MainCause(run_).kind, "waiting");
  EXPECT_THAT(Sentence(), EndsWith("less urgent tasks of the run held the slots."));
  stage_.mutable_costs()->set_retried(1);
  EXPECT_THAT(Sentence(), HasSubstr("1 task of stage s0 needed several attempts"));
  stage_.set_ok(10'000);
  EXPECT_THAT(Sentence(), HasSubstr("2.80 ms between two tasks"));
  run_.mutable_chain(0)->set_overhead_us(4 * kS);
  EXPECT_THAT(Sentence(), HasSubstr("because of 5.00 s of overhead"));
  run_.set_expected_us(19 * kS);
  EXPECT_STREQ(MainCause(run_).kind, "as_expected");
  run_.clear_expected_us();
  costs_.clear_expected_work_us();
  EXPECT_THAT(Sentence(), HasSubstr("stage s0 had no usable history"));
  run_.mutable_halted();
  EXPECT_STREQ(MainCause(run_).kind, "incomplete");
  AddFailure(run_, "a", "exit 1");
  EXPECT_THAT(Sentence(), EndsWith("1 task failed."));
}

TEST_F(PipelineCosts, MoreSlotsMayNotHelpIfSomeWereFree) {
  EXPECT_THAT(ReportText(run_), HasSubstr("at most 6.00 s.\n"));
  run_.set_slots(64);
  EXPECT_THAT(ReportText(run_), HasSubstr("at most 6.00 s. They may save nothing"));
}

TEST_F(PipelineCosts, OnlyCpusThatAreFarOffGetAdvice) {
  const std::tuple<int, int, int64_t, const char*> cases[] = {
      {1, 190, kS, "cpus = 2"}, {1, 120, kS, ""}, {1, 1, kS, ""}, {8, 1, kS, "cpus = 1"},
      {8, 250, kS, "cpus = 3"}, {8, 500, kS, ""}, {8, 0, kS, ""}, {1, 190, kS / 50, ""}};
  for (const auto& [cpus, percent, time, line] : cases) {
    costs_.set_cpus(cpus);
    costs_.set_measured_us(time);
    costs_.set_cpu_us(time * percent / 100);
    EXPECT_EQ(AdvisedLines(), line) << cpus << " " << percent;
  }
}

TEST_F(PipelineCosts, OnlyMemoryThatIsFarOffGetsAdvice) {
  auto& workers = *run_.add_workers();
  workers.set_slots(4);
  workers.mutable_offer()->set_memory_bytes(uint64_t{8} << 30);
  const std::tuple<uint64_t, uint64_t, std::string> cases[] = {
      {8192, 0, ""},   {200, 5, ""},       {1024, 600, ""},    {0, 900, ""},
      {0, 5000, "6G"}, {100, 300, "384M"}, {8192, 300, "384M"}};
  for (const auto& [request, peak, size] : cases) {
    costs_.set_memory_bytes(request << 20);
    costs_.set_peak_bytes(peak << 20);
    EXPECT_EQ(AdvisedLines(), size.empty() ? "" : "memory = \"" + size + "\"");
  }
  AddFailure(run_, "a", "killed");
  EXPECT_EQ(AdvisedLines(), "");
  costs_.set_memory_bytes(256 << 20);
  auto& killed = AddPoint(run_, 0, "a", 1, 1, 1);
  killed.set_has_failed(true);
  killed.set_peak_bytes(costs_.peak_bytes());
  EXPECT_THAT(ReportText(run_), EndsWith("as a next try, write: memory = \"768M\"\n"));
}

TEST_F(PipelineCosts, AllViewsHaveTheRowsAndTheAdvice) {
  AddCosts(run_);
  EXPECT_THAT(ReportText(run_), HasSubstr(R"(
  STAGE  EXPECTED WORK  WORK    CPUS  USED  MEMORY  PEAK
  s0     7.00 s         14.0 s  1     2.0   -       300 MiB
  s1     7.00 s         14.0 s  1     1.0   8 GiB   300 MiB
)"));
  EXPECT_THAT(ReportJson(run_), HasSubstr(R"("expected_work_s":7.0,"cpus":1,"cpus_used":2.0,)"));
  EXPECT_THAT(ReportHtml(run_), HasSubstr("<li><bdi>t4</bdi> took"));
  for (const std::string& view : {ReportText(run_), ReportJson(run_), ReportHtml(run_)})
    EXPECT_THAT(view,
                AllOf(HasSubstr(Sentence()), HasSubstr("cpus = 2"), HasSubstr("up to 8 GiB")));
}

TEST_F(PipelineCosts, DamagedCostsStayText) {
  AddCosts(run_, "<img>\033\xff");
  costs_.set_guess(Guess::GUESS_FAR_BEYOND);
  costs_.set_growth(NAN);
  const int64_t values[] = {INT64_MIN, -1, 0, 1, INT64_MAX};
  for (const int64_t a : values) {
    for (const int64_t b : values) {
      run_.set_slots(a);
      run_.set_began_unix_us(a);
      stage_.set_work_us(a);
      stage_.set_ok(b);
      costs_.set_expected_work_us(b);
      costs_.set_cpus(b);
      costs_.set_cpu_us(a);
      costs_.set_measured_us(b);
      costs_.set_memory_bytes(a);
      costs_.set_peak_bytes(b);
      AddPoint(run_, 0, "", a, b, a).set_bytes(a);
      EXPECT_THAT(ReportHtml({}, &run_), Not(HasSubstr("<img")));
      EXPECT_THAT(ReportText({}, &run_), Not(ContainsRegex("nan|inf")));
      for (const std::string& view : {ReportText(run_), ReportJson(run_), ReportHtml(run_)})
        EXPECT_EQ(view.find_first_of("\033\xff"), view.npos);
    }
  }
}

}  // namespace
}  // namespace fanmill::pipeline::views
