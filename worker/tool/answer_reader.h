// AnswerReader: cuts the stdout of a tool into log lines, `ready` and answers
// (docs/reference/tools.md). It does not know which tasks the tool has.
#ifndef FANMILL_WORKER_TOOL_ANSWER_READER_H_
#define FANMILL_WORKER_TOOL_ANSWER_READER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/core/limits.h"

namespace fanmill {

inline constexpr size_t kToolLineBytesMax = 4096;

struct ToolAnswer {
  std::string id;
  int code = 0;          // 0: ok
  uint64_t size = 0;     // as the tool announced it
  std::string bytes;     // empty if `size` is above the reader's limit
  std::string note;      // the stderr of a task that has succeeded
  bool is_skip = false;  // The tool has not begun the task.
};

// The words behind `ready 1`.
struct ToolWishes {
  bool single = false;  // It takes one task at a time.
  bool stay = false;    // The worker keeps the process, even if it is idle.
  bool output = false;  // Its stderr during a task is the task's stdout. It implies `single`. R206
  bool skip = false;    // It skips the tasks that wait behind slow ones. R46
};

class AnswerReader {
 public:
  enum class Got { kNothing, kLog, kReady, kAnswer, kWrong };

  void set_bytes_max(uint64_t bytes) { bytes_max_ = bytes; }
  void Add(std::string_view bytes);
  // REQUIRES: it has not returned kWrong.
  Got Next();

  // After kLog: the text. After kWrong: what the tool did, such as "wrote 'x' to stdout".
  const std::string& text() const { return text_; }
  ToolAnswer& answer() { return answer_; }  // after kAnswer
  ToolWishes wishes() const { return wishes_; }
  // The bytes that belong to no complete line or answer yet.
  std::string_view rest() const { return std::string_view(buffer_).substr(begin_); }
  // Returns true if an answer has begun and is not complete.
  bool IsInAnswer() const { return is_ready_ && (missing_.has_value() || !rest().empty()); }

 private:
  Got NextBeforeReady();
  bool MayBeginAnswer() const;
  bool ReadHead(std::string_view line);
  Got Wrong(std::string_view bytes, std::string_view why);

  std::string buffer_;
  size_t begin_ = 0;
  uint64_t bytes_max_ = kTaskPayloadBytesMax;
  bool is_ready_ = false;
  ToolWishes wishes_;
  std::optional<uint64_t> missing_;  // bytes of the answer whose line was read
  ToolAnswer answer_;
  std::string text_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_ANSWER_READER_H_
