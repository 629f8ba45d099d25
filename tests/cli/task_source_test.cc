// From what a person types to the commands of the tasks.
#include "batch/input/task_source.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "lib/core/limits.h"
#include "tests/cli/made_commands.h"

namespace fanmill::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using namespace std::string_literals;  // with NUL bytes

TEST(TaskSource, MakesATaskOfEachLine) {
  const Made made = MakeOf("a b\n\nc.d\r\nit's\n\xff\n-x", {"echo"});
  EXPECT_THAT(made.commands, ElementsAre("echo 'a b'", "echo ''", "echo c.d", R"(echo 'it'\''s')",
                                         "echo '\xff'", "echo -x"));
  EXPECT_FALSE(made.spec.packed());
  EXPECT_THAT(MakeOf("d/a.b\n", {"mv", "{}", "{//}/{/.}-{#}"}).commands,
              ElementsAre("mv d/a.b d/a-1"));
  EXPECT_THAT(MakeOf("", {"echo"}).commands, IsEmpty());
}

TEST(TaskSource, TakesValuesThatEndInNul) {
  EXPECT_THAT(MakeOf("a\nb\0\0c\r\0"s, {"-0", "echo"}).commands,
              ElementsAre("echo 'a\nb'", "echo ''", "echo 'c\r'"));
  EXPECT_THAT(MakeOf("a\0b", {"-0I%", "echo", "{}%"}).commands, ElementsAre("echo '{}a'"));
}

TEST(TaskSource, RefusesALineWithANulByte) {
  EXPECT_THAT(MakeOf("ok\nb\0d\n"s, {"echo"}).error,
              AllOf(HasSubstr("line 2 of FILE contains a NUL byte (byte 2)"), HasSubstr("add -0")));
}

TEST(TaskSource, KeepsARangeARange) {
  const Made made = Make({"--array", "3-9:3", "echo"});
  EXPECT_THAT(made.commands, ElementsAre("echo 3", "echo 6", "echo 9"));
  ASSERT_TRUE(made.range.has_value());
  EXPECT_EQ(made.range->count, 3u);
  EXPECT_FALSE(Make({"--array", "1-4", "-n", "2", "echo"}).range.has_value());
  EXPECT_TRUE(Make({"--array", "1-4", "--handler", "sleep"}).range.has_value());
}

TEST(TaskSource, TakesValuesFromTheCommandLine) {
  EXPECT_THAT(Make({"echo", "x", ":::", "a b", "", "c"}).commands,
              ElementsAre("echo x 'a b'", "echo x ''", "echo x c"));
  EXPECT_FALSE(Make({"echo", ":::", "a"}).spec.packed());
  EXPECT_THAT(Make({"echo", ":::"}).commands, IsEmpty());
  EXPECT_THAT(Make({"--", "-x", ":::", "a", "--", "-b"}).commands,
              ElementsAre("-x a", "-x --", "-x -b"));
}

TEST(TaskSource, MakesEveryCombinationTheLastVaryingFastest) {
  EXPECT_THAT(Make({"echo", "{2}-{1}", ":::", "a", "b", ":::", "1", "2", "3"}).commands,
              ElementsAre("echo 1-a", "echo 2-a", "echo 3-a", "echo 1-b", "echo 2-b", "echo 3-b"));
  EXPECT_THAT(Make({"echo", "x{}", "{}", ":::", "a b", ":::", "1"}).commands,
              ElementsAre("echo 'xa b 1' 'a b' 1"));
  EXPECT_THAT(Make({"echo", ":::", "a", ":::", "b"}).commands, ElementsAre("echo a b"));
  EXPECT_THAT(Make({"echo", ":::", "a", ":::", ":::", "b"}).commands, IsEmpty());
}

TEST(TaskSource, LinksListsToTheOneBeforeUntilTheShortestEnds) {
  EXPECT_THAT(Make({"echo", ":::", "a", "b", ":::+", "1", "2", ":::", "x", "y"}).commands,
              ElementsAre("echo a 1 x", "echo a 1 y", "echo b 2 x", "echo b 2 y"));
  const Words unequal = {"echo", ":::", "a", "b", ":::+", "1"};
  EXPECT_THAT(Make(unequal).error, HasSubstr("cannot pair lists of 2 and 1 values"));
  EXPECT_THAT(Make(unequal, InputRules::kFourth).commands, ElementsAre("echo a 1"));
  EXPECT_THAT(Make({"echo", ":::+", "a"}).error, HasSubstr("there is no list before it"));
  EXPECT_THAT(Make({"echo", "::::", "file"}).error, HasSubstr("-a FILE"));
}

TEST(TaskSource, GivesATaskSeveralValues) {
  EXPECT_THAT(MakeOf("a\nb\nc\nd\ne\n", {"-n", "2", "echo", "{2}", "{1}", "{}."}).commands,
              ElementsAre("echo b a 'a b.'", "echo d c 'c d.'", "echo '' e e."));
  EXPECT_THAT(MakeOf("a\nb\nc\n", {"-n2", "echo"}).commands, ElementsAre("echo a b", "echo c"));
  EXPECT_THAT(MakeOf("a\0b\0"s, {"-0n2", "echo"}).commands, ElementsAre("echo a b"));
  EXPECT_THAT(Make({"--array", "1-3", "-n", "2", "echo"}).commands,
              ElementsAre("echo 1 2", "echo 3"));
  EXPECT_THAT(Make({"-n", "2", "echo", ":::", "a", "b", "c"}).commands,
              ElementsAre("echo a b", "echo c"));
  EXPECT_FALSE(MakeOf("a\n", {"-n1", "echo"}).spec.packed());
}

TEST(TaskSource, BoundsTheValuesOfATask) {
  const std::string half(kTaskPayloadBytesMax / 2, 'x');
  EXPECT_EQ(MakeOf(half + "\n" + half + "\n", {"-n2", "echo", "{2}"}).commands.size(), 1u);
  EXPECT_GT(MakeOf(half + "\n" + half + "\ny\n", {"-n3", "echo"}).commands.size(), 1u);
  EXPECT_THAT(MakeOf(half + "\n" + half + "\ny\n", {"-n3", "echo", "{2}"}).error,
              HasSubstr("line 3 of FILE: with this value, the values of the task exceed 1048576"));
  EXPECT_THAT(MakeOf("", {"-n65537", "echo"}).error, HasSubstr("65537"));
  EXPECT_EQ(MakeOf("", {"-n65536", "echo"}).error, "");
}

TEST(TaskSource, CutsRowsIntoColumns) {
  EXPECT_THAT(MakeOf("a,b c\n\n\"d,\"\"e\",\r\n", {"--csv", "echo", "{2}", "{1}"}).commands,
              ElementsAre("echo 'b c' a", "echo '' 'd,\"e'"));
  EXPECT_THAT(MakeOf("\xef\xbb\xbf\"a\nb\r\n\n\",c\nd,e", {"--csv", "echo"}).commands,
              ElementsAre("echo 'a\nb\r\n\n' c", "echo d e"));
  EXPECT_THAT(MakeOf("a\tb\"\n\tc\n", {"-C", "\\t", "echo"}).commands,
              ElementsAre("echo a 'b\"'", "echo '' c"));
  EXPECT_THAT(MakeOf("a::b::\n", {"--colsep", "::", "echo"}).commands, ElementsAre("echo a b ''"));
  EXPECT_THAT(MakeOf("\"a;\";b\n", {"--csv", "--colsep", ";", "echo"}).commands,
              ElementsAre("echo 'a;' b"));
  EXPECT_THAT(MakeOf("a\"b,c\n", {"--csv", "echo"}).commands, ElementsAre("echo 'a\"b' c"));
}

TEST(TaskSource, RefusesRowsThatAreNone) {
  const Made ragged = MakeOf("a,b\n\nc,d\ne\n", {"--csv", "echo"});
  EXPECT_THAT(ragged.commands, ElementsAre("echo a b", "echo c d"));
  EXPECT_EQ(ragged.error, "line 4 of FILE: the row has 1 column, but the first row (line 1) has 2");
  EXPECT_THAT(MakeOf("a,\"b\nc\n", {"--csv", "echo"}).error,
              HasSubstr("line 1 of FILE: the row has an opening quote without a closing quote"));
  EXPECT_THAT(MakeOf("\"a\"b\n", {"--csv", "echo"}).error,
              HasSubstr("line 1 of FILE: column 1: text after the closing quote"));
  const std::string line(kTaskPayloadBytesMax - 1, 'x');
  EXPECT_EQ(MakeOf(line + "\n", {"--csv", "echo"}).error, "");
  EXPECT_THAT(MakeOf("\"" + line + "\ny\n", {"--csv", "echo"}).error,
              HasSubstr("line 1 of FILE: the row has more than 1048576 bytes; is a closing quote"));
  EXPECT_THAT(MakeOf("a,b\n", {"--csv", "echo", "{3}"}).error,
              HasSubstr("line 1 of FILE: COMMAND contains {3}, but this task has 2 values"));
  EXPECT_THAT(MakeOf("a,b\n", {"--csv", "--colsep", ";;", "echo"}).error,
              HasSubstr("must be one ASCII character"));
}

TEST(TaskSource, TakesNamesFromTheFirstLine) {
  const Made made = MakeOf("name,full path\nn,d/f.x\n",
                           {"--csv", "--header", "echo", "{name}", "{full path/.}", "{2}", "{}."});
  EXPECT_THAT(made.commands, ElementsAre("echo n f d/f.x 'n d/f.x.'"));
  EXPECT_THAT(made.spec.names(), ElementsAre("name", "full path"));
  EXPECT_THAT(MakeOf("host\na\nb\n", {"--header", "ping", "{host}"}).commands,
              ElementsAre("ping a", "ping b"));
  EXPECT_THAT(Make({"--header", "echo", "{b}{a}", ":::", "a", "1", "2", ":::", "b", "x"}).commands,
              ElementsAre("echo x1", "echo x2"));
  EXPECT_THAT(MakeOf("name\n", {"--header", "echo"}).commands, IsEmpty());
}

TEST(TaskSource, RefusesANumberBesideTheOneValueThereIs) {
  EXPECT_THAT(MakeOf("f\n", {"echo", "{1}", "{2}"}).error,
              HasSubstr("COMMAND contains {2}, but each task has 1 value"));
  EXPECT_THAT(MakeOf("f\n", {"grep", "a{3}", "{}"}).commands, ElementsAre("grep 'a{3}' f"));
}

TEST(TaskSource, TakesNoPatternBetweenColumns) {
  EXPECT_THAT(MakeOf("a  b\n", {"--colsep", "\\s+", "echo"}).error, HasSubstr("not a pattern"));
  EXPECT_THAT(MakeOf("a\tb\n", {"--colsep", "\\t", "echo", "{2}"}).commands, ElementsAre("echo b"));
}

TEST(TaskSource, LeavesNamesAloneWhereThereAreNone) {
  EXPECT_THAT(MakeOf("f\n", {"awk", "{print}"}).commands, ElementsAre("awk '{print}' f"));
}

TEST(TaskSource, RefusesANameThatIsNoneAndNamesThoseThereAre) {
  EXPECT_EQ(MakeOf("name,size\na,1\n", {"--csv", "--header", "echo", "{nam}"}).error,
            "COMMAND contains {nam}, but the columns are: name, size");
  EXPECT_EQ(MakeOf("name,size\na,1\n", {"--csv", "--header", "echo", "{3}"}).error,
            "COMMAND contains {3}, but each task has 2 values");
  EXPECT_THAT(MakeOf("a,a\n1,2\n", {"--csv", "--header", "echo", "{a}"}).error,
              HasSubstr("2 columns have that name"));
  EXPECT_THAT(MakeOf("a,a\n1,2\n", {"--csv", "--header", "echo", "{2}"}).commands,
              ElementsAre("echo 2"));
  EXPECT_THAT(MakeOf("", {"--header", "echo"}).error,
              "--header: FILE has no lines, so there are no names");
  EXPECT_THAT(MakeOf("gr\xf6\xdf"
                     "e\n",
                     {"--header", "echo"})
                  .error,
              HasSubstr("is not UTF-8"));
  EXPECT_THAT(MakeOf(std::string(256, 'x') + "\n", {"--header", "echo"}).error,
              HasSubstr("has 256 bytes; the maximum is 255"));
  EXPECT_THAT(MakeOf("x" + std::string(4096, ',') + "\n", {"--csv", "--header", "echo"}).error,
              HasSubstr("there are 4097 names; the maximum is 4096"));
  EXPECT_THAT(MakeOf("x\n", {"--header", ":", "echo"}).error, HasSubstr("remove the ':'"));
}

TEST(TaskSource, TakesKeysOfJsonObjects) {
  const Made made = MakeOf(
      R"({"url": "a\"b \u00fc", "n": 12345678901234567890123, "x": {"y" : [1, "}"]}, "url2": 1})"
      "\n\n"
      R"( {"x":null,"n":1.50,"url":"","n":true} )"
      "\r\n",
      {"--jsonl", "get", "{url}", "{n}", "{x}"});
  EXPECT_EQ(made.error, "");
  EXPECT_THAT(made.commands,
              ElementsAre("get 'a\"b \xc3\xbc' 12345678901234567890123 '{\"y\" : [1, \"}\"]}'",
                          "get '' true null"));
  EXPECT_THAT(made.spec.names(), ElementsAre("url", "n", "x"));
}

TEST(TaskSource, TakesOtherJsonByPosition) {
  EXPECT_THAT(MakeOf("[\"a b\", 2.0, [ ]]\n", {"--jsonl", "echo", "{2}", "{}"}).commands,
              ElementsAre("echo 2.0 'a b' 2.0 '[ ]'"));
  EXPECT_THAT(MakeOf("\"a b\"\n{\"k\": 1}\n7\n[]\n", {"--jsonl", "echo"}).commands,
              ElementsAre("echo 'a b'", "echo '{\"k\": 1}'", "echo 7", "echo"));
}

TEST(TaskSource, RefusesJsonThatIsNotWhatCommandTakes) {
  EXPECT_THAT(MakeOf("{\"a\":1}\n{\"b\":1, \"c\":2}\n", {"--jsonl", "echo", "{a}"}).error,
              HasSubstr("line 2 of FILE: the object has no key \"a\"; its keys are \"b\", \"c\""));
  EXPECT_THAT(MakeOf("[1]\n", {"--jsonl", "echo", "{a}"}).error,
              AllOf(HasSubstr("line 1 of FILE: not a JSON object, so there is no {a}"),
                    HasSubstr("jq -c '.[]' FILE")));
  for (const char* line :
       {"{", "x", "{\"a\":1} {\"a\":2}", "{'a':1}", "[1,]", "\"\\ud800\"", "\"\xff\""}) {
    EXPECT_THAT(MakeOf(line, {"--jsonl", "echo"}).error,
                HasSubstr("line 1 of FILE: not valid JSON"))
        << line;
  }
  EXPECT_THAT(MakeOf("\"\\u0000\"\n", {"--jsonl", "echo"}).error, HasSubstr("contains a NUL"));
  EXPECT_THAT(MakeOf("[1]\n", {"--jsonl", "echo", "{2}"}).error,
              HasSubstr("COMMAND contains {2}, but this task has 1 value"));
  EXPECT_THAT(MakeOf("{}\n", {"--jsonl", "echo", "{a}", "{}"}).error,
              HasSubstr("also a placeholder without a name"));
}

TEST(TaskSource, TakesEachValueAsACommandWhereThereIsNone) {
  const Made made = MakeOf("echo a | wc\n# nothing\n\n", {});
  EXPECT_THAT(made.spec.argv(), ElementsAre("/bin/sh", "-c", "{}"));
  EXPECT_THAT(made.commands,
              ElementsAre("/bin/sh -c 'echo a | wc'", "/bin/sh -c '# nothing'", "/bin/sh -c ''"));
  EXPECT_THAT(Make({":::", "echo 1", "ls"}).commands,
              ElementsAre("/bin/sh -c 'echo 1'", "/bin/sh -c ls"));
  EXPECT_THAT(MakeOf("a\n", {"-n2"}).error,
              HasSubstr("COMMAND is missing. Without it, each value runs as a command"));
  EXPECT_THAT(Make({"--array", "1-3"}).error, HasSubstr("COMMAND is missing"));
  EXPECT_THAT(Make({"--", ":::", "a"}).error, HasSubstr("starts with an empty word"));
}

TEST(TaskSource, ReplacesWhatItIsTold) {
  EXPECT_THAT(MakeOf("a.b\n", {"-I", "{}", "date"}).commands, ElementsAre("date"));
  EXPECT_THAT(MakeOf("a.b\n", {"-I%", "sh", "-c", "echo % {}"}).commands,
              ElementsAre("sh -c 'echo a.b {}'"));
  EXPECT_THAT(MakeOf("a\n", {"-I", "\xff", "x"}).error, HasSubstr("the text must be UTF-8"));
  EXPECT_THAT(MakeOf("a\n", {"-I", std::string(256, 'x'), "x"}).error, HasSubstr("at most 255"));
  EXPECT_EQ(MakeOf("a\n", {"-I", std::string(255, 'x'), "x"}).error, "");
}

TEST(TaskSource, TakesTheCostOfATaskFromItsValues) {
  EXPECT_THAT(MakeOf("1.5\n20ms\n", {"--expect", "{}", "sleep"}).costs,
              ElementsAre(Millis(1500), Millis(20)));
  EXPECT_THAT(MakeOf("a,2m\n", {"--csv", "--expect", "{2}", "echo", "{1}"}).costs,
              ElementsAre(Seconds(120)));
  EXPECT_THAT(
      MakeOf("n,cost\na,3\n", {"--csv", "--header", "--expect", "{cost}", "echo", "{n}"}).costs,
      ElementsAre(Seconds(3)));
  const Made json = MakeOf("{\"n\":\"a\",\"s\":0.5}\n", {"--jsonl", "--expect", "{s}", "echo"});
  EXPECT_THAT(json.costs, ElementsAre(Millis(500)));
  EXPECT_THAT(json.commands, ElementsAre(R"(echo '{"n":"a","s":0.5}')"));
  EXPECT_THAT(
      MakeOf("{\"n\":\"a\",\"s\":2}\n", {"--jsonl", "--expect", "{s}", "echo", "{n}"}).commands,
      ElementsAre("echo a"));
  const Made array = Make({"--array", "1-2", "--expect", "{}", "sleep"});
  EXPECT_THAT(array.costs, ElementsAre(Seconds(1), Seconds(2)));
  EXPECT_FALSE(array.range.has_value());
  EXPECT_EQ(Micros(MakeOf("x\n", {"--expect", "50ms", "echo"}).spec.expected_us()), Millis(50));
}

TEST(TaskSource, RefusesACostThatIsNone) {
  EXPECT_EQ(MakeOf("1\nlong\n", {"--expect", "{}", "echo"}).error,
            "line 2 of FILE: --expect: invalid duration 'long' (expected 50ms, 2m or a number of "
            "seconds)");
  EXPECT_THAT(MakeOf("n\na\n", {"--header", "--expect", "{cost}", "echo"}).error,
              HasSubstr("--expect contains {cost}, but the columns are: n"));
  EXPECT_THAT(MakeOf("1\n", {"--expect", "{cost}", "echo"}).error,
              HasSubstr("to give values names, use --header"));
  EXPECT_THAT(MakeOf("1,2\n", {"--csv", "--expect", "{}", "echo"}).error,
              HasSubstr("choose one of them"));
  EXPECT_THAT(MakeOf("1,2\n", {"--csv", "--expect", "{3}", "echo"}).error,
              HasSubstr("line 1 of FILE: --expect {3}: this task has no such value"));
}

TEST(TaskSource, RefusesOptionsThatContradictEachOther) {
  const struct {
    Words words;
    const char* said;
  } all[] = {
      {{"-a", "x", "--array", "1-2", "echo"}, "cannot be combined with"},
      {{"--array", "1-2", "--csv", "echo"}, "cannot be combined with"},
      {{"--jsonl", "--csv", "echo"}, "cannot be combined with"},
      {{"--jsonl", "-0", "echo"}, "cannot be combined with"},
      {{"--csv", "-0", "echo"}, "cannot be combined with"},
      {{"--csv", "-n2", "echo"}, "cannot be combined with"},
      {{"--header", "--jsonl", "echo"}, "cannot be combined with"},
      {{"--array", "1-2", "echo", ":::", "a"},
       "use either ::: or --array for the values, not both"},
      {{"-a", "x", "echo", ":::", "a"}, "use either ::: or -a FILE for the values, not both"},
      {{"--csv", "echo", ":::", "a"}, "not to :::"},
      {{"-n2", "echo", ":::", "a", ":::", "b"}, "-n works with only one :::"},
      {{"--handler", "sleep", "-n2", ":::", "1"}, "--handler sleep takes one value"},
      {{"--handler", "noop", "--dry-run", ":::", "1"}, "--handler noop runs none"},
      {{"--header", "echo", ":::"}, "the name after a ::: is missing"},
      {{"--timeout", "100%", "echo", ":::"}, "must be above 100%"},
      {{"--timeout", "x%", "echo", ":::"}, "must be above 100%"},
      {{"--timeout", "1000001%", "echo", ":::"}, "at most 1000000%"},
      {{"--handler", "sleep", "--timeout", "200%", ":::"}, "takes a duration"}};
  for (const auto& each : all) {
    EXPECT_THAT(Make(each.words).error, HasSubstr(each.said))
        << ::testing::PrintToString(each.words);
  }
  EXPECT_EQ(Make({"--timeout", "1000000%", "echo", ":::"}).spec.timeout_percent(), 1000000u);
}

TEST(TaskSource, MakesMicrosecondsOfWhatToSleep) {
  EXPECT_THAT(MakeOf("50ms\n1500\n", {"--handler", "sleep"}).payloads,
              ElementsAre("50000", "1500"));
  EXPECT_THAT(MakeOf("5ms\nsoon\n", {"--handler", "sleep"}).error,
              HasSubstr("line 2 of FILE: invalid time to sleep 'soon'"));
  EXPECT_EQ(MakeOf("x\n", {"--handler", "noop", "--"}).error, "");
}

}  // namespace
}  // namespace fanmill::cli
