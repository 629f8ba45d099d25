#include "lib/remote/rclone_process.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"
#include "lib/files/paths.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"
#include "lib/remote/replies.h"
#include "lib/remote/temporary_folder.h"
#include "lib/transfer/file_fault.h"

namespace fanmill {
namespace {

constexpr Duration kRcloneStartMax = Seconds(120);
constexpr Duration kRcloneWatchEvery = Millis(50);
constexpr size_t kReplyBytesMax = size_t{1} << 30;
constexpr int kByPidfd = 3;  // P_PIDFD, which an older libc lacks

// lib/remote/DESIGN.md has the reasons for these settings.
constexpr char kRcloneSettings[] =
    "rcd --rc-no-auth --rc-job-expire-duration=2s --rc-job-expire-interval=2s "
    "--rc-server-read-timeout=0 --rc-server-write-timeout=0 "
    "--log-level=CRITICAL --ask-password=false --no-check-dest --inplace --use-server-modtime "
    "--s3-no-check-bucket --s3-copy-cutoff=128M --ignore-checksum --s3-use-multipart-etag=false "
    "--low-level-retries=2 --contimeout=10s --timeout=1m --checkers=16";

// Returns "" for a static program.
std::string OwnLoader() {
  std::ifstream maps("/proc/self/maps");
  for (std::string line; std::getline(maps, line);) {
    const std::string name = line.substr(line.rfind('/') + 1);
    if (name.starts_with("ld-") || name.starts_with("ld.so")) return line.substr(line.find('/'));
  }
  return "";
}

// A host with only busybox lacks the loader that conda-forge's build names. A new file is busy
// while a starting task still has its writer's descriptor.
absl::StatusOr<Subprocess> StartWithAnyLoader(ProgramCall call) {
  absl::StatusOr<Subprocess> direct = Subprocess::Start(call, SIGKILL);
  const std::string loader = direct.ok() ? "" : OwnLoader();
  if (loader.empty() || access(call.argv[0].c_str(), X_OK) != 0) return direct;
  call.argv.insert(call.argv.begin(), {loader, "--library-path", std::string(FolderOf(loader))});
  return Subprocess::Start(call, SIGKILL);
}

}  // namespace

absl::StatusOr<std::shared_ptr<RcloneProcess>> RcloneProcess::Start(
    const std::string& program, const std::vector<std::string>& variables,
    const TransferWatch& watch) {
  const auto refusal = [](absl::string_view why) {
    return FileError(FileFault::kStore, absl::StrCat(why, "; ", kInstallRclone));
  };
  if (program.empty()) return refusal("a remote folder needs rclone, which is not in PATH");
  const TemporaryFolder folder;
  if (!folder.exists())
    return FileError(FileFault::kStore,
                     absl::StrCat("cannot create a folder for rclone in ",
                                  PathText(TemporaryDirectory()), "; free some space there"));
  ProgramCall call{.argv = absl::StrSplit(kRcloneSettings, ' '), .variables = variables};
  call.argv.insert(call.argv.begin(), program);
  call.argv.push_back("--rc-addr=unix://" + folder / "socket");
  std::shared_ptr<RcloneProcess> rclone(new RcloneProcess);
  if (const absl::Status launched = rclone->Launch(call); !launched.ok())
    return refusal(launched.message());
  const absl::StatusOr<std::string> version = rclone->AwaitVersion(folder / "socket", watch);
  if (absl::IsAborted(version.status())) {
    const std::string errors = rclone->process_->Errors();
    return refusal(absl::StrCat(PathText(program), " does not start, or is too old (",
                                Printable(errors.substr(0, errors.find('\n')), 200), ")"));
  }
  if (!version.ok()) return version.status();
  if (!IsRecentRclone(*version)) return refusal(PathText(program) + " is too old");
  return rclone;
}

// A worker reaps all its children, so only the descriptor still names the process.
RcloneProcess::~RcloneProcess() {
  if (process_.ok() && !HasEnded()) process_->SignalGroup(SIGKILL);
  released_.set_value();
  if (parent_.joinable()) parent_.join();
  siginfo_t ended = {};
  if (process_.ok() && EndsWithin(Seconds(1)))
    waitid(static_cast<idtype_t>(kByPidfd), static_cast<id_t>(process_->ended()), &ended,
           WEXITED | WNOHANG);
}

absl::Status RcloneProcess::Launch(const ProgramCall& call) {
  std::packaged_task<void()> start([&] {
    process_ = StartWithAnyLoader(call);
    BlockAllSignals();  // This thread would discard a SIGCHLD that another one awaits.
  });
  const std::future<void> started = start.get_future();
  try {
    parent_ = std::thread([start = std::move(start), released = released_.get_future()]() mutable {
      start();
      released.wait();
    });
  } catch (const std::system_error&) {
    return absl::UnavailableError("cannot create a thread for rclone (see ulimit -u)");
  }
  started.wait();
  return process_.status();
}

absl::StatusOr<std::string> RcloneProcess::AwaitVersion(const std::string& socket,
                                                        const TransferWatch& watch) {
  for (const Instant end = Now() + kRcloneStartMax;;) {
    socket_ = FileDescriptor(open(socket.c_str(), O_PATH | O_CLOEXEC));
    absl::StatusOr<std::string> version = Post("core/version", "{}", watch);
    if (!absl::IsAborted(version.status()) || EndsWithin(Millis(5)) || Now() > end) return version;
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
  }
}

absl::StatusOr<std::string> RcloneProcess::Post(const std::string& method, const std::string& json,
                                                const TransferWatch& watch) const {
  const FileDescriptor line(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = {}};
  absl::StrCat("/proc/self/fd/", socket_.get()).copy(address.sun_path, sizeof address.sun_path - 1);
  const std::string request =
      absl::StrCat("POST /", method,
                   " HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: ", json.size(),
                   "\r\n\r\n", json);
  if (line.get() < 0 ||
      connect(line.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      send(line.get(), request.data(), request.size(), MSG_NOSIGNAL) != std::ssize(request))
    return absl::AbortedError("cannot reach rclone: " + ErrorText(errno));
  std::string reply;
  std::array<char, 16 << 10> part = {};
  for (std::vector<pollfd> event = {{line.get(), POLLIN, 0}}; reply.size() <= kReplyBytesMax;) {
    if (absl::Status goes_on = watch({}); !goes_on.ok()) return goes_on;
    if (!AwaitEvents(event, kRcloneWatchEvery)) continue;
    if (const ssize_t got = read(line.get(), part.data(), part.size()); got > 0) {
      reply.append(part.data(), static_cast<size_t>(got));
      continue;
    }
    const size_t body = reply.find("\r\n\r\n");
    if (body == reply.npos) return absl::AbortedError("rclone has ended");
    reply.erase(0, body + 4);
    return reply;
  }
  return FileError(FileFault::kStore,
                   "the listing is larger than the limit of 1 GiB; name a deeper folder");
}

bool RcloneProcess::EndsWithin(Duration time) const {
  std::vector<pollfd> end = {{process_->ended(), POLLIN, 0}};
  return AwaitEvents(end, time);
}

}  // namespace fanmill
