// InputWait: measures for how long a running batch has had no task to hand out before its seal.
// A submitter must wait for a commit before the seal, but not before further tasks. So the time of
// a commit counts only if tasks follow. R274
#ifndef FANMILL_VENTILATOR_BATCH_INPUT_WAIT_H_
#define FANMILL_VENTILATOR_BATCH_INPUT_WAIT_H_

#include <algorithm>
#include <utility>

#include "lib/core/instant.h"

namespace fanmill::ventilator {

class InputWait {
 public:
  // The state holds from now on.
  void Set(Instant now, bool is_empty, bool is_committing) {
    (is_committing_ ? in_commits_ : sum_) += Passed(now);
    empty_since_ = is_empty && !has_seal_ ? now : kNever;
    is_committing_ = is_committing;
  }
  void OnTasks(Instant now) {
    Set(now, false, true);
    sum_ += std::exchange(in_commits_, Duration{0});
  }
  // The seal has arrived, but need not be durable.
  void OnSeal(Instant now) {
    Set(now, false, true);
    has_seal_ = true;
  }
  void Excuse(Duration pause) { empty_since_ = After(empty_since_, pause); }  // R55

  Duration Until(Instant now) const { return is_committing_ ? sum_ : sum_ + Passed(now); }

 private:
  Duration Passed(Instant now) const { return now - std::min(now, empty_since_); }

  Instant empty_since_ = kNever;
  Duration sum_{0};
  Duration in_commits_{0};  // since the last tasks
  bool is_committing_ = false;
  bool has_seal_ = false;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_BATCH_INPUT_WAIT_H_
