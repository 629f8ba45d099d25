// KnownBatches: the batches that a client has opened or asked about. It keeps the client from
// taking a later batch with the same number for one of them. Connections in any threads may share
// it, and also learn the servers' ports from each other. R215
#ifndef FANMILL_LIB_CLIENT_KNOWN_BATCHES_H_
#define FANMILL_LIB_CLIENT_KNOWN_BATCHES_H_

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "lib/core/peer.h"
#include "lib/core/range_set.h"
#include "lib/core/stamp.h"
#include "lib/os/clock.h"

namespace fanmill::client {

class KnownBatches {
 public:
  // Returns false if the number has another stamp here. The earlier batch is then lost.
  bool Learn(uint32_t batch, uint64_t stamp);
  uint64_t StampOf(uint32_t batch) const;

  // Adds the stamps to a request. Returns false if its batch is lost.
  bool OnRequest(pb::Envelope& request) const;
  // Returns false if the reply shows that its batch is lost. The caller then drops the reply.
  bool OnReply(const pb::Envelope& reply);

  struct Seal {
    uint64_t tasks = 0;   // at most
    bool is_own = false;  // This client has sent it.
    Instant known_since = Now();
  };
  void LearnSeal(uint32_t batch, Seal seal);
  std::optional<Seal> SealOf(uint32_t batch) const;
  void MarkLost(uint32_t batch);
  bool IsLost(uint32_t batch) const;
  // Forgets all batches, for a viewer of whatever batch has a number now.
  void Clear();

  void LearnPort(const std::string& controller, Channel channel, const std::string& port);
  // Returns "" if it is unknown. The server may have moved since then.
  std::string PortOf(const std::string& controller, Channel channel) const;

 private:
  mutable std::mutex mutex_;
  BatchStamps stamps_;
  std::map<uint32_t, Seal> sealed_;
  RangeSet lost_;
  std::map<std::pair<std::string, Channel>, std::string> ports_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_KNOWN_BATCHES_H_
