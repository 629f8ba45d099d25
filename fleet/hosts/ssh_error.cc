#include "fleet/hosts/ssh_error.h"

#include <vector>

#include "absl/strings/ascii.h"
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
// ssh has this name for the other end of a ProxyJump or a ProxyCommand.
constexpr char kProxyPeer[] = "UNKNOWN port 65535";

struct KnownError {
  const char* text;  // a part of a line that ssh writes
  // HOST stands for the destination, NAME for it without the user, LINE for that line, and REST for
  // its part behind `text`.
  const char* meaning;
};

// The first that matches counts: ssh writes the general sentence last.
constexpr KnownError kHostErrors[] = {
    {"Could not resolve hostname", "no host has this name; check the spelling"},
    {"IDENTIFICATION HAS CHANGED",
     "its host key has changed. If the host was reinstalled, forget the old key with: ssh-keygen "
     "-R NAME"},
    {"Host key verification failed",
     "its host key is not known here; to check and accept it: ssh HOST"},
    {"Permission denied",
     "it does not accept a login without a password; to allow that: ssh-copy-id HOST"},
};

// These lines come from the ssh that logs in to a jump host.
constexpr KnownError kJumpErrors[] = {
    {"open failed: connect failed: ", "its jump host cannot connect to it: REST"},
    {"open failed: ", "its jump host does not forward the connection: REST"},
    {"stdio forwarding failed", "its jump host cannot connect to it"},
    {"IDENTIFICATION HAS CHANGED",
     "the host key of its jump host has changed; for the details: ssh HOST"},
    {"The authenticity of host",
     "the host key of its jump host is not known here; to check and accept it: ssh HOST"},
    {"Host key verification failed",
     "the host key of its jump host is not known here; to check and accept it: ssh HOST"},
    {kSshQuestion,
     "its jump host needs a login without a password, but asks \"REST\"; to allow that, run "
     "ssh-copy-id for the jump host"},
    {"Permission denied", "its jump host refuses the login: LINE"},
    {"Could not resolve hostname", "ssh cannot reach its jump host: LINE"},
    {"connect to host", "ssh cannot reach its jump host: LINE"},
};

std::vector<std::string> LinesOfSsh(const std::string& errors) {
  return absl::StrSplit(errors, absl::ByAnyChar("\r\n"), absl::SkipWhitespace());
}

std::string ShownLine(const std::string& line) {
  return Printable(std::string(absl::StripAsciiWhitespace(absl::StripPrefix(line, "ssh: "))),
                   kSshErrorBytesShown);
}

// Returns the meaning of the first error of `table` that ssh has written, or nothing.
template <size_t kCount>
std::string MeaningOf(const KnownError (&table)[kCount], const std::string& host,
                      const std::string& errors) {
  const std::string name = host.substr(host.find('@') + 1);
  const std::vector<std::string> lines = LinesOfSsh(errors);
  for (const KnownError& known : table) {
    for (const std::string& line : lines) {
      const std::string text = known.text;
      const size_t at = line.find(text);
      if (at == std::string::npos) continue;
      return absl::StrReplaceAll(known.meaning,
                                 {{"HOST", ShellQuote(std::string_view(host))},
                                  {"NAME", ShellQuote(std::string_view(name))},
                                  {"LINE", ShownLine(line)},
                                  {"REST", ShownLine(line.substr(at + text.size()))}});
    }
  }
  return "";
}

// The versions of ssh differ in which of these lines they write.
bool IsClosedEarly(const std::string& errors) {
  return absl::StrContains(errors, "exchange_identification") ||
         absl::StrContains(errors, "Connection reset by") ||
         absl::StrContains(errors, "Connection closed by");
}

// Returns the cause of the failure if the connection ended before the host itself answered.
std::string JumpError(const std::string& host, const std::string& errors) {
  return IsClosedEarly(errors) ? MeaningOf(kJumpErrors, host, errors) : "";
}

}  // namespace

std::string ExplainSshError(const std::string& host, int exit_code, const std::string& errors) {
  if (std::string why = JumpError(host, errors); !why.empty()) return why;
  if (std::string why = MeaningOf(kHostErrors, host, errors); !why.empty()) return why;
  if (absl::StrContains(errors, "timed out during banner exchange")) {
    return "its ssh server does not answer: Connection timed out during banner exchange";
  }
  // Warnings and greetings may precede the reason.
  std::vector<std::string> lines = LinesOfSsh(errors);
  const size_t of_proxy = std::erase_if(lines, [](const std::string& line) {
    return absl::StrContains(line, kProxyPeer) ||
           absl::StrContains(line, "exchange_identification");
  });
  if (!lines.empty() && !lines.back().starts_with("Warning: Permanently added")) {
    return ShownLine(lines.back());
  }
  if (of_proxy > 0) return "the connection was closed before the login";
  return absl::StrCat("ssh failed without a message (exit code ", exit_code, ")");
}

bool IsRefusedLogin(const std::string& errors) {
  for (const char* text : {"Permission denied", "Host key verification failed", kSshQuestion}) {
    if (absl::StrContains(errors, text)) return true;
  }
  // A greeting in the earlier lines may contain these words too.
  const std::vector<std::string> lines = LinesOfSsh(errors);
  return !lines.empty() && (absl::StrContains(lines.back(), "password") ||
                            absl::StrContains(lines.back(), "host key"));
}

bool IsCutOff(const std::string& errors) {
  return IsClosedEarly(errors) && JumpError("", errors).empty();
}

bool IsUnknownSetting(const std::string& setting, const std::string& errors) {
  const std::string name = absl::AsciiStrToLower(setting.substr(0, setting.find('=')));
  return absl::StrContains(errors, "line 0: Bad configuration option: " + name);
}

}  // namespace fanmill::fleet
