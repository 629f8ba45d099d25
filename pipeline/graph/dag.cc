#include "pipeline/graph/dag.h"

#include <algorithm>

namespace fanmill::pipeline {

NodeId Dag::Add(Vertex node) {
  nodes_.push_back(std::move(node));
  return size() - 1;
}

void Dag::Connect(NodeId parent, NodeId child) {
  ++edges_;
  nodes_[child].parents.push_back(parent);
  nodes_[parent].children.push_back(child);
  if (nodes_[parent].has_succeeded()) return;
  ++nodes_[child].missing;
  if (!nodes_[parent].is_open()) Skip({child});
}

void Dag::End(NodeId id, Vertex::State state) {
  Vertex& node = nodes_[id];
  node.state = state;
  if (!node.has_succeeded()) return Skip({node.children.begin(), node.children.end()});
  if (lists_successes_) succeeded_.push_back(id);
  for (const NodeId child : node.children) {
    if (--nodes_[child].missing == 0) released_.push_back(child);
  }
}

void Dag::DropUnwantedParents(NodeId id) {
  Vertex& node = nodes_[id];
  Vertex::Ids kept;
  for (const NodeId parent : node.parents) {
    if (nodes_[parent].is_wanted || !nodes_[parent].is_open()) {
      kept.push_back(parent);
      continue;
    }
    nodes_[parent].children.erase(std::ranges::find(nodes_[parent].children, id));
    if (--node.missing == 0) released_.push_back(id);
  }
  node.parents = std::move(kept);
}

void Dag::Skip(std::vector<NodeId> ids) {
  while (!ids.empty()) {
    const NodeId id = ids.back();
    ids.pop_back();
    Vertex& node = nodes_[id];
    if (!node.is_open()) continue;
    if (node.is_tolerant) {
      if (--node.missing == 0) released_.push_back(id);
      continue;
    }
    node.state = Vertex::State::kSkipped;
    skipped_.push_back(id);
    ids.insert(ids.end(), node.children.begin(), node.children.end());
  }
}

std::vector<NodeId> Dag::InOrder() const {
  std::vector<NodeId> order;
  order.reserve(size());
  std::vector<uint32_t> missing(size());
  for (NodeId id = 0; id < size(); ++id) {
    missing[id] = nodes_[id].parents.size();
    if (missing[id] == 0) order.push_back(id);
  }
  for (size_t next = 0; next < order.size(); ++next) {
    for (const NodeId child : nodes_[order[next]].children) {
      if (--missing[child] == 0) order.push_back(child);
    }
  }
  return order;
}

std::vector<NodeId> Dag::FindCycle() const {
  enum Mark : uint8_t { kStuck, kOrdered, kOnPath };
  std::vector<Mark> marks(size(), kStuck);
  for (const NodeId id : InOrder()) marks[id] = kOrdered;
  std::vector<NodeId> path;
  NodeId id = std::ranges::find(marks, kStuck) - marks.begin();
  while (id < size() && marks[id] != kOnPath) {
    marks[id] = kOnPath;
    path.push_back(id);
    id = *std::ranges::find_if(nodes_[id].parents,
                               [&](NodeId each) { return marks[each] != kOrdered; });
  }
  return {std::ranges::find(path, id), path.end()};
}

}  // namespace fanmill::pipeline
