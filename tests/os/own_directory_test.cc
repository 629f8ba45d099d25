// Who may write where commands come from, and to whom files belong.
#include "lib/os/own_directory.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/os/file.h"
#include "lib/os/user.h"
#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

using ::testing::HasSubstr;

constexpr uid_t kStranger = 12345;

mode_t ModeOf(const std::string& path) {
  struct stat status = {};
  return stat(path.c_str(), &status) == 0 ? status.st_mode & 07777 : 0;
}

std::string WhyNot(const std::string& path, MadeFor made_for = MadeFor::kAnything) {
  return std::string(MakeOwnDirectory(path, made_for).message());
}

std::string MakeWithMode(const std::string& path, mode_t mode) {
  std::filesystem::create_directory(path);
  EXPECT_EQ(chmod(path.c_str(), mode), 0);
  return path;
}

TEST(OwnDirectory, IsMadeForItsOwnerAlone) {
  const TempDir dir;
  const mode_t before = umask(0);
  EXPECT_EQ(WhyNot(dir / "a/b"), "");
  umask(before);
  EXPECT_EQ(ModeOf(dir / "a"), 0700u);
  EXPECT_EQ(ModeOf(dir / "a/b"), 0700u);
}

TEST(OwnDirectory, OpensIfOthersCanOnlyReadItAndStaysAsItIs) {
  const TempDir dir;
  const std::string path = MakeWithMode(dir / "state", 0755);
  EXPECT_EQ(WhyNot(path), "");
  EXPECT_EQ(WhyNot(path, MadeFor::kFanmill), "");
  EXPECT_EQ(ModeOf(path), 0755u);
  EXPECT_TRUE(CheckOwnDirectory(path).ok());
}

TEST(OwnDirectory, IsRefusedWithTheCommandThatMendsItIfOthersCanWrite) {
  const TempDir dir;
  for (const mode_t mode : {0775, 0757, 01777}) {
    const std::string path = MakeWithMode(dir / "my state", mode);
    EXPECT_EQ(WhyNot(path),
              absl::StrCat("could not use the state directory ", path,
                           ": other users can write to it, and could run commands as you; to "
                           "prevent that: chmod go-w '",
                           path, "'"));
    EXPECT_EQ(ModeOf(path), mode);
  }
}

// Earlier versions made some with the umask, which is often 002: an upgrade must not lose them.
TEST(OwnDirectory, IsClosedToOthersIfOnlyFanmillUsesIt) {
  const TempDir dir;
  EXPECT_EQ(WhyNot(MakeWithMode(dir / "run", 02775), MadeFor::kFanmill), "");
  EXPECT_EQ(ModeOf(dir / "run"), 02755u);
}

TEST(OwnDirectory, IsRefusedIfOthersHavePutSomethingThere) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can give files away";
  const TempDir dir;
  const std::string path = MakeWithMode(dir / "sink", 01777);
  WriteFile(path + "/ledger.db", "");
  ASSERT_EQ(chown((path + "/ledger.db").c_str(), kStranger, 0), 0);
  EXPECT_THAT(WhyNot(path, MadeFor::kFanmill),
              HasSubstr(path + "/ledger.db belongs to one of them; remove that"));
  EXPECT_EQ(ModeOf(path), 01777u) << "else it would open next time";
  std::filesystem::remove(path + "/ledger.db");
  EXPECT_EQ(WhyNot(path, MadeFor::kFanmill), "");
}

TEST(OwnDirectory, IsRefusedIfItBelongsToAnotherUser) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can give directories away";
  const TempDir dir;
  const std::string path = MakeWithMode(dir / "state", 0700);
  ASSERT_EQ(chown(path.c_str(), kStranger, 0), 0);
  EXPECT_THAT(WhyNot(path, MadeFor::kFanmill),
              HasSubstr("it belongs to user 12345, who could run commands as " + UserName(0)));
  // So does a link of theirs, which they can exchange.
  MakeWithMode(dir / "own", 0700);
  ASSERT_EQ(symlink((dir / "own").c_str(), (dir / "link").c_str()), 0);
  EXPECT_EQ(WhyNot(dir / "link"), "");
  ASSERT_EQ(lchown((dir / "link").c_str(), kStranger, 0), 0);
  EXPECT_THAT(WhyNot(dir / "link"), HasSubstr("it belongs to user 12345"));
}

TEST(OwnDirectory, MayBelongToRoot) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can become another user";
  const TempDir dir;
  ASSERT_EQ(chmod((dir / "").c_str(), 0755), 0);
  const std::string path = MakeWithMode(dir / "state", 0755);
  EXPECT_EXIT(_exit(seteuid(kStranger) == 0 && CheckOwnDirectory(path).ok() ? 0 : 1),
              testing::ExitedWithCode(0), "");
}

TEST(ReplaceFile, WritesNothingIntoAFileThatWasThere) {
  const TempDir dir;
  WriteFile(dir / "address.new", "theirs");
  const FileDescriptor theirs(open((dir / "address.new").c_str(), O_RDONLY | O_CLOEXEC));
  ASSERT_TRUE(ReplaceFile(dir / "address", "ours").ok());
  EXPECT_EQ(ReadFile(dir / "address"), "ours");
  EXPECT_EQ(ModeOf(dir / "address"), 0600u);
  std::string seen(6, '\0');
  EXPECT_TRUE(ReadAllAt(theirs.get(), seen, 0));
  EXPECT_EQ(seen, "theirs");
  EXPECT_FALSE(std::filesystem::exists(dir / "address.new"));
}

}  // namespace
}  // namespace fanmill
