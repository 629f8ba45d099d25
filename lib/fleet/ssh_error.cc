#include "lib/fleet/ssh_error.h"

#include <algorithm>
#include <iterator>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/command/shell_quote.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kSshErrorBytesShown = 300;

struct KnownError {
  const char* text;     // a part of what ssh writes
  const char* meaning;  // HOST stands for the destination, and NAME for it without the user
};

// The first that matches counts: ssh writes the general sentence last.
constexpr KnownError kKnownErrors[] = {
    {"Could not resolve hostname", "no host has this name; check the spelling"},
    {"IDENTIFICATION HAS CHANGED",
     "its host key has changed. If the host was reinstalled, forget the old key with: ssh-keygen "
     "-R NAME"},
    {"Host key verification failed",
     "its host key is not known here; to check and accept it: ssh HOST"},
    {"Permission denied",
     "it does not accept a login without a password; to allow that: ssh-copy-id HOST"},
};

// The last line that has text; before it may be warnings and greetings.
std::string LastLine(const std::string& text) {
  std::vector<std::string> lines =
      absl::StrSplit(text, absl::ByAnyChar("\r\n"), absl::SkipWhitespace());
  return lines.empty() ? "" : std::string(absl::StripPrefix(lines.back(), "ssh: "));
}

const KnownError* KnownErrorIn(const std::string& errors) {
  const auto* const known = std::ranges::find_if(kKnownErrors, [&errors](const KnownError& each) {
    return absl::StrContains(errors, each.text);
  });
  return known == std::end(kKnownErrors) ? nullptr : known;
}

}  // namespace

std::string ExplainSshError(const std::string& host, int exit_code, const std::string& errors) {
  if (const KnownError* const known = KnownErrorIn(errors); known != nullptr) {
    const std::string name = host.substr(host.find('@') + 1);
    return absl::StrReplaceAll(known->meaning, {{"HOST", ShellQuote(std::string_view(host))},
                                                {"NAME", ShellQuote(std::string_view(name))}});
  }
  const std::string last = Printable(LastLine(errors), kSshErrorBytesShown);
  return last.empty() ? absl::StrCat("ssh failed without a message (exit code ", exit_code, ")")
                      : last;
}

bool IsLoginFailure(const std::string& errors) {
  return KnownErrorIn(errors) != nullptr || absl::StrContains(errors, "connect to host") ||
         absl::StrContains(errors, "exchange_identification");
}

bool IsCutOff(const std::string& errors) {
  return absl::StrContains(errors, "exchange_identification") ||
         absl::StrContains(errors, "Connection reset by") ||
         absl::StrContains(errors, "Connection closed by");
}

}  // namespace fanmill::fleet
