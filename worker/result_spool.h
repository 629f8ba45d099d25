// ResultSpool: sends results to the sink, and keeps them until they are not needed any more. It
// decides when to pack them, what to send again, and when to replace a socket to the sink.
#ifndef FANMILL_WORKER_RESULT_SPOOL_H_
#define FANMILL_WORKER_RESULT_SPOOL_H_

#include <cstdint>
#include <deque>
#include <string>

#include "worker/held_chunks.h"
#include "worker/output_transfer.h"
#include "worker/session_context.h"
#include "worker/slot_account.h"

namespace fanmill::worker {

class ResultSpool {
 public:
  ResultSpool(SessionContext context, HeldChunks& held, const SlotAccounts& accounts)
      : context_(context), held_(held), accounts_(accounts) {}

  // Connects to the sink of the cluster's state. Returns false if that sink is not new.
  bool KnowSink(Outbox& outbox);
  bool has_sink() const { return !sink_endpoint_.empty(); }
  // Replaces the socket for small results. REQUIRES: has_sink
  void Reconnect(Outbox& outbox);

  // Sends the pending results of a finished chunk at once, and those of other chunks soon.
  void Send(Instant now, HeldChunk& chunk, Outbox& outbox);
  void FlushDueChunks(Instant now, Outbox& outbox);
  void Resend(Instant now, HeldChunk& chunk, bool* socket_is_new, Outbox& outbox);
  // Deletes the results of a forsaken chunk, and the chunk itself unless a slot has tasks of it.
  void Discard(HeldChunk& chunk, Outbox& outbox);
  void OnOutputRead(const OutputRead& read, Outbox& outbox);
  // The socket for large outputs has refused a message.
  void OnBulkFull(Instant now, Outbox& outbox);

  uint64_t SpoolRoom() const;
  // The results of these batches take no room, so that other owners' tasks can run. R231
  RangeSet& yielding() { return yielding_; }
  Instant NextDeadline() const;
  OutputTransfer& transfer() { return transfer_; }
  void set_unix_offset(Duration offset) { unix_offset_ = offset; }

 private:
  struct FlushDue {
    Instant due;
    uint64_t chunk;
  };

  void Flush(HeldChunk& chunk, Outbox& outbox);
  void ConnectBulk(Outbox& outbox);
  void DoubtBulk(Instant now, Outbox& outbox);
  void DropResults(HeldChunk& chunk, Outbox& outbox);
  void EraseIfOver(HeldChunk& chunk, Outbox& outbox);

  const SessionContext context_;
  HeldChunks& held_;
  const SlotAccounts& accounts_;
  OutputTransfer transfer_{context_.options.retry_after};
  bool uses_bulk_ = false;          // true from the first large output on
  uint64_t parts_at_full_ = 0;      // transfer_.parts_sent() at the last OnBulkFull
  Instant bulk_dead_at_ = kNever;   // unless the socket shows progress before
  int bulk_replacements_ = 0;       // with this sink
  std::deque<FlushDue> flush_due_;  // in the order of their time
  Duration unix_offset_{0};         // as the executor last reported it
  uint64_t sink_epoch_ = 0;
  std::string sink_endpoint_;
  RangeSet yielding_;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_RESULT_SPOOL_H_
