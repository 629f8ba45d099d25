// What the command says when it is used wrongly, or finds nobody.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

#include "tests/cluster/local_cluster.h"
#include "tests/os/own_port.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using Words = std::vector<std::string>;

TEST(NoController, IsSaidWithTheAddressAndHowToStartOne) {
  LocalCluster cluster;  // of which nothing was started
  const Finished alone = cluster.Fanmill({"submit", "--", "echo"}, "x\n");
  EXPECT_EQ(alone.exit_code, 5);
  EXPECT_THAT(alone.out, IsEmpty());
  EXPECT_THAT(alone.err, AllOf(HasSubstr("no controller answered at tcp://" + cluster.address()),
                               HasSubstr("within 5s. Start a cluster with: fanmill up")));
}

TEST(NoVentilator, IsSaidWithHowToStartOne) {
  LocalCluster cluster;
  cluster.StartController();
  const Finished alone = cluster.Fanmill({"submit", "--", "echo"}, "x\n");
  EXPECT_EQ(alone.exit_code, 5);
  EXPECT_THAT(alone.err,
              HasSubstr("Start one with: fanmill-ventilator --controller " + cluster.address()));
}

TEST(Usage, IsShownToWhoSaysNothing) {
  const LocalCluster cluster;
  const Finished nothing =
      StartCommand({Executable("fanmill")}, cluster.folder() + "/usage", "").Wait();
  EXPECT_EQ(nothing.exit_code, 2);
  EXPECT_THAT(nothing.out, IsEmpty());
  EXPECT_THAT(nothing.err, HasSubstr("Usage: fanmill"));
}

TEST(Usage, IsTaughtByAnExampleOfEveryCommand) {
  const LocalCluster cluster;
  const auto help = [&cluster](const Words& words) {
    Words argv = {Executable("fanmill")};
    argv.insert(argv.end(), words.begin(), words.end());
    argv.push_back("--help");
    const Finished told = StartCommand(argv, cluster.folder() + "/help", "").Wait();
    EXPECT_EQ(told.exit_code, 0);
    return told.out;
  };
  std::istringstream all(help({}));
  std::string line;
  int commands = 0;
  while (std::getline(all, line) && line != "Cluster:") {
    if (!line.starts_with("  ")) continue;
    ++commands;
    std::string name;
    std::istringstream(line) >> name;
    const std::string text = help({name});
    const size_t examples = text.find("\nExamples:\n");
    ASSERT_NE(examples, text.npos) << name;
    EXPECT_THAT(text.substr(examples), ContainsRegex("\n  .*fanmill " + name)) << name;
  }
  EXPECT_GT(commands, 10);
}

TEST(DryRun, ShowsTheCommandsAndNeedsNoCluster) {
  LocalCluster cluster;  // of which nothing was started
  const Finished shown =
      cluster.Fanmill({"submit", "--dry-run", "--", "cp", "{}", "{#}.{.}"}, "a b.c\nit's\n");
  EXPECT_EQ(shown.exit_code, 0) << shown.err;
  EXPECT_EQ(shown.out, "cp 'a b.c' '1.a b'\ncp 'it'\\''s' '2.it'\\''s'\n");
  EXPECT_THAT(shown.err, IsEmpty());
  const Finished wrong = cluster.Fanmill({"submit", "--dry-run", "--csv", "echo"}, "a,b\nc\n");
  EXPECT_EQ(wrong.exit_code, 2);
  EXPECT_THAT(wrong.err, HasSubstr("line 2 of stdin: the row has 1 column"));
}

TEST(Usage, IsWrongWhereStdinIsClosed) {
  const LocalCluster cluster;
  const Words words = {"/bin/sh", "-c",  "exec \"$@\" <&-", "sh", Executable("fanmill"),
                       "submit",  "echo"};
  const Finished closed = StartCommand(words, cluster.folder() + "/closed", "").Wait();
  EXPECT_EQ(closed.exit_code, 2);
  EXPECT_THAT(closed.err, HasSubstr("stdin is closed, so there are no values to read"));
}

TEST(Usage, IsWrongWhereTheDirectoryIsGone) {
  const LocalCluster cluster;
  const std::string gone = cluster.folder() + "/gone";
  const Words words = {"/bin/sh",
                       "-c",
                       "mkdir \"$0\"; cd \"$0\"; rmdir \"$0\"; exec \"$@\"",
                       gone,
                       Executable("fanmill"),
                       "submit",
                       "echo",
                       ":::",
                       "1"};
  const Finished submit = StartCommand(words, cluster.folder() + "/submit", "").Wait();
  EXPECT_EQ(submit.exit_code, 2);
  EXPECT_THAT(submit.err, HasSubstr("the current directory no longer exists"));
}

TEST(Usage, IsWrongWhereAKeyIsMissing) {
  const LocalCluster cluster;
  const OwnPort port;
  const std::string elsewhere = port.NetworkAddress();
  const auto list = [&cluster](const char* name, Words words) {
    words.insert(words.begin(), Executable("fanmill"));
    return StartCommand(words, cluster.folder() + "/" + name, "");
  };
  const Finished refused = list("refused", {"--controller", elsewhere, "list"}).Wait();
  EXPECT_EQ(refused.exit_code, 2);
  EXPECT_THAT(refused.err, HasSubstr("refusing to use tcp://" + elsewhere + " without a key"));
  const Finished silent =
      list("silent", {"--controller", elsewhere, "--insecure-network", "list"}).Wait();
  EXPECT_EQ(silent.exit_code, 5);
  EXPECT_THAT(silent.err, HasSubstr("no controller answered at tcp://" + elsewhere));
}

TEST(Usage, IsWrongInManyWaysAndEachIsSaid) {
  LocalCluster cluster;
  const struct {
    Words words;
    const char* said;
  } all[] = {
      {{"frobnicate"}, "unknown command 'frobnicate'"},
      {{"list", "--frobnicate"}, "unknown option --frobnicate"},
      {{"list", "3"}, "unexpected argument: 3"},
      {{"shutdown", "--now=no"}, "--now takes no value"},
      {{"wait", "1", "--timeout"}, "--timeout needs a value"},
      {{"keygen", ""}, "FILE: the value is empty"},
      {{"wait", "--limit", "2h", "1"}, "unknown option --limit"},
      {{"retry", "--send", "a.py", "last"}, "unknown option --send; a retry keeps the paths"},
      {{"verify", "x"}, "BATCH: invalid batch 'x' (expected a number, last or all)"},
      {{"verify", "--state", "/no"}, "cannot read /no/controller/book.db: no such file"},
      {{"submit", "--timeout", "0", "--", "x"}, "--timeout '0' is not possible"},
      {{"submit", "--array", "1-3"}, "COMMAND is missing"},
      {{"submit", "--"}, "starts with an empty word"},
      {{"submit", "--", ""}, "starts with an empty word"},
      {{"submit", "--", "echo {}"}, "add --shell"},
      {{"submit", "--handler", "python", "--", "x"}, "--handler python takes no COMMAND"},
      {{"submit", "--handler", "python", "--env", "A=1", ":::", "x"},
       "--env has no effect on --handler python"},
      {{"run", "--handler", "python", ":::", "x"}, "--handler 'python' does not exist"},
      {{"submit", "--array", "9-1", "--", "x"}, "--array '9-1' is empty"},
      {{"submit", "-a", "/no/such/file", "--", "x"}, "cannot read /no/such/file: no such"},
      {{"submit", "-a", "/usr", "--", "x"}, "cannot read /usr: it is a directory"},
      {{"submit", "--retries", "-1", "--", "x"}, "--retries"},
      {{"submit", "--retries", "1", "--retry-on", "0", "--", "x"}, "such as 75,100-110"},
      {{"submit", "--retry-on", "1", "--", "x"}, "--retries"},
      {{"submit", "--timeout", "x", "--", "x"}, "--timeout 'x' is not a duration"},
      {{"wait", "0"}, "BATCH: '0' is not the number of a batch; fanmill list shows"},
      {{"status", "x"}, "BATCH: 'x' is not the number of a batch; fanmill list shows"},
      {{"cancel", "-1"}, "is not the number of a batch"},
      {{"cancel", "0x10"}, "BATCH: '0x10' is not the number of a batch"},
      {{"submit", "--name", "caf\xe9", "x"}, "the name 'caf\\xe9' is not UTF-8 text"},
      {{"submit", "-n2"}, "-n needs COMMAND"},
      {{"report", "4294967296"}, "BATCH: '4294967296' is not the number of a batch"},
      {{"prune", "--keep", "x"}, "--keep: 'x' is not a number from 0 to 4294967295"},
      {{"results", ""}, "BATCH: '' is not the number of a batch"},
      {{"wait", "1", "--timeout", ""}, "--timeout: the value is empty"},
      {{"submit", "--timeout", "", "--", "x"}, "--timeout: the value is empty"},
      {{"submit", "--cwd", "", "--", "x"}, "--cwd: the value is empty"},
      {{"list", "--key", ""}, "--key: the value is empty"},
      {{"list", "--controller", "127.0.0.1"}, "--controller is given more than once"}};
  for (const auto& wrong : all) {
    const Finished said = cluster.Fanmill(wrong.words);
    EXPECT_EQ(said.exit_code, 2) << ::testing::PrintToString(wrong.words);
    EXPECT_THAT(said.err, HasSubstr(wrong.said));
    EXPECT_THAT(said.out, IsEmpty());
  }
}

}  // namespace
}  // namespace fanmill
