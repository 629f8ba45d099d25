// Compares the files that a batch has sent with those on the disk, and reads them again for
// `retry --resend`. R192
#ifndef FANMILL_CLI_BATCH_RETRY_FILES_H_
#define FANMILL_CLI_BATCH_RETRY_FILES_H_

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "lib/client/store.h"
#include "lib/command/template.h"
#include "lib/transfer/parcel.h"

namespace fanmill::cli {

class RetryFiles {
 public:
  // The cluster and the retry's spec outlive it.
  RetryFiles(client::Cluster& cluster, pb::Spec& spec)
      : spec_(spec), store_(cluster, spec.retry_of()) {}

  // Call it first. Returns an error if the file of --pipe-part has changed.
  absl::Status Open();

  // Hashes the common files as they are now, and names them in the spec.
  absl::Status ReadCommon(Parcel& parcel);

  absl::Status CompareCommon();
  absl::Status CompareTask(const std::string& payload, uint64_t number,
                           const std::string& attachment);
  // Names the paths that those two have found changed, deleted or new.
  void PrintChanges() const;

 private:
  absl::Status Compare(const pb::Content& stored, const std::vector<std::string>& paths);
  bool Differs(const pb::FileEntry& stored, const std::string& path) const;

  pb::Spec& spec_;
  const Recipe recipe_ = RecipeOf(spec_);
  client::Store store_;
  std::set<std::string> seen_;
  std::vector<std::string> changed_;
  std::vector<std::string> added_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_RETRY_FILES_H_
