// Causes: the failures of a batch as a user reads them. The sink only counts groups of equal error
// lines (R142); this code merges the groups that have one cause, and puts them into words.
#ifndef FANMILL_LIB_DETAILS_CAUSES_H_
#define FANMILL_LIB_DETAILS_CAUSES_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lib/core/items_text.h"
#include "proto/details.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

struct HostFailures {
  std::string host;  // user data; "worker 3" if the worker is too old to report its host
  uint64_t failed = 0;
  uint64_t repeated = 0;
  ItemLabels items = {};  // of these attempts; user data
};

struct FailureCause {
  pb::Status status = pb::FAILED;  // status and code are 0 for the cause "other causes"
  int32_t code = 0;
  std::string why;  // "exit code 2", "given up", "other causes"; contains no user data
  // The last line of stderr: user data, any bytes, may be empty. A value that differs between the
  // tasks appears as its placeholder, such as {} or {photo}; any other number that differs, as {*}.
  std::string line;
  bool lines_differ = false;  // `line` is empty because the sink had too many groups
  uint64_t failed = 0;        // tasks that ended so
  uint64_t repeated = 0;      // attempts that failed so, and are not the end of their task
  uint32_t attempt_min = 0;   // the attempt numbers of `failed`
  uint32_t attempt_max = 0;
  std::vector<uint64_t> tasks;  // up to 10 of `failed`, ascending, from 0
  // The host with the most failures first. Their sum is less than `failed` if tasks were lost, or
  // if more than 32 workers had this failure.
  std::vector<HostFailures> hosts;

  ItemLabels Items() const;  // of all hosts
};

// Returns the causes, the one with the most failed tasks first. Causes whose attempts were all
// repeated (`failed` is 0) come last. Accepts any input, and details of any extent. It leaves
// out up to `withdrawn` cancelled tasks; a view passes the number from its batch's progress. R234
std::vector<FailureCause> CausesOf(const pb::BatchDetails& details, uint64_t withdrawn = 0);

// Returns FailureCause::why. `status`: as StatusName returns it. `guesses`: it names a lack of
// memory as the likely cause of SIGKILL.
std::string WhyFailed(std::string_view status, int32_t code, bool guesses = true,
                      const std::string& timeout_name = "--timeout");

}  // namespace fanmill

#endif  // FANMILL_LIB_DETAILS_CAUSES_H_
