#include "batch/input/read_check.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <utility>

#include "lib/journal/crc32c.h"
#include "lib/os/file.h"

namespace fanmill::cli {
namespace {

constexpr int64_t kRereadBytes = 1 << 20;

}  // namespace

ReadCheck::ReadCheck(int fd) : fd_(fd) {
  if (const Stamp stamp = Stamp::Of(fd); S_ISREG(stamp.mode)) stamp_ = stamp;
  begin_ = end_ = lseek(fd, 0, SEEK_CUR);
}

void ReadCheck::OnRead(std::string_view bytes) {
  if (stamp_.size == 0) return;
  sum_ = Crc32c(bytes, sum_);
  end_ += static_cast<int64_t>(bytes.size());
}

bool ReadCheck::IsIntact() const {
  if (stamp_.size == 0 || Stamp::Of(fd_) == stamp_) return true;
  if (std::cmp_less(end_, stamp_.size)) return false;
  uint32_t sum = 0;
  std::string bytes;
  for (int64_t at = begin_; at < end_; at += kRereadBytes) {
    bytes.resize(std::min(kRereadBytes, end_ - at));
    if (!ReadAllAt(fd_, bytes, at)) return false;
    sum = Crc32c(bytes, sum);
  }
  return sum == sum_;
}

}  // namespace fanmill::cli
