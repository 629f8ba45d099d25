// The worker marks a task's own values in the last line of its stderr. R141
#include "lib/details/error_line.h"

#include <gtest/gtest.h>

#include "lib/command/values.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/details/line_pattern.h"

namespace fanmill {
namespace {

std::string WithPlaceholders(std::string_view err, std::string_view value) {
  return LinePattern(MarkErrorLine(err, OwnValuesOf({}, value))).Placeholders();
}

TEST(ErrorLine, IsTheLastLineThatTheTaskWrote) {
  EXPECT_EQ(MarkErrorLine("warning\nno space \r\n\n"), "no space");
  EXPECT_EQ(MarkErrorLine("10%\r20%\rbroken pipe\n"), "broken pipe");
  EXPECT_EQ(MarkErrorLine(std::string("it died") + kToolLinesHead + kToolLineMark + "x\n"),
            "it died");
  EXPECT_EQ(MarkErrorLine("\n\n"), "");
}

TEST(ErrorLine, MarksTheValueAndItsParts) {
  EXPECT_EQ(MarkErrorLine("a: bad", OwnValuesOf({}, "a")), "\1\2a\3: bad");
  EXPECT_EQ(WithPlaceholders("in/x.jpg to out/x.png: x.jpg in/x.tmp in", "in/x.jpg"),
            "{} to out/{/.}.png: {/} {.}.tmp {//}");
}

TEST(ErrorLine, MarksNoPartOfALongerWordOrNumber) {
  EXPECT_EQ(WithPlaceholders("error 170 in photo7.jpg, row 77", "7"),
            "error 170 in photo{}.jpg, row 77");
  EXPECT_EQ(WithPlaceholders("cannot read a_file", "a"), "cannot read {}_file");
  EXPECT_EQ(WithPlaceholders("failed.", ""), "failed.");
}

TEST(ErrorLine, NamesSeveralValuesAsTheCommandDoes) {
  v1::Spec spec;
  spec.set_packed(true);
  spec.add_names("photo");
  spec.add_names(std::string(kNameBytesMax, 'n'));
  std::string payload;
  for (const char* value : {"cat.jpg", "640", "fast"}) PackValue(value, payload);
  const LinePattern line(MarkErrorLine("cat.jpg: 640 fast cat", OwnValuesOf(spec, payload)));
  EXPECT_EQ(line.Placeholders(), "{photo}: {2} {3} {photo.}");
  EXPECT_EQ(line.Text(), "cat.jpg: 640 fast cat");
}

TEST(ErrorLine, ATaskCannotWriteAMark) {
  EXPECT_EQ(MarkErrorLine("\1name\2x\3"), "?name?x?");
  EXPECT_EQ(LinePattern("a\1b\3c\2").Text(), "a?b?c?");
}

TEST(ErrorLine, IsCutAtTheSamePlaceForValuesOfAnyLength) {
  const std::string rest(2 * kLineTextBytesMax, '-');
  const std::string cut = "{}" + rest.substr(0, kLineTextBytesMax) + "...";
  for (const size_t bytes : {size_t{1}, size_t{400}, kErrorTailBytes}) {
    const std::string value(bytes, 'v');
    EXPECT_EQ(WithPlaceholders(value + rest, value), cut);
  }
}

TEST(ErrorLine, IsNotCutInsideACharacter) {
  std::string line = "x";
  while (line.size() < 2 * kLineTextBytesMax) line += "€";
  EXPECT_TRUE(IsUtf8(MarkErrorLine(line)));
}

TEST(ErrorLine, FitsIntoAResultChunk) {
  const std::vector<OwnValue> values = {{std::string(kNameBytesMax, 'n'), std::string(60, 'v')}};
  std::string line(kLineTextBytesMax - 20, '-');
  for (size_t i = 0; i < 2 * kMarksPerLineMax; ++i) line += values[0].text + " ";
  const std::string marked = MarkErrorLine(line, values);
  EXPECT_LE(marked.size(), kErrorLineBytesMax);
  EXPECT_EQ(static_cast<size_t>(std::ranges::count(marked, kMarkBegin)), kMarksPerLineMax);
}

}  // namespace
}  // namespace fanmill
