// The replies and errors of rclone, in the forms of its version 1.73. R222
#include "lib/remote/replies.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

namespace fanmill {
namespace {

constexpr char kListing[] = R"({"list": [
  {"Path": "in/a", "Size": 5000000000, "ModTime": "1970-01-01T01:01:40.999+01:00", "IsDir": false},
  {"Path": "in/b", "Size": -1, "ModTime": "2000-01-01T00:00:00Z", "IsDir": true}]})";

RcloneReply ReplyOf(const std::string& json) {
  return ParseRcloneReply(json).value_or(RcloneReply());
}

std::string S3Error(const std::string& operation, int status, const std::string& text) {
  return "operation error S3: " + operation +
         ", https response error StatusCode: " + std::to_string(status) +
         ", RequestID: 18F67A9E, HostID: dd9025ba, api error " + text;
}

std::string NoConnection(const std::string& key) {
  return "operation error S3: HeadObject, https response error StatusCode: 0, RequestID: , "
         "HostID: , request send failed, Head \"http://127.0.0.1:1/lab/" +
         key + "\": dial tcp 127.0.0.1:1: connect: connection refused";
}

TEST(RcloneReply, GivesVersionsInWholeSeconds) {
  const std::vector<ObjectFacts> objects = ReplyOf(kListing).objects;
  ASSERT_EQ(objects.size(), 2);
  EXPECT_EQ(objects[0].path, "in/a");
  EXPECT_TRUE(objects[0].HasVersion(5'000'000'000, 100));
  EXPECT_FALSE(objects[0].is_folder);
  EXPECT_TRUE(objects[1].is_folder);
  EXPECT_EQ(objects[1].time_s, 0);
}

TEST(RcloneReply, GivesTheLabelOfOneObject) {
  const RcloneReply reply = ReplyOf(R"({"item": {"Path": "a", "Size": 0, "IsDir": false,
      "ModTime": "2000-01-01T00:00:00Z", "Metadata": {"fanmill": "1.2.3.4", "tier": "STANDARD"}}})");
  ASSERT_EQ(reply.objects.size(), 1);
  EXPECT_EQ(reply.objects[0].label.Text(), "1.2.3.4");
}

TEST(RcloneReply, IsNoAnswerIfItIsCutOrHasFailed) {
  for (size_t size = 0; size + 1 < sizeof kListing; ++size)
    EXPECT_FALSE(ParseRcloneReply(std::string(kListing, size))) << size;
  for (const char* json : {"{}", "[]", "<html>", R"({"list": [{"Path": "a"}]})", R"({"item": 1})",
                           R"({"error": "EOF", "input": {"list": []}})"})
    EXPECT_FALSE(ReplyOf(json).has_answer) << json;
  EXPECT_EQ(ReplyOf(R"({"error": "EOF", "status": 500})").error, "EOF");
}

TEST(RcloneReply, MayBeAnEmptyAnswer) {
  for (const char* json : {R"({"list": []})", R"({"item": null})"})
    EXPECT_TRUE(ReplyOf(json).has_answer && ReplyOf(json).objects.empty()) << json;
}

TEST(RcloneReply, AllowsAMoveIfTheServerMovesOrCopies) {
  EXPECT_TRUE(ReplyOf(R"({"Features": {"Copy": true, "Move": false}})").can_move);
  EXPECT_TRUE(ReplyOf(R"({"Features": {"Copy": false, "Move": true}})").can_move);
  EXPECT_FALSE(ReplyOf(R"({"Features": {"Copy": false, "Move": false}})").can_move);
}

TEST(RcloneReply, ShowsAnOldProgram) {
  for (const char* json : {R"({"decomposed": [1, 68, 0]})", R"({"decomposed": [2, 0]})"})
    EXPECT_TRUE(IsRecentRclone(json)) << json;
  for (const char* json : {R"({"decomposed": [1, 67, 9]})", R"({"decomposed": []})", "{}", ""})
    EXPECT_FALSE(IsRecentRclone(json)) << json;
}

TEST(StoreError, SeparatesOutagesFromRefusalsAndMissingObjects) {
  using enum StoreError::Kind;
  const std::vector<std::pair<std::string, StoreError::Kind>> cases = {
      {"object not found", kNoObject},
      {S3Error("CopyObject", 404, "NoSuchKey"), kNoObject},
      {S3Error("CopyObject", 400, "InvalidArgument: Copy Source must mention the source bucket"),
       kNoObject},  // from SeaweedFS
      {"error in ListJSON: directory not found", kNoFolder},
      {S3Error("PutObject", 404, "NoSuchBucket"), kNoFolder},
      {S3Error("GetObject", 403, "InvalidObjectState"), kBadObject},
      {"corrupted on transfer: sizes differ", kDamaged},
      {"write /cache/a: no space left on device", kDiskFull},
      {NoConnection("a"), kOutage},
      {S3Error("ListObjects", 500, "InternalError"), kOutage},
      {S3Error("HeadObject", 503, "ServiceUnavailable"), kOutage},
      {S3Error("PutObject", 429, "TooManyRequests"), kOutage},
      {S3Error("PutObject", 400, "ExpiredToken"), kOutage},
      {S3Error("ListObjects", 403, "SignatureDoesNotMatch"), kBadKey},
      {S3Error("HeadObject", 403, "Forbidden"), kUnexplained},
      {S3Error("PutObject", 403, "AccessDenied"), kRefused},
      {"didn't find section in config file (\"name\")", kRefused}};
  for (const auto& [text, kind] : cases) EXPECT_EQ(StoreError::Of(text).kind, kind) << text;
}

TEST(StoreError, DoesNotDependOnTheNameOfTheObject) {
  for (const char* key : {"logs/NoSuchBucket.txt", "InvalidTokenException.java", "BadDigest"})
    EXPECT_EQ(StoreError::Of(NoConnection(key)).kind, StoreError::Kind::kOutage) << key;
}

TEST(StoreError, HasAShortCause) {
  EXPECT_EQ(StoreError::Of(NoConnection("a")).cause, "connection refused");
  EXPECT_EQ(StoreError::Of(S3Error("PutObject", 403, "AccessDenied: Access Denied.")).cause,
            "AccessDenied: Access Denied");
}

}  // namespace
}  // namespace fanmill
