// The part of Connection that keeps a client from opening or changing a batch on older servers,
// which would ignore the terms that they do not know. R153
#include "absl/strings/str_cat.h"
#include "lib/client/connection.h"
#include "lib/core/limits.h"
#include "lib/core/revisions.h"
#include "lib/core/status_macros.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::client {
namespace {

// A cluster can go back to an older version while a program stays connected.
constexpr Duration kRevisionLasts = Seconds(10);
constexpr Duration kRevisionAgainPatience = Millis(500);
// A restart may be under way. The controller also reports a server until its successor has joined.
constexpr Duration kUpgradePatience = Seconds(2);
constexpr Duration kAskRevisionEvery = Millis(100);

}  // namespace

absl::Status Connection::RequireCurrentServers() {
  if (options_.inside != nullptr) return absl::OkStatus();
  v1::Command ask;
  ask.set_verb(v1::Command::ENDPOINTS);
  if (current_at_.has_value() && Now() > *current_at_ + kRevisionLasts) {
    current_at_ = Now();  // The last answer stands while the controller is silent.
    CommandFor(kRevisionAgainPatience, ask).IgnoreError();
  }
  if (current_at_.has_value()) return absl::OkStatus();
  for (const Instant deadline = Now() + kUpgradePatience;; WaitFor(kAskRevisionEvery)) {
    RETURN_IF_ERROR(CommandFor(options_.patience, ask).status());
    if (current_at_.has_value()) return absl::OkStatus();
    if (Now() >= deadline) return ServersAreTooOld();
  }
}

void Connection::OnRevision(uint32_t revision) {
  current_at_ = revision >= kRevision ? std::optional(Now()) : std::nullopt;
}

// Succeeds if the servers have just been replaced.
absl::Status Connection::ServersAreTooOld() {
  v1::Command ask;
  ask.set_verb(v1::Command::STATUS);
  ask.set_brief(true);
  ask.set_ended_max(0);
  ASSIGN_OR_RETURN(const v1::CommandReply status, CommandFor(options_.patience, ask));
  if (current_at_.has_value()) return absl::OkStatus();
  return absl::UnimplementedError(absl::StrCat(
      "cannot open or change a batch on older servers: ", OldestServerText(status),
      ", and this client has ", VersionText(Version(), kRevision),
      ". Install this version on the cluster's machine, and run fanmill restart there"));
}

}  // namespace fanmill::client
