// Ledger: the sink. It writes down what became of every task, says so only when that is durable,
// and answers from what is written: acks and facts to the ventilator, summaries to the controller,
// results to whoever reads. This class is the table of contents: it routes.
//
//   results ---> Commit (journal) ---durable---> BatchFold ---> Acks ---> ventilator
//   facts   ---> records through the same Commit; FactsReplies once they are durable
//   reads   ---> Reads (rows again from the journal, judged by the fold)
//   files   ---> Store (rows through the same Commit), Sources (peers that have them)
//   space   ---> Admission (what comes in), Deletions (what goes), SinkRoom (the counts)
//
//   recovering --checkpoint, pages--> serving --stage 3 of a cluster wish--> leaving --> done
#ifndef FANMILL_SINK_LEDGER_H_
#define FANMILL_SINK_LEDGER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "lib/core/flow/conversations.h"
#include "lib/core/member.h"
#include "lib/core/node.h"
#include "sink/ack_link.h"
#include "sink/acks.h"
#include "sink/admission.h"
#include "sink/batches.h"
#include "sink/begun_batches.h"
#include "sink/checkpoints.h"
#include "sink/commit.h"
#include "sink/deletions.h"
#include "sink/details.h"
#include "sink/early_results.h"
#include "sink/facts_replies.h"
#include "sink/options.h"
#include "sink/owners.h"
#include "sink/reads.h"
#include "sink/room.h"
#include "sink/sources.h"
#include "sink/store.h"
#include "sink/ventilator_epoch.h"

namespace fanmill {

class Ledger final : public Node {
 public:
  explicit Ledger(LedgerOptions options);

  void Start(Instant now, Outbox& outbox) override;
  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override;
  void Tick(Instant now, Outbox& outbox) override;
  Instant NextDeadline() const override;
  bool Done() const override { return done_; }
  int ExitCode() const override {
    if (begins_again_) return kBeginAgain;
    return member_.refused().empty() && !refused_checkpoint_ ? 0 : 5;
  }
  void CheckInvariants() const override;
  const std::map<std::string, uint64_t>& Counters() const override { return counters_; }
  std::vector<std::string> TakeNotices() override { return std::exchange(notices_, {}); }
  // Returns the bytes of unfinished results, and of rows that wait for the disk.
  uint64_t held_bytes() const { return result_flows_.bytes() + commit_.held_bytes(); }

 private:
  enum class Phase { kRecovering, kServing, kLeaving };

  // What happened, by name; a rule of PROTOCOL.md that fired goes by its number.
  void Count(const char* what, uint64_t times = 1) { counters_[what] += times; }

  // ledger.cc: who speaks, and what that is about
  void OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnWhole(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnResultSlice(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void OnState(Instant now, Outbox& outbox);
  void OnFacts(Instant now, PeerId from, const pb::Envelope& envelope, Outbox& outbox);
  void OnProbe(Instant now, const pb::ProbeEcho& echo, Outbox& outbox);
  void OnUndeliverable(Instant now, const Undeliverable& undeliverable, Outbox& outbox);
  void OnRows(Instant now, const JournalRows& rows, Outbox& outbox);
  void OnStore(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnSource(Instant now, PeerId from, const pb::Envelope& envelope, Outbox& outbox);
  LedgerScene SceneNow(Instant now, Outbox& outbox);

  // known.cc: which batches there are, and which are over
  Batch* BatchFor(uint32_t number, Instant now, Outbox& outbox);
  uint32_t LastOpened() const;
  void CloseGone(Instant now, Outbox& outbox);

  // rows.cc: what is written, and what is done when it is durable
  void OnFromWorker(Instant now, const Wire& wire, Outbox& outbox);
  void OnResults(Instant now, const Wire& wire, Outbox& outbox);
  void OnPart(Instant now, const Wire& wire, Outbox& outbox);
  void Open(uint32_t number, uint64_t stamp, const std::string& owner, Instant now, Outbox& outbox);
  void WriteFacts(const pb::BatchFacts& facts, Instant now, Outbox& outbox);
  void Finalise(Batch& batch, const pb::AttemptFailure& failure, Instant now, Outbox& outbox);
  enum class Ending { kComplete, kCancelled, kHalted };
  void Close(Batch& batch, Ending ending, uint64_t tasks, Instant now, Outbox& outbox);
  void NoteReads(Instant now, Outbox& outbox);
  void OnDurable(Instant now, uint64_t through, Outbox& outbox);
  void Apply(const LedgerRow& row, Instant now);
  void ApplyPart(Batch& batch, const LedgerRow& row);
  void ApplyResults(Batch& batch, const LedgerRow& row, Instant now);
  void ApplyRecord(Batch& batch, const LedgerRow& row, Instant now);
  void ApplyReleased(const LedgerRow& row);
  void ApplyRead(const LedgerRow& row);
  void CloseComplete(Instant now, Outbox& outbox);
  void CloseIfComplete(Batch& batch, Instant now, Outbox& outbox);

  // recovery.cc: the state after a restart
  void OnCheckpoint(Instant now, const JournalCheckpoint& piece);
  void OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox);
  Batch* LoadFold(Instant now, const pb::FoldCheckpoint& saved);
  void LoadForgotten(const LedgerRow& row, Instant now, Outbox& outbox);
  bool BeginsAgainFor(const JournalRows& rows, Outbox& outbox);

  LedgerOptions options_;
  std::map<std::string, uint64_t> counters_;
  Member member_;
  AckLink ack_link_;
  Phase phase_ = Phase::kRecovering;
  Batches batches_;
  MissingOwners owners_{batches_};
  BegunBatches begun_{member_, batches_};
  Commit commit_;
  VentilatorEpoch epoch_{member_, commit_};
  EarlyResults early_;
  Acks acks_;
  Inflows result_flows_{options_.inflows};
  Conversations conversations_{member_.identity(), options_.seed};
  Reads reads_;
  Store store_{batches_, commit_, options_.has_own_name};
  Sources sources_{options_.endpoints.facts()};
  bool refused_checkpoint_ = false;
  bool begins_again_ = false;          // R111
  absl::btree_set<uint32_t> touched_;  // batches that rows were just applied to
  bool told_of_no_place_ = false;
  Instant leave_by_ = kNever;
  bool done_ = false;
  std::vector<std::string> notices_;
  SinkRoom room_{options_, batches_, commit_, store_.held(), notices_};
  Deletions deletions_{options_, member_, batches_, commit_, reads_, store_, room_, notices_};
  Admission admission_{options_, commit_, store_, room_, deletions_};
  FactsReplies facts_replies_{options_, admission_};
  DetailsLimit details_{options_.details_bytes, batches_, deletions_};
  Checkpoints checkpoints_{options_.checkpoints, options_.clock, epoch_, deletions_};
};

}  // namespace fanmill

#endif  // FANMILL_SINK_LEDGER_H_
