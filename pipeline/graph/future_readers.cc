#include "pipeline/graph/future_readers.h"

#include <string_view>

#include "absl/strings/str_join.h"

namespace fanmill::pipeline {
namespace {

// To compare each product with each of many globs would take quadratic time.
constexpr int kComparisonsMax = 64;

bool MayMatch(const std::string& pattern, const std::string& path) {
  return pattern == "./" || PatternCovers(pattern, path);
}

}  // namespace

NodeId FutureReaders::Find(const std::string& path, uint32_t stage) {
  AddNewNodes();
  const NodeId reader = FindByName(path, stage);
  const std::optional<std::string> real = graph_.tree().folders().RealPath(path);
  return reader == kNoNode && real ? FindByName(*real, stage) : reader;
}

void FutureReaders::AddNewNodes() {
  for (; added_ < graph_.dag().size(); ++added_) {
    const Vertex& node = graph_.dag()[added_];
    if (IsKnown(added_)) continue;
    if (node.type == Vertex::Type::kFiles && graph_.inputs()[added_].use != Input::Use::kEach) {
      Add(added_, graph_.inputs()[added_].pattern);
      for (const std::string& pattern : graph_.inputs().BehindLinks(added_)) Add(added_, pattern);
    }
    if (node.type != Vertex::Type::kValues) continue;
    const Stage& stage = graph_.pipeline().stages[node.stage];
    for (const std::string& word : stage.ties.Inputs()) {
      if (InBraces(word).empty()) continue;  // It has a node of its own.
      Words parts = StageGlob(stage, word).parts();
      parts.erase(std::ranges::find(parts, "**"), parts.end());
      Add(added_, parts.empty() ? "./" : absl::StrJoin(parts, "/"));
    }
  }
}

void FutureReaders::Add(NodeId node, const std::string& pattern) {
  const std::string_view end = HasWildcard(pattern) ? LiteralEnd(pattern) : "";
  readers_[LiteralStart(pattern)][absl::StrJoin(PartsOfPath(end), "/")].push_front({node, pattern});
}

// A pattern may also match a folder above the path, so its end may stand before any slash.
NodeId FutureReaders::FindByName(const std::string& path, uint32_t stage) {
  const std::string with_slash = path + "/";
  const std::string_view whole = with_slash;
  for (size_t size = 0; size <= whole.size(); ++size) {
    const auto by_end = readers_.find(whole.substr(0, size));
    if (by_end == readers_.end()) continue;
    for (size_t end = 0; (end = whole.find('/', end + 1)) != whole.npos;) {
      for (size_t begin = 0; begin <= end; ++begin) {
        const auto readers = by_end->second.find(whole.substr(begin, end - begin));
        const NodeId found =
            readers == by_end->second.end() ? kNoNode : FindAmong(readers->second, path, stage);
        if (found != kNoNode) return found;
      }
    }
  }
  return kNoNode;
}

NodeId FutureReaders::FindAmong(std::list<Reader>& readers, const std::string& path,
                                uint32_t stage) const {
  int comparisons = 0;
  for (auto next = readers.begin(); next != readers.end();) {
    if (IsKnown(next->node)) {
      next = readers.erase(next);
      continue;
    }
    const bool sees = graph_.pipeline().is_plain() || graph_.dag()[next->node].stage > stage;
    if (++comparisons > kComparisonsMax || (sees && MayMatch(next->pattern, path)))
      return next->node;
    ++next;
  }
  return kNoNode;
}

bool FutureReaders::IsKnown(NodeId node) const {
  const Vertex& vertex = graph_.dag()[node];
  return vertex.has_succeeded() &&
         (vertex.type != Vertex::Type::kFiles || graph_.inputs()[node].fault.ok());
}

}  // namespace fanmill::pipeline
