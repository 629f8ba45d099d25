// ResultSpool: sends results to the sink, and keeps them until they are not needed any more. It
// decides when to pack them, what to send again, and when to replace the socket to the sink.
#ifndef FANMILL_WORKER_RESULT_SPOOL_H_
#define FANMILL_WORKER_RESULT_SPOOL_H_

#include <cstdint>
#include <deque>
#include <string>

#include "lib/core/random.h"
#include "worker/held_chunks.h"
#include "worker/output_transfer.h"
#include "worker/result_flow.h"
#include "worker/session_context.h"
#include "worker/slot_account.h"

namespace fanmill::worker {

class ResultSpool {
 public:
  ResultSpool(SessionContext context, HeldChunks& held, SlotAccounts& accounts)
      : context_(context), held_(held), accounts_(accounts) {}

  // Connects to the sink of the cluster's state. Returns false if that sink is not new.
  bool KnowSink(Instant now, Outbox& outbox);
  bool has_sink() const { return !sink_endpoint_.empty(); }
  // Replaces the results socket. REQUIRES: has_sink
  void Reconnect(Outbox& outbox);

  // Sends the pending results of a finished chunk at once, and those of other chunks soon.
  void Send(Instant now, HeldChunk& chunk, Outbox& outbox);
  void FlushDueChunks(Instant now, Outbox& outbox);
  void Resend(Instant now, HeldChunk& chunk, const pb::Ranges& ended, Outbox& outbox);
  // Deletes the results of a forsaken chunk, and the chunk itself unless a slot has tasks of it.
  void Discard(HeldChunk& chunk, Outbox& outbox);
  void OnOutputRead(Instant now, const OutputRead& read, Outbox& outbox);

  // Sends what may go now. Returns true if the ventilator needs a report at once.
  bool Settle(Instant now, Duration lease, Outbox& outbox);

  // As HeldChunks::Describe.
  uint64_t DescribeChunks(bool with_tasks,
                          google::protobuf::RepeatedPtrField<pb::HeldChunk>* held) const;
  uint64_t SpoolRoom() const;
  ResultFlow& flow() { return flow_; }
  // The results of these batches take no room, so that other owners' tasks can run. R231
  RangeSet& yielding() { return yielding_; }
  Instant NextDeadline() const;
  void set_unix_offset(Duration offset) { unix_offset_ = offset; }

 private:
  struct FlushDue {
    Instant due;
    uint64_t chunk;
  };

  void Flush(Instant now, HeldChunk& chunk, Outbox& outbox);
  void SendPacket(Instant now, const HeldChunk& chunk, const ResultPacket& packet, Outbox& outbox);
  bool IsSending(uint64_t chunk) const;
  // Returns the batches that have filled the spool while they wait for the link. R251
  RangeSet Overflowing() const;
  bool IsFull() const { return held_.spool_bytes() >= context_.options.spool_bytes; }
  void DropResults(HeldChunk& chunk, Outbox& outbox);
  void EraseIfOver(HeldChunk& chunk, Outbox& outbox);

  const SessionContext context_;
  HeldChunks& held_;
  SlotAccounts& accounts_;
  OutputTransfer transfer_;
  ResultFlow flow_{context_, transfer_, Random(context_.options.incarnation).Next()};
  std::deque<FlushDue> flush_due_;  // in the order of their time
  Duration unix_offset_{0};         // as the executor last reported it
  uint64_t sink_epoch_ = 0;
  std::string sink_endpoint_;
  RangeSet yielding_;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_RESULT_SPOOL_H_
