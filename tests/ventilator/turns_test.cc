// Batches that share a lane take turns. R94
#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <vector>

#include "tests/ventilator/rig.h"

namespace fanmill {
namespace {

// Plays one worker, which starts its tasks in the order of their arrival.
class Turns : public testing::Test {
 protected:
  static constexpr uint32_t kSlots = 4;
  static constexpr uint64_t kEndless = 1'000'000;

  struct Played {
    Duration cost{0};
    Instant submitted;
    uint64_t tasks = 0;
    std::vector<Duration> starts;  // since `submitted`
    uint64_t ended = 0;
    Duration took = Duration::max();
  };

  Turns() {
    rig_.Tell();
    rig_.Ready(1, kSlots);
    rig_.worker_answers = true;
  }

  const Played& Submit(uint64_t tasks, Duration cost, pb::Spec spec = {}) {
    spec.set_handler("exec");
    const uint32_t batch = rig_.Open(spec);
    rig_.Append(batch, 0, tasks);
    rig_.Seal(batch, tasks);
    rig_.StartBatch(batch);
    return batches_[batch] = {cost, rig_.now, tasks, {}};
  }

  void Play(Duration span) {
    const Instant end = rig_.now + span;
    for (StartTasks(); !running_.empty() && running_.begin()->first <= end; StartTasks()) {
      const auto [at, chunk] = *running_.begin();
      running_.erase(running_.begin());
      rig_.Pass(at - rig_.now);
      EndTask(chunk);
    }
    rig_.Pass(end - rig_.now);
  }

  static double SecondsRun(const Played& batch) {
    return static_cast<double>(batch.ended) * std::chrono::duration<double>(batch.cost).count();
  }

  size_t waiting() const { return queue_.size(); }

 private:
  struct Held {
    pb::TaskChunk chunk;
    uint64_t left = 0;
  };

  void StartTasks() {
    for (const pb::TaskChunk& chunk : rig_.Chunks()) {
      held_[chunk.chunk()] = {chunk, chunk.tasks().count()};
      queue_.insert(queue_.end(), chunk.tasks().count(), chunk.chunk());
      rig_.holds[1].push_back(chunk.chunk());
    }
    rig_.sent.clear();
    for (; running_.size() < kSlots && !queue_.empty(); queue_.pop_front()) {
      Played& batch = batches_.at(held_.at(queue_.front()).chunk.batch());
      batch.starts.push_back(rig_.now - batch.submitted);
      running_.emplace(rig_.now + batch.cost, queue_.front());
    }
  }

  void EndTask(uint64_t id) {
    Held& held = held_.at(id);
    Played& batch = batches_.at(held.chunk.batch());
    if (++batch.ended == batch.tasks) batch.took = rig_.now - batch.submitted;
    if (--held.left > 0) return;
    std::erase(rig_.holds[1], id);
    rig_.Finish(1, held.chunk, batch.cost.count());
    rig_.AckWhole({id});
    held_.erase(id);
  }

  Rig rig_;
  std::map<uint32_t, Played> batches_;
  std::map<uint64_t, Held> held_;             // by chunk
  std::deque<uint64_t> queue_;                // the chunk of each waiting task
  std::multimap<Instant, uint64_t> running_;  // the end and the chunk of each running task
};

TEST_F(Turns, FourLongTasksStartBesideAStreamOfShortOnes) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  const Played& four = Submit(4, Millis(500));
  Play(Seconds(1));
  ASSERT_EQ(four.starts.size(), 4U);
  EXPECT_LE(four.starts.back(), Millis(60));
}

TEST_F(Turns, ADeclaredCostDelaysNoTask) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  pb::Spec spec;
  spec.set_expected_us(60'000'000);
  const Played& twelve = Submit(12, Millis(500), spec);
  Play(Seconds(4));
  ASSERT_EQ(twelve.starts.size(), 12U);
  EXPECT_LE(twelve.starts[3], Millis(60));
  EXPECT_LE(twelve.took, Millis(3500));  // Half of the slots would need 3 s.
}

TEST_F(Turns, TasksThatMayNotRunAgainStartBesideAStreamAndNeverWaitOnTheWorker) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  pb::Spec spec;
  spec.set_no_rerun(true);
  const Played& four = Submit(4, Millis(500), spec);
  Play(Millis(200));
  EXPECT_EQ(four.starts.size(), 4U);
  EXPECT_EQ(waiting(), 0U);
}

TEST_F(Turns, ShortAndLongTasksGetEqualTime) {
  const Played& stream = Submit(kEndless, Millis(1));
  const Played& slow = Submit(1000, Millis(300));
  Play(Seconds(8));
  EXPECT_NEAR(SecondsRun(stream), 16, 1.5);
  EXPECT_NEAR(SecondsRun(slow), 16, 1.5);
}

TEST_F(Turns, AShortBatchGetsTheNextFreeSlotsOfALongOne) {
  Submit(60, Seconds(6));
  Play(Seconds(1));
  const Played& later = Submit(20, Millis(500));
  Play(Seconds(12));
  EXPECT_LE(later.took, Seconds(11));
}

TEST_F(Turns, NoTaskWaitsOnAWorkerWhoseSlotsAllRunLongTasksOfAnotherBatch) {
  Submit(kEndless, Millis(1));
  Play(Millis(500));
  Submit(4, Seconds(3600));
  Play(Seconds(1));
  EXPECT_EQ(waiting(), 0U);
}

TEST_F(Turns, ManyStreamsHoldNoMoreWorkAheadThanOne) {
  for (int i = 0; i < 20; ++i) Submit(kEndless, Millis(1));
  Play(Seconds(1));
  const Played& late = Submit(1, Millis(500));
  Play(Seconds(1));
  ASSERT_EQ(late.starts.size(), 1U);
  EXPECT_LE(late.starts[0], Millis(200));
}

TEST_F(Turns, TheTimeThatABatchRanAloneDoesNotCountAgainstIt) {
  const Played& first = Submit(kEndless, Millis(10));
  Play(Seconds(20));
  const double before = SecondsRun(first);
  Submit(kEndless, Millis(10));
  Play(Seconds(2));
  EXPECT_NEAR(SecondsRun(first) - before, 4, 0.5);
}

TEST_F(Turns, NewBatchesDoNotStarveAnOldOne) {
  const Played& stream = Submit(kEndless, Millis(1));
  Play(Millis(500));
  // The slots can run 40 such tasks a second, so some always wait.
  for (int i = 0; i < 8; ++i) Submit(1, Millis(100));
  for (int second = 0; second < 3; ++second) {
    const uint64_t before = stream.ended;
    for (int i = 0; i < 40; ++i) {
      Submit(1, Millis(100));
      Play(Millis(25));
    }
    EXPECT_GT(stream.ended, before) << second;
  }
}

}  // namespace
}  // namespace fanmill
