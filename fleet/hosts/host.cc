#include "fleet/hosts/host.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"

namespace fanmill::fleet {
namespace {

constexpr char kBlanks[] = " \t\r";
constexpr char kLineForm[] =
    "a line is: HOST [slots=N], and may also have setup=, host-dir=, route=, spill-dir=, "
    "spool-bytes=, cache=, cache-size=, open=, close=, serve=, serve-ports=, tool=, offer=, "
    "memory= and tag=";
constexpr char kTunnelAt[] = "tunnel:";
constexpr char kVia[] = "via:";
constexpr uint32_t kTunnelPortMin = 1024;
constexpr uint32_t kTunnelPortMax = 64000;

absl::Status Wrong(std::string_view word, const std::string& why) {
  return absl::InvalidArgumentError(
      absl::StrCat("'", Printable(word, kTypedBytesShown), "' ", why));
}

std::string SettingText(const std::string& key, const std::string& value) {
  if (value.empty()) return "";
  if (value.find_first_of(" \t\r\n#'\"") == std::string::npos) return " " + key + "=" + value;
  if (value.find_first_of("'\n") == std::string::npos) return " " + key + "='" + value + "'";
  return absl::StrCat(" ", key, "=\"",
                      absl::StrReplaceAll(value, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}}),
                      "\"");
}

std::string RouteText(const Route& route) {
  if (route.kind == Route::kGateway) return kVia + route.gateway;
  if (route.port != 0) return absl::StrCat(kTunnelAt, route.port);
  if (route.kind == Route::kTunnel) return "tunnel";
  return route.kind == Route::kDirect ? "direct" : "";
}

std::optional<Route> ParseRoute(const std::string& text) {
  if (text == "direct") return Route{Route::kDirect};
  if (text == "tunnel") return Route{Route::kTunnel};
  uint32_t port = 0;
  if (text.starts_with(kTunnelAt) && absl::SimpleAtoi(text.substr(sizeof kTunnelAt - 1), &port) &&
      port >= kTunnelPortMin && port <= kTunnelPortMax) {
    return Route{Route::kTunnel, static_cast<uint16_t>(port)};
  }
  if (!text.starts_with(kVia)) return std::nullopt;
  Route route{Route::kGateway, 0, text.substr(sizeof kVia - 1)};
  if (!CheckGateway(route.gateway).ok()) return std::nullopt;
  return route;
}

// Returns the words before the comment, without their quotes.
absl::StatusOr<std::vector<std::string>> SettingsIn(const std::string& text) {
  std::vector<std::string> words(1);
  char quote = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    const char letter = text[at];
    if (quote == 0 && letter == '#') break;
    if (quote == '"' && letter == '\\' && at + 1 < text.size()) {
      ++at;
      words.back() += text[at] == 'n' ? '\n' : text[at];
    } else if (quote == 0 ? letter == '\'' || letter == '"' : letter == quote) {
      quote = quote == 0 ? letter : '\0';
    } else if (quote == 0 && std::string_view(kBlanks).find(letter) != std::string_view::npos) {
      words.emplace_back();
    } else {
      words.back() += letter;
    }
  }
  if (quote != 0) return Wrong(words.back(), "lacks its closing quote");
  std::erase(words, "");
  return words;
}

absl::Status ReadSetting(const std::string& word, Host& host) {
  const size_t equals = word.find('=');
  const std::string key = word.substr(0, equals);
  const std::string value = equals == std::string::npos ? "" : word.substr(equals + 1);
  const auto wrong = [&](const std::string& why) {
    return Wrong(word, absl::StrCat("of the host ", host.name, " ", why));
  };
  if (key == "slots") {
    if (!absl::SimpleAtoi(value, &host.slots) || host.slots < 1 ||
        host.slots > kSlotsPerWorkerMax) {
      return wrong(absl::StrCat("is not a number from 1 to ", kSlotsPerWorkerMax));
    }
  } else if (key == "route") {
    const std::optional<Route> route = ParseRoute(value);
    if (!route.has_value()) {
      return wrong(absl::StrCat("is not direct, via:GATEWAY, tunnel or tunnel:PORT (",
                                kTunnelPortMin, " to ", kTunnelPortMax, ")"));
    }
    host.route = *route;
  } else if (key == "setup") {
    host.worker.setup = value;
  } else if (key == "host-dir") {
    host.dir = value;
  } else if (IsWorkerOption("--" + key)) {
    host.worker.options.push_back({"--" + key, value});
  } else {
    return Wrong(word, absl::StrCat("behind the host ", host.name, " is not known; ", kLineForm));
  }
  const std::string error = CheckHostSetting(value);
  return error.empty() ? absl::OkStatus() : wrong("is wrong: " + error);
}

}  // namespace

std::string Host::Line() const {
  std::string line =
      absl::StrCat(name, SettingText("slots", slots == 0 ? "" : absl::StrCat(slots)),
                   SettingText("host-dir", dir), SettingText("route", RouteText(route)),
                   SettingText("setup", worker.setup));
  for (const auto& [option, value] : worker.options) line += SettingText(option.substr(2), value);
  return line;
}

std::string Host::Destination() const {
  return name.starts_with(kRelayPrefix) ? name.substr(sizeof kRelayPrefix - 1) : name;
}

// A destination such as ssh://node1:2222 contains slashes.
std::string Host::FileName() const { return absl::StrReplaceAll(name, {{"/", "_"}}); }

Host Host::WithDefaults(const Host& other) const {
  Host host = *this;
  if (slots == 0) host.slots = other.slots;
  host.worker = other.worker.With(worker).Sorted();
  if (dir.empty()) host.dir = other.dir;
  if (route.kind == Route::kAny) host.route = other.route;
  return host;
}

bool Host::HasSameWorker(const Host& other) const {
  const auto is_plain = [](const Route& each) {
    return each.kind == Route::kAny || each.kind == Route::kDirect;
  };
  return slots == other.slots && dir == other.dir && worker.Sorted() == other.worker.Sorted() &&
         (route == other.route || (is_plain(route) && is_plain(other.route)));
}

Host RelayOf(const Host& host) {
  return {.name = kRelayPrefix + host.route.gateway, .dir = host.dir};
}

absl::StatusOr<std::optional<Host>> ParseHost(std::string_view line) {
  const auto [name, rest] = SplitHostLine(line);
  if (name.empty()) return std::nullopt;
  if (absl::Status named = CheckHostName(name); !named.ok()) return named;
  const absl::StatusOr<std::vector<std::string>> words = SettingsIn(rest);
  if (!words.ok()) return words.status();
  Host host{name};
  for (const std::string& word : *words) {
    if (absl::Status read = ReadSetting(word, host); !read.ok()) return read;
  }
  if (const std::string error = host.worker.CheckValues(); !error.empty()) {
    return absl::InvalidArgumentError(absl::StrCat("host ", name, ": ", error));
  }
  return host;
}

// A name has no quotes: it may contain a backslash, as in DOMAIN\alice@node1.
std::pair<std::string, std::string> SplitHostLine(std::string_view line) {
  line.remove_prefix(std::min(line.find_first_not_of(kBlanks), line.size()));
  const size_t end = std::min(line.find_first_of(std::string(kBlanks) + "#"), line.size());
  return {std::string(line.substr(0, end)), std::string(line.substr(end))};
}

// A folder on the host bears this name, and ssh reads it behind its options.
absl::Status CheckHostName(const std::string& name) {
  if (name.empty() || name[0] == '-' || name[0] == '.') {
    return Wrong(name, "is not the name of a host");
  }
  if (name.find('=') != std::string::npos) {
    return Wrong(name, absl::StrCat("is not the name of a host; ", kLineForm));
  }
  if (name.size() > kNameBytesMax || Printable(name, kNameBytesMax) != name) {
    return Wrong(name, absl::StrCat("is not the name of a host: it is longer than ", kNameBytesMax,
                                    " bytes, or not plain text"));
  }
  return absl::OkStatus();
}

// ssh puts the name of a jump host into a shell command without quotes.
absl::Status CheckGateway(const std::string& name) {
  const auto is_plain = [](char letter) {
    return absl::ascii_isalnum(static_cast<unsigned char>(letter)) ||
           std::string_view("._-@:/").find(letter) != std::string_view::npos;
  };
  if (!std::ranges::all_of(name, is_plain)) return Wrong(name, "is not the name of one gateway");
  if (absl::Status named = CheckHostName(name); !named.ok()) return named;
  return CheckHostName(kRelayPrefix + name);
}

std::string CheckHostSetting(const std::string& value) {
  if (value.empty()) return "the value is empty";
  if (value.find('\0') != std::string::npos) return "the value contains a NUL byte";
  if (value.size() <= kHostSettingBytesMax) return "";
  return absl::StrCat("the value is longer than ", kHostSettingBytesMax >> 10, " KiB");
}

const Host* FindHost(const std::vector<Host>& hosts, const std::string& name) {
  const auto found = std::ranges::find(hosts, name, &Host::name);
  return found == hosts.end() ? nullptr : &*found;
}

absl::Status AppendHost(Host host, std::vector<Host>& hosts) {
  if (FindHost(hosts, host.name) != nullptr) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the host ", host.name, " is listed twice; to run more tasks on it, use slots=N"));
  }
  hosts.push_back(std::move(host));
  return absl::OkStatus();
}

}  // namespace fanmill::fleet
