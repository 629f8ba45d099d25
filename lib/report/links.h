// Decides whether a link of the network has decided the time of a batch or a pipeline, and words
// the verdict. It sees only waits, so a host's own slow link looks like that of the sink. R182
#ifndef FANMILL_LIB_REPORT_LINKS_H_
#define FANMILL_LIB_REPORT_LINKS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace fanmill {

struct TimingReport;

// The time for which one machine has waited for large transfers.
struct LinkWait {
  enum class Kind {
    kSink,       // a worker, for the sink or for peers
    kRemote,     // a worker, for object stores
    kSubmitter,  // the submitter, for the sink
    kSupply,     // the slots, for tasks with files; only the submitter knows what has delayed them
  };

  Kind kind;
  std::string worker;  // user data
  uint64_t us = 0;
  uint64_t bytes = 0;
};

// Returns the waits of the workers whose transfers have outlasted their tasks.
std::vector<LinkWait> WaitsOfWorkers(const TimingReport& report);

// Returns the wait that has decided the time, if any. `bound_us` is the time that the tasks would
// have needed without any transfer.
std::optional<LinkWait> DecidingLink(const std::vector<LinkWait>& waits, uint64_t elapsed_us,
                                     uint64_t bound_us);
// Likewise for a batch. The tasks of a pipeline's stage also wait for other stages.
std::optional<LinkWait> DecidingLink(const TimingReport& report, bool is_stage);

// Returns the name for JSON.
const char* LinkName(LinkWait::Kind kind);
// Returns a phrase such as "the submitter's link".
const char* LinkWords(LinkWait::Kind kind);
// Returns printable lines that name the link, the wait and the cure. The last has no newline.
std::string LinkText(const LinkWait& wait, bool is_pipeline);
// Returns such lines for the report's own link, or "".
std::string LinkText(const TimingReport& report);

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_LINKS_H_
