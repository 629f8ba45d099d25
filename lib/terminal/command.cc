#include "lib/terminal/command.h"

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdio>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/known_batches.h"
#include "lib/core/printable.h"
#include "lib/daemon/flags.h"
#include "lib/net/file_room.h"
#include "lib/net/own_cluster.h"
#include "lib/os/process.h"
#include "lib/terminal/progress.h"
#include "lib/transfer/file_fault.h"

namespace fanmill::cli {
namespace {

constexpr size_t kMessageBytesMax = 2000;
constexpr size_t kReasonBytesMax = 400;

// Written by a signal handler and read by every thread.
std::atomic<int> signal_seen{0};
static_assert(std::atomic<int>::is_always_lock_free);

bool has_lasting_cluster = true;

void OnStopSignal(int number) { signal_seen = number; }

int ExitCodeOfFault(FileFault fault) {
  switch (fault) {
    case FileFault::kTask:
    case FileFault::kChanged:
    case FileFault::kObject:
    case FileFault::kStore:
      return kExitUsage;
    case FileFault::kContent:
    case FileFault::kTarget:
    case FileFault::kOutage:
      break;
  }
  return kExitUnable;
}

}  // namespace

bool CommandLine::Names(const std::string& option) const {
  return std::any_of(options.begin(), options.end(), [&option](const std::string& word) {
    return word == option || word.starts_with(option + "=");
  });
}

void AddClusterOptions(CommandSpec& app, ClusterOptions& cluster) {
  app.option_group = kClusterOptions;
  AddControllerOption(app, cluster.controller);
  app.AddOption("--key", cluster.key, "key file of the cluster, or a ticket")
      ->Variable("FANMILL_KEY")
      ->Check(NotEmpty)
      ->ValueName("FILE");
  app.AddFlag("--insecure-network", cluster.insecure_network,
              "use a cluster without a key that runs on another machine or belongs to another "
              "user; its owner and every host on the way can then read and change your tasks");
}

Option* AddTimeout(CommandSpec& command, std::string& timeout, const std::string& what) {
  return command.AddOption("--timeout", timeout, what)
      ->Check(NotEmpty)
      ->ValueName("DURATION")
      ->Group(kTimeOptions);
}

Option* AddStateDirectory(CommandSpec& command, std::string& state, const char* what) {
  return command.AddOption("--state", state, what)
      ->Variable("FANMILL_STATE")
      ->ShowDefault()
      ->Check(NotEmpty)
      ->ValueName("DIR");
}

absl::StatusOr<std::unique_ptr<client::Cluster>> Connect(const ClusterOptions& options,
                                                         OnSignal on_signal,
                                                         std::function<bool()> over) {
  if (absl::Status files = RequireFileLimit(kClientFileLimitMin); !files.ok()) return files;
  ShareOneHeap();
  static const auto known = std::make_shared<client::KnownBatches>();
  client::Options client;
  client.known = known;
  client.controller = options.controller;
  client.key_file = options.key;
  client.insecure_network = options.insecure_network;
  client.is_temporary = !has_lasting_cluster;
  client.interrupted = [stops = on_signal == OnSignal::kStopWaiting, over = std::move(over)] {
    return (stops && SignalSeen() != 0) || (over && over());
  };
  const ClusterSearch search{client.insecure_network, client.patience, client.interrupted};
  if (absl::Status found = FindCluster(client.controller, client.key_file, search); !found.ok())
    return found;
  return client::Cluster::Connect(client);
}

bool Confirm(const char* question) {
  std::fprintf(stderr, "fanmill: %s [y/N] ", question);
  const int letter = std::getchar();
  return letter == 'y' || letter == 'Y';
}

void Say(const std::string& line) {
  AboveProgress above;
  above.BeginLine();
  std::fprintf(stderr, "fanmill: %s\n", line.c_str());
}

void UseTemporaryCluster() { has_lasting_cluster = false; }
bool HasLastingCluster() { return has_lasting_cluster; }

void SayAbout(uint32_t batch, const std::string& text, const std::string& advice) {
  if (!has_lasting_cluster) return Say(text);
  Say(absl::StrCat(batch == 0 ? "" : absl::StrCat("batch ", batch, ": "), text,
                   advice.empty() ? "" : "; ", advice));
}

void Advise(const std::string& line) {
  if (has_lasting_cluster) Say(line);
}

void SayWaiting(uint32_t batch, const std::string& waiting) {
  if (!waiting.empty()) SayAbout(batch, Printable(waiting, kReasonBytesMax));
}

int Complain(const absl::Status& status) {
  if (status.code() == absl::StatusCode::kCancelled && SignalSeen() != 0) {
    return kExitSignalBase + SignalSeen();
  }
  Say(Printable(std::string(status.message()), kMessageBytesMax));
  if (const std::optional<FileFault> fault = FaultOf(status)) return ExitCodeOfFault(*fault);
  switch (status.code()) {
    case absl::StatusCode::kInvalidArgument:
    case absl::StatusCode::kNotFound:
      return kExitUsage;
    case absl::StatusCode::kAborted:
      return kExitSignalBase + SIGPIPE;
    case absl::StatusCode::kDeadlineExceeded:
      return kExitTimedOut;
    default:
      return kExitUnable;
  }
}

void WatchSignals() {
  struct sigaction action = {};
  action.sa_handler = OnStopSignal;
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    struct sigaction before = {};
    sigaction(number, nullptr, &before);
    if (before.sa_handler != SIG_IGN) sigaction(number, &action, nullptr);  // nohup stays nohup
  }
  std::signal(SIGPIPE, SIG_IGN);
}

int SignalSeen() { return signal_seen; }

}  // namespace fanmill::cli
