// QuickRepeats: lets TCP repeat a lost packet six times before it doubles its wait
// (TCP_THIN_LINEAR_TIMEOUTS). A few losses on a full link then no longer silence a heartbeat for
// seconds. It suits only connections with little traffic.
#ifndef FANMILL_LIB_NET_QUICK_REPEATS_H_
#define FANMILL_LIB_NET_QUICK_REPEATS_H_

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <vector>

#include "lib/core/instant.h"

namespace fanmill {

class QuickRepeats {
 public:
  // Call this with the descriptor of each message. libzmq has no such option, and may give the
  // descriptor to a new connection, so the option is renewed each second.
  void Renew(Instant now, int descriptor) {
    if (descriptor < 0) return;
    const auto index = static_cast<size_t>(descriptor);
    if (index >= due_.size()) due_.resize(index + 1);
    if (now < due_[index]) return;
    due_[index] = now + Seconds(1);
    const int on = 1;
    setsockopt(descriptor, IPPROTO_TCP, TCP_THIN_LINEAR_TIMEOUTS, &on, sizeof on);
  }

 private:
  std::vector<Instant> due_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_NET_QUICK_REPEATS_H_
