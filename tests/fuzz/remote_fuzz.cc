// URLs, labels, and rclone's replies and errors: an accepted URL has no place for a secret, each
// object fits into a list of files, and a cause is one short line.
#include "absl/strings/match.h"
#include "lib/core/check.h"
#include "lib/files/paths.h"
#include "lib/files/remote.h"
#include "lib/remote/replies.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

bool IsSafeUrl(const std::string& text) {
  const absl::StatusOr<RemoteUrl> url = RemoteUrl::Parse(text);
  FANMILL_CHECK(!absl::StrContains(url.status().message(), "hush"));
  if (!url.ok()) return false;
  const std::string& root = url->root;
  if (url->kind == RemoteUrl::Kind::kWeb) {
    FANMILL_CHECK(root.find('?') == root.npos);
    FANMILL_CHECK(root.find('@') >= root.find('/', root.find("//") + 2));
  } else if (url->kind == RemoteUrl::Kind::kRclone) {
    FANMILL_CHECK(root.find(':') > 0 && root.find(':') < root.find_first_of(",=/"));
  } else {
    FANMILL_CHECK(root.find_first_of(":@/") == root.npos);
    FANMILL_CHECK(IsCleanPath(root) && (url->prefix.empty() || IsCleanPath(url->prefix)));
  }
  pb::Remotes remotes;
  FANMILL_CHECK(AddRemoteFolder("in", text, remotes).ok());
  const absl::StatusOr<RemoteUrl> stored = RemoteUrl::Parse(remotes.folders(0).url());
  FANMILL_CHECK(stored.ok() && stored->root == root && stored->prefix == url->prefix);
  return true;
}

bool IsStableLabel(const std::string& text) {
  const ObjectLabel label = ObjectLabel::Parse(text);
  FANMILL_CHECK(ObjectLabel::Parse(label.Text()).Text() == label.Text());
  return label.content != 0;
}

bool IsUsableReply(const std::string& text) {
  const bool is_recent = IsRecentRclone(text);
  const std::optional<RcloneReply> reply = ParseRcloneReply(text);
  if (!reply) return is_recent;
  for (const ObjectFacts& object : reply->objects)
    FANMILL_CHECK(object.time_s >= 0 && object.time_s <= UINT32_MAX);
  return true;
}

}  // namespace

std::vector<std::string> Samples() {
  return {
      "s3://hush/a b/\u00e9/",
      "s3+anonymous://lab/hush",
      "https://hush:8443/a@b",
      "rclone:hush:lab/a,b=c",
      "18446744073709551615.2.3.4",
      R"({"list":[{"Path":"a","Size":1,"ModTime":"2100-01-01T00:00:00.5+01:00","IsDir":false}]})",
      R"({"item":{"Path":"a","Size":-1,"IsDir":false,"Metadata":{"fanmill":"1.2.3.4"}}})",
      R"({"Features":{"Copy":true,"BucketBased":true},"decomposed":[1,68,0]})",
      R"({"error":"StatusCode: 403, HostID: , api error AccessDenied: Access Denied."})",
      R"({"error":"Get \"http://host/a\": dial tcp 127.0.0.1:1: connection refused"})"};
}

bool Holds(std::string_view input) {
  const std::string text(input);
  const std::string cause = StoreError::Of(text).cause;
  FANMILL_CHECK(cause.size() <= 1000 && cause.find_first_of("\n\r\x1b") == cause.npos);
  FANMILL_CHECK(ParseRcloneReply("{\"error\":" + JsonString(text) + "}").has_value());
  return IsSafeUrl(text) || IsStableLabel(text) || IsUsableReply(text);
}

}  // namespace fanmill::fuzz
