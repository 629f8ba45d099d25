#include "lib/api/result_joiner.h"

#include <cstring>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/items_text.h"

namespace fanmill::client {
namespace {

constexpr size_t kErrorTailBytes = 1000;

std::pair<api::Result::Status, std::string> FailureOf(const Result& row) {
  using enum api::Result::Status;
  if (row.status == pb::FAILED) return {kFailed, absl::StrCat("failed with code ", row.code)};
  if (row.status == pb::SIGNALLED) {
    return {kSignalled,
            absl::StrCat("killed by signal ", row.code, " (", strsignal(row.code), ")")};
  }
  if (row.status == pb::TIMED_OUT) return {kTimedOut, "timed out"};
  if (row.status == pb::NOT_STARTED) return {kNotStarted, "could not start"};
  if (row.status == pb::CANCELLED) return {kCancelled, "cancelled"};
  return {kLost, "lost"};
}

std::string_view TailOf(std::string_view text) {
  text = text.substr(0, text.find_last_not_of("\n\r ") + 1);
  if (text.size() <= kErrorTailBytes) return text;
  text.remove_prefix(text.size() - kErrorTailBytes);
  return text.substr(text.find('\n') + 1);  // whole lines, if there are several
}

}  // namespace

std::optional<api::Result> ResultJoiner::Take(Result&& row) {
  if (row.part) {
    (row.is_stderr ? parts_.stderr_text : parts_.value) += row.text;
    is_damaged_ = is_damaged_ || row.status == pb::LOST;
    return std::nullopt;
  }
  api::Result result = std::exchange(parts_, {});
  result.task = row.task;
  result.code = row.code;
  result.value.append(row.out).append(row.value);
  result.stderr_text += row.err;
  result.dropped_bytes = row.dropped;
  result.attempt = row.attempt;
  result.run_time = row.run;
  result.start = std::chrono::system_clock::time_point(row.start);
  result.host = std::move(row.host);
  result.slot = row.slot;
  result.items = ParseItems(row.items);
  if (row.cpu > Duration{0}) result.cpu_time = row.cpu;
  if (row.peak_bytes > 0) result.peak_memory_bytes = row.peak_bytes;
  if (std::exchange(is_damaged_, false)) {
    result.status = api::Result::Status::kLost;
    result.error = "lost: a part of its output is damaged on the sink's disk";
  } else if (!row.ok()) {
    std::tie(result.status, result.error) = FailureOf(row);
    const std::string_view tail = TailOf(result.stderr_text);
    if (!tail.empty()) result.error.append(": ").append(tail);
  } else if (row.dropped > 0) {
    result.status = api::Result::Status::kLost;
    result.error = absl::StrCat("lost: ", row.dropped,
                                " bytes of its output were dropped: the output limit was exceeded, "
                                "or the worker's disk is full");
  }
  return result;
}

}  // namespace fanmill::client
