#include "lib/transfer/part_file.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "lib/files/paths.h"
#include "lib/journal/crc32c.h"
#include "lib/os/file.h"

namespace fanmill {
namespace {

constexpr uint64_t kSectionsMax = 64;
constexpr uint64_t kSummedBytesMax = 512 << 10;  // A larger section gets only a sample.
constexpr uint64_t kSampleBytes = 16 << 10;

// A section behind the end of the file is empty.
BlockRange SectionOf(const v1::Files& files, int index) {
  const uint64_t size = files.part_file_bytes();
  const uint64_t step = std::max(kSummedBytesMax, (size + kSectionsMax - 1) / kSectionsMax);
  const uint64_t offset = std::min(index * step, size);
  return {offset, std::min(step, size - offset)};
}

// The sample is the end of the section, because an edit shifts the bytes behind it.
std::optional<uint32_t> SumOfSample(int fd, const BlockRange& section) {
  std::string sample(section.size <= kSummedBytesMax ? section.size : kSampleBytes, '\0');
  if (!ReadAllAt(fd, sample, section.offset + section.size - sample.size())) return std::nullopt;
  return Crc32c(sample);
}

bool HasSums(int fd, const v1::Files& files, std::span<const BlockRange> ranges) {
  for (int i = 0; i < files.part_sums_size(); ++i) {
    const BlockRange section = SectionOf(files, i);
    const auto overlaps = [&section](const BlockRange& range) {
      return range.offset < section.offset + section.size &&
             section.offset < range.offset + range.size;
    };
    const bool matters = i + 1 == files.part_sums_size() || std::ranges::any_of(ranges, overlaps);
    if (matters && SumOfSample(fd, section) != files.part_sums(i)) return false;
  }
  return true;
}

// One host may see a coarser time than another: sshfs has whole seconds, and SMB has 100 ns.
bool IsSameFileTime(int64_t one_ns, int64_t other_ns) {
  const bool is_coarse = one_ns % 1'000'000'000 == 0 || other_ns % 1'000'000'000 == 0;
  const int64_t step_ns = is_coarse ? 1'000'000'000 : 1000;
  return one_ns / step_ns == other_ns / step_ns;
}

}  // namespace

int64_t ChangedNs(const struct stat& status) {
  return status.st_ctim.tv_sec * 1'000'000'000 + status.st_ctim.tv_nsec;
}

void SetPartStamp(const struct stat& status, v1::Files& files) {
  files.set_part_file_bytes(static_cast<uint64_t>(status.st_size));
  files.set_part_modified_ns(ModifiedNs(status));
  files.set_part_changed_ns(ChangedNs(status));
  files.set_part_inode(status.st_ino);
}

bool HasPartStamp(const struct stat& status, const v1::Files& files) {
  const int64_t modified_ns = files.part_modified_ns();
  const int64_t changed_ns = files.part_changed_ns();
  return std::cmp_equal(status.st_size, files.part_file_bytes()) &&
         (modified_ns == 0 || IsSameFileTime(ModifiedNs(status), modified_ns)) &&
         (changed_ns == 0 ||
          (IsSameFileTime(ChangedNs(status), changed_ns) && status.st_ino == files.part_inode()));
}

bool SumPartFile(int fd, v1::Files& files) {
  files.clear_part_sums();
  for (int i = 0; SectionOf(files, i).size > 0; ++i) {
    const std::optional<uint32_t> sum = SumOfSample(fd, SectionOf(files, i));
    if (!sum.has_value()) return false;
    files.add_part_sums(*sum);
  }
  return true;
}

absl::Status CheckPartFile(int fd, const v1::Files& files, std::span<const BlockRange> ranges) {
  struct stat status = {};
  if (fstat(fd, &status) == 0 && HasPartStamp(status, files)) return absl::OkStatus();
  const std::string name = PathText(files.part_file());
  if (std::cmp_less(status.st_size, files.part_file_bytes()) || !HasSums(fd, files, ranges)) {
    return absl::FailedPreconditionError(
        name + " has changed since --pipe-part cut it; run the whole command again");
  }
  const bool has_grown = std::cmp_greater(status.st_size, files.part_file_bytes());
  if (files.part_file_bytes() <= kSectionsMax * kSummedBytesMax || files.part_may_grow() ||
      (has_grown && files.part_changed_ns() == 0))
    return absl::OkStatus();
  // Samples cannot rule out an edit.
  return absl::FailedPreconditionError(
      name + " has changed since --pipe-part cut it (" +
      (has_grown ? "it has grown" : "its times or its inode differ") +
      "); run the whole command again. If its old bytes never change, add --may-grow");
}

}  // namespace fanmill
