// CommitMeter: adds up the commits of one thread that wait long for the disk. Time on a CPU does
// not count. Neither does the wait for a CPU, if the kernel reports it. R272
#ifndef FANMILL_LIB_JOURNAL_COMMIT_METER_H_
#define FANMILL_LIB_JOURNAL_COMMIT_METER_H_

#include <time.h>

#include <mutex>
#include <string>

#include "lib/core/local.h"

namespace fanmill {

class CommitMeter {
 public:
  // Only one thread calls these two, in turns.
  void Begin(Instant now);
  void End(Instant now);

  // Includes a commit that hangs right now. The sums never fall. Any thread may call it.
  pb::SlowCommits Read(Instant now);

 private:
  void Count(Instant now);
  // Returns for how long the committing thread has had a CPU or waited for one.
  Duration RunnableTime() const;

  std::mutex mutex_;  // guards all other fields
  clockid_t cpu_clock_ = 0;
  std::string schedstat_path_;  // empty before the first commit
  Instant sampled_{};
  Duration runnable_{0};    // at that time
  Instant began_ = kNever;  // of the current commit
  Duration counted_{0};     // its part of the sum
  pb::SlowCommits sum_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_COMMIT_METER_H_
