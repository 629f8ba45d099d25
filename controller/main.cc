// fanmill-controller: the one whom everybody finds first.
#include <unistd.h>

#include "controller/controller.h"
#include "lib/core/status_macros.h"
#include "lib/core/wrapped_node.h"
#include "lib/daemon/alive_file.h"
#include "lib/daemon/controller_record.h"
#include "lib/daemon/daemon.h"
#include "lib/net/own_cluster.h"
#include "lib/os/clock.h"
#include "lib/os/file.h"

namespace fanmill {
namespace {

constexpr char kAbout[] =
    "The controller of a Fanmill cluster. All other processes of the cluster need only its "
    "address.\n\n"
    "It connects the ventilator, the sink and the workers, decides when a batch starts, and checks "
    "that cancelled batches really end. Tasks and results do not pass through it, and running "
    "tasks continue without it.";

constexpr char kExamples[] =
    "It uses two ports: the one of --listen (21000) and the next one.\n\n"
    "  fanmill-controller                     # for this machine alone\n"
    "  fanmill-controller --listen 10.0.0.1   # for other machines too\n\n"
    "Without --key, it keeps its key in the file cluster.key of its state directory, and its "
    "address beside it. Your other processes and commands find both there. Other machines need a "
    "copy of the key.\n\n"
    "Exit codes: 0 stopped on request, 2 wrong usage, 5 Fanmill itself failed (port in use, disk "
    "full).";

// Renews the file while a batch runs. The heartbeats provide the steps. R273
class AliveController final : public WrappedNode {
 public:
  AliveController(Controller& controller, AliveFile& file)
      : WrappedNode(controller), controller_(controller), file_(file) {}

  void Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) override {
    WrappedNode::Handle(now, from, message, outbox);
    if (now < due_) return;
    due_ = now + kRenewedEvery;
    if (controller_.HasRunningBatch()) file_.Renew();
  }

 private:
  static constexpr Duration kRenewedEvery = Millis(400);

  Controller& controller_;
  AliveFile& file_;
  Instant due_;
};

absl::StatusOr<int> Serve(DaemonFlags flags) {
  ControllerRecord record(flags);
  RETURN_IF_ERROR(record.Prepare());
  absl::StatusOr<std::unique_ptr<Daemon>> daemon = Daemon::Start(flags);
  if (!daemon.ok()) return daemon.status();
  RETURN_IF_ERROR(record.StoreKey());
  const absl::StatusOr<std::string> control = (*daemon)->Bind(Channel::kControl, 0);
  if (!control.ok()) return control.status();
  const absl::StatusOr<std::string> signal = (*daemon)->Bind(Channel::kSignal, 1);
  if (!signal.ok()) return signal.status();
  RETURN_IF_ERROR(record.StoreAddress(*control));

  ControllerOptions options;
  (*daemon)->Introduce(options);
  // A restarted controller is still the same cluster.
  options.cluster = (*daemon)->state().id();
  options.signal = *signal;
  options.clock = {BootId(), UnixOffset, TimeAsleep};
  AliveFile alive((*daemon)->state().path() + "/alive", options.clock);
  options.last_alive = alive.Read();
  Controller controller(options);
  AliveController node(controller, alive);
  // By this file, the supervisor of `fanmill up` tells a shutdown from a crash.
  const std::string marker = (*daemon)->state().path() + "/shut_down";
  unlink(marker.c_str());
  absl::StatusOr<int> code = (*daemon)->Run(node);
  if (controller.HasShutDown()) (void)ReplaceFile(marker, "", false);
  if (code.value_or(0) != kBeginAgain) record.DeleteAddress();
  return code;
}

int Main(int argc, char** argv) {
  DaemonFlags flags;
  flags.common.program = "fanmill-controller";
  flags.common.controller = "";
  flags.role = "controller";
  flags.journal = "book";
  flags.port = kControlPort;
  CommandSpec app(flags.common.program, kAbout);
  app.footer = kExamples;
  AddDaemonFlags(app, flags);
  return RunDaemon(
      app, flags.common, argc, argv, [&flags] { return Serve(flags); }, flags.state);
}

}  // namespace
}  // namespace fanmill

int main(int argc, char** argv) { return fanmill::Main(argc, argv); }
