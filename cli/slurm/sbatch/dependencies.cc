#include "cli/slurm/sbatch/dependencies.h"

#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "cli/batch/array_pairs.h"
#include "cli/slurm/query/jobs.h"
#include "lib/core/limits.h"

namespace fanmill::slurm {
namespace {

enum class After : uint8_t { kOk, kAny, kCorresponding };

using Dependencies = std::set<std::pair<uint64_t, After>>;

absl::StatusOr<Dependencies> ParseDependencies(const std::string& typed) {
  const std::map<std::string, After> kinds = {
      {"afterok", After::kOk}, {"afterany", After::kAny}, {"aftercorr", After::kCorresponding}};
  const absl::Status invalid = InvalidValue("dependency", typed,
                                            "afterok:ID, afterany:ID or aftercorr:ID, with the ids "
                                            "of whole jobs; Fanmill supports no other kind");
  Dependencies all;
  if (typed.empty() || typed == "0") return all;
  for (const absl::string_view item : absl::StrSplit(typed, ',')) {
    Words words = absl::StrSplit(item, ':');
    if (words.size() == 1) words.insert(words.begin(), "afterany");
    const auto kind = kinds.find(absl::AsciiStrToLower(words[0]));
    if (kind == kinds.end()) return invalid;
    for (size_t i = 1; i < words.size(); ++i) {
      uint64_t id = 0;
      if (!absl::SimpleAtoi(absl::StripSuffix(words[i], "_*"), &id) || id >= kFirstElementId)
        return invalid;
      all.emplace(id, kind->second);
    }
  }
  if (all.size() <= kEarlierBatchesMax) return all;
  return InvalidValue(
      "dependency", typed,
      absl::StrCat("at most ", kEarlierBatchesMax, " jobs; put them into an array"));
}

absl::Status Follow(const Job& earlier, After kind, Request& job) {
  pb::Order& order = *job.spec.mutable_order();
  const uint32_t batch = earlier.record.batch();
  // After a success, the elements need no results, which may have been deleted.
  const bool needs_pairs =
      earlier.IsArray() && !job.array.indexes.empty() && earlier.record.phase() != pb::DONE;
  if (kind == After::kAny) {
    order.add_after_any(batch);
  } else if (kind == After::kOk || !needs_pairs) {
    order.add_after(batch);
  } else if (order.after_each() == 0 &&
             std::ranges::includes(earlier.elements, job.array.indexes, {}, &Element::index)) {
    order.set_after_each(batch);
  } else {
    return Refusal(
        "--dependency: aftercorr can name one array, which must have each index of this one; use "
        "afterok");
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status AddDependencies(client::Cluster& cluster, Request& job) {
  const absl::StatusOr<Dependencies> all =
      ParseDependencies(job.options.Last("dependency").value_or(""));
  if (!all.ok() || all->empty()) return all.status();
  Selection selection;
  for (const auto& each : *all) selection.ids.push_back({each.first, std::nullopt});
  const absl::StatusOr<std::vector<Job>> jobs = ReadJobs(cluster, selection);
  if (!jobs.ok()) return jobs.status();
  for (const auto& [id, kind] : *all) {
    const auto earlier = std::ranges::find(*jobs, id, &Job::id);
    if (earlier == jobs->end()) {
      return absl::NotFoundError(
          absl::StrCat("--dependency: this cluster has no job ", id, "; sacct lists its jobs"));
    }
    if (absl::Status follows = Follow(*earlier, kind, job); !follows.ok()) return follows;
  }
  return cli::PairArrays(cluster, job.spec);
}

}  // namespace fanmill::slurm
