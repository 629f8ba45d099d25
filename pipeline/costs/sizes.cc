#include "pipeline/costs/sizes.h"

#include <algorithm>
#include <bitset>
#include <ranges>

#include "pipeline/costs/recipe.h"

namespace fanmill::pipeline {
namespace {

constexpr int64_t kSizeMax = int64_t{1} << 56;
constexpr int64_t kPathsPerSourceMax = 16;  // Their number may double with each stage.
constexpr size_t kFewChildren = 8;

void AddKnown(int64_t bytes, int64_t& sum) {
  if (bytes != Sizes::kUnknown) sum = std::min(std::max<int64_t>(sum, 0) + bytes, kSizeMax);
}

void Inherit(const Sizes& from, int64_t parts, Sizes& to) {
  if (from.sources != Sizes::kUnknown) AddKnown((from.sources + parts - 1) / parts, to.sources);
  to.shared = std::max(to.shared, from.shared);
}

bool IsReadByTasks(const Graph& graph, NodeId id) {
  if (graph.dag()[id].type != Vertex::Type::kFiles) return false;
  const Input::Use use = graph.inputs()[id].use;
  return use == Input::Use::kSend || use == Input::Use::kWatch;
}

}  // namespace

SizeMeter::SizeMeter(const Graph& graph, const Record& record) : graph_(graph), record_(record) {
  for (const Stage& stage : graph.pipeline().stages)
    literals_.push_back(LiteralInputsOf(graph.pipeline(), stage));
}

void SizeMeter::MeasureAll(std::vector<NodeId> order) {
  nodes_.resize(dag_.size());
  parts_.clear();
  // A stage with unknown values lacks its edges to the stages above.
  bool has_all_edges = true;
  for (uint32_t stage = 0; stage < literals_.size(); ++stage)
    has_all_edges &= graph_.IsExpanded(stage);
  if (!has_all_edges)
    std::stable_sort(order.begin(), order.end(), [this](NodeId one, NodeId other) {
      return dag_[one].stage < dag_[other].stage;
    });
  for (const NodeId id : order) {
    const Vertex& node = dag_[id];
    if (IsReadByTasks(graph_, id)) MeasureFiles(id);
    if (node.is_task()) MeasureTask(id);
    if (node.type == Vertex::Type::kValues) MeasureValues(id);
    if (node.type == Vertex::Type::kEnd) MeasureEnd(id);
  }
}

void SizeMeter::MeasureAgain(NodeId task) {
  for (const NodeId parent : dag_[task].parents) {
    if (IsReadByTasks(graph_, parent) && !nodes_[parent].is_counted) MeasureFiles(parent);
  }
  MeasureTask(task);
}

// The products of a task without inputs, such as a download, count as sources.
void SizeMeter::MeasureFiles(NodeId id) {
  Node& node = nodes_[id];
  const bool is_new = dag_[id].has_succeeded() && !std::exchange(node.is_counted, true);
  node.sizes = {.inputs = is_new ? BytesOnDisk(graph_.inputs()[id]) : node.sizes.inputs};
  bool is_gathered = false;
  bool has_gap = false;
  // A node for several tasks stands in for them until later edges from their stage follow.
  std::bitset<kStagesMax> has_edges;
  for (const NodeId parent : dag_[id].parents | std::views::reverse) {
    const Vertex& above = dag_[parent];
    if (!above.is_task() && above.has_succeeded() && (node.is_counted || has_edges[above.stage]))
      continue;
    has_edges[above.stage] = true;
    const NodeId maker =
        above.type == Vertex::Type::kValues && !above.is_open() ? EndOf(above.stage) : parent;
    Inherit(nodes_[maker].sizes, PartsOf(parent, dag_[id].stage), node.sizes);
    has_gap |= nodes_[maker].sizes.sources == Sizes::kUnknown;
    is_gathered |= nodes_[maker].kind > Kind::kShared;
  }
  if (has_gap || node.sizes.sources == Sizes::kUnknown) {
    node.sizes.sources = node.sizes.inputs;
    if (is_new) AddKnown(node.sizes.inputs, all_sources_);
  }
  node.kind = KindOf(id, is_gathered);
}

void SizeMeter::MeasureTask(NodeId id) {
  Node& node = nodes_[id];
  node.kind = Kind::kShared;
  for (const NodeId parent : dag_[id].parents) {
    if (dag_[parent].type == Vertex::Type::kFiles)
      node.kind = std::max(node.kind, nodes_[parent].kind);
  }
  Sizes sizes;
  int64_t shared = Sizes::kUnknown;
  int64_t gathered = Sizes::kUnknown;
  bool lacks_inputs = false;
  bool lacks_sources = false;
  node.is_variant = true;
  for (const NodeId parent : dag_[id].parents) {
    if (dag_[parent].type != Vertex::Type::kFiles) continue;
    const Node& files = nodes_[parent];
    if (files.kind == node.kind) {
      Inherit(files.sizes, 1, sizes);
      AddKnown(files.sizes.inputs, sizes.inputs);
      lacks_inputs |= files.sizes.inputs == Sizes::kUnknown;
      lacks_sources |= files.sizes.sources == Sizes::kUnknown;
      node.is_variant &= dag_[parent].children.size() > 1;
    } else if (files.kind != Kind::kProgram) {
      AddKnown(files.sizes.sources, files.kind == Kind::kGathered ? gathered : shared);
    }
  }
  if (lacks_inputs) sizes.inputs = Sizes::kUnknown;
  sizes.sources =
      lacks_sources ? Sizes::kUnknown : std::min(sizes.sources, kPathsPerSourceMax * all_sources_);
  // Fewer bytes may stem from this stage's own samples, and then grow with their mere number.
  if (gathered / kPathsPerSourceMax / graph_.TasksWith(graph_.task(id).settings) > sizes.sources)
    AddKnown(gathered, shared);
  sizes.shared = std::max(sizes.shared, shared);
  node.has_changed |= std::exchange(node.sizes, sizes) != sizes;
}

// The future tasks will divide the sources of the stages whose products their values name.
void SizeMeter::MeasureValues(NodeId id) {
  Node& node = nodes_[id] = {};
  if (!dag_[id].is_open()) return;
  node.kind = Kind::kOwn;
  for (const uint32_t above : graph_.inputs().GuessParents(dag_[id].stage, true))
    Inherit(nodes_[EndOf(above)].sizes, 1, node.sizes);
}

void SizeMeter::MeasureEnd(NodeId id) {
  Node& node = nodes_[id] = {};
  bool has_gap = false;
  NodeId last = kNoNode;  // A task has an edge for each of its patterns.
  for (const NodeId parent : dag_[id].parents) {
    const bool counts = dag_[parent].is_task() ||
                        (dag_[parent].type == Vertex::Type::kValues && dag_[parent].is_open());
    if (!counts || std::exchange(last, parent) == parent) continue;
    Inherit(nodes_[parent].sizes, 1, node.sizes);
    has_gap |= nodes_[parent].sizes.sources == Sizes::kUnknown;
    node.kind = std::max(node.kind, nodes_[parent].kind);
  }
  if (has_gap) node.sizes.sources = Sizes::kUnknown;
}

SizeMeter::Kind SizeMeter::KindOf(NodeId files, bool is_gathered) const {
  const Input& input = graph_.inputs()[files];
  const Vertex& node = dag_[files];
  if (node.children.size() < graph_.TasksWith(input.settings))
    return node.children.size() > 1 ? Kind::kOfSeveral : Kind::kOwn;
  if (!graph_.pipeline().is_plain() && !literals_[node.stage].contains(input.pattern))
    return Kind::kChosen;
  if (IsProgramOf(graph_.pipeline().stages[node.stage], input.pattern) &&
      !HasWildcard(input.pattern))
    return Kind::kProgram;
  return is_gathered ? Kind::kGathered : Kind::kShared;
}

int64_t SizeMeter::BytesOnDisk(const Input& input) const {
  int64_t sum = 0;
  for (const std::string& path : input.paths()) {
    if (path.ends_with('/')) continue;
    const Record::File* const file = record_.FindFile(path);
    const Stamp stamp = file != nullptr && (file->is_current || file->was_intact)
                            ? file->version.stamp
                            : record_.folder().StampOf(path);
    if (stamp.mode == 0) return Sizes::kUnknown;
    AddKnown(static_cast<int64_t>(std::min<uint64_t>(stamp.size, kSizeMax)), sum);
  }
  return sum;
}

// Returns the number of paths under which a stage reads the products, as after a split.
int64_t SizeMeter::PartsOf(NodeId maker, uint32_t stage) {
  int64_t uncached = 0;
  int64_t& parts = dag_[maker].children.size() <= kFewChildren ? uncached : parts_[{maker, stage}];
  if (parts == 0) {
    parts = std::ranges::count_if(dag_[maker].children, [&](NodeId child) {
      return dag_[child].stage == stage && IsReadByTasks(graph_, child);
    });
  }
  return parts;
}

}  // namespace fanmill::pipeline
