// Which cluster a command uses, with which key, and whose it may not be.
#include "lib/net/own_cluster.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/sinks/ostream_sink.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <sstream>
#include <string>

#include "lib/daemon/cluster_key.h"
#include "lib/net/sockets.h"
#include "lib/os/user.h"
#include "tests/os/own_loopback.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

constexpr uid_t kStranger = 12345;

// A state directory as `fanmill up` leaves it.
class OwnCluster : public ::testing::Test {
 protected:
  OwnCluster() { setenv("FANMILL_STATE", (state_ / "").c_str(), 1); }
  ~OwnCluster() override { unsetenv("FANMILL_STATE"); }

  void Record(const std::string& address, bool has_key) {
    WriteFile(state_ / kAddressFile, address + "\n");
    if (!has_key) return;
    ASSERT_TRUE(MakeKeyFile(key_file()).ok());
  }
  std::string key_file() const { return (state_ / "") + "/" + kClusterKeyFile; }

  struct Found {
    std::string controller, key_file, error;
    bool operator==(const Found&) const = default;
  };
  static Found Find(std::string controller, std::string key_file) {
    const absl::Status status = FindCluster(controller, key_file);
    return {controller, key_file, std::string(status.message())};
  }

  TempDir state_;
};

TEST_F(OwnCluster, IsFoundWithItsKey) {
  Record("127.0.0.1:2", true);
  EXPECT_EQ(Find("", ""), (Found{"127.0.0.1:2", key_file(), ""}));
  EXPECT_EQ(Find("localhost:2", ""), (Found{"localhost:2", key_file(), ""})) << "the same one";
  EXPECT_EQ(Find("127.0.0.1:3", ""), (Found{"127.0.0.1:3", key_file(), ""})) << "it may be a relay";
  EXPECT_EQ(Find("", "/k"), (Found{"127.0.0.1:2", "/k", ""}));
  EXPECT_EQ(Find("127.0.0.1:2", "/k"), (Found{"127.0.0.1:2", "/k", ""}));
}

// A key that cannot be used is an error, and never the same as none.
TEST_F(OwnCluster, IsNotUsedWithoutItsKey) {
  Record("127.0.0.1:2", false);
  ASSERT_EQ(symlink("nowhere", key_file().c_str()), 0);
  EXPECT_EQ(Find("", ""), (Found{"127.0.0.1:2", key_file(), ""}));
  CommonFlags flags;
  EXPECT_THAT(std::string(FindCluster(flags).message()), HasSubstr(key_file()));
}

TEST_F(OwnCluster, IsNotTakenFromADirectoryThatOthersCanWriteTo) {
  Record("127.0.0.1:2", true);
  ASSERT_EQ(chmod((state_ / "").c_str(), 0770), 0);
  EXPECT_THAT(Find("", "").error, HasSubstr("chmod go-w"));
  EXPECT_EQ(Find("127.0.0.1:2", ""), (Found{"127.0.0.1:2", "", ""})) << "the address was typed";
}

// The units have directories of their own.
TEST_F(OwnCluster, IsTheOneOfUpElseTheOneOfSystemd) {
  unsetenv("FANMILL_STATE");
  setenv("XDG_STATE_HOME", (state_ / "").c_str(), 1);
  const std::string up = state_ / "fanmill";
  const std::string units = up + "/systemd";
  std::filesystem::create_directories(units);
  WriteFile(units + "/" + kAddressFile, "10.0.0.1:21000\n");
  EXPECT_EQ(Find("", ""), (Found{"10.0.0.1:21000", "", ""}));
  WriteFile(up + "/" + kAddressFile, "127.0.0.1:22000\n");
  EXPECT_EQ(Find("", "").controller, "127.0.0.1:22000");
  unsetenv("XDG_STATE_HOME");
}

TEST_F(OwnCluster, NeedsNoHomeInTheEnvironment) {
  const std::string home = std::getenv("HOME") == nullptr ? "" : std::getenv("HOME");
  unsetenv("HOME");
  unsetenv("FANMILL_STATE");
  EXPECT_EQ(OwnState(), HomeInDatabase() + "/.local/state/fanmill");
  if (!home.empty()) setenv("HOME", home.c_str(), 1);
}

TEST_F(OwnCluster, IsNoneOfAnotherUserUnlessTheUserAllowsIt) {  // R306
  if (geteuid() != 0) GTEST_SKIP() << "only root can become another user";
  Address address{OwnLoopback(), 0, ""};
  int told[2];
  ASSERT_EQ(pipe(told), 0);
  const pid_t stranger = fork();
  if (stranger == 0) {
    if (setuid(kStranger) != 0) _exit(1);
    const auto sockets = *Sockets::Open({});
    const auto bound = *sockets->Bind(Channel::kControl, address);
    if (write(told[1], &bound.address.port, sizeof bound.address.port) > 0) pause();
    _exit(1);
  }
  close(told[1]);
  EXPECT_EQ(read(told[0], &address.port, sizeof address.port), ssize_t{sizeof address.port});
  close(told[0]);
  const std::string text = address.ForPeople();
  Record(text, false);
  const std::string refusal = "you have no cluster here, and the one at " + text +
                              " belongs to user 12345. To start your own: fanmill up";
  EXPECT_EQ(Find("", "").error, refusal);
  EXPECT_EQ(Find(text, "").error, refusal);
  std::string controller = text, key;
  EXPECT_TRUE(FindCluster(controller, key, {.insecure_network = true}).ok());
  kill(stranger, SIGKILL);
  waitpid(stranger, nullptr, 0);
  EXPECT_EQ(Find("", ""), (Found{text, "", ""})) << "nobody is there";
}

TEST_F(OwnCluster, KeepsItsKeyInAProcessThatBeginsAgain) {
  Record("127.0.0.1:2", true);
  CommonFlags flags;
  flags.key_file = key_file();
  ASSERT_TRUE(FindCluster(flags).ok());
  ASSERT_TRUE(flags.key.has_value());
  KeepKey(flags);
  std::filesystem::remove(key_file());
  const char* const pipe = std::getenv("FANMILL_KEPT_KEY");
  ASSERT_NE(pipe, nullptr);
  EXPECT_EQ(fcntl(std::atoi(pipe), F_GETFD), 0) << "it stays open in the next program";
  CommonFlags next;
  next.key_file = key_file();
  ASSERT_TRUE(ReadKey(next).ok());
  ASSERT_TRUE(next.key.has_value());
  EXPECT_EQ(next.key.value_or(KeyPair()).secret_key, flags.key.value_or(KeyPair()).secret_key);
  EXPECT_EQ(std::getenv("FANMILL_KEPT_KEY"), nullptr);
  EXPECT_THAT(std::string(ReadKey(next).message()), HasSubstr("could not read the key file"));
}

TEST(WarnWithoutKey, NamesTheUserAsWhomOthersCanRunCommands) {
  std::ostringstream log;
  const auto before = spdlog::default_logger();
  spdlog::set_default_logger(std::make_shared<spdlog::logger>(
      "log", std::make_shared<spdlog::sinks::ostream_sink_mt>(log)));
  CommonFlags flags;
  WarnWithoutKey(flags, {"", 0, "/run/socket"});
  EXPECT_EQ(log.str(), "") << "its mode keeps others away";
  WarnWithoutKey(flags, {"127.0.0.1", 21000, ""});
  EXPECT_THAT(log.str(), AllOf(HasSubstr("event=no_key"),
                               HasSubstr("every user of this machine can run commands as " +
                                         UserName(geteuid()))));
  log.str("");
  flags.key = RandomKeyPair();
  WarnWithoutKey(flags, {"127.0.0.1", 21000, ""});
  EXPECT_EQ(log.str(), "");
  spdlog::set_default_logger(before);
}

}  // namespace
}  // namespace fanmill
