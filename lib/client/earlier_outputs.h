// Finds the paths on this machine that are out of date, because a batch that a new batch follows
// has yet to write them, or has returned them only to the sink. R194
#ifndef FANMILL_LIB_CLIENT_EARLIER_OUTPUTS_H_
#define FANMILL_LIB_CLIENT_EARLIER_OUTPUTS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/status/statusor.h"
#include "lib/client/cluster.h"

namespace fanmill::client {

// All its paths are those of PlaceOf.
struct EarlierOutputs {
  struct Output {
    enum class Kind {
      kReturned,  // A task returns the path, or has returned it.
      kLikely,    // A task probably returns it.
      kAnyBelow,  // A task returns all that it changes in its directory.
      kWritten,   // A task writes it in the shared folder.
    };
    uint32_t batch = 0;
    Kind kind = Kind::kReturned;
  };

  // By the path before the first wildcard, and then by the rest of the pattern, which may be "".
  std::map<std::string, std::map<std::string, Output>> paths;
  std::set<std::string> inputs;  // These were sent to unfinished batches.
  // These unfinished batches may return or write files that they do not name.
  std::set<uint32_t> may_return, may_write;
  std::map<uint32_t, std::string> folders;  // for the returned files, by batch
  uint32_t unfetched = 0;    // a batch whose returned files are not all here; 0: none
  uint32_t unchecked = 0;    // a batch that is deleted or too far back; 0: none
  bool has_returns = false;  // One of the batches may have --return.
  bool has_fetch = false;    // The command of an unfinished one has --return-to.
};

// Returns the absolute path, without links as far as it exists.
std::string RealPath(const std::string& folder, const std::string& path);
// Likewise for a path of a task, but it returns the URL if that lies in a remote folder.
std::string PlaceOf(const pb::Spec& spec, const std::string& folder, const std::string& path);

// Without `sends`, it reads only a few tasks of the batches that work in the shared folder.
absl::StatusOr<EarlierOutputs> ReadEarlierOutputs(Cluster& cluster, const pb::Order& order,
                                                  bool sends);

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_EARLIER_OUTPUTS_H_
