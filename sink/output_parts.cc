#include "sink/output_parts.h"

#include <algorithm>
#include <utility>

namespace fanmill {

bool OutputParts::Add(uint64_t sequence, const pb::OutputPart& part, uint64_t row_bytes) {
  if (part.part() >= kPartsPerStreamMax) return false;
  Output& output = outputs_[Key{part.task(), part.chunk(), part.stream()}];
  if (output.claimed_by != 0) return true;
  if (output.rows.size() <= part.part()) output.rows.resize(part.part() + 1);
  if (output.rows[part.part()] != 0) return true;
  output.rows[part.part()] = sequence;
  output.bytes += row_bytes;  // The commit has removed the part's own bytes.
  return true;
}

bool OutputParts::Has(const pb::OutputPart& part) const {
  const auto found = outputs_.find(Key{part.task(), part.chunk(), part.stream()});
  if (found == outputs_.end()) return false;
  const Output& output = found->second;
  if (output.claimed_by != 0) return true;
  return part.part() < output.rows.size() && output.rows[part.part()] != 0;
}

bool OutputParts::IsWhole(uint64_t chunk, const pb::LargeOutput& large) const {
  if (large.parts() == 0) return true;
  const auto found = outputs_.find(Key{large.task(), chunk, large.stream()});
  if (found == outputs_.end() || found->second.rows.size() < large.parts()) return false;
  const auto end = found->second.rows.begin() + large.parts();
  return std::find(found->second.rows.begin(), end, 0) == end;
}

bool OutputParts::Claim(uint64_t sequence, const pb::ResultChunk& chunk,
                        absl::FunctionRef<bool(uint64_t task)> is_news) {
  for (const pb::LargeOutput& large : chunk.large()) {
    if (is_news(large.task()) && !IsWhole(chunk.chunk(), large)) return false;
  }
  for (const pb::LargeOutput& large : chunk.large()) {
    if (large.parts() == 0 || !is_news(large.task())) continue;
    Output& output = outputs_[Key{large.task(), chunk.chunk(), large.stream()}];
    if (output.claimed_by != 0) continue;
    output.rows.resize(large.parts());
    output.claimed_by = sequence;
  }
  return true;
}

const std::vector<uint64_t>* OutputParts::Claimed(uint64_t task, uint64_t chunk,
                                                  uint32_t stream) const {
  const auto found = outputs_.find(Key{task, chunk, stream});
  return found == outputs_.end() || found->second.claimed_by == 0 ? nullptr : &found->second.rows;
}

void OutputParts::KeepOnly(uint64_t task, uint64_t chunk) {
  if (outputs_.empty()) return;
  for (auto at = outputs_.lower_bound(Key{task, 0, 0});
       at != outputs_.end() && at->first.task == task;) {
    const bool stays = at->first.chunk == chunk || at->second.claimed_by != 0;  // R295
    at = stays ? std::next(at) : outputs_.erase(at);
  }
}

void OutputParts::Unclaim(uint64_t sequence, uint64_t task, uint64_t chunk) {
  for (auto at = outputs_.lower_bound(Key{task, chunk, 0});
       at != outputs_.end() && at->first.task == task && at->first.chunk == chunk;) {
    at = at->second.claimed_by == sequence ? outputs_.erase(at) : std::next(at);
  }
}

void OutputParts::ForgetClaimedBy(const std::vector<uint64_t>& rows) {
  absl::erase_if(outputs_, [&rows](const auto& entry) {
    return std::ranges::binary_search(rows, entry.second.claimed_by);
  });
}

std::pair<std::vector<uint64_t>, uint64_t> OutputParts::Discard(uint64_t task, uint64_t chunk,
                                                                uint32_t stream) {
  const auto found = outputs_.find(Key{task, chunk, stream});
  if (found == outputs_.end() || found->second.claimed_by != 0) return {};
  Output output = std::move(found->second);
  outputs_.erase(found);
  std::erase(output.rows, 0);
  return {std::move(output.rows), output.bytes};
}

std::vector<pb::OutputPart> OutputParts::Unclaimed() const {
  std::vector<pb::OutputPart> parts;
  for (const auto& [key, output] : outputs_) {
    if (output.claimed_by != 0) continue;
    pb::OutputPart& part = parts.emplace_back();
    part.set_task(key.task);
    part.set_chunk(key.chunk);
    part.set_stream(key.stream);
    part.set_part(kDiscardingPart);
    part.set_attempt(1);  // A valid part needs these two.
    part.set_bytes("-");
  }
  return parts;
}

void OutputParts::Save(absl::FunctionRef<void(const pb::KeptOutput&)> take) const {
  for (const auto& [key, output] : outputs_) {
    pb::KeptOutput kept;
    kept.set_task(key.task);
    kept.set_chunk(key.chunk);
    kept.set_stream(key.stream);
    kept.mutable_rows()->Add(output.rows.begin(), output.rows.end());
    kept.set_claimed_by(output.claimed_by);
    kept.set_bytes(output.bytes);
    take(kept);
  }
}

void OutputParts::Load(const pb::KeptOutput& kept) {
  Output& output = outputs_[Key{kept.task(), kept.chunk(), kept.stream()}];
  output.rows.assign(kept.rows().begin(), kept.rows().end());
  output.claimed_by = kept.claimed_by();
  output.bytes = kept.bytes();
}

}  // namespace fanmill
