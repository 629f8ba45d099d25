// Ledger: the sink. It writes down what became of every task, says so only when that is durable,
// and answers from what is written: acks and facts to the ventilator, summaries to the controller,
// results to whoever reads. This class is the table of contents: it routes.
//
//   results ---> Commit (journal) ---durable---> BatchFold ---> Acks ---> ventilator
//   facts   ---> records through the same Commit; AnswerFacts once they are durable
//   reads   ---> Reads (rows again from the journal, judged by the fold)
//   files   ---> Store (rows through the same Commit)
//
//   recovering --checkpoint, pages--> serving --stage 3 of a cluster wish--> leaving --> done
#ifndef FANMILL_SINK_LEDGER_H_
#define FANMILL_SINK_LEDGER_H_

#include <cstdint>
#include <deque>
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
#include "sink/batches.h"
#include "sink/checkpoint_pace.h"
#include "sink/commit.h"
#include "sink/facts.h"
#include "sink/reads.h"
#include "sink/room.h"
#include "sink/store.h"
#include "sink/sweep.h"

namespace fanmill {

struct LedgerOptions : RoomOptions {
  uint64_t epoch = 0;
  uint64_t directory = 0;
  uint64_t seed = 0;
  std::string version;
  std::string host;
  std::string name;
  uint64_t pid = 0;
  pb::Durability durability = pb::DURABILITY_UNKNOWN;  // of the journal
  std::string controller;                              // numeric endpoint of its control ROUTER
  pb::Endpoints endpoints;                             // results and facts, as others reach them

  uint64_t batches_max = 100'000;      // known at all; then the oldest ends are let go
  uint64_t keep_batches = UINT64_MAX;  // whose results stay once they ended. R109
  uint64_t details_bytes = 32 << 20;   // for the details of ended batches. R142
  uint64_t askers_max = 64;            // whose facts wait for the disk
  // R105: whether its journal recovers, so that what is let go of has to be remembered there; and
  // how many rows are let go of at once.
  bool journal_lasts = true;
  uint64_t release_rows = 64;
  bool has_store = true;  // A start reads the store's index.
  Duration hello_every = Millis(500);
  Duration lease = Seconds(5);
  Duration leave_wait = Seconds(1);
  FactsLimits facts;
  ReadLimits reads;
  CheckpointLimits checkpoints;
};

// An upload that has waited so long for space is reported. R188
inline constexpr uint64_t kUploadWaitsAfterUs = 300'000;
// The controller keeps as many reports of ended batches.
inline constexpr size_t kDroppedToldMax = 1000;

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

  // Outputs have not fitted together, so the sink takes only the parts of this attempt. R188
  struct OutputTurn {
    uint32_t batch = 0;
    uint64_t chunk = 0;
    uint64_t task = 0;
    Instant until{};
    bool Has(const pb::OutputPart& part) const {
      return part.chunk() == chunk && part.task() == task;
    }
  };

  // What happened, by name; a rule of PROTOCOL.md that fired goes by its number.
  void Count(const char* what, uint64_t times = 1) { counters_[what] += times; }

  // ledger.cc: who speaks, and what that is about
  void OnWire(Instant now, PeerId from, const Wire& wire, Outbox& outbox);
  void OnControl(Instant now, const pb::Envelope& envelope, Outbox& outbox);
  void OnState(Instant now, Outbox& outbox);
  void OnFacts(Instant now, PeerId from, const pb::Envelope& envelope, Outbox& outbox);
  void OnSummary(Instant now, PeerId from, const pb::SummaryRequest& request, Outbox& outbox);
  void OnProbe(Instant now, const pb::ProbeEcho& echo, Outbox& outbox);
  void OnUndeliverable(Instant now, const Undeliverable& undeliverable, Outbox& outbox);
  void AnswerAsker(Instant now, uint64_t connection, const pb::FactsRequest& request,
                   Outbox& outbox) const;
  void AnswerAskers(Instant now, Outbox& outbox);
  void OnRows(Instant now, const JournalRows& rows, Outbox& outbox);
  void OnStore(Instant now, PeerId from, const pb::StoreRequest& request, Outbox& outbox);
  Reads::Scene SceneNow(Instant now, Outbox& outbox);
  Store::Scene StoreScene(Instant now, Outbox& outbox) { return {now, member_.identity(), outbox}; }

  // known.cc: which batches there are, and which are over
  Batch* BatchFor(uint32_t number, Instant now, Outbox& outbox);
  void MakePlace(Instant now, Outbox& outbox);
  uint32_t LastOpened() const;
  bool IsGone(const Batch& batch) const;
  void CloseIfGone(Batch& batch, Instant now, Outbox& outbox);
  void CloseGone(Instant now, Outbox& outbox);
  void JudgeBegun(Instant now, Outbox& outbox);

  // details.cc: the details of batches
  void OnDetails(Instant now, PeerId from, const pb::ReadRequest& request, Outbox& outbox);
  void LimitDetails(const Batch& ended);

  // deletions.cc: how room is made
  bool HasRoomFor(uint64_t bytes, Instant now, Outbox& outbox);
  // Sets the reply's `no_room` and `shortage` unless the upload fits.
  void MakeRoomForUpload(uint32_t number, const pb::Unsent& unsent, pb::StoreReply& reply,
                         Instant now, Outbox& outbox);
  void MakeRoomFor(const pb::FactsRequest& request, Instant now, Outbox& outbox);
  void MakeRoom(uint64_t wanted, Instant now, Outbox& outbox);
  void Evict(HeldPieces::Need need, absl::FunctionRef<bool(uint64_t)> is_enough, Instant now,
             Outbox& outbox);
  bool DropEnded(uint64_t wanted, bool only_read_successes, Instant now, Outbox& outbox);
  absl::btree_set<uint32_t> BeingRead(Instant now, Outbox& outbox);
  bool TakesPart(const Wire& wire, const Batch& batch, Instant now, Outbox& outbox);
  void GiveTurn(const pb::Envelope& refused, Instant now, Outbox& outbox);
  void DiscardParts(Batch& batch, uint64_t task, uint64_t chunk, uint32_t stream);
  void DeleteDiscarded(Instant now, Outbox& outbox);
  void OnSwept(Instant now, const JournalRows& rows, Outbox& outbox);
  void Release(SpentRows spent, Instant now, Outbox& outbox);
  void Drop(uint32_t number, const std::string& why, Instant now, Outbox& outbox);
  void Forget(uint32_t number, Instant now, Outbox& outbox);
  void KeepNewest(Instant now, Outbox& outbox);
  void OnPrune(Instant now, PeerId from, const pb::PruneRequest& request, Outbox& outbox);
  pb::Ranges Dropped() const;
  void LetGo(Instant now, Outbox& outbox);
  void ForgetReleased(uint64_t row, Outbox& outbox);

  // rows.cc: what is written, and what is done when it is durable
  void OnResults(Instant now, const Wire& wire, Outbox& outbox);
  Wire WithoutHugeOutputs(const Wire& wire, Batch& batch, Instant now, Outbox& outbox);
  void OnPart(Instant now, const Wire& wire, Outbox& outbox);
  bool Admits(const pb::Envelope& envelope, Instant now, Outbox& outbox);
  void Open(uint32_t number, Instant now, Outbox& outbox);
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
  void SaveWhenDue(Instant now, Outbox& outbox);
  std::vector<std::string> Save(Instant now) const;
  pb::FoldCheckpoint SavedEnd(const Batch& batch, Instant now) const;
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
  Commit commit_;
  Acks acks_;
  Reads reads_;
  Store store_{batches_, commit_};
  Sweep sweep_{batches_, reads_};
  OutputTurn turn_;
  std::vector<SpentRows> discarded_;
  CheckpointPace pace_;
  uint64_t loaded_bytes_ = 0;                // of the checkpoint that is read
  bool refused_checkpoint_ = false;          // and it cannot be
  absl::btree_set<uint64_t> damaged_;        // rows that are known to be, and count for nothing
  bool begins_again_ = false;                // R111
  uint64_t ventilator_epoch_ = 0;            // the newest seen
  uint64_t ventilator_epoch_row_ = 0;        // the row that makes it durable
  Instant readers_return_by_{};              // after a restart: until then, no results are deleted
  Instant upload_waits_until_{};             // the latest of all batches
  absl::btree_set<uint32_t> listed_;         // batches in the controller's state
  std::deque<uint32_t> ended_;               // batches that may be forgotten, oldest end first
  std::deque<uint32_t> forgotten_;           // R68; only their ends are known, oldest first
  absl::btree_map<uint64_t, Asker> askers_;  // by connection
  absl::btree_set<uint32_t> touched_;        // batches that rows were just applied to
  absl::btree_set<uint32_t> begun_;          // batches that have begun, until they are closed
  uint64_t new_details_bytes_ = 0;           // that LimitDetails has not counted yet
  bool told_of_no_place_ = false;
  Instant leave_by_ = kNever;
  bool done_ = false;
  std::vector<std::string> notices_;
  SinkRoom room_{options_, batches_, commit_, store_.held(), notices_};
};

}  // namespace fanmill

#endif  // FANMILL_SINK_LEDGER_H_
