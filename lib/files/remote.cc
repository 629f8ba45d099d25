#include "lib/files/remote.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "lib/core/printable.h"
#include "lib/files/paths.h"

namespace fanmill {
namespace {

constexpr size_t kUrlBytesMax = 800;  // A key of S3 has at most 1,024.

absl::Status WrongRemote(const std::string& why) { return absl::InvalidArgumentError(why); }

bool IsWordOf(std::string_view text, std::string_view signs) {
  return !text.empty() && std::ranges::all_of(text, [signs](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || signs.find(c) != signs.npos;
  });
}

std::string WithoutFinalSlashes(std::string_view url) {
  const bool may_be_root = url.starts_with("rclone:");
  while (url.ends_with('/') && !(may_be_root && url.ends_with(":/"))) url.remove_suffix(1);
  return std::string(url);
}

// A public bucket is the same place as a private one of that name.
std::string PlaceOf(const RemoteFolder& folder) {
  const RemoteUrl url = RemoteUrl::Parse(folder.url()).value_or(RemoteUrl());
  std::string place = JoinPath(url.root, url.prefix);
  if (url.kind == RemoteUrl::Kind::kRclone) place.insert(place.find(':') + 1, "/");
  return absl::StrJoin(PartsOfPath(place), "/");
}

}  // namespace

absl::StatusOr<RemoteUrl> RemoteUrl::Parse(std::string_view text) {
  const std::string url = WithoutFinalSlashes(text);
  if (url.size() > kUrlBytesMax) return WrongRemote("the URL has more than 800 bytes");
  if (!CheckObjectName(url).ok())
    return WrongRemote("the URL must be UTF-8 without control characters");
  if (const std::string_view scheme = "rclone:"; url.starts_with(scheme)) {
    const std::string root = url.substr(scheme.size());
    const size_t colon = root.find(':');
    if (colon != root.npos && IsWordOf(root.substr(0, colon), "_-.+@ "))
      return RemoteUrl{Kind::kRclone, root};
    return WrongRemote(
        "write rclone:NAME:PATH without inline settings; put those into rclone's configuration");
  }
  const std::string scheme = url.substr(0, url.find("://"));
  const std::string rest = url.substr(std::min(url.size(), scheme.size() + 3));
  const std::string host = rest.substr(0, rest.find('/'));
  if (scheme == "http" || scheme == "https") {
    if (IsWordOf(host, "_-.:[]") && rest.find_first_of("?#") == rest.npos)
      return RemoteUrl{Kind::kWeb, url};
    return WrongRemote(
        "a web URL needs a host, and cannot have a password, a query or a #, because Fanmill "
        "stores it; download such a file in a task");
  }
  if (scheme != "s3" && scheme != "s3+anonymous") {
    return WrongRemote(
        "unknown scheme, or no bucket (expected s3://BUCKET/PREFIX, s3+anonymous://BUCKET/PREFIX, "
        "https://HOST/PATH or rclone:NAME:PATH)");
  }
  if (!IsWordOf(host, "_-.") || !IsCleanPath(host)) {
    return WrongRemote(
        "the name of the bucket is invalid; put a server into AWS_ENDPOINT_URL, and keys into the "
        "other AWS_ variables");
  }
  if (!IsCleanPath(rest))
    return WrongRemote("the prefix cannot have '//', or '.' or '..' as a part");
  return RemoteUrl{scheme == "s3" ? Kind::kS3 : Kind::kPublicS3, host,
                   rest.substr(std::min(rest.size(), host.size() + 1))};
}

absl::Status AddRemoteFolder(std::string_view path, std::string_view url, pb::Remotes& remotes) {
  if (path.find(':') != path.npos || url.empty())
    return WrongRemote("name a folder and its URL, as in reads=s3://lab/reads");
  const std::string clean = CleanPath(path).value_or("");
  if (clean.empty() || IsWithin(clean, kStagingFolder) || !CheckObjectName(clean).ok()) {
    return WrongRemote(PathText(path) +
                       " cannot be remote; name a folder below the project's, with a relative path "
                       "and without '..'");
  }
  if (const absl::Status parsed = RemoteUrl::Parse(url).status(); !parsed.ok())
    return WrongRemote(absl::StrCat(PathText(clean), ": ", parsed.message()));
  RemoteFolder* folder = nullptr;
  for (RemoteFolder& other : *remotes.mutable_folders()) {
    if (other.path() == clean) {
      folder = &other;
    } else if (IsWithin(clean, other.path()) || IsWithin(other.path(), clean)) {
      return WrongRemote(
          absl::StrCat(PathText(std::max(clean, other.path())), " lies in the remote folder ",
                       PathText(std::min(clean, other.path())), "; put the two side by side"));
    }
  }
  if (folder == nullptr && remotes.folders_size() == kRemoteFoldersMax)
    return WrongRemote(absl::StrCat("at most ", kRemoteFoldersMax,
                                    " folders can be remote; name a folder above them"));
  if (folder == nullptr) folder = remotes.add_folders();
  folder->set_path(clean);
  folder->set_url(WithoutFinalSlashes(url));
  return absl::OkStatus();
}

const RemoteFolder* RemoteFolderOf(const pb::Remotes& remotes, std::string_view path) {
  for (const RemoteFolder& folder : remotes.folders()) {
    if (IsWithin(path, folder.path())) return &folder;
  }
  return nullptr;
}

const RemoteFolder* RemoteFolderOfPattern(const pb::Remotes& remotes, std::string_view pattern) {
  if (remotes.folders().empty()) return nullptr;
  const absl::StatusOr<PathPattern> parsed = PathPattern::Parse(pattern);
  return parsed.ok() ? RemoteFolderOf(remotes, parsed->Literal()) : nullptr;
}

bool LooksLikeUrl(std::string_view path) {
  const size_t end = path.find("://");
  return path.starts_with("rclone:") || (end != path.npos && IsWordOf(path.substr(0, end), "+"));
}

std::string UrlOf(const RemoteFolder& folder, std::string_view path) {
  return folder.url() + std::string(path.substr(folder.path().size()));
}

std::string PathOfUrl(const pb::Remotes& remotes, std::string_view url) {
  for (const RemoteFolder& folder : remotes.folders()) {
    if (IsWithin(url, folder.url()))
      return folder.path() + std::string(url.substr(folder.url().size()));
  }
  return "";
}

absl::Status CheckTakesProducts(const pb::Remotes& remotes, const RemoteFolder& folder) {
  const auto refusal = [&](const std::string& why) {
    return WrongRemote(absl::StrCat("cannot return files to the remote folder ",
                                    PathText(folder.path()), ": ", why));
  };
  if (IsPublic(folder)) return refusal("it is read-only; return them to another folder");
  for (const RemoteFolder& other : remotes.folders()) {
    if (other.path() != folder.path() &&
        (IsWithin(PlaceOf(other), PlaceOf(folder)) || IsWithin(PlaceOf(folder), PlaceOf(other))))
      return refusal("its URL overlaps that of " + PathText(other.path()) +
                     "; give each folder a prefix of its own");
  }
  return absl::OkStatus();
}

// rclone writes control characters as U+2400 to U+2421, quotes with U+201B, and widens the dots of
// "." and "..".
absl::Status CheckObjectName(std::string_view path) {
  bool is_plain = IsUtf8(path);
  for (size_t i = 0; is_plain && i < path.size(); ++i) {
    const std::string_view sign = path.substr(i, 3);
    const std::string_view part =
        i > 0 && path[i - 1] == '/' ? path.substr(i, path.find('/', i) - i) : "";
    is_plain = !absl::ascii_iscntrl(static_cast<unsigned char>(path[i])) && sign != "\u201b" &&
               (sign < "\u2400" || sign > "\u2421") && part != "\uff0e" && part != "\uff0e\uff0e";
  }
  if (is_plain) return absl::OkStatus();
  return WrongRemote(absl::StrCat(
      "rclone would change the name ", PathText(path),
      "; rename it to UTF-8 without control characters, wide dots, U+201B and U+2400 to U+2421"));
}

absl::Status CheckProductPath(const pb::Remotes& remotes, const std::string& path) {
  const RemoteFolder& folder = *RemoteFolderOf(remotes, path);
  const std::vector<std::string> parts = PartsOfPath(path.substr(folder.path().size()));
  const auto is_own = [](const std::string& part) {
    return part == kStagingFolder || part == kReplacedFolder || part == kSharedFolder;
  };
  if (parts.empty() || std::ranges::any_of(parts, is_own))
    return WrongRemote(
        absl::StrCat("cannot return ", PathText(path),
                     ": the remote folder needs that name itself; choose another one"));
  const absl::Status takes = CheckTakesProducts(remotes, folder);
  return takes.ok() ? CheckObjectName(path)
                    : WrongRemote(absl::StrCat(PathText(path), ": ", takes.message()));
}

std::string StagingOf(const pb::Remotes& remotes, const RemoteFolder& folder, uint32_t batch) {
  return absl::StrCat(folder.path(), "/", kStagingFolder, "/", batch, "-",
                      absl::Hex(remotes.token()));
}

ObjectLabel ObjectLabel::Parse(const std::string& text) {
  const std::vector<std::string> parts = absl::StrSplit(text, '.');
  ObjectLabel label;
  const bool is_valid = parts.size() == 4 && absl::SimpleAtoi(parts[0], &label.token) &&
                        absl::SimpleAtoi(parts[1], &label.batch) &&
                        absl::SimpleAtoi(parts[2], &label.number) &&
                        absl::SimpleAtoi(parts[3], &label.content);
  return is_valid ? label : ObjectLabel();
}

std::string ObjectLabel::Text() const {
  return absl::StrCat(token, ".", batch, ".", number, ".", content);
}

}  // namespace fanmill
