#include "monitor/doctor/team_checks.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/net/file_room.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"

namespace fanmill::cli {
namespace {

void CheckPeople(const std::string& folder, Findings& findings) {
  const absl::StatusOr<People> people = ReadPeople(folder);
  if (!people.ok()) {
    findings.Add("people", {"people_file", std::string(people.status().message()),
                            "correct that; until then, the servers ignore the file"});
  } else if (!people->damaged_lines.empty()) {
    findings.Add("people",
                 {"people_damaged", DamageText(folder, *people),
                  "copy the line from a backup, or delete it and run fanmill invite again"});
  } else if (!people->invitations.empty()) {
    findings.Pass("people",
                  CountText(std::ranges::count(people->invitations, false, &Invitation::is_revoked),
                            "valid ticket"));
  }
}

void CheckDoor(const std::string& door, KeyPair key, Duration patience, Findings& findings) {
  const auto leads_here = [&](const std::string& address) {
    key.ticket = Ticket{address, true, key.public_key, {}};
    return TryTicket(key, patience).ok();
  };
  if (leads_here(door)) {
    findings.Pass("door", door + " leads to this cluster");
  } else if (leads_here(absl::StrCat("127.0.0.1:", PortOfDoor(door).value_or(0)))) {
    findings.Remark("door", "the door runs, but " + door +
                                " does not lead to it from here. Behind a NAT, that is normal; "
                                "otherwise check the name");
  } else if (const Knock knock = KnockWith(key.ticket.value_or(Ticket()), patience);
             knock.answer == Knock::Answer::kFull) {
    findings.Add("door",
                 {"files_limit", "the door " + door + " is full: " + knock.detail, kFullCure});
  } else {
    findings.Add("door", {"door_closed", "the door " + door + " does not lead to this cluster",
                          "read its log with fanmill logs door, and run fanmill up"});
  }
}

}  // namespace

bool CheckTicket(const KeyPair& key, Duration patience, Findings& findings) {
  const absl::Status tried = TryTicket(key, patience);
  const std::string why(tried.message());
  if (absl::IsUnavailable(tried)) {
    if (KnockWith(key.ticket.value_or(Ticket()), Seconds(1)).answer == Knock::Answer::kFull) {
      findings.Add("port", {"files_limit", why, kFullCure});
      return false;
    }
    findings.Add(
        "port",
        {"port_unreachable", why,
         "if the door has another address from here, run fanmill join FILE --door HOST:PORT"});
    return false;
  }
  findings.Pass("port", key.door().empty() ? "ZeroMQ accepts connections there"
                                           : "the door leads to a cluster");
  if (!tried.ok()) {
    findings.Add("key",
                 {"key_wrong", why, "run fanmill join with the new ticket, or fanmill leave"});
    return false;
  }
  findings.Pass("key", "the cluster accepts the ticket of " + UserOf(&key));
  if (key.Is(KeyRole::kWorker))
    findings.Omit("controller", "a worker's ticket allows no further check");
  return key.Is(KeyRole::kPerson);
}

void CheckTeam(const Entrance& entrance, Duration patience, Findings& findings) {
  if (!entrance.key.has_value() || entrance.HasTicket()) return;
  const std::string folder = PeopleFolderOf(entrance.key_file);
  CheckPeople(folder, findings);
  if (const std::string door = DoorIn(folder); !door.empty())
    CheckDoor(door, *entrance.key, patience, findings);
}

}  // namespace fanmill::cli
