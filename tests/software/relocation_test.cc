#include "lib/software/relocation.h"

#include <gtest/gtest.h>

namespace fanmill {
namespace {

std::string Padded(std::string text, size_t size) {
  text.resize(size, '\0');
  return text;
}

std::string Patched(std::string bytes, const std::string& to) {
  for (const auto& [offset, patch] : Relocation({"/old/env"}, to).OfBinary(bytes))
    bytes.replace(offset, patch.size(), patch);
  return bytes;
}

TEST(Relocation, ReplacesOnlyWholePathsInText) {
  const Relocation relocation({"/env", "/disk/u/env", "/u/env"}, "/new");
  EXPECT_EQ(relocation.OfText("#!/env/bin/sh -I/env/x '/disk/u/env':/u/env file:///env ${A:-/env}"),
            "#!/new/bin/sh -I/new/x '/new':/new file:///new ${A:-/new}");
  const std::string others = "#!/usr/bin/env ./env /env2 /env.d ~/env </env> /other/u/env";
  EXPECT_EQ(relocation.OfText(others), others);
}

TEST(Relocation, RewritesAStringWithinItsPadding) {
  const std::string bytes = Padded("\1/old/env/a:/old/env/b", 64) + "next";
  EXPECT_EQ(Patched(bytes, "/a/longer/path"),
            Padded("\1/a/longer/path/a:/a/longer/path/b", 64) + "next");
  EXPECT_EQ(Patched(bytes, "/s"), Padded("\1/s/a:/s/b", 64) + "next");
}

TEST(Relocation, LeavesAStringWithoutRoom) {
  const std::string aligned = Padded("/old/env/a", 16) + "next";
  EXPECT_EQ(Patched(aligned, "/s"), aligned);
  const std::string padded = Padded("/old/env", 40) + "next";
  EXPECT_EQ(Patched(padded, std::string(40, 'x')), padded);
  EXPECT_EQ(Patched(padded, std::string(39, 'x')), Padded(std::string(39, 'x'), 40) + "next");
}

}  // namespace
}  // namespace fanmill
