// The pure rules for remote folders: URLs, names, labels and lists of files. R222, R223
#include "lib/files/remote.h"

#include <gtest/gtest.h>

#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/match.h"

namespace fanmill {
namespace {

pb::Remotes InAndOut(const char* in = "s3://lab/in", const char* out = "s3://lab/out") {
  pb::Remotes remotes;
  EXPECT_TRUE(AddRemoteFolder("in", in, remotes).ok()) << in;
  EXPECT_TRUE(AddRemoteFolder("out", out, remotes).ok()) << out;
  return remotes;
}

pb::FileEntry StagedEntry() {
  pb::FileEntry file;
  file.set_path("out/a");
  pb::Object& object = MakeObject(file);
  object.mutable_content()->set_size(kFileBytesMax);
  object.set_time_s(1'700'000'000);
  object.set_staged("09af");
  return file;
}

bool ParsesInList(const pb::FileEntry& file) {
  pb::FileList list;
  *list.add_files() = file;
  return ParseFileList(list.SerializeAsString()).has_value();
}

TEST(RemoteUrl, IsLiteralAndIgnoresAFinalSlash) {
  using enum RemoteUrl::Kind;
  const std::vector<std::pair<std::string, RemoteUrl>> cases = {
      {"s3://lab", {kS3, "lab"}},
      {"s3://my.lab-1/dt=1/a b%20?#*", {kS3, "my.lab-1", "dt=1/a b%20?#*"}},
      {"s3://lab/run:", {kS3, "lab", "run:"}},
      {"s3+anonymous://lab/a", {kPublicS3, "lab", "a"}},
      {"https://host:8443/a", {kWeb, "https://host:8443/a"}},
      {"http://[::1]", {kWeb, "http://[::1]"}},
      {"rclone:my store:lab/a", {kRclone, "my store:lab/a"}}};
  for (const auto& [text, expected] : cases) {
    for (const char* end : {"", "/"}) {
      const RemoteUrl url = RemoteUrl::Parse(text + end).value_or(RemoteUrl{kS3, "refused"});
      EXPECT_EQ(std::tie(url.kind, url.root, url.prefix),
                std::tie(expected.kind, expected.root, expected.prefix))
          << text << end;
    }
  }
}

TEST(RemoteUrl, IsRefusedWithoutItsText) {
  for (const char* text :
       {"", "hush", "s3", "s3://", "s3:///hush", "s3://../hush", "gs://hush", "s3://me:hush@lab",
        "s3://lab//hush", "s3://lab/../hush", "s3://lab/hush\n", "https://", "https://me:hush@host",
        "https://host/a?hush", "https://host/a#hush", "rclone:hush", "rclone::s3,key=hush:lab",
        "rclone:name,key=hush:lab", "rclone:/hush:a"}) {
    const absl::Status status = RemoteUrl::Parse(text).status();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << text;
    EXPECT_FALSE(absl::StrContains(status.message(), "hush")) << status;
  }
}

TEST(RemoteUrl, HasAtMost800Bytes) {
  std::string url = "s3://lab";
  while (url.size() < 800) url += "/a";
  EXPECT_TRUE(RemoteUrl::Parse(url).ok());
  EXPECT_FALSE(RemoteUrl::Parse(url + "a").ok());
}

TEST(RemoteFolders, LieSideBySideBelowTheProject) {
  pb::Remotes remotes = InAndOut();
  ASSERT_TRUE(AddRemoteFolder("data/raw", "s3://raw", remotes).ok());
  for (const char* path : {"", ".", "./", "/a", "..", "a/../b", "in/a", "data", ".fanmill/a"})
    EXPECT_FALSE(AddRemoteFolder(path, "s3://other", remotes).ok()) << path;
  EXPECT_EQ(remotes.folders_size(), 3);
}

TEST(RemoteFolders, TakeANewUrlAlsoAtTheirMaximum) {
  pb::Remotes remotes;
  for (int i = 0; i <= kRemoteFoldersMax; ++i)
    EXPECT_EQ(AddRemoteFolder(std::to_string(i), "s3://lab", remotes).ok(), i < kRemoteFoldersMax);
  ASSERT_TRUE(AddRemoteFolder("./0/", "s3://new/run/", remotes).ok());
  EXPECT_EQ(UrlOf(remotes.folders(0), "0/a/b"), "s3://new/run/a/b");
}

TEST(RemoteFolders, HaveThePathsAndPatternsThatStartInThem) {
  const pb::Remotes remotes = InAndOut();
  for (const char* path : {"in", "in/a", "in/*/b"}) {
    EXPECT_EQ(RemoteFolderOf(remotes, path), &remotes.folders(0)) << path;
    EXPECT_EQ(RemoteFolderOfPattern(remotes, path), &remotes.folders(0)) << path;
  }
  for (const char* path : {".", "inner/a", "a/in", "in*/a", "**/a"}) {
    EXPECT_EQ(RemoteFolderOf(remotes, path), nullptr) << path;
    EXPECT_EQ(RemoteFolderOfPattern(remotes, path), nullptr) << path;
  }
}

TEST(RemoteFolders, TakeProductsOnlyInAWritablePlaceOfTheirOwn) {
  const auto takes = [](const char* in, const char* out) {
    return CheckProductPath(InAndOut(in, out), "out/a").ok();
  };
  for (const char* out : {"s3://lab/inner", "s3://lab2/in", "s3://lab/in:2", "rclone:own:lab/in"})
    EXPECT_TRUE(takes("s3://lab/in", out)) << out;
  for (const char* out :
       {"s3://lab", "s3://lab/in/", "s3://lab/in/a", "s3+anonymous://other", "https://host"})
    EXPECT_FALSE(takes("s3://lab/in", out)) << out;
  EXPECT_FALSE(takes("s3+anonymous://lab", "s3://lab/out"));
  EXPECT_FALSE(takes("rclone:own:", "rclone:own:out"));
  EXPECT_FALSE(takes("rclone:own:/", "rclone:own:/out"));
}

TEST(RemoteFolders, RefuseReservedNamesAndThoseThatRcloneChanges) {
  for (const char* path :
       {"out/a b+%#?=&*", "out/\u00e9\u201a\u201c\u23ff\u2422\U0001f600", "out/.fanmillignore"})
    EXPECT_TRUE(CheckProductPath(InAndOut(), path).ok()) << path;
  for (const char* path : {"out", "out/.fanmill/a", "out/.fanmill-replaced/a", "out/\t", "out/\x7f",
                           "out/\xff", "out/\u201b", "out/\u2400", "out/\u2421b"})
    EXPECT_FALSE(CheckProductPath(InAndOut(), path).ok()) << path;
}

TEST(RemoteFolders, StageEachBatchUnderItsNumberAndToken) {
  pb::Remotes remotes = InAndOut();
  remotes.set_token(0xabc);
  EXPECT_EQ(StagingOf(remotes, remotes.folders(1), 12), "out/.fanmill/12-abc");
}

TEST(ObjectLabel, IsWholeOrEmpty) {
  const ObjectLabel label = ObjectLabel::Parse(ObjectLabel{UINT64_MAX, 2, 3, 4}.Text());
  EXPECT_EQ((std::vector{label.token, label.batch, label.number, label.content}),
            (std::vector<uint64_t>{UINT64_MAX, 2, 3, 4}));
  for (const char* text : {"", "1.2.3", "1.2.3.4.5", "1.2.3.x", "1.-2.3.4"})
    EXPECT_EQ(ObjectLabel::Parse(text).Text(), ObjectLabel().Text()) << text;
}

TEST(ListWithObjects, IsRejectedByAReaderThatIgnoresThem) {
  pb::FileEntry file = StagedEntry();
  EXPECT_TRUE(ParsesInList(file));
  file.clear_object();
  EXPECT_FALSE(ParsesInList(file));
}

TEST(ListWithObjects, IsRejectedWithAnInvalidEntry) {
  std::vector<pb::FileEntry> files(8, StagedEntry());
  files[0].mutable_object()->set_staged("../../a");
  files[1].mutable_object()->set_time_s(-1);
  files[2].mutable_object()->set_time_s(INT64_MAX);
  files[3].mutable_object()->mutable_content()->set_size(kFileBytesMax + 1);
  files[4].mutable_object()->mutable_content()->set_name("no hash");
  files[5].set_is_link(true);
  files[6].set_path("out/../a");
  files[7].clear_content();
  for (size_t i = 0; i < files.size(); ++i) EXPECT_FALSE(ParsesInList(files[i])) << i;
}

}  // namespace
}  // namespace fanmill
