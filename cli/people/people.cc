// fanmill people: lists the tickets.
#include "lib/net/people.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "absl/strings/str_format.h"
#include "cli/people/administration.h"
#include "lib/net/ticket.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

struct PeopleOptions {
  bool json = false;
  std::string state;
};

std::string PeopleTable(const People& people) {
  int width = 4;
  for (const Invitation& each : people.invitations)
    width = std::max(width, static_cast<int>(each.bearer.name.size()));
  std::string table = absl::StrFormat("%-*s  ROLE    INVITED     STATE\n", width, "NAME");
  for (const Invitation& each : people.invitations) {
    absl::StrAppendFormat(&table, "%-*s  %s  %s  %s\n", width, each.bearer.name,
                          KeyRoleName(each.bearer.role), each.date, each.State());
  }
  return table;
}

std::string PeopleJson(const People& people) {
  nlohmann::ordered_json list = nlohmann::ordered_json::array();
  for (const Invitation& each : people.invitations) {
    list.push_back({{"name", each.bearer.name},
                    {"role", KeyRoleName(each.bearer.role)},
                    {"date", each.date},
                    {"revoked", each.is_revoked},
                    {"trusted", each.bearer.is_trusted && !each.is_revoked}});
  }
  return nlohmann::ordered_json{{"schema", "fanmill.people/1"}, {"people", list}}.dump() + "\n";
}

int ListPeople(const ClusterOptions& given, const PeopleOptions& options) {
  const absl::StatusOr<std::string> folder = FindPeople(given, options.state);
  if (!folder.ok()) return Complain(folder.status());
  const absl::StatusOr<People> people = ReadPeople(*folder);
  if (!people.ok()) return Complain(people.status());
  if (!people->damaged_lines.empty()) Say(DamageText(*folder, *people));
  return PrintOut(options.json ? PeopleJson(*people) : PeopleTable(*people));
}

}  // namespace

void AddPeople(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<PeopleOptions>();
  CommandSpec* command = app.AddSubcommand(
      "people",
      "List the tickets of your cluster.\n\n"
      "The list has the name, the role and the date of each ticket, and shows "
      "whether it is trusted or revoked. Run this command on the servers' machine.");
  command->AddFlag("--json", options->json, "print the list as JSON")->Group(kOutputOptions);
  AddPeopleState(*command, options->state);
  command->footer =
      "  fanmill people\n  fanmill people --json\n\nExit codes: 0 success, 2 wrong usage, 5 the "
      "list cannot be read.";
  command->run = [&line, options] { return ListPeople(line.cluster, *options); };
}

}  // namespace fanmill::cli
