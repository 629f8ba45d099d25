#include "lib/os/variables_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

TEST(VariablesFile, TakesFilesAsPeopleSaveThem) {
  const TempDir folder;
  WriteFile(folder / "env",
            "\xef\xbb\xbf# keys\r\n\r\nexport A=old\r\n  B = two words \t# note\r"
            "export\tC=\"a \\\"b\\\" \\n # \\$(c)\" # note\nD='$(x) \\'\nE=\nF= # note\n"
            "G=#pa$s/w+d==\nA=new");
  EXPECT_THAT(ReadVariablesFile(folder / "env").value(),
              testing::ElementsAre("B=two words", "C=a \"b\" \\n # $(c)", "D=$(x) \\",
                                   "E=", "F=", "G=#pa$s/w+d==", "A=new"));
}

TEST(VariablesFile, NamesTheWrongLineWithoutItsText) {
  for (const auto& [line, cause] : std::vector<std::pair<std::string, std::string>>{
           {"hush", "NAME=VALUE"},
           {"hush/hush=", "NAME=VALUE"},
           {"=hush", "NAME=VALUE"},
           {"[hush]", "[profile]"},
           {"aws_secret_access_key = hush", "[profile]"},
           {"A=$(cat hush)", "no shell"},
           {"A=\"x${hush}\"", "no shell"},
           {"A=$hush", "no shell"},
           {"A=`hush`", "no shell"},
           {"A=\"hush\\", "quote is missing"},
           {"A='hush'hush", "text follows"}}) {
    const absl::Status status = ParseVariables("X=hush\r\n\n" + line, "env").status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << line;
    EXPECT_THAT(std::string(status.message()),
                testing::AllOf(testing::StartsWith("env:3: "), testing::HasSubstr(cause),
                               testing::Not(testing::HasSubstr("hush"))));
  }
}

TEST(VariablesFile, FollowsAPathFileOfItsOwnUser) {
  const TempDir folder;
  const std::string path = folder / "remote-env.path";
  EXPECT_TRUE(absl::IsNotFound(ReadVariablesFile(path).status()));
  WriteFile(path, "A=1");
  EXPECT_TRUE(absl::IsInvalidArgument(ReadVariablesFile(path).status()));
  WriteFile(path, folder / "env\n");
  EXPECT_TRUE(absl::IsNotFound(ReadVariablesFile(path).status()));
  WriteFile(folder / "env", "A=1");
  EXPECT_THAT(ReadVariablesFile(path).value(), testing::ElementsAre("A=1"));
  if (chown(path.c_str(), geteuid() + 1, getegid()) != 0)
    GTEST_SKIP() << "only root can give a file away";
  EXPECT_TRUE(absl::IsInvalidArgument(ReadVariablesFile(path).status()));
}

TEST(VariablesFile, RefusesAllButASmallTextFile) {
  const TempDir folder;
  const auto status = [&](const char* name) { return ReadVariablesFile(folder / name).status(); };
  EXPECT_TRUE(absl::IsNotFound(status("missing")));
  ASSERT_EQ(mkfifo((folder / "pipe").c_str(), 0600), 0);
  WriteFile(folder / "full", std::string(kVariablesFileBytesMax, '#'));
  WriteFile(folder / "large", std::string(kVariablesFileBytesMax + 1, '#'));
  WriteFile(folder / "wide", std::string("\xff\xfeX\0=\0", 6));
  EXPECT_TRUE(status("full").ok());
  for (const char* name : {"pipe", ".", "large", "wide"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(status(name))) << name;
  }
  EXPECT_THAT(status("wide").ToString(), testing::HasSubstr("UTF-16"));
}

}  // namespace
}  // namespace fanmill
