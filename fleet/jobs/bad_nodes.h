// BadNodes: the nodes that new jobs of one shape should avoid. Pure.
//
// A node is suspect from a failure until any job passes, because the whole site may have had a
// fault. It is bad for some hours if it fails again after that, or loses new workers again and
// again.
#ifndef FANMILL_FLEET_JOBS_BAD_NODES_H_
#define FANMILL_FLEET_JOBS_BAD_NODES_H_

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "fleet/jobs/script_answer.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

class BadNodes {
 public:
  void OnFailed(Instant now, const std::string& name) {
    Node* const node = Note(now, name);
    if (node == nullptr) return;
    node->state = node->state == kUnknown || node->state == kSuspect ? kSuspect : kBad;
  }

  // A job has lost its worker early. Returns true if that has happened there before its submission.
  bool OnEarlyEnd(Instant now, const std::string& name, Instant submitted) {
    Node* const node = Note(now, name);
    if (node == nullptr) return false;
    const bool is_repeated = submitted >= node->first_early_end;
    node->first_early_end = std::min(node->first_early_end, now);
    if (is_repeated) node->state = kBad;
    return is_repeated;
  }

  void OnPassed(const std::string& name) {
    std::erase_if(nodes_, [&name](const Node& node) {
      return node.name == name && node.first_early_end == kNever;
    });
    for (Node& node : nodes_) {
      if (node.state == kSuspect) node.state = kExcused;
    }
  }

  void OnLasted(const std::string& name) {
    std::erase_if(nodes_, [&name](const Node& node) { return node.name == name; });
  }

  // Returns the bad nodes, and then the suspect ones.
  std::vector<std::string> ToAvoid(Instant now) const {
    std::vector<std::string> names;
    for (const State state : {kBad, kSuspect}) {
      for (const Node& node : nodes_) {
        if (node.state == state && now < node.forgotten) names.push_back(node.name);
      }
    }
    return names;
  }

 private:
  static constexpr size_t kNodesMax = 100;
  static constexpr Duration kMemory = 6 * Seconds(3600);

  enum State { kUnknown, kSuspect, kExcused, kBad };
  struct Node {
    std::string name;
    Instant forgotten = {};
    State state = kUnknown;
    Instant first_early_end = kNever;
  };

  // Returns null for a name that scripts could not put into their commands.
  Node* Note(Instant now, const std::string& name) {
    if (!IsJobId(name)) return nullptr;
    std::erase_if(nodes_, [now](const Node& node) { return now >= node.forgotten; });
    auto found = std::ranges::find(nodes_, name, &Node::name);
    if (found == nodes_.end()) {
      if (nodes_.size() == kNodesMax) nodes_.erase(nodes_.begin());
      found = nodes_.insert(nodes_.end(), Node{name});
    }
    found->forgotten = now + kMemory;
    return &*found;
  }

  std::vector<Node> nodes_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_JOBS_BAD_NODES_H_
