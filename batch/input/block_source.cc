#include "batch/input/block_source.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "batch/input/text_check.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/size_text.h"
#include "lib/core/status_macros.h"
#include "lib/files/block.h"
#include "lib/journal/crc32c.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/os/stop_signals.h"
#include "lib/terminal/command.h"
#include "lib/transfer/part_file.h"

namespace fanmill::cli {
namespace {

constexpr size_t kReadBytesMin = 64 << 10;
constexpr size_t kSeekBytesMin = 4 << 10;
constexpr int kInputPipeBytes = 1 << 20;  // the most that Linux allows by default
constexpr Duration kWaitForInputMax = Seconds(1);
constexpr Duration kLookForSignalEvery = Millis(1);
constexpr Duration kLookAtClockEvery = Millis(20);

constexpr char kCsvSeparators[] = ",;\t|";

bool DescribesRecords(const BatchOptions& options) {
  return options.csv || options.nul || options.pipe.recend || options.pipe.recstart;
}

}  // namespace

bool ImpliesCsv(const BatchOptions& options) {
  if (!options.pipe.any() || DescribesRecords(options)) return false;
  std::error_code error;
  const std::string real =
      std::filesystem::canonical(options.ReadsStdin() ? "/proc/self/fd/0" : options.file, error);
  return absl::EndsWithIgnoreCase(options.file, ".csv") || absl::EndsWithIgnoreCase(real, ".csv");
}

BlockSource::BlockSource(int fd, std::string name, const BatchOptions& options,
                         InputRules input_rules, CutRules rules)
    : fd_(fd),
      name_(std::move(name)),
      has_header_(options.header),
      header_prefix_(options.pipe.header_prefix.value_or("")),
      input_rules_(input_rules),
      cutter_(rules),
      seeks_format_(input_rules >= InputRules::kFifth && !DescribesRecords(options) &&
                    rules.separators.empty() && !has_header_) {
  CutRules lines;
  lines.records = rules.records = 1;
  if (rules.end.ends_with('\0') || rules.end.ends_with('\r')) lines.end = rules.end.back();
  if (!header_prefix_.empty() || (has_header_ && !rules.separators.empty()))
    leading_.emplace(std::move(lines));
  if (!rules.CutsAnywhere()) first_.emplace(std::move(rules));
}

absl::StatusOr<std::unique_ptr<ValueSource>> BlockSource::Open(const BatchOptions& options, int fd,
                                                               std::string name,
                                                               std::string separator,
                                                               InputRules input_rules,
                                                               pb::Spec& spec) {
  CutRules rules;
  rules.block_bytes = options.pipe.block_bytes.value_or(rules.block_bytes);
  rules.records = options.pipe.records;
  rules.end = options.pipe.recend.value_or(std::string(1, options.nul ? '\0' : '\n'));
  rules.start = options.pipe.recstart.value_or("");
  const bool is_csv = options.csv || (input_rules >= InputRules::kFifth && ImpliesCsv(options));
  if (is_csv) rules.separators = separator.empty() ? kCsvSeparators : std::move(separator);
  rules.keeps_reads = input_rules >= InputRules::kFourth && rules.start.starts_with('@');
  std::unique_ptr<BlockSource> source(
      new BlockSource(fd, std::move(name), options, input_rules, std::move(rules)));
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
  SetPartStamp(status, files);
  if (!SumPartFile(fd_, files)) return Unreadable(errno);
  // If the file system has whole seconds, the tasks could not notice a change in this second.
  for (const timespec& time : {status.st_mtim, status.st_ctim}) {
    while (time.tv_nsec == 0 && std::time(nullptr) == time.tv_sec) WaitFor(kLookAtClockEvery);
  }
  std::error_code error;
  // A name such as /dev/stdin means another file to each process.
  const bool is_own_name = name_.starts_with("/dev/") || name_.starts_with("/proc/");
  files.set_part_file(is_own_name ? std::filesystem::canonical(name_, error)
                                  : std::filesystem::absolute(name_, error));
  if (error) return Unreadable(error.value());
  while (first_.has_value()) {
    if (const absl::StatusOr<Got> got = ReadHeader(kNever); !got.ok()) return got.status();
  }
  files.set_header_bytes(header_.size());
  return absl::OkStatus();
}

absl::StatusOr<Got> BlockSource::Next(Duration timeout, std::vector<std::string_view>& values) {
  const Instant deadline = After(Now(), timeout);
  if (first_.has_value()) {
    absl::StatusOr<Got> got = ReadHeader(deadline);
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
  begin_ = std::min(begin_ + *size - std::exchange(dropped_, 0), end_);
  offset_ += *size;
  ++blocks_;
  values.assign(1, payload_);
  return Got::kOne;
}

std::string BlockSource::Where() const { return absl::StrCat("block ", blocks_, " of ", name_); }

// Takes the leading lines as the header, and with --header also the first record.
absl::StatusOr<Got> BlockSource::ReadHeader(Instant deadline) {
  while (first_.has_value()) {
    if (seeks_format_ && !leading_.has_value()) {
      absl::StatusOr<Got> found = FindFormat(deadline);
      if (!found.ok() || *found == Got::kNothingYet) return found;
    }
    std::optional<RecordCutter>& cutter = leading_.has_value() ? leading_ : first_;
    size_t size = 0;
    absl::StatusOr<Got> got = CutText(*cutter, deadline, size);
    if (!got.ok() || *got == Got::kNothingYet) return got;
    const std::string_view record = text().substr(0, size);
    const bool is_header = leading_.has_value() ? IsLeadingLine(record) : has_header_;
    if (!is_header || !leading_.has_value()) cutter.reset();
    if (!is_header) continue;
    if (header_.size() + size > kBlockBytesMax) {
      return absl::InvalidArgumentError(
          absl::StrCat(name_, " has a header of more than ", SizeText(kBlockBytesMax),
                       "; use a --header-prefix that only its header has"));
    }
    header_ += record;
    begin_ += size;
    offset_ += size;
  }
  return Got::kOne;
}

absl::StatusOr<Got> BlockSource::FindFormat(Instant deadline) {
  while (true) {
    if (std::optional<CutRules> rules = RulesForFormat(cutter_.rules(), text(), ended_)) {
      cutter_ = RecordCutter(*std::move(rules));
      seeks_format_ = false;
      return Got::kOne;
    }
    ASSIGN_OR_RETURN(const bool has_read, Read(deadline));
    if (!has_read) return Got::kNothingYet;
  }
}

bool BlockSource::IsLeadingLine(std::string_view line) const {
  if (offset_ == 0 && input_rules_ >= InputRules::kFourth) line = WithoutByteOrderMark(line);
  // Excel's line for the separator stands before the header.
  const bool names_separator = offset_ == 0 && !cutter_.rules().separators.empty() &&
                               line.starts_with("sep=") && line.size() <= sizeof "sep=;\r\n" - 1;
  return names_separator || (!header_prefix_.empty() && line.starts_with(header_prefix_));
}

// Cuts one record, and checks that the input is text.
absl::StatusOr<Got> BlockSource::CutText(RecordCutter& cutter, Instant deadline, size_t& size) {
  absl::StatusOr<Got> got = Cut(cutter, deadline, size);
  if (got.ok() && *got == Got::kNothingYet) return got;
  const bool ends_in_nul = cutter_.rules().end.find('\0') != std::string::npos;
  if (offset_ == 0) {
    if (absl::Status is = CheckIsText(text(), name_, ends_in_nul); !is.ok()) return is;
  }
  if (!got.ok()) return got;
  // The whole input would be one record, or the header.
  if (cutter.rules().end == "\n" && size > 0 && size == text().size() && !text().ends_with('\n') &&
      text().find('\r') < size - 1 && cutter.rules().start.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        name_, " ends its lines with carriage returns only. Use --recend '\\r', or convert it ",
        "first: tr '\\r' '\\n' < ", FileInCommand(name_)));
  }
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
    if (part_bytes_.has_value()) {
      const size_t whole = cutter.DropRecords();
      begin_ += whole;
      dropped_ += whole;
    }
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
  const size_t had = dropped_ + end_ - begin_;
  const size_t needed = cutter_.rules().block_bytes + cutter_.lookahead();
  const bool fills_block = !first_.has_value() && !part_bytes_.has_value() && had < needed;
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
    if (got > 0) read_check_.OnRead({buffer_.get() + end_, static_cast<size_t>(got)});
    if (got == 0 && !read_check_.IsIntact()) {
      return absl::InvalidArgumentError(
          absl::StrCat(name_,
                       " has changed while --pipe was reading it, so its blocks may be wrong; run "
                       "the whole command again"));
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
