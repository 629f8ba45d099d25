#include "lib/terminal/progress.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "absl/strings/str_replace.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr auto kDrawEvery = std::chrono::milliseconds(200);
constexpr auto kFirstAfter = std::chrono::milliseconds(300);  // what is over soon needs no line
constexpr auto kPrintEvery = std::chrono::seconds(10);
constexpr int kColumnsDefault = 80;
constexpr int kRowsDefault = 24;
constexpr int kColumnsMax = 1000;  // where nothing needs to fit

// Guarded by the first of them.
std::mutex line_mutex;
std::string line_shown;  // empty: none
std::string transfers[2];
bool is_redrawn = false;     // by a Progress
bool within_a_line = false;  // of somebody's output

std::atomic<bool> shows_rows = false;  // EraseProgress reads it without the lock

// Rows are erased from the second column, or tmux could copy the whole screen to its history.
const char* EraseSequence() { return shows_rows ? "\r\033[C\033[J\r\033[K" : "\r\033[K"; }

int TerminalRows() {
  winsize size = {};
  const bool known = ioctl(STDERR_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row > 0;
  return known ? size.ws_row : kRowsDefault;
}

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
  std::fprintf(stderr, "\r%s%s", line_shown.c_str(), shows_rows ? "" : "\033[K");
}

}  // namespace

void ShowTransfer(int place, std::string text) {
  const std::lock_guard lock(line_mutex);
  if (std::exchange(transfers[place], std::move(text)) == transfers[place]) return;
  if (!is_redrawn && ProgressFits()) ShowLine(TransferText().substr(0, Columns() - 1));
}

AboveProgress::AboveProgress() : lock_(line_mutex) {
  if (InBackground()) line_shown.clear();
  if (!line_shown.empty()) std::fputs(EraseSequence(), stderr);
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
  const std::string_view erase = EraseSequence();
  if (write(STDERR_FILENO, erase.data(), erase.size()) < 0) return;
}

bool ProgressFits() {
  struct stat out = {};
  const bool pager = fstat(STDOUT_FILENO, &out) == 0 && S_ISFIFO(out.st_mode);
  return CanRedraw() && !pager;
}

Progress::Progress(Style style, std::function<ProgressFacts()> facts)
    : facts_(std::move(facts)), thread_([this, style] { Repeat(style == Style::kRedrawn); }) {}

Progress::Progress(std::function<std::string(int columns, int rows)> text)
    : text_(std::move(text)), thread_([this] { Repeat(true); }) {}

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
  shows_rows = false;
}

void Progress::Repeat(bool redrawn) {
  std::unique_lock lock(mutex_);
  std::chrono::milliseconds wait = redrawn ? kFirstAfter : kPrintEvery;
  while (!changed_.wait_for(lock, wait, [this] { return over_; })) {
    redrawn ? Draw() : Say(ProgressLine(facts_(), kColumnsMax));
    if (redrawn) wait = kDrawEvery;
  }
}

void Progress::Draw() const {
  if (text_) return DrawRows();
  ProgressFacts facts = facts_();
  const std::lock_guard lock(line_mutex);
  is_redrawn = true;
  if (const std::string transfer = TransferText(); !transfer.empty()) facts.waiting = transfer;
  // The last column stays free: some terminals go to the next line there.
  ShowLine(ProgressLine(facts, Columns() - 1, WantedColours()));
}

void Progress::DrawRows() const {
  const int columns = Columns() - 1;
  const int rows = TerminalRows();
  // A third of the terminal remains for the output of tasks and the row of a transfer.
  std::string text = text_(columns, rows - rows / 3);
  const std::lock_guard lock(line_mutex);
  is_redrawn = true;
  shows_rows = true;
  if (const std::string transfer = TransferText(); !transfer.empty() && rows >= 3) {
    text += "\n" + transfer.substr(0, columns);
  }
  // The cursor returns to the first row. Erasing then needs no count of rows, which an echo or a
  // new size of the terminal would make wrong.
  const int below = absl::StrReplaceAll({{"\n", "\033[K\n"}}, &text);
  ShowLine(text + "\033[J\r" + (below > 0 ? "\033[" + std::to_string(below) + "A" : ""));
}

}  // namespace fanmill::cli
