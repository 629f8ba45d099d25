// fanmill-ventilator: takes tasks in and hands them out.
#include <memory>
#include <string>

#include "lib/daemon/daemon.h"
#include "lib/daemon/listening.h"
#include "lib/net/own_cluster.h"
#include "lib/net/people.h"
#include "ventilator/dispatcher.h"

namespace fanmill {
namespace {

constexpr uint16_t kVentilatorPort = 21003;
constexpr uint16_t kLeaseOffset = 1;
constexpr uint16_t kIntakeOffset = 3;

constexpr char kAbout[] =
    "The ventilator of a Fanmill cluster. It receives the tasks of all batches and sends them to "
    "the workers.\n\n"
    "Each worker gets tasks over a connection of its own, no faster than it can run them. If a "
    "worker is lost, its tasks go to other workers.";

constexpr char kExamples[] =
    "It uses these ports: the one of --listen (21003), the next one, the third one above it "
    "(21006), and one for each worker (--lane-ports).\n\n"
    "  fanmill-ventilator                     # for a controller on this machine\n"
    "  fanmill-ventilator --controller head --key cluster.key\n\n"
    "Exit codes: 0 stopped on request, 2 wrong usage, 5 Fanmill itself failed (port in use, disk "
    "full).";

absl::StatusOr<int> Serve(const DaemonFlags& flags, const std::string& lane_ports) {
  if (absl::Status files = CheckFileLimitForLanes(1, /*has_twins=*/false); !files.ok())
    return files;
  absl::StatusOr<std::unique_ptr<Daemon>> daemon = Daemon::Start(flags);
  if (!daemon.ok()) return daemon.status();
  const absl::StatusOr<std::string> acks = (*daemon)->Bind(Channel::kAcks, 0);
  if (!acks.ok()) return acks.status();
  const absl::StatusOr<std::string> lease = (*daemon)->Bind(Channel::kLease, kLeaseOffset);
  if (!lease.ok()) return lease.status();
  const absl::StatusOr<std::string> intake = (*daemon)->Bind(Channel::kIntake, kIntakeOffset);
  if (!intake.ok()) return intake.status();
  LaneOptions lanes = (*daemon)->LanesHere();
  if (!lane_ports.empty()) ReadPortRange(lane_ports, lanes.ports);
  (*daemon)->loop().AddLanes(lanes);

  DispatcherOptions options;
  (*daemon)->Introduce(options);
  options.draw_token = RandomId;
  options.has_door =
      flags.common.key.has_value() && !DoorIn(PeopleFolderOf(flags.common.key_file)).empty();
  options.controller = (*daemon)->controller();
  options.folder = (*daemon)->state().path();
  options.endpoints.set_acks(*acks);
  options.endpoints.set_lease(*lease);
  options.endpoints.set_intake(*intake);
  options.endpoints.set_has_flows(true);
  options.lanes_max = (*daemon)->loop().lanes().capacity();
  Dispatcher dispatcher(options);
  return (*daemon)->Run(dispatcher);
}

int Main(int argc, char** argv) {
  DaemonFlags flags;
  flags.common.program = "fanmill-ventilator";
  flags.role = "ventilator";
  flags.journal = "manifest";
  flags.port = kVentilatorPort;
  std::string lane_ports;
  CommandSpec app(flags.common.program, kAbout);
  app.footer = kExamples;
  AddControllerFlag(app, flags.common);
  AddDaemonFlags(app, flags);
  AddLanePortsFlag(app, lane_ports)->Default("21100-21999, or any if --listen has port 0");
  return RunDaemon(
      app, flags.common, argc, argv, [&] { return Serve(flags, lane_ports); }, flags.state);
}

}  // namespace
}  // namespace fanmill

int main(int argc, char** argv) { return fanmill::Main(argc, argv); }
