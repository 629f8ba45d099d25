#include "fleet/hosts/host_list.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr size_t kRangeDigitsMax = 9;
constexpr uint32_t kSshPort = 22;
constexpr uint32_t kSlotsBehindColonMax = 999;

using Names = std::vector<std::string>;

absl::Status WrongList(const std::string& list, const std::string& why) {
  return absl::InvalidArgumentError(
      absl::StrCat("invalid host '", Printable(list, kTypedBytesShown), "': ", why));
}

absl::Status TooManyHosts() {
  return absl::InvalidArgumentError(
      absl::StrCat("more than ", kListedHostsMax, " hosts are listed; check the ranges"));
}

bool IsDigits(const std::string& text) {
  return !text.empty() && text.find_first_not_of("0123456789") == std::string::npos;
}

// Splits at the commas outside of brackets.
Names ItemsOf(const std::string& list) {
  Names items(1);
  bool is_in_brackets = false;
  for (const char letter : list) {
    if (letter == '[' || letter == ']') is_in_brackets = letter == '[';
    if (letter == ',' && !is_in_brackets) {
      items.emplace_back();
    } else {
      items.back() += letter;
    }
  }
  return items;
}

// Removes "4/" or ":4" from `item`, and returns the number. A bare IPv6 address has several colons,
// and the number in ssh://node1:2222 is a port.
absl::StatusOr<std::optional<std::string>> TakeSlots(std::string& item) {
  std::optional<std::string> slots;
  if (const size_t slash = item.find('/');
      slash != std::string::npos && IsDigits(item.substr(0, slash))) {
    slots = item.substr(0, slash);
    item.erase(0, slash + 1);
  }
  const size_t colon = item.rfind(':');
  if (colon == std::string::npos || colon == 0 || item.find("://") != std::string::npos ||
      (item.find(':') != colon && item[colon - 1] != ']') || !IsDigits(item.substr(colon + 1))) {
    return slots;
  }
  const std::string name = item.substr(0, colon);
  const std::string number = item.substr(colon + 1);
  uint32_t count = 0;
  if (slots.has_value() || !absl::SimpleAtoi(number, &count) || count == kSshPort ||
      count > kSlotsBehindColonMax) {
    return WrongList(item,
                     "the number may be a port. Write ssh://HOST:PORT for a port, or N/HOST "
                     "for N slots");
  }
  item = name;
  return number;
}

// Returns the numbers of "01-03,7". As in Slurm, the first number of a range sets the width.
absl::StatusOr<Names> NumbersIn(const std::string& ranges, const std::string& item) {
  Names numbers;
  for (const absl::string_view range : absl::StrSplit(ranges, ',')) {
    const Names ends = absl::StrSplit(range, absl::MaxSplits('-', 1));
    const auto is_number = [](const std::string& end) {
      return IsDigits(end) && end.size() <= kRangeDigitsMax;
    };
    if (!std::ranges::all_of(ends, is_number) || std::stoul(ends[0]) > std::stoul(ends.back())) {
      return WrongList(item, "brackets hold numbers and rising ranges, as in node[01-16,20]");
    }
    const size_t first = std::stoul(ends[0]);
    const size_t last = std::stoul(ends.back());
    if (numbers.size() + last - first >= kListedHostsMax) return TooManyHosts();
    for (size_t number = first; number <= last; ++number) {
      numbers.push_back(absl::StrFormat("%0*d", static_cast<int>(ends[0].size()), number));
    }
  }
  return numbers;
}

// Returns the texts that a pair of brackets stands for. ssh takes an IPv6 address in brackets only
// as a part of ssh://.
absl::StatusOr<Names> ChoicesOf(const std::string& inside, const std::string& item) {
  if (std::ranges::count(inside, ':') < 2) return NumbersIn(inside, item);
  return Names{item.find("://") == std::string::npos ? inside : absl::StrCat("[", inside, "]")};
}

absl::StatusOr<Names> NamesOf(const std::string& item) {
  Names names(1);
  size_t at = 0;
  while (true) {
    const size_t open = item.find_first_of("[]", at);
    for (std::string& name : names) name += item.substr(at, open - at);
    if (open == std::string::npos) return names;
    const size_t close = item.find_first_of("[]", open + 1);
    if (item[open] != '[' || close == std::string::npos || item[close] != ']') {
      return WrongList(item, "its brackets do not match");
    }
    const absl::StatusOr<Names> choices = ChoicesOf(item.substr(open + 1, close - open - 1), item);
    if (!choices.ok()) return choices.status();
    if (names.size() * choices->size() > kListedHostsMax) return TooManyHosts();
    if (names[0].size() > kNameBytesMax) return CheckHostName(names[0]);
    Names longer;
    for (const std::string& name : names) {
      for (const std::string& choice : *choices) longer.push_back(name + choice);
    }
    names = std::move(longer);
    at = close + 1;
  }
}

absl::Status AppendItem(std::string item, const std::string& settings, std::vector<Host>& hosts) {
  const absl::StatusOr<std::optional<std::string>> slots = TakeSlots(item);
  if (!slots.ok()) return slots.status();
  const absl::StatusOr<Names> names = NamesOf(item);
  if (!names.ok()) return names.status();
  if (hosts.size() + names->size() > kListedHostsMax) return TooManyHosts();
  for (const std::string& name : *names) {
    if (absl::Status named = CheckHostName(name); !named.ok()) return named;
    if (name.starts_with(kRelayPrefix)) {
      return WrongList(name, "this is the name of a relay, which --via starts");
    }
    // ParseHost checks the number. It wins over the slots of the whole line.
    const absl::StatusOr<std::optional<Host>> host =
        ParseHost(absl::StrCat(name, slots->has_value() ? " slots=" + **slots : "", " ", settings));
    if (!host.ok()) return host.status();
    Host listed = **host;
    if (slots->has_value()) (void)absl::SimpleAtoi(**slots, &listed.slots);
    if (absl::Status added = AppendHost(std::move(listed), hosts); !added.ok()) return added;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status AppendHostList(std::string_view line, std::vector<Host>& hosts) {
  const auto [list, settings] = SplitHostLine(line);
  if (list.empty()) return absl::OkStatus();
  for (const std::string& item : ItemsOf(list)) {
    if (item.empty()) return WrongList(list, "a name is missing beside a comma");
    if (absl::Status added = AppendItem(item, settings, hosts); !added.ok()) return added;
  }
  return absl::OkStatus();
}

}  // namespace fanmill::fleet
