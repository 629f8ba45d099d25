#include "pipeline/costs/rule.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "pipeline/costs/stage_model.h"

namespace fanmill::pipeline {
namespace {

using enum v1::pipeline::Guess;
using Pairs = std::vector<std::pair<int64_t, double>>;  // of bytes and seconds

constexpr double kNoFigure = -1;
constexpr int64_t kNoSize = Sizes::kUnknown;

CostRule RuleOf(const Pairs& pairs) {
  std::vector<CostRule::Known> tasks;
  for (const auto& [bytes, seconds] : pairs) tasks.push_back({{.sources = bytes}, seconds});
  return CostRule(tasks);
}

double FigureOf(const std::optional<Estimate>& estimate) {
  return estimate ? estimate->value : kNoFigure;
}

TEST(CostRule, GivesTheFiguresOfTheTable) {
  const struct {
    const char* name;
    Pairs known;
    int64_t size;
    double seconds;
    Guess guess = NO_GUESS;
  } table[] = {
      {"no task", {}, 100, kNoFigure},
      {"a line", {{100, 3}, {200, 4}, {400, 6}}, 800, 10},
      {"far beyond it", {{100, 3}, {200, 4}, {400, 6}}, 40'000, 402, GUESS_FAR_BEYOND},
      {"its start", {{100, 3}, {200, 4}, {400, 6}}, 0, 2},
      {"a start below zero", {{100, 0.5}, {200, 2}, {300, 3.5}}, 600, 6},
      {"a square", {{100, 1}, {200, 4}, {400, 16}, {800, 64}}, 750, 42.5, GUESS_SCATTER},
      {"a sure start below zero", {{200, 1}, {300, 3}, {400, 5}, {500, 7}}, 1000, 15.7},
      {"no effect", {{100, 5}, {200, 6}, {400, 4}, {800, 5}}, 1600, 5},
      {"a tiny rise", {{100, 5}, {200, 5.01}, {300, 5.02}}, 900'000, 5.01, GUESS_FAR_BEYOND},
      {"a fall", {{100, 6}, {200, 5}, {300, 4}}, 900, 5},
      {"steady times", {{100, 5}, {120, 5}, {140, 5}}, 400, 5},
      {"one sample", {{100, 5}}, 100, 5},
      {"one smaller sample", {{100, 5}}, 200, 10, GUESS_FEW_SIZES},
      {"one larger sample", {{100, 5}}, 50, 2.5, GUESS_FEW_SIZES},
      {"one tiny sample", {{100, 5}}, 1'000'000, kNoFigure},
      {"a mere start", {{100, 0.004}}, 100'000, 0.004, GUESS_FAR_BEYOND},
      {"two samples", {{100, 3}, {200, 4}}, 400, 6, GUESS_FEW_SIZES},
      {"similar sizes", {{99, 4}, {100, 5}, {101, 6}}, 200, 10, GUESS_FEW_SIZES},
      {"empty files", {{0, 1}, {0, 2}, {0, 3}}, 0, 2, GUESS_SCATTER},
      {"data after empty files", {{0, 1}, {0, 2}}, 1'000'000, kNoFigure},
      {"one empty file", {{0, 0}, {100, 1}, {200, 2}}, 400, 4},
      {"no time", {{100, 0}, {200, 0}}, 200, 0},
      {"unknown old sizes", {{kNoSize, 1}, {kNoSize, 3}}, 100, 2, GUESS_NO_SIZES},
      {"no sizes at all", {{kNoSize, 2}, {kNoSize, 3}}, kNoSize, 2.5},
      {"a wild first task", {{100, 20}, {200, 2}, {300, 3}, {400, 4}, {500, 5}}, 900, 9},
      {"a wild middle task", {{100, 1}, {200, 2}, {300, 90}, {400, 4}, {500, 5}}, 900, 9},
      {"a wild last task", {{100, 1}, {200, 1}, {300, 1}, {400, 1}, {500, 9}}, 900, 1},
      {"a wild task of three", {{100, 1}, {100, 50}, {100, 1}}, 100, 1},
      {"a task that gave up", {{100, 1}, {200, 2}, {300, 3}, {900, 0.01}}, 600, 6},
      {"one large task", {{100, 1}, {100, 1}, {100, 1}, {9000, 90}}, 5000, 50},
      {"a sweep", {{9, 1}, {9, 20}, {9, 2}, {9, 40}, {9, 2}, {9, 25}}, 9, 15, GUESS_SCATTER},
      {"a slow setting",
       {{9, 1}, {9, 1}, {9, 1}, {9, 1}, {9, 11}, {9, 1}, {9, 1}, {9, 1}, {9, 1}, {9, 11}},
       9,
       3,
       GUESS_SCATTER},
      {"a sweep on two sizes",
       {{10, 1}, {10, 5}, {10, 3}, {30, 3}, {30, 15}, {30, 9}},
       30,
       9,
       GUESS_SCATTER},
  };
  for (const auto& row : table) {
    const std::optional<Estimate> estimate = RuleOf(row.known).At({.sources = row.size});
    EXPECT_NEAR(FigureOf(estimate), row.seconds, std::abs(row.seconds) / 100) << row.name;
    EXPECT_EQ(estimate.value_or(Estimate()).guess, row.guess) << row.name;
  }
}

TEST(CostRule, ChoosesTheSizeThatExplainsTheTimes) {
  const struct {
    const char* name;
    std::vector<CostRule::Known> known;
    Sizes sizes;
    double seconds;
  } table[] = {
      {"uneven parts", {{{10, 50}, 1}, {{20, 50}, 2}, {{30, 50}, 3}}, {80, 50}, 8},
      {"no inputs yet", {{{1, 10}, 1}, {{2, 20}, 2}, {{3, 30}, 3}}, {kNoSize, 80}, 8},
      {"a short form", {{{9, 10}, 1}, {{9, 20}, 2}, {{9, 30}, 3}}, {9, 80}, 8},
      {"a plot of a summary", {{{10, 9000}, 1}}, {kNoSize, 90'000}, 1},
      {"a reference", {{{10, 10, 9000}, 1}}, {40, 40, 9000}, 4},
      {"settings for new data", {{{10, 10, 9000}, 1}}, {11, 11, 36'000}, 4},
  };
  for (const auto& row : table)
    EXPECT_NEAR(FigureOf(CostRule(row.known).At(row.sizes)), row.seconds, 0.05) << row.name;
}

TEST(CostRule, StaysWithinItsRangeAndNeverFallsWithTheSize) {
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    std::mt19937_64 random(seed);
    const auto draw = [&](int bits) {
      return static_cast<int64_t>(random() % (uint64_t{1} << random() % bits));
    };
    Pairs known(random() % 9);
    for (auto& [bytes, seconds] : known) {
      bytes = draw(50);
      seconds = static_cast<double>(draw(40)) / 1e6;
    }
    const int64_t size = draw(56);
    const std::optional<Estimate> cost = RuleOf(known).At({.sources = size});
    if (!cost) continue;
    EXPECT_TRUE(0 <= cost->low && cost->low <= cost->value && cost->value <= cost->high &&
                std::isfinite(cost->high))
        << seed;
    EXPECT_LE(FigureOf(RuleOf(known).At({.sources = size / 2})), cost->value) << seed;
  }
}

v1::pipeline::Sample MadeSample(int64_t bytes, double seconds, uint32_t recipe = 1) {
  v1::pipeline::Sample sample;
  sample.set_recipe(recipe);
  sample.set_source_bytes(bytes);
  sample.set_run_us(std::llround(seconds * 1e6));
  return sample;
}

// Returns the history after a further run.
v1::pipeline::History After(const v1::pipeline::History& before, const Pairs& tasks,
                            uint32_t recipe = 1) {
  History history(before.SerializeAsString());
  for (int i = 0; const auto& [bytes, seconds] : tasks) {
    const v1::pipeline::Sample sample = MadeSample(bytes, seconds, recipe);
    v1::pipeline::Success success;
    success.set_id(std::to_string(i++));
    success.set_stage("s");
    success.set_run_us(sample.run_us());
    success.set_sample(sample.SerializeAsString());
    history.Add(success);
  }
  return history.Take({"s"});
}

double PriorAt(const v1::pipeline::History& history, int64_t bytes) {
  return FigureOf(
      StageModel(history.stages(0), 1).PriorOf({.sources = bytes}, nullptr, false).estimate);
}

TEST(History, IsBoundedAndKeepsTheRareSizes) {
  const auto history = After(After({}, {{100, 11}, {200, 12}}), Pairs(5000, {9000, 100}));
  EXPECT_EQ(history.stages(0).samples_size(), kSamplesPerStageMax);
  EXPECT_NEAR(PriorAt(history, 0), 10, 0.01);
}

TEST(History, PrefersNewTimes) {
  const auto first = After({}, {{100, 1}, {200, 2}});
  EXPECT_NEAR(PriorAt(After(first, {{100, 2}, {200, 4}}), 300), 6, 0.01);
}

TEST(History, BorrowsFromAnOldScriptOnlyUntilTheNewOneHasItsSizes) {
  const auto old = After({}, {{1, 10}, {1000, 20}, {2000, 30}}, 3);
  EXPECT_NEAR(PriorAt(After(old, {{1, 20}}), 3000), 80, 3);
  EXPECT_NEAR(PriorAt(After(After(old, {{1, 5}}, 5), {{1, 20}}), 3000), 80, 3);
  EXPECT_NEAR(PriorAt(After(old, {{1, 7}, {1000, 7}, {2000, 7}}), 3000), 7, 0.01);
}

TEST(StageModel, KeepsTheLastTimesOfARecordWithoutSizes) {
  const StageModel model(After(After({}, {{kNoSize, 5}, {kNoSize, 9}}, 0), {{1, 2}}).stages(0), 1);
  v1::pipeline::Sample last;
  last.set_run_us(9'000'000);
  EXPECT_NEAR(FigureOf(model.PriorOf({.sources = 900}, &last, false).estimate), 9, 0.01);
}

TEST(StageModel, FindsTheReferenceOfASingleSampleLater) {
  const StageModel model(After({}, {{9100, 10}}).stages(0), 1, 9000);
  EXPECT_NEAR(FigureOf(model.PriorOf({400, 400, 9000}, nullptr, false).estimate), 40, 0.1);
}

TEST(StageModel, ScalesTheLastTimeOnlyOfAVariantOrOfTheSameInput) {
  const StageModel model(After({}, {{100, 10}, {100, 30}}).stages(0), 1);
  const auto last = MadeSample(100, 30);
  EXPECT_NEAR(FigureOf(model.PriorOf({.sources = 100}, &last, false).estimate), 30, 0.1);
  EXPECT_NEAR(FigureOf(model.PriorOf({.sources = 200}, &last, true).estimate), 60, 0.1);
  EXPECT_NEAR(FigureOf(model.PriorOf({.sources = 200}, &last, false).estimate), 40, 0.1);
}

TEST(StageModel, LetsEndedTasksCorrectTheOthers) {
  const Pairs line = {{100, 1}, {200, 2}, {300, 3}};
  const struct {
    const char* name;
    Pairs known;
    Pairs ended;
    int64_t size;
    double seconds;
  } table[] = {
      {"nothing", {}, {}, 100, kNoFigure},
      {"no history", {}, {{400, 8}}, 100, 2},
      {"no end", line, {}, 500, 5},
      {"a slower host", line, {{800, 24}}, 400, 12},
      {"a wrong proportion", {{100, 1}}, {{9000, 1}, {6000, 1}, {4000, 1}}, 500, 1},
      {"a tiny task", line, {{1, 0.05}}, 90'000, 900},
      {"a wild task", line, {{800, 8}, {800, 900}, {800, 8}}, 100, 1},
  };
  for (const auto& row : table) {
    StageModel model(After({}, row.known).stages(0), 1);
    const auto prior = [&](int64_t size) {
      return model.PriorOf({.sources = size}, nullptr, false);
    };
    for (const auto& [bytes, seconds] : row.ended) {
      v1::pipeline::Sample sample = MadeSample(bytes, seconds);
      if (const auto expected = prior(bytes).estimate)
        sample.set_expected_us(std::llround(expected->value * 1e6));
      model.AddEnded(sample);
    }
    model.Learn();
    EXPECT_NEAR(model.Correct({.sources = row.size}, prior(row.size)).value_or(kNoFigure),
                row.seconds, std::abs(row.seconds) / 50)
        << row.name;
  }
}

}  // namespace
}  // namespace fanmill::pipeline
