// WaitingReasons: filters the reasons why a batch waits, so that the user sees no repetition.
#ifndef FANMILL_LIB_CLIENT_WAITING_REASONS_H_
#define FANMILL_LIB_CLIENT_WAITING_REASONS_H_

#include <string>
#include <utility>

namespace fanmill::client {

class WaitingReasons {
 public:
  // Returns true if the reason differs from the previous one in more than its counts and times.
  bool IsNew(std::string reason) {
    std::erase_if(reason, [](char c) { return c >= '0' && c <= '9'; });
    if (reason.empty() || reason == previous_) return false;
    previous_ = std::move(reason);
    return true;
  }

 private:
  std::string previous_;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_WAITING_REASONS_H_
