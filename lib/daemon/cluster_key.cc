#include "lib/daemon/cluster_key.h"

#include <fmt/format.h>
#include <spdlog/spdlog.h>
#include <unistd.h>

#include <cstdlib>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "lib/net/own_cluster.h"
#include "lib/net/trace.h"
#include "lib/os/file.h"
#include "lib/os/user.h"

namespace fanmill {
namespace {

// Returns the key that KeepKey has kept. Empty if there is none.
std::optional<KeyPair> TakeKeptKey() {
  const char* const named = std::getenv(kKeptKey);
  int number = -1;
  if (named == nullptr || !absl::SimpleAtoi(named, &number)) return std::nullopt;
  unsetenv(kKeptKey);
  const FileDescriptor kept(number);
  std::string text(2 * kKeyChars, '\0');
  if (read(kept.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size())) {
    return std::nullopt;
  }
  return KeyPair{text.substr(0, kKeyChars), text.substr(kKeyChars)};
}

}  // namespace

absl::Status ReadKey(CommonFlags& flags) {
  flags.key = TakeKeptKey();
  if (flags.key.has_value() || flags.key_file.empty()) return absl::OkStatus();
  absl::StatusOr<KeyPair> key = LoadKeyFor(flags.controller, flags.key_file);
  if (!key.ok()) return key.status();
  flags.key = *std::move(key);
  return absl::OkStatus();
}

absl::Status FindCluster(CommonFlags& flags) {
  const bool is_named = !flags.controller.empty() || !flags.key_file.empty();
  if (absl::Status found = FindCluster(flags.controller, flags.key_file); !found.ok()) return found;
  absl::Status read = ReadKey(flags);
  flags.is_guess = !is_named && !flags.key.has_value();
  return read;
}

void KeepKey(const CommonFlags& flags) {
  int ends[2];
  if (!flags.key.has_value() || pipe(ends) != 0) return;
  const FileDescriptor writing(ends[1]);
  if (WriteAll(writing.get(), flags.key->public_key + flags.key->secret_key)) {
    setenv(kKeptKey, std::to_string(ends[0]).c_str(), 1);
  }
}

// Sockets of the file system are open to their owner alone.
void WarnWithoutKey(const CommonFlags& flags, const Address& reached_at) {
  if (flags.key.has_value() || !reached_at.tcp()) return;
  const std::string others = IsLocal(reached_at)
                                 ? "every user of this machine"
                                 : "every program that can reach " + reached_at.ForPeople();
  spdlog::warn("event=no_key text={}",
               Quoted(fmt::format("this cluster has no key, so {} can run commands as {}. To "
                                  "prevent that, start the cluster with fanmill up, or pass --key "
                                  "FILE to each of its processes",
                                  others, UserName(geteuid()))));
}

}  // namespace fanmill
