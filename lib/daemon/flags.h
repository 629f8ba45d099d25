// What every executable of the cluster has on its command line and in its environment, and what it
// does with it before anything else: logging, the key, the sockets, complaints.
#ifndef FANMILL_LIB_DAEMON_FLAGS_H_
#define FANMILL_LIB_DAEMON_FLAGS_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/flags/checks.h"
#include "lib/flags/command_spec.h"
#include "lib/flags/parse.h"
#include "lib/net/sockets.h"

namespace fanmill {

inline constexpr int kUnableExitCode = 5;

struct CommonFlags {
  std::string program;     // "fanmill-sink"
  std::string controller;  // empty: as FindCluster says
  bool joins = true;       // false: the process needs neither the controller nor a key
  std::string log_file;    // empty: stdout and stderr stay as they are
  std::string log_level = "info";
  std::string key_file;
  std::optional<KeyPair> key;  // from key_file, by ReadKey
  bool no_key = false;
  bool insecure_network = false;
  bool trace_messages = false;
};

// --log, --log-level, --key, --no-key, --insecure-network, --trace-messages, --version, --man-page.
void AddCommonFlags(CommandSpec& app, CommonFlags& flags);
void AddControllerFlag(CommandSpec& app, CommonFlags& flags);
// Adds --controller to the group that `app` is at. Returns the option.
Option* AddControllerOption(CommandSpec& app, std::string& controller);

// From now on spdlog writes one key=value line for each event to stderr. Repeated it does nothing.
void StartLogging(const CommonFlags& flags);

// Adds the key and --insecure-network of `flags` to the options.
absl::StatusOr<std::unique_ptr<Sockets>> OpenSockets(const CommonFlags& flags,
                                                     SocketsOptions options = {});

// "fanmill-sink: MESSAGE" on stderr; returns the exit code that belongs to the status.
int Complain(const CommonFlags& flags, const absl::Status& status);

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_FLAGS_H_
