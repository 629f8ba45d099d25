#include "lib/remote/object_store.h"

#include <algorithm>
#include <ctime>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/remote/temporary_folder.h"
#include "lib/transfer/file_fault.h"

namespace fanmill {
namespace {

constexpr int kQuickTriesMax = 3;
constexpr int64_t kClocksDifferSecondsMax = 3600;  // S3 refuses a client beyond 15 minutes.

// With its own inner encoding, rclone translates no name.
constexpr char kPlainNames[] = ",encoding='Slash,Ctl,Del,Dot'";
// Without filesOnly, rclone takes a failed request for a missing file.
constexpr char kStatOptions[] = R"("opt":{"noMimeType":true,"filesOnly":true,"metadata":true})";
constexpr char kListOptions[] = R"("opt":{"noMimeType":true})";
constexpr char kDeepListOptions[] = R"("opt":{"noMimeType":true,"recurse":true})";

std::string Setting(const char* name, const std::string& value) {
  return value.empty()
             ? ""
             : absl::StrCat(",", name, "='", absl::StrReplaceAll(value, {{"'", "''"}}), "'");
}

// Returns rclone's name for the root of the URL.
std::string RootOf(const RemoteUrl& url, const pb::Remotes& remotes,
                   const Rclone::Session& session) {
  if (url.kind == RemoteUrl::Kind::kRclone) return url.root;
  if (url.kind == RemoteUrl::Kind::kWeb)
    return absl::StrCat(":http", Setting("url", url.root + "/"), ":");
  const std::string endpoint =
      session.Endpoint(remotes.endpoint(), url.kind == RemoteUrl::Kind::kS3);
  const char* const provider = session.variables.contains("RCLONE_S3_PROVIDER") ? ""
                               : endpoint.empty()                               ? "AWS"
                                                                                : "Other";
  return absl::StrCat(":s3", Setting("provider", provider), Setting("endpoint", endpoint),
                      Setting("region", session.Region(remotes.region())),
                      url.kind == RemoteUrl::Kind::kS3
                          ? ",env_auth=true"
                          : ",env_auth=false,access_key_id='',secret_access_key=''",
                      kPlainNames, ":", url.root);
}

std::string UnusedPathIn(const RemoteFolder& folder) {
  return absl::StrCat(folder.path(), "/", kStagingFolder, "/probe-", absl::Hex(RandomId()));
}

int64_t NewestTimeIn(const RcloneReply& reply) {
  int64_t newest = 0;
  for (const ObjectFacts& object : reply.objects)
    newest = std::max(newest, object.is_folder ? 0 : object.time_s);
  return newest;
}

// A web server may lack ranges. An ETag is no checksum with KMS, but that needs TLS, which protects
// the bytes itself.
const char* OptionsOfDownload(const RemoteFolder& folder, const std::string& endpoint) {
  if (IsOnWeb(folder)) return R"("_config":{"MultiThreadStreams":0})";
  return endpoint.starts_with("http://") ? R"("_config":{"IgnoreChecksum":false})" : "";
}

const char* CureFor(const std::string& refusal) {
  const auto has = [&refusal](const char* sign) { return absl::StrContains(refusal, sign); };
  if (has("certificate"))
    return "; name the file of its authority in SSL_CERT_FILE, also on each host";
  if (has("HTTPS client") || has("valid URI"))
    return "; start AWS_ENDPOINT_URL with the server's http:// or https://";
  if (has("config profile"))
    return "; this machine lacks that profile, so give it the keys themselves";
  if (has("config file")) return "; add that remote with rclone config, also on each host";
  return has("AccessDenied")
             ? "; the key needs the rights to list and read, and for products to write and delete"
             : "";
}

absl::Status FinalError(const StoreError& error, const RemoteFolder& folder,
                        const std::string& path, bool writes, bool lists,
                        const std::string& endpoint) {
  using enum StoreError::Kind;
  const std::string start = writes ? "cannot write to " : "cannot read ";
  const std::string of_store = absl::StrCat(start, folder.url(), ": ");
  const std::string of_object =
      absl::StrCat(start, PathText(UrlOf(folder, path)), ": ", error.cause);
  if (IsPublic(folder) && !endpoint.empty() &&
      (error.kind == kNoFolder || error.kind == kRefused)) {
    return FileError(
        FileFault::kStore,
        absl::StrCat(of_store, error.kind == kNoFolder ? "the bucket does not exist" : error.cause,
                     " at your endpoint ", endpoint,
                     "; for a public bucket on another server, define a remote with "
                     "rclone config, and write rclone:NAME:BUCKET/PREFIX"));
  }
  switch (error.kind) {
    case kNoObject:
      return lists ? FileError(FileFault::kStore, of_object) : absl::NotFoundError(of_object);
    case kNoFolder:
      return FileError(
          FileFault::kStore,
          of_store +
              "the bucket does not exist; check its name and AWS_ENDPOINT_URL, or create it");
    case kBadObject:
      return absl::InvalidArgumentError(
          absl::StrContains(error.cause, "InvalidObjectState") ||
                  absl::StrContains(error.cause, "restore first")
              ? absl::StrCat(PathText(UrlOf(folder, path)), " is archived; restore it")
              : of_object);
    case kOtherRegion:
      return FileError(FileFault::kStore,
                       of_store + "the bucket lies in another region; set AWS_REGION");
    case kDiskFull:
      return FileError(FileFault::kTarget, of_object);
    case kDamaged:
    case kUnexplained:
      return FileError(FileFault::kObject, of_object);
    case kBadKey:
      return FileError(FileFault::kStore,
                       absl::StrCat(of_store, error.cause,
                                    "; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, for hosts "
                                    "with --remote-env FILE"));
    default:
      return IsOnWeb(folder)
                 ? FileError(FileFault::kObject, of_object)
                 : FileError(FileFault::kStore, of_store + error.cause + CureFor(error.cause));
  }
}

}  // namespace

// An absolute path is local.
struct ObjectStore::Request {
  bool writes() const { return !to.empty() ? !to.starts_with('/') : method == "deletefile"; }
  const std::string& remote_path() const { return !to.empty() && writes() ? to : path; }

  std::string method;
  std::string path;
  std::string to = {};
  std::string options = {};  // further members of the JSON object
};

struct ObjectStore::Answer {
  RcloneReply reply;
  std::optional<StoreError> error = {};
  std::string endpoint = {};     // of a request to S3 without a key; empty: that of AWS
  bool has_new_session = false;  // The next request may get a renewed key.
};

absl::StatusOr<ObjectFacts> ObjectStore::Stat(const std::string& path,
                                              const TransferWatch& watch) const {
  const absl::StatusOr<RcloneReply> reply = Call({"stat", path, "", kStatOptions}, watch);
  if (!reply.ok()) return reply.status();
  if (reply->objects.empty()) return absl::NotFoundError(PathText(path) + " does not exist");
  return reply->objects.front();
}

absl::StatusOr<std::vector<ObjectFacts>> ObjectStore::List(const std::string& folder, bool is_deep,
                                                           const TransferWatch& watch) const {
  absl::StatusOr<RcloneReply> reply =
      Call({"list", folder, "", is_deep ? kDeepListOptions : kListOptions}, watch);
  if (!reply.ok()) return reply.status();
  return std::move(reply->objects);
}

absl::Status ObjectStore::Download(const std::string& path, const std::string& local,
                                   const TransferWatch& watch) const {
  return Call({"copyfile", path, local}, watch).status();
}

absl::Status ObjectStore::Upload(const std::string& local, const std::string& path,
                                 const ObjectLabel& label, const TransferWatch& watch,
                                 const std::string& media_type) const {
  const auto header = [](const char* name, const std::string& value) {
    return absl::StrCat(R"({"Key":")", name, R"(","Value":)", JsonString(value), "}");
  };
  return Call({"copyfile", local, path,
               absl::StrCat(
                   R"("_config":{"UploadHeaders":[)", header("X-Amz-Meta-Fanmill", label.Text()),
                   media_type.empty() ? "" : "," + header("Content-Type", media_type), "]}")},
              watch)
      .status();
}

absl::Status ObjectStore::Move(const std::string& from, const std::string& to,
                               const TransferWatch& watch) const {
  return Call({"movefile", from, to}, watch).status();
}

absl::Status ObjectStore::Delete(const std::string& path, const TransferWatch& watch) const {
  const absl::Status deleted = Call({"deletefile", path}, watch).status();
  return absl::IsNotFound(deleted) ? absl::OkStatus() : deleted;
}

absl::Status ObjectStore::DeleteFolder(const std::string& path, const TransferWatch& watch) const {
  return Call({"purge", path}, watch).status();
}

void ObjectStore::AwaitSettled(const std::string& path, int64_t time_s) const {
  if (time_s < std::time(nullptr) - kClocksDifferSecondsMax) return;
  const Instant start = rclone_.ContactWith(RemoteFolderOf(remotes_, path)->url()).clock_start;
  const Duration left = start + Seconds(time_s + 1) - Now();
  if (left > Duration{0}) WaitFor(std::min(left, Seconds(1)));
}

// A public bucket may serve its objects without a listing.
absl::Status ObjectStore::CheckReadable(const RemoteFolder& folder,
                                        const TransferWatch& watch) const {
  if (IsOnWeb(folder)) return absl::OkStatus();
  const absl::Status listed = List(UnusedPathIn(folder), false, watch).status();
  return IsPublic(folder) && absl::StrContains(listed.message(), "AccessDenied") ? absl::OkStatus()
                                                                                 : listed;
}

absl::Status ObjectStore::CheckWritable(const RemoteFolder& folder, bool moves,
                                        const TransferWatch& watch) const {
  if (absl::Status takes = CheckTakesProducts(remotes_, folder); !takes.ok()) return takes;
  const absl::StatusOr<RcloneReply> store = Call({"fsinfo", folder.path()}, watch);
  if (!store.ok()) return store.status();
  if (!store->can_move) {
    return absl::InvalidArgumentError(absl::StrCat(
        "cannot return files to ", folder.url(),
        ": it can neither move nor copy on its server; return them to another folder"));
  }
  const TemporaryFolder local;
  const std::string first = UnusedPathIn(folder);
  const std::string last = moves ? UnusedPathIn(folder) : first;
  absl::Status status = ReplaceFile(local / "probe", "", false);
  if (status.ok()) status = Upload(local / "probe", first, {}, watch);
  if (!status.ok()) return status;
  status = moves ? Move(first, last, watch) : Stat(first, watch).status();
  if (absl::IsNotFound(status)) status = absl::OkStatus();  // The first reply was lost.
  With(Patience::kNone).Delete(status.ok() ? last : first, watch).IgnoreError();
  return status;
}

absl::StatusOr<RcloneReply> ObjectStore::Call(const Request& request,
                                              const TransferWatch& watch) const {
  using enum StoreError::Kind;
  const RemoteFolder* const folder = RemoteFolderOf(remotes_, request.remote_path());
  if (folder == nullptr)
    return absl::InvalidArgumentError(PathText(request.remote_path()) +
                                      " lies in no remote folder");
  OutageWatch outage(rclone_, folder->url(), patience_, watch);
  const TransferWatch with_outage = [&](const TransferNews&) {
    return outage.OnTick([&](const TransferWatch& limited) {
      // A simple web server answers nothing else during a download.
      if (IsOnWeb(*folder)) return request.method != "stat";
      const absl::StatusOr<Answer> probe =
          CallOnce(*folder, {"stat", UnusedPathIn(*folder), "", kStatOptions}, limited);
      if (probe.ok() && !probe->error) rclone_.OnAnswer(folder->url(), false, 0);
      return probe.ok() && (!probe->error || probe->error->kind != kOutage);
    });
  };
  for (int tries = 0;;) {
    absl::StatusOr<Answer> answer = CallAndCheck(*folder, request, with_outage);
    if (!answer.ok()) return answer.status();
    const std::optional<StoreError>& error = answer->error;
    if (!error && request.method != "fsinfo")
      rclone_.OnAnswer(folder->url(), request.writes(), NewestTimeIn(answer->reply));
    if (!error) return std::move(answer->reply);
    // The first of several parallel requests finds the region for the others.
    if ((error->kind == kDamaged || error->kind == kOtherRegion || answer->has_new_session) &&
        ++tries < kQuickTriesMax)
      continue;
    const bool keeps_work = patience_ == Patience::kKeepsWork;
    const Rclone::Contact contact = rclone_.ContactWith(folder->url());
    const bool is_refusal = error->kind == kRefused || error->kind == kNoFolder;
    const bool is_outage =
        error->kind == kOutage || (error->kind == kBadKey && contact.has_answered) ||
        (is_refusal && keeps_work && contact.has_written && request.method != "movefile");
    if (!is_outage)
      return FinalError(*error, *folder, request.remote_path(), request.writes(),
                        request.method == "list", answer->endpoint);
    if (absl::Status waited = outage.OnFailure(error->cause); !waited.ok()) return waited;
  }
}

absl::StatusOr<ObjectStore::Answer> ObjectStore::CallAndCheck(const RemoteFolder& folder,
                                                              const Request& request,
                                                              const TransferWatch& watch) const {
  using enum StoreError::Kind;
  absl::StatusOr<Answer> answer = CallOnce(folder, request, watch);
  if (!answer.ok()) return answer;
  std::optional<StoreError>& error = answer->error;
  if (error && error->kind == kUnexplained &&
      !(IsPublic(folder) && rclone_.ContactWith(folder.url()).has_answered)) {
    absl::StatusOr<Answer> listed =
        CallOnce(folder, {"list", UnusedPathIn(folder), "", kListOptions}, watch);
    return !listed.ok() || listed->error ? listed : CallOnce(folder, request, watch);
  }
  if (request.method != "list" || !answer->reply.objects.empty()) return answer;
  if (error && error->kind == kNoFolder) {  // A store without buckets has real folders.
    const absl::StatusOr<Answer> store = CallOnce(folder, {"fsinfo", folder.path()}, watch);
    if (store.ok() && !store->error && !store->reply.has_buckets) error.reset();
  } else if (!error) {  // rclone takes any web page for an empty listing.
    const absl::StatusOr<Answer> unused =
        CallOnce(folder, {"stat", UnusedPathIn(folder), "", kStatOptions}, watch);
    if (!unused.ok()) return unused.status();
    if (!unused->reply.objects.empty()) error = {kOutage, "a web page answers in its place"};
  }
  return answer;
}

absl::StatusOr<ObjectStore::Answer> ObjectStore::CallOnce(const RemoteFolder& folder,
                                                          const Request& request,
                                                          const TransferWatch& watch) const {
  using enum StoreError::Kind;
  const auto outage = [](absl::string_view why) {
    return Answer{{}, StoreError{kOutage, std::string(why)}};
  };
  const absl::StatusOr<RemoteUrl> url = RemoteUrl::Parse(folder.url());
  if (!url.ok()) return url.status();
  const auto session = rclone_.Connect(watch);
  // An rclone that has worked may have been killed during its next start.
  if (FaultOf(session.status()) == FileFault::kStore &&
      rclone_.ContactWith(folder.url()).has_answered)
    return outage(session.status().message());
  if (!session.ok()) return session.status();
  const auto key_of = [&](const std::string& path) {
    return JoinPath(url->prefix, path.substr(std::min(path.size(), folder.path().size() + 1)));
  };
  const auto place = [&](const char* root, const char* key, const std::string& path) {
    const bool is_local = path.starts_with('/');
    return absl::StrCat("\"", root, "\":",
                        JsonString(is_local ? absl::StrCat(":local", kPlainNames, ":/")
                                            : RootOf(*url, remotes_, **session)),
                        ",\"", key, "\":", JsonString(is_local ? path.substr(1) : key_of(path)));
  };
  const std::string places = request.to.empty() ? place("fs", "remote", request.path)
                                                : place("srcFs", "srcRemote", request.path) + "," +
                                                      place("dstFs", "dstRemote", request.to);
  const bool is_list = request.method == "list";
  std::string options = request.to.starts_with('/')
                            ? OptionsOfDownload(folder, (*session)->Endpoint(remotes_.endpoint()))
                            : request.options;
  // Some kinds of remote skip an unreadable folder, and only count the error.
  const std::string group = is_list && url->kind == RemoteUrl::Kind::kRclone
                                ? absl::StrCat(R"(group":"list)", RandomId(), "\"")
                                : "";
  if (!group.empty()) options += ",\"_" + group;
  const absl::StatusOr<std::string> body = (*session)->process->Post(
      "operations/" + request.method,
      absl::StrCat("{", places, options.empty() ? "" : ",", options, "}"), watch);
  if (absl::IsAborted(body.status())) return outage(body.status().message());
  if (!body.ok()) return body.status();
  std::optional<RcloneReply> reply = ParseRcloneReply(*body);
  if (reply && reply->error.empty() && !group.empty()) {
    const auto counts = ParseRcloneReply(
        (*session)->process->Post("core/stats", "{\"" + group + "}", watch).value_or(""));
    counts ? void(reply->error = counts->skipped_error) : reply.reset();
  }
  if (!reply ||
      (reply->error.empty() && !reply->has_answer && (is_list || request.method == "stat")))
    return outage("the reply of rclone is incomplete");
  Answer answer{*std::move(reply)};
  if (!answer.reply.error.empty())
    answer.error = StoreError::Of((*session)->WithoutSecrets(answer.reply.error));
  answer.has_new_session =
      answer.error && answer.error->is_about_key && rclone_.OnRefusedKey(**session);
  if (url->kind == RemoteUrl::Kind::kPublicS3)
    answer.endpoint = (*session)->Endpoint(remotes_.endpoint(), false);
  const size_t above = is_list ? JoinPath(key_of(request.path), "x").size() - 1 : 0;
  for (ObjectFacts& object : answer.reply.objects) object.path.erase(0, above);
  return answer;
}

}  // namespace fanmill
