// FamilyFiles: finds out whether a file on the disk is the returned file of another task, in
// another batch of the same family. It asks the cluster only if a file would be replaced. R192
#ifndef FANMILL_BATCH_OUTPUT_FAMILY_FILES_H_
#define FANMILL_BATCH_OUTPUT_FAMILY_FILES_H_

#include <cstdint>
#include <ctime>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "lib/client/result_reader.h"
#include "lib/core/task_numbers.h"
#include "lib/transfer/target_folder.h"

namespace fanmill::cli {

class FamilyFiles {
 public:
  // The cluster and the target outlive it.
  FamilyFiles(client::Cluster& cluster, uint32_t batch, bool is_retry, TargetFolder& target)
      : cluster_(cluster), batch_(batch), is_retry_(is_retry), target_(target) {}

  // Keeps task `number` from replacing the files of other tasks with those of the list. Removes
  // the entries that would replace the files of its own later run.
  absl::Status Protect(pb::FileList& list, uint64_t number, const TransferWatch& watch);

 private:
  struct Version {
    uint32_t batch;
    uint64_t number;
    pb::Content content;
  };
  struct Source {
    client::ResultReader results;
    TaskNumbers numbers;
  };

  absl::Status Refresh(const TransferWatch& watch);
  absl::Status ReadNew(const pb::BatchProgress& batch);

  client::Cluster& cluster_;
  const uint32_t batch_;
  const bool is_retry_;
  TargetFolder& target_;
  std::map<uint32_t, Source> sources_;
  std::multimap<std::string, Version> returned_;
  std::set<std::string> judged_;  // The target knows the writers of these paths.
  std::time_t refreshed_ = 0;
  // A file that has changed since then may be that of a batch whose lists are unreadable.
  int64_t doubtful_since_s_ = INT64_MAX;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_OUTPUT_FAMILY_FILES_H_
