// When the reports recommend to start the longest tasks first, and the option that they print.
#include "monitor/page/order_advice.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/page/made_batch.h"

namespace fanmill::page {
namespace {

// 60 tasks take 1.5 s on the four slots. Then the last one runs alone.
Plan LongLastTask(uint64_t last_us = 2'000'000) {
  Plan plan;
  plan.tasks = 61;
  plan.run_us = [last_us](uint64_t task) { return task == 60 ? last_us : 100'000; };
  return plan;
}

std::string OptionOf(const PageFacts& facts) {
  return AdviseOrder(BatchView(facts)).value_or(OrderAdvice()).option;
}

TEST(OrderAdvice, NamesTheBatchAndTheTimeThatItWouldHaveTaken) {
  const PageFacts facts = MakeBatch(LongLastTask());
  const OrderAdvice advice = AdviseOrder(BatchView(facts)).value_or(OrderAdvice());
  EXPECT_EQ(advice.option, "--expect-from 3");
  EXPECT_NEAR(InSeconds(advice.elapsed_us), 2, 0.05);
  EXPECT_NE(ReportPage(facts).find("add <code><bdi>--expect-from 3</bdi></code>"),
            std::string::npos);
}

TEST(OrderAdvice, NamesTheJoblogOfARunAsAShellWord) {
  PageFacts facts = MakeBatch(LongLastTask());
  facts.is_local = true;
  for (const auto& [path, word] : {std::pair{"log.tsv", "log.tsv"},
                                   {"my log", "'my log'"},
                                   {"12", "./12"},
                                   {"last", "./last"},
                                   {"-x", "./-x"}}) {
    facts.joblog = path;
    EXPECT_EQ(OptionOf(facts), std::string("--expect-from ") + word);
  }
  for (const char* path : {"", "/dev/stderr"}) {
    facts.joblog = path;
    EXPECT_EQ(AdviseOrder(BatchView(facts)).value_or(OrderAdvice()).first_option,
              "--joblog jobs.tsv");
  }
}

TEST(OrderAdvice, IsSilentIfTheGainIsSmall) {
  EXPECT_EQ(OptionOf(MakeBatch(LongLastTask(160'000))), "");
  EXPECT_EQ(OptionOf(MakeBatch(LongLastTask(60'000'000))), "");
}

TEST(OrderAdvice, IsSilentIfTheCostsWereRightApartFromAFactor) {
  Plan plan = LongLastTask();
  plan.cost_us = [run_us = plan.run_us](uint64_t task) { return run_us(task) / 3; };
  EXPECT_EQ(OptionOf(MakeBatch(plan)), "");
  plan.cost_us = [](uint64_t) { return 100'000; };
  EXPECT_EQ(OptionOf(MakeBatch(plan)), "--expect-from 3");
  EXPECT_NE(ReportPage(MakeBatch(plan)).find("in place of the old <code>--expect</code>"),
            std::string::npos);
}

TEST(OrderAdvice, IsSilentIfEqualTasksLeaveATail) {
  Plan plan;
  plan.tasks = 12'001;
  plan.slots = 2000;
  plan.run_us = [](uint64_t) { return 1'000'000; };
  EXPECT_EQ(OptionOf(MakeBatch(plan)), "");
}

TEST(OrderAdvice, IsSilentWithoutTheRunTimesOrWithoutAnEnd) {
  PageFacts facts = MakeBatch(LongLastTask());
  facts.report.mutable_summary()->set_cancelled(true);
  EXPECT_EQ(OptionOf(facts), "");
  facts.report.mutable_summary()->set_cancelled(false);
  facts.details.Clear();
  EXPECT_EQ(OptionOf(facts), "");
}

}  // namespace
}  // namespace fanmill::page
