#include "cli/batch/retry_order.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/batch_names.h"
#include "batch/output/family_words.h"
#include "batch/submit/array_pairs.h"
#include "lib/client/result_reader.h"
#include "lib/core/range_algebra.h"
#include "lib/core/task_numbers.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

using client::Family;
using client::Relative;

std::set<uint32_t> BatchesNamedBy(const pb::Order& order) {
  std::set<uint32_t> batches(order.after().begin(), order.after().end());
  batches.insert(order.after_any().begin(), order.after_any().end());
  if (order.after_each() != 0) batches.insert(order.after_each());
  return batches;
}

void AddBatchOnce(uint32_t batch, google::protobuf::RepeatedField<uint32_t>& batches) {
  if (std::ranges::count(batches, batch) == 0) batches.Add(batch);
}

// Returns the end of the sentence "the retry has to follow ...", or "" if all tasks may still
// succeed.
std::string WhyUnmet(const Family& family, const RangeSet& needed) {
  const RangeSet lacking = family.Unmended(needed);
  if (lacking.empty()) return "";
  const uint32_t first = family.first();
  const RangeSet absent = Subtract(lacking, family.batches.at(first).tasks);
  if (!absent.empty()) return absl::StrCat(TasksText(first, absent), ", which that batch lacks");
  const RangeSet failed = Subtract(lacking, family.unknown);
  if (failed.empty()) {
    return absl::StrCat("batch ", first,
                        ", and the results that would show its success are deleted");
  }
  const std::string command = RetryCommand(family, failed);
  return absl::StrCat(TasksText(first, failed), ", which ", failed.size() == 1 ? "has" : "have",
                      " not succeeded", command.empty() ? "" : "; first run: ", command);
}

std::string HowToRepeatOnly(uint32_t batch, const RangeSet& tasks) {
  if (tasks.empty()) return "";
  return absl::StrCat(". To repeat only the tasks that can run, name them: ", batch, ".",
                      NumbersText(tasks));
}

// Returns the numbers of the tasks that have run, which proves that their condition was met.
absl::StatusOr<RangeSet> ReadTasksThatRan(client::Cluster& cluster, const Relative& batch) {
  RangeSet ran = batch.ok;
  if (batch.failed.empty()) return ran;
  const TaskNumbers numbers(batch.tasks.Pack());
  client::ResultReader failures(cluster, batch.status.progress.batch());
  failures.OnlyFailed();
  while (true) {
    const absl::StatusOr<std::optional<client::Result>> next = failures.Next(Duration{0});
    if (!next.ok()) return next.status();
    const std::optional<client::Result>& result = *next;
    if (!result.has_value()) return ran;
    if (result->status != pb::CANCELLED) ran.Add(numbers.NumberOf(result->task));
  }
}

class RetryOrder {
 public:
  RetryOrder(client::Cluster& cluster, const Relative& repeated, const pb::Order& inherited,
             pb::Spec& spec)
      : cluster_(cluster),
        repeated_(repeated),
        inherited_(inherited),
        typed_(spec.order()),
        spec_(spec) {}

  absl::Status Write(const RangeSet& numbers) {
    pb::Order wanted = inherited_;
    wanted.MergeFrom(typed_);
    spec_.clear_order();
    spec_.clear_conditions();
    spec_.clear_unblocked();
    if (absl::Status read = ReadFamilies(BatchesNamedBy(wanted)); !read.ok()) return read;
    stand_ins_ = BatchesNamedBy(typed_);
    for (const uint32_t batch : BatchesNamedBy(inherited_)) {
      if (!family_of_.contains(batch)) continue;  // A typed --after-each has replaced it.
      for (const auto& [id, each] : FamilyOf(batch).batches) stand_ins_.erase(id);
    }
    if (inherited_.after_each() != 0) stand_ins_.erase(typed_.after_each());
    for (const uint32_t batch : wanted.after_any()) KeepAfterAny(batch);
    for (const uint32_t batch : std::set<uint32_t>(wanted.after().begin(), wanted.after().end())) {
      if (absl::Status kept = KeepAfter(batch); !kept.ok()) return kept;
    }
    return wanted.after_each() == 0 ? absl::OkStatus()
                                    : KeepAfterEach(wanted.after_each(), numbers);
  }

  EarlierStages Stages() const {
    EarlierStages stages;
    for (const auto& [batch, index] : family_of_) {
      stages.all.add_after_any(batch);
      const Relative& each = families_[index].batches.at(batch);
      if (each.open.empty() && !each.ok.empty()) stages.finished.push_back(batch);
      if (batch != families_[index].first()) stages.newest_retry = batch;
    }
    return stages;
  }

 private:
  // The newest batch comes first, because its family includes its origins, however old they are.
  absl::Status ReadFamilies(const std::set<uint32_t>& batches) {
    for (const uint32_t batch : std::vector<uint32_t>(batches.rbegin(), batches.rend())) {
      if (family_of_.contains(batch)) continue;
      absl::StatusOr<Family> family = client::ReadFamily(cluster_, batch);
      if (!family.ok()) return family.status();
      for (const auto& [id, each] : family->batches) family_of_.emplace(id, families_.size());
      families_.push_back(*std::move(family));
    }
    return absl::OkStatus();
  }

  void KeepAfterAny(uint32_t batch) {
    AddBatchOnce(batch, *spec_.mutable_conditions()->mutable_after_any());
    for (const auto& [id, each] : FamilyOf(batch).batches) {
      if (id < batch || (id > batch && each.status.ended())) continue;
      AddBatchOnce(id, *spec_.mutable_order()->mutable_after_any());
    }
  }

  absl::Status KeepAfter(uint32_t batch) {
    const Family& family = FamilyOf(batch);
    if (IsRelaxed(batch)) return absl::OkStatus();
    const Relative& named = family.batches.at(batch);
    const bool is_done = named.status.phase == pb::DONE;
    RangeSet needed = named.tasks;
    if (needed.empty() && !is_done) needed = family.batches.at(family.first()).tasks;
    const bool has_run = repeated_.status.progress.started() || !repeated_.failed.empty();
    needed =
        Subtract(needed, has_run && !IsTyped(batch) ? family.unknown : Vouched(family, needed));
    std::string why = WhyUnmet(family, needed);
    const pb::BatchProgress& progress = named.status.progress;
    if (named.status.is_cancelled() && batch == family.first() && !progress.sealed() &&
        !progress.only_phase()) {
      why = absl::StrCat("batch ", batch, ", which was stopped before it had all its input; ",
                         "submit it again, and name the new batch with --after");
    }
    if (why.empty()) {
      if (is_done) Await(batch, 0);
      for (const auto& [id, each] : family.batches) {
        const bool is_live = !each.status.ended() && !each.status.is_cancelled() &&
                             !each.status.progress.has_halted();
        if (is_live && !Intersect(each.tasks, needed).empty()) Await(id, each.failed.size());
      }
    } else if (!AwaitHalt(batch)) {
      return ReplaceOrRefuse(batch, why);
    }
    spec_.mutable_conditions()->add_after(batch);
    return absl::OkStatus();
  }

  // A batch that halts for its successes needs no others. Returns true if there is such a batch.
  bool AwaitHalt(uint32_t batch) {
    uint32_t halting = 0;
    for (const auto& [id, each] : FamilyOf(batch).batches) {
      const bool may_halt = id == batch && each.halts_on_ok && !each.open.empty();
      if (may_halt || (id >= batch && each.status.progress.halted().on_ok())) halting = id;
    }
    if (halting != 0) Await(halting, 0);
    return halting != 0;
  }

  absl::Status KeepAfterEach(uint32_t batch, const RangeSet& numbers) {
    const Family& family = FamilyOf(batch);
    if (IsRelaxed(batch)) return absl::OkStatus();
    const bool is_inherited = family.batches.contains(inherited_.after_each());
    if (!is_inherited) {
      spec_.mutable_order()->set_after_each(batch);
      if (absl::Status paired = PairArrays(cluster_, spec_); !paired.ok()) return paired;
    }
    RangeSet needed = PartnersOf(spec_, numbers);
    if (!family.unknown.empty() && is_inherited) {
      const absl::StatusOr<RangeSet> ran = ReadTasksThatRan(cluster_, repeated_);
      if (!ran.ok()) return ran.status();
      needed = Subtract(std::move(needed), Intersect(family.unknown, PartnersOf(spec_, *ran)));
    }
    if (const std::string why = WhyUnmet(family, needed); !why.empty()) {
      const RangeSet others = Subtract(numbers, FollowersOf(spec_, family.Unmended(needed)));
      return ReplaceOrRefuse(batch, why + HowToRepeatOnly(spec_.retry_of(), others));
    }
    spec_.mutable_conditions()->set_after_each(batch);
    // The ventilator pairs tasks with only one batch, so the retry awaits the others as a whole.
    const auto awaited_in = [&needed](const auto& entry) {
      return Intersect(entry.second.open, needed).size();
    };
    const auto busiest = std::ranges::max_element(family.batches, {}, awaited_in);
    const uint32_t paired = awaited_in(*busiest) == 0 ? batch : busiest->first;
    spec_.mutable_order()->set_after_each(paired);
    for (const auto& entry : family.batches) {
      if (entry.first == paired || awaited_in(entry) == 0) continue;
      Await(entry.first, entry.second.failed.size());
    }
    // A second copy of a task that has succeeded may still run. R170
    const Relative& partner = family.batches.at(paired);
    const RangeSet gated = partner.status.ended() ? RangeSet() : Unite(partner.open, partner.ok);
    const RangeSet unblocked = Subtract(numbers, FollowersOf(spec_, Intersect(gated, needed)));
    if (!unblocked.empty()) *spec_.mutable_unblocked() = unblocked.Pack();
    return absl::OkStatus();
  }

  // The failures so far are mended in other batches, or are not needed.
  void Await(uint32_t batch, uint64_t failed) {
    pb::Order& order = *spec_.mutable_order();
    if (std::ranges::count(order.after(), batch) > 0) return;
    order.add_after(batch);
    if (failed == 0) return;
    pb::Excused& excused = *order.add_excused();
    excused.set_batch(batch);
    excused.set_failed(failed);
  }

  // Returns true if the user has replaced the inherited condition by --after-any.
  bool IsRelaxed(uint32_t batch) const {
    const auto is_relative = [&](uint32_t id) { return FamilyOf(batch).batches.contains(id); };
    return !IsTyped(batch) && std::ranges::any_of(typed_.after_any(), is_relative);
  }

  // Returns the tasks with deleted results, if the user has named a retry that stands for them.
  RangeSet Vouched(const Family& family, const RangeSet& needed) const {
    const auto is_retry = [&family](uint32_t id) {
      if (id == family.first() || !family.batches.contains(id)) return false;
      const client::BatchStatus& status = family.batches.at(id).status;
      return !status.ended() || status.phase == pb::DONE;
    };
    RangeSet unknown = Intersect(needed, family.unknown);
    if (unknown.empty() || std::ranges::none_of(typed_.after(), is_retry)) return {};
    Say(absl::StrCat("results of batch ", family.first(), " or of its retries are deleted, so it ",
                     "is unknown whether --after covers all its failures"));
    return unknown;
  }

  // A user may have submitted the failed stage again instead of retrying it.
  absl::Status ReplaceOrRefuse(uint32_t batch, const std::string& why) {
    const auto newer = stand_ins_.upper_bound(batch);
    if (newer == stand_ins_.end() || IsTyped(batch)) {
      return absl::InvalidArgumentError(
          absl::StrCat("the retry of batch ", spec_.retry_of(), " has to follow ", why,
                       IsTyped(batch) ? "" : ". To drop the order, add --no-order"));
    }
    Say(absl::StrCat("batch ", batch, " has not succeeded; the retry follows batch ", *newer,
                     " in its place"));
    stand_ins_.erase(newer);
    return absl::OkStatus();
  }

  bool IsTyped(uint32_t batch) const {
    return typed_.after_each() == batch || std::ranges::count(typed_.after(), batch) > 0;
  }
  const Family& FamilyOf(uint32_t batch) const { return families_[family_of_.at(batch)]; }

  client::Cluster& cluster_;
  const Relative& repeated_;
  const pb::Order& inherited_;
  const pb::Order typed_;
  pb::Spec& spec_;
  std::vector<Family> families_;
  std::map<uint32_t, size_t> family_of_;
  std::set<uint32_t> stand_ins_;  // typed batches outside the families of inherited conditions
};

bool HasUnsuccessfulTasks(client::Cluster& cluster, uint32_t batch) {
  const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  return status.ok() && (status->progress.failed() > 0 || status->is_cancelled() ||
                         status->phase == pb::BATCH_FAILED);
}

}  // namespace

absl::StatusOr<EarlierStages> KeepOrder(client::Cluster& cluster, const Relative& repeated,
                                        const pb::Order& inherited, const RangeSet& numbers,
                                        pb::Spec& spec) {
  RetryOrder order(cluster, repeated, inherited, spec);
  if (absl::Status written = order.Write(numbers); !written.ok()) return written;
  return order.Stages();
}

absl::Status FollowRetries(client::Cluster& cluster, pb::Spec& spec) {
  const pb::Order typed = spec.order();
  pb::Order failed;
  pb::Order rest = typed;
  rest.clear_after();
  for (const uint32_t batch : typed.after()) {
    (HasUnsuccessfulTasks(cluster, batch) ? failed : rest).add_after(batch);
  }
  for (const uint32_t batch : typed.after_any()) {
    if (HasUnsuccessfulTasks(cluster, batch)) failed.add_after_any(batch);
  }
  RangeSet numbers;  // The ventilator cancels the other tasks of --after-each.
  if (const uint32_t batch = typed.after_each();
      batch != 0 && HasUnsuccessfulTasks(cluster, batch)) {
    const absl::StatusOr<Family> family = client::ReadFamily(cluster, batch);
    if (!family.ok()) return family.status();
    numbers = FollowersOf(
        spec, Intersect(family->batches.at(batch).tasks, Unite(family->ok, family->open)));
    failed.set_after_each(batch);
    rest.clear_after_each();
  }
  pb::Spec derived = spec;
  derived.clear_order();
  const auto stages = KeepOrder(cluster, Relative{.status = {}}, failed, numbers, derived);
  if (!stages.ok() && !absl::IsInvalidArgument(stages.status())) return stages.status();
  if (!stages.ok() || stages->newest_retry == 0) return absl::OkStatus();
  // The check for stale inputs finds their returned files through the order. R194
  for (const uint32_t batch : stages->finished) AddBatchOnce(batch, *rest.mutable_after_any());
  for (const uint32_t batch : std::exchange(*derived.mutable_order()->mutable_after_any(), {})) {
    AddBatchOnce(batch, *rest.mutable_after_any());
  }
  derived.mutable_order()->MergeFrom(rest);
  *derived.mutable_conditions() = typed;
  spec = std::move(derived);
  return absl::OkStatus();
}

}  // namespace fanmill::cli
