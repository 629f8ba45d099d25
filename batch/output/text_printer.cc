#include "batch/output/text_printer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr size_t kTaggedBytesMax = 64 << 10;  // put together before they are written

absl::Status Write(bool to_stderr, const std::string& text) {
  if (text.empty()) return absl::OkStatus();
  if (!to_stderr) return WriteStdout(text);
  // On one terminal, a task's stdout is seen before its stderr.
  if (absl::Status flushed = FlushStdout(); !flushed.ok()) return flushed;
  return WriteStderr(text);
}

std::string AsLine(const std::string& text) { return text.ends_with('\n') ? text : text + '\n'; }

}  // namespace

std::string DroppedText(const std::string& task_name, uint64_t bytes) {
  return absl::StrCat(task_name, ": ", bytes, " bytes of its output were dropped: ",
                      "the output limit was exceeded, or the disk is full");
}

absl::Status TextPrinter::Take(const client::Result& result, const std::string* payload) {
  // That is Fanmill's word and no output; it stands among the failures, once for each cause.
  if (result.status == pb::NOT_STARTED || result.status == pb::LOST ||
      result.status == pb::CANCELLED) {
    return absl::OkStatus();
  }
  const std::string& out = result.part && !result.is_stderr ? result.text : result.out;
  if (!out.empty()) is_out_in_line_ = !out.ends_with('\n');
  if (result.part) return Print(result, payload);
  const bool lacks_newline = std::exchange(is_out_in_line_, false);
  if (!words_.is_tool && result.value.empty()) return Print(result, payload);
  client::Result lines;
  lines.task = result.task;
  lines.out = result.out;  // R206
  if (lacks_newline) lines.out += '\n';
  if (result.ok()) lines.out += AsLine(result.value);
  if (!result.err.empty()) lines.err = AsLine(result.err);
  return Print(lines, payload);
}

absl::Status TextPrinter::Print(const client::Result& result, const std::string* payload) {
  if (tag_) return TakeTagged(result, payload);
  if (result.part) return Write(result.is_stderr, result.text);
  if (absl::Status written = Write(false, result.out); !written.ok()) return written;
  return Write(true, result.err);
}

absl::Status TextPrinter::Flush(bool synced) { return FlushStdout(synced); }

absl::Status TextPrinter::TakeTagged(const client::Result& result, const std::string* payload) {
  const std::string tag = TagOf(result.task, payload);
  if (result.part) {
    return (result.is_stderr ? err_ : out_).Print(result.is_stderr, tag, result.text);
  }
  // Outputs that came in parts end here too.
  absl::Status written = out_.Print(false, tag, result.out);
  if (written.ok()) written = out_.End(false);
  if (written.ok()) written = err_.Print(true, tag, result.err);
  if (written.ok()) written = err_.End(true);
  return written;
}

std::string TextPrinter::TagOf(uint64_t task, const std::string* payload) const {
  if (payload == nullptr) return absl::StrCat(words_.NumberOf(task), "\t");
  std::string tag = absl::StrJoin(words_.ValuesOf(*payload), " ");
  std::replace(tag.begin(), tag.end(), '\n', ' ');  // one line stays one
  return tag + "\t";
}

absl::Status TextPrinter::TaggedLines::Print(bool to_stderr, std::string_view tag,
                                             std::string_view text) {
  std::string lines;
  while (!text.empty()) {
    const size_t newline = text.find('\n');
    const std::string_view line =
        text.substr(0, newline == std::string_view::npos ? newline : newline + 1);
    if (!in_line_) lines.append(tag);
    lines.append(line);
    in_line_ = newline == std::string_view::npos;
    text.remove_prefix(line.size());
    if (lines.size() < kTaggedBytesMax) continue;
    if (absl::Status written = Write(to_stderr, lines); !written.ok()) return written;
    lines.clear();
  }
  return Write(to_stderr, lines);
}

absl::Status TextPrinter::TaggedLines::End(bool to_stderr) {
  if (!in_line_) return absl::OkStatus();
  in_line_ = false;
  return Write(to_stderr, "\n");
}

}  // namespace fanmill::cli
