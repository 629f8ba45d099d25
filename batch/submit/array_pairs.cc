#include "batch/submit/array_pairs.h"

#include <cstdint>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/input/array_range.h"
#include "lib/client/value_reader.h"
#include "lib/core/range_set.h"

namespace fanmill::cli {
namespace {

constexpr size_t kPartnerRangesMax = 200'000;  // They fit into a spec.

// Returns true if both arrays have an index, but at different positions.
bool ShiftsIndex(const std::vector<ArrayRange>& one, const std::vector<ArrayRange>& other) {
  ArrayNumbers left(one);
  ArrayNumbers right(other);
  int64_t lead = 0;
  for (auto a = left.Next(), b = right.Next(); a.has_value() && b.has_value();) {
    const int step = a < b ? 1 : b < a ? -1 : 0;
    if (step == 0 && lead != 0) return true;
    lead += step;
    if (step >= 0) a = left.Next();
    if (step <= 0) b = right.Next();
  }
  return false;
}

}  // namespace

absl::Status PairArrays(client::Cluster& cluster, pb::Spec& spec) {
  spec.clear_partners();
  const uint32_t batch = spec.order().after_each();
  if (batch == 0 || spec.array().empty()) return absl::OkStatus();
  const absl::StatusOr<pb::Spec> earlier = client::ValueReader(cluster, batch).ReadSpec();
  if (!earlier.ok())
    return absl::IsNotFound(earlier.status()) ? absl::OkStatus() : earlier.status();
  const auto own_parts = ParseArray(spec.array());
  const auto its_parts = ParseArray(earlier->array());
  if (!own_parts.ok() || !its_parts.ok() || spec.array() == earlier->array()) {
    return absl::OkStatus();
  }
  ArrayNumbers own(*own_parts);
  ArrayNumbers its(*its_parts);
  RangeSet partners;
  uint64_t number = 0;
  while (const std::optional<int64_t> index = own.Next()) {
    std::optional<int64_t> found;
    do {
      found = its.Next();
      ++number;
    } while (found.has_value() && found < index);
    if (found != index) {
      if (!ShiftsIndex(*own_parts, *its_parts)) return absl::OkStatus();  // They pair by position.
      return absl::InvalidArgumentError(
          absl::StrCat("--after-each: the array of batch ", batch, " has no index ", *index,
                       ", but has others of this array; narrow --array, or use --after"));
    }
    if (partners.range_count() <= kPartnerRangesMax) partners.Add(number);
  }
  if (partners.range_count() > kPartnerRangesMax) {
    return absl::InvalidArgumentError(absl::StrCat("--after-each: this array has more than ",
                                                   kPartnerRangesMax, " gaps in that of batch ",
                                                   batch, "; split it, or use --after"));
  }
  if (partners.size() == number) return absl::OkStatus();  // The positions give the same pairs.
  *spec.mutable_partners() = partners.Pack();
  return absl::OkStatus();
}

}  // namespace fanmill::cli
