// fanmill keygen: makes a cluster's key file.
#include "absl/strings/str_cat.h"
#include "lib/daemon/flags.h"
#include "lib/net/keys.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

void AddKeygen(CommandSpec& app, CommandLine& line) {
  auto file = std::make_shared<std::string>();
  CommandSpec* keygen = app.AddSubcommand(
      "keygen",
      "Create the key file of a cluster.\n\n"
      "With a key, all connections of the cluster are encrypted, and only processes that have the "
      "key can connect. The key gives the right to run code on every worker, so copy it only to "
      "the machines of the cluster.");
  keygen->AddOption("FILE", *file, "where to write the key; the file must not exist yet")
      ->Required()
      ->Check(NotEmpty)
      ->ValueName("");
  keygen->footer =
      "  fanmill keygen cluster.key\n"
      "  scp cluster.key node1:\n\n"
      "Start each process of the cluster with --key cluster.key. Without that option, the "
      "controller creates a key by itself.";
  keygen->run = [file] {
    if (absl::Status made = MakeKeyFile(*file); !made.ok()) return Complain(made);
    Say(absl::StrCat("wrote ", *file,
                     " (readable only by you); start every process of the cluster with --key ",
                     *file));
    return static_cast<int>(kExitOk);
  };
}

}  // namespace fanmill::cli
