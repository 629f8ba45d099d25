// Plays pipelines with made-up run times. Their scripts never run.
#include "pipeline/costs/costs.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "lib/core/duration_text.h"
#include "pipeline/costs/forecast.h"
#include "pipeline/costs/summary.h"
#include "tests/os/temp_dir.h"

namespace fanmill::pipeline {
namespace {

std::string StageOver(const std::string& name, const std::string& each,
                      const std::string& more = "") {
  return "[[stage]]\nname='" + name + "'\neach='" + each +
         "/*'\nrun=': {}'\nsend=['{}','ref']\nreturn='" + name + "/{/}'\n" + more;
}

class PlayedPipeline : public testing::Test {
 protected:
  void Write(const std::string& path, size_t bytes) {
    std::filesystem::create_directories(std::filesystem::path(folder_ / path).parent_path());
    WriteFile(folder_ / path, std::string(bytes, 'x'));
  }

  void Begin(const std::string& text, const std::vector<size_t>& sizes) {
    WriteFile(folder_ / "p.toml", text);
    Write("ref", 100'000);
    std::filesystem::remove_all(folder_ / "in");
    std::filesystem::create_directories(folder_ / ".fanmill");
    for (size_t i = 0; i < sizes.size(); ++i) Write("in/" + std::to_string(i), sizes[i]);
    ++run_;
    Load();
  }

  // A new driver does this for the same run.
  void Load() {
    rows::Order order;
    order.set_run(run_);
    order.set_file(folder_ / "p.toml");
    project_ = Project::Load(order, order.file(), "p.toml").value();
    ASSERT_TRUE(project_->record.log().Open(DEFFILEMODE).ok());
    project_->Preview([](NodeId, const Decision&) { return true; });
    costs_ = std::make_unique<Costs>(*project_);
    costs_->Update();
  }

  // Runs the next task, whose product has half the size of its input. Returns its id.
  std::string Step(double seconds_per_byte) {
    Graph& graph = project_->graph;
    const NodeId id = graph.TakeReady().value_or(kNoNode);
    EXPECT_EQ(project_->reuse.Decide(id).action, Decision::Action::kRun);
    costs_->OnReady(id);
    TaskNode& task = graph.task(id);
    const int64_t bytes = costs_->SizesOf(id).inputs;
    task.run = CostOfSeconds(seconds_per_byte * static_cast<double>(bytes));
    task.start = now_;
    task.end = now_ += task.run;
    const std::string path = ReturnsOf(project_->pipeline, task)[0];
    Write(path, bytes / 2);
    const FileSet products = {{path, ReadVersion(folder_ / path).value()}};
    EXPECT_TRUE(graph.Admit(id, products, rows::File::PRODUCT).ok());
    project_->versions.Set(path, products[0].version, false);
    project_->reuse.Succeed(id, products, costs_->SampleFor(id));
    EXPECT_TRUE(project_->record.log().Flush().ok());
    costs_->Update();
    return task.id;
  }

  void Finish(double seconds_per_byte) {
    while (project_->graph.has_ready()) Step(seconds_per_byte);
    EXPECT_TRUE(project_->record.Tidy().ok());
  }

  double Time(Times times, uint32_t slots = 1) {
    return InSeconds(
        Simulate(project_->graph, *costs_, {project_->pipeline, slots, fleet_}, times).time);
  }

  const std::string chain_ = StageOver("a", "in") + StageOver("b", "a");
  const TempDir folder_;
  uint64_t run_ = 0;
  Duration now_ = Seconds(1);
  Fleet fleet_;
  std::unique_ptr<Project> project_;
  std::unique_ptr<Costs> costs_;
};

TEST_F(PlayedPipeline, ExpectsTheLargeRunAfterOneSmallSample) {
  Begin(chain_, {100});
  Finish(1);
  Begin(chain_, {200, 400, 1000});
  EXPECT_NEAR(Time(Times::kExpected), 2400, 1);
  EXPECT_NEAR(Time(Times::kExpected, 2), 1500, 1);
  EXPECT_EQ(Step(1), "a:in/2");
}

TEST_F(PlayedPipeline, KeepsTheHistoryOfDeletedAndReplacedTasks) {
  Begin(chain_, {100, 200, 300});
  Finish(1);
  for (const char* name : {"a", "b"}) std::filesystem::remove_all(folder_ / name);
  Begin(chain_, {400});
  Finish(1);
  Begin(chain_, {500});
  EXPECT_EQ(costs_->model(0).known_tasks(), 4);
}

TEST_F(PlayedPipeline, CorrectsTheTimeLeftButNotTheExpectedTimeAlsoWithANewDriver) {
  Begin(StageOver("a", "in"), {100, 200, 300});
  Finish(1);
  Begin(StageOver("a", "in"), {400, 400, 800});
  Step(3);
  for (int driver = 0; driver < 2; ++driver, Load()) {
    EXPECT_NEAR(Time(Times::kExpected), 1600, 1);
    EXPECT_NEAR(Time(Times::kLeft), 2400, 24);
  }
  Finish(3);
  rows::Summary summary;
  Summarise(project_->graph, *costs_, now_, summary);
  EXPECT_EQ(Micros(summary.replayed_us()), Seconds(4800));
  EXPECT_NEAR(InSeconds(Micros(summary.stages(0).costs().expected_work_us())), 1600, 1);
  EXPECT_EQ(summary.stages(0).costs().points_size(), 3);
}

TEST_F(PlayedPipeline, CorrectsTheOrderAmongStages) {
  const std::string text = StageOver("a", "in") + StageOver("b", "in");
  Begin(text, {100, 200, 300});
  Finish(1);
  Begin(text, {400, 500, 600});
  EXPECT_EQ(Step(10), "a:in/2");
  EXPECT_EQ(Step(10), "a:in/1");
}

TEST_F(PlayedPipeline, MeasuresAnUnknownStageEarly) {
  Begin(StageOver("a", "in") + "[[stage]]\nname='b'\nrun=':'\nreturn='b'", {100, 200});
  EXPECT_EQ(Step(1), "a:in/1");
  EXPECT_EQ(Step(0), "b");
}

TEST_F(PlayedPipeline, LetsADeclaredCostWin) {
  const std::string text = StageOver("a", "in", "expect='7s'\n");
  Begin(text, {100, 200});
  Finish(1);
  Begin(text, {400, 800});
  EXPECT_EQ(Step(1), "a:in/1");
  EXPECT_EQ(Time(Times::kExpected), 14);
  EXPECT_EQ(Time(Times::kLeft), 7);
}

TEST_F(PlayedPipeline, FitsEachTaskOnOneWorker) {
  pb::Offer offer;
  offer.set_memory_bytes(uint64_t{10} << 30);
  for (int i = 0; i < 3; ++i) AddWorker(3, offer, fleet_);
  for (const std::string need : {"memory='6G'", "cpus=2"}) {
    Begin(StageOver("a", "in", "expect='1s'\n" + need), std::vector<size_t>(12));
    EXPECT_EQ(Time(Times::kExpected, 9), 4) << need;
  }
}

}  // namespace
}  // namespace fanmill::pipeline
