// What /state and /metrics contain after a series of samples.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "monitor/dashboard/metrics.h"
#include "monitor/dashboard/state_json.h"
#include "tests/dashboard/model.h"

namespace fanmill::dashboard {
namespace {

using nlohmann::json;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

json StateOf(const Watch& watch) {
  return json::parse(StateJson(watch.view(), [](const auto&) { return std::string(); }));
}

Model Steady() { return {2, std::vector<double>(400, 0.8)}; }

std::vector<std::string> SentencesOf(const Watch& watch) {
  std::vector<std::string> sentences;
  for (const Event& event : watch.view().events.events()) {
    sentences.push_back(event.subject + " " + event.text);
  }
  return sentences;
}

void AddBatch(Sample& sample, uint32_t batch, pb::BatchPhase phase) {
  StatusOf(sample).add_batches()->set_batch(batch);
  pb::BatchState& state = *StatusOf(sample).add_states();
  state.set_batch(batch);
  state.set_phase(phase);
  state.set_started(phase != pb::FORMING);
}

TEST(Watch, ShowsTheOwnerAndAPause) {
  Sample sample = Steady().At(2);
  StatusOf(sample).mutable_batches(0)->set_owner("alice\x1b");
  StatusOf(sample).mutable_batches(0)->set_paused(true);
  Watch watch;
  watch.Add(sample);
  const json batch = StateOf(watch)["batches"][0];
  EXPECT_EQ(batch["owner"], "alice\\x1b");
  EXPECT_EQ(batch["paused"], true);
  EXPECT_FALSE(batch.contains("eta"));
}

TEST(Watch, ShowsProgressThroughputAndEachAttemptOnce) {
  const json state = StateOf(Steady().WatchedUntil(2));
  EXPECT_EQ(state["batches"][0]["ok"], 4);
  EXPECT_EQ(state["batches"][0]["curve"].back(), json::array({kModelStart + 2, 0.01}));
  EXPECT_EQ(state["throughput"].size(), 1u);
  EXPECT_EQ(state["throughput"][0]["ok"], 2);
  EXPECT_EQ(state["busy"], 2);
  EXPECT_EQ(state["workers"][0]["rate"], 2);
  EXPECT_EQ(
      state["workers"][0]["bars"][1],
      json::parse(R"([[-2, -1.2, "ok", 0], [-1.2, -0.4, "ok", 1], [-0.4, 0, "running", 2]])"));
}

TEST(Watch, MarksATaskThatRunsFarLongerThanOthers) {
  std::vector<double> times(100, 0.5);
  times[0] = 100;
  const Model model(2, times);
  EXPECT_EQ(StateOf(model.WatchedUntil(2))["workers"][0]["bars"][0][0][2], "running");
  EXPECT_EQ(StateOf(model.WatchedUntil(6))["workers"][0]["bars"][0][0][2], "overdue");
}

TEST(Timeline, KeepsItsBarsIfOneEntryStandsForSeveralTasks) {
  pb::BatchDetails details;
  for (const uint64_t serial : {1, 3}) {
    pb::Attempt& attempt = *details.add_attempts();
    attempt.set_serial(serial);
    attempt.set_tasks(2);
    attempt.set_slot(1);
  }
  Timeline timeline;
  timeline.OnAttempts(kModelStart, kModelStart, {}, details);
  EXPECT_TRUE(timeline.HasBars(kModelStart));
}

TEST(Watch, ShowsBandsIfBarsWouldBeTooManyOrIncomplete) {
  const auto has_bars = [](uint32_t slots, size_t tasks, double seconds) {
    const json state = StateOf(Model(slots, std::vector<double>(tasks, seconds)).WatchedUntil(1));
    EXPECT_NE(state["workers"][0].contains("bars"), state["workers"][0].contains("band"));
    return state["workers"][0].contains("bars");
  };
  EXPECT_TRUE(has_bars(kDrawnSlotsMax, 200, 0.8));
  EXPECT_FALSE(has_bars(kDrawnSlotsMax + 1, 200, 0.8));
  EXPECT_TRUE(has_bars(1, 3000, 0.001));
  EXPECT_FALSE(has_bars(1, 3000, 0.0004));
}

TEST(Watch, KeepsABoundedHistory) {
  const Model model(1, std::vector<double>(100, 10));
  Watch watch;
  for (int second = 1; second < 900; ++second) {
    Sample sample = model.At(second);
    StatusOf(sample).mutable_batches(0)->set_sealed(false);  // no forecast, which takes time
    if (second % 2 == 0) sample.errors[pb::SINK] = "no reply";
    watch.Add(sample);
  }
  const json state = StateOf(watch);
  EXPECT_LE(state["batches"][0]["curve"].size(), kCurvePointsMax);
  EXPECT_GE(state["batches"][0]["curve"].size(), kCurvePointsMax / 2);
  EXPECT_EQ(state["batches"][0]["curve"][0][0], kModelStart);
  EXPECT_EQ(state["throughput"].size(), 60u);
  EXPECT_EQ(state["events"].size(), kEventsMax);
  EXPECT_EQ(watch.view().timeline.workers().at(11).ended.at(1).size(), 6u);
}

TEST(Watch, KeepsItsPictureThroughAnOutageAndNamesThePart) {
  const Model model = Steady();
  Watch watch = model.WatchedUntil(2);
  for (const double second : {3, 4}) {
    Sample silence;
    silence.at = kModelStart + second;
    silence.errors[pb::CONTROLLER] = "no reply";
    watch.Add(silence);
  }
  const json state = StateOf(watch);
  EXPECT_EQ(state["outages"][0],
            json({{"part", "controller"}, {"since", kModelStart + 3}, {"why", "no reply"}}));
  EXPECT_EQ(state["batches"][0]["ok"], 4);
  EXPECT_FALSE(state["batches"][0].contains("eta"));
  EXPECT_THAT(MetricsText(watch.view()), HasSubstr("fanmill_up{part=\"controller\"} 0\n"));
  EXPECT_THAT(MetricsText(watch.view()), ::testing::Not(HasSubstr("fanmill_slots")));

  watch.Add(model.At(5));
  EXPECT_TRUE(StateOf(watch)["outages"].empty());
  EXPECT_TRUE(StateOf(watch)["batches"][0].contains("eta"));
  EXPECT_THAT(SentencesOf(watch), ElementsAre("Batch 1 started", "The controller does not reply",
                                              "The controller replies again"));
}

TEST(Watch, BeginsAgainWithAnotherCluster) {
  Watch watch = Steady().WatchedUntil(9);
  Sample sample = Steady().At(1);
  sample.at += 100;
  sample.cluster = 2;
  watch.Add(sample);
  EXPECT_EQ(StateOf(watch)["batches"][0]["started"], kModelStart + 100);
}

TEST(Watch, ShowsTheDeathOfAWorkerAndItsLostTasks) {
  Watch watch = Steady().WatchedUntil(2);
  for (const double second : {3, 4}) {
    Sample sample = Steady().At(2);
    sample.at = kModelStart + second;
    StatusOf(sample).mutable_members(0)->set_gone(true);
    sample.activity.emplace();
    pb::WorkerEvent& event = *sample.reports[1].add_events();
    event.set_kind(pb::WorkerEvent::DIED);
    event.set_at_us(2'500'000);
    event.set_worker(1);
    event.set_name("node1");
    event.set_death("signal 9");
    watch.Add(sample);
  }
  const json state = StateOf(watch);
  EXPECT_EQ(state["slots"], 0);
  EXPECT_EQ(state["workers"][0]["gone"], kModelStart + 2.5);
  EXPECT_EQ(state["workers"][0]["death"], "signal 9");
  EXPECT_EQ(state["workers"][0]["bars"][0].back()[2], "repeated");
  EXPECT_THAT(SentencesOf(watch), ElementsAre("Batch 1 started", "node1 died (signal 9)"));
}

TEST(Watch, ShowsAndAsksForALimitedNumberOfBatches) {
  Sample sample;
  uint32_t batch = 0;
  for (const pb::BatchPhase phase : {pb::DONE, pb::RUNNING, pb::FORMING}) {
    for (int i = 0; i < 10; ++i) AddBatch(sample, ++batch, phase);
  }
  Watch watch;
  const Questions first = watch.QuestionsFor(StatusOf(sample));
  EXPECT_THAT(first.details, ElementsAre(6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18));
  EXPECT_THAT(first.reports, ElementsAre(6, 7, 8, 9, 10, 11));
  for (const uint32_t id : first.details) sample.details[id];
  for (uint32_t id = 6; id <= 10; ++id) {
    sample.reports[id].set_phase(pb::DONE);
    sample.reports[id].set_final(id < 10);
  }
  watch.Add(sample);
  EXPECT_EQ(StateOf(watch)["more_batches"], 12);
  const Questions next = watch.QuestionsFor(StatusOf(sample));
  EXPECT_EQ(next.details.size(), kRunningBatchesMax);
  EXPECT_THAT(next.reports, ElementsAre(10, 11));
}

void Omit(Sample& sample, const std::string& owner, uint32_t first, uint32_t last) {
  pb::OmittedBatches& omitted = *StatusOf(sample).add_omitted();
  omitted.set_owner(owner);
  omitted.set_wait_kind(pb::WAIT_TURN);
  omitted.set_batches(last - first + 1);
  omitted.set_tasks(omitted.batches());
  omitted.set_first(first);
  omitted.set_last(last);
}

TEST(Watch, CountsTheBatchesThatTheStatusOmits) {  // R174
  Sample sample = Steady().At(1);
  Omit(sample, "alice", 2, 10'001);
  for (uint32_t i = 1; i <= 1000; ++i) Omit(sample, std::to_string(i), 10'001 + i, 10'001 + i);
  Watch watch;
  watch.Add(sample);
  const json state = StateOf(watch);
  EXPECT_EQ(state["more_batches"], 11'000);
  EXPECT_EQ(state["queues"].size(), kOwnersShownMax);
  EXPECT_EQ(state["queues"][0]["text"],
            "10000 batches (2 to 10001) with 10000 tasks: 10000 waiting for a turn");
  EXPECT_LT(state.dump().size(), 4000u);
  EXPECT_THAT(MetricsText(watch.view()),
              HasSubstr(R"(fanmill_unfinished_batches{owner="alice",wait="turn"} 10000)"));
}

TEST(Watch, CountsTheTasksOfAnOmittedBatchOnce) {  // R174
  Watch watch;
  uint64_t second = 0;
  const auto ok_in_step = [&](std::optional<uint64_t> listed_ok) {
    Sample sample;
    sample.at = kModelStart + static_cast<double>(++second);
    Omit(sample, "alice", 1, 2000);
    if (listed_ok.has_value()) {
      AddBatch(sample, 7, pb::RUNNING);
      StatusOf(sample).mutable_batches(0)->set_ok(*listed_ok);
      StatusOf(sample).mutable_batches(0)->set_age_us(Us(100));
    }
    watch.Add(sample);
    return watch.view().throughput.empty() ? 0 : watch.view().throughput.back().ok;
  };
  EXPECT_EQ(ok_in_step({}), 0u);
  EXPECT_EQ(ok_in_step(5), 5u);
  EXPECT_EQ(ok_in_step({}), 0u);
  EXPECT_EQ(ok_in_step(8), 3u);
}

TEST(Watch, PrefersBatchesThatHoldSlots) {
  Sample sample;
  for (uint32_t batch = 1; batch <= 20; ++batch) AddBatch(sample, batch, pb::RUNNING);
  StatusOf(sample).mutable_batches(19)->set_outstanding(1);
  EXPECT_THAT(Watch().QuestionsFor(StatusOf(sample)).details, ElementsAre(1, 2, 3, 4, 5, 6, 7, 20));
}

TEST(Watch, SumsAllBatchesOfAPipelineAlsoThoseThatAreNotShown) {  // R208
  Sample sample;
  for (uint32_t batch = 1; batch <= 21; ++batch) AddBatch(sample, batch, pb::RUNNING);
  for (pb::BatchProgress& batch : *StatusOf(sample).mutable_batches()) {
    batch.set_name("genes/v2/align");
    batch.set_group(batch.batch() == 1 ? 0 : 0x0f000000000000ab);
    batch.set_tasks(5);
    batch.set_ok(2);
    batch.set_failed(1);
  }
  Watch watch;
  watch.Add(sample);
  const json state = StateOf(watch);
  EXPECT_FALSE(state["batches"][0].contains("group"));
  EXPECT_EQ(state["batches"][1]["group"], "0f000000000000ab");
  EXPECT_EQ(state["batches"][1]["stage"], "align");
  EXPECT_EQ(state["pipelines"], json::parse(R"([{"group": "0f000000000000ab", "name": "genes/v2",
      "batches": 20, "ended_batches": 0, "tasks": 100, "ok": 40, "failed": 20}])"));
}

TEST(Watch, ShowsOwnersOffersAndTheScarceResource) {
  Sample sample = Steady().At(1);
  pb::Offer& offer = *StatusOf(sample).mutable_members(0)->mutable_offer();
  offer.set_memory_bytes(8ULL << 30);
  offer.add_tags("ssd\xe2\x80\xae");  // NOLINT(misc-misleading-bidirectional)
  pb::Amount& gpus = *offer.add_items();
  gpus.set_name("gpu");
  gpus.set_count(2);
  pb::OwnerActivity& owner = *ActivityOf(sample).add_owners();
  owner.set_owner("alice\"\n");
  owner.set_slots(2);
  *owner.add_items() = gpus;
  pb::BatchProgress& batch = *StatusOf(sample).mutable_batches(0);
  batch.mutable_needs()->set_cpus(1);
  batch.set_scarce("gpu");
  batch.set_startable(3);
  Watch watch;
  watch.Add(sample);
  const json state = StateOf(watch);
  EXPECT_EQ(state["shared"], true);
  EXPECT_EQ(state["owners"][0],
            json({{"owner", "alice\"\\n"}, {"slots", 2}, {"text", "2 slots, 2 gpu"}}));
  EXPECT_EQ(state["resources"][1]["text"], "0 of 8 GiB of memory");
  EXPECT_EQ(state["resources"][2]["waiting_batches"], 1);
  EXPECT_EQ(state["workers"][0]["offer"], R"(8 GiB of memory, 2 gpu; tags: ssd\xe2\x80\xae)");
  EXPECT_EQ(state["batches"][0]["held_back"][0], "3 tasks wait for a free gpu");
  const std::string metrics = MetricsText(watch.view());
  EXPECT_THAT(metrics, HasSubstr(R"(resource_used{owner="alice\"\\n",resource="gpu"} 2)"));
  EXPECT_THAT(metrics, HasSubstr(R"(resource_offered{resource="memory"} 8589934592)"));
  EXPECT_THAT(metrics, HasSubstr(R"(resource_waiting_batches{resource="gpu"} 1)"));
}

TEST(Watch, ShowsALimitedNumberOfWorkersAndCauses) {
  Sample sample = Steady().At(1);
  for (uint32_t number = 2; number <= kWorkersShownMax + 1; ++number) {
    pb::Member idle = StatusOf(sample).members(0);
    idle.set_number(number);
    idle.set_incarnation(100 + number);
    idle.set_name("idle");
    *StatusOf(sample).add_members() = idle;
    pb::FailureGroup& group = *sample.details[1].add_failures();
    group.set_status(pb::FAILED);
    group.set_code(static_cast<int32_t>(number));
    group.set_failed(1);
  }
  Watch watch;
  watch.Add(sample);
  const json state = StateOf(watch);
  EXPECT_EQ(state["more_workers"], 1);
  EXPECT_EQ(state["workers"].back()["name"], "idle");
  EXPECT_EQ(state["failures"].size(), kCausesShownMax);
  EXPECT_EQ(state["causes"], kWorkersShownMax);
  EXPECT_THAT(MetricsText(watch.view()),
              HasSubstr("fanmill_slots{worker=\"idle\",state=\"idle\"} 80\n"));
}

TEST(Watch, ShowsTheTasksThatAfterEachHasCancelledAsOneGroupWithoutAttempts) {  // R170
  Sample sample = Steady().At(1);
  StatusOf(sample).mutable_batches(0)->mutable_order()->set_after_each(7);
  StatusOf(sample).mutable_batches(0)->set_failed(2);
  for (const char* line : {"task 1 of batch 7 failed", "batch 7 has no task 2"}) {
    pb::FailureGroup& group = *sample.details[1].add_failures();
    group.set_status(pb::CANCELLED);
    group.set_failed(1);
    group.set_line(line);
  }
  Watch watch;
  watch.Add(sample);
  const json state = StateOf(watch);
  EXPECT_EQ(state["failed_attempts"], 0);
  EXPECT_EQ(state["skipped_tasks"], 2);
  EXPECT_EQ(state["causes"], 1);
  EXPECT_EQ(MetricsText(watch.view()).find("cause="), std::string::npos);
}

TEST(Watch, ShowsTheCancelledTasksOfAToolOnlyWhenItKnowsTheWithdrawnOnes) {  // R234
  Sample sample = Steady().At(1);
  pb::BatchProgress& progress = *StatusOf(sample).mutable_batches(0);
  progress.set_handler("tool");
  sample.details[1].mutable_summary()->set_failed(5);
  pb::FailureGroup& group = *sample.details[1].add_failures();
  group.set_status(pb::CANCELLED);
  group.set_failed(5);
  Watch watch;
  watch.Add(sample);
  EXPECT_EQ(StateOf(watch)["batches"][0]["failed"], 0);
  EXPECT_EQ(StateOf(watch)["failed_attempts"], 0);
  progress.set_failed(5);
  progress.set_withdrawn(4);
  sample.at += 1;
  watch.Add(sample);
  EXPECT_EQ(StateOf(watch)["batches"][0]["failed"], 1);
  EXPECT_EQ(StateOf(watch)["failed_attempts"], 1);
}

TEST(Watch, EscapesUserTextAndKeepsOutputOutOfTheMetrics) {
  Sample sample = Steady().At(1);
  StatusOf(sample).mutable_batches(0)->set_name("a\"b\\c\nd");
  pb::FailureGroup& group = *sample.details[1].add_failures();
  group.set_status(pb::FAILED);
  group.set_code(3);
  group.set_failed(2);
  group.set_repeated(1);
  group.set_line("secret \xff");
  Watch watch;
  watch.Add(sample);
  EXPECT_EQ(StateOf(watch)["failures"][0]["line"], "secret \\xff");
  const std::string metrics = MetricsText(watch.view());
  EXPECT_THAT(metrics, HasSubstr(R"({batch="1",name="a\"b\\c\\nd",phase="running"} 1)"));
  EXPECT_THAT(metrics, HasSubstr(R"(failed_total{batch="1",cause="exit code 3"} 3)"));
  EXPECT_THAT(metrics, ::testing::Not(HasSubstr("secret")));
}

}  // namespace
}  // namespace fanmill::dashboard
