// The words for a link whose files have decided the time of a batch or a pipeline. Only waits are
// measured, so a host's own slow link looks like that of the sink. R182
#ifndef FANMILL_LIB_REPORT_LINKS_H_
#define FANMILL_LIB_REPORT_LINKS_H_

#include <cstdint>
#include <string>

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

// Returns a text such as "2.1 MB/s".
std::string RateText(uint64_t bytes, uint64_t us);
// Returns a sentence without its full stop.
std::string LinkCure(LinkWait::Kind kind, bool is_pipeline);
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
