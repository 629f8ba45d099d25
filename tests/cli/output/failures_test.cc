#include "batch/output/failures.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::vector<std::string> Texts(const Failures& failures) {
  std::vector<std::string> texts;
  for (const FailureGroup& group : failures.Groups()) texts.push_back(group.text);
  return texts;
}

client::Result Failed(uint64_t task, int32_t code, std::string err = "",
                      pb::Status status = pb::FAILED) {
  client::Result result;
  result.task = task;
  result.status = status;
  result.code = code;
  result.attempt = 1;
  result.err = std::move(err);
  return result;
}

TEST(Failures, StandTogetherByCauseWithTasksFromOne) {
  Failures failures;
  failures.Add(Failed(6, 1));
  failures.Add(Failed(0, 2));
  failures.Add(Failed(4, 1));
  failures.Add(Failed(5, 1));
  failures.Add(Failed(1, 2));
  EXPECT_THAT(Texts(failures), ElementsAre("tasks 5-7: exit code 1", "tasks 1, 2: exit code 2"));
}

TEST(Failures, NameTheHostsThatTheTextDoesNotName) {
  Failures failures;
  failures.Add(Failed(0, 1, "no GPU"), "", 0, "h3");
  failures.Add(Failed(1, 1, "no GPU"), "", 0, "h1");
  failures.Add(Failed(2, 0, "h3: tool: command not found", pb::NOT_STARTED), "", 0, "h3");
  EXPECT_THAT(Texts(failures), ElementsAre("tasks 1, 2: exit code 1: no GPU (on h1, h3)",
                                           "task 3: could not start: h3: tool: command not found"));
}

TEST(Failures, ManyBecomeALineAndACommandForEachCause) {
  Failures failures;
  for (uint64_t task = 0; task < 50; ++task) {
    failures.Add(Failed(task, task < 40 ? 1 : 2), "work " + std::to_string(task + 1));
  }
  FailureCause many{.why = "exit code 1",
                    .line = "{}: bad\x1b",
                    .failed = 40,
                    .attempt_min = 2,
                    .attempt_max = 2,
                    .tasks = {0, 2, 4, 6},
                    .hosts = {}};
  for (const char* host : {"a", "b", "c", "d", "e"}) many.hosts.push_back({host, 8});
  const FailureCause few{
      .why = "exit code 2", .line = "", .failed = 2, .tasks = {40, 41}, .hosts = {{"a", 2}}};
  const FailureCause retried{
      .why = "exit code 3", .line = "", .repeated = 5, .tasks = {}, .hosts = {{"a", 0, 5}}};
  TaskWords words;
  EXPECT_EQ(CauseLine(retried, words), "5 attempts retried: exit code 3");
  words.host = [](const client::Result& result) { return result.host; };
  failures.UseCauses({many, few, retried}, words);
  EXPECT_THAT(
      Texts(failures),
      ElementsAre("40 tasks (1, 3, 5, ...): exit code 1, on attempt 2: {}: bad\\x1b (8 on a, "
                  "8 on b, 8 on c, 8 on d, 8 elsewhere)",
                  "tasks 41, 42: exit code 2 (on a)"));
  EXPECT_THAT(failures.Groups()[1].commands, ElementsAre("work 41"));
  EXPECT_EQ(failures.shown(), 42u);
}

TEST(Failures, SayWhatTheTaskSaidLast) {
  Failures failures;
  failures.Add(Failed(2, 1, "starting\nls: no such file\x1b[31m\n\n"));
  EXPECT_THAT(Texts(failures), ElementsAre("task 3: exit code 1: ls: no such file\\x1b[31m"));
}

TEST(Failures, OfExportedBashFunctionsSayHowToUseBash) {
  Failures failures;
  setenv("BASH_FUNC_convert_one%%", "() {  :\n}", 1);
  failures.Add(Failed(0, 127, "sh: 1: convert_one: not found\n"));
  unsetenv("BASH_FUNC_convert_one%%");
  failures.Add(Failed(1, 127, "sh: 1: convert_one: not found\n"));
  EXPECT_THAT(Texts(failures),
              ElementsAre("task 1: exit code 127: sh: 1: convert_one: not found (/bin/sh is not "
                          "bash here; to use bash: bash -c '...' bash)",
                          "task 2: exit code 127: sh: 1: convert_one: not found"));
}

TEST(Failures, HaveWordsForEveryWayToFail) {
  Failures failures;
  failures.Add(Failed(0, 9, "", pb::SIGNALLED));
  failures.Add(Failed(1, 0, "", pb::TIMED_OUT));
  failures.Add(Failed(2, 0, "no program 'x'", pb::NOT_STARTED));
  failures.Add(Failed(3, 0, "its worker died 3 times while it ran: signal 9", pb::LOST));
  client::Result retried = Failed(4, 1);
  retried.attempt = 3;
  failures.Add(retried);
  EXPECT_THAT(
      Texts(failures),
      ElementsAre("task 1: killed by signal 9 (SIGKILL), probably because memory ran out",
                  "task 2: stopped after its --timeout", "task 3: could not start: no program 'x'",
                  "task 4: given up: its worker died 3 times while it ran: signal 9",
                  "task 5: exit code 1, on attempt 3"));
}

// A shell's own exit code when the kernel killed what it ran.
TEST(Failures, ExplainAKillInsideAShell) {
  Failures failures;
  failures.Add(Failed(0, 137, "Killed"));
  EXPECT_THAT(Texts(failures), ElementsAre("task 1: exit code 137 (SIGKILL), perhaps because "
                                           "memory ran out: Killed"));
}

TEST(Failures, SayWhenAShellIsNoBash) {
  const std::pair<const char*, bool> all[] = {
      {"sh: 1: source: not found", true},
      {"sh: 3: [[: not found", true},
      {"sh: 1: Bad substitution", true},
      {"sh: 1: Syntax error: \"(\" unexpected", true},
      {"sh: 1: Syntax error: redirection unexpected", true},
      {"sh: 1: Syntax error: \"&\" unexpected", true},
      {"sh: 1: set: Illegal option -o pipefail", true},
      {"sh: line 1: source: command not found", false},
      {"sh: 1: mysource: not found", false},
      {"sh: 1: Syntax error: end of file unexpected", false}};
  for (const auto& [said, is_bash] : all) {
    Failures failures;
    failures.Add(Failed(0, 127, said));
    EXPECT_EQ(Texts(failures)[0].ends_with("to use bash: bash -c '...' bash)"), is_bash) << said;
  }
}

TEST(Failures, CountTasksWhoseBackgroundProcessesWereKilled) {
  const std::string note = "fanmill: this task left processes in the background, which ...\n";
  Failures failures;
  EXPECT_EQ(failures.LeftText(), "");
  for (uint64_t number = 1; number <= 12; ++number) failures.AddLeft(number);
  EXPECT_EQ(failures.LeftText(),
            "12 tasks left processes in the background, which were killed after --grace: tasks "
            "1-10 and 2 more");
  client::Result result = Failed(0, 1, "why\n" + note);
  result.note = pb::LEFT_PROCESSES;
  result.error_line = "why";
  failures.Add(result);
  EXPECT_THAT(Texts(failures), ElementsAre("task 1: exit code 1: why")) << "not the note";
}

TEST(Failures, KeepTheFirstTenAlone) {
  Failures failures;
  for (uint64_t task = 0; task < 10'000; ++task) failures.Add(Failed(task, 1));
  EXPECT_EQ(failures.shown(), kFailuresShownMax);
  EXPECT_THAT(Texts(failures), ElementsAre("tasks 1-10: exit code 1"));
}

TEST(Failures, NameTheCommandsThatRunThemAgainInTheOrderOfTheTasks) {
  Failures failures;
  failures.Add(Failed(4, 1), "do 'b c'");
  failures.Add(Failed(1, 2), "do z");
  failures.Add(Failed(0, 1), "do a");
  failures.Add(Failed(9, 1));
  ASSERT_EQ(failures.Groups().size(), 2u);
  EXPECT_THAT(failures.Groups()[0].commands, ElementsAre("do a", "do 'b c'"));
  EXPECT_THAT(failures.Groups()[1].commands, ElementsAre("do z"));
}

TEST(Failures, ShowCommandsThatCanBeCopied) {
  Failures failures;
  failures.Add(Failed(0, 1), "do '\x1b[2J' 'a\n\tb' '\u00fc\xff'");
  failures.Add(Failed(1, 1), std::string(100'000, 'x'));
  EXPECT_EQ(failures.Groups()[0].commands[0],
            "do ''$'\\x1b''[2J' 'a'$'\\x0a\\x09''b' '\u00fc'$'\\xff'''");
  EXPECT_LE(failures.Groups()[0].commands[1].size(), 2000u);
  EXPECT_THAT(failures.Groups()[0].commands[1], HasSubstr("..."));
}

TEST(Failures, CutLongWords) {
  Failures failures;
  failures.Add(Failed(0, 1, std::string(100'000, 'x')));
  ASSERT_EQ(Texts(failures).size(), 1u);
  EXPECT_LT(Texts(failures)[0].size(), 300u);
  EXPECT_THAT(Texts(failures)[0], HasSubstr("..."));
}

}  // namespace
}  // namespace fanmill::cli
