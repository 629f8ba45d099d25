// Makes a C++ function a tool of Fanmill (docs/TOOLS.md). It needs C++17 and threads, and no
// library.
//
//   int main() {
//     return fanmill::Serve([](std::string_view name) { return "hello, " + std::string(name); });
//   }
#ifndef FANMILL_TOOL_H_
#define FANMILL_TOOL_H_

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <mutex>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>

namespace fanmill {

// Thrown by the function to fail its task. `code` is 1 to 255, like the exit code of a command.
class Failed : public std::runtime_error {
 public:
  explicit Failed(const std::string& why, int code = 1)
      : std::runtime_error(why), code_(std::clamp(code, 1, 255)) {}
  int code() const { return code_; }

 private:
  int code_;
};

// What the tool asks of the worker (docs/reference/tools.md).
struct Wishes {
  bool single = false;  // The tool gets one task at a time.
  bool stay = false;    // The worker keeps the process while it is idle.
  bool output = false;  // What a task prints becomes its stdout. It implies `single`.
};

namespace tool_internal {

constexpr size_t kBlockBytes = 64 << 10;
// Tasks that have arrived together are skipped after this time, so that other slots can run them.
constexpr auto kSkipAfter = std::chrono::milliseconds(100);

// A precise clock would cost a good part of a quick task.
inline std::chrono::nanoseconds CoarseNow() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

// Gathers answers for one write. A thread writes them if the next task takes long.
class AnswerWriter {
 public:
  explicit AnswerWriter(int fd) : fd_(fd), thread_([this] { WriteLateAnswers(); }) {}
  AnswerWriter(const AnswerWriter&) = delete;
  AnswerWriter& operator=(const AnswerWriter&) = delete;
  ~AnswerWriter() {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      WriteGathered();
      is_over_ = true;
    }
    news_.notify_one();
    thread_.join();
  }

  void Add(std::string_view line, std::string_view bytes) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (gathered_.empty()) news_.notify_one();
    gathered_.append(line).append("\n").append(bytes);
    if (gathered_.size() >= kBlockBytes) WriteGathered();
  }
  void Flush() {
    const std::lock_guard<std::mutex> lock(mutex_);
    WriteGathered();
  }

 private:
  void WriteLateAnswers() {
    std::unique_lock<std::mutex> lock(mutex_);
    while (!is_over_) {
      news_.wait(lock, [this] { return is_over_ || !gathered_.empty(); });
      news_.wait_for(lock, std::chrono::milliseconds(2), [this] { return is_over_; });
      WriteGathered();
    }
  }
  void WriteGathered() {
    for (std::string_view rest = gathered_; !rest.empty();) {
      const ssize_t size = write(fd_, rest.data(), rest.size());
      if (size < 0 && errno != EINTR) std::_Exit(1);  // the worker is gone
      if (size > 0) rest.remove_prefix(static_cast<size_t>(size));
    }
    gathered_.clear();
  }

  const int fd_;
  std::mutex mutex_;
  std::condition_variable news_;
  std::string gathered_;
  bool is_over_ = false;
  std::thread thread_;
};

class TaskReader {
 public:
  TaskReader(int fd, AnswerWriter& answers) : fd_(fd), answers_(answers) {}

  // Returns false at the end of the input, or if it has no task. `value` is valid until the next
  // call.
  bool Next(std::string& id, std::string_view& value) {
    while (rest().find('\n') == std::string_view::npos) {
      if (!ReadMore()) return false;
    }
    const std::string_view line = rest().substr(0, rest().find('\n') + 1);
    const size_t id_end = line.find(' ', 5);
    if (line.substr(0, 5) != "task " || id_end == std::string_view::npos) return false;
    id = line.substr(5, id_end - 5);
    const size_t head = line.size(), size = std::strtoul(line.data() + id_end, nullptr, 10);
    const bool is_first = line.find(" first", id_end) != std::string_view::npos;
    while (rest().size() - head < size) {
      if (!ReadMore()) return false;
    }
    value = rest().substr(head, size);
    begin_ += head + size;
    const std::chrono::nanoseconds now = CoarseNow();
    if (is_first) skip_from_ = now + kSkipAfter;
    is_late_ = now >= skip_from_;
    return true;
  }
  // Returns true if the last task has waited behind slow ones, and the worker takes it back.
  bool is_late() const { return is_late_; }
  std::string_view rest() const { return std::string_view(buffer_).substr(begin_); }

 private:
  bool ReadMore() {
    answers_.Flush();  // the worker may wait for them before it sends more
    buffer_.erase(0, begin_);
    begin_ = 0;
    char block[kBlockBytes];
    const ssize_t size = read(fd_, block, sizeof block);
    if (size > 0) buffer_.append(block, static_cast<size_t>(size));
    return size > 0 || (size < 0 && errno == EINTR);
  }

  const int fd_;
  AnswerWriter& answers_;
  std::string buffer_;
  size_t begin_ = 0;
  std::chrono::nanoseconds skip_from_ = std::chrono::nanoseconds::max();
  bool is_late_ = false;
};

// Returns a private copy of the descriptor, which then becomes a copy of `replacement`.
inline int TakeDescriptor(int fd, int replacement) {
  const int copy = fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  dup2(replacement, fd);
  return copy;
}

inline std::string ReadyLine(const Wishes& wishes) {
  std::string line = "\nready 1 skip";  // a line on stdout may have begun
  if (wishes.single) line += " single";
  if (wishes.stay) line += " stay";
  if (wishes.output) line += " output";
  return line;
}

inline int Explain() {
  std::fprintf(stderr,
               "This program is a tool of Fanmill: it reads tasks from a worker. To run it:\n"
               "  fanmill run --tool %s ::: VALUE...\n",
               program_invocation_name);
  return 2;
}

}  // namespace tool_internal

// Calls `function` with the value of each task, a std::string_view, until the worker has no more.
// The string that it returns is the result. An exception fails the task. From this call on, stdout
// goes to the log and stdin is empty. Returns the exit code for main.
template <class Function>
int Serve(Function&& function, const Wishes& wishes = {}) {
  if (isatty(STDIN_FILENO) != 0) return tool_internal::Explain();
  const int empty = open("/dev/null", O_RDONLY | O_CLOEXEC);
  tool_internal::AnswerWriter answers(tool_internal::TakeDescriptor(STDOUT_FILENO, STDERR_FILENO));
  tool_internal::TaskReader tasks(tool_internal::TakeDescriptor(STDIN_FILENO, empty), answers);
  close(empty);
  std::fflush(stdout);
  std::setvbuf(stdout, nullptr, _IONBF, 0);  // a crash must not take the last lines along
  answers.Add(tool_internal::ReadyLine(wishes), "");
  std::string id;
  const auto answer = [&](int code, std::string_view bytes) {
    const std::string head = code == 0 ? "ok " + id : "fail " + id + " " + std::to_string(code);
    answers.Add(head + " " + std::to_string(bytes.size()), bytes);
  };
  for (std::string_view value; tasks.Next(id, value);) {
    if (tasks.is_late()) {
      answers.Add("skip " + id, "");
      continue;
    }
    try {
      answer(0, function(value));
    } catch (const Failed& failed) {
      answer(failed.code(), failed.what());
    } catch (const std::exception& error) {
      answer(1, error.what());
    }
  }
  return tasks.rest().empty() ? 0 : tool_internal::Explain();
}

}  // namespace fanmill

#endif  // FANMILL_TOOL_H_
