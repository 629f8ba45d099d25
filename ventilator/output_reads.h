// OutputReads: forwards a client's request for the output of a running task to the task's worker,
// and the worker's reply to the client. It stores no output. R157
#ifndef FANMILL_VENTILATOR_OUTPUT_READS_H_
#define FANMILL_VENTILATOR_OUTPUT_READS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>

#include "ventilator/lanes/lanes.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

// This many requests may wait for their workers. A client has one of them at most.
inline constexpr size_t kOutputReadsMax = 16;

class OutputReads {
 public:
  OutputReads(Mill& mill, const Lanes& lanes) : mill_(mill), lanes_(lanes) {}

  void OnRequest(Instant now, PeerId from, const pb::OutputRequest& request, Outbox& outbox);
  // A slice has arrived on the lease channel of this worker. Its reports wait behind it.
  void OnSlice(Instant now, uint64_t incarnation);
  void OnPeeked(uint64_t incarnation, const pb::OutputReply& peeked, Outbox& outbox);

 private:
  struct Read {
    PeerId client;
    uint64_t request;  // the client's number for it
    uint64_t worker;   // its incarnation
    Instant asked;
    Instant moves_until{};  // A part of its worker's output has arrived lately.
  };

  const Lane* LaneToAsk(const Lane* holder, const pb::OutputRequest& request);
  void Reply(PeerId client, uint64_t request, pb::OutputReply reply, Outbox& outbox) const;

  Mill& mill_;
  const Lanes& lanes_;
  std::map<uint64_t, Read> reads_;  // by the `request` of the peek
  // The token of the lane that got the last peek, by batch and task.
  std::map<std::pair<uint32_t, uint64_t>, uint64_t> last_lanes_;
  uint64_t peeks_ = 0;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_OUTPUT_READS_H_
