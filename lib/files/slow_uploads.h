// SlowUploads: the returned files and large values that have waited for a worker's link to the sink
// for more than a moment. R251
#ifndef FANMILL_LIB_FILES_SLOW_UPLOADS_H_
#define FANMILL_LIB_FILES_SLOW_UPLOADS_H_

#include <cstdint>
#include <map>

namespace fanmill {

struct SlowUploads {
  struct OfBatch {
    uint64_t bytes = 0;
    uint64_t room = 0;  // After so many further uploads, a task would wait in its slot. R183
  };

  std::map<uint32_t, OfBatch> batches;
  uint64_t moved_bytes = 0;  // of all uploads so far
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_SLOW_UPLOADS_H_
