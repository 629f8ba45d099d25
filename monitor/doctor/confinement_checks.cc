#include "monitor/doctor/confinement_checks.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "lib/net/people.h"

namespace fanmill::cli {
namespace {

constexpr size_t kUnconfiningShownMax = 5;
constexpr uint32_t kLandlockWithSockets = 9;

bool IsPresentWorker(const v1::Member& member) {
  return member.role() == v1::WORKER && !member.gone();
}

const char* OpenUnder(uint32_t landlock) {
  if (landlock < 3)
    return "empty the files of the worker's user, send signals and use Unix sockets";
  return landlock < 6 ? "send signals and use Unix sockets" : "use Unix sockets";
}

}  // namespace

bool KnowsUntrustedTicket(const KeyPair* key, const std::string& folder) {
  if (key != nullptr && key->Is(KeyRole::kPerson)) return true;
  return std::ranges::any_of(
      ReadPeople(folder).value_or(People()).invitations, [](const Invitation& each) {
        return each.bearer.role == KeyRole::kPerson && !each.is_revoked && !each.bearer.is_trusted;
      });
}

std::vector<Problem> ConfinementProblems(const v1::CommandReply& status) {
  std::map<std::string, std::vector<std::string>> workers;  // by reason
  for (const v1::Member& member : status.members()) {
    if (!IsPresentWorker(member) || member.offer().landlock() != 0) continue;
    const std::string& why = member.offer().why_unconfined();
    workers[why.empty() ? "the worker is too old; run fanmill restart" : why].push_back(
        member.name());
  }
  std::vector<Problem> problems;
  for (auto& [why, names] : workers) {
    const size_t count = names.size();
    names.resize(std::min(count, kUnconfiningShownMax));
    problems.push_back(
        {"cannot_confine",
         absl::StrCat(
             absl::StrJoin(names, ", "),
             count > names.size() ? absl::StrCat(" and ", count - names.size(), " more") : "",
             " cannot confine tasks, and ", count == 1 ? "runs" : "run",
             " none of an untrusted ticket: ", why),
         "correct that, or exempt a colleague with fanmill trust NAME"});
  }
  return problems;
}

void CheckConfinement(const v1::CommandReply& status, Findings& findings) {
  for (Problem& problem : ConfinementProblems(status))
    findings.Add("confinement", std::move(problem));
  const v1::Member* oldest = nullptr;
  const v1::Member* of_root = nullptr;
  size_t count = 0;
  for (const v1::Member& member : status.members()) {
    if (!IsPresentWorker(member) || member.offer().landlock() == 0) continue;
    ++count;
    if (oldest == nullptr || member.offer().landlock() < oldest->offer().landlock())
      oldest = &member;
    if (member.user() == "root") of_root = &member;
  }
  if (oldest == nullptr) return;
  if (const uint32_t version = oldest->offer().landlock(); version < kLandlockWithSockets) {
    findings.Remark("confinement",
                    absl::StrCat(oldest->name(), " has Landlock ", version,
                                 ", so the tasks of a ticket can still ", OpenUnder(version)));
  }
  if (of_root != nullptr) {
    findings.Remark("confinement",
                    of_root->name() +
                        " runs as root, so the tasks of a ticket can read the "
                        "system's secrets; give the workers an account of their own");
  }
  findings.Pass("confinement", CountText(count, "worker") + " can confine the tasks of tickets");
}

}  // namespace fanmill::cli
