#include "controller/batch/job_records.h"

#include "controller/membership.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"

namespace fanmill::control {
namespace {

template <class ProgressOrReport>
pb::JobRecord SubmittedJob(const ProgressOrReport& batch) {
  pb::JobRecord record;
  record.set_batch(batch.batch());
  *record.mutable_job() = batch.job();
  if (batch.job().name().empty()) record.mutable_job()->set_name(batch.name());
  record.set_owner(batch.owner());
  record.set_cpus(CpusOf(batch.needs()));
  record.set_memory_bytes(batch.needs().memory_bytes());
  record.set_submitted_unix_us(batch.submitted_unix_us());
  return record;
}

}  // namespace

pb::JobRecord RecordOfJob(const pb::BatchProgress& progress) { return SubmittedJob(progress); }

pb::JobRecord RecordOfEndedJob(const pb::BatchReport& report) {
  pb::JobRecord record = SubmittedJob(report);
  const pb::BatchSummary& summary = report.summary();
  record.set_phase(report.phase());
  record.set_started(summary.opened());
  record.set_ended_unix_us(report.ended_unix_us());
  *record.mutable_ends() = summary.ends();
  if (!report.job().array().empty()) return record;
  record.set_run_us(summary.run_us());
  record.set_peak_kib(summary.largest_peak_kib());
  for (const pb::WorkerReport& worker : report.workers()) {
    // A cancelled task has no result, so only an account shows where it has run.
    const uint64_t stopped_us = summary.workers().empty() ? worker.account().stopped_us() : 0;
    if (worker.tasks() > 0 || stopped_us > 0) record.set_host(worker.host());
    if (stopped_us > 0) record.set_run_us(stopped_us / record.cpus());
  }
  return record;
}

void RestoreJob(const pb::JobRecord& record, pb::BatchProgress& progress) {
  *progress.mutable_job() = record.job();
  progress.set_name(Printable(record.job().name(), kTextBytesMax));
  progress.set_owner(record.owner());
  if (record.cpus() > 1) progress.mutable_needs()->set_cpus(record.cpus());
  if (record.memory_bytes() > 0) progress.mutable_needs()->set_memory_bytes(record.memory_bytes());
  progress.set_submitted_unix_us(record.submitted_unix_us());
}

pb::JobRecord PastJobs::Entry::Parse() const {
  pb::JobRecord record;
  return record.ParseFromString(bytes) ? record : pb::JobRecord();
}

void PastJobs::Add(const pb::JobRecord& record) {
  const auto [entry, is_new] = entries_.try_emplace(record.batch());
  if (!is_new) return;
  entry->second = {record.SerializeAsString(), record.ended_unix_us(),
                   !record.job().array().empty()};
  bytes_ += entry->second.bytes.size();
}

const PastJobs::Entry* PastJobs::Find(uint32_t batch) const {
  const auto found = entries_.find(batch);
  return found == entries_.end() ? nullptr : &found->second;
}

void PastJobs::NoteRow(uint32_t batch, uint64_t row) {
  entries_.at(batch).has_row = true;
  batch_of_row_[row] = batch;
}

std::vector<uint64_t> PastJobs::Trim() {
  std::vector<uint64_t> rows;
  while (batch_of_row_.size() > (bytes_ > bytes_max_ ? 0 : rows_max_)) {
    const auto oldest = batch_of_row_.extract(batch_of_row_.begin());
    rows.push_back(oldest.key());
    if (const auto entry = entries_.extract(oldest.mapped())) bytes_ -= entry.mapped().bytes.size();
  }
  return rows;
}

}  // namespace fanmill::control
