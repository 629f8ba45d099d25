// Files as people, Windows and spreadsheets save them: each gives the right commands, or an error
// that names the cause.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "tests/cli/made_commands.h"

namespace fanmill::cli {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using namespace std::string_literals;  // with NUL bytes

const Words kCsv = {"--csv", "echo"};
const Words kSemicolons = {"--csv", "--colsep", ";", "echo"};

TEST(OrdinaryFiles, HaveRowsOfEmptyCells) {
  EXPECT_THAT(
      MakeOf(";;;\r\na;3\r\n;\r\n\r\n\"\";\"\"\r\n  \r\n; \r\nb;\r\n", kSemicolons).commands,
      ElementsAre("echo a 3", "echo b ''"));
  EXPECT_THAT(MakeOf("\t\t\na\tb\n\t\t\n", {"--colsep", "\\t", "echo"}).commands,
              ElementsAre("echo a b"));
  EXPECT_THAT(MakeOf(",,\nn,m\n,\na,1\n", {"--csv", "--header", "echo", "{n}"}).commands,
              ElementsAre("echo a"));
}

TEST(OrdinaryFiles, MayHaveNothingButAByteOrderMark) {
  for (const Words& words : {Words{"rm"}, Words{}, kCsv, {"--jsonl", "rm"}}) {
    const Made made = MakeOf("\xef\xbb\xbf", words);
    EXPECT_THAT(made.commands, IsEmpty());
    EXPECT_EQ(made.error, "");
  }
}

TEST(OrdinaryFiles, KeepTheLineEndsInACell) {
  EXPECT_THAT(MakeOf("\"x\r\ny\",1\r\n\"x\ny\",\"2\r\n\"\r\n", kCsv).commands,
              ElementsAre("echo 'x\r\ny' 1", "echo 'x\ny' '2\r\n'"));
}

TEST(OrdinaryFiles, MayEndTheirLinesWithACarriageReturnOnly) {
  EXPECT_THAT(MakeOf("a\rb c\r", {"echo"}).commands, ElementsAre("echo a", "echo 'b c'"));
  EXPECT_THAT(
      MakeOf("\xef\xbb\xbfname,city\rx,Bonn\r\"y\rz\",Rom", {"--csv", "--header", "echo", "{name}"})
          .commands,
      ElementsAre("echo x", "echo 'y\rz'"));
  EXPECT_THAT(MakeOf("{\"a\":1}\r{\"a\":2}\r", {"--jsonl", "echo", "{a}"}).commands,
              ElementsAre("echo 1", "echo 2"));
}

TEST(OrdinaryFiles, OfWhichNotAllLinesEndAlikeAreRefused) {
  const std::string advice =
      "contains a carriage return. If lines end in it, convert them first: tr -s '\\r' '\\n' < "
      "FILE";
  for (const char* text :
       {"name,city\rx,Bonn\ry,Rom\n", "name,city\r\r\nx,Bonn\r\r\n", "\"name\"\rx\n"}) {
    for (const Words& words : {kCsv, Words{"--csv", "--header", "echo", "{name}"}}) {
      const Made made = MakeOf(text, words);
      EXPECT_THAT(made.commands, IsEmpty()) << text;
      EXPECT_EQ(made.error, "line 1 of FILE: the row " + advice);
    }
  }
  EXPECT_THAT(MakeOf("a\tb\rc\td\n", {"--colsep", "\\t", "echo"}).error, HasSubstr(advice));
  EXPECT_THAT(MakeOf("{\"a\":1}\r{\"a\":2}\n", {"--jsonl", "echo"}).error, HasSubstr(advice));
  for (const Words& words : {Words{"touch"}, Words{}}) {
    const Made made = MakeOf("ls a\rls b\n", words);
    EXPECT_THAT(made.commands, IsEmpty());
    EXPECT_EQ(made.error, "line 1 of FILE " + advice +
                              ". If it belongs to the value, end the values in NUL and add -0");
  }
  EXPECT_THAT(MakeOf("a\nb\rc\n", {"rm"}).commands, ElementsAre("rm a", "rm 'b\rc'"));
  EXPECT_THAT(MakeOf("a\rb\0"s, {"-0", "rm"}).commands, ElementsAre("rm 'a\rb'"));
  EXPECT_THAT(MakeOf("a\rb\n", {"rm"}, InputRules::kFirst).commands, ElementsAre("rm 'a\rb'"));
}

TEST(OrdinaryFiles, OfExcelBeginWithTheirSeparator) {
  for (const Words& words : {kCsv, kSemicolons, Words{"--colsep", ";", "echo"}}) {
    EXPECT_THAT(MakeOf("\xef\xbb\xbfsep=;\r\na;1,5\r\n", words).commands,
                ElementsAre("echo a 1,5"));
  }
  EXPECT_THAT(MakeOf("sep=\t\na\tb\n", {"--csv", "--header", "echo"}).error, "");
  EXPECT_THAT(MakeOf("sep=;\n", {"echo"}).commands, ElementsAre("echo 'sep=;'"));
}

TEST(OrdinaryFiles, WithAnotherSeparatorRunNothing) {
  const std::pair<const char*, const char*> all[] = {
      {"name;city\nx;3,5\n", "';'"}, {"x;3,5\ny;4,5\n", "';'"}, {"52,5;13,4\n", "';'"},
      {",;;\nx;y;z\n", "';'"},       {"name\tcity\n", "'\\t'"}, {"name|city\n", "'|'"}};
  for (const auto& [text, separator] : all) {
    const Made made = MakeOf(text, kCsv);
    EXPECT_THAT(made.commands, IsEmpty()) << text;
    EXPECT_THAT(made.error, AllOf(HasSubstr("line 1 of FILE: the columns seem to be separated by "),
                                  HasSubstr("add --colsep "s + separator)))
        << text;
  }
  EXPECT_THAT(MakeOf("\"a;b\"\n", kCsv).commands, ElementsAre("echo 'a;b'"));
  EXPECT_THAT(MakeOf("a;b,c\n", kCsv).commands, ElementsAre("echo 'a;b' c"));
  EXPECT_THAT(MakeOf("1,\"a;b\"\n", kCsv).commands, ElementsAre("echo 1 'a;b'"));
  EXPECT_THAT(MakeOf(",,\n1,2\n", kCsv).commands, ElementsAre("echo 1 2"));
  EXPECT_THAT(MakeOf("a\nb;c\n", kCsv).commands, ElementsAre("echo a", "echo 'b;c'"));
  EXPECT_THAT(MakeOf("a;b\n", {"--csv", "--colsep", ",", "echo"}).commands,
              ElementsAre("echo 'a;b'"));
}

TEST(OrdinaryFiles, AreNotSplitAtPatterns) {
  EXPECT_THAT(MakeOf("a|1\n", {"--colsep", "\\|", "echo", "{2}"}).commands, ElementsAre("echo 1"));
  EXPECT_THAT(MakeOf("a\\1\n", {"--colsep", "\\", "echo", "{2}"}).commands, ElementsAre("echo 1"));
  for (const std::string pattern :
       {" +", "[,;]", "\\s+", "\\t+", "[[:space:]]", ",|;", "\\s*,\\s*"}) {
    const Made made = MakeOf("a   1,2;3\n", {"--colsep", pattern, "echo"});
    EXPECT_THAT(made.commands, IsEmpty()) << pattern;
    EXPECT_THAT(made.error, AllOf(HasSubstr("--colsep is literal text, not a pattern"),
                                  HasSubstr("tr -s ' '"), HasSubstr("tr ';' ','")))
        << pattern;
  }
  EXPECT_THAT(MakeOf("a +b\n", {"--colsep", " +", "echo"}).commands, ElementsAre("echo a b"));
}

TEST(OrdinaryFiles, ThatAreNoTextAreNamedWithTheCommandThatConvertsThem) {
  const std::string zip = "PK\x03\x04"s + std::string(26, '\n');
  const struct {
    std::string bytes;
    const char* format;
    const char* command;
  } all[] = {{"\xff\xfe"s + "a\0\r\0\n\0"s, "UTF-16 text", "iconv -f UTF-16 -t UTF-8 FILE"},
             {"\xfe\xff\0a"s, "UTF-16 text", "iconv -f UTF-16 -t UTF-8 FILE"},
             {"a\0b\0\n\0"s, "UTF-16 text", "iconv -f UTF-16LE -t UTF-8 FILE"},
             {"\0a\0b\0\n"s, "UTF-16 text", "iconv -f UTF-16BE -t UTF-8 FILE"},
             {"\x1f\x8b\x08\0"s, "compressed with gzip", "gzip -dc FILE"},
             {"BZh91AY&SY", "compressed with bzip2", "bzip2 -dc FILE"},
             {"\xfd\x37zXZ\0"s, "compressed with xz", "xz -dc FILE"},
             {"\x28\xb5\x2f\xfd$", "compressed with zstd", "zstd -dc FILE"},
             {zip + "[Content_Types].xml", "a spreadsheet", "--convert-to csv FILE"},
             {zip + "list.txt", "a ZIP archive", "unzip -p FILE"},
             {"\xd0\xcf\x11\xe0\xa1", "a spreadsheet", "--convert-to csv FILE"},
             {"%PDF-1.4\n", "a PDF document", "pdftotext -layout FILE"}};
  for (const auto& [bytes, format, command] : all) {
    for (const Words& words : {Words{"echo"},
                               Words{},
                               kCsv,
                               {"--jsonl", "echo"},
                               {"-r", "echo"},
                               {"--header", "--colsep", ";", "echo"}}) {
      const Made made = MakeOf(bytes, words);
      EXPECT_THAT(made.commands, IsEmpty()) << command;
      EXPECT_THAT(made.error, AllOf(HasSubstr("FILE is "s + format), HasSubstr(command)));
    }
  }
  EXPECT_THAT(MakeOf("a\0b\0"s, {"echo"}).error, HasSubstr("add -0"));
  EXPECT_THAT(MakeOf("\xff\xfe\0"s, {"-0", "echo"}).commands, ElementsAre("echo '\xff\xfe'"));
  for (const std::string& bytes :
       {"\xff\xfe"s + "a\0.\0t\0"s, "\xfe\xff\0a\0."s, "\x1f\x8b\x08\0"s}) {
    const Made made = MakeOf(bytes, {"-0", "rm"});
    EXPECT_THAT(made.commands, IsEmpty());
    EXPECT_THAT(made.error, HasSubstr(", not plain text. Convert it first"));
  }
  EXPECT_THAT(MakeOf("BZhou\n%PDF\nPK\n", {"echo"}).commands,
              ElementsAre("echo BZhou", "echo %PDF", "echo PK"));
  EXPECT_THAT(MakeOf("{\"a\":\"\xf6\"}\n", {"--jsonl", "echo"}).error, HasSubstr("iconv"));
}

TEST(OrdinaryFiles, HaveNoBlankLinesWithNoRunIfEmpty) {
  EXPECT_THAT(MakeOf("\n \t\r\n", {"-r", "rm"}).commands, IsEmpty());
  EXPECT_THAT(MakeOf("a\n\nb\n", {"-r", "-n2", "rm"}).commands, ElementsAre("rm a b"));
  EXPECT_THAT(MakeOf("\0 \0"s, {"-0r", "rm"}).commands, ElementsAre("rm ' '"));
  EXPECT_THAT(Make({"-r", "rm", ":::", ""}).commands, IsEmpty());
  EXPECT_THAT(Make({"-r", "--array", "1-2", "rm"}).commands, ElementsAre("rm 1", "rm 2"));
}

TEST(OrdinaryFiles, OfJsonMayBeJoined) {
  const std::string file = "\xef\xbb\xbf{\"a\":1}\r\n";
  EXPECT_THAT(MakeOf(file + file, {"--jsonl", "echo", "{a}"}).commands,
              ElementsAre("echo 1", "echo 1"));
  EXPECT_THAT(MakeOf("\n" + file, {"--jsonl", "echo", "{b c}"}).error,
              HasSubstr("the keys are: a"));
}

TEST(OrdinaryFiles, OfPythonMayHaveNanAndInfinity) {
  const std::string line = R"({"a": NaN, "b": [Infinity], "c": -Infinity, "NaN": "\\NaN"})";
  const Words words = {"--jsonl", "echo", "{a}", "{b}", "{c}", "{NaN}"};
  EXPECT_THAT(MakeOf(line, words).commands,
              ElementsAre(R"(echo NaN '[Infinity]' -Infinity '\NaN')"));
  EXPECT_THAT(MakeOf(line, words, InputRules::kSecond).error, HasSubstr("not valid JSON"));
  for (const char* wrong : {"-NaN", "1NaN", "nan", "--Infinity", "{NaN: 1}", R"("\NaN")"}) {
    EXPECT_THAT(MakeOf(wrong, {"--jsonl", "echo"}).error, HasSubstr("not valid JSON")) << wrong;
  }
}

TEST(OrdinaryFiles, WithOneJsonArrayAreNamedWithTheCommandThatConvertsThem) {
  const std::string object = R"({"a": 1, "b c": 2})";
  for (const std::string& text :
       {"[" + object + "]", "[" + object + "]\n", "[\n" + object + "\n]\n",
        absl::StrCat("[", object, ",", std::string(2 << 20, ' '), object, "]")}) {
    for (const Words& words : {Words{"--jsonl", "echo", "{a}"},
                               {"--jsonl", "echo", "{b c}"},
                               {"--jsonl", "echo"},
                               {"--jsonl", "--tool", "x"}}) {
      const Made made = MakeOf(text, words);
      EXPECT_THAT(made.payloads, IsEmpty());
      EXPECT_THAT(made.error, ::testing::EndsWith("jq -c '.[]' FILE")) << words.back();
    }
  }
  const std::string line = "[{}]\n";
  EXPECT_THAT(MakeOf(line + line, {"--jsonl", "rm"}).commands, ElementsAre("rm '{}'", "rm '{}'"));
  EXPECT_THAT(MakeOf(line, {"--jsonl", "rm", "{1}"}).commands, ElementsAre("rm '{}'"));
  EXPECT_THAT(MakeOf(line, {"--jsonl", "rm"}, InputRules::kSecond).commands,
              ElementsAre("rm '{}'"));
  ::testing::internal::CaptureStderr();
  EXPECT_THAT(MakeOf("[1, 2]\n", {"--jsonl", "rm"}).commands, ElementsAre("rm 1 2"));
  EXPECT_THAT(::testing::internal::GetCapturedStderr(),
              AllOf(HasSubstr("is one JSON array, which makes one task"), HasSubstr("jq -c")));
}

TEST(OrdinaryFiles, WithTabsMayHaveQuotesWhichIsSaid) {
  const std::string table = "a\tb\n\"x, y\"\t1\n\"z, y\"\t2\n";
  ::testing::internal::CaptureStderr();
  EXPECT_THAT(MakeOf(table, {"--colsep", "\\t", "echo"}).commands,
              ElementsAre("echo a b", "echo '\"x, y\"' 1", "echo '\"z, y\"' 2"));
  const std::string said = ::testing::internal::GetCapturedStderr();
  EXPECT_THAT(said, HasSubstr(R"(: the value '"x, y"' contains its quotes. If a spreadsheet wrote )"
                              "them, add --csv\n"));
  EXPECT_THAT(said, ::testing::Not(HasSubstr("z, y")));
  ::testing::internal::CaptureStderr();
  EXPECT_THAT(MakeOf(table, {"--csv", "--colsep", "\\t", "echo"}).commands,
              ElementsAre("echo a b", "echo 'x, y' 1", "echo 'z, y' 2"));
  EXPECT_EQ(::testing::internal::GetCapturedStderr(), "");
}

// As in a run that an older version began.
TEST(OrdinaryFiles, AreReadByTheRulesOfTheRun) {
  const InputRules first = InputRules::kFirst;
  EXPECT_THAT(MakeOf("\xef\xbb\xbf"
                     "a;1\r\n;\r\n\"x\r\ny\";2\r\n",
                     kSemicolons, first)
                  .commands,
              ElementsAre("echo a 1", "echo '' ''", "echo 'x\ny' 2"));
  EXPECT_THAT(MakeOf("sep=;\n1,5;2\n", kCsv, first).commands, ElementsAre("echo 'sep=;'"));
  EXPECT_THAT(MakeOf("\xef\xbb\xbf"
                     "a\n\n",
                     {"-r", "echo", "{..}"}, first)
                  .commands,
              ElementsAre("echo '{..}' '\xef\xbb\xbf"
                          "a'",
                          "echo '{..}' ''"));
  EXPECT_THAT(MakeOf("a\rb", {"echo"}, first).commands, ElementsAre("echo 'a\rb'"));
  EXPECT_THAT(MakeOf("File name\na\n", {"--header", "rm", "{File Nmae}"}, first).commands,
              ElementsAre("rm '{File Nmae}' a"));
  EXPECT_THAT(MakeOf("{\"a b\":1}\n", {"--jsonl", "rm", "{a b}"}, first).commands,
              ElementsAre("rm '{a b}' '{\"a b\":1}'"));
  EXPECT_THAT(MakeOf("\xef\xbb\xbf[1]\n[1]\n", {"--jsonl", "rm"}, first).commands,
              ElementsAre("rm '\xef\xbb\xbf[1]'", "rm 1"));
  EXPECT_THAT(MakeOf("a;b\rc,d\n", kCsv, first).commands, ElementsAre("echo 'a;b\rc' d"));
  EXPECT_THAT(MakeOf("ls &> log\n", {}, first).commands, ElementsAre("/bin/sh -c 'ls &> log'"));
}

}  // namespace
}  // namespace fanmill::cli
