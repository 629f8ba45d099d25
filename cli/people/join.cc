// fanmill join and leave: store a ticket for all later commands, and delete it.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/flags/checks.h"
#include "lib/net/key_file.h"
#include "lib/net/knock.h"
#include "lib/net/own_cluster.h"
#include "lib/net/restored.h"
#include "lib/net/ticket.h"
#include "lib/os/own_directory.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kJoinPatience = Seconds(5);

struct JoinOptions {
  std::string file;
  std::string door;
};

// Unlike a key file, this one may be a pipe, or be readable by others. A terminal gives one line.
absl::StatusOr<std::string> ReadTicketText(const std::string& path) {
  const FileDescriptor file(path == "-" ? dup(STDIN_FILENO)
                                        : open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string text;
  while (text.size() <= kKeyFileBytesMax) {
    char bytes[kKeyFileBytesMax];
    const ssize_t size = file.get() < 0 ? -1 : read(file.get(), bytes, sizeof bytes);
    if (size < 0) return absl::InvalidArgumentError(ErrorText(errno));
    text.append(bytes, size);
    if (size == 0 || isatty(file.get()) == 1) return text;
  }
  return absl::InvalidArgumentError(
      "it is too long; a ticket is the one line that fanmill invite has printed");
}

absl::StatusOr<KeyPair> ReadTicket(const std::string& path) {
  if (absl::Status is_path = CheckNoTicketText(path); !is_path.ok()) return is_path;
  const absl::StatusOr<std::string> text = ReadTicketText(path);
  absl::StatusOr<KeyPair> key = text.ok() ? ParseTicket(*text) : text.status();
  if (text.ok() && !key.ok()) {  // A terminal may have wrapped the line inside a word.
    absl::StatusOr<KeyPair> unwrapped =
        ParseTicket(absl::StrReplaceAll(*text, {{"\r", ""}, {"\n", ""}}));
    if (unwrapped.ok()) key = std::move(unwrapped);
  }
  if (key.ok() && key->Is(KeyRole::kWorker))
    key = absl::InvalidArgumentError("it is for workers; use it with fanmill-worker --key FILE");
  if (key.ok()) return key;
  return absl::InvalidArgumentError(absl::StrCat(
      "cannot use the ticket ", path == "-" ? "on stdin" : path, ": ", key.status().message()));
}

absl::Status CheckRoomForTicket(const std::string& state) {
  if (state.empty())
    return absl::InvalidArgumentError(
        "you have no home directory; set FANMILL_STATE to a directory for the ticket");
  if (IsRestored(state)) return RestoredError(state);
  std::error_code error;
  if (!std::filesystem::exists(state + "/" + kAddressFile, error)) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "your commands go to your own cluster in ", state,
      "; end it with fanmill down, or pass the ticket to single commands with --key FILE"));
}

int Join(const JoinOptions& options) {
  absl::StatusOr<KeyPair> key = ReadTicket(options.file);
  if (!key.ok()) return Complain(key.status());
  Ticket ticket = key->ticket.value_or(Ticket());
  if (!options.door.empty()) {
    ticket.address = options.door;
    ticket.has_door = true;
    key->ticket = ticket;
  }
  const std::string state = OwnState();
  const std::string path = state + "/" + kTicketFile;
  const std::optional<Ticket> earlier = LoadKeyFile(path).value_or(KeyPair()).ticket;
  absl::Status status = CheckRoomForTicket(state);
  if (status.ok()) status = TryTicket(*key, kJoinPatience);
  if (status.ok())
    status = MakeOwnDirectory(state, MadeFor::kAnything, {.setting = "FANMILL_STATE"});
  if (status.ok()) status = ReplaceFile(path, TicketText(*key));
  if (!status.ok()) return Complain(status);
  if (earlier.has_value() && earlier->cluster_key != ticket.cluster_key)
    Say("left the cluster at " + earlier->address);
  Say(absl::StrCat("joined the cluster at ", ticket.address, " as ", ticket.bearer.name));
  for (const char* name : {"FANMILL_CONTROLLER", "FANMILL_KEY"}) {
    if (std::getenv(name) != nullptr)
      Say(absl::StrCat(name, " overrides the ticket; to use the ticket, run: unset ", name));
  }
  return kExitOk;
}

int Leave() {
  const std::string path = OwnState() + "/" + kTicketFile;
  if (unlink(path.c_str()) == 0) {
    Say("deleted your ticket, but its copies stay valid. Your batches continue; a submitted "
        "pipeline stops until you join again");
  } else if (errno == ENOENT) {
    Say("you have not joined a cluster");
  } else {
    return Complain(
        absl::UnavailableError(absl::StrCat("could not delete ", path, ": ", ErrorText(errno))));
  }
  return kExitOk;
}

}  // namespace

void AddJoin(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<JoinOptions>();
  CommandSpec* command = app.AddSubcommand(
      "join",
      "Use a colleague's cluster, with a ticket.\n\n"
      "The command tests the ticket, and stores it in your state directory, which FANMILL_STATE "
      "can name. All commands and both libraries then use that cluster.");
  command
      ->AddOption("FILE", options->file, "file with the ticket from fanmill invite; - reads stdin")
      ->Required()
      ->Check(NotEmpty)
      ->ValueName("");
  command
      ->AddOption("--door", options->door,
                  "reach the cluster's door at this address, such as the end of a tunnel")
      ->Check([](const std::string& value) {
        return std::string(PortOfDoor(value).status().message());
      })
      ->ValueName("HOST:PORT")
      ->Default("the address in the ticket");
  command->footer =
      "  fanmill join guest.ticket\n"
      "  ssh -fNL 7001:mill.example:7000 gateway\n"
      "  fanmill join guest.ticket --door 127.0.0.1:7001\n\n"
      "Exit codes: 0 success, 2 the ticket is damaged or you have a cluster of your own, 5 the "
      "cluster refuses the ticket or does not answer.";
  command->run = [options] { return Join(*options); };
}

void AddLeave(CommandSpec& app, CommandLine& line) {
  CommandSpec* command = app.AddSubcommand("leave",
                                           "Stop using the cluster of fanmill join.\n\n"
                                           "The command deletes the stored ticket. It does not "
                                           "contact the cluster, so your batches continue.");
  command->footer = "  fanmill leave\n\nExit codes: 0 success, 5 the ticket cannot be deleted.";
  command->run = Leave;
}

}  // namespace fanmill::cli
