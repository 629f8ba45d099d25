#include "worker/files/tool_files.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>

#include "lib/os/clock.h"
#include "worker/files/mapped_writes.h"

namespace fanmill {
namespace {

constexpr Duration kToolExitWaitMax = Seconds(10);

// Without leases, as on NFS, each file seems to be open.
bool ShowsOpenFiles(const std::string& folder) {
  const std::string probe = JoinPath(FolderOf(folder), "probe");
  std::ignore = FileDescriptor(open(probe.c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, S_IRUSR));
  return !MappedWrites::IsOpenForWriting(probe);
}

}  // namespace

void ToolFiles::AwaitExit() const {
  const Instant deadline = Now() + kToolExitWaitMax;
  while (processes_.use_count() > 1 && Now() < deadline) WaitFor(Millis(5));
}

void ToolFiles::SetApart(const std::string& folder, const SentCopies& copies,
                         const ReturnPatterns& patterns, bool is_lenient,
                         std::vector<FoundFile>& found) {
  const std::set<std::string> was_open = std::exchange(open_, {});
  std::erase_if(found, [&](FoundFile& file) {
    const auto copy = copies.find(file.path);
    if (S_ISDIR(file.stamp.mode) || (copy != copies.end() && copy->second.stamp == file.stamp))
      return false;
    if (S_ISSOCK(file.stamp.mode) || S_ISFIFO(file.stamp.mode)) return true;
    const bool is_open =
        S_ISREG(file.stamp.mode) && (copy == copies.end() || !copy->second.is_own) &&
        MappedWrites::IsOpenForWriting(JoinPath(folder, file.path)) && ShowsOpenFiles(folder);
    if (is_open) open_.insert(file.path);
    if (!is_open && !IsOfStart(file.path)) return false;
    // A tool may close a product late, so a wildcard takes an open file from its first task.
    const bool is_new = !is_lenient && !IsOfStart(file.path) && !was_open.contains(file.path);
    const auto asks = [&](const PathPattern& pattern) {
      return (!pattern.has_wildcard() && pattern.Literal() == file.path) ||
             (is_new && patterns.Selects(pattern, file.path, false));
    };
    file.is_in_use = true;
    return std::ranges::none_of(patterns.after_success, asks) &&
           std::ranges::none_of(patterns.after_failure, asks);
  });
}

}  // namespace fanmill
