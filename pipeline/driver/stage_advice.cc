#include "pipeline/driver/stage_advice.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "batch/options/own_command.h"
#include "batch/output/hints.h"
#include "batch/submit/notices.h"
#include "lib/client/outage.h"
#include "lib/command/strict_shell.h"
#include "lib/core/printable.h"
#include "pipeline/file/keys.h"
#include "pipeline/graph/project.h"
#include "pipeline/views/phrases.h"

namespace fanmill::pipeline {
namespace {

// The tasks of a stage are alike, so a few stand for all.
constexpr size_t kAdvisedTasksMax = 10;
constexpr size_t kReportBytesMax = 1000;

// Returns a spec with the script and the products that the user has written.
pb::Spec OwnSpecOf(const Definition& pipeline, const Task& task) {
  const Settings& settings = pipeline.settings[task.settings];
  if (settings.script_parts == 0) return settings.spec;
  pb::Spec spec = cli::WithOwnScript(settings.spec, ScriptOf(pipeline, task));
  const Words returned = ReturnsOf(pipeline, task);
  spec.mutable_files()->mutable_returned()->Assign(returned.begin(), returned.end());
  return spec;
}

bool HasPathOrFolder(const FileSets& sets, const std::string& path) {
  const std::string folder = path + "/";
  return std::ranges::any_of(sets, [&](const auto& files) {
    return std::ranges::any_of(*files, [&](const FileAt& file) {
      return file.path == path || file.path.starts_with(folder);
    });
  });
}

// Returns the cure for an unset variable, or the shell's report unless it is the task's error line.
std::string StrictShellHint(const client::Result& result) {
  const std::string_view err = result.err;
  if (const size_t end = err.find(": unbound variable\n"); end != err.npos) {
    const size_t begin = err.rfind(' ', end) + 1;
    std::string_view name = err.substr(begin, end - begin);
    if (name.starts_with('$')) name.remove_prefix(1);
    return "an unset variable fails the script; if it is optional, write ${" +
           Printable(name, kTypedBytesShown) + "-}";
  }
  const size_t begin = err.find(kScriptReport, WithoutScriptReports(err).size());
  if (begin == 0 || begin == err.npos) return "";
  const std::string_view report = err.substr(begin, err.find('\n', begin) - begin);
  return Printable(report.substr(report.find(' ') + 1), kReportBytesMax);
}

}  // namespace

Words NoticesOfStages(const Graph& graph, client::Cluster& cluster) {
  const Definition& pipeline = graph.pipeline();
  client::WorkerFacts workers(cluster);
  std::map<std::string, Words> stages;  // by the text of their notice
  const auto check = [&](const Settings& settings, const std::string& script) {
    const std::string& name = pipeline.stages[settings.stage].name;
    for (const Problem& notice :
         cli::NoticesFor(cli::WithOwnScript(settings.spec, script), workers, KeyName)) {
      if (std::ranges::count(stages[notice.text], name) == 0) stages[notice.text].push_back(name);
    }
  };
  if (pipeline.is_plain()) {
    std::vector<size_t> tasks(pipeline.settings.size());
    for (NodeId id = 0; id < graph.dag().size(); ++id) {
      if (graph.dag()[id].is_task() && ++tasks[graph.task(id).settings] <= kAdvisedTasksMax)
        check(graph.SettingsOf(id), ScriptOf(pipeline, graph.task(id)));
    }
  } else {
    for (const Settings& each : pipeline.settings) check(each, pipeline.stages[each.stage].run);
  }
  Words lines;
  for (const auto& [text, names] : stages)
    lines.push_back(views::ListText(names, names.size()) + ": " + text);
  return lines;
}

void StageHints::OnFailure(Project& project, NodeId id, const client::Result& result, Site& site) {
  const uint32_t stage = project.graph.SettingsOf(id).stage;
  if (++failures_[stage] > kAdvisedTasksMax) return;
  std::unique_ptr<client::Cluster> cluster;  // It opens no socket before its first request.
  if (site.IsCluster()) {
    client::Options options = site.ClientOptions();
    options.patience = client::kRetryPatience;
    cluster = client::Cluster::Connect(options).value_or(nullptr);
  }
  std::optional<client::WorkerFacts> workers;
  if (cluster != nullptr) workers.emplace(*cluster);
  const auto was_sent = [&](const std::string& path) {
    return HasPathOrFolder(OwnFilesOf(project, id), path) ||
           HasPathOrFolder(CommonFilesOf(project, id), path);
  };
  const Task& task = project.graph.task(id);
  const pb::Spec spec = OwnSpecOf(project.pipeline, task);
  for (const Problem& hint : cli::HintsFor(
           {spec, task.payload, result, workers ? &*workers : nullptr, KeyName, was_sent}))
    lines_.try_emplace({stage, hint.cause}, project.pipeline.stages[stage].name + ": " + hint.text);
  if (const std::string hint = spec.strict() ? StrictShellHint(result) : ""; !hint.empty())
    lines_.try_emplace({stage, "strict"}, project.pipeline.stages[stage].name + ": " + hint);
}

Words StageHints::Lines() const {
  Words lines;
  for (const auto& [key, line] : lines_) lines.push_back(line);
  return lines;
}

}  // namespace fanmill::pipeline
