// EverLonger: a poll interval that doubles from 1 ms to 50 ms.
#ifndef FANMILL_LIB_CLIENT_EVER_LONGER_H_
#define FANMILL_LIB_CLIENT_EVER_LONGER_H_

#include <algorithm>
#include <utility>

#include "lib/core/instant.h"

namespace fanmill::client {

class EverLonger {
 public:
  static constexpr Duration kMost = Millis(50);

  Duration Next() { return std::exchange(next_, std::min(next_ * 2, kMost)); }

 private:
  Duration next_ = Millis(1);
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_CLIENT_EVER_LONGER_H_
