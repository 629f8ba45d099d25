// OutputTransfer: reads large outputs part by part from the executor's spill, and turns them into
// messages. It reads one part at a time, whatever the size and the number of the outputs.
#ifndef FANMILL_WORKER_OUTPUT_TRANSFER_H_
#define FANMILL_WORKER_OUTPUT_TRANSFER_H_

#include <cstdint>
#include <list>
#include <optional>
#include <vector>

#include "absl/functional/function_ref.h"
#include "lib/core/local.h"
#include "lib/core/message.h"
#include "lib/core/wire.h"
#include "worker/result_packer.h"

namespace fanmill::worker {

class OutputTransfer {
 public:
  // The messages of one read: a part, the result behind the last part, or both.
  struct Part {
    uint64_t chunk;
    uint32_t batch;
    std::vector<Wire> messages = {};
    bool is_last = false;
  };
  struct Unread {
    uint64_t results = 0;
    uint64_t bytes = 0;
  };

  // REQUIRES: the packet has large outputs; their handles stay good until it is through or
  // forgotten.
  void Queue(uint64_t chunk, const ResultPacket& packet);
  bool Has(uint64_t chunk) const;
  void Forget(uint64_t chunk);
  Unread UnreadOf(uint32_t batch) const;

  // Asks for the next part of the oldest output whose batch is wanted, unless it has already asked.
  void Ask(absl::FunctionRef<bool(uint32_t batch)> is_wanted, Outbox& outbox);
  // Returns nullopt for a read that is no longer wanted. An output that could not be read to its
  // end is cut there, or the result would never count (R64).
  std::optional<Part> OnRead(const Identity& identity, const OutputRead& read);

 private:
  struct Place {
    size_t output = 0;  // index into the packet's large outputs
    uint64_t offset = 0;
    uint32_t part = 0;
  };
  struct Item {
    uint64_t chunk;
    uint32_t batch;
    ResultPacket packet;
    Place next;
  };
  static Wire PartOf(const Identity& identity, const Item& item, const OutputRead& read);
  static void EndOutput(Item& item);

  std::list<Item> queue_;  // bounded by the chunks held
  Item* asked_ = nullptr;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_OUTPUT_TRANSFER_H_
