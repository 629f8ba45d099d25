#include "cli/input/block_source.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cli/input/text_check.h"
#include "lib/files/block.h"
#include "lib/journal/crc32c.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"

namespace fanmill::cli {
namespace {

constexpr size_t kReadBytesMin = 64 << 10;
constexpr size_t kSeekBytesMin = 4 << 10;
constexpr int kInputPipeBytes = 1 << 20;  // the most that Linux allows by default
constexpr Duration kWaitForInputMax = Seconds(1);
constexpr Duration kLookForSignalEvery = Millis(1);

}  // namespace

BlockSource::BlockSource(int fd, std::string name, bool has_header, CutRules rules)
    : fd_(fd), name_(std::move(name)), has_header_(has_header), cutter_(rules) {
  rules.records = 1;
  if (!rules.CutsAnywhere()) first_.emplace(std::move(rules));
}

absl::StatusOr<std::unique_ptr<ValueSource>> BlockSource::Open(const BatchOptions& options, int fd,
                                                               std::string name,
                                                               std::string separators,
                                                               pb::Spec& spec) {
  CutRules rules;
  rules.block_bytes = options.pipe.block_bytes.value_or(rules.block_bytes);
  rules.records = options.pipe.records;
  rules.end = options.pipe.recend.value_or(std::string(1, options.nul ? '\0' : '\n'));
  rules.start = options.pipe.recstart.value_or("");
  rules.separators = std::move(separators);
  std::unique_ptr<BlockSource> source(
      new BlockSource(fd, std::move(name), options.header, std::move(rules)));
  if (options.pipe.part) {
    if (absl::Status opened = source->OpenPart(*spec.mutable_files()); !opened.ok()) return opened;
  } else if (fcntl(fd, F_GETPIPE_SZ) < kInputPipeBytes) {
    fcntl(fd, F_SETPIPE_SZ, kInputPipeBytes);  // The writer continues while a block is handed on.
  }
  return source;
}

absl::Status BlockSource::OpenPart(v1::Files& files) {
  struct stat status = {};
  char byte = 0;
  // The files of /proc and /sys do not have the size that they report.
  if (fstat(fd_, &status) != 0 || !S_ISREG(status.st_mode) ||
      pread(fd_, &byte, 1, std::max<off_t>(status.st_size, 1) - 1) != (status.st_size > 0)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--pipe-part: ", name_, " is not a regular file with a known size; use --pipe instead"));
  }
  part_bytes_ = status.st_size;
  std::error_code error;
  // A name such as /dev/stdin means another file to each process.
  const bool is_own_name = name_.starts_with("/dev/") || name_.starts_with("/proc/");
  files.set_part_file(is_own_name ? std::filesystem::canonical(name_, error)
                                  : std::filesystem::absolute(name_, error));
  if (error) return Unreadable(error.value());
  while (first_.has_value()) {
    if (const absl::StatusOr<Got> got = ReadFirstRecord(kNever); !got.ok()) return got.status();
  }
  files.set_part_file_bytes(*part_bytes_);
  files.set_header_bytes(header_.size());
  return absl::OkStatus();
}

absl::StatusOr<Got> BlockSource::Next(Duration timeout, std::vector<std::string_view>& values) {
  const Instant deadline = After(Now(), timeout);
  if (first_.has_value()) {
    absl::StatusOr<Got> got = ReadFirstRecord(deadline);
    if (!got.ok() || *got != Got::kOne) return got;
  }
  absl::StatusOr<size_t> size = SeekBlockEnd();
  if (!size.ok()) return size.status();
  if (*size == 0) {
    absl::StatusOr<Got> got = Cut(cutter_, deadline, *size);
    if (!got.ok() || *got != Got::kOne) return got;
  }
  payload_ = BlockText({offset_, *size});
  if (!part_bytes_.has_value()) {
    char* const start = buffer_.get() + begin_ - header_.size();
    header_.copy(start, header_.size());
    block_ = {start, header_.size() + *size};
    absl::StrAppend(&payload_, ":", absl::Hex(Crc32c(block_), absl::kZeroPad8));
  }
  begin_ = std::min(begin_ + *size, end_);
  offset_ += *size;
  ++blocks_;
  values.assign(1, payload_);
  return Got::kOne;
}

std::string BlockSource::Where() const { return absl::StrCat("block ", blocks_, " of ", name_); }

// Checks that the input is text, and takes the header from it.
absl::StatusOr<Got> BlockSource::ReadFirstRecord(Instant deadline) {
  size_t size = 0;
  absl::StatusOr<Got> got = Cut(*first_, deadline, size);
  if (got.ok() && *got == Got::kNothingYet) return got;
  const bool ends_in_nul = cutter_.rules().end.find('\0') != std::string::npos;
  if (absl::Status is = CheckIsText(text(), name_, ends_in_nul); !is.ok()) return is;
  if (!got.ok()) return got;
  // The whole input would be one record, or the header.
  if (cutter_.rules().end == "\n" && size > 0 && size == text().size() && !text().ends_with('\n') &&
      text().find('\r') < size - 1 && cutter_.rules().start.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        name_, " ends its lines with carriage returns only. Use --recend '\\r', or convert it ",
        "first: tr '\\r' '\\n' < ", FileInCommand(name_)));
  }
  const std::string_view record = text().substr(0, has_header_ ? size : 0);
  // Excel's line for the separator stands before the header.
  const bool names_separator = offset_ == 0 && !cutter_.rules().separators.empty() &&
                               record.starts_with("sep=") && size <= sizeof "sep=;\r\n" - 1;
  header_ += record;
  begin_ += record.size();
  offset_ += record.size();
  if (names_separator) return ReadFirstRecord(deadline);
  first_.reset();
  return got;
}

absl::StatusOr<Got> BlockSource::Cut(RecordCutter& cutter, Instant deadline, size_t& size) {
  while (true) {
    const absl::StatusOr<size_t> cut = cutter.Cut(text(), ended_);
    if (!cut.ok()) {
      return absl::InvalidArgumentError(absl::StrCat(name_, ": the record at byte ",
                                                     offset_ + cutter.record_at() + 1, " ",
                                                     cut.status().message()));
    }
    size = *cut;
    if (size > 0 || ended_) return size > 0 ? Got::kOne : Got::kEnd;
    const absl::StatusOr<bool> read = Read(deadline);
    if (!read.ok()) return read.status();
    if (!*read) return Got::kNothingYet;
  }
}

// Returns the size of the next block of --pipe-part from the bytes near its end, or 0 if the whole
// block must be read.
absl::StatusOr<size_t> BlockSource::SeekBlockEnd() {
  if (!part_bytes_.has_value() || !cutter_.CanSeek()) return 0;
  const size_t limit = cutter_.rules().block_bytes;
  const uint64_t left = *part_bytes_ - offset_;
  if (left <= limit) return left;
  for (size_t back = kSeekBytesMin; back < limit; back *= 8) {
    const size_t skipped = limit - back;
    std::string near(std::min<uint64_t>(back + cutter_.lookahead(), left - skipped), '\0');
    if (!ReadAllAt(fd_, near, offset_ + skipped)) return Unreadable(errno);
    if (const size_t end = cutter_.LastEnd(near, back); end != 0) return skipped + end;
  }
  return 0;
}

// Reads once. Returns false if nothing has arrived.
absl::StatusOr<bool> BlockSource::Read(Instant deadline) {
  // Bytes behind the block would have to be moved, so it reads few of them.
  const size_t had = end_ - begin_;
  const size_t needed = cutter_.rules().block_bytes + cutter_.lookahead();
  const bool fills_block = !first_.has_value() && had < needed;
  const size_t wanted = std::max(fills_block ? needed - had : 0, kReadBytesMin);
  MakeRoom(wanted);
  ssize_t got = 0;
  if (part_bytes_.has_value()) {
    const uint64_t left = *part_bytes_ - offset_ - had;
    got = pread(fd_, buffer_.get() + end_, std::min<uint64_t>(wanted, left), offset_ + had);
    if (got == 0 && left > 0) return Unreadable(0);
  } else {
    const Duration wait = std::clamp(deadline - Now(), Duration{0}, kWaitForInputMax);
    pollfd input{fd_, POLLIN, 0};
    if (poll(&input, 1, static_cast<int>((wait + Micros(999)) / Millis(1))) <= 0) return false;
    got = read(fd_, buffer_.get() + end_, wanted);
    // The writer may have died of a Ctrl-C that this process has not handled yet.
    if (got == 0 && stop_patience_ > Duration{0} && StopSignalWaits()) {
      stop_patience_ -= kLookForSignalEvery;
      WaitFor(kLookForSignalEvery);
      return false;
    }
  }
  if (got < 0 && (errno == EINTR || errno == EAGAIN)) return false;
  if (got < 0) return Unreadable(errno);
  end_ += static_cast<size_t>(got);
  ended_ = got == 0;
  return true;
}

void BlockSource::MakeRoom(size_t bytes) {
  if (end_ + bytes <= capacity_) return;
  const std::string_view kept = text();
  const size_t needed = header_.size() + kept.size() + bytes;
  std::unique_ptr<char[]> old;
  if (needed > capacity_) {
    capacity_ = std::max(needed + kReadBytesMin, 2 * capacity_);
    old = std::exchange(buffer_, std::make_unique_for_overwrite<char[]>(capacity_));
  }
  begin_ = header_.size();
  end_ = begin_ + kept.size();
  if (!kept.empty()) std::memmove(buffer_.get() + begin_, kept.data(), kept.size());
}

absl::Status BlockSource::Unreadable(int error) const {
  return absl::UnavailableError(absl::StrCat(
      "cannot read ", name_, ": ", error == 0 ? "it has become shorter" : ErrorText(error)));
}

}  // namespace fanmill::cli
