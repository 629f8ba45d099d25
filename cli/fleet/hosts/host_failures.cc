#include "cli/fleet/hosts/host_failures.h"

#include <fstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/os/file.h"

namespace fanmill::fleet {
namespace {

constexpr char kHostFailureFile[] = "/host_failures";

}  // namespace

HostFailures ReadHostFailures(const std::string& state) {
  HostFailures failures;
  std::ifstream file(state + kHostFailureFile);
  for (std::string host, reason; file >> host >> std::ws && std::getline(file, reason);) {
    failures[host] = reason;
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
