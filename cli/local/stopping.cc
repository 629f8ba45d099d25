#include "cli/local/stopping.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "lib/core/check.h"
#include "lib/core/count_text.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"
#include "lib/terminal/progress.h"
#include "worker/process/guardian.h"

namespace fanmill::cli {
namespace {

// So long a person needs at least to read what was said, and to want more. What comes sooner is the
// same wish: timeout signals the process that it started, and then the whole group.
constexpr Duration kReadingTime = Millis(100);
// Who sent SIGTERM sends no second one. So long the reader of the outputs may pause.
constexpr Duration kPrintingMax = Seconds(5);
constexpr Duration kLookEvery = Millis(100);

// Whether the reader of the outputs pauses, as a pager does.
bool IsStdoutBlocked() {
  pollfd out{STDOUT_FILENO, POLLOUT, 0};
  return poll(&out, 1, 0) == 0;
}

}  // namespace

Stopping::Stopping(int signals_fd)
    : over_(eventfd(0, EFD_CLOEXEC)), thread_([this, signals_fd] { Watch(signals_fd); }) {}

void Stopping::Begin(Hooks hooks) {
  hooks_ = std::move(hooks);
  begun_ = true;
}

Stopping::~Stopping() {
  eventfd_write(over_.get(), 1);
  thread_.join();
}

void Stopping::Watch(int signals_fd) {
  while (true) {
    pollfd wanted[] = {{signals_fd, POLLIN, 0}, {over_.get(), POLLIN, 0}};
    poll(wanted, 2, terminated_ ? static_cast<int>(kLookEvery / Millis(1)) : -1);
    if (wanted[1].revents != 0) return;
    for (const int number : TakeSignals(signals_fd)) OnSignal(number);
    if (terminated_) MindReader();
  }
}

// Whoever reads the outputs may have stopped to.
void Stopping::MindReader() {
  const uint64_t printed = hooks_.printed();
  const bool moves = hooks_.running() > 0 || printed != std::exchange(printed_, printed);
  still_since_ = moves ? kNever : std::min(still_since_, Now());
  if (still_since_ == kNever || Now() - still_since_ < kPrintingMax) return;
  EraseProgress();
  Say(absl::StrCat("no task is running, and the output has not been read for ",
                   kPrintingMax / Seconds(1), " s; exiting without printing the rest"));
  _exit(kExitSignalBase + first_);
}

void Stopping::OnSignal(int number) {
  if (!begun_) _exit(kExitSignalBase + number);
  terminated_ = terminated_ || number == SIGTERM;
  const uint32_t running = hooks_.running();
  // Who types Ctrl-\\ waits for nothing, and a program (timeout, systemd) asks with SIGTERM, once.
  const bool at_once = number == SIGQUIT || (number == SIGTERM && running > 0);
  if (count_ > 0 && Now() - said_ < kReadingTime && !(at_once && count_ == 1)) return;
  if (first_ == 0) first_ = number;
  if (at_once) count_ = std::max(count_, 1);
  if (count_ == 1 && running == 0) count_ = 2;  // there is nothing to kill but this process
  const std::string again = number == SIGINT ? "press Ctrl-C again to " : "send another signal to ";
  const char* them = running == 1 ? "it" : "them";
  switch (++count_) {
    case 1:
      if (running > 0) {
        hooks_.drain();  // No further task may start once the message is there.
        Say(absl::StrCat("finishing ", CountText(running, "task"), "; ", again, "kill ", them));
        said_ = Now();
        return;
      }
      if (OwnRclone().HasOutage()) {
        Say(absl::StrCat("no task is running, but finished ones may wait for their store; ", again,
                         "discard their files"));
      } else if (IsStdoutBlocked()) {
        Say(absl::StrCat("no task is running; exiting once the rest of the output is read; ", again,
                         "exit at once"));
      } else {
        Say("no task is running; stopping");
      }
      said_ = Now();
      return hooks_.drain();
    case 2:
      Say(absl::StrCat("killing ", CountText(running, "task"), "; ", again, "kill ", them,
                       " without waiting for --grace"));
      said_ = Now();
      return hooks_.kill();
    default:
      EraseProgress();
      _exit(kExitSignalBase + first_);
  }
}

}  // namespace fanmill::cli
