#include "lib/terminal/receipts.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr size_t kNameBytesShown = 60;
constexpr size_t kNamedAtOnce = 10;  // of those that have confirmed; more are counted

// Empty if the controller no longer knows the member.
std::string SilenceOf(const pb::Member& member) {
  if (member.silent_us() == 0) return {};
  return absl::StrFormat(" (last message %.1f s ago)", member.silent_us() / 1e6);
}

std::string ReceiptOf(const pb::Member& member) {
  return absl::StrCat(NameOf(member), member.role() == pb::WORKER
                                          ? " confirmed that it and its tasks have stopped"
                                          : " confirmed that it has stopped");
}

}  // namespace

std::string NameOf(const pb::Member& member) {
  const std::string name =
      member.name().empty() ? absl::StrCat(member.host(), ":", member.pid()) : member.name();
  return absl::StrCat(std::string(RoleName(member.role())),
                      member.number() == 0 ? "" : absl::StrCat(" ", member.number()), " (",
                      Printable(name, kNameBytesShown), ")");
}

void Receipts::Show(const client::Members& members, const std::string& waiting) {
  ShowRunning(members);
  if (!waiting.empty() && !std::exchange(said_waiting_, true)) SayWaiting(0, waiting);
  std::vector<std::string> confirmed;
  for (const pb::Member& member : members) {
    if (member.confirmed() && told_.insert(NameOf(member)).second) {
      confirmed.push_back(ReceiptOf(member));
    }
  }
  if (confirmed.size() > kNamedAtOnce) {
    return Say(absl::StrCat(confirmed.size(),
                            " processes confirmed that they and their tasks have stopped"));
  }
  for (const std::string& receipt : confirmed) Say(receipt);
}

client::Members Receipts::Missing(const client::Members& members) const {
  client::Members missing;
  for (const pb::Member& member : members) {
    if (!member.confirmed() && !told_.contains(NameOf(member))) *missing.Add() = member;
  }
  return missing;
}

int Receipts::ShowMissing(const client::Members& members, const std::string& what,
                          const std::string& then) const {
  const client::Members missing = Missing(members);
  for (const pb::Member& member : missing) {
    Say(absl::StrCat(
        NameOf(member), " did NOT confirm that ", what, " has stopped", SilenceOf(member),
        member.gone() && member.role() == pb::WORKER ? "; its tasks may still be running" : "",
        then));
  }
  return missing.empty() ? kExitOk : kExitNoReceipt;
}

void Receipts::ShowRunning(const client::Members& members) {
  if (stop_command_.empty() || said_running_) return;
  uint64_t running = 0;
  for (const pb::Member& member : members) running += member.gone() ? 0 : member.running();
  if (running == 0) return;
  said_running_ = true;
  Say(absl::StrCat(
      "waiting for ", CountText(running, "running task"),
      running == 1 ? " to end; to stop it now: " : " to end; to stop them now: ", stop_command_));
}

}  // namespace fanmill::cli
