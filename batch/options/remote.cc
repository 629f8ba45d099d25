#include "batch/options/remote.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <mutex>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/flags/checks.h"
#include "lib/flags/option_text.h"
#include "lib/net/own_cluster.h"
#include "lib/os/process.h"
#include "lib/os/variables_file.h"
#include "lib/terminal/command.h"
#include "lib/transfer/file_fault.h"

namespace fanmill::cli {
namespace {

constexpr Duration kFirstContactMax = Seconds(15);

std::string FileOfCluster() {
  if (const char* const named = std::getenv("FANMILL_REMOTE_ENV")) return named;
  const std::string& state = OwnRemoteSettings().state;
  return FollowPathFile((state.empty() ? OwnState() : state) + kVariablesPathFile).value_or("");
}

// Returns "" if the user's own variables name an identity.
std::string FileOfVariables() {
  return OwnVariable("AWS_ACCESS_KEY_ID").empty() && OwnVariable("AWS_PROFILE").empty()
             ? FileOfCluster()
             : "";
}

// Empty folders do not count, because a project often has them in place of its data.
bool HasLocalFiles(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::file_status status = fs::symlink_status(path, error);
  if (!fs::is_directory(status)) return fs::exists(status);
  for (fs::recursive_directory_iterator next(path, error), end; !error && next != end;
       next.increment(error)) {
    if (!fs::is_directory(next->symlink_status(error))) return true;
  }
  return false;
}

struct PackedTools {
  PackedTools() {
    for (const auto& [name, path] :
         {std::pair<const char*, std::string>(kCertificatesTool, FindCertificates()),
          {kRcloneTool, FindRclone()}}) {
      if (path.empty()) continue;
      pb::FileEntry& file = *list.add_files();
      file.set_path(name);
      status.Update(parcel.AddFile(path, WatchRemoteWork, file));
    }
  }

  pb::FileList list;
  Parcel parcel;
  absl::Status status;
};

const PackedTools& OwnTools() {
  static const auto* const tools = new PackedTools;
  return *tools;
}

}  // namespace

RemoteSettings& OwnRemoteSettings() {
  static auto* const settings = new RemoteSettings;
  return *settings;
}

Rclone& OwnRclone() {
  static auto* const rclone =
      new Rclone({.variables_file = FileOfVariables,
                  .file_wins = false,
                  .first_patience = OwnRemoteSettings().is_patient
                                        ? RemotePatience()
                                        : std::min(kFirstContactMax, RemotePatience()),
                  .on_notice = Say});
  return *rclone;
}

ObjectIndex& IndexOfObjects(const pb::Remotes& remotes) {
  static std::mutex mutex;
  static auto* const indexes = new std::map<std::string, ObjectIndex>;
  std::string key;
  for (const RemoteFolder& folder : remotes.folders())
    absl::StrAppend(&key, folder.path(), "\n", folder.url(), "\n");
  const std::lock_guard lock(mutex);
  if (!indexes->contains(key)) indexes->try_emplace(key, ObjectStore(OwnRclone(), remotes));
  return indexes->at(key);
}

absl::Status WatchRemoteWork(const TransferNews& news) {
  if (!news.outage.empty() && OwnRemoteSettings().gives_up())
    return FileError(FileFault::kOutage, std::string(news.outage));
  return SignalSeen() == 0 ? absl::OkStatus() : absl::CancelledError("interrupted");
}

Option* AddRemoteOption(CommandSpec& app, std::vector<std::string>& entries) {
  return app
      .AddOption("--remote", entries,
                 "keep FOLDER in an object store, such as s3://BUCKET/PREFIX. The hosts move its "
                 "files directly, with rclone")
      ->Check(NotEmpty)
      ->ValueName("FOLDER=URL");
}

absl::Status AddRemoteOptions(const std::vector<std::string>& entries, pb::Remotes& remotes) {
  std::set<std::string> named;
  for (const std::string& entry : entries) {
    const std::string folder = entry.substr(0, entry.find('='));
    absl::Status added =
        AddRemoteFolder(folder, entry.substr(std::min(entry.size(), folder.size() + 1)), remotes);
    if (added.ok() && !named.insert(CleanPath(folder).value_or("")).second)
      added = absl::InvalidArgumentError(PathText(folder) + " is named twice; drop one of them");
    if (!added.ok()) return absl::InvalidArgumentError(absl::StrCat("--remote: ", added.message()));
  }
  return absl::OkStatus();
}

absl::Status OpenRemotes(const std::string& directory, pb::Remotes& remotes) {
  for (const RemoteFolder& folder : remotes.folders()) {
    if (!HasLocalFiles(JoinPath(directory, folder.path()))) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        PathText(folder.path()), " cannot be remote, because it has local files; move them to ",
        folder.url(), " or aside, or choose another name"));
  }
  const auto session = OwnRclone().Connect(WatchRemoteWork);
  if (!session.ok()) return session.status();
  // The hosts would send the requests for a public bucket to the endpoint of the profile too.
  const bool are_all_private = std::ranges::none_of(
      remotes.folders(), [](const RemoteFolder& each) { return IsPublic(each) && !IsOnWeb(each); });
  remotes.set_endpoint((*session)->Endpoint(remotes.endpoint(), are_all_private));
  remotes.set_region((*session)->Region(remotes.region()));
  if (remotes.token() == 0) remotes.set_token(RandomId());
  if (remotes.endpoint().find_first_of("@?") == std::string::npos) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "AWS_ENDPOINT_URL cannot have a password or a query, because Fanmill stores it; put the keys "
      "into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
}

// Only one thread of a command submits.
absl::Status CheckRemoteTargets(const pb::Remotes& remotes,
                                const std::vector<std::string>& patterns,
                                const TransferWatch& watch) {
  static auto* const checked = new std::set<std::string>;
  for (const std::string& pattern : patterns) {
    const RemoteFolder* const folder = RemoteFolderOfPattern(remotes, pattern);
    if (folder == nullptr || !checked->insert(folder->path()).second) continue;
    RETURN_IF_ERROR(ObjectStore(OwnRclone(), remotes).CheckWritable(*folder, true, watch));
  }
  return absl::OkStatus();
}

absl::Status CheckRemotesOf(const pb::Spec& spec, const std::string& each) {
  const pb::Files& files = spec.files();
  if (!files.has_remote()) return absl::OkStatus();
  for (const RemoteFolder& folder : files.remote().folders()) {
    RETURN_IF_ERROR(
        ObjectStore(OwnRclone(), files.remote()).CheckReadable(folder, WatchRemoteWork));
  }
  google::protobuf::RepeatedPtrField<std::string> words = files.returned();
  words.MergeFrom(files.returned_failed());
  return CheckRemoteTargets(files.remote(),
                            each.empty() || spec.packed()
                                ? std::vector<std::string>(words.begin(), words.end())
                                : ExpandPaths(words, RecipeOf(spec), each, 1, ValuesAre::kPaths));
}

absl::Status AddRemoteTools(pb::Spec& spec) {
  if (!spec.files().has_remote()) return absl::OkStatus();
  *spec.mutable_files()->mutable_remote()->mutable_tools() = OwnTools().list;
  return OwnTools().status;
}

const Parcel& RemoteTools() { return OwnTools().parcel; }

bool IsInRemoteEnv(std::string_view entry) {
  const auto entries = ReadVariablesFile(FileOfCluster());
  return entries.ok() && std::ranges::count(*entries, entry) > 0;
}

// A driver runs in another directory.
std::vector<std::string> RemoteVariables() {
  std::vector<std::string> entries = {"FANMILL_RCLONE=" + FindRclone()};
  const std::string key = OwnVariable("AWS_ACCESS_KEY_ID");
  const bool uses_file = key.empty() ? ReadVariablesFile(FileOfCluster()).ok()
                                     : IsInRemoteEnv("AWS_ACCESS_KEY_ID=" + key);
  // The driver then follows a later change of the file.
  if (uses_file && OwnVariable("AWS_PROFILE").empty())
    entries.insert(entries.end(),
                   {"AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_SESSION_TOKEN="});
  for (const char* name :
       {"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "RCLONE_S3_ENDPOINT", "RCLONE_S3_PROVIDER",
        "RCLONE_S3_SERVER_SIDE_ENCRYPTION", "RCLONE_S3_SSE_KMS_KEY_ID", "RCLONE_S3_STORAGE_CLASS",
        "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE", "AWS_EC2_METADATA_DISABLED",
        "FANMILL_REMOTE_PATIENCE"}) {
    if (const char* const value = std::getenv(name);
        value != nullptr && !absl::StrContains(value, '@'))
      entries.push_back(absl::StrCat(name, "=", value));
  }
  std::error_code error;
  for (const char* name : {"AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE", "AWS_CA_BUNDLE",
                           "SSL_CERT_FILE", "RCLONE_CONFIG", "FANMILL_REMOTE_ENV"}) {
    if (const char* const path = std::getenv(name))
      entries.push_back(absl::StrCat(name, "=", std::filesystem::absolute(path, error).string()));
  }
  return entries;
}

}  // namespace fanmill::cli
