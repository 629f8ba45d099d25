// fanmill revoke: makes a ticket invalid.
#include "absl/strings/str_cat.h"
#include "cli/people/administration.h"
#include "fleet/record/door_record.h"
#include "lib/net/known_tickets.h"
#include "lib/net/people.h"
#include "lib/net/restored.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

struct RevokeOptions {
  std::string name;
  std::string state;
};

int RevokeOne(const ClusterOptions& given, const RevokeOptions& options) {
  const absl::StatusOr<std::string> folder = FindPeople(given, options.state);
  if (!folder.ok()) return Complain(folder.status());
  const std::string damage = DamageText(*folder, ReadPeople(*folder).value_or(People()));
  if (!damage.empty()) Say(damage);
  const bool is_of_fleet = fleet::FleetTicket(*folder) == options.name;
  if (absl::Status revoked = Revoke(*folder, options.name); !revoked.ok()) return Complain(revoked);
  if (IsRestored(*folder)) {
    Say(absl::StrCat("revoked the ticket of ", options.name, " only in the restored copy ", *folder,
                     "; if the original cluster still runs, revoke it there too"));
    return kExitOk;
  }
  const absl::StatusOr<ClusterOptions> cluster = ClusterIn(*folder, given);
  if (cluster.ok()) WaitFor(KnownTickets::kUsualAge);  // Then no server accepts another message.
  Say(absl::StrCat("revoked the ticket of ", options.name));
  if (is_of_fleet)
    Say("all hosts and jobs had this ticket, and now stop; to start them with a new one: fanmill "
        "up");
  if (cluster.ok()) ListUnfinished(*cluster, options.name);
  return kExitOk;
}

}  // namespace

void AddRevoke(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<RevokeOptions>();
  CommandSpec* command =
      app.AddSubcommand("revoke",
                        "Make a ticket invalid.\n\n"
                        "The servers refuse the ticket at once, also on open connections. A "
                        "person's batches and results stay, and the command lists the unfinished "
                        "ones. Workers with the ticket stop their tasks and exit.");
  command->AddOption("NAME", options->name, "name of the ticket, as in fanmill people")
      ->Required()
      ->ValueName("");
  AddPeopleState(*command, options->state);
  command->footer =
      "  fanmill revoke guest\n\nExit codes: 0 success, 2 the name is unknown, 5 the list of "
      "people cannot be changed.";
  command->run = [&line, options] { return RevokeOne(line.cluster, *options); };
}

}  // namespace fanmill::cli
