// fanmill trust: exempts the tasks of a ticket from their confinement.
#include "absl/strings/str_cat.h"
#include "cli/people/administration.h"
#include "lib/net/known_tickets.h"
#include "lib/net/people.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"

namespace fanmill::cli {
namespace {

struct TrustOptions {
  std::string name;
  bool undoes = false;
  std::string state;
};

int TrustOne(const ClusterOptions& given, const TrustOptions& options) {
  const absl::StatusOr<std::string> folder = FindPeople(given, options.state);
  if (!folder.ok()) return Complain(folder.status());
  if (absl::Status set = SetTrust(*folder, options.name, !options.undoes); !set.ok())
    return Complain(set);
  const absl::StatusOr<ClusterOptions> cluster = ClusterIn(*folder, given);
  if (cluster.ok()) WaitFor(KnownTickets::kUsualAge);  // Then the ventilator has read the change.
  Say(absl::StrCat(
      "the tasks of later batches of ", options.name,
      options.undoes ? " are confined" : " can open all files of the workers' user, also its key"));
  if (cluster.ok() && options.undoes) ListUnfinished(*cluster, options.name);
  return kExitOk;
}

}  // namespace

void AddTrust(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<TrustOptions>();
  CommandSpec* command = app.AddSubcommand(
      "trust",
      "Let the tasks of a colleague run without confinement.\n\n"
      "Like your own tasks, they can then use containers, run on any worker, and open all files of "
      "the workers' user. That includes the keys that this user can read. The change applies to "
      "later batches. Run this command on the servers' machine.");
  command->AddOption("NAME", options->name, "name of the ticket, as in fanmill people")
      ->Required()
      ->ValueName("");
  command->AddFlag("--undo", options->undoes, "confine the tasks of this ticket again");
  AddPeopleState(*command, options->state);
  command->footer =
      "  fanmill trust guest\n  fanmill trust --undo guest\n\nExit codes: 0 success, 2 the name "
      "has no valid ticket of a person, 5 the list of people cannot be changed.";
  command->run = [&line, options] { return TrustOne(line.cluster, *options); };
}

}  // namespace fanmill::cli
