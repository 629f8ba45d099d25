// Inflows: the receiving ends of flows. It joins slices to messages, and answers with credits. If
// unfinished messages fill its memory, the flows take turns. R247, R248
#ifndef FANMILL_LIB_CORE_FLOW_INFLOWS_H_
#define FANMILL_LIB_CORE_FLOW_INFLOWS_H_

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/message.h"

namespace fanmill {

struct InflowLimits {
  uint64_t bytes = 64 << 20;  // of unfinished messages. Above it, only `turns` flows go on.
  size_t turns = 64;
  size_t flows = 65536;
};

class Inflows {
 public:
  struct Answer {
    PeerId to;
    uint64_t sender;  // its epoch or incarnation
    pb::Credit credit;
  };
  struct Arrival {
    std::vector<Answer> answers;
    std::optional<Frame> joined;  // the message that the slice has completed
    bool has_moved = false;       // The slice was new.
  };

  explicit Inflows(InflowLimits limits = {}) : limits_(limits) {}
  Inflows(const Inflows&) = delete;

  // `is_busy` makes the sender wait. REQUIRES: the wire holds a slice.
  Arrival OnSlice(Instant now, PeerId from, const Wire& wire, bool is_busy = false);
  // Forgets the flows that have been silent for long. It needs no deadline.
  void Tick(Instant now);

  uint64_t bytes() const { return bytes_; }

 private:
  using Key = std::pair<uint64_t, std::string>;  // the flow, and the name of its ticket
  struct Flow {
    Answer answer = {};
    Instant heard{};
    std::map<uint64_t, std::string> unfinished;  // by track
    std::list<Key>::iterator age;
    std::optional<std::list<Flow*>::iterator> place;  // in line_
  };

  Flow& Find(const Wire& wire);
  std::optional<Frame> Join(Flow& flow, const pb::Slice& slice);
  std::string TakeUnfinished(Flow& flow, uint64_t track);
  std::vector<Flow*> FlowsWithTurn(Instant now);
  bool MustWait(Instant now, const Flow& flow);
  void ForgetOldest();

  InflowLimits limits_;
  std::map<Key, Flow> flows_;
  std::list<Key> ages_;  // the longest silence first
  // Flows with unfinished messages stand here, in the order of their turns.
  std::list<Flow*> line_;
  uint64_t bytes_ = 0;
};

// Decodes the message that the slice has completed. Returns a BadFrame if the sender could not have
// sent it whole (R1, R226), and otherwise a Wire.
Message DecodeJoined(Channel channel, const Wire& slice, Frame joined);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_FLOW_INFLOWS_H_
