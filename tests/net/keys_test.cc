#include "lib/net/keys.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>

#include "tests/os/temp_dir.h"

namespace fanmill {
namespace {

std::string WhyNot(const std::string& path) {
  const absl::StatusOr<KeyPair> key = LoadKeyFile(path);
  return key.ok() ? "" : std::string(key.status().message());
}

TEST(Keys, LoadsWhatItMade) {
  const TempDir dir;
  const std::string path = dir / "key";
  ASSERT_TRUE(MakeKeyFile(path).ok());
  struct stat file = {};
  ASSERT_EQ(stat(path.c_str(), &file), 0);
  EXPECT_EQ(file.st_mode & 07777, 0600u);
  const absl::StatusOr<KeyPair> key = LoadKeyFile(path);
  ASSERT_TRUE(key.ok()) << key.status();
  EXPECT_EQ(ReadFile(path), key->public_key + " " + key->secret_key + "\n");
}

TEST(Keys, NeverOverwritesAKey) {
  const TempDir dir;
  const std::string path = dir / "key";
  ASSERT_TRUE(MakeKeyFile(path).ok());
  const std::string before = ReadFile(path);
  const absl::Status again = MakeKeyFile(path);
  EXPECT_EQ(std::string(again.message()),
            "could not create the key file " + path +
                ": file exists; choose another name (a key is never overwritten)");
  EXPECT_EQ(ReadFile(path), before);
}

TEST(Keys, RefusesAFileThatOthersCanRead) {
  const TempDir dir;
  const std::string path = dir / "key";
  ASSERT_TRUE(MakeKeyFile(path).ok());
  for (const mode_t mode : {0640, 0604, 0660, 0601}) {
    ASSERT_EQ(chmod(path.c_str(), mode), 0);
    EXPECT_EQ(WhyNot(path), "cannot use the key file " + path +
                                ": other users can access it; run chmod 600 " + path);
  }
  ASSERT_EQ(chmod(path.c_str(), 0400), 0);
  EXPECT_EQ(WhyNot(path), "");
}

TEST(Keys, RefusesAFileOfSomebodyElse) {
  if (geteuid() != 0) GTEST_SKIP() << "only root can give files away";
  const TempDir dir;
  const std::string path = dir / "key";
  ASSERT_TRUE(MakeKeyFile(path).ok());
  ASSERT_EQ(chown(path.c_str(), 12345, 0), 0);
  EXPECT_EQ(WhyNot(path), "cannot use the key file " + path +
                              ": it belongs to user 12345, not to you; make a copy that belongs to "
                              "you");
}

TEST(Keys, RefusesSymbolicLinksPipesAndFolders) {
  const TempDir dir;
  ASSERT_TRUE(MakeKeyFile(dir / "key").ok());
  ASSERT_EQ(symlink((dir / "key").c_str(), (dir / "link").c_str()), 0);
  EXPECT_EQ(WhyNot(dir / "link"), "cannot use the key file " + dir / "link" +
                                      ": it is a symbolic link; use the path of the file itself");
  ASSERT_EQ(mkfifo((dir / "pipe").c_str(), 0600), 0);
  EXPECT_EQ(WhyNot(dir / "pipe"), "cannot use the key file " + dir / "pipe" +
                                      ": it is not a regular file; use a regular file");
  ASSERT_EQ(mkdir((dir / "folder").c_str(), 0700), 0);
  EXPECT_NE(WhyNot(dir / "folder"), "");
  EXPECT_EQ(WhyNot(dir / "nothing"),
            "could not read the key file " + dir / "nothing" +
                ": no such file or directory; for a new cluster, create one with fanmill "
                "keygen");
}

TEST(Keys, RefusesWhatIsNoKey) {
  const TempDir dir;
  const std::string path = dir / "key";
  ASSERT_TRUE(MakeKeyFile(path).ok());
  const std::string good = ReadFile(path);
  const std::string other = RandomKeyPair().secret_key;
  const std::string no_key =
      "cannot use the key file " + path +
      ": it does not contain a Fanmill key; for a new cluster, create one with fanmill keygen";
  for (const std::string& text :
       {std::string(), good.substr(1), good + "x", good.substr(0, 40), std::string(1000, 'x'),
        good.substr(0, 41) + other + "\n", "~" + good.substr(1)}) {
    WriteFile(path, text);
    EXPECT_EQ(WhyNot(path), no_key) << text;
  }
  WriteFile(path, std::string(81, '\0'));
  EXPECT_NE(WhyNot(path).find("it contains a NUL byte"), std::string::npos);
  WriteFile(path, good);
  EXPECT_EQ(WhyNot(path), "");
}

TEST(Keys, TakesAFileThatWasSavedOnWindows) {
  const TempDir dir;
  const std::string path = dir / "key";
  ASSERT_TRUE(MakeKeyFile(path).ok());
  const std::string line = ReadFile(path).substr(0, 81);
  WriteFile(path, "\xef\xbb\xbf" + line + "\r\n");
  const absl::StatusOr<KeyPair> key = LoadKeyFile(path);
  ASSERT_TRUE(key.ok()) << key.status();
  EXPECT_EQ(key->public_key + " " + key->secret_key, line);
}

}  // namespace
}  // namespace fanmill
