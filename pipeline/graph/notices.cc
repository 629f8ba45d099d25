#include "pipeline/graph/notices.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kLeftOutShownMax = 10;

// Only a private folder can hide a log from the script's own glob.
void AddAboutLogs(const Graph& graph, Words& notices) {
  const Definition& pipeline = graph.pipeline();
  std::map<uint32_t, std::string> logs;  // one of each stage
  for (NodeId id = 0; !pipeline.is_plain() && id < graph.dag().size(); ++id) {
    const Vertex& node = graph.dag()[id];
    if (node.is_task() && !logs.contains(node.stage)) logs[node.stage] = graph.LogOf(id);
  }
  for (const Settings& settings : pipeline.settings) {
    const Stage& stage = pipeline.stages[settings.stage];
    for (const std::string& word : settings.has_scratch() ? Words() : stage.ties.sent) {
      const auto log = std::ranges::find_if(logs, [&](const auto& each) {
        return !each.second.empty() && HasWildcard(word) && DepthOf(word) == DepthOf(each.second) &&
               StageGlob(stage, word).Fits(each.second, 0);
      });
      if (log == logs.end()) continue;
      notices.push_back(absl::StrCat("with scratch = false, ", PathText(word),
                                     " in the script of stage '", stage.name,
                                     "' also matches the log ", PathText(log->second),
                                     "; give the logs a folder of their own"));
    }
  }
}

void AddAboutStages(const Project& project, Words& notices) {
  const Graph& graph = project.graph;
  for (uint32_t stage = 0; stage < project.pipeline.stages.size(); ++stage) {
    const Vertex& values = graph.dag()[ValuesOf(stage)];
    if (values.is_wanted && values.state == Vertex::State::kSkipped) {
      notices.push_back(
          absl::StrCat("the whole stage '", project.pipeline.stages[stage].name,
                       "' did not start, because its values depend on a failed task"));
    }
    if (const MissingValues* missing = graph.inputs().MissingOf(stage);
        values.is_wanted && missing != nullptr && missing->has_failure) {
      notices.push_back(
          absl::StrCat("the stage '", project.pipeline.stages[stage].name,
                       "' is incomplete, because some of its values depend on a failed task"));
    }
  }
}

void AddAboutRemotes(const Graph& graph, Words& notices) {
  const Definition& pipeline = graph.pipeline();
  for (uint32_t stage = 0; stage < pipeline.stages.size(); ++stage) {
    if (!graph.IsExpanded(stage) && pipeline.stages[stage].each.empty()) return;
  }
  for (const RemoteFolder& folder : pipeline.remotes.folders()) {
    if (graph.remote().IsUsed(folder.path())) continue;
    notices.push_back(absl::StrCat("no stage names a path in the remote folder ",
                                   PathText(folder.path()), ", so nothing goes to or comes from ",
                                   folder.url(), "; check the folder's name"));
  }
}

void AddAboutAccepting(const Project& project, Words& notices) {
  const Graph& graph = project.graph;
  if (const auto& stale = project.reuse.not_accepted(); !stale.empty()) {
    const auto& [task, reason] = *stale.begin();
    notices.push_back(absl::StrCat(
        "--accept does not take the stale products of ", CountText(stale.size(), "task"),
        stale.size() == 1 ? ": " : ". For example, ", PathText(graph.task(task).id),
        " has to run, because ",
        reason.detail.empty() ? "its values or variables differ"
                              : absl::StrCat("its ", std::string(reason.word), " ",
                                             PathText(reason.detail), " is new, changed or gone"),
        ". To accept such a task anyway, name it or its product"));
  }
  std::set<uint32_t> named;
  for (NodeId id = 0; !project.wishes.accepted.empty() && id < graph.dag().size(); ++id) {
    const Vertex& node = graph.dag()[id];
    if (!node.is_task() || node.state == Vertex::State::kReused ||
        !project.wishes.accepted.Has(graph, id))
      continue;
    if (std::ranges::any_of(ReturnsOf(project.pipeline, graph.task(id)), IsOpen) &&
        named.insert(node.stage).second) {
      notices.push_back(absl::StrCat("--accept does not apply to the stage '",
                                     project.pipeline.stages[node.stage].name,
                                     "', because its 'return' is not literal; name each file or "
                                     "folder, without a wildcard or a final slash"));
    }
  }
}

}  // namespace

Words NoticesOf(Project& project, const Leftovers& leftovers) {
  Words notices = project.pipeline.notices;
  notices.insert(notices.end(), project.copies.notices().begin(), project.copies.notices().end());
  size_t shown = 0;
  for (const auto& [path, stage] : leftovers.others) {
    if (shown++ == kLeftOutShownMax) {
      notices.push_back(absl::StrCat(
          "left out ", CountText(leftovers.others.size() - kLeftOutShownMax, "more such file")));
      break;
    }
    notices.push_back(
        absl::StrCat("left out ", PathText(path), WhyLeftOut(project.pipeline, stage)));
  }
  if (const std::string& orphan = project.graph.tree().orphan(); !orphan.empty()) {
    notices.push_back(
        absl::StrCat("some inputs, such as ", PathText(orphan),
                     ", count as sources, but lie among products or stem from a "
                     "removed stage; if they are obsolete, leave them out with 'exclude'"));
  }
  AddAboutStages(project, notices);
  AddAboutRemotes(project.graph, notices);
  AddAboutAccepting(project, notices);
  AddAboutLogs(project.graph, notices);
  return notices;
}

}  // namespace fanmill::pipeline
