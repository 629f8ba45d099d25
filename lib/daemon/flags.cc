#include "lib/daemon/flags.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <cstdio>
#include <mutex>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/flags/help.h"
#include "lib/flags/man_page.h"
#include "lib/net/own_cluster.h"
#include "lib/os/process.h"

namespace fanmill {
void AddCommonFlags(CommandSpec& app, CommonFlags& flags) {
  app.option_group = kClusterOptions;
  Option* const key =
      app.AddOption("--key", flags.key_file,
                    "key file of the cluster: encrypts all connections, and rejects processes "
                    "without the key. A worker also accepts a ticket")
          ->Variable("FANMILL_KEY")
          ->Default("cluster.key in the state directory, which the controller creates")
          ->Check(NotEmpty)
          ->ValueName("FILE");
  Option* const no_key =
      app.AddFlag("--no-key", flags.no_key,
                  "use no key; every user of this machine can then run commands as you")
          ->Excludes(key);
  app.AddFlag("--insecure-network", flags.insecure_network,
              "with --no-key: use addresses that other machines can reach; any of them can then "
              "run code here")
      ->Needs(no_key);
  app.option_group = kGeneralOptions;
  app.AddOption("--log", flags.log_file,
                "append all output to FILE instead of stdout and stderr. On SIGHUP, the process "
                "opens the file again, for logrotate")
      ->Check(NamesFile)
      ->ValueName("FILE");
  OneOf(app.AddOption("--log-level", flags.log_level, "how much to log"),
        {"trace", "debug", "info", "warn", "error", "off"})
      ->Variable("FANMILL_LOG")
      ->ShowDefault();
  app.AddFlag("--trace-messages", flags.trace_messages,
              "log every message and the pair of sockets that it passes; task numbers in it count "
              "from 0");
  AddHelp(app);
  AddVersionFlag(app);
  AddManPageFlag(app);
}

Option* AddControllerOption(CommandSpec& app, std::string& controller) {
  return app
      .AddOption("--controller", controller,
                 "address of the controller: HOST[:PORT], [IPV6]:PORT or ipc:///PATH")
      ->Variable("FANMILL_CONTROLLER")
      ->Default(absl::StrCat("of your own cluster, else ", kUsualController))
      ->Check(NotEmpty)
      ->ValueName("ADDRESS");
}

void AddControllerFlag(CommandSpec& app, CommonFlags& flags) {
  app.option_group = kClusterOptions;
  AddControllerOption(app, flags.controller);
}

void StartLogging(const CommonFlags& flags) {
  static std::mutex one_at_a_time;  // spdlog throws when somebody makes the same one meanwhile
  const std::lock_guard lock(one_at_a_time);
  if (spdlog::get(flags.program) != nullptr) return;
  spdlog::set_default_logger(spdlog::stderr_logger_mt(flags.program));
  spdlog::set_pattern("time=%Y-%m-%dT%H:%M:%S.%f%z level=%l program=%n pid=%P %v");
  spdlog::set_level(spdlog::level::from_str(flags.log_level));
}

absl::StatusOr<std::unique_ptr<Sockets>> OpenSockets(const CommonFlags& flags,
                                                     SocketsOptions options) {
  ShareOneHeap();
  options.insecure_network = flags.insecure_network;
  options.key = flags.key;
  return Sockets::Open(std::move(options));
}

int Complain(const CommonFlags& flags, const absl::Status& status) {
  std::fprintf(stderr, "%s: %s\n", flags.program.c_str(), std::string(status.message()).c_str());
  return absl::IsInvalidArgument(status) ? kUsageExitCode : kUnableExitCode;
}

}  // namespace fanmill
