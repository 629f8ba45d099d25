// DurableJournal: a journal that survives its process, and with Durability::kFull the machine. A
// thread of its own writes: whatever has come while it waited for the disk shares the next commit
// (group commit), and is told as durable after it. A single small row that needs no disk, only the
// system, is written by who brings it, if the thread rests, and what was written last is read by
// who asks: that takes less than waking it.
//
// What is large and in no hurry, checkpoints and what is to be forgotten, is done in small pieces
// between the commits: a chore at a time. The last one gives free parts of the file back to the
// disk.
//
// JournalRoom is what the journal can still take: free disk space beyond a reserve (disk_room.h),
// free parts of its own file, and the rows that it is deleting. It is at most `bytes_max` in total.
//
//   recovering --last page taken--> writing --disk full--> waiting for room --> writing
//                                      |
//                                      +--any other error--> on_failure, which ends the process
#ifndef FANMILL_LIB_JOURNAL_DURABLE_JOURNAL_H_
#define FANMILL_LIB_JOURNAL_DURABLE_JOURNAL_H_

#include <sys/eventfd.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/types/span.h"
#include "lib/journal/commit_meter.h"
#include "lib/journal/disk_room.h"
#include "lib/journal/journal_check.h"
#include "lib/journal/row_store.h"
#include "lib/os/file.h"
#include "lib/os/local_peer.h"

namespace fanmill {

struct DurableJournalOptions {
  std::string file;
  std::string what;  // "book", "manifest", "ledger"
  Durability durability = Durability::kFull;
  bool alone = false;  // nobody else reads the file meanwhile: each commit is cheaper
  uint64_t bytes_max = uint64_t{1} << 40;  // what it grants room for, if the disk has it
  bool goes_beyond = false;                // what comes all the same it takes, as the disk does
  // Called by the journal's thread. A row or a checkpoint that was damaged, or a disk that is full:
  // the journal goes on. Each is told once.
  std::function<void(const absl::Status&)> on_trouble = {};
  // What was written may not be there: to end the process, before anybody is told otherwise. Must
  // not return.
  std::function<void(const absl::Status&)> on_failure = {};
  // Gets the outcome of each check of the files: one in Open, and then one a second.
  std::function<void(const FileLoss&)> on_checked = {};
};

class DurableJournal final : public LocalPeer {
 public:
  // Errors are sentences for a person: damaged, of a newer version, not writable.
  static absl::StatusOr<std::unique_ptr<DurableJournal>> Open(DurableJournalOptions options);
  ~DurableJournal() override;  // commits what has come

  bool Deliver(Message message) override;
  int event_fd() const override { return event_.get(); }
  void Collect(std::vector<Message>& messages) override;

  pb::SlowCommits SlowCommits(Instant now) { return meter_.Read(now); }

 private:
  DurableJournal(DurableJournalOptions options, RowStore store);
  void Serve();
  void CheckFiles(size_t segments);
  bool CarryOut(absl::Span<Message> orders);
  void Recover();
  uint64_t RecoverCheckpoint();
  bool HandCheckpoint(uint64_t through);
  void RecoverRows(uint64_t from);
  void TellDamage(uint64_t rows);
  void Trouble(const absl::Status& why) {
    if (options_.on_trouble) options_.on_trouble(why);
  }
  bool TakeOrders(std::vector<Message>& orders);
  std::chrono::milliseconds PauseBeforeChores() const;
  void Gather(std::vector<Message>& orders);
  bool AnswerEarly(const Message& order, absl::Span<const Message> earlier);
  bool DoAtOnce(const Message& order) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<Message> WriteAtOnce(const JournalWrite& write);
  std::optional<Message> ReadAtOnce(const JournalRead& read);
  bool Apply(absl::Span<const Message> orders);
  absl::Status Apply(const Message& order);
  absl::Status Write(const JournalWrite& write);
  absl::Status InTransaction(absl::FunctionRef<absl::Status()> act);
  bool HasChores() const { return !pieces_.empty() || store_.forgets(); }
  void TakePiece(JournalCheckpoint piece);
  bool ReadAllNextTime();
  absl::Status MendIndex();
  bool DoChore();
  void MakeSpace();
  bool Retry(const absl::Status& why);
  absl::StatusOr<RowStore::Page> ReadPage(const JournalRead& read);
  void AnswerReads(absl::Span<const Message> orders);
  JournalRows RowsOf(const JournalRead& read, RowStore::Page page) const;
  void TellRoom();
  JournalRoom Room();
  void Put(Message answer, std::optional<JournalRoom> room = std::nullopt);
  void AwaitTaken();

  const DurableJournalOptions options_;
  RowStore store_;        // of the thread; while it rests, of who delivers
  DiskRoom disk_;         // likewise
  uint64_t not_at_hand_;  // likewise: the last row that was there at the start, or is large
  JournalCheck check_{options_.file};
  Instant check_due_{};
  bool told_full_ = false;
  bool told_damage_ = false;
  bool index_is_new_ = false;  // made by this process
  JournalRoom told_room_{0};
  std::optional<Duration> commit_time_;   // the shortest so far
  std::deque<JournalCheckpoint> pieces_;  // to be written; at most those of one checkpoint
  bool takes_pieces_ = false;             // of the one that is coming
  bool chores_rest_ = false;              // the disk is full

  CommitMeter meter_;
  const FileDescriptor event_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Message> orders_ ABSL_GUARDED_BY(mutex_);
  std::vector<Message> answers_ ABSL_GUARDED_BY(mutex_);
  bool told_ ABSL_GUARDED_BY(mutex_) = false;  // by the event
  bool over_ ABSL_GUARDED_BY(mutex_) = false;
  bool awaits_taken_ ABSL_GUARDED_BY(mutex_) = false;
  bool rests_ ABSL_GUARDED_BY(mutex_) = false;  // waits for orders: nobody uses the store
  std::thread thread_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_DURABLE_JOURNAL_H_
