#include "worker/tool/tool_log.h"

#include "absl/strings/str_cat.h"
#include "lib/core/handlers.h"
#include "lib/core/printable.h"
#include "worker/tool/answer_reader.h"

namespace fanmill {
namespace {

constexpr size_t kLastLinesMax = 8;
constexpr size_t kLastLineBytesShown = 200;

}  // namespace

void ToolLog::Add(std::string_view text) {
  for (const char c : text) {
    if (c == '\n' || line_.size() == kToolLineBytesMax) EndLine();
    if (c != '\n') line_ += c;
  }
}

void ToolLog::Flush() {
  if (!line_.empty()) EndLine();
}

void ToolLog::EndLine() {
  writer_(line_, true);
  if (line_.empty()) return;
  if (last_.size() == kLastLinesMax) last_.pop_front();
  last_.push_back(std::exchange(line_, {}));
}

std::string ToolLog::LastLines() const {
  std::string text = last_.empty() ? "\n" : kToolLinesHead;
  for (const std::string& line : last_) {
    absl::StrAppend(&text, kToolLineMark, Printable(line, kLastLineBytesShown), "\n");
  }
  return text;
}

}  // namespace fanmill
