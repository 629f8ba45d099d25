#include "cli/local/failed_tasks.h"

#include <map>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/core/range_set.h"

namespace fanmill::cli {

v1::Ranges PackNumbers(const std::vector<FailedTask>& tasks) {
  RangeSet numbers;
  for (const FailedTask& task : tasks) numbers.Add(task.number);
  return numbers.Pack();
}

absl::StatusOr<FailedTasksFile> FailedTasksFile::Open(const std::string& path) {
  absl::StatusOr<TextFile> file = TextFile::GoOn(path, [](std::string_view) {});
  if (!file.ok()) return file.status();
  return FailedTasksFile(*std::move(file));
}

absl::Status FailedTasksFile::Add(uint64_t number, std::string_view payload) {
  return file_.Append(absl::StrCat(number, "\t", absl::CEscape(std::string(payload)), "\n"));
}

absl::StatusOr<std::vector<FailedTask>> FailedTasksFile::Read(const std::string& path) {
  std::map<uint64_t, std::string> tasks;
  absl::StatusOr<TextFile> file = TextFile::GoOn(path, [&tasks](std::string_view line) {
    const size_t tab = line.find('\t');
    uint64_t number = 0;
    std::string payload;
    if (tab == std::string_view::npos ||
        !absl::SimpleAtoi(std::string(line.substr(0, tab)), &number) ||
        !absl::CUnescape(std::string(line.substr(tab + 1)), &payload)) {
      return;
    }
    tasks[number] = std::move(payload);
  });
  if (!file.ok()) return file.status();
  std::vector<FailedTask> list;
  for (auto& [number, payload] : tasks) list.push_back({number, std::move(payload)});
  return list;
}

std::set<std::string> FailedTasksFile::ReadLimits(const std::string& path) {
  std::set<std::string> options;
  const auto on_line = [&options](std::string_view line) {
    if (line.starts_with("--")) options.emplace(line);
  };
  TextFile::GoOn(path, on_line).IgnoreError();
  return options;
}

}  // namespace fanmill::cli
