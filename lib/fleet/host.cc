#include "lib/fleet/host.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr char kSlots[] = "slots=";

absl::Status Wrong(std::string_view word, const std::string& why) {
  return absl::InvalidArgumentError(
      absl::StrCat("'", Printable(word, kTypedBytesShown), "' ", why));
}

// A folder on the host bears this name, and ssh reads it behind its options.
absl::Status CheckName(const std::string& name) {
  if (name[0] == '-' || name[0] == '.') return Wrong(name, "is not the name of a host");
  if (name.find('=') != std::string::npos) {
    return Wrong(name, "is not the name of a host; a line is: HOST [slots=N]");
  }
  if (name.size() > kNameBytesMax || Printable(name, kNameBytesMax) != name) {
    return Wrong(name, absl::StrCat("is not the name of a host: it is longer than ", kNameBytesMax,
                                    " bytes, or not plain text"));
  }
  return absl::OkStatus();
}

}  // namespace

std::string Host::Line() const {
  return slots == 0 ? name : absl::StrCat(name, " ", kSlots, slots);
}

absl::StatusOr<std::optional<Host>> ParseHost(std::string_view line) {
  const std::string text(line.substr(0, line.find('#')));
  const std::vector<std::string> words =
      absl::StrSplit(text, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
  if (words.empty()) return std::nullopt;
  Host host{words[0]};
  if (absl::Status named = CheckName(host.name); !named.ok()) return named;
  for (size_t i = 1; i < words.size(); ++i) {
    if (!words[i].starts_with(kSlots)) {
      return Wrong(words[i], absl::StrCat("behind the host ", host.name,
                                          " is not known; a line is: HOST [slots=N]"));
    }
    const std::string number = words[i].substr(sizeof kSlots - 1);
    if (!absl::SimpleAtoi(number, &host.slots) || host.slots < 1 ||
        host.slots > kSlotsPerWorkerMax) {
      return Wrong(words[i], absl::StrCat("of the host ", host.name, " is not a number from 1 to ",
                                          kSlotsPerWorkerMax));
    }
  }
  return host;
}

absl::Status AppendHost(Host host, std::vector<Host>& hosts) {
  if (std::ranges::find(hosts, host.name, &Host::name) != hosts.end()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the host ", host.name, " is listed twice; to run more tasks on it, use slots=N"));
  }
  hosts.push_back(std::move(host));
  return absl::OkStatus();
}

}  // namespace fanmill::fleet
