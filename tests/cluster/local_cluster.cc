#include "tests/cluster/local_cluster.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/cluster.h"
#include "lib/core/check.h"
#include "lib/core/instant.h"
#include "tests/os/own_loopback.h"

namespace fanmill {
namespace {

constexpr Duration kEndPatience = Seconds(60);
constexpr size_t kLogLinesShown = 40;

std::string TextOf(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  text << file.rdbuf();
  return text.str();
}

// The controller's control and signal ports, side by side. It must be able to come back to them, so
// they lie below those that the system gives to any process. Beside a controller on port 21000 the
// ventilator and the sink would take the usual ports too.
uint16_t NextPorts() {
  static uint16_t next = 21'002;
  return std::exchange(next, next + 2);
}

}  // namespace

std::string Executable(const std::string& name) { return absl::StrCat(FANMILL_BIN_DIR, "/", name); }

RunningCommand StartCommand(const std::vector<std::string>& argv, const std::string& path,
                            const std::string& input) {
  std::ofstream(path + ".in", std::ios::binary) << input;
  std::vector<std::string> words = {
      "/bin/sh", "-c", R"(p=$1; shift; exec "$@" <"$p.in" >"$p.out" 2>"$p.err")", "sh", path};
  words.insert(words.end(), argv.begin(), argv.end());
  absl::StatusOr<fleet::ChildProcess> process = fleet::ChildProcess::Start(words, path + ".log");
  FANMILL_CHECK(process.ok(), process.status().ToString().c_str());
  return RunningCommand(*std::move(process), path);
}

std::string RunningCommand::Out() const { return TextOf(path_ + ".out"); }
std::string RunningCommand::Err() const { return TextOf(path_ + ".err"); }

Finished RunningCommand::Wait() {
  if (!process_.WaitUntilEnded(kEndPatience)) {
    ADD_FAILURE() << path_ << " did not end; on stderr: " << Err();
    process_.Signal(SIGKILL);
    process_.WaitUntilEnded(kEndPatience);
  }
  return {process_.exit_code(), Out(), Err()};
}

LocalCluster::LocalCluster(LocalClusterOptions options) : options_(std::move(options)) {
  std::string made = ::testing::TempDir() + "fanmill-cluster-XXXXXX";
  FANMILL_CHECK(mkdtemp(made.data()) != nullptr, std::strerror(errno));
  folder_ = made;
  plan_.programs = FANMILL_BIN_DIR;
  plan_.state = folder_ + "/state";
  plan_.listen = absl::StrCat(OwnLoopback(), ":", NextPorts());
  plan_.key_file = options_.key;
  plan_.slots = options_.slots;
}

LocalCluster::~LocalCluster() {
  std::vector<fleet::ChildProcess*> all;
  for (auto* role : {&controller_, &ventilator_, &sink_}) {
    if (role->has_value()) all.push_back(&**role);
  }
  // The workers go first: their guardians report the deaths, and wait for servers that are gone.
  const size_t servers = std::ranges::count_if(all, [](auto* server) { return server->Running(); });
  for (fleet::ChildProcess& worker : workers_) {
    KillHard(worker);
    all.push_back(&worker);
  }
  const auto give_up = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  WaitUntil(
      [&] { return Processes().size() <= servers || std::chrono::steady_clock::now() > give_up; });
  for (fleet::ChildProcess* process : all) KillHard(*process);
  EXPECT_TRUE(WaitUntil([this] { return Processes().empty(); })) << "a process is left";
  if (::testing::Test::HasFailure()) {
    for (const fleet::ChildProcess* process : all) {
      std::cerr << "---- " << process->log() << " pid " << process->pid() << "\n"
                << process->LastLines(kLogLinesShown) << "\n";
    }
  }
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
}

void LocalCluster::StartAll() {
  StartController();
  StartVentilator();
  StartSink();
  for (int i = 0; i < options_.workers; ++i) StartWorker();
  ASSERT_TRUE(AwaitReadyWorkers(options_.workers));
}

fleet::ChildProcess LocalCluster::Start(fleet::Part part, const std::vector<std::string>& more) {
  const size_t equals = mark_.entry().find('=');
  setenv(mark_.entry().substr(0, equals).c_str(), mark_.entry().c_str() + equals + 1, 1);
  part.argv.insert(part.argv.end(), options_.flags.begin(), options_.flags.end());
  for (const std::string& flag : more) {  // replaces the same flag of the plan
    const auto planned = std::find(part.argv.begin(), part.argv.end(), flag);
    if (flag.starts_with("--") && planned != part.argv.end()) part.argv.erase(planned, planned + 2);
  }
  part.argv.insert(part.argv.end(), more.begin(), more.end());
  absl::StatusOr<fleet::ChildProcess> child =
      fleet::ChildProcess::Start(part.argv, absl::StrCat(folder_, "/", part.name, ".log"));
  FANMILL_CHECK(child.ok(), child.status().ToString().c_str());
  return *std::move(child);
}

void LocalCluster::StartControllerUnwatched(const std::vector<std::string>& flags) {
  controller_ = Start(fleet::ControllerOf(plan_, folder_ + "/listening"), flags);
}

void LocalCluster::StartController(const std::vector<std::string>& flags) {
  const std::string listening = folder_ + "/listening";
  std::filesystem::remove(listening);
  StartControllerUnwatched(flags);
  ASSERT_TRUE(
      WaitUntil([&] { return std::filesystem::exists(listening) || !controller_->Running(); }));
  ASSERT_TRUE(controller_->Running()) << controller_->LastLines(kLogLinesShown);
}

void LocalCluster::StartVentilator(const std::vector<std::string>& flags) {
  ventilator_ = Start(fleet::RolesOf(plan_, address()).front(), flags);
}

void LocalCluster::StartSink(const std::vector<std::string>& flags) {
  sink_ = Start(fleet::RolesOf(plan_, address()).back(), flags);
}

fleet::ChildProcess& LocalCluster::StartWorker(const std::vector<std::string>& flags) {
  const auto number = static_cast<uint32_t>(workers_.size() + 1);
  workers_.push_back(Start(fleet::WorkerOf(plan_, address(), number), flags));
  return workers_.back();
}

void LocalCluster::KillHard(fleet::ChildProcess& process) {
  process.Signal(SIGKILL);
  EXPECT_TRUE(process.WaitUntilEnded(kEndPatience));
}

bool LocalCluster::AwaitReadyWorkers(int count) {
  return WaitUntil([this, count] {
    const Finished status = Fanmill({"status"});
    int ready = 0;
    for (size_t at = 0; (at = status.out.find("\nworker ", at)) != std::string::npos; ++at) {
      const std::string line = status.out.substr(at + 1, status.out.find('\n', at + 1) - at - 1);
      ready += line.find(" ready ") != std::string::npos;
    }
    return ready == count;
  });
}

RunningCommand LocalCluster::StartFanmill(const std::vector<std::string>& words,
                                          const std::string& input) {
  std::vector<std::string> argv = {Executable("fanmill"), "--controller", address()};
  if (!options_.key.empty()) argv.insert(argv.end(), {"--key", options_.key});
  argv.insert(argv.end(), words.begin(), words.end());
  return StartCommand(argv, absl::StrCat(folder_, "/command-", ++commands_), input);
}

Finished LocalCluster::Fanmill(const std::vector<std::string>& words, const std::string& input) {
  return StartFanmill(words, input).Wait();
}

}  // namespace fanmill
