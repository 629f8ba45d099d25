// fanmill invite: prints a new ticket.
#include <sys/stat.h>
#include <unistd.h>

#include <csignal>

#include "absl/strings/str_cat.h"
#include "cli/people/administration.h"
#include "fleet/record/cluster_settings.h"
#include "fleet/record/door_record.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "lib/net/ticket.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr Duration kNewTicketPatience = Seconds(5);

struct InviteOptions {
  std::string name;
  bool is_worker = false;
  std::string state;
};

// Returns a ticket that leads straight to the controller.
absl::StatusOr<Ticket> DirectTicket(const ClusterOptions& cluster, const Bearer& bearer) {
  const auto client = Connect(cluster);
  if (!client.ok()) return client.status();
  if (absl::Status found = (*client)->ConnectServers(); !found.ok()) return found;
  const absl::StatusOr<KeyPair> key = LoadKeyFile(cluster.key);
  if (!key.ok()) return key.status();
  Address address = ParseAddress(cluster.controller, kControlPort).value_or(Address());
  if (!address.tcp())
    return absl::InvalidArgumentError(
        "tickets need a cluster with a TCP address; start it with fanmill up");
  // The name of `up --address` can follow a move, unless it means another address here.
  const std::string name = fleet::RecordedSettings(PeopleFolderOf(cluster.key)).place.address;
  const bool has_name = !name.empty() && ResolveHost(name).value_or("") == address.host;
  if (has_name) address.host = name;
  const bool is_typed = !has_name && PortOfDoor(cluster.controller).ok();
  return Ticket{is_typed ? cluster.controller : address.ForPeople(), false, key->public_key,
                bearer};
}

absl::Status PrintTicket(const std::string& folder, KeyPair key, Ticket ticket) {
  key.ticket = ticket;
  absl::Status status = TryTicket(key, kNewTicketPatience);
  if (absl::IsUnauthenticated(status)) {
    return absl::FailedPreconditionError(
        absl::StrCat("the servers do not read ", folder, "/", kPeopleFile,
                     "; run this command on their machine, with their own --key file"));
  }
  if (!status.ok()) return status;
  if (const std::string door = DoorIn(folder); !door.empty()) {
    ticket.address = door;
    ticket.has_door = true;
  } else if (IsLocal(ParseAddress(ticket.address, kControlPort).value_or(Address()))) {
    Say("this ticket works only on this machine; for others, first run: fanmill up --door "
        "NAME:PORT");
  }
  key.ticket = ticket;
  // The shell has created the file of `>FILE` with the user's umask.
  struct stat output = {};
  if (fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode)) fchmod(STDOUT_FILENO, 0600);
  std::signal(SIGPIPE, SIG_IGN);
  return WriteAndFlushStdout(TicketText(key));
}

int InviteOne(const ClusterOptions& given, const InviteOptions& options) {
  const Bearer bearer{options.name, options.is_worker ? KeyRole::kWorker : KeyRole::kPerson};
  if (absl::Status named = CheckTicketName(bearer.name); !named.ok()) return Complain(named);
  if (fleet::IsFleetTicket(bearer.name)) {
    return Complain(absl::InvalidArgumentError(
        "fanmill up uses names of this form for its hosts; choose another name"));
  }
  const absl::StatusOr<std::string> folder = FindPeople(given, options.state);
  if (!folder.ok()) return Complain(folder.status());
  const absl::StatusOr<ClusterOptions> cluster = ClusterIn(*folder, given);
  if (!cluster.ok()) return Complain(cluster.status());
  const absl::StatusOr<Ticket> ticket = DirectTicket(*cluster, bearer);
  if (!ticket.ok()) return Complain(ticket.status());
  const absl::StatusOr<KeyPair> key = Invite(*folder, bearer);
  if (!key.ok()) return Complain(key.status());
  if (absl::Status printed = PrintTicket(*folder, *key, *ticket); !printed.ok()) {
    Revoke(*folder, bearer.name).IgnoreError();  // The name is then free for the next attempt.
    return Complain(printed);
  }
  Say(absl::StrCat("pass this ticket on like a password; to use it: ",
                   options.is_worker ? "fanmill-worker --key FILE" : "fanmill join FILE"));
  return kExitOk;
}

}  // namespace

void AddInvite(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<InviteOptions>();
  CommandSpec* command = app.AddSubcommand(
      "invite",
      "Print a ticket that lets a colleague use your cluster.\n\n"
      "A ticket is one line with the cluster's address and a key of its own. Its bearer can submit "
      "batches and read all results, but cannot change the batches of others or stop the cluster. "
      "All tasks still run as the user of the workers. Run this command on the servers' machine.");
  command->AddOption("NAME", options->name, "name under which the colleague owns batches")
      ->Required()
      ->ValueName("");
  command->AddFlag("--worker", options->is_worker,
                   "print a ticket for workers, which cannot be used for commands");
  AddPeopleState(*command, options->state);
  command->footer =
      "  fanmill invite guest >guest.ticket\n"
      "  fanmill invite lab --worker >lab.ticket\n\n"
      "Exit codes: 0 success, 2 the name is invalid or has a valid ticket, 5 the cluster does not "
      "run.";
  command->run = [&line, options] { return InviteOne(line.cluster, *options); };
}

}  // namespace fanmill::cli
