// PayloadBlocks: what the tasks of a batch are made of, as it was appended: a range as a range,
// bytes as one block whose memory is freed once all its tasks are terminal. If the batch drops
// its values (R203), the blocks of ended tasks merge, so that they take no memory either.
#ifndef FANMILL_VENTILATOR_BATCH_PAYLOAD_BLOCKS_H_
#define FANMILL_VENTILATOR_BATCH_PAYLOAD_BLOCKS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lib/core/range_set.h"
#include "proto/fanmill.pb.h"
#include "ventilator/batch/estimates.h"
#include "ventilator/batch/task_list.h"

namespace fanmill::ventilator {

class PayloadBlocks {
 public:
  // `sleeps`: a payload is the decimal number of microseconds, hence the task's declared cost.
  // `expected_us`: the declared cost of tasks that have none of their own; 0: none.
  // `only_rank`: the costs in an append give the order of its tasks, and are no times. R140
  // `drops`: the rows of ended tasks may be deleted. R203
  PayloadBlocks(bool sleeps, uint64_t expected_us, bool only_rank = false, bool drops = false)
      : sleeps_(sleeps), only_rank_(only_rank), drops_(drops), expected_us_(expected_us) {}

  // `row`: of the manifest, that has the same. REQUIRES: append.first() == size(), and its columns
  // agree with its count.
  void Append(const pb::AppendTasks& append, uint64_t row);
  // The same, and leaves the bytes where they are until they prove to be needed.
  void AppendAbsent(const pb::AppendTasks& append, uint64_t row);
  // The first row that has bytes of a task that is not done, and that are not here; 0: none.
  uint64_t FirstAbsent() const;
  // What stands in a row, if its bytes are needed and not here.
  void Refill(uint64_t row, const pb::AppendTasks& append);
  uint64_t size() const { return size_; }
  uint64_t bytes() const { return bytes_; }  // held in memory
  uint64_t expected_us() const;              // sum of declared costs
  // Whether two tasks may have different declared costs: only then is any order better.
  bool costs_vary() const { return costs_vary_; }
  bool times_vary() const { return costs_vary_ && !only_rank_; }

  // Their ranks replace the declared ones. Returns false if nothing has changed. R221
  bool SetEstimates(Estimates estimates);
  const Estimates& estimates() const { return estimates_; }

  uint64_t Rank(uint64_t task) const;  // The task with the highest one goes first.
  // Returns the declared run time, or 0.
  uint64_t CostUs(uint64_t task) const { return only_rank_ ? expected_us_ : Rank(task); }
  // Returns the task's bytes, which are empty while absent. It writes a range's value to `digits`.
  std::string_view Payload(uint64_t task, std::string& digits) const;
  uint32_t PayloadSize(uint64_t task) const;  // with the task's attachment
  // Whether one chunk can carry both: bytes, values of one range, or nothing.
  bool SameKind(uint64_t a, uint64_t b) const;
  // Where the run of tasks of the kind of `task` ends; at most `end`.
  uint64_t KindEnd(uint64_t task, uint64_t end) const;
  bool HasBytes(uint64_t task) const { return At(task).kind == Kind::kBytes; }
  // Writes the tasks' payloads and costs into the chunk. REQUIRES: they are of one kind.
  void FillAll(const TaskList& tasks, pb::TaskChunk& chunk) const;

  void Done(uint64_t task);    // terminal: its bytes are not needed any more
  void Undone(uint64_t task);  // and yet they are; perhaps they are absent now
  void Free();                 // none is needed

  // ---- R203 -----------------------------------------------------------------------------------
  bool drops() const { return drops_; }
  // Adds the missing tasks below `end` as dropped ones, if the batch drops its values.
  void AppendDropped(uint64_t end);
  // Drops the blocks whose tasks have all ended, and returns their rows. The last block stays,
  // because a restart reads the number of tasks from its row.
  std::vector<uint64_t> DropSpent();
  uint64_t spent_bytes() const { return spent_bytes_; }  // of the blocks that have ended since then
  const RangeSet& dropped() const { return dropped_; }   // These tasks have no value any more.

 private:
  enum class Kind : uint8_t { kNone, kRange, kBytes };
  struct Block {
    uint64_t first = 0;
    uint64_t count = 0;
    Kind kind = Kind::kNone;
    int64_t start = 0, step = 0;  // kRange
    uint64_t cost_us = 0;         // of each, when costs is empty
    bool sleeps = false;          // kRange: the value of each task is its cost
    uint64_t row = 0;             // that has the last three as well; 0: there are none
    uint64_t open = 0;            // then: tasks not terminal
    std::string payloads;
    std::vector<uint32_t> offsets;  // count + 1 of them
    std::vector<uint64_t> costs;
    std::vector<std::string> attachments;  // one for each task, or none
    uint64_t attachment_bytes = 0;
    uint64_t end() const { return first + count; }
    void Empty();
    uint64_t bytes() const {
      return payloads.size() + sizeof(uint32_t) * offsets.size() + sizeof(uint64_t) * costs.size() +
             attachment_bytes;
    }
  };
  uint64_t IndexOf(uint64_t task) const;
  const Block& At(uint64_t task) const { return blocks_[IndexOf(task)]; }
  Block NewBlock(const pb::AppendTasks& append, uint64_t row) const;
  void Add(Block block);
  void Declare(const pb::AppendTasks& append, Block& block) const;
  uint64_t DeclaredSum(const Block& block) const;
  void MergeAlike();
  static bool Alike(const Block& a, const Block& b);

  bool sleeps_;
  bool only_rank_;
  bool drops_;
  uint64_t expected_us_;
  uint64_t size_ = 0;
  uint64_t bytes_ = 0;
  uint64_t open_blocks_ = 0;  // with a task that is not terminal, of those that have bytes
  uint64_t declared_us_ = 0;
  bool costs_vary_ = false;
  Estimates estimates_;
  RangeSet dropped_;
  std::vector<uint64_t> spent_;  // the first tasks of the blocks that DropSpent has to examine
  uint64_t spent_bytes_ = 0;
  uint64_t unmerged_ = 0;             // blocks that were dropped since the last merge
  std::vector<Block> blocks_;         // ascending, without gaps
  mutable uint64_t last_ = 0;         // index of the block that was asked for last
  mutable uint64_t absent_from_ = 0;  // no block before it has absent bytes that are needed
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_PAYLOAD_BLOCKS_H_
