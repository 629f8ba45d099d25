// Progress: the line that says how the batch goes on: on a terminal drawn anew several times a
// second, and out of the way of all else that is printed; elsewhere printed now and then.
#ifndef FANMILL_LIB_TERMINAL_PROGRESS_H_
#define FANMILL_LIB_TERMINAL_PROGRESS_H_

#include <condition_variable>
#include <functional>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include "lib/terminal/progress_line.h"

namespace fanmill::cli {

// While it lives, the line is on stderr, unless that is a terminal on which we are in the
// background. One at a time.
class Progress {
 public:
  enum class Style { kRedrawn, kPrinted };

  // `facts` is asked from a thread of this object.
  Progress(Style style, std::function<ProgressFacts()> facts);
  // Redraws several rows on a terminal. The same thread calls `text`, whose result must fit the
  // given size and have no final newline. The cursor rests at the start of the first row.
  explicit Progress(std::function<std::string(int columns, int rows)> text);
  ~Progress();
  Progress(const Progress&) = delete;

 private:
  void Repeat(bool redrawn);
  void Draw() const;
  void DrawRows() const;

  std::function<ProgressFacts()> facts_;
  std::function<std::string(int columns, int rows)> text_;
  std::mutex mutex_;
  std::condition_variable changed_;
  bool over_ = false;
  std::thread thread_;
};

// Shows a text about a transfer of files on a terminal: in the line of a Progress, or else as that
// line. Each `place`, 0 or 1, has its own text, and "" removes it. From any thread.
void ShowTransfer(int place, std::string text);

// For whatever else is printed: while it lives the line is off the terminal, if there is one, and
// comes back afterwards. From any thread, and not twice in one.
class AboveProgress {
 public:
  AboveProgress();
  ~AboveProgress();
  AboveProgress(const AboveProgress&) = delete;

  // Told of what goes to the terminal. Where that ends within a line, no line of progress is drawn
  // until that one is whole: it would wipe it out.
  void Printed(std::string_view bytes);
  // For words of our own: goes to a new line, if something else stands in this one.
  void BeginLine();

 private:
  const std::unique_lock<std::mutex> lock_;
};

// Whether stderr is a terminal that can redraw a line.
bool CanRedraw();
// From the terminal, for who ends the process next: waits for no other thread, nor for a terminal
// that takes nothing.
void EraseProgress();
// Likewise, and it is ours alone: where stdout is a pipe, a pager may draw there too.
bool ProgressFits();

}  // namespace fanmill::cli

#endif  // FANMILL_LIB_TERMINAL_PROGRESS_H_
