// What every subcommand of `fanmill` is made of: its options registered on the command line, and a
// function that runs it and returns the exit code.
#ifndef FANMILL_LIB_TERMINAL_COMMAND_H_
#define FANMILL_LIB_TERMINAL_COMMAND_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/cluster.h"
#include "lib/flags/command_spec.h"
#include "lib/terminal/exit_code.h"

namespace fanmill::cli {

// Options of every command that talks to a cluster.
struct ClusterOptions {
  std::string controller;  // empty: as FindCluster says
  std::string key;
  bool insecure_network = false;
};

// What was typed.
struct CommandLine {
  ClusterOptions cluster;
  std::vector<std::string> words;    // all of them, without the program's name
  std::vector<std::string> options;  // of these, Fanmill's own
  std::vector<std::string> command;  // and the words of a person's own COMMAND

  // Whether the option was typed; the environment does not count.
  bool Names(const std::string& option) const;
};

// --controller, --key, --insecure-network.
void AddClusterOptions(CommandSpec& app, ClusterOptions& cluster);

// --timeout, a duration.
Option* AddTimeout(CommandSpec& command, std::string& timeout, const std::string& what);
// --state, with its variable. The default is the present value of `state`.
Option* AddStateDirectory(CommandSpec& command, std::string& state, const char* what);

// What a stop signal does to calls that wait for the cluster.
enum class OnSignal { kStopWaiting, kGoOn };
// `over`: may end them too; asked several times a second.
absl::StatusOr<std::unique_ptr<client::Cluster>> Connect(
    const ClusterOptions& options, OnSignal on_signal = OnSignal::kStopWaiting,
    std::function<bool()> over = nullptr);

void Say(const std::string& line);  // "fanmill: LINE" to stderr
// Prints the question, and returns true if the user types y. REQUIRES: stdin is a terminal.
bool Confirm(const char* question);
// A temporary cluster ends with this command, so no other command can use it or its batch.
// REQUIRES for the first: no other thread runs.
void UseTemporaryCluster();
bool HasLastingCluster();
// Prints "batch N: TEXT; ADVICE", or only the text for a temporary cluster. Batch 0 is not named.
void SayAbout(uint32_t batch, const std::string& text, const std::string& advice = "");
// Prints a line that advises another command, unless the cluster is temporary.
void Advise(const std::string& line);
// Why nothing of the batch moves (0: of the cluster), in the words of who knows. Empty: nothing.
void SayWaiting(uint32_t batch, const std::string& waiting);
// Says the status's message and returns the code that belongs to it.
int Complain(const absl::Status& status);

// SIGINT, SIGTERM and SIGHUP since WatchSignals: the last one's number, 0 for none.
void WatchSignals();
int SignalSeen();

}  // namespace fanmill::cli

#endif  // FANMILL_LIB_TERMINAL_COMMAND_H_
