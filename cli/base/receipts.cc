#include "cli/base/receipts.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "cli/base/command.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"

namespace fanmill::cli {
namespace {

constexpr size_t kNameBytesShown = 60;
constexpr size_t kNamedAtOnce = 10;  // of those that have confirmed; more are counted

// Empty if the controller no longer knows the member.
std::string SilenceOf(const client::MemberStatus& member) {
  if (member.silent == Duration{0}) return {};
  return absl::StrFormat(" (last message %.1f s ago)", member.silent.count() / 1e6);
}

std::string ReceiptOf(const client::MemberStatus& member) {
  return absl::StrCat(NameOf(member), member.role == "worker"
                                          ? " confirmed that it and its tasks have stopped"
                                          : " confirmed that it has stopped");
}

}  // namespace

std::string NameOf(const client::MemberStatus& member) {
  const std::string name =
      member.name.empty() ? absl::StrCat(member.host, ":", member.pid) : member.name;
  return absl::StrCat(member.role, member.number == 0 ? "" : absl::StrCat(" ", member.number), " (",
                      Printable(name, kNameBytesShown), ")");
}

void Receipts::Show(const std::vector<client::MemberStatus>& members, const std::string& waiting) {
  ShowRunning(members);
  if (!waiting.empty() && !std::exchange(said_waiting_, true)) SayWaiting(0, waiting);
  std::vector<std::string> confirmed;
  for (const client::MemberStatus& member : members) {
    if (member.confirmed && told_.insert(NameOf(member)).second) {
      confirmed.push_back(ReceiptOf(member));
    }
  }
  if (confirmed.size() > kNamedAtOnce) {
    return Say(absl::StrCat(confirmed.size(),
                            " processes confirmed that they and their tasks have stopped"));
  }
  for (const std::string& receipt : confirmed) Say(receipt);
}

std::vector<client::MemberStatus> Receipts::Missing(
    const std::vector<client::MemberStatus>& members) const {
  std::vector<client::MemberStatus> missing;
  std::ranges::copy_if(members, std::back_inserter(missing), [this](const auto& member) {
    return !member.confirmed && !told_.contains(NameOf(member));
  });
  return missing;
}

int Receipts::ShowMissing(const std::vector<client::MemberStatus>& members, const std::string& what,
                          const std::string& then) const {
  const std::vector<client::MemberStatus> missing = Missing(members);
  for (const client::MemberStatus& member : missing) {
    Say(absl::StrCat(
        NameOf(member), " did NOT confirm that ", what, " has stopped", SilenceOf(member),
        member.gone && member.role == "worker" ? "; its tasks may still be running" : "", then));
  }
  return missing.empty() ? kExitOk : kExitNoReceipt;
}

void Receipts::ShowRunning(const std::vector<client::MemberStatus>& members) {
  if (stop_command_.empty() || said_running_) return;
  uint64_t running = 0;
  for (const client::MemberStatus& member : members) running += member.gone ? 0 : member.running;
  if (running == 0) return;
  said_running_ = true;
  Say(absl::StrCat(
      "waiting for ", CountText(running, "running task"),
      running == 1 ? " to end; to stop it now: " : " to end; to stop them now: ", stop_command_));
}

}  // namespace fanmill::cli
