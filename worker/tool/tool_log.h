// ToolLog: passes on the log of one process line by line, and keeps the last lines for messages.
#ifndef FANMILL_WORKER_TOOL_TOOL_LOG_H_
#define FANMILL_WORKER_TOOL_TOOL_LOG_H_

#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace fanmill {

class ToolLog {
 public:
  // `is_own`: the tool wrote the line. Otherwise it says what the tool did: "closed its stdout".
  using Writer = std::function<void(std::string_view line, bool is_own)>;

  explicit ToolLog(Writer writer) : writer_(std::move(writer)) {}

  // Any piece of the log. Lines above kToolLineBytesMax are broken.
  void Add(std::string_view text);
  void Flush();  // ends the line that has begun
  void Note(std::string_view what) const { writer_(what, false); }
  // The end of a sentence about the tool: its last lines, if it has any, and a newline.
  std::string LastLines() const;

 private:
  void EndLine();

  Writer writer_;
  std::string line_;
  std::deque<std::string> last_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_TOOL_TOOL_LOG_H_
