// Intake: takes batches and their tasks from clients. What it acknowledges is durable in the
// manifest first. It is the only part of the dispatcher that writes the journal.
#ifndef FANMILL_VENTILATOR_INTAKE_INTAKE_H_
#define FANMILL_VENTILATOR_INTAKE_INTAKE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "proto/records.pb.h"
#include "ventilator/intake/secrets.h"
#include "ventilator/intake/stored_values.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class Intake {
 public:
  Intake(Mill& mill, StoredValues& stored, Secrets& secrets)
      : mill_(mill), stored_(stored), secrets_(secrets) {}

  // ---- clients --------------------------------------------------------------------------------
  void OnOpen(Instant now, PeerId from, const pb::OpenBatch& open, Outbox& outbox);
  void OnAppend(Instant now, PeerId from, const pb::AppendTasks& append, Outbox& outbox);
  void OnSeal(Instant now, PeerId from, const pb::Seal& seal, Outbox& outbox);
  // Whoever may still add to a batch is asked whether they are there. R112
  void Tick(Instant now, Outbox& outbox);
  Instant NextDeadline() const { return ask_at_; }
  void OnUndeliverable(const Undeliverable& failed);

  // ---- the journal ----------------------------------------------------------------------------
  // Returns false if the checkpoint cannot be read.
  bool OnCheckpoint(Instant now, const JournalCheckpoint& piece);
  void OnRecovered(Instant now, const JournalRecovered& page, Outbox& outbox);
  bool recovered() const { return recovered_; }
  void OnDurable(Instant now, const JournalDurable& durable, Outbox& outbox);
  void WriteStarted(const Batch& batch, Outbox& outbox);
  void WriteClosed(const pb::BatchClosed& closed, Outbox& outbox);
  // Writes a row that needs no reply. Returns its sequence, to be compared with durable().
  uint64_t WriteRow(pb::ManifestRecord record, Outbox& outbox);
  uint64_t durable() const { return durable_; }
  // Returns true if accepted tasks are not durable yet, and the disk has room for them.
  bool IsWritingTasks() const;
  uint32_t batches_through() const;        // the highest batch id that has been given
  uint64_t StampOf(uint32_t batch) const;  // 0 if the token is unknown or deleted. R80, R213
  void WriteLosses(Outbox& outbox);        // so that a restart does not forget them. R54, R282
  // Returns 0 if the token is unknown or deleted.
  uint32_t BatchOfToken(const pb::OpenBatch& open) const;
  // The batch ended, and others know how: only its token and its values stay. R80, R135
  void SettleBatch(Batch& batch, Outbox& outbox);
  // Keeps the durable frontier ahead of what is handed out. R56, R151
  using IdleSlots = std::function<uint64_t(const Batch& batch)>;
  void MoveFrontiers(const IdleSlots& idle_slots, Outbox& outbox);

  // After anything that may have freed memory: clients that wait for room hear of it. R82
  void TellRoom(Outbox& outbox);
  void CheckInvariants() const;

 private:
  using Record = pb::ManifestRecord;
  using Token = std::pair<uint64_t, uint64_t>;
  // What takes effect, and who is told, once the row is durable.
  struct Pending {
    uint64_t sequence;
    Record::FactCase fact;
    uint32_t batch;
    uint64_t value;  // tasks, or the frontier
    PeerId reply_to;
  };

  void Write(Record record, uint64_t value, PeerId reply_to, Outbox& outbox);
  void Apply(Instant now, const Pending& pending, Outbox& outbox);
  void Recover(Instant now, uint64_t row, const Record& record);
  void RecoverSettled(uint32_t batch);
  void SaveIfDue(Outbox& outbox);
  Record TokenRecord(uint32_t batch) const;
  void DropBroken(Outbox& outbox);
  void ForgetToken(uint32_t batch);
  void HearFrom(Instant now, PeerId submitter, Batch& batch);
  void AnswerOpen(PeerId to, const pb::OpenBatch& open, uint32_t batch, const std::string& error,
                  Outbox& outbox) const;
  void Answer(PeerId to, uint32_t batch, const std::string& error, Outbox& outbox);
  std::string Refusal(const pb::OpenBatch& open) const;
  bool IsPending(uint32_t batch, Record::FactCase fact) const;
  // What is pending, soon. False: the disk is full, and that may last.
  bool WillBeWritten() const { return mill_.journal_room > 0; }

  Mill& mill_;
  StoredValues& stored_;
  Secrets& secrets_;
  bool recovered_ = false;
  uint64_t sequence_ = 0;  // of the row that was written last
  uint64_t durable_ = 0;
  uint32_t last_batch_ = 0;
  std::map<Token, uint32_t> tokens_;
  std::map<uint32_t, Token> token_of_;
  std::map<uint32_t, uint64_t> forgotten_;  // settled batches; the row with the token of each
  std::set<uint32_t> broken_;               // while recovering: what lacks tasks,
  std::set<uint32_t> damaged_;  // and what has rows of which nobody knows what they said
  std::deque<Pending> pending_;
  std::deque<std::pair<PeerId, uint32_t>> waiting_;  // were told that there is no room
  std::map<uint32_t, PeerId> submitters_;            // of batches that may get more tasks
  Instant ask_at_ = kNever;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_INTAKE_H_
