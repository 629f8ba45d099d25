#include "pipeline/driver/log_spool.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "lib/core/size_text.h"
#include "pipeline/graph/row_log.h"

namespace fanmill::pipeline {

absl::Status LogSpool::Add(const client::Result& result) {
  const auto add = [&](bool is_stderr, const std::string& text) {
    if (text.empty()) return true;
    if (std::string name = folder_ + "/output-XXXXXX"; file_.get() < 0) {
      file_ = FileDescriptor(mkostemp(name.data(), O_CLOEXEC));
      if (file_.get() < 0 || unlink(name.c_str()) != 0) return false;
    }
    pieces_[result.task].push_back({is_stderr, size_, text.size()});
    return WriteAllAt(file_.get(), text, std::exchange(size_, size_ + text.size()));
  };
  const std::string gap = result.dropped == 0
                              ? ""
                              : absl::StrCat("\nfanmill: the last ", SizeText(result.dropped),
                                             " of the output are missing\n");
  const bool is_added = result.part ? add(result.is_stderr, result.text)
                                    : add(false, result.out) && add(true, result.err + gap);
  return is_added ? absl::OkStatus() : DiskError(folder_, errno);
}

absl::Status LogSpool::CopyTo(uint64_t task, int fd) {
  std::vector<Piece>& pieces = pieces_[task];
  std::ranges::stable_sort(pieces, {}, &Piece::is_stderr);
  for (const Piece& piece : pieces) {
    std::string text(piece.size, '\0');
    if (!ReadAllAt(file_.get(), text, piece.offset) || !WriteAll(fd, text))
      return DiskError(folder_, errno);
  }
  return absl::OkStatus();
}

void LogSpool::Forget(uint64_t task) {
  pieces_.erase(task);
  if (pieces_.empty()) size_ = 0;
}

}  // namespace fanmill::pipeline
