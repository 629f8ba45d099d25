#include "ventilator/batch/payload_blocks.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/limits.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kSumMax =
    std::numeric_limits<int64_t>::max();  // a signed sum elsewhere holds it

uint64_t Saturated(unsigned __int128 sum) {
  return static_cast<uint64_t>(std::min<unsigned __int128>(sum, kSumMax));
}

uint64_t SleepCost(std::string_view payload) {
  uint64_t cost = 0;
  const char* const end = payload.data() + payload.size();
  const auto [rest, error] = std::from_chars(payload.data(), end, cost);
  const bool number = error == std::errc() && rest == end;
  return number ? std::min(cost, kDurationMax) : 0;
}

uint64_t ValueCost(int64_t start, int64_t step, uint64_t task) {
  const auto value = static_cast<__int128>(start) + static_cast<__int128>(step) * task;
  return static_cast<uint64_t>(std::clamp<__int128>(value, 0, kDurationMax));
}

}  // namespace

// An empty one that is assigned would leave the memory where it is.
void PayloadBlocks::Block::Empty() {
  std::string().swap(payloads);
  std::vector<uint32_t>().swap(offsets);
  std::vector<uint64_t>().swap(costs);
  std::vector<std::string>().swap(attachments);
  attachment_bytes = 0;
}

void PayloadBlocks::Append(const pb::AppendTasks& append, uint64_t row) {
  FANMILL_CHECK(append.first() == size_, "tasks are appended without gaps");
  if (append.count() > 0) Add(NewBlock(append, row));
}

void PayloadBlocks::AppendAbsent(const pb::AppendTasks& append, uint64_t row) {
  Append(append, row);
  if (blocks_.empty() || blocks_.back().row != row) return;
  bytes_ -= blocks_.back().bytes();
  blocks_.back().Empty();
}

uint64_t PayloadBlocks::FirstAbsent() const {
  for (; absent_from_ < blocks_.size(); ++absent_from_) {
    const Block& block = blocks_[absent_from_];
    if (block.open > 0 && block.bytes() == 0) return block.row;
  }
  return 0;
}

void PayloadBlocks::Refill(uint64_t row, const pb::AppendTasks& append) {
  const auto found = std::ranges::lower_bound(blocks_, append.first(), {}, &Block::first);
  if (found == blocks_.end() || found->row != row || found->open == 0 || found->bytes() > 0) return;
  const uint64_t open = found->open;
  *found = NewBlock(append, row);
  found->open = open;
  bytes_ += found->bytes();
}

void PayloadBlocks::Add(Block block) {
  declared_us_ = std::min(kSumMax, declared_us_ + DeclaredSum(block));
  if (!block.costs.empty() || (block.sleeps && block.step != 0) ||
      (!blocks_.empty() && blocks_.back().cost_us != block.cost_us)) {
    costs_vary_ = true;
  }
  size_ = block.end();
  bytes_ += block.bytes();
  open_blocks_ += block.open > 0 ? 1 : 0;
  if (!blocks_.empty() && Alike(blocks_.back(), block)) {
    blocks_.back().count += block.count;
  } else {
    blocks_.push_back(std::move(block));
  }
}

PayloadBlocks::Block PayloadBlocks::NewBlock(const pb::AppendTasks& append, uint64_t row) const {
  Block block;
  block.first = append.first();
  block.count = append.count();
  if (append.has_range()) {
    block.kind = Kind::kRange;
    block.start = append.range().start();
    block.step = append.range().step();
  } else if (!append.payloads().empty() || !append.attachment().empty()) {
    block.kind = Kind::kBytes;
    block.payloads = append.payloads();
    block.offsets.reserve(append.count() + 1);
    block.offsets.push_back(0);
    for (const uint32_t size : append.payload_size()) {
      block.offsets.push_back(block.offsets.back() + size);
    }
    for (const std::string& attachment : append.attachment()) {
      block.attachments.push_back(attachment);
      block.attachment_bytes += sizeof(std::string) + attachment.size();
    }
  }
  Declare(append, block);
  if (block.bytes() > 0) block.row = row, block.open = block.count;
  return block;
}

void PayloadBlocks::Declare(const pb::AppendTasks& append, Block& block) const {
  block.cost_us = expected_us_;
  if (append.cost_us_size() > 0) {
    block.costs.assign(append.cost_us().begin(), append.cost_us().end());
  } else if (sleeps_ && block.kind == Kind::kBytes) {
    for (uint64_t i = 0; i < block.count; ++i) {
      block.costs.push_back(
          SleepCost(std::string_view(block.payloads)
                        .substr(block.offsets[i], block.offsets[i + 1] - block.offsets[i])));
    }
  } else if (sleeps_ && block.kind == Kind::kRange) {
    block.sleeps = true;
    block.cost_us = ValueCost(block.start, block.step, block.first);
  }
  if (block.costs.empty() ||
      std::ranges::adjacent_find(block.costs, std::ranges::not_equal_to{}) != block.costs.end()) {
    return;
  }
  block.cost_us = block.costs.front();
  std::vector<uint64_t>().swap(block.costs);
}

uint64_t PayloadBlocks::DeclaredSum(const Block& block) const {
  using Wide = unsigned __int128;
  if (!block.costs.empty()) {
    Wide sum = 0;
    for (const uint64_t cost : block.costs) sum += cost;
    return Saturated(sum);
  }
  if (!block.sleeps || block.step == 0) {
    return Saturated(Wide{block.cost_us} * block.count);
  }
  // An arithmetic series; values below 0 cost nothing, which its ends show well enough.
  const uint64_t last = ValueCost(block.start, block.step, block.end() - 1);
  return Saturated((Wide{block.cost_us} + last) * block.count / 2);
}

bool PayloadBlocks::Alike(const Block& a, const Block& b) {
  return a.row == 0 && b.row == 0 && a.kind == b.kind && a.start == b.start && a.step == b.step &&
         a.sleeps == b.sleeps && (a.sleeps || a.cost_us == b.cost_us);
}

uint64_t PayloadBlocks::IndexOf(uint64_t task) const {
  if (last_ < blocks_.size() && task >= blocks_[last_].first && task < blocks_[last_].end()) {
    return last_;
  }
  const auto after = std::ranges::upper_bound(blocks_, task, {}, &Block::first);
  FANMILL_CHECK(after != blocks_.begin() && task < (after - 1)->end(), "no such task");
  last_ = static_cast<uint64_t>(after - blocks_.begin()) - 1;
  return last_;
}

uint64_t PayloadBlocks::expected_us() const {
  using Wide = unsigned __int128;
  return only_rank_ ? Saturated(Wide{expected_us_} * size_) : declared_us_;
}

bool PayloadBlocks::SetEstimates(Estimates estimates) {
  if (!only_rank_ || estimates == estimates_) return false;
  estimates_ = std::move(estimates);
  costs_vary_ = true;
  return true;
}

uint64_t PayloadBlocks::Rank(uint64_t task) const {
  if (const Estimates::Entry* estimate = estimates_.Find(task)) return estimate->rank;
  const Block& block = At(task);
  if (!block.costs.empty()) return block.costs[task - block.first];
  if (block.sleeps) return ValueCost(block.start, block.step, task);
  return block.cost_us;
}

uint32_t PayloadBlocks::PayloadSize(uint64_t task) const {
  const Block& block = At(task);
  if (block.offsets.empty()) return 0;
  const uint64_t index = task - block.first;
  const size_t attached = block.attachments.empty() ? 0 : block.attachments[index].size();
  return block.offsets[index + 1] - block.offsets[index] + static_cast<uint32_t>(attached);
}

std::string_view PayloadBlocks::Payload(uint64_t task, std::string& digits) const {
  const Block& block = At(task);
  if (block.kind == Kind::kRange) {
    digits = std::to_string(block.start + static_cast<int64_t>(task) * block.step);
    return digits;
  }
  if (block.offsets.empty()) return {};
  const uint64_t index = task - block.first;
  return std::string_view(block.payloads)
      .substr(block.offsets[index], block.offsets[index + 1] - block.offsets[index]);
}

bool PayloadBlocks::SameKind(uint64_t a, uint64_t b) const {
  const Block& of_a = At(a);
  const Block& of_b = At(b);
  return of_a.kind == of_b.kind && of_a.start == of_b.start && of_a.step == of_b.step;
}

uint64_t PayloadBlocks::KindEnd(uint64_t task, uint64_t end) const {
  uint64_t reach = At(task).end();
  while (reach < end && SameKind(task, reach)) reach = At(reach).end();
  return std::min(reach, end);
}

void PayloadBlocks::FillAll(const TaskList& tasks, pb::TaskChunk& chunk) const {
  auto& costs = *chunk.mutable_cost_us();  // R140
  for (uint64_t i = 0; i < (times_vary() ? tasks.size() : 1); ++i) costs.Add(CostUs(tasks[i]));
  if (std::ranges::adjacent_find(costs, std::ranges::not_equal_to{}) == costs.end()) {
    costs.Truncate(costs[0] == 0 ? 0 : 1);
  }
  const Block& first = At(tasks[0]);
  if (first.kind == Kind::kRange) {
    chunk.mutable_range()->set_start(first.start);
    chunk.mutable_range()->set_step(first.step);
  }
  if (first.kind != Kind::kBytes) return;
  chunk.mutable_payload_size()->Reserve(static_cast<int>(tasks.size()));
  for (uint64_t i = 0; i < tasks.size(); ++i) {
    const Block& block = At(tasks[i]);
    FANMILL_CHECK(!block.offsets.empty(), "an unsent task must have its payload");
    const uint64_t index = tasks[i] - block.first;
    const uint32_t size = block.offsets[index + 1] - block.offsets[index];
    chunk.add_payload_size(size);
    chunk.mutable_payloads()->append(block.payloads, block.offsets[index], size);
    if (block.attachments.empty() && chunk.attachment().empty()) continue;
    while (chunk.attachment_size() < chunk.payload_size_size()) chunk.add_attachment();
    if (!block.attachments.empty())
      *chunk.mutable_attachment()->rbegin() = block.attachments[index];
  }
}

void PayloadBlocks::Done(uint64_t task) {
  if (open_blocks_ == 0) return;
  Block& block = blocks_[IndexOf(task)];
  if (block.open == 0 || --block.open > 0) return;
  --open_blocks_;
  if (drops_) {
    spent_.push_back(block.first);
    spent_bytes_ += block.bytes();
  }
  bytes_ -= block.bytes();
  block.Empty();
}

void PayloadBlocks::Undone(uint64_t task) {
  const uint64_t index = IndexOf(task);
  if (blocks_[index].row == 0 || blocks_[index].open++ > 0) return;
  ++open_blocks_;
  absent_from_ = std::min(absent_from_, index);
}

void PayloadBlocks::Free() {
  std::vector<Block>().swap(blocks_);
  estimates_ = {};
  bytes_ = open_blocks_ = 0;
  last_ = absent_from_ = 0;
  spent_.clear();
}

void PayloadBlocks::AppendDropped(uint64_t end) {
  if (!drops_ || end <= size_) return;
  dropped_.Add(size_, end);
  pb::AppendTasks gap;
  gap.set_first(size_);
  gap.set_count(end - size_);
  Append(gap, 0);
}

std::vector<uint64_t> PayloadBlocks::DropSpent() {
  std::vector<uint64_t> rows;
  spent_bytes_ = 0;
  for (const uint64_t first : std::exchange(spent_, {})) {
    Block& block = blocks_[IndexOf(first)];
    if (block.row == 0 || block.open > 0) continue;  // The sink has lost one of its ends. R110
    if (&block == &blocks_.back()) {
      spent_.push_back(first);
      continue;
    }
    rows.push_back(std::exchange(block.row, 0));
    dropped_.Add(block.first, block.end());
    block.kind = Kind::kNone;
    block.start = block.step = 0;
    block.cost_us = expected_us_;
  }
  // A merge visits all blocks, so it waits until it can remove half of them.
  unmerged_ += rows.size();
  if (2 * unmerged_ >= blocks_.size()) MergeAlike();
  return rows;
}

void PayloadBlocks::MergeAlike() {
  std::vector<Block> merged;
  for (Block& block : blocks_) {
    if (!merged.empty() && Alike(merged.back(), block)) {
      merged.back().count += block.count;
    } else {
      merged.push_back(std::move(block));
    }
  }
  blocks_ = std::move(merged);
  unmerged_ = last_ = absent_from_ = 0;
}

}  // namespace fanmill::ventilator
