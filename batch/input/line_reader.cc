#include "batch/input/line_reader.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/input/text_check.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/limits.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"

namespace fanmill::cli {
namespace {

constexpr size_t kBufferBytes = kTaskPayloadBytesMax + (256 << 10);
constexpr Duration kStopLook = Millis(1);

}  // namespace

LineReader::LineReader(int fd, std::string name, LineEnd end, InputRules rules, OptionName name_of)
    : fd_(fd),
      name_(std::move(name)),
      end_mark_(end == LineEnd::kNul ? '\0' : '\n'),
      rules_(rules),
      name_of_(name_of),
      buffer_(std::make_unique_for_overwrite<char[]>(kBufferBytes)) {}

std::string LineReader::Where(uint64_t line) const {
  return absl::StrCat(end_mark_ == '\0' ? "value " : "line ", line, " of ", name_);
}

std::string LineReader::ShellName() const { return FileInCommand(name_); }

absl::StatusOr<Got> LineReader::Next(Duration timeout, std::string_view& line) {
  if (!put_back_.empty()) {
    line = returned_ = std::move(put_back_.front().text);
    line_end_ = put_back_.front().end;
    put_back_.pop_front();
    ++lines_;
    return Got::kOne;
  }
  if (!put_back_error_.ok()) return put_back_error_;
  while (true) {
    const void* mark = std::memchr(buffer_.get() + looked_, end_mark_, end_ - looked_);
    if (mark != nullptr) {
      const size_t at = static_cast<size_t>(static_cast<const char*>(mark) - buffer_.get());
      return Take(at, at + 1, line);
    }
    looked_ = end_;
    if (ended_ && IsEmptyText()) return Got::kEnd;
    if (end_ - begin_ > kTaskPayloadBytesMax || (ended_ && begin_ < end_)) {
      if (!HasReturnsOnly()) return Take(end_, end_, line);
      end_mark_ = '\r';
      looked_ = begin_;
      continue;
    }
    if (ended_) return Got::kEnd;
    const size_t had = end_ - begin_;
    if (absl::Status read = Read(timeout); !read.ok()) return read;
    if (end_ - begin_ == had && !ended_) return Got::kNothingYet;
  }
}

void LineReader::PutBack(uint64_t before, std::deque<Line> lines, absl::Status error) {
  lines_ = before;
  put_back_.insert(put_back_.begin(), std::make_move_iterator(lines.begin()),
                   std::make_move_iterator(lines.end()));
  put_back_error_.Update(std::move(error));
}

// Whether there is nothing but a byte order mark, as in an empty file that Notepad has saved.
bool LineReader::IsEmptyText() const {
  const std::string_view text(buffer_.get() + begin_, end_ - begin_);
  return lines_ == 0 && end_mark_ == '\n' && rules_ != InputRules::kFirst && text == kByteOrderMark;
}

// Whether lines end as on old Macs. Spreadsheets still offer that.
bool LineReader::HasReturnsOnly() const {
  return lines_ == 0 && end_mark_ == '\n' && rules_ != InputRules::kFirst &&
         std::memchr(buffer_.get() + begin_, '\r', end_ - begin_) != nullptr;
}

// The line up to `end`; the one after it begins at `next`.
absl::StatusOr<Got> LineReader::Take(size_t end, size_t next, std::string_view& line) {
  line = std::string_view(buffer_.get() + begin_, end - begin_);
  begin_ = looked_ = next;
  ++lines_;
  const bool is_text = end_mark_ != '\0';
  const bool is_first = lines_ == 1 && rules_ != InputRules::kFirst;
  if (is_first) {
    const std::string_view beginning(line.data(), buffer_.get() + end_);
    if (absl::Status text = CheckIsText(beginning, name_, !is_text); !text.ok()) return text;
  }
  if (line.size() > kTaskPayloadBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat(Where(), " is longer than ", kTaskPayloadBytesMax,
                     " bytes, the maximum for a value; put long values into files and use the "
                     "file names as values"));
  }
  if (!is_text) return Got::kOne;
  if (const size_t nul = line.find('\0'); nul != std::string_view::npos) {
    return absl::InvalidArgumentError(absl::StrCat(
        Where(), " contains a NUL byte (byte ", nul + 1,
        "), which a program argument cannot contain. If the values end in NUL instead of a "
        "newline, as from find -print0, add -0"));
  }
  const bool has_return = line.ends_with('\r');  // a file from Windows
  if (has_return) line.remove_suffix(1);
  if (rules_ != InputRules::kFirst) {
    line_end_ = end_mark_ == '\r' ? "\r" : has_return ? "\r\n" : "\n";
  }
  if (is_first) line = WithoutByteOrderMark(line);
  return Got::kOne;
}

absl::Status LineReader::Read(Duration timeout) {
  std::memmove(buffer_.get(), buffer_.get() + begin_, end_ - begin_);
  looked_ -= begin_;
  end_ -= begin_;
  begin_ = 0;
  pollfd waited{fd_, POLLIN, 0};
  const int ready = poll(&waited, 1, static_cast<int>(timeout / Millis(1)));
  if (ready == 0 || (ready < 0 && errno == EINTR)) return absl::OkStatus();
  const ssize_t got = read(fd_, buffer_.get() + end_, kBufferBytes - end_);
  if (got < 0 && (errno == EINTR || errno == EAGAIN)) return absl::OkStatus();
  if (got < 0) {
    return absl::UnavailableError(absl::StrCat("cannot read ", name_, ": ", ErrorText(errno)));
  }
  // Whoever wrote there may have died of the Ctrl-C that we are to hear of in a moment: then that
  // is no end, and the last line was to be longer.
  if (got == 0 && stop_patience_ > Duration{0} && StopSignalWaits()) {
    stop_patience_ -= kStopLook;
    WaitFor(kStopLook);
    return absl::OkStatus();
  }
  end_ += static_cast<size_t>(got);
  ended_ = got == 0;
  return absl::OkStatus();
}

}  // namespace fanmill::cli
