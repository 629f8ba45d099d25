// CpuWatch finds the CPUs to which a worker may pin tasks, and notices when its affinity mask
// changes. It reads nothing before the first batch with --pin. R243
#ifndef FANMILL_WORKER_PROCESS_CPU_WATCH_H_
#define FANMILL_WORKER_PROCESS_CPU_WATCH_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/local.h"
#include "lib/core/wrapped_node.h"

namespace fanmill {

// One of several equal parts of an affinity mask.
struct CpuPart {
  uint32_t number = 1;  // from 1
  uint32_t parts = 1;
};

std::optional<CpuPart> ParseCpuPart(const std::string& text);  // "2/4"

// Returns the CPUs of the mask, sorted by node and core, and marks a run of at least one as the
// part. If `system` lacks the files, each CPU is a core of node 0.
std::vector<LogicalCpu> ReadCpus(const std::vector<uint32_t>& mask, CpuPart part,
                                 const std::string& system = "/sys/devices/system");

class CpuWatch final : public WrappedNode {
 public:
  struct Options {
    uint32_t slots = 1;
    CpuPart part = {};
    // It runs before the node gets the message that may start a pinned task.
    std::function<void(std::vector<LogicalCpu>)> on_cpus;
    // It runs at most once, if the slots outnumber the CPUs of the part.
    std::function<void(const std::string&)> on_notice;
    std::string slots_option;  // The notice names it.
  };

  CpuWatch(Node& node, Options options) : WrappedNode(node), options_(std::move(options)) {}

  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;

 private:
  void CheckMask();

  const Options options_;
  std::vector<uint32_t> mask_;  // empty until a batch pins its tasks
  bool has_warned_ = false;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PROCESS_CPU_WATCH_H_
