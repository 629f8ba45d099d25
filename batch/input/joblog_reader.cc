#include "batch/input/joblog_reader.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "batch/input/text_check.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/duration_text.h"
#include "lib/core/printable.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

constexpr size_t kJoblogReadBytes = 64 << 10;
constexpr uint64_t kJoblogTitleLinesMax = 100;  // above the header
constexpr size_t kJoblogColumnsMax = 256;

// Removes the blanks around a cell, and the quotes that a spreadsheet adds.
std::string JoblogCell(absl::string_view cell) {
  cell = absl::StripAsciiWhitespace(cell);
  absl::string_view inside = cell;
  const bool is_quoted = absl::ConsumePrefix(&inside, "\"") && absl::ConsumeSuffix(&inside, "\"") &&
                         !absl::StrContains(absl::StrReplaceAll(inside, {{"\"\"", ""}}), '"');
  if (!is_quoted) return std::string(cell);
  return absl::StrReplaceAll(absl::StripAsciiWhitespace(inside), {{"\"\"", "\""}});
}

// A spreadsheet may write 0.0.
bool IsZeroCell(const std::string& cell) { return cell.find_first_not_of("0.") == cell.npos; }

// The last of `count` cells takes the rest of the line, because a command may contain tabs.
std::vector<std::string> JoblogCells(absl::string_view line, size_t count) {
  std::vector<std::string> cells;
  for (size_t tab = 0; cells.size() + 1 < count && (tab = line.find('\t')) != line.npos;) {
    cells.push_back(JoblogCell(line.substr(0, tab)));
    line.remove_prefix(tab + 1);
  }
  cells.push_back(JoblogCell(line));
  return cells;
}

struct JoblogColumns {
  size_t count = 0;
  size_t run = 0;
  size_t exitval = 0;
  size_t signal = 0;
  size_t command = 0;

  // Returns nullopt if the line is no header.
  static std::optional<JoblogColumns> Parse(absl::string_view line) {
    const std::vector<std::string> names = JoblogCells(line, kJoblogColumnsMax);
    const auto find = [&names](const char* wanted) {
      const auto is_it = [wanted](const auto& name) {
        return absl::EqualsIgnoreCase(name, wanted);
      };
      return static_cast<size_t>(std::ranges::find_if(names, is_it) - names.begin());
    };
    const JoblogColumns found{names.size(), find("JobRuntime"), find("Exitval"), find("Signal"),
                              find("Command")};
    const size_t last = std::max({found.run, found.exitval, found.signal, found.command});
    return last < found.count ? std::optional(found) : std::nullopt;
  }
};

class JoblogLines {
 public:
  JoblogLines(std::string name, absl::FunctionRef<absl::Status(const LoggedTask&)> on_task)
      : name_(std::move(name)), on_task_(on_task) {}

  absl::Status Take(std::string_view text, bool has_end) {
    ++lines_;
    text = WithoutByteOrderMark(text);
    const absl::string_view line(text.data(), text.size());
    if (absl::StripAsciiWhitespace(line).empty()) return absl::OkStatus();
    has_text_ = true;
    LoggedTask task;
    const std::string why = columns_.has_value() ? Parse(line, *columns_, task) : "";
    if (columns_.has_value() && why.empty()) return on_task_(task);
    if (const std::optional<JoblogColumns> header = JoblogColumns::Parse(line)) {
      columns_ = header;
      return absl::OkStatus();
    }
    if (!columns_.has_value()) return lines_ < kJoblogTitleLinesMax ? absl::OkStatus() : Finish();
    if (!has_end) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("line ", lines_, " of ", name_, " ", why, "; correct or remove the line"));
  }

  absl::Status Finish() const {
    if (columns_.has_value() || !has_text_) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat(name_,
                     " is not a joblog: it has no header with JobRuntime, Exitval, Signal and "
                     "Command, separated by tabs. Write one with --joblog FILE"));
  }

  absl::Status TooLong() const {
    return absl::InvalidArgumentError(absl::StrCat("line ", lines_ + 1, " of ", name_,
                                                   " is longer than ", kJoblogLineBytesMax,
                                                   " bytes, so the file is not a joblog"));
  }

 private:
  // Returns what is wrong with the line, or "".
  static std::string Parse(absl::string_view line, const JoblogColumns& columns, LoggedTask& task) {
    std::vector<std::string> cells = JoblogCells(line, columns.count);
    if (cells.size() <= std::max({columns.run, columns.exitval, columns.signal})) {
      return "has fewer columns than the header";
    }
    cells.resize(columns.count);  // An editor may have removed the tab before an empty command.
    const std::optional<Duration> run = ParseDuration(cells[columns.run]);
    if (!run.has_value()) {
      return absl::StrCat("has the JobRuntime '", Printable(cells[columns.run], kTypedBytesShown),
                          "' (expected seconds, such as 1.5)");
    }
    task.run = *run;
    task.ok = IsZeroCell(cells[columns.exitval]) && IsZeroCell(cells[columns.signal]);
    task.command = std::move(cells[columns.command]);
    std::ranges::replace(task.command, '\0', '\n');  // GNU parallel logs a newline as NUL.
    return "";
  }

  const std::string name_;
  const absl::FunctionRef<absl::Status(const LoggedTask&)> on_task_;
  std::optional<JoblogColumns> columns_;
  uint64_t lines_ = 0;
  bool has_text_ = false;
};

// Moves the text up to the closing quote to `word`. In $'...', a joblog has only escapes like \x0a.
void TakeQuoted(std::string_view& rest, char quote, bool has_escapes, std::string& word) {
  const auto is_hex = [](char digit) { return absl::ascii_isxdigit(digit); };
  while (!rest.empty() && rest[0] != quote) {
    if (has_escapes && rest.starts_with("\\x") && rest.size() >= 4 && is_hex(rest[2]) &&
        is_hex(rest[3])) {
      word += static_cast<char>(std::stoi(std::string(rest.substr(2, 2)), nullptr, 16));
      rest.remove_prefix(4);
      continue;
    }
    const bool escapes = quote == '"' && rest[0] == '\\' && rest.size() > 1 &&
                         std::string_view("\"\\$`").find(rest[1]) != std::string_view::npos;
    if (escapes) rest.remove_prefix(1);
    word += rest[0];
    rest.remove_prefix(1);
  }
  if (!rest.empty()) rest.remove_prefix(1);
}

}  // namespace

absl::Status ReadJoblog(int fd, const std::string& name,
                        absl::FunctionRef<absl::Status(const LoggedTask&)> on_task) {
  JoblogLines lines(name, on_task);
  std::string piece(kJoblogReadBytes, '\0');
  std::string line;
  char line_end = '\n';
  for (bool is_first = true;;) {
    const ssize_t got = read(fd, piece.data(), piece.size());
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) {
      return absl::InvalidArgumentError(absl::StrCat("cannot read ", name, ": ", ErrorText(errno)));
    }
    if (got == 0) break;
    std::string_view text(piece.data(), static_cast<size_t>(got));
    if (std::exchange(is_first, false)) {
      if (absl::Status plain = CheckIsText(text, name, false); !plain.ok()) return plain;
      if (text.find('\n') == text.npos && text.find('\r') != text.npos) line_end = '\r';
    }
    for (size_t end = 0; (end = text.find(line_end)) != text.npos; text.remove_prefix(end + 1)) {
      line += text.substr(0, end);
      if (absl::Status taken = lines.Take(line, true); !taken.ok()) return taken;
      line.clear();
    }
    line += text;
    if (line.size() > kJoblogLineBytesMax) return lines.TooLong();
  }
  const absl::Status last = lines.Take(line, false);
  return last.ok() ? lines.Finish() : last;
}

std::vector<std::string> UnquotedWords(std::string_view command) {
  std::vector<std::string> words;
  bool is_in_word = false;
  while (!command.empty()) {
    const bool has_escapes = command.starts_with("$'");
    if (has_escapes) command.remove_prefix(1);
    const char sign = command[0];
    command.remove_prefix(1);
    const bool was_in_word = std::exchange(is_in_word, !absl::ascii_isspace(sign));
    if (!is_in_word) continue;
    std::string& word = was_in_word ? words.back() : words.emplace_back();
    if (sign == '\'' || sign == '"') {
      TakeQuoted(command, sign, has_escapes, word);
    } else if (sign == '\\' && !command.empty()) {
      word += command[0];
      command.remove_prefix(1);
    } else {
      word += sign;
    }
  }
  return words;
}

}  // namespace fanmill::cli
