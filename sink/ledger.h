// Ledger: the sink. It writes down what became of every task, says so only when that is durable,
// and answers from what is written: acks and facts to the ventilator, summaries to the controller,
// results to whoever reads. This class is the table of contents: it routes.
//
//   results ---> Commit (journal) ---durable---> BatchFold ---> Acks ---> ventilator
//   facts   ---> records through the same Commit; AnswerFacts once they are durable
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

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "lib/core/member.h"
#include "lib/core/node.h"
#include "sink/ack_link.h"
#include "sink/acks.h"
#include "sink/admission.h"
#include "sink/batches.h"
#include "sink/checkpoint_pace.h"
#include "sink/commit.h"
#include "sink/deletions.h"
#include "sink/early_results.h"
#include "sink/facts.h"
#include "sink/options.h"
#include "sink/owners.h"
#include "sink/reads.h"
#include "sink/room.h"
#include "sink/sources.h"
#include "sink/store.h"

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

 private:
  enum class Phase { kRecovering, kServing, kLeaving };
  struct Asker {
    uint64_t sequence;  // its answer waits until this is durable
    pb::FactsRequest request;
  };

  // What happened, by name; a rule of PROTOCOL.md that fired goes by its number.
  void Count(const char* what, uint64_t times = 1) { counters_[what] += times; }

  // ledger.cc: who speaks, and what that is about
  void OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnOtherStamp(PeerId from, const pb::Envelope& envelope, Outbox& outbox);
  void RefuseIfCurrent(PeerId from, const pb::Envelope& envelope, Outbox& outbox);
  void OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void OnState(Instant now, Outbox& outbox);
  void OnFacts(Instant now, PeerId from, const pb::Envelope& envelope, Outbox& outbox);
  void OnSummary(Instant now, PeerId from, const pb::SummaryRequest& request, Outbox& outbox);
  void OnProbe(Instant now, const pb::ProbeEcho& echo, Outbox& outbox);
  void OnUndeliverable(Instant now, const Undeliverable& undeliverable, Outbox& outbox);
  void AnswerAsker(Instant now, uint64_t connection, const pb::FactsRequest& request,
                   Outbox& outbox);
  void AnswerAskers(Instant now, Outbox& outbox);
  void OnRows(Instant now, const JournalRows& rows, Outbox& outbox);
  void OnStore(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnSource(Instant now, PeerId from, const pb::Envelope& envelope, Outbox& outbox);
  LedgerScene SceneNow(Instant now, Outbox& outbox);

  // known.cc: which batches there are, and which are over
  Batch* BatchFor(uint32_t number, Instant now, Outbox& outbox);
  uint32_t LastOpened() const;
  bool IsGone(const Batch& batch) const;
  void CloseIfGone(Batch& batch, Instant now, Outbox& outbox);
  void CloseGone(Instant now, Outbox& outbox);
  void JudgeBegun(Instant now, Outbox& outbox);

  // details.cc: the details of batches
  void OnDetails(Instant now, PeerId from, const pb::ReadRequest& request, Outbox& outbox);
  void LimitDetails(const Batch& ended);

  // rows.cc: what is written, and what is done when it is durable
  void OnFromWorker(Instant now, const Wire& wire, Outbox& outbox);
  void OnResults(Instant now, const Wire& wire, Outbox& outbox);
  void OnPart(Instant now, const Wire& wire, Outbox& outbox);
  bool Admits(const pb::Envelope& envelope, Instant now, Outbox& outbox);
  void Open(uint32_t number, uint64_t stamp, const std::string& owner, Instant now, Outbox& outbox);
  void WriteFacts(const pb::BatchFacts& facts, Instant now, Outbox& outbox);
  void Finalise(Batch& batch, const pb::AttemptFailure& failure, Instant now, Outbox& outbox);
  void Close(Batch& batch, bool cancelled, uint64_t tasks, Instant now, Outbox& outbox);
  void OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox);
  void OnDurable(Instant now, uint64_t through, Outbox& outbox);
  void Apply(const LedgerRow& row, Instant now);
  void Begin(Batch& batch);
  void ApplyPart(Batch& batch, const LedgerRow& row);
  void ApplyResults(Batch& batch, const LedgerRow& row, Instant now);
  void ApplyRecord(Batch& batch, const LedgerRow& row, Instant now);
  void ApplyReleased(const LedgerRow& row);
  void CloseComplete(Instant now, Outbox& outbox);
  void CloseIfComplete(Batch& batch, Instant now, Outbox& outbox);

  // checkpoints.cc: how much of that a restart need not read
  void SaveWhenDue(Instant now, Outbox& outbox, uint64_t must_cover = 0);
  std::vector<std::string> Save(Instant now) const;
  void OnCheckpoint(Instant now, const JournalCheckpoint& piece);
  bool Load(Instant now, const pb::LedgerCheckpoint& saved);
  Batch* LoadFold(Instant now, const pb::FoldCheckpoint& saved);
  void LoadForgotten(const LedgerRow& row, Instant now, Outbox& outbox);
  void RefuseCheckpoint(uint64_t through);
  bool BeginsAgainFor(const JournalRows& rows, Outbox& outbox);

  LedgerOptions options_;
  std::map<std::string, uint64_t> counters_;
  Member member_;
  AckLink ack_link_;
  Phase phase_ = Phase::kRecovering;
  Batches batches_;
  MissingOwners owners_{batches_};
  Commit commit_;
  EarlyResults early_;
  Acks acks_;
  Reads reads_;
  Store store_{batches_, commit_};
  Sources sources_{options_.endpoints.facts()};
  CheckpointPace pace_;
  uint64_t saved_through_ = 0;               // by the last checkpoint since the start
  uint64_t loaded_bytes_ = 0;                // of the checkpoint that is read
  bool refused_checkpoint_ = false;          // and it cannot be
  absl::btree_set<uint64_t> damaged_;        // rows that are known to be, and count for nothing
  bool begins_again_ = false;                // R111
  uint64_t ventilator_epoch_ = 0;            // the newest seen
  uint64_t ventilator_epoch_row_ = 0;        // the row that makes it durable
  absl::btree_set<uint32_t> listed_;         // batches in the controller's state
  absl::btree_map<uint64_t, Asker> askers_;  // by connection
  absl::btree_set<uint32_t> touched_;        // batches that rows were just applied to
  absl::btree_set<uint32_t> begun_;          // batches that have begun, until they are closed
  uint64_t new_details_bytes_ = 0;           // that LimitDetails has not counted yet
  bool told_of_no_place_ = false;
  Instant leave_by_ = kNever;
  bool done_ = false;
  std::vector<std::string> notices_;
  SinkRoom room_{options_, batches_, commit_, store_.held(), notices_};
  Deletions deletions_{options_, member_, batches_, commit_, reads_, store_, room_, notices_};
  Admission admission_{options_, commit_, store_, room_, deletions_};
};

}  // namespace fanmill

#endif  // FANMILL_SINK_LEDGER_H_
