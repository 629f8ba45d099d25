#include "monitor/doctor/entrance.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/net/own_cluster.h"
#include "monitor/doctor/ports.h"
#include "monitor/doctor/team_checks.h"

namespace fanmill::cli {
namespace {

// A knock appears in the log of a relay, so the doctor first tries the handshake for this long.
constexpr Duration kQuickHandshake = Millis(300);

constexpr char kCopyKey[] =
    "copy the cluster's key file to this machine, and pass it with --key FILE. Each fanmill up "
    "creates a new one as cluster.key in its state directory, unless it has --keep-key";

std::optional<Address> CheckAddress(ClusterOptions& options, Findings& findings) {
  constexpr char kPassAddress[] = "pass the controller's address with --controller HOST[:PORT]";
  const absl::Status found =
      FindCluster(options.controller, options.key, {options.insecure_network});
  if (!found.ok()) {
    findings.Add("address", {"no_own_cluster", std::string(found.message()), "fanmill up"});
    return std::nullopt;
  }
  absl::StatusOr<Address> address = ParseAddress(options.controller, kControlPort);
  if (!address.ok()) {
    const char* const cause =
        absl::IsUnavailable(address.status()) ? "unknown_host" : "bad_address";
    findings.Add("address", {cause, std::string(address.status().message()), kPassAddress});
    return std::nullopt;
  }
  const std::string numeric = address->ForPeople();
  findings.Pass("address", numeric == options.controller
                               ? numeric
                               : absl::StrCat(options.controller, " is ", numeric));
  return *std::move(address);
}

// Returns why the controller's port does not admit this machine, or nullopt if it does.
std::optional<Problem> WhyNotAdmitted(const Entrance& entrance, Duration patience) {
  const std::string& key_file = entrance.key_file;
  const Address& address = entrance.controller;
  const KeyPair* const key = entrance.key.has_value() ? &*entrance.key : nullptr;
  if (IsAdmitted(address, key, std::min(patience, kQuickHandshake))) return std::nullopt;
  const Knock knock = KnockAt(address, patience);
  if (knock.answer == Knock::Answer::kForeign && IsDoor(address, patience)) {
    return Problem{"key_missing",
                   address.ForPeople() + " is the door of a cluster, which needs a ticket",
                   "ask its administrator for one, and run fanmill join FILE"};
  }
  const PortOwner owner{"the controller",
                        "start the cluster with fanmill up, or pass its address with --controller"};
  if (std::optional<Problem> problem = PortProblem(knock, address, owner)) return problem;
  const std::string cluster = "the cluster at " + address.ForPeople();
  if (knock.detail == "CURVE" && key == nullptr) {
    return Problem{"key_missing", cluster + " needs a key, and this command has none", kCopyKey};
  }
  if (knock.detail == "NULL" && key != nullptr) {
    return Problem{"key_unused",
                   absl::StrCat(cluster, " has no key, but this command uses ", key_file),
                   "restart the cluster with this --key, or drop --key and FANMILL_KEY"};
  }
  if (IsAdmitted(address, key, patience)) return std::nullopt;
  if (knock.detail == "CURVE") {
    return Problem{"key_wrong", absl::StrCat(cluster, " does not accept the key ", key_file),
                   absl::StrCat(kCopyKey, ". If the key is right, check the port")};
  }
  return Problem{
      "other_program",
      absl::StrCat("the ZeroMQ socket at ", address.ForPeople(), " is not a controller's"),
      "pass the first port of the cluster with --controller HOST:PORT"};
}

}  // namespace

std::optional<Entrance> CheckEntrance(ClusterOptions options, Duration patience,
                                      Findings& findings) {
  std::optional<Address> address = CheckAddress(options, findings);
  if (!address.has_value()) return std::nullopt;
  Entrance entrance{*std::move(address), std::nullopt, options.key};
  if (!options.key.empty()) {
    absl::StatusOr<KeyPair> key = LoadKeyFor(options.controller, options.key);
    if (!key.ok()) {
      findings.Add("key", {"key_file", std::string(key.status().message()),
                           absl::StrCat("correct that, or ", kCopyKey)});
      return std::nullopt;
    }
    entrance.key = *key;
    if (entrance.HasTicket())
      return CheckTicket(*key, patience, findings) ? std::optional(entrance) : std::nullopt;
  }
  if (std::optional<Problem> problem = WhyNotAdmitted(entrance, patience)) {
    const char* const check = problem->cause.starts_with("key") ? "key" : "port";
    findings.Add(check, *std::move(problem));
    return std::nullopt;
  }
  findings.Pass("port", "ZeroMQ accepts connections there");
  if (!entrance.key.has_value() && !options.insecure_network && !IsLocal(entrance.controller)) {
    findings.Add("key",
                 {"insecure_network",
                  "the cluster has no key, and commands do not use such a cluster over a network",
                  "restart the cluster without --no-key. If it is your own, you can also pass "
                  "--insecure-network"});
    return std::nullopt;
  }
  findings.Pass("key", entrance.key.has_value()
                           ? "the cluster accepts " + options.key
                           : "the cluster has none, and accepts every connection");
  return entrance;
}

}  // namespace fanmill::cli
