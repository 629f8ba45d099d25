#include "cli/batch/array_pairs.h"

#include <cstdint>
#include <optional>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/input/array_range.h"
#include "lib/client/value_reader.h"
#include "lib/core/limits.h"
#include "lib/core/range_set.h"

namespace fanmill::cli {
namespace {

constexpr size_t kPartnerRangesMax = 200'000;  // They fit into a spec.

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
      Say(absl::StrCat("the array of batch ", batch, " has no index ", *index,
                       ", so --after-each pairs the tasks by position: the first with the first"));
      return absl::OkStatus();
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
  return cluster.Require(kRevisionRepeats, "--after-each on a part of an array");
}

}  // namespace fanmill::cli
