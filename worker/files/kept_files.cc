#include "worker/files/kept_files.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <tuple>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/range_set.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"
#include "lib/software/members.h"
#include "lib/transfer/pieces.h"
#include "worker/exec/executor.h"
#include "worker/files/work_folder.h"
#include "worker/process/slurm_step.h"

namespace fanmill {
namespace {

constexpr uint64_t kDefaultCacheBytesMax = uint64_t{50} << 30;
constexpr uint64_t kKeptWeightMin = 16 << 10;  // ext4 has one inode for so many bytes.
constexpr int64_t kKeptDayS = int64_t{24} * 3600;
constexpr int64_t kKeptNs = 7 * kKeptDayS * 1'000'000'000;
constexpr int kKeptNamesMax = 100;  // that Move tries
constexpr size_t kFilledMax = 8;
constexpr char kTallyName[] = "/.tally";

std::string NameOfBatch(uint32_t batch, uint64_t stamp, const std::string& owner) {
  return absl::StrCat(batch, "-", absl::Hex(stamp, absl::kZeroPad16), "-",
                      absl::BytesToHexString(Sha256(owner).substr(0, 8)));
}

uint64_t KeptWeightOf(const struct stat& status) {
  return std::max(static_cast<uint64_t>(status.st_blocks) * S_BLKSIZE, kKeptWeightMin);
}

uint64_t WeighKeptTree(const std::string& path) {
  struct stat status = {};
  if (lstat(path.c_str(), &status) != 0) return 0;
  uint64_t weight = KeptWeightOf(status);
  if (!S_ISDIR(status.st_mode)) return weight;
  for (const std::string& below : PathsIn(path)) weight += WeighKeptTree(below);
  return weight;
}

bool MakePrivateFolders(const std::string& folder, uint64_t& weight) {
  if (mkdir(folder.c_str(), S_IRWXU) == 0) {
    weight += kKeptWeightMin;
    return true;
  }
  if (errno != ENOENT) return errno == EEXIST;
  return MakePrivateFolders(std::string(FolderOf(folder)), weight) &&
         MakePrivateFolders(folder, weight);
}

// An attempt may keep a link, and later a file below the link's name.
bool LeadsThroughLink(const std::string& attempt, std::string_view path) {
  for (path = FolderOf(path); !path.empty(); path = FolderOf(path)) {
    if (S_ISLNK(Stamp::OfName(AT_FDCWD, JoinPath(attempt, path).c_str()).mode)) return true;
  }
  return false;
}

// A file may expire meanwhile. Returns 0, or an errno.
int LinkKeptTree(const std::string& from, const std::string& to) {
  if (!S_ISDIR(Stamp::OfName(AT_FDCWD, from.c_str()).mode))
    return link(from.c_str(), to.c_str()) == 0 || errno == ENOENT ? 0 : errno;
  if (mkdir(to.c_str(), ACCESSPERMS) != 0 && errno != EEXIST) return errno;
  for (const std::string& below : PathsIn(from)) {
    if (const int error = LinkKeptTree(below, to + below.substr(from.size())); error != 0)
      return error;
  }
  return 0;
}

}  // namespace

uint64_t DefaultCacheLimit(uint64_t space) { return std::min(space / 4, kDefaultCacheBytesMax); }

// The file system does not show the limit of a job.
uint64_t FreeBytesAt(const std::string& path) {
  static const uint64_t job_bytes = JobDiskBytes(OwnEnvironment());
  struct statvfs disk = {};
  if (statvfs(path.c_str(), &disk) != 0) return 0;
  return std::min(uint64_t{disk.f_bavail} * disk.f_frsize, job_bytes);
}

// All processes add to one sum, so that only a deletion needs a walk. It holds the file's lock.
class KeptFiles::Tally {
 public:
  struct Record {
    uint64_t bytes = 0;
    uint64_t bytes_max = 0;  // of the last worker with a limit, because a run has none
    int64_t counted_s = 0;
  };

  explicit Tally(const std::string& folder)
      : file_(open((folder + kTallyName).c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)) {
    flock(file_.get(), LOCK_EX);
    record = Read(file_.get());
  }
  ~Tally() { std::ignore = pwrite(file_.get(), &record, sizeof record, 0); }

  static Record Read(int fd) {
    Record found;
    return pread(fd, &found, sizeof found, 0) == sizeof found ? found : Record();
  }
  bool IsOld() const { return std::abs(time(nullptr) - record.counted_s) >= kKeptDayS; }
  void Set(uint64_t bytes) { record = {bytes, record.bytes_max, time(nullptr)}; }

  Record record;

 private:
  const FileDescriptor file_;
};

KeptFiles::KeptFiles(const std::string& cache)
    : stamp_of([own = RandomId()](uint32_t) { return own; }), folder_(cache + "/kept") {}

std::string KeptFiles::NameOf(const RunTasks& work) const {
  const TaskToRun& task = work.tasks.front();
  return absl::StrCat(NameOfBatch(work.batch, stamp_of(work.batch), work.spec->owner()), "/task-",
                      task.number, task.attempt > 1 ? absl::StrCat(".attempt-", task.attempt) : "");
}

std::string KeptFiles::NameOfTool(const std::string& name, uint64_t number) {
  return JoinPath(FolderOf(name), absl::StrCat("tool-", number));
}

bool KeptFiles::Move(const std::string& from, const std::string& name, std::string_view path) {
  struct stat status = {};
  if (lstat(from.c_str(), &status) != 0 || !(S_ISREG(status.st_mode) || S_ISLNK(status.st_mode)))
    return false;
  uint64_t weight = KeptWeightOf(status);
  int error = EEXIST;
  for (int i = 1; i <= kKeptNamesMax && (error == EEXIST || error == ENOTDIR); ++i) {
    const std::string attempt = PathOf(i > 1 ? absl::StrCat(name, ".", i) : name);
    const std::string to = JoinPath(attempt, path);
    if (Stamp::OfName(AT_FDCWD, to.c_str()).mode != 0 || LeadsThroughLink(attempt, path)) continue;
    const bool has_moved = MakePrivateFolders(std::string(FolderOf(to)), weight) &&
                           rename(from.c_str(), to.c_str()) == 0;
    error = has_moved ? 0 : errno;
    // The sticky bit stops the system's cleaner. A file with a further link may be the user's.
    if (has_moved && S_ISREG(status.st_mode) && status.st_nlink == 1)
      chmod(to.c_str(), (status.st_mode & ACCESSPERMS) | S_IRUSR | S_ISVTX);
  }
  if (error != 0) {
    on_notice(
        absl::StrCat("cannot keep ", PathText(path), " in ", PathOf(name), ": ", ErrorText(error)));
    return false;
  }
  if (name.ends_with(kUndeliveredSuffix)) return true;
  unsettled_bytes_ += weight;
  if (path.starts_with("fanmill-std")) return true;  // An output alone is not worth a line.
  const std::lock_guard lock(mutex_);
  if (filled_.size() < kFilledMax) filled_.insert(PathOf(name.substr(0, name.find('/'))));
  return true;
}

bool KeptFiles::Settle() {
  const uint64_t added = unsettled_bytes_.exchange(0);
  if (added == 0) return false;
  Tally tally(folder_);
  Tally::Record& record = tally.record;
  if (bytes_max != 0) record.bytes_max = bytes_max;
  const uint64_t before = record.bytes;
  record.bytes += added;
  const uint64_t space = record.bytes + FreeBytesAt(folder_);
  const uint64_t limit = KeptShareOf(record.bytes_max == 0 ? DefaultCacheLimit(space)
                                                           : LimitWithin(space, record.bytes_max));
  if (record.bytes > limit || tally.IsOld()) tally.Set(Recount(limit));
  const uint64_t step = limit / 16 + 1;
  return record.bytes / step > before / step;
}

void KeptFiles::Expire(bool is_forced) {
  if (access(folder_.c_str(), W_OK) != 0) return;
  Tally tally(folder_);
  if (is_forced || tally.IsOld()) tally.Set(Recount(UINT64_MAX));
}

uint64_t KeptFiles::Bytes() const {
  const FileDescriptor file(open((folder_ + kTallyName).c_str(), O_RDONLY | O_CLOEXEC));
  return Tally::Read(file.get()).bytes;
}

// Returns the bytes that stay. An attempt that exceeds the limit alone displaces no other.
uint64_t KeptFiles::Recount(uint64_t limit) {
  const int64_t expired_ns = time(nullptr) * int64_t{1'000'000'000} - kKeptNs;
  std::vector<std::tuple<int64_t, uint64_t, std::string>> attempts;
  uint64_t bytes = 0;
  const auto remove = [this](const std::string& attempt, const char* why) {
    on_notice(absl::StrCat("deleting the kept files in ", attempt, ", because ", why));
    RemoveTree(attempt);
    rmdir(std::string(FolderOf(attempt)).c_str());
  };
  const char* const is_full = "the cache is full; a larger --cache-size keeps more";
  for (const std::string& batch : PathsIn(folder_)) {
    for (const std::string& attempt : PathsIn(batch)) {
      const int64_t kept_ns = Stamp::Of(attempt).modified_ns;
      const uint64_t weight = attempt.ends_with(kUndeliveredSuffix) ? 0 : WeighKeptTree(attempt);
      if (kept_ns < expired_ns || weight > limit) {
        remove(attempt, kept_ns < expired_ns ? "they are a week old" : is_full);
      } else if (weight > 0) {
        bytes += weight;
        attempts.emplace_back(kept_ns, weight, attempt);
      }
    }
  }
  // The gap to the limit pays for the next walk.
  std::ranges::sort(attempts);
  if (!attempts.empty()) attempts.pop_back();
  for (const auto& [kept_ns, weight, attempt] : attempts) {
    if (bytes <= limit - limit / 8) break;
    remove(attempt, is_full);
    bytes -= weight;
  }
  return bytes;
}

std::string KeptFiles::FolderFor(const pb::Spec& spec) const {
  const pb::KeptFiles& wanted = spec.files().kept();
  return PathOf(NameOfBatch(wanted.batch(), wanted.stamp(), spec.owner()));
}

absl::Status KeptFiles::LinkInto(const std::string& folder, const pb::Spec& spec) const {
  const pb::KeptFiles& wanted = spec.files().kept();
  RangeSet numbers;
  if (!RangeSet::Unpack(wanted.numbers(), UINT64_MAX, &numbers))
    return absl::InvalidArgumentError("the numbers of the tasks with kept files are invalid");
  const std::string batch = FolderFor(spec);
  for (const std::string& attempt : PathsIn(batch)) {
    const std::string name = attempt.substr(batch.size());
    const uint64_t number = name.starts_with("/task-") ? strtoull(&name[6], nullptr, 10) : 0;
    if (wanted.has_numbers() && !numbers.Contains(number)) continue;
    if (const int error = LinkKeptTree(attempt, folder + name); error != 0) {
      return absl::InvalidArgumentError(absl::StrCat("cannot link to the files in ", attempt, ": ",
                                                     ErrorText(error), "; copy them from there"));
    }
  }
  return absl::OkStatus();
}

std::string KeptFiles::Summary() {
  const std::lock_guard lock(mutex_);
  std::erase_if(filled_, [](const std::string& folder) { return access(folder.c_str(), F_OK); });
  if (filled_.empty()) return "";
  return absl::StrCat("the files that did not return are kept for a week in ",
                      filled_.size() < kFilledMax ? absl::StrJoin(filled_, " and ") : folder_);
}

}  // namespace fanmill
