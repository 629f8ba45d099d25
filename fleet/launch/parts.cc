#include "fleet/launch/parts.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "fleet/launch/ports.h"
#include "fleet/record/door_record.h"
#include "fleet/record/journal_record.h"
#include "lib/net/own_cluster.h"
#include "lib/os/variables_file.h"

namespace fanmill::fleet {
namespace {

// From the port of the controller.
constexpr uint32_t kSinkOffset = 2;
constexpr uint32_t kVentilatorOffset = 3;
constexpr uint32_t kLanesOffset = 100;

// A worker on another host ends by itself if `fanmill down` could not reach it.
constexpr char kLostAfter[] = "1h";
constexpr char kTemporaryLostAfter[] = "30s";

// A part may run in another directory, after a setup or a restart.
std::string FullPath(const std::string& path) {
  std::error_code error;
  const std::filesystem::path full = std::filesystem::absolute(path, error);
  return error ? path : full.string();
}

const std::string& JournalsOf(const Plan& plan) {
  return plan.journals.empty() ? plan.state : plan.journals;
}

Part Make(const Plan& plan, const std::string& role, const std::string& name,
          std::vector<std::string> flags) {
  Part part{name, {absl::StrCat(plan.programs, "/fanmill-", role)}};
  part.argv.insert(part.argv.end(), flags.begin(), flags.end());
  if (!plan.log_folder.empty()) {
    part.argv.insert(part.argv.end(),
                     {"--log", absl::StrCat(FullPath(plan.log_folder), "/", name, ".log")});
  }
  if (role == "relay") return part;  // The door only copies bytes.
  if (plan.key_file.empty()) {
    part.argv.emplace_back("--no-key");
  } else {
    part.argv.insert(part.argv.end(), {"--key", FullPath(plan.key_file)});
  }
  return part;
}

Part ServerOf(const Plan& plan, const std::string& role, std::vector<std::string> flags) {
  if (!plan.journals.empty())
    flags.insert(flags.end(), {"--witness", WitnessOfLocalJournals(FullPath(plan.state))});
  return Make(plan, role, role, std::move(flags));
}

// The flags with which a role listens. Beside a controller at port N, a multiple of 1000, all ports
// of the cluster are from N to N+999: one line in a firewall. Beside another port they take free
// ones.
std::vector<std::string> ListenOf(const std::string& role, const std::string& listen) {
  if (absl::StartsWith(listen, "ipc://")) return {"--listen", "127.0.0.1:0"};
  const size_t colon = listen.rfind(':');
  // A bare IPv6 address has several colons, and no port.
  const bool has_port =
      colon != std::string::npos &&
      (listen.find(':', listen.rfind('/') + 1) == colon || absl::StrContains(listen, "]:"));
  const std::string host = has_port ? listen.substr(0, colon) : listen;
  uint32_t port = 0;
  if (!has_port || (absl::SimpleAtoi(listen.substr(colon + 1), &port) && port == kControlPort)) {
    return {"--listen", host};  // the usual ports
  }
  if (!HasOwnPorts(port)) return {"--listen", host + ":0"};
  if (role == "sink") return {"--listen", absl::StrCat(host, ":", port + kSinkOffset)};
  return {"--listen", absl::StrCat(host, ":", port + kVentilatorOffset), "--lane-ports",
          absl::StrCat(port + kLanesOffset, "-", port + kPortsOfCluster - 1)};
}

// Returns 3 for "worker-3", and 0 for a name without a number.
uint32_t NumberInName(const std::string& name) {
  uint32_t number = 0;
  return absl::SimpleAtoi(name.substr(name.rfind('-') + 1), &number) ? number : 0;
}

}  // namespace

void Plan::KeepCpusOf(const std::string& name) {
  highest_worker = std::max(highest_worker, NumberInName(name));
}

std::string OwnFolder() {
  std::error_code error;
  return std::filesystem::read_symlink("/proc/self/exe", error).parent_path().string();
}

Part ControllerOf(const Plan& plan, const std::string& address_file) {
  return ServerOf(plan, "controller",
                  {"--listen", plan.listen, "--state", JournalsOf(plan), "--durability",
                   plan.durability, "--address-file", address_file});
}

std::vector<Part> RolesOf(const Plan& plan, const std::string& controller) {
  std::vector<Part> roles;
  for (const char* role : {"ventilator", "sink"}) {
    std::vector<std::string> flags = ListenOf(role, plan.listen);
    flags.insert(flags.end(), {"--controller", controller, "--state", JournalsOf(plan),
                               "--durability", plan.durability});
    roles.push_back(ServerOf(plan, role, std::move(flags)));
  }
  std::vector<std::string>& sink = roles.back().argv;
  sink.insert(sink.end(), plan.sink_flags.begin(), plan.sink_flags.end());
  return roles;
}

Part WorkerOf(const Plan& plan, const std::string& controller, uint32_t number) {
  const std::string name = absl::StrCat("worker-", number);
  Part worker = Make(plan, "worker", name, {"--controller", controller, "--name", name});
  if (plan.slots > 0) {
    worker.argv.insert(worker.argv.end(), {"--slots", absl::StrCat(plan.slots)});
  }
  if (const uint32_t parts = std::max(plan.workers, plan.highest_worker); parts > 1) {
    worker.argv.insert(worker.argv.end(),
                       {"--pin-part", absl::StrCat(number, "/", std::max(number, parts))});
  }
  // Other workers find this file beside their key.
  const std::string path_file = FullPath(plan.state) + kVariablesPathFile;
  if (std::error_code error; plan.key_file.empty() && std::filesystem::exists(path_file, error)) {
    worker.argv.insert(worker.argv.end(), {"--remote-env", path_file});
  }
  worker.argv =
      WithSettings(std::move(worker.argv), ShareOfMachine(plan.worker, number, plan.workers));
  return worker;
}

Part DoorOf(const Plan& plan) {
  return Make(plan, "relay", kDoorPart,
              {"--door", absl::StrCat(DoorPort(plan.door)), "--state", JournalsOf(plan)});
}

Part AllocateOf(const Plan& plan, const std::string& controller) {
  Part part{kAllocate, {plan.programs + "/fanmill", kAllocate}};
  if (plan.scheduler.has_value() && plan.scheduler->IsSlurm()) part.argv.emplace_back("--slurm");
  part.argv.insert(part.argv.end(), {"--state", FullPath(plan.state), "--controller", controller,
                                     "--key", FullPath(plan.key_file)});
  return part;
}

std::optional<Part> PartNamed(Plan plan, const std::string& name) {
  for (std::string* path : {&plan.state, &plan.journals, &plan.key_file}) {
    if (!path->empty()) *path = FullPath(*path);
  }
  if (name == "controller") return ControllerOf(plan, absl::StrCat(plan.state, "/", kAddressFile));
  if (name == kDoorPart && !plan.door.empty()) return DoorOf(plan);
  if (name == kAllocate) return AllocateOf(plan, plan.listen);
  for (Part& role : RolesOf(plan, plan.listen)) {
    if (role.name == name) return std::move(role);
  }
  Part worker = WorkerOf(plan, plan.listen, NumberInName(name));
  if (worker.name != name) return std::nullopt;
  return worker;
}

Part SupervisorOf(const std::string& state) {
  return {"supervisor", {OwnFolder() + "/fanmill", "supervise", "--state", FullPath(state)}};
}

Part WorkerOn(const Host& host, const std::string& program, const std::string& folder,
              const std::string& controller, bool is_temporary) {
  const std::string cache = ".cache/fanmill/";
  const std::string own = absl::StrCat(cache, folder);
  Part worker{host.name,
              {absl::StrCat(cache, program, "/start"), "--controller", controller, "--key",
               own + "/key", "--name", host.name, "--log", own + "/log", "--controller-timeout",
               is_temporary ? kTemporaryLostAfter : kLostAfter}};
  if (host.slots > 0) {
    worker.argv.insert(worker.argv.end(), {"--slots", absl::StrCat(host.slots)});
  }
  return worker;
}

}  // namespace fanmill::fleet
