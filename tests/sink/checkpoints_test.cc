// A restarted sink reads a checkpoint and the rows behind it, and knows exactly what it knew. R106
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lib/core/random.h"
#include "lib/core/wire.h"
#include "tests/core/rounds.h"
#include "tests/core/schema.h"
#include "tests/sink/rig.h"

namespace fanmill {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr uint64_t kTasks = 300;
const Instant kSaved = Instant(Seconds(5000));

// ---- A fold -------------------------------------------------------------------------------------

// Rows of every kind, as chance has it, of a batch that ends sooner or later.
class RandomRows {
 public:
  explicit RandomRows(uint64_t seed) : random_(seed) {}

  // Applies the same next row to all of them; they must say the same of it.
  void Apply(const std::vector<BatchFold*>& folds) {
    ++sequence_;
    now_ += Micros(1 + static_cast<int64_t>(random_.Uniform(1000)));
    switch (random_.Uniform(12)) {
      case 0:
        for (BatchFold* fold : folds) fold->Open(now_);
        break;
      case 1:
        if (random_.Uniform(4) > 0) break;
        for (BatchFold* fold : folds) fold->Seal(kTasks);
        break;
      case 2:
      case 3:
        return ApplyPart(folds);
      case 4:
        return ApplyFinalFailed(folds);
      case 5:
        return ApplyClosed(folds);
      default:
        return ApplyResults(folds);
    }
  }
  uint64_t sequence() const { return sequence_; }
  Instant now() const { return now_; }

 private:
  uint64_t Chunk() { return ChunkId(1 + random_.Uniform(3), random_.Uniform(4)); }

  void ApplyPart(const std::vector<BatchFold*>& folds) {
    pb::OutputPart part;
    part.set_chunk(Chunk());
    part.set_task(random_.Uniform(8));
    part.set_stream(1 + random_.Uniform(2));
    part.set_part(random_.Uniform(2));
    for (BatchFold* fold : folds) EXPECT_TRUE(fold->ApplyPart(sequence_, part));
  }

  void ApplyFinalFailed(const std::vector<BatchFold*>& folds) {
    pb::AttemptFailure failure;
    failure.set_task(random_.Uniform(kTasks));
    failure.set_epoch(1 + random_.Uniform(3));
    failure.set_attempt(1 + random_.Uniform(3));
    for (BatchFold* fold : folds) fold->ApplyFinalFailed(sequence_, failure, now_);
  }

  void ApplyClosed(const std::vector<BatchFold*>& folds) {
    if (!folds[0]->IsComplete() && random_.Uniform(40) > 0) return;
    pb::BatchClosed closed = folds[0]->Closed();
    closed.set_cancelled(!folds[0]->IsComplete());
    for (BatchFold* fold : folds) fold->ApplyClosed(closed, now_);
  }

  void ApplyResults(const std::vector<BatchFold*>& folds) {
    const uint64_t first = random_.Uniform(kTasks);
    const uint64_t count = 1 + random_.Uniform(std::min<uint64_t>(20, kTasks - first));
    pb::ResultChunk chunk = Oks(first, count, Chunk()).results();
    chunk.set_worker(1 + random_.Uniform(5));
    chunk.set_run_us(0, random_.Uniform(100'000));
    if (random_.Uniform(2) == 0) {
      for (uint64_t i = 0; i < count; ++i) {
        chunk.add_status(random_.Uniform(3) == 0 ? pb::FAILED : pb::OK);
        chunk.add_attempt(1 + random_.Uniform(3));
        const int32_t code = static_cast<int32_t>(random_.Uniform(300)) - 100;
        chunk.add_code(random_.Uniform(4) == 0 ? code : 1);
        chunk.add_error_line("pid " + std::to_string(random_.Uniform(8)));
      }
    }
    chunk.add_start_us(static_cast<int64_t>(sequence_ * 10'000));
    chunk.add_slot(1 + random_.Uniform(4));
    chunk.add_span_tasks(count);
    chunk.add_cost_us(random_.Uniform(3) * 1000);
    if (first < 8 && random_.Uniform(2) == 0) {
      *chunk.add_large() = WithLarge(first, 1 + random_.Uniform(2), 0).results().large(0);
    }
    std::vector<std::string> applied;
    for (BatchFold* fold : folds) {
      const BatchFold::Applied did = fold->ApplyResults(sequence_, chunk, now_);
      std::string text = std::to_string(did.counts) + " " + std::to_string(did.late);
      for (const pb::AttemptFailure& failure : did.failed) text += TextOf(failure);
      applied.push_back(text);
    }
    for (const std::string& text : applied) EXPECT_EQ(text, applied.front());
  }

  Random random_;
  uint64_t sequence_ = 0;
  Instant now_ = kSaved;
};

std::vector<pb::LedgerCheckpoint> Pieces(const BatchFold& fold, Instant now, uint64_t bytes) {
  CheckpointWriter writer({}, bytes);
  const pb::FoldHead head = fold.Head(now);
  *writer.Fold(fold.batch(), head.ByteSizeLong()).mutable_head() = head;
  fold.Save(writer);
  std::vector<pb::LedgerCheckpoint> pieces;
  for (const std::string& text : writer.Take()) {
    EXPECT_TRUE(pieces.emplace_back().ParseFromString(text));
  }
  return pieces;
}

BatchFold Reloaded(const BatchFold& fold, Instant now, uint64_t piece_bytes) {
  BatchFold loaded(fold.batch());
  for (const pb::LedgerCheckpoint& piece : Pieces(fold, now, piece_bytes)) {
    for (const pb::FoldCheckpoint& part : piece.folds()) EXPECT_TRUE(loaded.Load(now, part));
  }
  return loaded;
}

// All that anybody can ask of it.
std::string Known(const BatchFold& fold, uint64_t rows, Instant now) {
  std::string known = TextOf(fold.Head(now)) + TextOf(fold.Closed());
  for (uint64_t task = 0; task < kTasks + 1; ++task) {
    known += fold.ok().Test(task) ? 'o' : fold.failed().Test(task) ? 'f' : '.';
  }
  for (uint64_t row = 0; row <= rows; ++row) {
    for (uint64_t index = 0; index < 20; ++index) known += fold.IsFirst(row, index) ? '1' : '0';
  }
  fold.attempts().Save([&](const pb::KeptAttempt& kept) { known += TextOf(kept); });
  fold.parts().Save([&](const pb::KeptOutput& kept) { known += TextOf(kept); });
  known += TextOf(fold.details().Read(pb::DetailsRequest::ALL, fold.ok().count()));
  return known + std::to_string(fold.last_terminal_row());
}

TEST(FoldCheckpoint, WhatIsLoadedKnowsAllThatWasSavedAndGoesOnAlike) {  // R106
  for (uint64_t seed = 1; seed <= Rounds(60u); ++seed) {
    RandomRows rows(seed);
    BatchFold saved(kBatch);
    std::vector<std::unique_ptr<BatchFold>> loaded;
    for (int row = 0; row < 300; ++row) {
      if (row % 60 == 0) {
        loaded.push_back(std::make_unique<BatchFold>(
            Reloaded(saved, rows.now(), row % 120 == 0 ? 64 : 1 << 20)));
      }
      std::vector<BatchFold*> all{&saved};
      for (const auto& fold : loaded) all.push_back(fold.get());
      rows.Apply(all);
      if (HasFailure()) FAIL() << "seed " << seed << " row " << row;
    }
    for (const auto& fold : loaded) {
      fold->CheckInvariants();
      ASSERT_EQ(Known(*fold, rows.sequence(), rows.now()),
                Known(saved, rows.sequence(), rows.now()));
    }
  }
}

TEST(FoldCheckpoint, KeepsTheKindsOfFailuresUpToTheLimit) {  // R244
  BatchFold fold(kBatch);
  pb::AttemptFailure failure;
  failure.set_status(pb::FAILED);
  for (uint64_t task = 0; task <= FailureKinds::kRangesMax; ++task) {
    failure.set_task(task);
    failure.set_code(task % 2 == 0 ? 3 : 4);
    fold.ApplyFinalFailed(task + 1, failure, kSaved);
  }
  fold.ApplyClosed({}, kSaved);
  pb::BatchSummary summary;
  Reloaded(fold, kSaved, 64).AddEnds(summary);
  ASSERT_EQ(summary.ends_size(), 2);
  EXPECT_EQ(summary.ends(0).code(), 3);
  RangeSet tasks;
  RangeSet::Unpack(summary.ends(0).tasks(), UINT64_MAX, &tasks);
  EXPECT_EQ(tasks.size(), FailureKinds::kRangesMax / 2);
}

TEST(FoldCheckpoint, WhatAHostLacksIsNoExitCode) {  // R114
  FailedAttempts saved;
  saved.Add({1, 1, 1}, {.status = pb::NOT_STARTED, .host_error = 2});
  saved.Add({2, 1, 1}, {.status = pb::FAILED, .code = 3});
  saved.Add({3, 1, 1}, {.status = pb::FAILED, .code = 127, .host_error = 2});  // by a shell
  FailedAttempts loaded;
  saved.Save([&loaded](const pb::KeptAttempt& kept) { loaded.Load(kept); });
  EXPECT_EQ(loaded.Find({1, 1, 1})->host_error, 2u);
  EXPECT_EQ(loaded.Find({1, 1, 1})->code, 0);
  EXPECT_EQ(loaded.Find({2, 1, 1})->host_error, 0u);
  EXPECT_EQ(loaded.Find({2, 1, 1})->code, 3);
  EXPECT_EQ(loaded.Find({3, 1, 1})->host_error, 2u);
  EXPECT_EQ(loaded.Find({3, 1, 1})->code, 127);
}

TEST(FoldCheckpoint, TimesGoOnBeingAsOldAsTheyWere) {
  BatchFold saved(kBatch);
  saved.Open(kSaved);
  saved.Seal(1);
  saved.ApplyResults(1, Oks(0, 1).results(), kSaved + Millis(30));
  saved.ApplyClosed(saved.Closed(), kSaved + Millis(31));
  BatchFold loaded(kBatch);
  const auto pieces = Pieces(saved, kSaved + Seconds(1), 1 << 20);
  ASSERT_TRUE(loaded.Load(Instant(Seconds(7)), pieces[0].folds(0)));  // by another clock
  EXPECT_EQ(loaded.Summary(Instant(Seconds(7))).elapsed_us(), 30'000u);
  EXPECT_EQ(loaded.Summary(Instant(Seconds(7))).end_age_us(), 970'000u);
}

// ---- Bitmaps ------------------------------------------------------------------------------------

SparseBitmap Reloaded(const SparseBitmap& bits, uint64_t* bytes) {
  SparseBitmap loaded;
  *bytes = 0;
  bits.Save([&](const pb::BitmapPage& page) {
    *bytes += page.ByteSizeLong();
    EXPECT_TRUE(loaded.Load(page));
  });
  return loaded;
}

TEST(BitmapCheckpoint, HasEachBitInABitAtMost) {
  Random random(1);
  constexpr uint64_t kBits = Rounds(1'000'000);
  for (const uint64_t one_in : {1u, 2u, 50u, 10'000u}) {
    SparseBitmap bits;
    for (uint64_t bit = 0; bit < kBits; ++bit) {
      if (random.Uniform(one_in) == 0) bits.Set(bit);
    }
    uint64_t bytes;
    const SparseBitmap loaded = Reloaded(bits, &bytes);
    EXPECT_LE(bytes, one_in == 1 ? 2000u : kBits / 8 * 105 / 100);
    EXPECT_EQ(loaded.count(), bits.count());
    for (uint64_t bit = 0; bit < kBits + 10; ++bit) ASSERT_EQ(loaded.Test(bit), bits.Test(bit));
  }
}

TEST(BitmapCheckpoint, KeepsALonelyBitInAFewBytes) {
  SparseBitmap bits;
  bits.Set(uint64_t{1} << 39);
  uint64_t bytes;
  const SparseBitmap loaded = Reloaded(bits, &bytes);
  EXPECT_LT(bytes, 20u);
  EXPECT_EQ(loaded.count(), 1u);
  EXPECT_EQ(loaded.NextSet(0), uint64_t{1} << 39);
}

TEST(BitmapCheckpoint, TakesNoPageThatItWouldNotMake) {
  SparseBitmap bits;
  pb::BitmapPage page;
  page.set_number(UINT64_MAX);
  EXPECT_FALSE(bits.Load(page));
  page.set_number(0);
  for (int word = 0; word < 65; ++word) page.add_words(1);
  EXPECT_FALSE(bits.Load(page));
  EXPECT_EQ(bits.count(), 0u);
}

// ---- When ---------------------------------------------------------------------------------------

TEST(CheckpointPace, IsDueAfterSoManyRowsOrBytesAndAsManyAsTheLastOneHad) {
  CheckpointPace pace({.rows = 3, .bytes = 1000});
  pace.Passed(10), pace.Passed(10);
  EXPECT_FALSE(pace.IsDue());
  pace.Passed(10);
  EXPECT_TRUE(pace.IsDue());
  pace.Made(100);
  for (int row = 0; row < 9; ++row) pace.Passed(11);
  EXPECT_FALSE(pace.IsDue()) << "it would be larger than what came since";
  pace.Passed(11);
  EXPECT_TRUE(pace.IsDue());
  pace.Made(100);
  pace.Passed(1000);
  EXPECT_TRUE(pace.IsDue());
}

// ---- The ledger ---------------------------------------------------------------------------------

LedgerOptions CheckpointsAfter(uint64_t rows, uint64_t piece_bytes = 1 << 20) {
  LedgerOptions options;
  options.checkpoints = {.rows = rows, .bytes = 1 << 30, .piece_bytes = piece_bytes};
  return options;
}

TEST(Checkpoints, ARestartKnowsWhatItKnewThoughItReadsNoOldRow) {  // R106
  Rig rig(CheckpointsAfter(5));
  rig.Join();
  rig.Say(Channel::kResults, Opens());
  rig.Say(Channel::kFacts, Facts(Sealed(4)));
  rig.Say(Channel::kResults, Oks(0, 1));
  rig.Say(Channel::kResults, Failed(1));
  rig.Sync();
  EXPECT_EQ(rig.checkpoint.size(), 1u) << "the ventilator's epoch is a row too";
  EXPECT_EQ(rig.checkpoint[0].through, 5u);
  rig.Say(Channel::kResults, Oks(3, 1, kChunk + 1));
  rig.Sync();
  const std::string before = TextOf(rig.Summary());
  for (JournalRow& row : rig.rows()) {
    if (row.sequence <= 5) row.bytes = Frame::Own("\xff\xff");  // would be told if it were read
  }
  rig.Restart();
  EXPECT_EQ(rig.Count("bad_row"), 0u);
  EXPECT_EQ(rig.Count("R106"), 1u);
  pb::BatchSummary after = rig.Summary();
  EXPECT_EQ(after.ok(), 2u);
  EXPECT_EQ(after.tasks(), 4u);
  EXPECT_TRUE(after.opened());
  rig.Say(Channel::kFacts, Facts(Finalise(1)));
  rig.Say(Channel::kResults, Oks(0, 4, kChunk + 2));  // two of them late
  rig.Sync();
  rig.Sync();
  after = rig.Summary();
  EXPECT_EQ(after.ok(), 3u);
  EXPECT_EQ(after.failed(), 1u);
  EXPECT_TRUE(after.closed());
  EXPECT_EQ(rig.Count("R76"), 0u);
  rig.Say(Channel::kResults, Opens(kBatch + 1, 0));
  EXPECT_EQ(rig.Count("R76"), 1u) << "the newest ventilator is remembered";
}

TEST(Checkpoints, AreCutIntoPiecesOfLimitedSize) {
  Rig rig(CheckpointsAfter(100, 200));
  rig.Join();
  for (uint64_t task = 0; task < 100; ++task) {
    rig.Say(Channel::kResults, Failed(2 * task, 1, kChunk + task));
  }
  rig.Sync();
  ASSERT_GT(rig.checkpoint.size(), 10u);
  for (const JournalCheckpoint& piece : rig.checkpoint) EXPECT_LE(piece.bytes.bytes.size(), 200u);
  rig.Restart();
  rig.Sent();
  rig.Say(Channel::kFacts, Facts(Ask(198, 199)), 4);
  rig.Sync();  // the ventilator's epoch
  EXPECT_THAT(rig.Sent(), ElementsAre(HasSubstr("attempts { batch: 3 task: 198 epoch: 1")));
}

TEST(Checkpoints, AClosedThatWasUnderwayIsWrittenAgain) {
  Rig rig(CheckpointsAfter(2));
  rig.Join();
  rig.Say(Channel::kFacts, Facts(Sealed(1)));
  rig.Say(Channel::kResults, Oks(0, 1));
  rig.Sync();  // the checkpoint; CLOSED is written, and lost
  ASSERT_EQ(rig.checkpoint.size(), 1u);
  rig.Restart();
  rig.Say(Channel::kFacts, Facts(Sealed(1)));
  rig.Sync();
  EXPECT_TRUE(rig.Summary().closed());
}

TEST(Checkpoints, ABatchThatWasForgottenStaysSo) {  // R68
  for (const bool by_row : {false, true}) {
    LedgerOptions options = CheckpointsAfter(by_row ? 1'000'000 : 1);
    options.keep_batches = 1;
    Rig rig(options);
    rig.Join();
    for (const uint32_t batch : {kBatch, kBatch + 1}) {
      rig.Say(Channel::kFacts, Facts(Sealed(1, batch)));
      pb::Envelope oks = Oks(0, 1, kChunk + batch);
      oks.mutable_results()->set_batch(batch);
      rig.Say(Channel::kResults, oks);
    }
    rig.Sync();
    rig.Sync();
    EXPECT_EQ(rig.Count("forgotten_batches"), 1u);
    rig.Sync();
    const pb::BatchSummary before = rig.Summary();
    rig.Restart();
    EXPECT_EQ(rig.Count("bad_row"), 0u);
    const pb::BatchSummary after = rig.Summary();
    EXPECT_TRUE(after.closed());
    EXPECT_EQ(after.ok(), 1u);
    EXPECT_EQ(TextOf(after.task_us()), TextOf(before.task_us()));
    rig.Say(Channel::kFacts, Read(0), 9);
    EXPECT_THAT(rig.Replies().at(0).error(), HasSubstr("were deleted"));
    rig.Say(Channel::kFacts, Read(0, 0, 0, kBatch + 1), 9);
    EXPECT_THAT(Jot(rig.Replies().at(0)), ElementsAre("task 0 ok"));
  }
}

TEST(Checkpoints, WhatTheControllerNamesMeanwhileTakesNoPlaceOfWhatIsRead) {
  LedgerOptions options = CheckpointsAfter(1);
  options.batches_max = 1;
  Rig rig(options);
  rig.Join();
  rig.Say(Channel::kResults, Oks(0, 1));
  rig.Sync();
  Ledger ledger(options);
  Outbox outbox;
  ledger.Start(kSaved, outbox);
  pb::Envelope welcome = NewEnvelope({pb::CONTROLLER, 1, kCluster});
  welcome.mutable_welcome()->set_cluster(kCluster);
  welcome.mutable_welcome()->set_heartbeat_us(1'000'000);
  welcome.mutable_welcome()->set_signal("tcp://127.0.0.1:21001");
  welcome.mutable_welcome()->mutable_state()->set_version(1);
  welcome.mutable_welcome()->mutable_state()->add_batches()->set_batch(kBatch + 1);
  const Frame frame = Encode(Wire{std::make_shared<const pb::Envelope>(welcome), {}});
  ledger.Handle(kSaved, {Channel::kControl}, Decode(Channel::kControl, frame), outbox);
  for (const JournalCheckpoint& piece : rig.checkpoint) {
    ledger.Handle(kSaved, {Channel::kJournal}, piece, outbox);
  }
  ledger.Handle(kSaved, {Channel::kJournal}, JournalRecovered{{}, true, 1}, outbox);
  EXPECT_FALSE(ledger.Done());
  EXPECT_EQ(ledger.Counters().at("R106"), 1u);
}

// R111
TEST(Checkpoints, ADamagedRowBehindOneMakesTheSinkBeginAgainOnce) {
  Rig rig(CheckpointsAfter(1));
  rig.Join();
  rig.Say(Channel::kResults, Oks(0, 1));
  rig.Say(Channel::kResults, Oks(1, 1, kChunk + 1));
  rig.Sync();
  ASSERT_EQ(rig.checkpoint.size(), 1u);
  rig.Damage(rig.rows().back().sequence);
  rig.Restart();
  EXPECT_EQ(rig.Summary().ok(), 2u) << "as the checkpoint says";
  rig.Say(Channel::kFacts, Read(0), 9);
  EXPECT_THAT(rig.Replies(), IsEmpty()) << "it will be asked again";
  EXPECT_TRUE(rig.ledger().Done());
  EXPECT_EQ(rig.ledger().ExitCode(), kBeginAgain);
  EXPECT_THAT(rig.ledger().TakeNotices(), Contains(HasSubstr(") is damaged")));
  EXPECT_THAT(rig.checkpoint, IsEmpty());
  rig.Restart();
  EXPECT_EQ(rig.Summary().ok(), 1u) << "the ventilator hears of it: R110";
  rig.Say(Channel::kFacts, Read(0), 9);
  EXPECT_THAT(Jot(rig.Replies().at(0)), ElementsAre("task 0 ok"));
  EXPECT_FALSE(rig.ledger().Done()) << "the row is known by now";
  rig.Say(Channel::kResults, Oks(2, 1, kChunk + 2));
  rig.Sync();
  ASSERT_EQ(rig.checkpoint.size(), 1u);
  rig.Restart();
  rig.Say(Channel::kFacts, Read(0), 9);
  EXPECT_FALSE(rig.ledger().Done()) << "the next checkpoint knows it too";
}

TEST(Checkpoints, ADamagedRowOfABatchThatHasEndedIsOnlyMissed) {
  Rig rig(CheckpointsAfter(1));
  rig.Join();
  rig.Say(Channel::kFacts, Facts(Sealed(1)));
  rig.Say(Channel::kResults, Oks(0, 1));
  const uint64_t row = rig.rows().back().sequence;
  rig.Sync();
  rig.Sync();
  ASSERT_TRUE(rig.Summary().closed());
  rig.Damage(row);
  rig.Say(Channel::kFacts, Read(0), 9);
  EXPECT_THAT(Jot(rig.Replies().at(0)), IsEmpty());
  EXPECT_FALSE(rig.ledger().Done());
}

TEST(Checkpoints, OneThatCannotBeReadEndsTheSinkAndSaysWhatToDo) {
  Rig rig(CheckpointsAfter(1));
  rig.Join();
  rig.Say(Channel::kResults, Oks(0, 1));
  rig.Sync();
  rig.checkpoint.at(0).bytes = Frame::Own("\xff\xff");
  rig.Start();
  EXPECT_TRUE(rig.ledger().Done());
  EXPECT_EQ(rig.ledger().ExitCode(), 5);
  EXPECT_THAT(rig.ledger().TakeNotices(), ElementsAre(HasSubstr("with the version of Fanmill")));
}

}  // namespace
}  // namespace fanmill
