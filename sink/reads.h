// Reads: results by cursor. A reader gets exactly one end for each task, in ledger order, with what
// the task wrote; late and failed attempts that are nobody's end are passed over. The rows come
// from the journal, so an answer may take several turns; a reader that is up to date waits for news
// as long as it asked to.
//
//   asked --> fetching <--> rendering --full, or nothing more at hand--> answered
//     +--nothing yet--> waiting --news, or its time is up-----------------^
#ifndef FANMILL_SINK_READS_H_
#define FANMILL_SINK_READS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "lib/core/flow/conversations.h"
#include "lib/core/message.h"
#include "lib/core/range_set.h"
#include "lib/core/wire.h"
#include "sink/batches.h"
#include "sink/releases.h"
#include "sink/row_items.h"
#include "sink/scene.h"
#include "sink/sender.h"

namespace fanmill {

// A place in a batch's results: before that item of that row.
struct Cursor {
  static constexpr int kItemBits = 28;  // 4096 tasks with two streams of 16384 parts each
  uint64_t sequence = 0;
  uint64_t item = 0;

  uint64_t Pack() const { return (sequence << kItemBits) | item; }
  static Cursor Unpack(uint64_t packed) {
    return {packed >> kItemBits, packed & ((uint64_t{1} << kItemBits) - 1)};
  }
};

struct ReadLimits {
  uint64_t readers = 1024;  // with a question open; one more is answered with nothing
  uint64_t reply_bytes = 4 << 20;
  uint64_t page_bytes = 64 << 10;  // of rows asked of the journal at once
  // Of rows passed over for one answer, which may have no results then: parts of outputs whose task
  // ends later. Who waits too long for an answer asks anew, from where it was.
  uint64_t passed_bytes = 32 << 20;
  uint64_t end_ranges = 100'000;  // of each kind, in one reply with only the ends
  uint64_t kept_bytes = 0;        // R105: of the rows of a batch that its only reader has read
  Duration wait = Seconds(30);
  Duration silence = Seconds(60);     // longer than `wait`: who does not repeat a question is gone
  uint64_t clients = 1024;            // whose place in a batch is remembered
  Duration check_every = Seconds(5);  // whether a client that asks nothing is still there
};

class Reads {
 public:
  using Scene = LedgerScene;

  explicit Reads(ReadLimits limits) : limits_(limits) {}

  // The ledger came back with rows up to here. A place behind them that an earlier epoch gave means
  // rows that are lost; others have their numbers since.  R110
  void Recovered(uint64_t through) { recovered_ = through; }
  // A connection has one question at a time: a new one replaces the old. The same one, said again
  // by a reader that got no answer yet, changes nothing.  R79
  void Ask(PeerId from, const Wire& wire, const Scene& scene);
  void OnRows(const JournalRows& rows, const Scene& scene);
  // Returns each batch whose last answer has wholly left. Call it after Conversations::Divert.
  std::vector<uint32_t> TakeRead(const Conversations& conversations);
  void OnUndeliverable(const Undeliverable& undeliverable);
  // Returns the batches whose results a client has begun to read, and neither finished nor given
  // up: it may not ask for hours, as in `fanmill results 3 | less`. Checks the connections of quiet
  // clients, so that a later call does not count those that are gone.  R68
  absl::btree_set<uint32_t> BeingRead(const Scene& scene);
  // R105: rows that are to be let go of since the last call, for each batch that has so many.
  std::vector<SpentRows> TakeSpent(absl::FunctionRef<uint64_t(uint32_t batch)> rows_min);
  // Returns the lowest row from which a client reads the batch, or UINT64_MAX. Another person's
  // ticket does not count. R189, R230
  uint64_t FirstRowInUse(const Batch& batch) const;
  // Goes on with everybody for whom there is news, or whose time is up.
  void Advance(const Scene& scene);

  Instant NextDeadline() const;
  uint64_t open() const { return readers_.size(); }

 private:
  struct Reader {
    bool Asks(const pb::ReadRequest& request) const;

    Sender sender;
    uint64_t stamp = 0;  // of the request
    uint64_t connection = 0;
    uint64_t cursor = 0;    // as it was asked
    bool releases = false;  // R105
    bool wants_release = false;
    bool only_failed = false;
    bool only_ends = false;
    bool all_attempts = false;      // R295
    std::optional<RangeSet> tasks;  // the chosen ones whose ends the reply lacks; none: all. R161
    Instant asked{};                // last
    uint64_t bytes_max = 0;
    Instant deadline{};
    Cursor at;
    bool is_lost = false;  // the place that it asked from
    uint64_t mark = 0;     // what must follow that place; 0 once it does. R110
    pb::ReadReply reply;
    uint64_t bytes = 0;
    uint64_t passed = 0;                // bytes of rows, for this answer
    uint64_t token = 0;                 // of the question to the journal; 0: none is open
    uint64_t source = 0;                // the one row it is about; 0: a page of rows
    std::deque<OpenRow> page;           // rows at hand, from at.sequence on
    uint64_t page_end = 0;              // below it, what is not in the page is not there
    std::optional<OpenRow> source_row;  // the last fetched
    uint64_t source_missing = 0;        // the last that was not there
  };
  // Where a client is in a batch: its last answer, without rows.
  struct Place {
    uint32_t batch;
    uint64_t request;
    uint64_t cursor;
    uint64_t next;
    Instant asked;
    Sender sender;
    Instant under_way_until{};  // A large answer may not have arrived before then.
    bool is_answered = false;
  };
  enum class Turn { kFetching, kWaiting, kFull };

  bool AnswerRepetition(PeerId from, const pb::ReadRequest& request, const Scene& scene);
  bool IsAnswerUnderWay(PeerId from, const pb::ReadRequest& request, Instant now) const;
  void Remember(PeerId from, const Sender& sender, const pb::ReadRequest& request, Instant now);
  void ForgetSilent(const Scene& scene);
  bool Release(PeerId from, const pb::ReadRequest& request, const Scene& scene);
  Releases& ReleasesFor(uint32_t batch);
  Releases* ReleasesOf(const Reader& reader);
  bool Continue(Reader& reader, const Scene& scene);
  Turn Render(Reader& reader, const Batch& batch, const Scene& scene);
  bool RenderRow(Reader& reader, const OpenRow& row, const BatchFold& fold, const Scene& scene);
  void Fetch(Reader& reader, uint64_t from, uint64_t source, const Scene& scene);
  void TakePage(Reader& reader, const JournalRows& rows, const Scene& scene);
  void TakeSource(Reader& reader, const JournalRows& rows, const Scene& scene);
  bool Refuse(Reader& reader, pb::ReadError kind, const Scene& scene);
  void AnswerWithEnds(Reader& reader, const BatchFold& fold, const Scene& scene) const;
  void Answer(Reader& reader, const Scene& scene);
  static void Send(Reader& reader, const Scene& scene);

  ReadLimits limits_;
  uint64_t recovered_ = 0;
  uint64_t last_token_ = 0;
  absl::btree_map<uint64_t, Reader> readers_;     // by connection
  absl::btree_map<uint64_t, Place> places_;       // likewise
  Instant check_at_{};                            // not before
  absl::btree_map<uint32_t, Releases> releases_;  // by batch; of those that have a reader who does
  absl::btree_map<uint32_t, SpentRows> spent_;    // their rows
  // By connection and batch. The value is true once the answer has had to wait in its flow.
  absl::btree_map<std::pair<uint64_t, uint32_t>, bool> last_answers_;
};

}  // namespace fanmill

#endif  // FANMILL_SINK_READS_H_
