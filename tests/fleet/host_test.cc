// Hosts as users write them, and what ssh says when it cannot reach one.
#include "lib/fleet/host.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lib/core/check.h"
#include "lib/fleet/ssh_error.h"

namespace fanmill::fleet {
namespace {

using ::testing::HasSubstr;

Host Parsed(const std::string& line) {
  const std::optional<Host> host = ParseHost(line).value_or(std::nullopt);
  FANMILL_CHECK(host.has_value(), line.c_str());
  return *host;
}

std::string WhyNoHost(const std::string& line) {
  return std::string(ParseHost(line).status().message());
}

TEST(Host, HasANameAndMayHaveSlots) {
  const Host host = Parsed("  alice@node1\tslots=8  # the big one");
  EXPECT_EQ(host.name, "alice@node1");
  EXPECT_EQ(host.slots, 8u);
  EXPECT_EQ(host.Line(), "alice@node1 slots=8");
  EXPECT_EQ(Parsed("node1").Line(), "node1");
  for (const char* const empty : {"", "  ", "# node1", "\r"}) {
    const absl::StatusOr<std::optional<Host>> none = ParseHost(empty);
    ASSERT_TRUE(none.ok());
    EXPECT_FALSE(none->has_value());
  }
}

TEST(Host, IsRefusedWithAReason) {
  EXPECT_THAT(WhyNoHost("-oProxyCommand=x"), HasSubstr("is not the name of a host"));
  EXPECT_THAT(WhyNoHost("slots=8"), HasSubstr("a line is: HOST [slots=N]"));
  EXPECT_THAT(WhyNoHost("node\x1b[1m"), HasSubstr("not plain text"));
  EXPECT_EQ(WhyNoHost("node1 slots=0"),
            "'slots=0' of the host node1 is not a number from 1 to 4096");
  EXPECT_THAT(WhyNoHost("node1 slots=x"), HasSubstr("is not a number"));
  EXPECT_THAT(WhyNoHost("node1 cpus=4"), HasSubstr("'cpus=4' behind the host node1 is not known"));
  for (const char* const folder : {"..", ".", ".."}) EXPECT_NE(WhyNoHost(folder), "");
}

TEST(Host, IsListedOnce) {
  std::vector<Host> hosts;
  EXPECT_TRUE(AppendHost({"node1"}, hosts).ok());
  EXPECT_TRUE(AppendHost({"node2"}, hosts).ok());
  EXPECT_THAT(std::string(AppendHost({"node1", 4}, hosts).message()),
              HasSubstr("node1 is listed twice"));
}

TEST(SshError, SaysWhatToDo) {
  const auto explained = [](const std::string& errors) {
    return ExplainSshError("alice@n1", 255, errors);
  };
  EXPECT_EQ(explained("ssh: Could not resolve hostname n1: Name or service not known\r\n"),
            "no host has this name; check the spelling");
  EXPECT_THAT(explained("No ED25519 host key is known\r\nHost key verification failed.\r\n"),
              HasSubstr("to check and accept it: ssh alice@n1"));
  EXPECT_THAT(explained("@ WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED! @\r\nHost key "
                        "verification failed.\r\n"),
              HasSubstr("ssh-keygen -R n1"));
  EXPECT_THAT(explained("alice@n1: Permission denied (publickey,password).\r\n"),
              HasSubstr("ssh-copy-id alice@n1"));
  EXPECT_EQ(explained("Warning: x\nssh: connect to host n1 port 22: No route to host\r\n\r\n"),
            "connect to host n1 port 22: No route to host");
  EXPECT_EQ(explained(""), "ssh failed without a message (exit code 255)");
  EXPECT_TRUE(IsCutOff("kex_exchange_identification: Connection closed by remote host\n"));
  EXPECT_FALSE(IsCutOff("ssh: connect to host n1 port 22: Connection refused\n"));
}

TEST(SshError, NamesTheCauseBehindAJumpHost) {
  const std::string closed = "Connection closed by UNKNOWN port 65535\r\n";
  // OpenSSH 9.2 writes both lines, and 10.5 only the second.
  for (const std::string& end :
       {"kex_exchange_identification: Connection closed by remote host\r\n" + closed, closed}) {
    const auto explained = [&end](const std::string& errors) {
      EXPECT_EQ(IsCutOff(errors + end), errors.empty());
      return ExplainSshError("n1", 255, errors + end);
    };
    EXPECT_EQ(explained("channel 0: open failed: connect failed: Connection refused\r\n"
                        "stdio forwarding failed\r\n"),
              "its jump host cannot connect to it: Connection refused");
    EXPECT_EQ(explained("stdio forwarding failed\r\n"), "its jump host cannot connect to it");
    EXPECT_EQ(explained("ssh: connect to host gw port 22: No route to host\r\n"),
              "ssh cannot reach its jump host: connect to host gw port 22: No route to host");
    EXPECT_THAT(explained("ssh: Could not resolve hostname gw: Name or service not known\r\n"),
                HasSubstr("jump host: Could not resolve hostname gw"));
    EXPECT_EQ(explained("alice@gw: Permission denied (publickey).\r\n"),
              "its jump host refuses the login: alice@gw: Permission denied (publickey).");
    EXPECT_THAT(explained("ssh asks: The authenticity of host 'gw' can't be established.\n"),
                HasSubstr("the host key of its jump host is not known here"));
    EXPECT_THAT(explained("ssh asks: alice@gw's password: \n"),
                HasSubstr("but asks \"alice@gw's password:\""));
    EXPECT_EQ(explained(""), "the connection was closed before the login");
  }
}

}  // namespace
}  // namespace fanmill::fleet
