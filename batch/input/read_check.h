// ReadCheck notices a regular file that was rewritten while it was being read. A file that has only
// grown passes, and so does any other kind of input.
#ifndef FANMILL_BATCH_INPUT_READ_CHECK_H_
#define FANMILL_BATCH_INPUT_READ_CHECK_H_

#include <cstdint>
#include <string_view>

#include "lib/os/stamp.h"

namespace fanmill::cli {

class ReadCheck {
 public:
  // Reading starts at the current position of `fd`.
  explicit ReadCheck(int fd);

  void OnRead(std::string_view bytes);
  // Returns true if the file still has the bytes that were read, and has not ended early. It reads
  // them again only if its stamp has changed. REQUIRES: the reader is at the end.
  bool IsIntact() const;

 private:
  const int fd_;
  Stamp stamp_;  // With the size 0, there is nothing to check.
  int64_t begin_ = 0;
  int64_t end_ = 0;
  uint32_t sum_ = 0;  // of the bytes from `begin_` to `end_`
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_READ_CHECK_H_
