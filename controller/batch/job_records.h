// The records of jobs, which are the batches of sbatch. PastJobs keeps those of ended jobs much
// longer than their reports. A record gets a row in the book when its report goes. R244
#ifndef FANMILL_CONTROLLER_BATCH_JOB_RECORDS_H_
#define FANMILL_CONTROLLER_BATCH_JOB_RECORDS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "lib/core/local.h"

namespace fanmill::control {

// Returns the fields that are known from the submission on.
pb::JobRecord RecordOfJob(const pb::BatchProgress& progress);
pb::JobRecord RecordOfEndedJob(const pb::BatchReport& report);
// Reverses RecordOfJob.
void RestoreJob(const pb::JobRecord& record, pb::BatchProgress& progress);

class PastJobs {
 public:
  struct Entry {
    std::string bytes;  // A serialised record takes a fraction of the memory.
    uint64_t ended_unix_us = 0;
    bool is_array = false;
    bool has_row = false;

    pb::JobRecord Parse() const;
  };

  PastJobs(size_t rows_max, size_t bytes_max) : rows_max_(rows_max), bytes_max_(bytes_max) {}

  void Add(const pb::JobRecord& record);
  const Entry* Find(uint32_t batch) const;
  // REQUIRES: the batch was added.
  void NoteRow(uint32_t batch, uint64_t row);
  // Forgets the jobs with the oldest rows until the limits are met. Returns those rows.
  std::vector<uint64_t> Trim();
  const std::map<uint32_t, Entry>& all() const { return entries_; }

 private:
  const size_t rows_max_;
  const size_t bytes_max_;
  std::map<uint32_t, Entry> entries_;
  std::map<uint64_t, uint32_t> batch_of_row_;
  size_t bytes_ = 0;
};

}  // namespace fanmill::control

#endif  // FANMILL_CONTROLLER_BATCH_JOB_RECORDS_H_
