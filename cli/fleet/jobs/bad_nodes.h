// BadNodes: the nodes that new jobs of one shape should avoid. Pure.
//
// A node is suspect from a failure until any job passes, because the whole site may have had a
// fault. It is bad for some hours if it fails again after that.
#ifndef FANMILL_CLI_FLEET_JOBS_BAD_NODES_H_
#define FANMILL_CLI_FLEET_JOBS_BAD_NODES_H_

#include <algorithm>
#include <cstddef>
#include <string>
#include <vector>

#include "cli/fleet/jobs/script_answer.h"
#include "lib/core/instant.h"

namespace fanmill::fleet {

class BadNodes {
 public:
  void OnFailed(Instant now, const std::string& name) {
    if (!IsJobId(name)) return;  // Scripts put the name into their commands.
    std::erase_if(nodes_, [now](const Node& node) { return now >= node.forgotten; });
    const auto found = std::ranges::find(nodes_, name, &Node::name);
    if (found != nodes_.end()) {
      *found = {name, now + kMemory, found->state == kSuspect ? kSuspect : kBad};
      return;
    }
    if (nodes_.size() == kNodesMax) nodes_.erase(nodes_.begin());
    nodes_.push_back({name, now + kMemory, kSuspect});
  }

  void OnPassed(const std::string& name) {
    std::erase_if(nodes_, [&name](const Node& node) { return node.name == name; });
    for (Node& node : nodes_) {
      if (node.state == kSuspect) node.state = kExcused;
    }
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

  enum State { kSuspect, kExcused, kBad };
  struct Node {
    std::string name;
    Instant forgotten;
    State state;
  };

  std::vector<Node> nodes_;
};

}  // namespace fanmill::fleet

#endif  // FANMILL_CLI_FLEET_JOBS_BAD_NODES_H_
