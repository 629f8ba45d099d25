// The names in COMMAND find the header of a table: each file gives the right commands and one
// notice, or an error that names its two readings.
#include "batch/input/table_header.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "absl/strings/str_replace.h"
#include "batch/input/first_rows.h"
#include "tests/cli/made_commands.h"

namespace fanmill::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

struct MadeOfTable : Made {
  std::string notice;  // without its beginning
};

MadeOfTable ReadCsv(const std::string& text, Words words = {"echo", "{name}", "{city}"},
                    InputRules rules = kNewestRules) {
  words.insert(words.begin(), {"--csv", "--header"});
  ::testing::internal::CaptureStderr();
  MadeOfTable made{MakeOf(text, words, rules), ::testing::internal::GetCapturedStderr()};
  if (made.notice.empty()) return made;
  EXPECT_EQ(made.notice.find('\n'), made.notice.size() - 1) << "one line: " << made.notice;
  made.notice.pop_back();
  made.notice.erase(0, made.notice.find("values: ") + sizeof("values:"));
  return made;
}

std::string RefusalOf(const std::string& text, const Words& words = {"echo", "{name}"}) {
  const MadeOfTable made = ReadCsv(text, words);
  EXPECT_THAT(made.commands, IsEmpty()) << text;
  return made.error;
}

TEST(TableHeader, IsFoundWithAnySeparatorPaddingAndTextAboveIt) {
  for (const std::string above :
       {"", "\n", "~~\n", "Cities\n", "Cities~~\n~~\n", "Sales, by city; 2024 | draft\n",
        "# made by\n# \"x\n", "\"Big\" cities\n", "\"Two\nlines\"~~\n", "By:~Anna\nDay~1\n\n",
        "# columns: id, name, city\n", "#\n# id~name~city\n", "Place~~Size\n", "name\n", "```\n"}) {
    for (const std::string separator : {",", ";", "\t", "|", ", ", ";   ", " | ", "\t "}) {
      for (const std::string end : {"\n", "\r\n", "\r"}) {
        const std::string text =
            absl::StrReplaceAll(above + "id~name~city\n1~Al Bo~\"a,b;|\"\n\n2~3.5~\" x \"\n",
                                {{"~", separator}, {"\n", end}});
        const MadeOfTable made = ReadCsv(text);
        EXPECT_THAT(made.commands, ElementsAre("echo 'Al Bo' 'a,b;|'", "echo 3.5 ' x '"))
            << text << made.error;
        EXPECT_EQ(made.notice.empty(), above.empty() && separator == ",") << text;
      }
    }
  }
}

TEST(TableHeader, GetsOneNoticeForAllFindings) {
  const MadeOfTable made = ReadCsv("\xef\xbb\xbfReport\n\nName; city\na; 1,5\nb\n");
  EXPECT_THAT(made.commands, ElementsAre("echo a 1,5"));
  EXPECT_EQ(made.notice,
            "the separator is ';', the header is line 3, blanks after separators are removed, "
            "{name} is the column 'Name'");
  EXPECT_EQ(made.error, "line 5 of FILE: the row has 1 column, but the first row (line 3) has 2");
  EXPECT_EQ(ReadCsv("sep=;\nname;city\na;b\n").notice, "");
  EXPECT_EQ(ReadCsv("sep=;\nReport\nname;city\na;b\n").notice, "the header is line 3");
}

TEST(TableHeader, IsFoundByEveryKindOfName) {
  const std::string text = "Report\nFile name;Price/USD;No.;Time\na/b.c;1;2;3\n";
  EXPECT_THAT(ReadCsv(text, {"rm", "{file name/.}"}).commands, ElementsAre("rm b"));
  EXPECT_THAT(ReadCsv(text, {"rm", "{price/usd}"}).commands, ElementsAre("rm 1"));
  EXPECT_THAT(ReadCsv(text, {"--shell", "rm {no.} ${TIME} {1}"}).commands,
              ElementsAre("sh -c 'rm 2 ${TIME} a/b.c'"));
  EXPECT_THAT(ReadCsv(text, {"--expect", "{time}", "rm"}).costs, ElementsAre(Seconds(3)));
  EXPECT_THAT(
      ReadCsv("GRÖSSE,Город,ŁÓDŹ,ΟΔΌΣ\n1,2,3,4\n", {"rm", "{größe}{город}{łódź}{οδός}"}).commands,
      ElementsAre("rm 1234"));
  EXPECT_THAT(ReadCsv("Name,name\na,b\n", {"rm", "{name}"}).commands, ElementsAre("rm b"));
  EXPECT_THAT(ReadCsv("n,Exit\na,b\n", {"awk", "{ exit }"}).error, HasSubstr("{ exit }"));
}

TEST(TableHeader, MayStandBelowATitleThatHasTheNames) {
  for (const char* text : {"Name\nid,name\n1,a\n", "Name,,\n,,\nid,name,x\n1,a,2\n",
                           "Report | name\nid,name\n1,a\n", "Name,Survey\n\nid,name,x\n1,a,2\n",
                           "My names\nname\na\n", "Report, 2024\nid,name\n1,a\n"}) {
    const MadeOfTable made = ReadCsv(text, {"rm", "{name}"});
    EXPECT_THAT(made.commands, ElementsAre("rm a")) << text << made.error;
  }
}

TEST(TableHeader, MayHaveItsNameAsAValue) {
  for (const char* text : {"name\nname\n", "id,name\n1,name\n", ",name\n0,name\n",
                           "#,name\n1,name\n", "id;name;\n1;name;\n"}) {
    EXPECT_THAT(ReadCsv(text, {"rm", "{name}"}).commands, ElementsAre("rm name")) << text;
  }
}

TEST(TableHeader, DecidesWhetherBlanksArePadding) {
  EXPECT_THAT(ReadCsv("name,city\n a , b\n").commands, ElementsAre("echo ' a ' ' b'"));
  EXPECT_THAT(ReadCsv("name,\" city\"\na, b\n").commands, ElementsAre("echo a ' b'"));
  EXPECT_THAT(ReadCsv("name, city,\na ,b, \n").commands, ElementsAre("echo 'a ' b"));
  EXPECT_THAT(ReadCsv("| name | city |\n|:--|---|\n| a b  |      |\n").commands,
              ElementsAre("echo 'a b' ''"));
  EXPECT_THAT(ReadCsv("a, \"b, c\"\n1, 2\n", {"rm"}).commands, ElementsAre("rm 1 2"));
  EXPECT_THAT(ReadCsv("a, b\n1, 2\n", {"--tool", "x"}).payloads,
              ElementsAre(R"({"a":"1","b":"2"})"));
  EXPECT_THAT(ReadCsv("name, city\n\"a\" \"b\", c\n").error, HasSubstr("after the closing quote"));
  EXPECT_THAT(MakeOf("a, b\n1, 2\n", {"--colsep", ",", "--header", "rm"}).commands,
              ElementsAre("rm 1 ' 2'"));
}

TEST(TableHeader, WithTwoReadingsIsRefused) {
  EXPECT_EQ(RefusalOf("name;a|name\n1;2|3\n"),
            "line 1 of FILE contains the names in COMMAND with both ';' and '|' as the separator. "
            "Choose one: --colsep ';' or --colsep '|'");
  EXPECT_THAT(ReadCsv("name;a|name\n1;2|3\n", {"--colsep", "|", "rm", "{name}"}).commands,
              ElementsAre("rm 3"));
  EXPECT_THAT(RefusalOf("Name,NAME\na,b\n"),
              HasSubstr("Name, NAME. Several of them differ from it only in letter case"));
  EXPECT_THAT(RefusalOf("name, name\na, b\n"), HasSubstr("2 columns have that name"));
  for (const char* text :
       {"Name,Survey\nDay,1\nid,name\n1,a\n", "name,\nBy,\nid,name\n1,a\n", "Name\nb\nname\na\n"}) {
    EXPECT_THAT(RefusalOf(text),
                AllOf(HasSubstr("line 1 and line 3 of FILE both contain the names"),
                      HasSubstr("tail -n +3 FILE")));
  }
  EXPECT_THAT(RefusalOf("Report,\n,\nname,city\na,b\n", {"rm", "{1}"}),
              AllOf(HasSubstr("line 1 of FILE may be a title"), HasSubstr("tail -n +3 FILE")));
}

TEST(TableHeader, IsNotTakenFromTheValues) {
  for (const char* text :
       {"key,value\nname,Al\nsize,3\n", "a,1\nname,size\nz,2\n", ",a,b\n0,x,name\n",
        "#,a\n1,name\n", "id;a\n1;x,name\n", "word\nname\nx\n"}) {
    EXPECT_THAT(RefusalOf(text), HasSubstr("line 2 of FILE contains the names in COMMAND, but it "
                                           "may be a row of values, because line 1 has the same"));
  }
  EXPECT_THAT(RefusalOf("id,a\n1,\"x\nname\ny\"\n"), HasSubstr("the columns are: id, a"));
}

TEST(TableHeader, IsShownIfANameIsWrong) {
  for (const char* text : {"Report\n\nid;city\n1;same\n", "# a, b\nid,city\n1,b\n", "id|city\n"}) {
    EXPECT_EQ(RefusalOf(text), "COMMAND contains {name}, but the columns are: id, city");
  }
}

TEST(TableHeader, IsSoughtInTheFirstLines) {
  const std::string table = "name,city\na,b\n";
  const std::string above = "Report" + std::string(kFirstLinesMax - 1, '\n');
  EXPECT_THAT(ReadCsv(above + table).commands, ElementsAre("echo a b"));
  EXPECT_THAT(RefusalOf(above + "\n" + table), HasSubstr("the columns are: Report"));
  const std::string half = "# " + std::string(kFirstBytesMax / 2, 'x') + "\n";
  EXPECT_THAT(ReadCsv(half + table).commands, ElementsAre("echo a b"));
  EXPECT_THAT(RefusalOf("Report\n" + half + half + table), HasSubstr("the columns are: Report"));
  const std::string gap = "Name\n" + std::string(kSecondHeaderLinesMax - 1, '\n');
  EXPECT_THAT(RefusalOf(gap + "name\n"), HasSubstr("both contain the names"));
  EXPECT_THAT(ReadCsv(gap + "\nname\n", {"rm", "{name}"}).commands, ElementsAre("rm name"));
}

TEST(TableHeader, LeavesAWrongLineForItsTurn) {
  const MadeOfTable made = ReadCsv(std::string("Name,city\na,b\nc,\0\n", 18));
  EXPECT_THAT(made.commands, ElementsAre("echo a b"));
  EXPECT_THAT(made.error, HasSubstr("line 3 of FILE contains a NUL byte"));
}

TEST(TableHeader, OfAStreamDoesNotWaitForItsEnd) {
  for (const std::string text : {"id,name\n", "id;name\n", "Report\nid;Name\n1;a\n"}) {
    int ends[2];
    ASSERT_EQ(pipe2(ends, O_CLOEXEC), 0);
    const FileDescriptor in(ends[0]), out(ends[1]);
    ASSERT_EQ(write(out.get(), text.data(), text.size()), std::ssize(text));
    LineReader lines(in.get(), "stdin");
    ASSERT_TRUE(FindHeader(lines, {",", true}, {"name"}).ok());
    std::string_view line;
    ASSERT_EQ(*lines.Next(Duration{0}, line), Got::kOne);
    EXPECT_TRUE(line.starts_with("id")) << line;
  }
}

TEST(TableHeader, OfAnOlderRunIsItsFirstRow) {
  const Words words = {"rm", "{name}", "{city}"};
  const MadeOfTable padded = ReadCsv("name, city\na, b\n", words, InputRules::kSecond);
  EXPECT_THAT(padded.commands, ElementsAre("rm a ' b'"));
  EXPECT_EQ(padded.notice, "");
  for (const char* text : {"name;city\n", "Report\nname,city\n", "Name,city\n"}) {
    EXPECT_NE(ReadCsv(text, words, InputRules::kSecond).error, "") << text;
  }
}

}  // namespace
}  // namespace fanmill::cli
