#include "worker/process/capture.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <utility>

#include "lib/core/check.h"
#include "worker/process/line_printer.h"

namespace fanmill {
namespace {

// A file without a name: gone with its last descriptor, whatever happens to us.
int OpenUnlinked(const std::string& folder) {
  const int fd = open(folder.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR)) return fd;
  std::string name = folder + "/fanmill-output-XXXXXX";
  const int named = mkostemp(name.data(), O_CLOEXEC);
  if (named >= 0) unlink(name.c_str());
  return named;
}

}  // namespace

std::optional<std::string> CapturedStream::Read(uint64_t offset, size_t bytes) const {
  if (!spilled()) return head_.substr(std::min<uint64_t>(offset, head_.size()), bytes);
  std::string part(offset < size_ ? std::min<uint64_t>(bytes, size_ - offset) : 0, '\0');
  if (ReadAllAt(file_.get(), part, offset)) return part;
  if (errno == 0) errno = EIO;  // somebody cut the file
  return std::nullopt;
}

void CapturedStream::Add(std::string_view bytes, uint64_t cap, const std::string& spill_dir) {
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, kCaptureInMemoryBytesMax);
    Append(part.data(), part.size(), cap, spill_dir);
    bytes.remove_prefix(part.size());
  }
}

void CapturedStream::Append(const char* bytes, size_t size, uint64_t cap,
                            const std::string& spill_dir) {
  const size_t kept = trouble_.empty() ? std::min<uint64_t>(size, cap - size_) : 0;
  dropped_ += size - kept;
  if (kept == 0) return;
  if (!spilled() && head_.size() + kept <= kCaptureInMemoryBytesMax) {
    head_.append(bytes, kept);
    size_ += kept;
    return;
  }
  // What does not reach the disk is dropped and counted; the bytes already kept stay good.
  const uint64_t before = size_;
  if (!spilled() && !SpillHead(spill_dir)) {
    dropped_ += kept;
  } else if (!WriteOut(bytes, kept)) {
    dropped_ += kept - (size_ - before);
  }
}

void CapturedStream::AddNote(const std::string& note, uint64_t cap) {
  if (spilled()) {
    if (size_ + note.size() <= cap) WriteOut(note.data(), note.size());
  } else if (head_.size() + note.size() <= kCaptureInMemoryBytesMax) {
    head_ += note;
    size_ += note.size();
  }
}

void CapturedStream::AddLastLine(const std::string& line, uint64_t cap,
                                 const std::string& spill_dir) {
  const std::string text = size_ == 0 || Read(size_ - 1, 1) == "\n" ? line : "\n" + line;
  if (!trouble_.empty() || size_ + text.size() > cap) return AddNote(text, cap);
  Append(text.data(), text.size(), cap, spill_dir);
}

void CapturedStream::KeepEnd(size_t bytes) {
  const uint64_t from = size_ - std::min<uint64_t>(size_, bytes);
  head_ = Read(from, bytes).value_or("");
  file_ = FileDescriptor();
  dropped_ += size_ - head_.size();
  if (!head_.empty() && !head_.ends_with('\n')) head_ += '\n';
  size_ = head_.size();
}

// The file holds the whole stream, its head included, so that it can be read as one. Where it does
// not take the head, the head stays in memory, and there is no file.
bool CapturedStream::SpillHead(const std::string& spill_dir) {
  FANMILL_CHECK(!head_.empty(), "one read is more than what is kept in memory");
  file_ = FileDescriptor(OpenUnlinked(spill_dir));
  if (file_.get() < 0) {
    trouble_ = std::strerror(errno);
    return false;
  }
  size_ = 0;
  if (WriteOut(head_.data(), head_.size())) {
    std::string().swap(head_);  // gives its memory back
    return true;
  }
  file_ = FileDescriptor();
  size_ = head_.size();
  return false;
}

bool CapturedStream::WriteOut(const char* bytes, size_t size) {
  while (size > 0) {
    const ssize_t n = pwrite(file_.get(), bytes, size, static_cast<off_t>(size_));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) {
      trouble_ = std::strerror(errno);
      return false;
    }
    bytes += n;
    size -= static_cast<size_t>(n);
    size_ += static_cast<uint64_t>(n);
  }
  return true;
}

Capture::Capture(std::string spill_dir, uint64_t cap, LinePrinter* lines)
    : spill_dir_(std::move(spill_dir)), cap_(cap), lines_(lines) {}

std::string Capture::Open(std::string tag) {
  tag_ = std::move(tag);
  for (Stream& stream : streams_) {
    FANMILL_CHECK(stream.read_end.get() < 0 && stream.write_end.get() < 0);
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
      const std::string reason = std::strerror(errno);
      CloseChildEnds();
      for (Stream& opened : streams_) opened.read_end = FileDescriptor();
      return "cannot open a pipe for a task's output: " + reason +
             "; raise ulimit -n or use fewer slots";
    }
    stream.read_end = FileDescriptor(ends[0]);
    stream.write_end = FileDescriptor(ends[1]);
    fcntl(ends[0], F_SETFL, O_NONBLOCK);  // ours alone: the task's end blocks as usual
  }
  return "";
}

void Capture::CloseChildEnds() {
  for (Stream& stream : streams_) stream.write_end = FileDescriptor();
}

void Capture::Drain() {
  for (Stream& stream : streams_) ReadSome(stream, kCaptureDrainBytesMax);
}

// What is there is at most what a pipe holds: a writer that goes on for ever cannot hold us up.
void Capture::Finish() {
  CloseChildEnds();
  for (Stream& stream : streams_) {
    int waiting = 0;
    if (stream.read_end.get() >= 0 && ioctl(stream.read_end.get(), FIONREAD, &waiting) == 0) {
      ReadSome(stream, static_cast<uint64_t>(waiting));
    }
    stream.read_end = FileDescriptor();
    if (lines_ != nullptr) HandOver(stream);
  }
}

Capture::Output Capture::Take() {
  FANMILL_CHECK(streams_[0].read_end.get() < 0 && streams_[1].read_end.get() < 0);
  if (lines_ != nullptr) {
    return {std::exchange(streams_[0].lost, {}), std::exchange(streams_[1].lost, {})};
  }
  return {std::exchange(streams_[0].captured, {}), std::exchange(streams_[1].captured, {})};
}

// Through one buffer per thread: an idle stream holds no memory, a small output exactly its size.
void Capture::ReadSome(Stream& stream, uint64_t limit) {
  constexpr size_t kPieceBytes = kCaptureInMemoryBytesMax;
  static thread_local const std::unique_ptr<char[]> piece(new char[kPieceBytes]);
  while (stream.read_end.get() >= 0 && limit > 0) {
    const size_t wanted = std::min<uint64_t>(limit, kPieceBytes);
    const ssize_t n = read(stream.read_end.get(), piece.get(), wanted);
    if (n < 0 && errno == EINTR) continue;
    if (n < 0 && errno == EAGAIN) return;
    if (n <= 0) {
      stream.read_end = FileDescriptor();
      return;
    }
    TakeIn(stream, {piece.get(), static_cast<size_t>(n)});
    limit -= static_cast<uint64_t>(n);
    if (static_cast<size_t>(n) < wanted) return;  // that was all; poll tells of more, or of the end
  }
}

void Capture::TakeIn(Stream& stream, std::string_view bytes) {
  if (lines_ == nullptr) return Keep(stream, bytes);
  const auto hand_over_through = [&](size_t last) {
    if (last == std::string_view::npos) return;
    KeepTagged(stream, bytes.substr(0, last + 1));
    HandOver(stream);
    bytes.remove_prefix(last + 1);
  };
  // The line that has begun goes by itself: where not all of it could be kept, no other suffers.
  if (stream.captured.size() + stream.captured.dropped() > 0) hand_over_through(bytes.find('\n'));
  hand_over_through(bytes.rfind('\n'));
  KeepTagged(stream, bytes);
}

void Capture::Keep(Stream& stream, std::string_view bytes) {
  stream.captured.Add(bytes, cap_, spill_dir_);
}

void Capture::KeepTagged(Stream& stream, std::string_view lines) {
  if (tag_.empty()) return Keep(stream, lines);
  while (!lines.empty()) {
    if (!std::exchange(stream.in_line, true)) Keep(stream, tag_);
    const size_t end = lines.find('\n');
    if (end != std::string_view::npos) stream.in_line = false;
    const std::string_view line = lines.substr(0, end == std::string_view::npos ? end : end + 1);
    Keep(stream, line);
    lines.remove_prefix(line.size());
  }
}

void Capture::HandOver(Stream& stream) {
  CapturedStream lines = std::exchange(stream.captured, {});
  stream.in_line = false;
  stream.lost.dropped_ += lines.dropped_;
  if (stream.lost.trouble_.empty()) stream.lost.trouble_ = lines.trouble_;
  if (lines.size() > 0) lines_->Print(&stream == &streams_[0] ? 0 : 1, std::move(lines));
}

}  // namespace fanmill
