#include "cli/fleet/hosts/host_failures.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cli/fleet/record/record_file.h"
#include "lib/os/file.h"

namespace fanmill::fleet {
namespace {

constexpr char kHostFailureFile[] = "/host_failures";

}  // namespace

HostFailures ReadHostFailures(const std::string& state) {
  HostFailures failures;
  for (const std::string& line : RecordLines(state + kHostFailureFile)) {
    const size_t space = line.find(' ');
    if (space != line.npos) failures[line.substr(0, space)] = line.substr(space + 1);
  }
  return failures;
}

absl::Status UpdateHostFailures(const std::string& state, const HostFailures& news) {
  HostFailures failures = ReadHostFailures(state);
  for (const auto& [host, reason] : news) failures[host] = reason;
  std::string text;
  for (const auto& [host, reason] : failures) {
    if (reason.empty()) continue;
    absl::StrAppend(&text, host, " ", absl::StrReplaceAll(reason, {{"\n", " "}}), "\n");
  }
  return ReplaceFile(state + kHostFailureFile, text, /*synced=*/false);
}

}  // namespace fanmill::fleet
