#include "cli/pipeline/graph/future_readers.h"

#include <string_view>

#include "absl/strings/str_join.h"

namespace fanmill::pipeline {
namespace {

// To compare each product with each of many globs would take quadratic time.
constexpr int kComparisonsMax = 64;

bool MayMatch(const std::string& pattern, const std::string& path) {
  const absl::StatusOr<PathPattern> parsed = PathPattern::Parse(pattern);
  return pattern == "./" || (parsed.ok() && parsed->Matches(path) != PathPattern::Match::kNo);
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
    for (const Words* words : {&stage.ties.sent, &stage.ties.watched}) {
      for (const std::string& word : *words) {
        if (InBraces(word).empty()) continue;  // It has a node of its own.
        Words parts = StageGlob(stage, word).parts();
        parts.erase(std::ranges::find(parts, "**"), parts.end());
        Add(added_, parts.empty() ? "./" : absl::StrJoin(parts, "/"));
      }
    }
  }
}

void FutureReaders::Add(NodeId node, const std::string& pattern) {
  readers_[LiteralStart(pattern)].push_front({node, pattern});
}

NodeId FutureReaders::FindByName(const std::string& path, uint32_t stage) {
  const std::string whole = path + "/";
  for (size_t size = 0; size <= whole.size(); ++size) {
    const auto entry = readers_.find(std::string_view(whole).substr(0, size));
    if (entry == readers_.end()) continue;
    std::list<Reader>& readers = entry->second;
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
  }
  return kNoNode;
}

bool FutureReaders::IsKnown(NodeId node) const {
  const Vertex& vertex = graph_.dag()[node];
  return vertex.has_succeeded() &&
         (vertex.type != Vertex::Type::kFiles || graph_.inputs()[node].fault.ok());
}

}  // namespace fanmill::pipeline
