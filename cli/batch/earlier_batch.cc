#include "cli/batch/earlier_batch.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/output/follow.h"
#include "lib/client/await.h"
#include "lib/client/directory_writer.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

absl::StatusOr<client::BatchStatus> AwaitStop(client::Cluster& cluster, uint32_t batch) {
  client::WaitingReasons reasons;
  const auto print_reason = [&reasons](const pb::BatchProgress& now) {
    if (reasons.IsNew(now)) SayWaiting(now.batch(), now.waiting());
  };
  const client::WaitObserver observer{print_reason, std::bind_front(SayOutage, batch)};
  auto stopped = client::AwaitEnd(cluster, batch, observer, [] { return false; });
  cluster.SetPatience(client::Options().patience);
  return stopped;
}

// The sink closes a cancelled batch while its tasks may still use their grace period. A halted
// retry decides only at its end which tasks it leaves undone.
absl::StatusOr<client::Family> ReadSettledFamily(client::Cluster& cluster, uint32_t batch) {
  const auto listed = client::ListFamily(cluster, batch);
  if (!listed.ok()) return listed.status();
  for (const auto& [id, status] : *listed) {
    const bool stops = status.is_cancelled() || (id > batch && status.progress.has_halted());
    if (!stops || status.ended()) continue;
    if (const auto stopped = AwaitStop(cluster, id); !stopped.ok()) return stopped.status();
  }
  return client::ReadFamily(cluster, batch);
}

absl::StatusOr<EarlierBatch> ReadEarlierBatch(client::Cluster& cluster, uint32_t batch) {
  absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
  if (!status.ok()) return status.status();
  absl::StatusOr<client::TaskEnds> ends = client::ReadEnds(cluster, batch);
  const bool is_cancelled =
      status->is_cancelled() || (ends.ok() && ends->end.value_or(client::BatchEnd()).cancelled);
  // The other parts of a failed gang are about to stop.
  const bool is_failed_gang = status->progress.has_gang() && ends.ok() && !ends->failed.empty();
  if ((is_cancelled || is_failed_gang) && !status->ended()) {
    status = AwaitStop(cluster, batch);
    if (!status.ok()) return status.status();
    ends = client::ReadEnds(cluster, batch);
  }
  // The sink does not know a batch before its start.
  if (absl::IsNotFound(ends.status()) && !status->ended()) ends = client::TaskEnds();
  if (!ends.ok()) return ends.status();
  client::ValueReader values(cluster, batch);
  const absl::StatusOr<pb::Spec> spec = values.ReadSpec();
  if (!spec.ok()) return spec.status();
  if (!values.not_owner().empty()) return absl::PermissionDeniedError(values.not_owner());
  // The controller's count may be late, or it may have forgotten the count.
  uint64_t tasks = status->progress.tasks();
  if (const auto& end = ends->end) tasks = end->ok + end->failed + end->cancelled_tasks;
  for (const RangeSet* ended : {&ends->ok, &ends->failed}) {
    if (!ended->empty()) tasks = std::max(tasks, ended->ranges().rbegin()->second);
  }
  status->progress.set_tasks(tasks);
  if (status->progress.only_phase()) status->progress.set_sealed(true);  // It probably was.
  status->progress.set_only_phase(false);
  return EarlierBatch{batch, *std::move(status), *std::move(ends), *spec,
                      TaskNumbers(spec->numbers())};
}

absl::StatusOr<RangeSet> ChooseParts(const EarlierBatch& earlier, const RangeSet& named,
                                     bool insists) {
  const uint32_t parts = earlier.spec.gang().parts();
  const auto refuse = [&earlier](const auto&... why) {
    return absl::InvalidArgumentError(absl::StrCat("batch ", earlier.batch, why...));
  };
  if (!earlier.status.ended() && !earlier.ends.end.has_value())
    return refuse(" has not ended; wait for it, or cancel it first");
  if (earlier.status.progress.tasks() < parts)
    return refuse(" was stopped before it had all its parts; use fanmill exec --nodes again");
  if (named.size() < parts) {
    return refuse(" has --nodes, so its parts run only together; to repeat all: fanmill retry ",
                  earlier.batch);
  }
  return insists || earlier.ends.ok.size() < parts ? named : RangeSet();
}

absl::Status ForEachPayload(const RangeSet& tasks, client::ValueReader& values,
                            absl::FunctionRef<absl::Status(uint64_t, const std::string&)> take) {
  for (const auto& [begin, end] : tasks.ranges()) {
    for (uint64_t task = begin; task < end; ++task) {
      values.SkipTo(task);
      const absl::StatusOr<std::string> payload = values.Of(task);
      if (!payload.ok()) return payload.status();
      if (absl::Status taken = take(task, *payload); !taken.ok()) return taken;
    }
  }
  return absl::OkStatus();
}

void DescribeDirectoryAgain(client::Cluster& cluster, const EarlierBatch& earlier,
                            const RangeSet& chosen, pb::Spec& spec) {
  if (!spec.has_directory()) return;
  std::vector<std::string> of_script;  // Only the store has the script that has named them.
  if (spec.has_job() || !spec.files().script_path().empty()) {
    for (const pb::NamedFile& file : spec.directory().files()) of_script.push_back(file.path());
  }
  client::DirectoryWriter directory(spec);
  directory.AddWords(of_script);
  client::ValueReader values(cluster, earlier.batch);
  const auto add = [&](uint64_t task, const std::string& payload) {
    directory.AddTask(payload, earlier.numbers.NumberOf(task));
    return directory.WantsTasks() ? absl::OkStatus() : absl::CancelledError("");
  };
  if (ForEachPayload(chosen, values, add).ok()) directory.Close();
}

}  // namespace fanmill::cli
