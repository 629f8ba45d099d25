// IdleWords: the place, the sentence and the cure for each cause of idle slots. The caller decides
// how much time each has cost.
#ifndef FANMILL_LIB_REPORT_IDLE_WORDS_H_
#define FANMILL_LIB_REPORT_IDLE_WORDS_H_

#include <optional>
#include <string>

#include "lib/report/loss.h"

namespace fanmill {

class IdleWords {
 public:
  explicit IdleWords(const TimeFacts& facts) : facts_(facts) {}

  Loss SilentServer(const pb::ServerWaits& server) const;
  Loss SlowCommits(const pb::ServerWaits& server) const;

  Loss SlowInput(double lost_s) const;
  Loss SlowSending() const;
  Loss SubmitterLink(const TransferTime& time) const;
  Loss SubmitterDisk() const;
  Loss SlowDelivery() const;

  Loss SilentWorker(const WorkerFacts& worker, const Place& place) const;
  Loss WorkerLink(const WorkerFacts& worker, const Place& place) const;
  Loss FarWorker(const WorkerFacts& worker, const Place& place) const;

  // REQUIRES: TimeFacts::known_s can have the cause.
  Loss KnownCause(Cause cause) const;
  Loss Gathering() const;
  Loss NoWorker() const;
  Loss StartDelay() const;
  Loss Overhead(double each_s) const;
  Loss Unexplained() const;
  Loss Tail() const;

 private:
  // Returns nullopt if the tasks alone would have taken longer than the wait.
  std::optional<LinkWait> FileWait(LinkWait::Kind kind, const std::string& worker,
                                   const TransferTime& time) const;

  const TimeFacts& facts_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_REPORT_IDLE_WORDS_H_
