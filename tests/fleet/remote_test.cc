// Scripts on other machines. A shell script stands in for ssh.
#include "fleet/hosts/remote.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "fleet/launch/ports.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fleet {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class RemoteTest : public ::testing::Test {
 protected:
  // `body` follows: $host, $command.
  SshOptions Ssh(const std::string& body) {
    WriteFile(dir_ / "ssh", "while [ \"$1\" != -- ]; do shift; done\nhost=$2 command=$3\ncd '" +
                                dir_ / "" + "'\n" + body);
    SshOptions options;
    options.command = "sh '" + dir_ / "ssh" + "' 'two words'";
    return options;
  }
  static std::vector<RemoteAnswer> AnswersOf(RemoteCalls& calls) {
    std::vector<RemoteAnswer> answers;
    while (!calls.Done()) {
      if (auto answer = calls.Next(Seconds(1))) answers.push_back(*std::move(answer));
    }
    return answers;
  }

  TempDir dir_;
};

TEST_F(RemoteTest, ReadsTheScriptThenItsInputThenAnArchive) {
  WriteFile(dir_ / "archive", "the archive");
  RemoteCalls calls(Ssh("echo Welcome; sh -c \"$command\""));
  RemoteCall call{"n1", "echo noise; IFS= read -r line; echo \"@fanmill got $line\"\n", "a key\n"};
  call.script += "echo \"@fanmill and $(cat)\"";
  call.archive = dir_ / "archive";
  calls.Add(std::move(call));
  const std::vector<RemoteAnswer> answers = AnswersOf(calls);
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(answers[0].error, "");
  EXPECT_THAT(answers[0].lines, ElementsAre("got a key", "and the archive"));
}

TEST_F(RemoteTest, LogsInToAsManyHostsAtOnceAsItMay) {
  // The first three wait for each other, and the fourth for the end of one of them.
  SshOptions options =
      Ssh(": >\"begun-$host\"\n"
          "[ \"$host\" = n4 ] || while [ \"$(ls | grep -c begun)\" -lt 3 ]; do sleep 0.01; done\n"
          "echo \"@fanmill $(ls | grep -c begun)\"\n");
  options.fanout = 3;
  RemoteCalls calls(options);
  for (const char* const host : {"n1", "n2", "n3", "n4"}) calls.Add({host, "true"});
  std::vector<std::string> counts;
  for (const RemoteAnswer& answer : AnswersOf(calls)) counts.push_back(answer.lines.at(0));
  EXPECT_THAT(counts, ::testing::Contains("3").Times(::testing::Ge(1)));
  EXPECT_EQ(counts.size(), 4u);
}

TEST_F(RemoteTest, TriesALoginThatWasCutOffOnceMore) {
  RemoteCalls calls(
      Ssh("echo x >>\"tries-$host\"\n"
          "[ \"$host\" = n2 ] && [ \"$(wc -l <tries-n2)\" = 2 ] && exec echo @fanmill yes\n"
          "echo 'kex_exchange_identification: Connection closed by remote host' >&2; exit 255\n"));
  for (const char* const host : {"n1", "n2"}) calls.Add({host, "true"});
  for (const RemoteAnswer& answer : AnswersOf(calls)) {
    EXPECT_EQ(answer.lines.empty(), answer.host == "n1");
    EXPECT_EQ(answer.error.empty(), answer.host == "n2");
  }
  EXPECT_EQ(ReadFile(dir_ / "tries-n1"), "x\nx\n");
}

TEST_F(RemoteTest, CountsAHostAsReachedOnceSshHasReadTheScript) {
  RemoteCalls calls(Ssh("[ \"$host\" = n1 ] || head -c 1; echo 'a new message' >&2; exit 255"));
  for (const char* const host : {"n1", "n2"}) calls.Add({host, "true"});
  for (const RemoteAnswer& answer : AnswersOf(calls)) {
    EXPECT_EQ(answer.error, "a new message");
    EXPECT_EQ(answer.is_reached, answer.host == "n2");
  }
}

TEST_F(RemoteTest, OmitsTheSettingsThatAnOldSshRefuses) {
  WriteFile(dir_ / "ssh",
            "for name in SessionType StdinNull; do case $* in *$name*)\n"
            "  echo \"command-line: line 0: Bad configuration option: $(echo $name | tr A-Z a-z)\""
            " >&2; exit 255;;\n"
            "esac; done; echo \"@fanmill $*\"");
  RemoteCalls calls({.command = "sh ./ssh", .directory = dir_ / ""});
  for (const char* const host : {"n1", "n2"}) calls.Add({host, "true"});
  for (const RemoteAnswer& answer : AnswersOf(calls)) {
    EXPECT_THAT(answer.lines, ElementsAre(HasSubstr("RemoteCommand=none"))) << answer.error;
  }
}

TEST_F(RemoteTest, PassesOnATextAsItIs) {
  RemoteCalls calls(Ssh("printf '@fanmill log\\n\\n@fanmill text\\na\\n@fanmill text\\nb'"));
  calls.Add({"n1", "true"});
  const RemoteAnswer answer = AnswersOf(calls).at(0);
  EXPECT_THAT(answer.lines, ElementsAre("log"));
  EXPECT_EQ(answer.text, "a\n@fanmill text\nb");
}

TEST_F(RemoteTest, PassesOptionsOnlyToSsh) {
  for (const char* const name : {"ssh", "ssh-like"}) {
    WriteFile(dir_ / name, "echo \"@fanmill $1\"");
    SshOptions options;
    options.command = "sh '" + dir_ / name + "'";
    RemoteCalls calls(options);
    calls.Add({"n1", "true"});
    EXPECT_THAT(AnswersOf(calls).at(0).lines,
                ElementsAre(name == std::string("ssh") ? "-T" : "n1"));
  }
}

TEST_F(RemoteTest, GivesEachHostItsOwnTime) {
  SshOptions options = Ssh("[ \"$host\" = n3 ] || exec sleep 1000; echo @fanmill yes");
  options.fanout = 1;
  RemoteCalls calls(options);
  for (const char* const host : {"n1", "n2"}) {
    calls.Add({.host = host, .script = "true", .patience = Millis(1)});
  }
  calls.Add({"n3", "true"});
  std::vector<std::string> errors;
  while (!calls.Done()) {
    if (const auto answer = calls.Next(Millis(10))) errors.push_back(answer->error);
  }
  EXPECT_THAT(errors,
              ElementsAre("it did not answer within 1ms", "it did not answer within 1ms", ""));
}

TEST_F(RemoteTest, WaitsAgainAfterProgressButNotForEver) {
  RemoteCalls calls(
      Ssh("echo @fanmill-progress; : >\"$host\"\n"
          "await() { until [ -e \"$1\" ]; do sleep 0.01; done; }\n"
          "case $host in quick) await slow; await stuck ;; *) await \"end-$host\" ;; esac\n"
          "echo @fanmill yes"));
  for (const char* const host : {"quick", "slow", "stuck"}) {
    calls.Add({.host = host, .script = "true", .patience = Millis(0)});
  }
  const auto next = [&calls] { return calls.Next(Seconds(100)).value_or(RemoteAnswer{}); };
  EXPECT_EQ(next().host, "quick");
  EXPECT_FALSE(calls.Next(Millis(0)).has_value());  // Only this call checks the deadlines.
  WriteFile(dir_ / "end-slow", "");
  EXPECT_THAT(next().lines, ElementsAre("yes"));
  EXPECT_THAT(AnswersOf(calls).at(0).error, HasSubstr("made no progress"));
}

TEST_F(RemoteTest, EndsCallsThatNobodyWaitsFor) {
  {
    RemoteCalls calls(Ssh(": >begun; exec sleep 1000"));
    calls.Add({"n1", "true"});
    while (!std::filesystem::exists(dir_ / "begun")) {
      EXPECT_FALSE(calls.Next(Millis(10)).has_value());
    }
  }
  SUCCEED() << "its end was awaited";
}

TEST_F(RemoteTest, NeedsAnSshOnThisMachine) {
  EXPECT_TRUE(CheckSsh(Ssh("")).ok());
  SshOptions options;
  options.command = "no-such-ssh -F x";
  EXPECT_THAT(std::string(CheckSsh(options).message()),
              HasSubstr("cannot run 'no-such-ssh -F x' on this machine; install ssh"));
}

TEST(Ports, AreAClustersOwnOnlyInAWholeThousand) {
  EXPECT_TRUE(HasOwnPorts(22000));
  EXPECT_TRUE(HasOwnPorts(64000));
  for (const uint32_t port : {0u, 22500u, 65000u}) EXPECT_FALSE(HasOwnPorts(port)) << port;
}

TEST(Ports, AreAFreeThousandAtAnAddressOfThisMachine) {
  EXPECT_TRUE(IsOwnHost("127.0.11.1"));
  EXPECT_FALSE(IsOwnHost("192.0.2.1")) << "reserved for documentation";
  EXPECT_FALSE(FreePort("192.0.2.1").ok());
  const absl::StatusOr<uint16_t> port = FreePort("127.0.11.1");
  ASSERT_TRUE(port.ok());
  EXPECT_EQ(*port % kPortsOfCluster, 0);
}

}  // namespace
}  // namespace fanmill::fleet
