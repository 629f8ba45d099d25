#include "sink/space_text.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/size_text.h"

namespace fanmill {
namespace {

constexpr size_t kBatchesNamedMax = 3;

// Returns the largest batches that have results, the largest first.
std::vector<const Batch*> Largest(const Batches& batches) {
  std::vector<const Batch*> largest;
  for (const auto& [number, batch] : batches.all()) {
    if (!batch.forgotten() && batch.bytes >= kMentionedBytesMin) largest.push_back(&batch);
  }
  std::ranges::stable_sort(largest, std::ranges::greater(), &Batch::bytes);
  largest.resize(std::min(largest.size(), kBatchesNamedMax));
  return largest;
}

uint64_t EndedBytes(const Batches& batches) {
  uint64_t bytes = 0;
  for (const auto& [number, batch] : batches.all()) {
    if (!batch.forgotten() && batch.fold.closed()) bytes += batch.bytes;
  }
  return bytes;
}

}  // namespace

std::string SpaceText(const Batches& batches, bool has_limit) {
  const std::vector<const Batch*> largest = Largest(batches);
  std::string uses;
  std::string ended;
  for (const Batch* batch : largest) {
    const uint32_t number = batch->fold.batch();
    absl::StrAppend(&uses, uses.empty() ? "Batch " : ", batch ", number,
                    uses.empty() ? " uses " : " ", SizeText(batch->bytes));
    if (batch->fold.closed()) absl::StrAppend(&ended, " ", number);
  }
  if (!uses.empty()) uses += ". ";
  uses += has_limit ? "To free space: " : "To free space: delete other files, or ";
  if (!ended.empty()) return uses + "fanmill prune" + ended;
  if (EndedBytes(batches) >= kMentionedBytesMin) return uses + "fanmill prune --keep N";
  if (largest.empty()) return "Other files use the space: delete some of them";
  return uses + "fanmill cancel " + std::to_string(largest.front()->fold.batch());
}

}  // namespace fanmill
