#include "slurm/query/jobs.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/submit/job_id.h"
#include "lib/client/activity_reader.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/job_records.h"
#include "lib/core/range_algebra.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "slurm/base/array.h"
#include "slurm/query/elements.h"

namespace fanmill::slurm {
namespace {

using Records = std::vector<pb::JobRecord>;

// Only the ventilator is sure to know a job whose sbatch has just returned.
absl::StatusOr<pb::ActivityReply> AskVentilator(client::Cluster& cluster) {
  pb::ActivityRequest request;
  request.set_only_jobs(true);
  const Instant deadline = Now() + kQueryPatience;
  for (client::EverLonger pause; Now() < deadline; WaitFor(pause.Next())) {
    absl::StatusOr<pb::ActivityReply> reply = client::ReadActivity(cluster, request);
    if (!reply.ok() || reply->has_open_jobs()) return reply;
  }
  return absl::UnavailableError(
      "the ventilator has restarted, and still waits for its workers; to find the cause: fanmill "
      "doctor");
}

pb::JobsRequest RequestFor(const Selection& selection, const JobIds& ids) {
  pb::JobsRequest request;
  RangeSet batches;
  for (const JobName& name : selection.ids) {
    if (const std::optional<uint32_t> batch = ids.BatchOf(name.id)) {
      batches.Add(*batch);
    } else {
      request.set_adds_arrays(true);
    }
  }
  if (!selection.ids.empty()) *request.mutable_batches() = batches.Pack();
  for (const std::string& name : selection.names) request.add_names(name);
  if (selection.ended_within.has_value()) {
    request.set_ended_within_us(static_cast<uint64_t>(selection.ended_within->count()));
  }
  return request;
}

std::vector<uint32_t> IndexesOf(const pb::JobRecord& record) {
  if (record.job().array().empty()) return {0};
  absl::StatusOr<Array> array = ParseArray(record.job().array());
  return array.ok() ? std::move(array->indexes) : std::vector<uint32_t>{0};
}

uint32_t RawIdOf(const pb::JobRecord& record, const std::vector<uint32_t>& indexes, uint32_t index,
                 const JobIds& ids) {
  if (record.job().array().empty()) return ids.IdOf(record.batch());
  return ids.ElementId(record.batch(), index, indexes.back(), record.job().has_short_ids());
}

// Elements of two arrays may have the same id. It then means the newer one.
JobName ResolveElementId(uint64_t id, const Records& records, const JobIds& ids) {
  for (auto record = records.rbegin(); record != records.rend(); ++record) {
    const std::optional<uint32_t> index = ids.IndexOf(id, record->batch());
    if (!index.has_value()) continue;
    const std::vector<uint32_t> all = IndexesOf(*record);
    if (!std::ranges::binary_search(all, *index) || RawIdOf(*record, all, *index, ids) != id)
      continue;
    RangeSet indexes;
    indexes.Add(*index);
    return {ids.IdOf(record->batch()), indexes};
  }
  return {};
}

struct Choice {
  bool is_whole = false;
  RangeSet indexes;
};

std::map<uint64_t, Choice> ChoicesById(const Selection& selection, const Records& records,
                                       const JobIds& ids) {
  std::map<uint64_t, Choice> choices;
  for (const JobName& typed : selection.ids) {
    const bool is_raw = !ids.BatchOf(typed.id).has_value() && !typed.indexes.has_value();
    const JobName name = is_raw ? ResolveElementId(typed.id, records, ids) : typed;
    Choice& choice = choices[name.id];
    choice.is_whole = choice.is_whole || !name.indexes.has_value();
    choice.indexes = Unite(std::move(choice.indexes), name.indexes.value_or(RangeSet()));
  }
  return choices;
}

void AddElements(const RangeSet& chosen, const JobIds& ids, Job& job) {
  if (!job.is_whole && (!job.IsArray() || chosen.empty())) return;
  const std::vector<uint32_t> indexes = IndexesOf(job.record);
  if (job.is_whole) job.elements.reserve(indexes.size());
  for (uint32_t task = 0; task < indexes.size(); ++task) {
    if (!job.is_whole && !chosen.Contains(indexes[task])) continue;
    Element& element = job.elements.emplace_back();
    element.task = task;
    element.index = indexes[task];
    element.raw_id = RawIdOf(job.record, indexes, element.index, ids);
  }
}

std::vector<Job> ChooseJobs(const Selection& selection, Records records, const JobIds& ids) {
  std::map<uint64_t, Choice> choices = ChoicesById(selection, records, ids);
  std::vector<Job> jobs;
  for (pb::JobRecord& record : records) {
    if (!selection.users.empty() && std::ranges::count(selection.users, record.owner()) == 0)
      continue;
    Job job;
    job.id = ids.IdOf(record.batch());
    job.record = std::move(record);
    const Choice& choice = choices[job.id];
    job.is_whole = selection.ids.empty() || choice.is_whole;
    AddElements(choice.indexes, ids, job);
    if (!job.elements.empty()) jobs.push_back(std::move(job));
  }
  return jobs;
}

}  // namespace

absl::StatusOr<std::vector<Job>> ReadJobs(client::Cluster& cluster, const Selection& selection) {
  cluster.SetPatience(kQueryPatience);
  const absl::StatusOr<pb::ActivityReply> activity = AskVentilator(cluster);
  if (!activity.ok()) return activity.status();
  std::map<uint32_t, JobNews> news;
  for (const pb::JobActivity& job : activity->jobs()) news[job.batch()].activity = job;
  for (const pb::ActiveTask& task : activity->tasks()) news[task.batch()].tasks.push_back(&task);

  const JobIds ids(cluster.connection().self().cluster);
  pb::JobsRequest request = RequestFor(selection, ids);
  *request.mutable_expected() = activity->open_jobs();
  absl::StatusOr<Records> records = client::ReadJobRecords(cluster, request);
  if (!records.ok()) return records.status();

  std::vector<Job> jobs = ChooseJobs(selection, *std::move(records), ids);
  for (Job& job : jobs) {
    absl::Status filled = FillElements(cluster, selection, news[job.record.batch()], job);
    if (!filled.ok()) return filled;
    if (selection.ended_within != Duration{0}) continue;
    std::erase_if(job.elements, [](const Element& element) { return element.HasEnded(); });
  }
  return jobs;
}

absl::StatusOr<Job> ReadJob(client::Cluster& cluster, uint64_t id) {
  Selection selection;
  selection.ids.push_back({id, std::nullopt});
  absl::StatusOr<std::vector<Job>> jobs = ReadJobs(cluster, selection);
  if (!jobs.ok()) return jobs.status();
  if (jobs->empty()) return UnknownJob(id);
  return std::move(jobs->front());
}

// Scripts search for the first words, which are Slurm's.
absl::Status UnknownJob(uint64_t id) {
  return absl::NotFoundError(
      absl::StrCat("Invalid job id specified: ", id,
                   "; squeue lists the unfinished jobs, and sacct also the ended ones"));
}

}  // namespace fanmill::slurm
