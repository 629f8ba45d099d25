// The expected end of batches whose true end is known. bench/expected_end.py measures real ones.
#include <gtest/gtest.h>

#include "monitor/dashboard/run_times.h"
#include "tests/dashboard/model.h"

namespace fanmill::dashboard {
namespace {

std::vector<double> Equal(size_t tasks, double seconds) {
  return std::vector<double>(tasks, seconds);
}

std::optional<TimeLeft> LeftAfter(const Sample& sample) {
  Watch watch;
  watch.Add(sample);
  return watch.view().batches.at(1).left;
}

// The band contains the true end, and is narrower than that share of the time left.
void ExpectBand(const Model& model, int second, double width) {
  const TimeLeft left = model.WatchedUntil(second).view().batches.at(1).left.value_or(TimeLeft{});
  const double truth = model.end() - second;
  EXPECT_LE(left.least, truth);
  EXPECT_GE(left.most, truth);
  EXPECT_LT(left.most - left.least, width * truth);
}

// Returns the forecast from one sample, divided by the true time left.
double FirstRatio(const Model& model, double elapsed) {
  return LeftAfter(model.At(elapsed)).value_or(TimeLeft{}).likely / (model.end() - elapsed);
}

TEST(Forecast, IgnoresTheTimeThatABatchHasWaitedForSlots) {
  for (const double run : {0.002, 0.5, 30.0}) {
    const double waited = 20 + 40 * run;
    const Model model(8, Equal(static_cast<size_t>(8 * waited / run), run), 0, {},
                      Equal(8, waited));
    EXPECT_NEAR(FirstRatio(model, waited + 1.2 + run), 1, 0.1) << run;
  }
}

TEST(Forecast, IgnoresTheTimeBeforeWorkersJoined) {
  for (const double run : {0.002, 0.5, 30.0}) {
    const double joined = 10 + 20 * run;
    const Model model(8, Equal(static_cast<size_t>(8 * joined / run), run), 0, {},
                      Equal(7, joined));
    EXPECT_NEAR(FirstRatio(model, joined + 1.2), 1, 0.1) << run;
  }
}

TEST(Forecast, CountsTheGapsBetweenTasksInOneSample) {
  for (const double run : {0.0005, 0.1}) {
    const Model model(4, Equal(static_cast<size_t>(40 / run), run), run);
    EXPECT_NEAR(FirstRatio(model, 8), 1, 0.1) << run;
  }
}

TEST(Forecast, IsCloseFromOneSampleAtEachStageOfABatch) {
  for (const bool has_tail : {false, true}) {
    for (const double stage : {0.1, 0.5, 0.9}) {
      Random random(1);
      std::vector<double> errors;  // as factors
      for (int batch = 0; batch < 21; ++batch) {
        std::vector<double> times(400);
        for (double& time : times) time = std::exp((has_tail ? 1.2 : 0.3) * DrawNormal(random));
        const Model model(8, times);
        const double ratio = FirstRatio(model, stage * model.end());
        errors.push_back(std::max(ratio, 1 / ratio));
      }
      std::ranges::sort(errors);
      EXPECT_LT(errors[errors.size() / 2], has_tail ? 2 : 1.2) << stage;
    }
  }
}

TEST(Forecast, MeasuresTheRateFromOneSample) {
  Watch watch;
  watch.Add(Model(8, Equal(4000, 0.25), 0.25, {}, Equal(7, 60)).At(62));
  EXPECT_NEAR(watch.view().batches.at(1).forecaster.pace().tasks_per_s, 16, 1);
}

TEST(Forecast, CountsTheLastRoundThatFillsOnlyOneSlot) {
  ExpectBand(Model(16, Equal(65, 2.2)), 5, 0.4);
}

TEST(Forecast, CountsTheGapsBetweenTasks) { ExpectBand(Model(4, Equal(2000, 0.1), 0.1), 8, 0.35); }

TEST(Forecast, CopesWithTasksThatReportNoRunTime) {
  ExpectBand(Model(2, Equal(4000, 0), 0.01), 6, 0.35);
}

TEST(Forecast, CopesWithTasksThatTakeLessThanAMicrosecond) {
  constexpr uint64_t kSpanTasks = 100'000;  // in 10 ms
  Sample sample = Model(1, Equal(1000, 0), 0.01).At(4);
  StatusOf(sample).mutable_batches(0)->set_tasks(1000 * kSpanTasks);
  pb::BatchDetails& details = sample.details[1];
  for (pb::Attempt& span : *details.mutable_attempts()) span.set_tasks(kSpanTasks);
  details.mutable_summary()->set_ok(details.summary().ok() * kSpanTasks);
  details.mutable_workers(0)->set_ok(details.summary().ok());
  EXPECT_NEAR(LeftAfter(sample).value_or(TimeLeft{}).likely, 6, 1);
}

TEST(Forecast, ShrinksAClusterWithManySlots) { ExpectBand(Model(700, Equal(7000, 1.3)), 3, 0.35); }

TEST(Forecast, ScalesDeclaredCostsByWhatTasksReallyTake) {
  std::vector<double> times;
  std::vector<double> costs;
  for (int task = 400; task > 0; --task) {
    times.push_back(task / 200.0);
    costs.push_back(task / 600.0);
  }
  ExpectBand(Model(8, times, 0, costs), 7, 0.35);
}

TEST(Forecast, UsesDeclaredCostsBeforeAnyTaskHasEnded) {
  ExpectBand(Model(2, Equal(10, 100), 0, Equal(10, 100)), 1, 3);
}

TEST(Forecast, ExpectsMoreTimeTheLongerALastTaskRuns) {
  std::vector<double> times = Equal(41, 0.5);
  times.back() = 1000;
  const Model model(4, times);
  const TimeLeft early = LeftAfter(model.At(10)).value_or(TimeLeft{});
  const TimeLeft late = LeftAfter(model.At(100)).value_or(TimeLeft{});
  EXPECT_GT(early.likely, 1);
  EXPECT_GT(late.likely, 10 * early.likely);
}

TEST(Forecast, ContainsTheEndOfMostBatchesWithSkewedTimes) {
  Random random(1);
  int inside = 0;
  for (int batch = 0; batch < 40; ++batch) {
    std::vector<double> times(100);
    for (double& time : times) time = std::exp(DrawNormal(random));
    const Model model(8, times);
    const TimeLeft left = LeftAfter(model.At(8)).value_or(TimeLeft{});
    inside += left.least <= model.end() - 8 && model.end() - 8 <= left.most ? 1 : 0;
  }
  EXPECT_GE(inside, 32);
}

TEST(Forecast, GivesABatchTheSlotsOfAnotherOneThatEndsFirst) {
  Sample sample = Model(4, Equal(440, 1)).At(10.5);  // 100 s are left on 4 of the 8 slots
  ActivityOf(sample).mutable_batches(0)->set_slots(8);
  ActivityOf(sample).add_batches()->set_batch(2);
  ActivityOf(sample).mutable_batches(1)->set_busy(4);
  const auto likely = [&sample](double other_work) {
    const ForecastInput input{StatusOf(sample).batches(0),
                              sample.details[1],
                              ActivityOf(sample),
                              10.5,
                              4,
                              42,
                              other_work};
    return Forecaster().Update(input).value_or(TimeLeft{}).likely;
  };
  EXPECT_NEAR(likely(80), 60, 6);
  EXPECT_NEAR(likely(HUGE_VAL), 100, 10);
}

TEST(Forecast, CountsATaskOfAnotherBatchAsThePlacesThatItTakes) {
  pb::BatchProgress narrow;
  pb::BatchProgress wide;
  wide.mutable_needs()->set_cpus(4);
  EXPECT_EQ(PlacesTaken(wide, narrow), 4);
  EXPECT_EQ(PlacesTaken(narrow, wide), 0.25);
  narrow.mutable_needs()->set_memory_bytes(1 << 30);
  wide.mutable_needs()->set_memory_bytes(3ULL << 30);
  narrow.set_scarce("memory");
  EXPECT_EQ(PlacesTaken(wide, narrow), 3);
  for (pb::BatchProgress* batch : {&narrow, &wide}) {
    pb::Amount& item = *batch->mutable_needs()->add_items();
    item.set_name("gpu");
    item.set_count(2);
  }
  EXPECT_EQ(PlacesTaken(wide, narrow), 1);
  narrow.mutable_needs()->mutable_items(0)->set_count(1);
  narrow.mutable_needs()->mutable_items(0)->set_shares(4);
  EXPECT_EQ(PlacesTaken(wide, narrow), 8);
  EXPECT_EQ(PlacesTaken(narrow, wide), 0.125);
}

TEST(Forecast, IsAbsentWhileOtherBatchesOrLargerWorkersDecideTheEnd) {
  std::vector<Sample> samples(3, Model(2, Equal(10, 2)).At(3));
  StatusOf(samples[0]).mutable_batches(0)->set_blocked(1);
  StatusOf(samples[1]).mutable_batches(0)->set_wait_kind(pb::WAIT_TURN);
  StatusOf(samples[2]).mutable_batches(0)->set_memory_wanted_bytes(1 << 30);
  for (const Sample& sample : samples) EXPECT_FALSE(LeftAfter(sample).has_value());
}

TEST(Forecast, IsAbsentWhileTheEndCannotBeKnown) {
  const Model model(2, Equal(10, 2));
  EXPECT_TRUE(LeftAfter(model.At(3)).has_value());
  EXPECT_FALSE(LeftAfter(model.At(1)).has_value());
  Sample unsealed = model.At(3);
  StatusOf(unsealed).mutable_batches(0)->set_sealed(false);
  EXPECT_FALSE(LeftAfter(unsealed).has_value());
  Sample no_workers = model.At(3);
  ActivityOf(no_workers).mutable_batches(0)->set_slots(0);
  EXPECT_FALSE(LeftAfter(no_workers).has_value());
  Sample paused = model.At(3);
  StatusOf(paused).mutable_batches(0)->set_paused(true);
  EXPECT_FALSE(LeftAfter(paused).has_value());
  Sample no_sink = model.At(3);
  no_sink.details.clear();
  EXPECT_FALSE(LeftAfter(no_sink).has_value());
}

}  // namespace
}  // namespace fanmill::dashboard
