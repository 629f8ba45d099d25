// Text in braces in COMMAND: a name of a value, plain text, or a mistake.
#include "batch/input/names.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/cli/made_commands.h"

namespace fanmill::cli {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr char kTable[] = "File name,size (mb),Price/USD\na b.jpg,3,1\n";

// Everything that the command line may say in front of COMMAND.
Made OfTable(const std::string& word, const Words& before = {"--csv", "--header"}) {
  Words words = before;
  words.insert(words.end(), {"rm", word});
  return MakeOf(kTable, words);
}

TEST(Names, MayHaveBlanksBracketsAndSlashes) {
  EXPECT_THAT(OfTable("x/{File name}").commands, ElementsAre("rm 'x/a b.jpg'"));
  EXPECT_THAT(OfTable("{size (mb)}").commands, ElementsAre("rm 3"));
  EXPECT_THAT(OfTable("{Price/USD}").commands, ElementsAre("rm 1"));
}

TEST(Names, OfATableMayDifferInCaseAndInTheBlanksAroundThem) {
  for (const std::string typed : {"File Name", " File name", "file name "}) {
    EXPECT_THAT(OfTable("x/{" + typed + "/.}").commands, ElementsAre("rm 'x/a b'")) << typed;
  }
}

TEST(Names, ThatAreTypedWrongAreRefused) {
  for (const std::string typed : {"File Nmae", "Filename", "Fil name", "size mb", "Price/EUR",
                                  "Price / USD", "Other name", "name of file", "a/b"}) {
    for (const std::string& word :
         {"{" + typed + "}", "thumbs/{" + typed + "}", "{" + typed + "/.}"}) {
      const Made made = OfTable(word);
      EXPECT_THAT(made.commands, IsEmpty()) << word;
      EXPECT_EQ(made.error, "COMMAND contains {" + typed +
                                "}, but the columns are: 'File name', 'size (mb)', Price/USD");
    }
  }
  EXPECT_THAT(OfTable("{1} {Other name}").error, HasSubstr("COMMAND contains {Other name}"));
  EXPECT_THAT(OfTable("{1} {weight (kg)}").error, HasSubstr("COMMAND contains {weight (kg)}"));
  // Beside another placeholder, text that is written like no name may be meant as it is.
  EXPECT_THAT(OfTable("{1} {Price/USE}").error, HasSubstr("COMMAND contains {Price/USE}"));
  EXPECT_THAT(OfTable("{1} {a,b}").commands, ElementsAre("rm 'a b.jpg {a,b}'"));
  for (const std::string code : {"{print NR}", "{exit 1}", "{getline line}", "{s/a/b/}",
                                 "{s/a b/c/g}", "{len(x)}", "{a - b}"}) {
    EXPECT_THAT(OfTable("{#} " + code).commands, ElementsAre("rm '1 " + code + "'"));
  }
  EXPECT_THAT(OfTable("{#} {\"a\": 1}").commands, ElementsAre("rm '1 {\"a\": 1}'"));
  EXPECT_THAT(OfTable("{#} {File nmae}").error, HasSubstr("COMMAND contains {File nmae}"));
  EXPECT_THAT(Make({"--header", "echo", "{File Nmae}", ":::", "File name", "a"}).error,
              HasSubstr("the columns are: 'File name'"));
  EXPECT_THAT(MakeOf(kTable, {"--csv", "--header", "--shell", "rm {File Nmae}"}).error,
              HasSubstr("COMMAND contains {File Nmae}"));
}

TEST(Names, NeedHeader) {
  for (const std::string word : {"{File name}", "x{file name}", "{File name/}", "{size (mb)}"}) {
    EXPECT_THAT(OfTable(word, {"--csv"}).error, HasSubstr("add --header")) << word;
    EXPECT_THAT(OfTable(word, {}).error, HasSubstr("add --csv --header")) << word;
  }
  EXPECT_EQ(MakeOf("host\na\n", {"ping", "{host}"}).error,
            "COMMAND contains {host}, and the first value is 'host'. If that is the name of a "
            "column, add --header. If {host} is plain text, write { host }");
  EXPECT_THAT(MakeOf("host\na\n", {"ping", "{ host }"}).commands.size(), 2u);
  EXPECT_THAT(MakeOf("\"ip\",\"host name\"\n", {"ping", "{host name}"}).error,
              HasSubstr("add --csv --header"));
  EXPECT_EQ(MakeOf("{\"host\":\"a\"}\n", {"./get", "{host}"}).error, "") << "as in a jq program";
  EXPECT_THAT(Make({"echo", "{a}", ":::", "a"}).commands, ElementsAre("echo '{a}' a"));
}

TEST(Names, ArePlainTextWhereNoValueHasThem) {
  for (const std::string word : {"{print $1}", "{name}", "{ print }", "x{a,b}", "@{-1}", "m^{-1}",
                                 "x{2,3}", "{\"a\": 1}", "${x%.*}", "{1..3}", "{name: .x, y}"}) {
    const Made made = MakeOf("f\n", {"echo", word});
    EXPECT_EQ(made.error, "") << word;
    EXPECT_THAT(made.payloads, ElementsAre("f"));
    EXPECT_THAT(made.commands, ElementsAre(HasSubstr(word)));
  }
  for (const std::string word : {"{print $1}", "{ print }", "{ print $NF }", "{ exit }",
                                 "{\"price\":1}", "{\"on\" : true}"}) {
    EXPECT_EQ(MakeOf("price\nf\n", {"--header", "awk", word}).error, "") << word;
    EXPECT_EQ(MakeOf("\"f\"\n", {"--jsonl", "awk", word}).error, "") << word;
  }
}

TEST(Names, OfGnuParallelAreRefusedWithTheEquivalent) {
  for (const std::string word : {"{= $_=uc($_) =}", "{= s/{}/x/ =}", "{2= $_++ =}", "{==}", "{..}",
                                 "{...}", "{/..}", "{+.}", "{2..}", "{..}.tgz"}) {
    EXPECT_THAT(Make({"mv", "{}", word, ":::", "a"}).error,
                HasSubstr("placeholder of GNU parallel only; use the shell: --shell"))
        << word;
  }
  const std::pair<const char*, const char*> all[] = {
      {"{+/}", "{//}"}, {"{-1}", "{1}"}, {"bak-{-2/.}", "{2}"}, {"{##}", "wc -l"}};
  for (const auto& [word, instead] : all) {
    EXPECT_THAT(Make({"cp", "{}", word, ":::", "a"}).error, HasSubstr(instead)) << word;
    EXPECT_THAT(Make({"--shell", std::string("cp {} ") + word, ":::", "a"}).error,
                HasSubstr(instead))
        << word;
  }
  EXPECT_THAT(Make({"-I", "{..}", "echo", "{..}", ":::", "a"}).commands, ElementsAre("echo a"));
}

TEST(Names, OfJsonMayHaveBlanksToo) {
  const std::string line = R"({"File Name":"a b","n":1,"x y":[2]})";
  EXPECT_THAT(MakeOf(line, {"--jsonl", "rm", "thumbs/{File Name}", "{x y}"}).commands,
              ElementsAre("rm 'thumbs/a b' '[2]'"));
  EXPECT_THAT(MakeOf("\n" + line + "\n" + line, {"--jsonl", "rm", "{File Name/.}", "{n}"}).commands,
              ElementsAre("rm 'a b' 1", "rm 'a b' 1"));
  for (const std::string typed : {"File Nmae", "file name", "Other name"}) {
    EXPECT_EQ(MakeOf(line, {"--jsonl", "rm", "{" + typed + "}"}).error,
              "COMMAND contains {" + typed + "}, but the keys are: 'File Name', n, 'x y'");
  }
  EXPECT_THAT(MakeOf("{\"n\":1}\n" + line, {"--jsonl", "rm", "{n}", "{File Name}"}).error,
              HasSubstr("the keys are: n"));
  EXPECT_THAT(MakeOf("[1]\n", {"--jsonl", "rm", "{File Name}"}).error,
              HasSubstr("the first line is not a JSON object"));
  EXPECT_EQ(MakeOf("", {"--jsonl", "rm", "{File Name}"}).error, "");
}

TEST(Names, ThatLookTheSameAreTheSame) {
  EXPECT_THAT(MakeOf("name, city ,\xc2\xa0id\nx,Rom,7\n",
                     {"--csv", "--header", "echo", "{city}", "{name}", "{id}"})
                  .commands,
              ElementsAre("echo Rom x 7"));
  EXPECT_THAT(MakeOf("name, city\nx,Rom\n", {"--csv", "--header", "echo", "{ city}"}).commands,
              ElementsAre("echo Rom"));
  const std::string composed = "Gr\u00f6\u00dfe";
  const std::string decomposed = "Gro\u0308\u00dfe";
  for (const auto& [typed, stored] : {std::pair(composed, decomposed), {decomposed, composed}}) {
    EXPECT_THAT(MakeOf("n," + stored + "\nx,3\n", {"--csv", "--header", "--expect",
                                                   "{" + typed + "}", "echo", "{" + typed + "}"})
                    .commands,
                ElementsAre("echo 3"));
  }
  EXPECT_THAT(
      MakeOf("n," + decomposed + "\nx,3\n", {"--csv", "--header", "echo", "{Gr\u00fc\u00dfe}"})
          .error,
      HasSubstr("the columns are: n, "));
  EXPECT_THAT(MakeOf("city, city\nx,Rom\n", {"--csv", "--header", "echo", "{city}"}).commands,
              ElementsAre("echo x"));
  EXPECT_THAT(MakeOf(" city,city \nx,Rom\n", {"--csv", "--header", "echo", "{city}"}).error,
              HasSubstr("the columns are: ' city', 'city '"));
  EXPECT_THAT(MakeOf("name\nx\n", {"--header", "echo", "{NAME}"}).error,
              HasSubstr("the columns are: name"));
}

TEST(Names, ThatDoNotAllFitIntoAMessageAreSearched) {
  std::string columns = "first";
  for (int i = 0; i < 200; ++i) columns += ",column" + std::to_string(i);
  EXPECT_THAT(MakeOf(columns + ",Total sum\n", {"--csv", "--header", "echo", "{Total smu}"}).error,
              HasSubstr("... Did you mean {Total sum}?"));
}

TEST(Names, InQuotesCallForCsv) {
  EXPECT_THAT(MakeOf("\"a\"\tb\n", {"--colsep", "\\t", "--header", "echo", "{a}"}).error,
              HasSubstr("the columns are: '\"a\"', b. To remove the quotes, add --csv"));
}

TEST(Names, OfAnUnsplitTableCallForTheSeparator) {
  EXPECT_THAT(MakeOf("a;b\n1;2\n", {"--header", "echo", "{a}"}).error,
              HasSubstr("add --csv --colsep ';'"));
  EXPECT_THAT(MakeOf("a\tb\n1\t2\n", {"--header", "echo", "{a}"}).error,
              HasSubstr("add --csv --colsep '\\t'"));
}

}  // namespace
}  // namespace fanmill::cli
