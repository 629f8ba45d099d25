#include "cli/base/progress.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "cli/base/command.h"

namespace fanmill::cli {
namespace {

constexpr auto kDrawEvery = std::chrono::milliseconds(200);
constexpr auto kFirstAfter = std::chrono::milliseconds(300);  // what is over soon needs no line
constexpr auto kPrintEvery = std::chrono::seconds(10);
constexpr int kColumnsDefault = 80;
constexpr int kColumnsMax = 1000;  // where nothing needs to fit

// Guarded by the first of them.
std::mutex line_mutex;
std::string line_shown;  // empty: none
std::string transfers[2];
bool is_redrawn = false;     // by a Progress
bool within_a_line = false;  // of somebody's output

int Columns() {
  winsize size = {};
  const bool known = ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
  return known ? size.ws_col : kColumnsDefault;
}

// As https://no-color.org has it.
Colours WantedColours() {
  const char* none = std::getenv("NO_COLOR");
  return none == nullptr || *none == '\0' ? Colours::kAnsi : Colours::kNone;
}

// The terminal belongs to somebody else, such as the shell that began us with &.
bool InBackground() {
  const pid_t group = tcgetpgrp(STDERR_FILENO);
  return group >= 0 && group != getpgrp();
}

// REQUIRES: the caller has the lock.
std::string TransferText() {
  return transfers[0] + (transfers[0].empty() || transfers[1].empty() ? "" : ", ") + transfers[1];
}

// REQUIRES: likewise.
void ShowLine(std::string line) {
  if (within_a_line || InBackground()) return;
  line_shown = std::move(line);
  std::fprintf(stderr, "\r%s\033[K", line_shown.c_str());
}

}  // namespace

void ShowTransfer(int place, std::string text) {
  const std::lock_guard lock(line_mutex);
  if (std::exchange(transfers[place], std::move(text)) == transfers[place]) return;
  if (!is_redrawn && ProgressFits()) ShowLine(TransferText().substr(0, Columns() - 1));
}

AboveProgress::AboveProgress() : lock_(line_mutex) {
  if (InBackground()) line_shown.clear();
  if (!line_shown.empty()) std::fputs("\r\033[K", stderr);
}

AboveProgress::~AboveProgress() {
  if (within_a_line) line_shown.clear();
  if (!line_shown.empty()) std::fputs(line_shown.c_str(), stderr);
}

void AboveProgress::Printed(std::string_view bytes) {
  if (!bytes.empty()) within_a_line = bytes.back() != '\n';
}

void AboveProgress::BeginLine() {
  if (std::exchange(within_a_line, false)) std::fputc('\n', stderr);
}

bool CanRedraw() {
  const char* terminal = std::getenv("TERM");
  return isatty(STDERR_FILENO) != 0 && terminal != nullptr && std::string_view(terminal) != "dumb";
}

void EraseProgress() {
  pollfd room{STDERR_FILENO, POLLOUT, 0};
  if (!ProgressFits() || poll(&room, 1, 0) != 1) return;
  constexpr std::string_view kErase = "\r\033[K";
  if (write(STDERR_FILENO, kErase.data(), kErase.size()) < 0) return;
}

bool ProgressFits() {
  struct stat out = {};
  const bool pager = fstat(STDOUT_FILENO, &out) == 0 && S_ISFIFO(out.st_mode);
  return CanRedraw() && !pager;
}

Progress::Progress(Style style, std::function<ProgressFacts()> facts)
    : facts_(std::move(facts)), thread_([this, redrawn = style == Style::kRedrawn] {
        std::unique_lock lock(mutex_);
        std::chrono::milliseconds wait = redrawn ? kFirstAfter : kPrintEvery;
        while (!changed_.wait_for(lock, wait, [this] { return over_; })) {
          redrawn ? Draw() : Say(ProgressLine(facts_(), kColumnsMax));
          if (redrawn) wait = kDrawEvery;
        }
      }) {}

Progress::~Progress() {
  {
    const std::lock_guard lock(mutex_);
    over_ = true;
  }
  changed_.notify_all();
  thread_.join();
  const AboveProgress above;
  line_shown.clear();
  is_redrawn = false;
}

void Progress::Draw() const {
  ProgressFacts facts = facts_();
  const std::lock_guard lock(line_mutex);
  is_redrawn = true;
  if (const std::string transfer = TransferText(); !transfer.empty()) facts.waiting = transfer;
  // The last column stays free: some terminals go to the next line there.
  ShowLine(ProgressLine(facts, Columns() - 1, WantedColours()));
}

}  // namespace fanmill::cli
