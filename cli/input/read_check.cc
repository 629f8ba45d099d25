#include "cli/input/read_check.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <string>

#include "lib/journal/crc32c.h"
#include "lib/os/file.h"

namespace fanmill::cli {
namespace {

constexpr int64_t kRereadBytes = 1 << 20;

}  // namespace

ReadCheck::ReadCheck(int fd) : fd_(fd) {
  struct stat status = {};
  if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) return;
  size_ = status.st_size;
  modified_ns_ = ModifiedNs(status);
  begin_ = end_ = lseek(fd, 0, SEEK_CUR);
}

void ReadCheck::OnRead(std::string_view bytes) {
  if (size_ == 0) return;
  sum_ = Crc32c(bytes, sum_);
  end_ += static_cast<int64_t>(bytes.size());
}

bool ReadCheck::IsIntact() const {
  struct stat status = {};
  if (size_ == 0 || fstat(fd_, &status) != 0) return true;
  if (status.st_size == size_ && ModifiedNs(status) == modified_ns_) return true;
  if (end_ < size_) return false;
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
