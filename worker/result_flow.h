// ResultFlow: the worker's flow to the sink. Batches take turns in it. It measures the link, and
// holds a batch back while further results of it would only wait. R250, R251
#ifndef FANMILL_WORKER_RESULT_FLOW_H_
#define FANMILL_WORKER_RESULT_FLOW_H_

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "lib/core/flow/outflow.h"
#include "lib/core/range_set.h"
#include "lib/files/slow_uploads.h"
#include "worker/output_transfer.h"
#include "worker/session_context.h"
#include "worker/slot_account.h"

namespace fanmill::worker {

class ResultFlow {
 public:
  ResultFlow(SessionContext context, const OutputTransfer& outputs, uint64_t id)
      : context_(context), outputs_(outputs), flow_(PeerId{Channel::kResults}, id) {}

  // Takes a packet. One with large outputs is only counted, and follows its parts through AddPart.
  void Add(Instant now, const ResultPacket& packet, bool is_repeated, Outbox& outbox);
  bool WantsPart(uint32_t batch) const;
  void AddPart(Instant now, OutputTransfer::Part part);
  // Adds the wait for a full link to the accounts. Returns false for a credit of another flow.
  bool OnCredit(Instant now, const pb::Credit& credit, SlotAccounts& accounts);
  // Files have their own connection, but they share the link.
  void SetUploads(SlowUploads uploads);
  // Returns the batches whose tasks have begun to wait for uploads in their slots, each once.
  RangeSet TakeBlocked() { return std::exchange(blocked_, {}); }
  // Sends as much as the window allows. Returns true if the ventilator needs a report at once.
  bool Settle(Instant now, bool is_spool_full, Outbox& outbox);
  // Returns true if it is time to replace the socket.
  bool TakeStall(Instant now, Duration lease);

  // No further tasks of these batches should come.
  const RangeSet& held_back() const { return held_back_; }
  void Describe(Instant now, pb::ResultFlow& report) const;
  Outflow& outflow() { return flow_; }
  const Outflow& outflow() const { return flow_; }

 private:
  // The sums cover the results since the backlog began.
  struct Backlog {
    uint64_t tasks = 0;
    uint64_t bytes = 0;
    Duration run{0};          // of the newest task
    bool is_limited = false;  // It has been held back.
  };

  uint64_t WaitingBytes(uint32_t batch) const;
  uint64_t AllowedBytes(const Backlog& backlog) const;
  bool IsTooLong(uint32_t batch, const Backlog& backlog, uint64_t waiting_bytes,
                 bool is_spool_full) const;
  std::optional<Duration> TakeLinkWait(Instant now, const pb::Credit& credit);
  void MeasureRate(Instant now);

  const SessionContext context_;
  const OutputTransfer& outputs_;
  Outflow flow_;
  std::map<uint32_t, Backlog> backlogs_;
  RangeSet held_back_;
  SlowUploads uploads_;
  std::map<uint32_t, uint64_t> upload_room_;  // of the batches that have used it up before
  RangeSet blocked_;
  bool has_upload_news_ = false;
  Instant moved_at_{};  // the last credit for bytes
  Duration queued_{0};  // For so long, all such credits have been late.
  Instant replaced_at_{};
  Instant measured_since_ = kNever;
  uint64_t confirmed_before_ = 0;
  uint64_t bytes_per_s_ = 0;
};

}  // namespace fanmill::worker

#endif  // FANMILL_WORKER_RESULT_FLOW_H_
