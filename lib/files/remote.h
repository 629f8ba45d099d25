// The rules for folders in object stores: their URLs, the names of their objects, and the place and
// the label of a staged product. R222, R223
#ifndef FANMILL_LIB_FILES_REMOTE_H_
#define FANMILL_LIB_FILES_REMOTE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "lib/files/content.h"

namespace fanmill {

using RemoteFolder = pb::Remotes::Folder;

// Fanmill keeps these folders at the top of a remote one. No glob sees them.
inline constexpr char kStagingFolder[] = ".fanmill";
inline constexpr char kReplacedFolder[] = ".fanmill-replaced";
inline constexpr char kSharedFolder[] = ".fanmill-successes";

struct RemoteUrl {
  enum class Kind { kS3, kPublicS3, kWeb, kRclone };

  // The error does not repeat the text, which may have a secret.
  static absl::StatusOr<RemoteUrl> Parse(std::string_view text);

  Kind kind;
  std::string root;         // a bucket, the whole URL of a web folder, or NAME:PATH
  std::string prefix = {};  // within a bucket
};

// Adds the folder, or gives it a new URL.
absl::Status AddRemoteFolder(std::string_view path, std::string_view url, pb::Remotes& remotes);

// These return null for a local path. The pattern's literal start has to lie in the folder.
const RemoteFolder* RemoteFolderOf(const pb::Remotes& remotes, std::string_view path);
const RemoteFolder* RemoteFolderOfPattern(const pb::Remotes& remotes, std::string_view pattern);

// Returns true if the user has most likely meant a URL where a path belongs.
bool LooksLikeUrl(std::string_view path);
inline bool IsOnWeb(const RemoteFolder& folder) { return folder.url().starts_with("http"); }
inline bool IsPublic(const RemoteFolder& folder) {
  return IsOnWeb(folder) || folder.url().starts_with("s3+");
}
// REQUIRES: the path lies in the folder.
std::string UrlOf(const RemoteFolder& folder, std::string_view path);
// Returns the path that has this URL, or "" if it lies in no remote folder.
std::string PathOfUrl(const pb::Remotes& remotes, std::string_view url);

// Fails if the folder is read-only, or if another one has some of its objects too.
absl::Status CheckTakesProducts(const pb::Remotes& remotes, const RemoteFolder& folder);
// Fails if rclone would change the name.
absl::Status CheckObjectName(std::string_view path);
// Fails if a task cannot return a file at this path. REQUIRES: the path is remote.
absl::Status CheckProductPath(const pb::Remotes& remotes, const std::string& path);

// Returns the path of the folder that has the batch's products until they are published.
std::string StagingOf(const pb::Remotes& remotes, const RemoteFolder& folder, uint32_t batch);

// The metadata of a product, which names its task and its bytes.
struct ObjectLabel {
  // Returns a label of zeros for any other text.
  static ObjectLabel Parse(const std::string& text);
  std::string Text() const;

  uint64_t token = 0;
  uint64_t batch = 0;
  uint64_t number = 0;
  uint64_t content = 0;  // the start of a hash; 0: the object has no label
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_REMOTE_H_
