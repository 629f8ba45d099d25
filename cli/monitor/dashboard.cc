// fanmill dashboard: serves a live page of the cluster on this machine. It changes nothing there.
#include <unistd.h>

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "fleet/fleet_view.h"
#include "lib/client/batch_terms.h"
#include "lib/daemon/flags.h"
#include "lib/net/key_file.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"
#include "monitor/dashboard/http_server.h"
#include "monitor/dashboard/metrics.h"
#include "monitor/dashboard/sampler.h"
#include "monitor/dashboard/state_json.h"

namespace fanmill::cli {
namespace {

constexpr size_t kPageKeyDigits = 32;

struct DashboardOptions {
  uint16_t port = 8787;
  std::string page_key_file;
};

absl::StatusOr<std::string> PageKey(const std::string& file) {
  const std::string fresh = absl::StrFormat("%016x%016x", RandomId(), RandomId());
  if (file.empty()) return fresh;
  if (access(file.c_str(), F_OK) != 0) {
    if (absl::Status made = CreateKeyText(file, fresh + "\n"); !made.ok()) return made;
  }
  const absl::StatusOr<std::string> text = ReadKeyText(file);
  if (!text.ok()) return text.status();
  std::string key(absl::StripAsciiWhitespace(*text));
  if (key.size() == kPageKeyDigits && key.find_first_not_of("0123456789abcdef") == key.npos) {
    return key;
  }
  return UnusableKeyFile(file, "it does not contain the key of a dashboard (32 hexadecimal digits)",
                         "name a file that does not exist, and the dashboard creates it");
}

// Logs each part once when it stops replying.
void LogOutages(const dashboard::View& view) {
  for (const auto& [role, outage] : view.outages) {
    if (outage.since == view.at) Complain(absl::UnavailableError(outage.why));
  }
}

// The controller forgets a lost worker, but the record of `fanmill up` keeps its host.
dashboard::HostsUp ReadHostsUp(const ClusterOptions& cluster, const dashboard::View& view) {
  dashboard::HostsUp hosts;
  if (const auto own = fleet::ViewOwnFleet(cluster.controller, &view.status.members())) {
    for (const fleet::HostView& host : own->hosts) hosts[host.name] = host.reason.empty();
  }
  return hosts;
}

int ServeDashboard(const ClusterOptions& cluster, const DashboardOptions& options) {
  WatchSignals();
  absl::StatusOr<std::string> key = PageKey(options.page_key_file);
  if (!key.ok()) return Complain(key.status());
  Sampler sampler(cluster);
  if (absl::Status opened = sampler.Open(); !opened.ok()) return Complain(opened);
  absl::StatusOr<std::unique_ptr<HttpServer>> server = HttpServer::Listen(options.port, *key);
  if (!server.ok()) return Complain(server.status());

  dashboard::Watch watch;
  for (bool is_first = true;; is_first = false) {
    const dashboard::Sample sample = sampler.Next(watch);
    if (SignalSeen() != 0) return kExitSignalBase + SignalSeen();
    watch.Add(sample);
    (*server)->Publish(dashboard::StateJson(watch.view(), client::SharingOptionsText),
                       dashboard::MetricsText(watch.view(), ReadHostsUp(cluster, watch.view())));
    LogOutages(watch.view());
    if (!is_first) continue;
    const int code =
        PrintOut(absl::StrCat("http://127.0.0.1:", (*server)->port(), "/#", *key, "\n"));
    if (code != kExitOk) return code;
    Say("open this address in a browser; to stop the dashboard, press Ctrl-C");
  }
}

}  // namespace

void AddDashboard(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<DashboardOptions>();
  CommandSpec* command = app.AddSubcommand(
      "dashboard",
      "Serve a live page of the cluster.\n\n"
      "The command prints the address of the page, and runs until it is stopped. The page shows "
      "the expected end of each batch, failures by cause, the slots of each owner, and what each "
      "slot runs. /metrics has "
      "the figures for Prometheus.\n\n"
      "The dashboard listens only on 127.0.0.1, and changes nothing in the cluster. The address "
      "contains a key, without which other users of this machine see nothing. From another "
      "machine, use ssh -L 8787:127.0.0.1:8787 HOST.");
  command->footer =
      "  fanmill dashboard\n"
      "  fanmill dashboard --port 9787 --page-key ~/dashboard.key";
  command->option_group = kOutputOptions;
  command->AddOption("--port", options->port, "port of the page; 0 chooses a free one")
      ->Range(0, UINT16_MAX)
      ->ValueName("PORT")
      ->ShowDefault();
  command
      ->AddOption("--page-key", options->page_key_file,
                  "keep the key of the page in this file, which is created if it is missing "
                  "(default: a new key at each start)")
      ->Check(NotEmpty)
      ->ValueName("FILE");
  command->run = [&line, options] { return ServeDashboard(line.cluster, *options); };
}

}  // namespace fanmill::cli
