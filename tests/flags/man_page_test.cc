#include "lib/flags/man_page.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "lib/flags/checks.h"
#include "lib/flags/parse.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(ManPage, ShowsEveryCharacterAsItIs) {
  CommandSpec app("test", "Test: it's `a` \\ b ~ c ^ d\n\n.hidden and 'quoted");
  app.footer = "  .first line\n  'second'\n  third \\n";
  const std::string page = ManPage(app);
  EXPECT_THAT(page, HasSubstr(".SH NAME\ntest \\- test\n"));
  EXPECT_THAT(page, HasSubstr("Test: it\\(aqs \\(gaa\\(ga \\e b \\(ti c \\(ha d\n"));
  EXPECT_THAT(page, HasSubstr("\n\\&.hidden and \\(aqquoted\n"));
  EXPECT_THAT(page, HasSubstr(".nf\n\\&.first line\n\\(aqsecond\\(aq\nthird \\en\n.fi\n"));
}

TEST(ManPage, TellsOfAnOptionAllThatItsDefinitionSays) {
  CommandSpec app("test", "Test.");
  uint32_t number = 3;
  std::string word;
  std::string hidden;
  bool both = false;
  auto* other = app.AddFlag("--other", both, "another");
  app.AddOption("-n,--number", number, "how many")
      ->Range(1, 9)
      ->ValueName("N")
      ->ShowDefault()
      ->Variable("TEST_NUMBER")
      ->Excludes(other);
  OneOf(app.AddOption("--word", word, "which")->Required(), {"a", "b"});
  app.AddOption("--hidden", hidden)->Group(kUnlisted);
  const std::string page = ManPage(app);
  EXPECT_THAT(page, HasSubstr(".TP\n\\fB\\-n\\fR, \\fB\\-\\-number\\fR \\fIN\\fR\n"
                              "how many (1 to 9; default: 3; environment: TEST_NUMBER; "
                              "not with \\-\\-other)\n"));
  EXPECT_THAT(page, HasSubstr(".TP\n\\fB\\-\\-word\\fR \\fIa|b\\fR\nwhich (required)\n"));
  EXPECT_THAT(page, Not(HasSubstr("hidden")));
}

TEST(ManPage, TakesExamplesAndExitCodesOutOfTheText) {
  CommandSpec app("test", "Test.");
  app.footer =
      "More of\nit.\n  test one         what it shows\n  test two\nAfter.\n"
      "Exit codes: 0 ok, 5 no, never, 128+N by a signal.";
  const std::string page = ManPage(app);
  EXPECT_THAT(page, HasSubstr(".SH DESCRIPTION\nTest.\n.PP\nMore of it.\n.PP\nAfter.\n.SH"));
  EXPECT_THAT(page, HasSubstr(".SH EXIT STATUS\n.TP\n\\fB0\\fR\nok\n.TP\n\\fB5\\fR\nno, never\n"
                              ".TP\n\\fB128+N\\fR\nby a signal\n.SH"));
  EXPECT_THAT(page, HasSubstr(".nf\ntest one\n    # what it shows\ntest two\n.fi\n"));
}

TEST(ManPage, IsPrintedOfTheSubcommandThatIsNamed) {
  CommandSpec app("test", "Test.\n\nMuch.");
  app.footer = "Exit codes: 0 ok.";
  CommandSpec* command = app.AddSubcommand("go", "Go: far.");
  std::string where;
  command->AddOption("WHERE", where)->Required();
  AddManPageFlag(app);
  const std::string page = Parse(app, {"go", "--man-page"}).reply;
  EXPECT_THAT(page, HasSubstr(".SH SYNOPSIS\n\\fBtest go\\fR [OPTIONS] WHERE\n"));
  EXPECT_THAT(page, HasSubstr(".SH EXIT STATUS\n.TP\n\\fB0\\fR\nok\n"));
}

}  // namespace
}  // namespace fanmill
