// The two actions that decide whether other people's tickets may read a batch. R297
#ifndef FANMILL_LIB_CORE_SHARING_H_
#define FANMILL_LIB_CORE_SHARING_H_

#include "proto/fanmill.pb.h"

namespace fanmill {

inline bool IsAboutSharing(const v1::SteerBatch& steer) {
  return steer.action() == v1::SteerBatch::SHARE || steer.action() == v1::SteerBatch::UNSHARE;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_SHARING_H_
