// A batch with Spec.drops_values: the values of its ended tasks leave the manifest.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class DroppedValues : public testing::Test, public SteeringRig {
 protected:
  // Opens a batch with one append for each value. Each task goes to a worker of its own.
  void Hand(const std::vector<std::string>& values, bool drops = true) {
    Tell();
    for (uint64_t worker = 1; worker <= values.size(); ++worker) Ready(worker, 1);
    pb::Spec spec = ExecSpec();
    spec.set_drops_values(drops);
    spec.set_expected_us(60'000'000);
    batch_ = Open(spec);
    for (size_t i = 0; i < values.size(); ++i) AppendPayloads(batch_, i, {values[i]});
    StartBatch(batch_);
    chunks_ = Chunks();
    std::ranges::sort(chunks_, {}, &pb::TaskChunk::chunk);  // A large one arrives later.
    ASSERT_EQ(chunks_.size(), values.size());
  }
  void End(const List& tasks) {
    for (const uint64_t task : tasks) AckWhole({chunks_.at(task).chunk()});
  }
  void AwaitDeletion() { TickAt(now + RigOptions().values_every); }

  std::vector<JournalRow> RowsLeft() {
    for (const Outgoing& outgoing : sent) {
      const auto* forget = std::get_if<JournalForget>(&outgoing.message);
      if (forget != nullptr) deleted_.insert(forget->rows.begin(), forget->rows.end());
    }
    std::vector<JournalRow> rows = journal;
    std::erase_if(rows, [&](const JournalRow& row) { return deleted_.contains(row.sequence); });
    return rows;
  }
  std::vector<pb::ManifestRecord> RecordsLeft(pb::ManifestRecord::FactCase fact) {
    std::vector<pb::ManifestRecord> records;
    for (const JournalRow& row : RowsLeft()) {
      pb::ManifestRecord record;
      record.ParseFromString(std::string(row.bytes.bytes));
      if (record.fact_case() == fact) records.push_back(record);
    }
    return records;
  }
  List TasksLeft() {
    List tasks;
    for (const auto& record : RecordsLeft(pb::ManifestRecord::kAppended)) {
      tasks.push_back(record.appended().first());
    }
    return tasks;
  }
  // The rig numbers its rows by their places, so the deleted ones become rows of no batch.
  std::vector<JournalRow> RowsAfterRestart() {
    RowsLeft();
    std::vector<JournalRow> rows = journal;
    for (const uint64_t row : deleted_) rows[row - 1] = {row, 0, false, {}};
    return rows;
  }

  uint32_t batch_ = 0;
  std::vector<pb::TaskChunk> chunks_;
  std::set<uint64_t> deleted_;
};

TEST_F(DroppedValues, LeaveOnlyUnfinishedTasksAndTheLastAppend) {  // R203
  Hand({"a", "b", "c", "d"});
  End({1, 2, 3});
  EXPECT_EQ(TasksLeft(), (List{0, 1, 2, 3}));
  AwaitDeletion();
  EXPECT_EQ(TasksLeft(), (List{0, 3}));
  AppendPayloads(batch_, 4, {"e"});
  AwaitDeletion();
  EXPECT_EQ(TasksLeft(), (List{0, 4}));
}

TEST_F(DroppedValues, StayInAnotherBatch) {  // R203
  Hand({"a", "b"}, /*drops=*/false);
  End({0, 1});
  AwaitDeletion();
  EXPECT_EQ(TasksLeft(), (List{0, 1}));
}

TEST_F(DroppedValues, GoAtOnceIfTheyAreLarge) {  // R203
  const std::string half(RigOptions().spent_bytes / 2, 'a');
  Hand({half, half, "c"});
  End({0});
  EXPECT_EQ(TasksLeft(), (List{0, 1, 2}));
  End({1});
  EXPECT_EQ(TasksLeft(), List{2});
}

TEST_F(DroppedValues, LeaveOneFrontier) {  // R203
  Hand({"a"});
  Append(batch_, 1, 5000);
  Cancel(batch_, 1, 4000);
  const auto frontiers = RecordsLeft(pb::ManifestRecord::kFrontier);
  ASSERT_EQ(frontiers.size(), 1u);
  EXPECT_GT(frontiers[0].frontier().below(), 4000u);
}

TEST_F(DroppedValues, AreNotNeededAfterARestart) {  // R203
  Hand({"a", "b", "c", "d"});
  AppendPayloads(batch_, 4, {"e"});
  Cancel(batch_, 4, 5);  // Its row will name a task whose append is gone.
  AppendPayloads(batch_, 5, {"f"});
  FinaliseCancelled(batch_);
  End({0, 2, 3});
  AwaitDeletion();
  ASSERT_EQ(TasksLeft(), (List{1, 5}));

  DispatcherOptions options = NextEpoch();
  options.workers_are_new = true;
  SteeringRig next(options, RowsAfterRestart());
  RangeSet ok;
  for (const uint64_t task : {0, 2, 3}) ok.Add(task);
  pb::KnownFacts known;
  *known.mutable_ok() = ok.Pack();
  *known.mutable_failed() = RangeOf(4, 5);
  next.Rejoin(*this, batch_, known);
  next.Ready(9, 4);
  std::string payloads;
  for (const pb::TaskChunk& chunk : next.Chunks()) payloads += chunk.payloads();
  EXPECT_EQ(payloads, "bf");
  EXPECT_TRUE(next.Finalise(batch_).empty());
}

TEST_F(DroppedValues, EndATaskAsLostIfTheSinkLosesItsResult) {  // R203, R110
  Hand({"a", "b"});
  End({0, 1});
  AwaitDeletion();
  const auto expect_loss = [this](SteeringRig& rig) {
    const auto ends = rig.Finalise(batch_);
    ASSERT_EQ(ends.size(), 1u);
    EXPECT_EQ(ends[0].task(), 0u);
    EXPECT_EQ(ends[0].status(), pb::LOST);
    EXPECT_EQ(Tasks(rig.Chunks()), List{1});
  };
  DispatcherOptions options = NextEpoch();
  options.workers_are_new = true;
  SteeringRig next(options, RowsAfterRestart());
  next.Rejoin(*this, batch_);
  next.Ready(9, 2);
  expect_loss(next);

  ++sink_epoch;
  Rejoin(*this, batch_);
  expect_loss(*this);
}

}  // namespace
}  // namespace fanmill
