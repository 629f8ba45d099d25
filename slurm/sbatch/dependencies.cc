#include "slurm/sbatch/dependencies.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "batch/submit/array_pairs.h"
#include "lib/core/limits.h"
#include "lib/core/status_macros.h"
#include "slurm/query/jobs.h"
#include "slurm/query/selection.h"

namespace fanmill::slurm {
namespace {

enum class After : uint8_t { kOk, kAny, kCorresponding };

// The texts are valid names of jobs or elements.
using Dependencies = std::set<std::pair<std::string, After>>;

absl::StatusOr<Dependencies> ParseDependencies(const std::string& typed) {
  const std::map<std::string, After> kinds = {
      {"afterok", After::kOk}, {"afterany", After::kAny}, {"aftercorr", After::kCorresponding}};
  const absl::Status invalid = InvalidValue("dependency", typed,
                                            "afterok:ID, afterany:ID or aftercorr:ID; Fanmill "
                                            "supports no other kind");
  Dependencies all;
  if (typed.empty() || typed == "0") return all;
  for (const absl::string_view item : absl::StrSplit(typed, ',')) {
    Words words = absl::StrSplit(item, ':');
    if (words.size() == 1) words.insert(words.begin(), "afterany");
    const auto kind = kinds.find(absl::AsciiStrToLower(words[0]));
    if (kind == kinds.end()) return invalid;
    for (size_t i = 1; i < words.size(); ++i) {
      if (!ParseJobName(words[i]).has_value()) return invalid;
      all.emplace(words[i], kind->second);
    }
  }
  if (all.size() <= kEarlierBatchesMax) return all;
  return InvalidValue(
      "dependency", typed,
      absl::StrCat("at most ", kEarlierBatchesMax, " jobs; put them into an array"));
}

// Returns the job with only the named elements, or nullopt if there are none.
std::optional<Job> FindNamed(const std::vector<Job>& jobs, const JobName& name) {
  for (auto job = jobs.rbegin(); job != jobs.rend(); ++job) {
    Job named{.id = job->id, .record = {}, .elements = {}};
    std::ranges::copy_if(job->elements, std::back_inserter(named.elements),
                         [&](const Element& element) {
                           if (name.id != job->id) return element.raw_id == name.id;
                           return !name.indexes || name.indexes->Contains(element.index);
                         });
    if (named.elements.empty()) continue;
    named.record = job->record;
    named.is_whole = name.id == job->id && !name.indexes.has_value();
    return named;
  }
  return std::nullopt;
}

// Several elements of one array may be named.
void AddOnce(uint32_t batch, google::protobuf::RepeatedField<uint32_t>& batches) {
  if (std::ranges::count(batches, batch) == 0) batches.Add(batch);
}

absl::Status FollowJob(const Job& earlier, After kind, Request& job) {
  pb::Order& order = *job.spec.mutable_order();
  const uint32_t batch = earlier.record.batch();
  // After a success, the elements need no results, which may have been deleted.
  const bool needs_pairs =
      earlier.IsArray() && !job.array.indexes.empty() && earlier.record.phase() != pb::DONE;
  if (kind == After::kAny) {
    AddOnce(batch, *order.mutable_after_any());
  } else if (kind == After::kOk || !needs_pairs) {
    AddOnce(batch, *order.mutable_after());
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

// A batch can only wait for whole batches.
absl::Status FollowElements(const Job& earlier, After kind, Request& job) {
  if (kind == After::kCorresponding) {
    return Refusal(
        absl::StrCat("--dependency: aftercorr needs a whole array; use aftercorr:", earlier.id));
  }
  const auto is_met = [kind](const Element& element) {
    return kind == After::kAny ? element.HasEnded() : element.state == JobState::kCompleted;
  };
  if (std::ranges::all_of(earlier.elements, is_met)) return absl::OkStatus();
  if (kind == After::kOk &&
      std::ranges::count(job.spec.order().after(), earlier.record.batch()) == 0) {
    job.notices.push_back(absl::StrCat("--dependency: this job waits for all elements of array ",
                                       earlier.id, ", and is cancelled if any of them fails"));
  }
  return FollowJob(earlier, kind, job);
}

}  // namespace

absl::Status AddDependencies(client::Cluster& cluster, Request& job) {
  const absl::StatusOr<Dependencies> all =
      ParseDependencies(job.options.Last("dependency").value_or(""));
  if (!all.ok() || all->empty()) return all.status();
  Selection selection;
  for (const auto& each : *all)
    selection.ids.push_back(ParseJobName(each.first).value_or(JobName()));
  const absl::StatusOr<std::vector<Job>> jobs = ReadJobs(cluster, selection);
  if (!jobs.ok()) return jobs.status();
  auto name = selection.ids.begin();
  for (const auto& [text, kind] : *all) {
    const std::optional<Job> earlier = FindNamed(*jobs, *name++);
    if (!earlier.has_value()) {
      return absl::NotFoundError(
          absl::StrCat("--dependency: this cluster has no job ", text, "; sacct lists its jobs"));
    }
    RETURN_IF_ERROR((earlier->is_whole ? FollowJob : FollowElements)(*earlier, kind, job));
  }
  return cli::PairArrays(cluster, job.spec);
}

}  // namespace fanmill::slurm
