// The way of user text into a page.
#include "monitor/page/html.h"

#include <gtest/gtest.h>

#include <limits>
#include <string>
#include <type_traits>

namespace fanmill::page {
namespace {

static_assert(!std::is_constructible_v<Html, std::string>);
static_assert(!std::is_constructible_v<Html, std::string_view>);

TEST(Html, EscapesEveryCharacterThatCouldEndAnElementOrAnAttribute) {
  EXPECT_EQ(Escape("</script><a b='c' d=\"e\">&amp;", 100).text(),
            "&lt;/script&gt;&lt;a b=&#39;c&#39; d=&quot;e&quot;&gt;&amp;amp;");
}

TEST(Html, ShowsControlCharactersDirectionMarksAndInvalidBytes) {
  EXPECT_EQ(Escape("a\x1b[0m\xe2\x80\xae\xd8\x9c\xff\n\xc3\xa4", 100).text(),
            "a\\x1b[0m\\xe2\\x80\\xae\\xd8\\x9c\\xff\\n\xc3\xa4");
}

TEST(Html, CutsLongTextBeforeItEscapes) {
  EXPECT_EQ(UserText(std::string(500, '<'), 5).text(), "<bdi>&lt;&lt;...</bdi>");
}

TEST(Html, FillsEachPlaceholderOnce) {
  EXPECT_EQ(Fill("{} {} {}%", Escape("{}", 9), -3, 12.50).text(), "{} -3 12.5%");
  EXPECT_EQ(Fill("{} {} {}", 100.0, 0.0, std::numeric_limits<double>::infinity()).text(),
            "100 0 0");
}

}  // namespace
}  // namespace fanmill::page
