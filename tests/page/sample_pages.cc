// sample_pages FOLDER: writes report pages of batches and pipelines, for the test in a browser.
#include <fstream>
#include <iostream>
#include <map>
#include <string>

#include "pipeline/views/report.h"
#include "tests/page/made_batch.h"
#include "tests/page/made_pipeline.h"

int main(int argc, char** argv) {
  using namespace fanmill::page;  // NOLINT(google-build-using-namespace)
  if (argc != 2) {
    std::cerr << "usage: sample_pages FOLDER\n";
    return 2;
  }
  std::map<std::string, PageFacts> samples;
  samples["eventful"] = MakeBatch(EventfulPlan());
  samples["huge"] = MakeBatch(HugePlan(6));
  samples["thousand-workers"] = MakeBatch(HugePlan(1000));
  Plan plan = EventfulPlan();
  plan.text = kHostileText + std::string(500, 'W');
  samples["hostile"] = MakeBatch(plan);
  for (const char* name : {"eventful", "hostile"}) AddUsage(samples[name]);
  samples["hostile"].report.set_owner(plan.text);
  samples["hostile"].values[2] = plan.text;
  plan = {};
  samples["plain"] = samples["running"] = samples["no-details"] = MakeBatch(plan);
  samples["running"].report.mutable_summary()->set_closed(false);
  samples["running"].report.mutable_summary()->set_tasks(300);
  samples["no-details"].details.Clear();
  samples["shared"] = samples["plain"];
  AddUsage(samples["shared"]);
  Widen(samples["shared"], 4);
  AddSharing(samples["shared"], kHostileText);
  plan.tasks = 3;  // one slot stays empty
  samples["three-tasks"] = MakeBatch(plan);
  plan.tasks = 0;
  samples["empty"] = MakeBatch(plan);
  for (const auto& [name, facts] : samples) {
    std::ofstream file(std::string(argv[1]) + "/" + name + ".html");
    if (!(file << ReportPage(facts))) return 1;
  }
  using fanmill::pipeline::MakePipeline;
  const std::string text = kHostileText + std::string(500, 'W');
  std::map<std::string, fanmill::pipeline::Summary> pipelines = {
      {"plain", MakePipeline(4, 4)},
      {"huge", MakePipeline(256, 100'000)},
      {"hostile", MakePipeline(4, 3, text)}};
  fanmill::pipeline::AddFailure(pipelines["hostile"], text, text);
  const auto idle = MakePipeline(4, 0);
  for (auto& [name, summary] : pipelines) {
    // The browser's checks of 256 charts would take a minute.
    if (name != "huge") fanmill::pipeline::AddCosts(summary, name == "hostile" ? text : "");
    std::ofstream file(std::string(argv[1]) + "/pipeline-" + name + ".html");
    if (!(file << fanmill::pipeline::ReportHtml(idle, &summary))) return 1;
  }
}
