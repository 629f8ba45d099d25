// fanmill pipeline plan: takes the decisions of a run, but ends only the reusable tasks.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/local/local_worker.h"
#include "cli/local/pipeline_site.h"
#include "cli/pipeline/plan_costs.h"
#include "cli/pipeline/verbs.h"
#include "lib/core/count_text.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/terminal/stdout.h"
#include "pipeline/graph/notices.h"
#include "pipeline/graph/project.h"
#include "pipeline/views/phrases.h"

namespace fanmill::pipeline {
namespace {

constexpr size_t kDetailBytesMax = 100;

struct Step {
  NodeId task;
  std::string_view action;
  Reason reason;
};

absl::StatusOr<std::vector<Step>> MakePlan(Project& project) {
  Graph& graph = project.graph;
  std::vector<Step> steps;
  std::map<NodeId, Decision> decisions;  // without the plain reuses
  const auto take = [&](NodeId id, const Decision& decision) {
    if (decision.action == Decision::Action::kRun) project.temporaries.Require(id);
    if (decision.action != Decision::Action::kReuse || !decision.reason.word.empty())
      decisions.emplace(id, decision);
    return true;
  };
  std::map<std::string, Reason> certain;  // These tasks run, although they now wait for a product.
  for (project.Preview(take); project.NeedsRound(); project.Preview(take)) {
    for (const auto& [id, decision] : std::exchange(decisions, {})) {
      if (decision.action == Decision::Action::kRun)
        certain.emplace(graph.task(id).id, decision.reason);
    }
    if (absl::Status begun = project.BeginRound(); !begun.ok()) return begun;
  }
  for (const std::string& path : project.remade) {
    if (const auto maker = graph.tree().OwnerOf(path); maker && *maker != kNoNode)
      certain.emplace(graph.task(*maker).id, Reason{"temporary", path});
  }
  std::set<uint32_t> warned;
  for (auto& [id, decision] : decisions) {
    if (decision.action != Decision::Action::kFail) continue;
    // With kFailedPrecondition, the file is right, but the folder is not.
    if (!absl::IsFailedPrecondition(decision.fault))
      return absl::InvalidArgumentError(decision.fault.message());
    if (warned.insert(graph.dag()[id].stage).second)
      cli::Say(absl::StrCat("task ", PathText(graph.task(id).id),
                            " would fail: ", decision.fault.message()));
    decision.reason = project.reuse.Foresee(id);
  }
  if (absl::Status fault = graph.FirstFault(); !fault.ok()) return fault;
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    const Vertex& node = graph.dag()[id];
    if (!node.is_task() || !node.is_wanted) continue;
    if (const auto decided = decisions.find(id); decided != decisions.end()) {
      steps.push_back({id, node.has_succeeded() ? "reuse" : "run", decided->second.reason});
    } else if (node.has_succeeded()) {
      steps.push_back(graph.has_ready() && project.temporaries.MayRunAgain(id)
                          ? Step{id, "maybe", {"temporary"}}
                          : Step{id, "reuse", {}});
    } else {
      const auto known = certain.find(graph.task(id).id);
      steps.push_back(known != certain.end() ? Step{id, "run", known->second}
                                             : Step{id, "maybe", project.reuse.Foresee(id)});
    }
  }
  if (!project.pipeline.is_plain())
    std::ranges::stable_sort(steps, {},
                             [&](const Step& step) { return graph.dag()[step.task].stage; });
  return steps;
}

// With scratch = false, `send` and `watch` mean the same.
Words SentBy(const Graph& graph, NodeId task) {
  Words patterns;
  for (const NodeId parent : graph.dag()[task].parents) {
    if (graph.dag()[parent].type != Vertex::Type::kFiles) continue;
    const Input& input = graph.inputs()[parent];
    if (input.use == Input::Use::kSend || !graph.SettingsOf(task).has_scratch())
      patterns.push_back(input.pattern);
  }
  return patterns;
}

// Only a glob keeps its escapes.
Words AsShown(Words patterns) {
  for (std::string& pattern : patterns) {
    if (!HasWildcard(pattern)) pattern = WithoutEscapes(pattern);
  }
  return patterns;
}

void AddCostFields(const std::optional<Estimate>& expected, const Sizes& sizes,
                   nlohmann::ordered_json& line) {
  using Json = nlohmann::ordered_json;
  const Estimate known = expected.value_or(Estimate());
  const auto seconds = [&](double value) {
    return expected ? Json(InSeconds(CostOfSeconds(value))) : Json();
  };
  const auto bytes = [](int64_t size) { return size == Sizes::kUnknown ? Json() : Json(size); };
  line["input_bytes"] = bytes(sizes.inputs);
  line["source_bytes"] = bytes(sizes.sources);
  line["expected_s"] = seconds(known.value);
  line["low_s"] = seconds(known.low);
  line["high_s"] = seconds(known.high);
  line["guess"] = known.guess == rows::NO_GUESS
                      ? Json()
                      : Json(absl::AsciiStrToLower(rows::Guess_Name(known.guess).substr(6)));
}

std::string PlanJson(const Graph& graph, const Costs& costs, const std::vector<Step>& steps) {
  using Json = nlohmann::ordered_json;
  const auto or_null = [](std::string_view text) { return text.empty() ? Json() : Json(text); };
  std::string text;
  for (const Step& step : steps) {
    Json line = {{"id", graph.task(step.task).id},
                 {"stage", graph.pipeline().stages[graph.dag()[step.task].stage].name},
                 {"action", step.action},
                 {"reason", or_null(step.reason.word)},
                 {"detail", or_null(step.reason.detail)},
                 {"run", ScriptOf(graph.pipeline(), graph.task(step.task))},
                 {"send", AsShown(SentBy(graph, step.task))},
                 {"return", AsShown(ReturnsOf(graph.pipeline(), graph.task(step.task)))},
                 {"log", or_null(graph.LogOf(step.task))}};
    const bool is_open = costs.has_begun() && graph.dag()[step.task].is_open();
    AddCostFields(is_open ? costs.Expected(step.task) : std::nullopt,
                  is_open ? costs.SizesOf(step.task) : Sizes(), line);
    absl::StrAppend(&text, line.dump(-1, ' ', false, Json::error_handler_t::replace), "\n");
  }
  return text;
}

std::string ReasonText(const Step& step, bool has_others) {
  std::string word(step.reason.word);
  const std::string detail =
      Printable(step.reason.detail, kDetailBytesMax) + (has_others ? " and others" : "");
  if (word == "always") return "always, because it returns no file";
  if (word == "copy") return "made by another copy of the project";
  if (word == "command") return "command changed";
  if (word == "software")
    return step.reason.detail.empty() ? "software removed" : "software changed: " + detail;
  if (word == "temporary")
    return step.reason.detail.empty() ? "temporary product deleted, but a reader may run"
                                      : "temporary product needed again: " + detail;
  if (step.reason.detail.empty()) return word;
  if (word == "after") return "after " + detail;
  if (word == "output") return "output changed or missing: " + detail;
  return absl::StrCat(word, step.action == "maybe" ? " may change: " : " changed: ", detail);
}

std::string AwaitedStages(const Graph& graph, uint32_t stage) {
  std::set<std::string> names;
  for (const NodeId parent : graph.dag()[graph.dag()[ValuesOf(stage)].parents[0]].parents) {
    if (graph.dag()[parent].is_open())
      names.insert(graph.pipeline().stages[graph.dag()[parent].stage].name);
  }
  return absl::StrJoin(names, ", ");
}

// A stage has a row for each action and reason.
std::string PlanText(const Graph& graph, const std::vector<Step>& steps) {
  struct Group {
    const Step* first;
    uint64_t tasks = 0;
    bool has_other_details = false;
  };
  const auto& stages = graph.pipeline().stages;
  std::vector<std::map<std::pair<std::string_view, std::string_view>, Group, std::greater<>>>
      groups(stages.size());
  for (const Step& step : steps) {
    Group& group = groups[graph.dag()[step.task].stage]
                       .try_emplace({step.action, step.reason.word}, Group{&step})
                       .first->second;
    ++group.tasks;
    group.has_other_details |= step.reason.detail != group.first->reason.detail;
  }
  std::vector<Words> table;
  for (uint32_t stage = 0; stage < stages.size(); ++stage) {
    const std::string& name = stages[stage].name;
    if (!graph.dag()[ValuesOf(stage)].is_wanted) continue;
    if (!graph.IsExpanded(stage)) {
      table.push_back({name, "? maybe", "its values depend on " + AwaitedStages(graph, stage)});
    } else if (groups[stage].empty()) {
      table.push_back({name, "0 run", "it has no values"});
    }
    for (const auto& [kind, group] : groups[stage]) {
      table.push_back({name,
                       absl::StrCat(group.tasks, " ",
                                    kind.first == "reuse" ? "reused" : std::string(kind.first)),
                       ReasonText(*group.first, group.has_other_details)});
    }
  }
  return views::JoinLines(views::AlignColumns(table));
}

// Returns the workers of the last run on a cluster, or else this machine.
absl::StatusOr<Fleet> FleetFor(const Request& request, const Definition& pipeline,
                               const rows::Summary& last, uint32_t slots) {
  if (request.offers.empty() && !last.is_local() && !last.workers().empty()) return last.workers();
  cli::LocalWorker worker;
  if (absl::Status added = worker.AddOffers(request.offers); !added.ok()) return added;
  for (const Settings& settings : pipeline.settings)
    worker.Offer(settings.spec.needs()).IgnoreError();  // A cluster may meet the need.
  pb::Offer offer = worker.resources.ToOffer();
  if (request.offers.empty() && offer.items().empty() && !last.workers().empty())
    *offer.mutable_items() = last.workers(0).offer().items();
  Fleet fleet;
  AddWorker(slots, offer, fleet);
  return fleet;
}

// The name of a stage has neither quotes nor backslashes.
std::string PlanDot(const Graph& graph) {
  const Dag& dag = graph.dag();
  const auto& stages = graph.pipeline().stages;
  std::set<std::pair<uint32_t, uint32_t>> edges;
  for (NodeId id = 0; id < dag.size(); ++id) {
    for (const NodeId parent : dag[id].parents) edges.emplace(dag[parent].stage, dag[id].stage);
  }
  const auto is_wanted = [&](uint32_t stage) { return dag[ValuesOf(stage)].is_wanted; };
  std::string text = "digraph pipeline {\n  rankdir=LR;\n  node [shape=box];\n";
  for (uint32_t stage = 0; stage < stages.size(); ++stage) {
    if (is_wanted(stage)) absl::StrAppend(&text, "  \"", stages[stage].name, "\";\n");
    if (graph.IsExpanded(stage)) continue;
    for (const uint32_t parent : graph.inputs().GuessParents(stage)) edges.emplace(parent, stage);
  }
  for (const auto& [from, to] : edges) {
    if (from != to && is_wanted(from) && is_wanted(to))
      absl::StrAppend(&text, "  \"", stages[from].name, "\" -> \"", stages[to].name, "\";\n");
  }
  return text + "}\n";
}

}  // namespace

int Plan(const Request& request) {
  auto loaded = Project::Load(request.order, request.order.file(), request.shown);
  if (!loaded.ok()) return cli::Complain(loaded.status());
  Project& project = *loaded->release();  // Its destructor would only take time.
  const absl::StatusOr<std::vector<Step>> steps = MakePlan(project);
  const Leftovers leftovers = steps.ok() ? FindLeftovers(project) : Leftovers();
  if (const absl::Status fault = project.record.folder().fault(); !fault.ok())
    return cli::Complain(fault);
  if (!steps.ok()) return cli::Complain(steps.status());
  if (const Words& paths = leftovers.products; !paths.empty()) {
    cli::Say(absl::StrCat("ignoring ", CountText(paths.size(), "leftover"), " that no task returns",
                          paths.size() == 1 ? ": " : ", such as ", PathText(paths[0]),
                          request.order.assignments().empty() ? "; " : "; after the run, ",
                          "fanmill pipeline clean deletes leftovers"));
  }
  for (const std::string& notice : NoticesOf(project, leftovers)) cli::Say(notice);
  if (request.dot) return cli::PrintOut(PlanDot(project.graph));
  Costs costs(project);
  if (project.graph.has_ready()) costs.Update();
  const rows::Summary last = request.folder.ReadSummary().value_or(rows::Summary());
  const uint32_t slots = request.slots != 0  ? request.slots
                         : last.slots() != 0 ? last.slots()
                                             : DefaultSlots();
  const absl::StatusOr<Fleet> fleet = FleetFor(request, project.pipeline, last, slots);
  if (!fleet.ok()) return cli::Complain(fleet.status());
  if (request.json) return cli::PrintOut(PlanJson(project.graph, costs, *steps));
  return cli::PrintOut(
      PlanText(project.graph, *steps) +
      (costs.has_begun() ? PlanCostsText(project.graph, costs, slots, *fleet) : ""));
}

}  // namespace fanmill::pipeline
