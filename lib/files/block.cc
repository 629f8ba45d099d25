#include "lib/files/block.h"

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"

namespace fanmill {
namespace {

// One host may see a coarser time than another: sshfs has whole seconds, and SMB has 100 ns.
bool IsSameFileTime(int64_t one_ns, int64_t other_ns) {
  const bool is_coarse = one_ns % 1'000'000'000 == 0 || other_ns % 1'000'000'000 == 0;
  const int64_t step_ns = is_coarse ? 1'000'000'000 : 1000;
  return one_ns / step_ns == other_ns / step_ns;
}

}  // namespace

absl::Status CheckPartFile(const v1::Files& files, uint64_t size, int64_t modified_ns) {
  if (files.part_may_grow() && size >= files.part_file_bytes()) return absl::OkStatus();
  const bool has_size = size == files.part_file_bytes();
  const int64_t then_ns = files.part_modified_ns();
  if (has_size && (then_ns == 0 || IsSameFileTime(modified_ns, then_ns))) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      PathText(files.part_file()), " has changed since --pipe-part cut it (its ",
      has_size ? "time" : "size",
      " differs); run the whole command again. If its old bytes never change, add --may-grow"));
}

}  // namespace fanmill
