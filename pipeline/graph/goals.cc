#include "pipeline/graph/goals.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "lib/command/placeholders.h"

namespace fanmill::pipeline {
namespace {

// To compare each task with each of many inputs would take quadratic time.
constexpr size_t kLateReadersMax = 256;

bool AnyOverlaps(const Words& patterns, const Words& parts) {
  return std::ranges::any_of(
      patterns, [&](const std::string& each) { return MayOverlap(PartsOfPath(each), parts); });
}

// Such a word names the task's own file of `each`, or a path within that folder.
bool IsOwnValue(const Stage& stage, const std::string& word) {
  const std::string start = word.substr(0, word.find("}/") + 1);
  const std::string& value = start.empty() ? word : start;
  return !stage.each.empty() && value.starts_with('{') && value.ends_with('}') &&
         NamesFileOfEach(stage, value.substr(1, value.size() - 2)) &&
         word.find("..") == std::string::npos;
}

class NeedSearch {
 public:
  explicit NeedSearch(Graph& graph)
      : graph_(graph), needed_(dag_.size()), has_links_(graph.tree().folders().has_links()) {}

  // All edges lead upwards, so the needs of the stages below are known at each stage.
  std::vector<bool> Run(std::vector<NodeId> goals) && {
    Add(std::move(goals));
    for (uint32_t stage = graph_.pipeline().stages.size(); stage-- > 0;) {
      if (!guessed_.contains(stage)) continue;
      if (!graph_.IsExpanded(stage) && MayServe(stage, graph_.inputs().GlobsOf(stage)))
        Add({ValuesOf(stage)});
      for (const NodeId id : dag_[EndOf(stage)].parents) {
        if (dag_[id].is_task() && !needed_[id] && MayServe(stage, ProductsOf(id))) Add({id});
      }
    }
    return std::move(needed_);
  }

 private:
  void Add(std::vector<NodeId> ids) {
    while (!ids.empty()) {
      const NodeId id = ids.back();
      ids.pop_back();
      if (needed_[id]) continue;
      needed_[id] = true;
      const Vertex& node = dag_[id];
      const bool chooses = node.is_tolerant && node.is_open();
      for (const NodeId parent : node.parents) {
        if (chooses && dag_[parent].is_task()) {
          guessed_.insert(dag_[parent].stage);
        } else {
          ids.push_back(parent);
        }
      }
      if (node.type == Vertex::Type::kFiles && node.is_open()) AddReader(id);
      if (node.type == Vertex::Type::kValues && node.is_open()) AddLateStage(node.stage, ids);
    }
  }

  void AddReader(NodeId id) {
    const auto is_late = [this](NodeId parent) {
      return dag_[parent].type == Vertex::Type::kValues && dag_[parent].is_open();
    };
    has_links_ |= !graph_.inputs().BehindLinks(id).empty();
    if (!dag_[id].is_tolerant && std::ranges::any_of(dag_[id].parents, is_late))
      readers_.push_back(PartsOfPath(graph_.inputs()[id].pattern));
  }

  // The inputs without placeholders are parents of the stage's end.
  void AddLateStage(uint32_t stage, std::vector<NodeId>& ids) {
    late_.insert(stage);
    guessed_.merge(graph_.inputs().GuessParents(stage));
    for (const NodeId parent : dag_[EndOf(stage)].parents) ids.push_back(parent);
    for (const std::string& name : graph_.pipeline().stages[stage].ties.after)
      ids.push_back(EndOf(*graph_.pipeline().FindStage(name)));
  }

  // A reader waits for all tasks of a group, so each of them stands for the whole stage.
  Words ProductsOf(NodeId task) const {
    const uint32_t stage = dag_[task].stage;
    const bool is_in_group = std::ranges::any_of(dag_[task].children, [&](NodeId child) {
      return dag_[child].type == Vertex::Type::kEnd && dag_[child].stage == stage &&
             child != EndOf(stage);
    });
    return is_in_group ? graph_.inputs().GlobsOf(stage)
                       : ReturnsOf(graph_.pipeline(), graph_.task(task));
  }

  // Follows the products through the stages with unknown values.
  bool MayServe(uint32_t maker, Words products) const {
    if (has_links_ || readers_.size() > kLateReadersMax) return true;
    for (auto late = late_.upper_bound(maker); late != late_.end(); ++late) {
      const Stage& stage = graph_.pipeline().stages[*late];
      for (const std::string& word : stage.ties.Inputs()) {
        if (!InBraces(word).empty() && !IsOwnValue(stage, word) &&
            AnyOverlaps(products, StageGlob(stage, word).parts()))
          return true;
      }
      const Words values = ValuesAmong(stage, products);
      if (!values.empty() && needed_[EndOf(*late)]) return true;
      std::ranges::move(ProductsOfValues(stage, values), std::back_inserter(products));
    }
    return std::ranges::any_of(readers_,
                               [&](const Words& parts) { return AnyOverlaps(products, parts); });
  }

  const Graph& graph_;
  const Dag& dag_ = graph_.dag();
  std::vector<bool> needed_;
  bool has_links_;              // A pattern does not show the other names of its files.
  std::set<uint32_t> late_;     // the needed stages with unknown values
  std::set<uint32_t> guessed_;  // the stages whose products those may read
  std::vector<Words> readers_;  // the parts of the needed inputs that wait for unknown values
};

}  // namespace

std::vector<bool> FindNeeded(Graph& graph, std::vector<NodeId> goals) {
  return NeedSearch(graph).Run(std::move(goals));
}

}  // namespace fanmill::pipeline
