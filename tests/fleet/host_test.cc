// Hosts as users write them, and what ssh says when it cannot reach one.
#include "fleet/hosts/host.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fleet/hosts/host_call.h"
#include "fleet/hosts/host_list.h"
#include "fleet/hosts/ssh_error.h"
#include "lib/core/check.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

Host Parsed(const std::string& line) {
  const std::optional<Host> host = ParseHost(line).value_or(std::nullopt);
  FANMILL_CHECK(host.has_value(), line.c_str());
  return *host;
}

std::string WhyNoHost(const std::string& line) {
  return std::string(ParseHost(line).status().message());
}

// Returns the line of each host, or the error.
std::vector<std::string> Listed(const std::string& line) {
  std::vector<Host> hosts;
  const absl::Status read = AppendHostList(line, hosts);
  if (!read.ok()) return {std::string(read.message())};
  std::vector<std::string> lines;
  lines.reserve(hosts.size());
  for (const Host& host : hosts) lines.push_back(host.Line());
  return lines;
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

TEST(Host, KeepsEverySettingInOneLine) {
  for (const std::string text :
       {"plain", "a b", "a#b", "it's", "\"$x\" \\n", "a\nb\\", "a\rb'\t", "a\\b", " '\"\\\n"}) {
    const Host host{"DOMAIN\\alice@n1",
                    2,
                    {text, {{"--tool", "t=" + text}, {"--spill-dir", text}}},
                    text,
                    {Route::kGateway, 0, "bob@gw"}};
    const std::string line = host.Line();
    EXPECT_EQ(line.find('\n'), std::string::npos);
    const Host read = Parsed(line + " # it's a comment");
    EXPECT_EQ(read.name, host.name);
    EXPECT_EQ(read.worker, host.worker) << line;
    EXPECT_TRUE(read.HasSameWorker(host)) << line;
  }
  for (const char* const line : {"n1 route=direct", "n1 route=tunnel", "n1 route=tunnel:15000"}) {
    EXPECT_EQ(Parsed(line).Line(), line);
  }
}

TEST(Host, IsRefusedWithAWrongSetting) {
  EXPECT_THAT(WhyNoHost("n1 setup='a b"), HasSubstr("lacks its closing quote"));
  EXPECT_THAT(WhyNoHost("n1 setup="), HasSubstr("the value is empty"));
  for (const std::string route : {"x", "tunnel:80", "via:", "via:-oX", "via:a,b", "via:$(x)"}) {
    EXPECT_THAT(WhyNoHost("n1 route=" + route), HasSubstr("is not direct, via:GATEWAY"));
  }
  const std::string longest = "n1 setup=" + std::string(kHostSettingBytesMax, 'x');
  EXPECT_EQ(WhyNoHost(longest), "");
  EXPECT_THAT(WhyNoHost(longest + "x"), HasSubstr("longer than 16 KiB"));
}

TEST(Host, TakesTheSettingsThatItLacksFromAnother) {
  const Host recorded = Parsed("n1 slots=2 route=tunnel setup=x spill-dir=/a tool=a=1 tool=b=2");
  EXPECT_TRUE(Parsed("n1").WithDefaults(recorded).HasSameWorker(recorded));
  const Host changed = Parsed("n1 slots=5 tool=b=3 spill-dir=/b").WithDefaults(recorded);
  EXPECT_EQ(changed.Line(), "n1 slots=5 route=tunnel setup=x spill-dir=/b tool=a=1 tool=b=3");
  EXPECT_FALSE(changed.HasSameWorker(recorded));
  EXPECT_TRUE(Parsed("n1 route=direct").HasSameWorker(Parsed("n1")));
}

TEST(HostList, HasTheFormsOfSlurmAndGnuParallel) {
  EXPECT_THAT(Listed("node[08-10]"), ElementsAre("node08", "node09", "node10"));
  EXPECT_THAT(Listed("n[9-10,7].lab,b"), ElementsAre("n9.lab", "n10.lab", "n7.lab", "b"));
  EXPECT_THAT(Listed("u@r[1-2]n[1,3]"), ElementsAre("u@r1n1", "u@r1n3", "u@r2n1", "u@r2n3"));
  EXPECT_THAT(Listed("a:4,22/b,c slots=2 # d"),
              ElementsAre("a slots=4", "b slots=22", "c slots=2"));
  EXPECT_THAT(Listed("n[1-2]:3 setup='a, b'"),
              ElementsAre("n1 slots=3 setup='a, b'", "n2 slots=3 setup='a, b'"));
  EXPECT_THAT(Listed(" # a,b"), ElementsAre());
}

TEST(HostList, LeavesAddressesAndPortsAsTheyAre) {
  for (const char* const name : {"fd99::1", "::1", "u@fd99::10:4", "fe80::1%eth0", "10.0.0.1",
                                 "ssh://n1:2222", "ssh://u@[fd99::1]:22", "pod/a"}) {
    EXPECT_THAT(Listed(name), ElementsAre(name));
  }
  EXPECT_THAT(Listed("[fd99::1]:4,2/fd99::2"), ElementsAre("fd99::1 slots=4", "fd99::2 slots=2"));
  EXPECT_THAT(Listed("2/ssh://n[1-2]:22"),
              ElementsAre("ssh://n1:22 slots=2", "ssh://n2:22 slots=2"));
}

TEST(HostList, IsRefusedWithAReason) {
  const std::pair<const char*, const char*> cases[] = {
      {"n[1-2", "brackets do not match"},
      {"n1]", "brackets do not match"},
      {"n[[1]]", "brackets do not match"},
      {"n[2-1]", "rising ranges"},
      {"n[]", "rising ranges"},
      {"n[a-c]", "rising ranges"},
      {"n[1-99999999999999999999]", "rising ranges"},
      {"a,,b", "a name is missing"},
      {"a,", "a name is missing"},
      {"n1:0", "is not a number from 1"},
      {"4/", "is not the name of a host"},
      {"a,-oX", "is not the name of a host"},
      {"n1:22", "may be a port"},
      {"n1:2222", "may be a port"},
      {"n[1-3],n2", "n2 is listed twice"},
      {"relay/gw", "the name of a relay"},
      {"n[1-5001]", "more than 5000 hosts"},
      {"n[1-5000],m", "more than 5000 hosts"},
      {"n[0-999][0-999][0-999]", "more than 5000 hosts"}};
  for (const auto& [line, why] : cases)
    EXPECT_THAT(Listed(line), ElementsAre(HasSubstr(why))) << line;
  EXPECT_EQ(Listed("n[1-5000]").size(), kListedHostsMax);
}

TEST(HostCall, ShowsAllLinesOfASetupAndTheLastOneOfAWorker) {
  EXPECT_EQ(CauseInLog("no module x\n\nthe setup failed\n"), "no module x | the setup failed");
  EXPECT_EQ(CauseInLog("loaded x\nlevel=info event=started\nlevel=info event=left code=0\n"),
            "level=info event=left code=0");
  EXPECT_EQ(CauseInLog("level=info event=started\nfanmill-worker: no\n"), "fanmill-worker: no");
  EXPECT_EQ(CauseInLog("bad event=7\nthe setup failed\n"), "bad event=7 | the setup failed");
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

TEST(SshError, SeparatesARefusedLoginFromAnUnreachableHost) {
  EXPECT_TRUE(IsRefusedLogin("alice@gw: Permission denied (publickey).\nConnection closed\n"));
  EXPECT_TRUE(IsRefusedLogin("Host key verification failed.\r\n"));
  EXPECT_TRUE(IsRefusedLogin("Unable to negotiate: no matching host key type found.\n"));
  EXPECT_FALSE(IsRefusedLogin("Never share your password.\nstdio forwarding failed\n"));
  EXPECT_FALSE(IsRefusedLogin(""));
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

TEST(Host, KeepsTheOffersThatAreNotGivenAgain) {  // R164
  const Host recorded = Parsed("n1 offer=gpu=0,1 offer=licence=1-4 memory=60G tag=ssd tag=a,b");
  EXPECT_TRUE(Parsed("n1").WithDefaults(recorded).HasSameWorker(recorded));
  const Host changed = Parsed("n1 offer=gpu=2 tag=x tag=y").WithDefaults(recorded);
  EXPECT_EQ(changed.Line(), "n1 memory=60G offer=gpu=2 offer=licence=1-4 tag=x tag=y");
  EXPECT_FALSE(changed.HasSameWorker(recorded));
  for (const char* line :
       {"n1 memory=8", "n1 offer=gpu", "n1 offer=gpu=0 offer=gpu=1", "n1 tag=a,"}) {
    EXPECT_FALSE(ParseHost(line).ok()) << line;
  }
}

}  // namespace
}  // namespace fanmill::fleet
