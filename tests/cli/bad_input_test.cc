// What fanmill run makes of values that no shell would pass on unharmed, and of places where
// nothing can be written: clear words, the right exit code, nothing lost.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "tests/cli/run_fixture.h"

namespace fanmill {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::SizeIs;
using Words = std::vector<std::string>;

constexpr size_t kArgumentBytesMax = 131071;  // of Linux, with 4-KiB pages

class BadInput : public Run {
 protected:
  // What a shell would make something else of.
  Words names_ = {"a b",      "it's", "\"q\"", "$(touch ran)", ";touch ran", "new\nline", "-n",
                  "\xff\xfe", "*",    "`id`",  "\\",           " ",          ""};

  std::string EachEndedByNul() const {
    std::string input;
    for (const std::string& name : names_) input.append(name).push_back('\0');
    return input;
  }
  std::string Bracketed() const {
    std::string lines;
    for (const std::string& name : names_) lines.append("<").append(name).append(">\n");
    return lines;
  }
  // A shell's script, with "$@" for `fanmill run WORDS...`.
  Finished ByShell(const std::string& script, Words words) {
    words.insert(words.begin(), {"/bin/sh", "-c", "cd " + folder_ + "; " + script, "sh",
                                 Executable("fanmill"), "run"});
    return StartCommand(words, folder_ + "/script", "").Wait();
  }
};

TEST_F(BadInput, IsOneArgumentAsItIs) {
  const Finished run = Of({"-k", "-0", "printf", "<%s>\\n", "{}"}, EachEndedByNul());
  EXPECT_EQ(run.exit_code, 0) << run.err;
  EXPECT_EQ(run.out, Bracketed());
}

TEST_F(BadInput, IsADirectoryThatIsGone) {
  const Finished run = ByShell("mkdir gone; cd gone; rmdir ../gone; \"$@\"", {"touch", ":::", "a"});
  EXPECT_EQ(run.exit_code, 2);
  EXPECT_THAT(run.err, HasSubstr("the current directory no longer exists"));
  EXPECT_THAT(Kept(), SizeIs(0));
}

TEST_F(BadInput, OfAHandlerThatDoesNotExistIsRefused) {
  const Finished run = Of({"--handler", "python", ":::", "x"});
  EXPECT_EQ(run.exit_code, 2);
  EXPECT_THAT(run.err, HasSubstr("--handler 'python' does not exist"));
}

TEST_F(BadInput, IsOneWordForTheShell) {
  const Finished run =
      Of({"-k", "-0", "--cwd", folder_, "--shell", "printf '<%s>\\n' {}"}, EachEndedByNul());
  EXPECT_EQ(run.exit_code, 0) << run.err;
  EXPECT_EQ(run.out, Bracketed());
  EXPECT_FALSE(Exists("ran"));
}

TEST_F(BadInput, BecomesNoCodeOfTheShell) {
  const Finished run = Of({"--shell", "cat <<E\n{}\nE"}, "$(echo code)\n");
  EXPECT_EQ(run.exit_code, 2);
  EXPECT_THAT(run.err, HasSubstr("COMMAND puts a value in or after a here-document"));
  EXPECT_EQ(Of({"--shell", "v={}; cat <<E\n$v\nE"}, "$(echo code)\n").out, "$(echo code)\n");
}

TEST_F(BadInput, IsOneLineOfEachLogWhateverItIs) {
  const Finished run = Of(
      {"-k", "-0", "--output", "jsonl", "--joblog", folder_ + "/log", "printf", "%s", "--", "{}"},
      EachEndedByNul());
  EXPECT_EQ(run.exit_code, 0) << run.err;
  std::istringstream lines(run.out);
  std::string line;
  size_t count = 0;
  for (; std::getline(lines, line); ++count) EXPECT_TRUE(nlohmann::json::accept(line)) << line;
  EXPECT_EQ(count, names_.size());
  const std::string log = TextOf("log");
  EXPECT_EQ(std::count(log.begin(), log.end(), '\n'), names_.size() + 1) << log;
}

TEST_F(BadInput, OfEmptyLinesAreTasksWithAnEmptyValue) {
  EXPECT_EQ(Of({"-k", "printf", "<%s>\\n"}, "\na\n\n").out, "<>\n<a>\n<>\n");
}

TEST_F(BadInput, FromWindowsHasNoCarriageReturns) {
  EXPECT_EQ(Of({"-k", "printf", "<%s>\\n"}, "a\r\nb c\r\n").out, "<a>\n<b c>\n");
  EXPECT_EQ(Of({"-k", "--csv", "--header", "printf", "<%s>\\n", "{n}"},
               "\xef\xbb\xbfn,m\r\n\"a\r\nb\",c\r\nd,e\r\n")
                .out,
            "<a\r\nb>\n<d>\n");
}

TEST_F(BadInput, OfAJsonArrayIsConvertedByTheCommandsInTheMessage) {
  std::ofstream(folder_ + "/-a b")
      << "\xef\xbb\xbf[\n{\"n\": 12345678901234567890},\n{\"n\": NaN}]";
  const std::string message = ByShell("\"$@\"", {"--arg-file=-a b", "--jsonl", "echo"}).err;
  const size_t python = message.find("python3 ");
  ASSERT_NE(python, std::string::npos) << message;
  const std::string command = message.substr(python, message.find(" and any other") - python);
  EXPECT_EQ(ByShell(command + " | \"$@\"", {"-k", "--jsonl", "echo", "{n}"}).out,
            "12345678901234567890\nNaN\n");
  EXPECT_THAT(message, ::testing::EndsWith(": jq -c '.[]' './-a b'\n"));
}

TEST_F(BadInput, MayBeAsLongAsAnArgumentCanBeAndNoLonger) {
  const std::string longest(kArgumentBytesMax, 'x');
  const Finished run =
      Of({"-k", "--retries", "2", "echo"}, "first\n" + longest + "\n" + longest + "x\nlast\n");
  EXPECT_EQ(run.exit_code, 1);
  EXPECT_EQ(run.out, "first\n" + longest + "\nlast\n");
  EXPECT_THAT(run.err,
              AllOf(HasSubstr("1 of 4 tasks failed"), HasSubstr("task 3:"),
                    HasSubstr("argument 1 has 131072 bytes, but Linux allows at most 131071"),
                    HasSubstr("put the value in a file"), SizeIs(::testing::Lt(4096u))));
  const Finished shell = Of({"--shell", "printf %s {} | wc -c"}, longest + "\n");
  EXPECT_EQ(shell.exit_code, 1);
  EXPECT_THAT(shell.err, HasSubstr("but Linux allows at most 131071"));
}

TEST_F(BadInput, MakesShorterCommandsWhereNotAllOfItFitsOnOne) {
  std::string thousand;
  for (int i = 0; i < 1000; ++i) thousand += std::string(299, 'x') + "\n";  // 300 KB
  const Finished all = Of({"-n1000", "sh", "-c", "echo $#", "sh"}, thousand);
  EXPECT_EQ(all.out, "1000\n");
  for (const Words& joined :
       std::vector<Words>{{"printf", "%.1s\\n", "_{}"}, {"--shell", "set -- {}; echo _"}}) {
    Words words = {"-n1000"};
    words.insert(words.end(), joined.begin(), joined.end());
    const Finished run = Of(words, thousand);
    EXPECT_EQ(run.exit_code, 0) << run.err;
    EXPECT_EQ(run.out, "_\n_\n_\n");
  }
  std::ofstream(folder_ + "/thousand") << thousand;
  const Finished small = ByShell("ulimit -s 1024; exec \"$@\"",
                                 {"-a", "thousand", "-k", "-n1000", "sh", "-c", "echo $#", "sh"});
  EXPECT_EQ(small.exit_code, 0) << small.err;
  EXPECT_THAT(small.out, Not(HasSubstr("1000")));
}

TEST_F(BadInput, EndsTheRunAfterWhatHasBegun) {
  for (const char* wrong : {"\\0\\n", "a,b\\n"}) {
    const Finished run = ByShell(
        std::string("{ echo 1; echo 2; until [ -e ended-2 ]; do sleep 0.01; done; rm ended-2; ") +
            "printf '" + wrong + "'; } | \"$@\"",
        {"-j1", "--csv", "--shell", "echo {}; : > ended-{}"});
    EXPECT_EQ(run.exit_code, 2);
    EXPECT_EQ(run.out, "1\n2\n");
    EXPECT_THAT(run.err, AllOf(HasSubstr("stopped: 2 tasks done, 0 left to run"),
                               HasSubstr("line 3 of stdin")));
  }
}

TEST_F(BadInput, IsNoneWhereItCannotBeRead) {
  const Finished run = ByShell("\"$@\" < /", {"echo"});
  EXPECT_EQ(run.exit_code, 5);
  EXPECT_THAT(run.err, HasSubstr("directory"));
}

TEST_F(BadInput, TakesNoTaskWithItThatWasReadBefore) {
  const std::string nul("4\0\n", 3);
  const std::vector<std::pair<Words, std::string>> all = {
      {{"--csv", "echo"}, "4,5\n"}, {{"--jsonl", "echo"}, "{\n"}, {{"echo"}, nul}};
  for (const auto& [words, wrong] : all) {
    Words typed = {"-k", "-j2"};
    typed.insert(typed.end(), words.begin(), words.end());
    const Finished run = Of(typed, "1\n2\n3\n" + wrong);
    EXPECT_EQ(run.exit_code, 2) << words[0];
    EXPECT_EQ(run.out, "1\n2\n3\n") << words[0];
    EXPECT_THAT(run.err, HasSubstr("line 4 of stdin")) << words[0];
  }
}

TEST_F(BadInput, OfUnknownColumnsBeginsNothing) {
  const Finished run =
      Of({"--csv", "--header", "touch", folder_ + "/ran", "{nam}"}, "name,size\na,1\n");
  EXPECT_EQ(run.exit_code, 2);
  EXPECT_THAT(run.err, HasSubstr("COMMAND contains {nam}, but the columns are: name, size"));
  EXPECT_FALSE(Exists("ran"));
}

TEST_F(BadInput, IsAStdoutThatIsClosedUnlessNothingGoesThere) {
  const Finished closed = ByShell("exec \"$@\" >&-", {"touch", "ran", ":::", "a"});
  EXPECT_EQ(closed.exit_code, 2);
  EXPECT_THAT(closed.err, HasSubstr("stdout is closed"));
  EXPECT_FALSE(Exists("ran"));
  const Finished files = ByShell("exec \"$@\" >&-", {"--results", "out", "echo", ":::", "a"});
  EXPECT_EQ(files.exit_code, 0) << files.err;
  EXPECT_EQ(TextOf("out/000/000001.out"), "a\n");
}

TEST_F(BadInput, OfAFullDiskUnderTheOutputIsSaid) {
  for (const Words& how :
       std::vector<Words>{{"-k"}, {"--tag"}, {"--output", "jsonl"}, {"--line-buffer"}}) {
    Words words = how;
    words.insert(words.end(), {"echo", ":::", "a", "b"});
    const Finished run = ByShell("exec \"$@\" > /dev/full", words);
    EXPECT_EQ(run.exit_code, 5) << how[0];
    EXPECT_THAT(run.err, HasSubstr("cannot write the output: no space left on device"));
  }
  EXPECT_EQ(ByShell("exec \"$@\" 2> /dev/full", {"--shell", "echo {} >&2", ":::", "a"}).exit_code,
            5);
}

TEST_F(BadInput, OfFilesThatCannotBeWrittenIsSaidBeforeTheFirstTask) {
  std::ofstream(folder_ + "/file") << "kept";
  for (const std::string option : {"--results", "--joblog", "--report-file"}) {
    const Finished run = ByShell("exec \"$@\"", {option, "file/below", "touch", "ran", ":::", "a"});
    EXPECT_EQ(run.exit_code, 5) << option;
    EXPECT_THAT(run.err, HasSubstr("could not write file/below: not a directory"));
  }
  const Finished taken = ByShell("exec \"$@\"", {"--results", "file", "touch", "ran", ":::", "a"});
  EXPECT_EQ(taken.exit_code, 2);
  EXPECT_THAT(taken.err, HasSubstr("--results file: it exists, but is not a directory"));
  EXPECT_EQ(TextOf("file"), "kept");
  EXPECT_FALSE(Exists("ran"));
}

TEST_F(BadInput, IsNoReasonToReplaceWhatTheReportGoesTo) {
  std::filesystem::create_symlink(folder_ + "/report", folder_ + "/link");
  EXPECT_EQ(Of({"--report-file", folder_ + "/link", "true", ":::", "a"}).exit_code, 0);
  EXPECT_TRUE(std::filesystem::is_symlink(folder_ + "/link"));
  EXPECT_THAT(TextOf("report"), HasSubstr("fanmill.report"));
}

// Disks of a mount namespace of their own, which go with its last process.
class SmallDisk : public BadInput {
 protected:
  void SetUp() override {
    if (OnDisk("rw", "true", {}).exit_code != 0) GTEST_SKIP() << "no disk may be mounted here";
  }
  // The script with a disk of 64 KiB at disk/, of which nothing is left afterwards.
  Finished OnDisk(const std::string& mode, const std::string& script, const Words& words) {
    const std::string unshare = geteuid() == 0 ? "unshare -m" : "unshare -rm";
    return ByShell("mkdir -p disk; exec " + unshare + " sh -c 'mount -t tmpfs -o size=64k," + mode +
                       " tmpfs disk || exit 125; " + script + "' sh \"$@\"",
                   words);
  }
};

TEST_F(SmallDisk, WhenFullEndsTheRunAndIsNamed) {
  const Finished results = OnDisk(
      "rw", "\"$@\"; code=$?; wc -c < disk/r/000/000001.out; exit $code",
      {"-j1", "--results", "disk/r", "--shell", "head -c 40000 /dev/zero #", ":::", "1", "2", "3"});
  EXPECT_EQ(results.exit_code, 5);
  EXPECT_EQ(results.out, "40000\n") << "what was written before is there";
  EXPECT_THAT(results.err, HasSubstr("could not write disk/r/000/000002.out: no space left on "
                                     "device; free some space there"));
  const std::vector<std::pair<std::string, std::string>> files = {{"--joblog", "61440"},
                                                                  {"--report-file", "65536"}};
  for (const auto& [option, taken] : files) {
    const Finished run = OnDisk("rw", "head -c " + taken + " /dev/zero > disk/fill; exec \"$@\"",
                                {option, "disk/file", "echo", ":::", std::string(20'000, 'x')});
    EXPECT_EQ(run.exit_code, 5) << option;
    EXPECT_THAT(run.err, HasSubstr("could not write disk/file: no space left on device")) << option;
  }
}

TEST_F(SmallDisk, ThatCannotHoldAnOutputFailsTheTaskAndTheRun) {  // R147
  // The program gets a second name, because the disk hides a build in /var/tmp.
  const std::string waits_there =
      ": > fanmill; mount --bind \"$1\" fanmill; shift; mount --bind disk /var/tmp; "
      "export FANMILL_STATE=file; : > file; exec ./fanmill \"$@\"";
  const Finished run =
      OnDisk("rw", waits_there, {"-k", "--shell", "head -c {} /dev/zero", ":::", "1000000", "10"});
  EXPECT_EQ(run.exit_code, 5);
  EXPECT_THAT(run.err, AllOf(HasSubstr("task 1:"), HasSubstr("of its output were dropped"),
                             HasSubstr("the output of 1 task is incomplete: it exceeded 1 GiB, or "
                                       "the disk is full. Use -u, free some space in /var/tmp"),
                             HasSubstr("1 of 2 tasks failed")));
  const Finished room = OnDisk("rw", waits_there, {"--shell", "head -c {} /dev/zero", ":::", "10"});
  EXPECT_EQ(room.exit_code, 0);
  const Finished named =
      OnDisk("rw", "exec \"$@\"", {"--state", "disk", "touch", "ran", ":::", "a"});
  EXPECT_EQ(named.exit_code, 5);
  EXPECT_THAT(named.err,
              AllOf(HasSubstr("only 0 MiB free in "), HasSubstr("disk/run (a run needs 256 MiB)")));
  EXPECT_FALSE(Exists("ran"));
}

// As the line of progress says.
const std::string kUntilFull =
    "until grep -q 'no space left for unprinted output' said; do sleep 0.1; done; ";

// What waits for its turn is there twice: of all these outputs there would be no room for one.
TEST_F(SmallDisk, PausesTasksWhileOutputsWaitForTheirTurn) {
  const Finished run =
      OnDisk("rw,size=320m",
             "mkdir begun; { FANMILL_STATE=$PWD/disk \"$@\" 2> said; echo $? > code; } | wc -c",
             {"-k", "-j2", "--progress", "--array", "1-400", "--shell",
              "touch begun/{}; [ {} = 1 ] || exec head -c 1000000 /dev/zero; " + kUntilFull +
                  "ls begun | wc -l > most"});
  EXPECT_EQ(run.out, "399000000\n") << TextOf("said");
  EXPECT_EQ(TextOf("code"), "0\n");
  EXPECT_LT(std::stoi(TextOf("most")), 400);
}

// On their way they are there twice, and more than a few would fill it for good.
TEST_F(SmallDisk, TakesLargeOutputsOneAfterTheOther) {
  const std::string task = "sleep 0.1; head -c 60000000 /dev/zero #";
  const Finished run = OnDisk("rw,size=300m", "FANMILL_STATE=$PWD/disk \"$@\" | wc -c",
                              {"-j2", "--array", "1-9", "--shell", task});
  EXPECT_EQ(run.out, "540000000\n") << run.err;
}

TEST_F(SmallDisk, IsNamedWhereItCannotHoldWhatIsUnderWay) {
  const Finished run = OnDisk("rw,size=300m", "FANMILL_STATE=$PWD/disk exec \"$@\" > /dev/null",
                              {"-j2", "--shell", "head -c 125000000 /dev/zero #", ":::", "1", "2"});
  EXPECT_EQ(run.exit_code, 5);
  // The tasks fill the disk before the ledger takes their outputs, or while it writes them.
  EXPECT_THAT(
      run.err,
      AllOf(testing::AnyOf(HasSubstr("the disk is full, and part of the output is not stored yet"),
                           HasSubstr("no space left on device; free some space")),
            HasSubstr("to resume: ")));
}

TEST_F(SmallDisk, MakesRoomByGoingOnWhenTheTaskForWhichAllWaitHasToRunAgain) {
  const Finished run =
      OnDisk("rw,size=320m",
             "export FANMILL_STATE=$PWD/disk; \"$@\" > /dev/null 2> said; echo $? > code; "
             "$1 continue | wc -c",
             {"-k", "-j2", "--progress", "--retries", "1", "--array", "1-400", "--shell",
              "[ {} = 1 ] || exec head -c 1000000 /dev/zero; [ -e failed ] || { " + kUntilFull +
                  "mkdir failed; exit 1; }"});
  EXPECT_EQ(TextOf("code"), "5\n");
  EXPECT_THAT(TextOf("said"),
              HasSubstr("no space left to run task 1: the outputs that wait for it"));
  EXPECT_EQ(run.out, "399000000\n") << run.err;
}

TEST_F(SmallDisk, ThatIsReadOnlyIsRefusedBeforeTheFirstTask) {
  for (const std::string option : {"--results", "--joblog", "--report-file"}) {
    const Finished run =
        OnDisk("ro", "exec \"$@\"", {option, "disk/x", "touch", "ran", ":::", "a"});
    EXPECT_EQ(run.exit_code, 5) << option;
    EXPECT_THAT(run.err, HasSubstr("could not write disk/x: read-only file system; choose a "
                                   "writable location"));
  }
  const Finished there =
      OnDisk("ro", "exec \"$@\"", {"--results", "disk", "touch", "ran", ":::", "a"});
  EXPECT_EQ(there.exit_code, 5);
  EXPECT_THAT(there.err, HasSubstr("could not write disk/index.jsonl: read-only file system"));
  EXPECT_FALSE(Exists("ran"));
}

}  // namespace
}  // namespace fanmill
