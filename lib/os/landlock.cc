#include "lib/os/landlock.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include <cerrno>
#include <system_error>
#include <thread>

#include "absl/strings/str_cat.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"
#include "lib/os/system_calls.h"

namespace fanmill {
namespace {

// These follow the kernel's include/uapi/linux/landlock.h, which is too old on many systems.
constexpr uint64_t kMayExecute = 1 << 0;
constexpr uint64_t kMayWriteFile = 1 << 1;
constexpr uint64_t kMayReadFile = 1 << 2;
constexpr uint64_t kMayReadFolder = 1 << 3;
constexpr uint64_t kMayMakeFolder = 1 << 7;
constexpr uint64_t kMayMakeFile = 1 << 8;
constexpr uint64_t kMayMakeLink = 1 << 12;
constexpr uint64_t kMayChangeFolder = 1 << 13;  // of a file; since version 2
constexpr uint64_t kMayTruncate = 1 << 14;      // since version 3
constexpr uint64_t kMayReachSocket = 1 << 16;   // since version 9
constexpr uint64_t kRightsOfVersion2 = kMayTruncate - 1;
constexpr uint64_t kRightsOfFiles =
    kMayExecute | kMayWriteFile | kMayReadFile | kMayTruncate | kMayReachSocket;
constexpr uint64_t kSocketAndSignalScopes = 3;  // since version 6
constexpr unsigned kAskForVersion = 1;
constexpr int kRuleOfPath = 1;

struct RulesetAttributes {
  uint64_t files;
  uint64_t network;
  uint64_t scopes;
};

struct __attribute__((packed)) PathRule {
  uint64_t rights;
  int32_t fd;
};

thread_local int ruleset_of_thread = -1;

long AskLandlockVersion() {
  return syscall(SYS_landlock_create_ruleset, nullptr, size_t{0}, kAskForVersion);
}

long LandlockVersion() {
  static const long version = AskLandlockVersion();
  return version;
}

// It leaves out the ioctl of devices, which is open wherever the device is.
uint64_t HandledRights() {
  return kRightsOfVersion2 | (LandlockVersion() >= 3 ? kMayTruncate : 0) |
         (LandlockVersion() >= 9 ? kMayReachSocket : 0);
}

uint64_t RightsOf(Access access) {
  constexpr uint64_t kReading = kMayExecute | kMayReadFile | kMayReadFolder;
  switch (access) {
    case Access::kNone:
      return 0;
    case Access::kList:
      return kMayReadFolder;
    case Access::kRead:
      return kReading;
    case Access::kConnect:
      return kReading | kMayReachSocket;
    case Access::kAll:
      return UINT64_MAX;
    case Access::kDeposit:
      return kMayMakeFolder | kMayMakeFile | kMayMakeLink | kMayChangeFolder;
  }
  return 0;
}

absl::Status CannotConfine(const char* call) {
  return absl::UnavailableError(
      absl::StrCat("cannot confine the task: ", call, ": ", ErrorText(errno)));
}

}  // namespace

// Version 1 refuses each rename between two folders, which tasks and their worker need.
absl::StatusOr<uint32_t> TryLandlock() {
  const long version = AskLandlockVersion();
  if (version < 0 && errno == EOPNOTSUPP) {
    return absl::UnavailableError(
        "Landlock is switched off; add landlock to the kernel's boot option lsm=");
  }
  if (version < 2) {
    return absl::UnavailableError(
        "the kernel lacks Landlock 2, or a container forbids it; use Linux 5.19 or later");
  }
  const absl::Status tried = Ruleset().Run([] { return absl::OkStatus(); });
  if (!tried.ok()) return tried;
  return static_cast<uint32_t>(version);
}

// An older kernel accepts the longer attributes, because their rest is 0.
Ruleset::Ruleset() {
  const RulesetAttributes attributes{HandledRights(), 0,
                                     LandlockVersion() >= 6 ? kSocketAndSignalScopes : 0};
  fd_ = FileDescriptor(
      static_cast<int>(syscall(SYS_landlock_create_ruleset, &attributes, sizeof attributes, 0U)));
  if (fd_.get() < 0) status_ = CannotConfine("landlock_create_ruleset");
}

void Ruleset::Allow(const std::string& path, Access access) {
  const FileDescriptor file(open(path.c_str(), O_PATH | O_CLOEXEC));
  if (struct stat status = {}; file.get() >= 0 && fstat(file.get(), &status) == 0)
    return Allow(file.get(), S_ISDIR(status.st_mode), access);
  if (errno == EMFILE || errno == ENFILE || errno == ENOMEM) status_.Update(CannotConfine("open"));
}

// EBADFD names a file that needs no rule, such as a pipe or a namespace.
void Ruleset::Allow(int fd, bool is_folder, Access access) {
  const PathRule rule{
      RightsOf(access) & HandledRights() & (is_folder ? UINT64_MAX : kRightsOfFiles), fd};
  if (rule.rights == 0 || syscall(SYS_landlock_add_rule, fd_.get(), kRuleOfPath, &rule, 0U) == 0)
    return;
  if (errno != EBADFD) status_.Update(CannotConfine("landlock_add_rule"));
}

absl::Status Ruleset::Run(absl::FunctionRef<absl::Status()> work) const {
  if (!status_.ok()) return status_;
  absl::Status result;
  try {
    std::thread([&] {
      BlockAllSignals();
      ruleset_of_thread = fd_.get();
      result = EnterRuleset(fd_.get()) ? work() : CannotConfine("landlock_restrict_self");
    }).join();
  } catch (const std::system_error&) {
    return absl::UnavailableError(
        "cannot create a thread for a confined task; raise the limit of processes (ulimit -u)");
  }
  return result;
}

int Ruleset::OfThisThread() { return ruleset_of_thread; }

// With no_new_privs, not even a program of root regains a capability by its exec.
__attribute__((no_sanitize("address", "thread", "undefined"))) bool EnterRuleset(int fd) {
  static constexpr __user_cap_data_struct kNone[_LINUX_CAPABILITY_U32S_3] = {};
  __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
  return syscall(SYS_prctl, PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
         syscall(SYS_capset, &header, kNone) == 0 &&
         syscall(SYS_landlock_restrict_self, fd, 0U) == 0;
}

}  // namespace fanmill
