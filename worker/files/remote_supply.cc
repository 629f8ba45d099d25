#include "worker/files/remote_supply.h"

#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/remote/object_transfer.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/parallel.h"
#include "worker/files/return_list.h"

namespace fanmill {
namespace {

constexpr size_t kObjectsAtOnceMax = 8;
constexpr uint64_t kMovedObjectBytesMin = 16 << 20;
constexpr size_t kWritableKnownMax = 1024;

// Returns the indexes of the files that go to remote folders.
absl::StatusOr<std::vector<int>> ProductsIn(const pb::FileList& list, const pb::Remotes& remotes) {
  std::vector<int> products;
  for (int i = 0; i < list.files_size(); ++i) {
    const pb::FileEntry& file = list.files(i);
    const bool is_remote = RemoteFolderOf(remotes, file.path()) != nullptr;
    if (file.is_link() &&
        (is_remote ||
         RemoteFolderOf(remotes, PathBehindLink(file.path(), file.content().name()).value_or("")) !=
             nullptr))
      return CannotReturn(
          file.path(),
          "a link can neither lie in a remote folder nor lead into one; copy the file instead");
    if (!is_remote) continue;
    if (absl::Status fits = CheckProductPath(remotes, file.path()); !fits.ok()) return fits;
    products.push_back(i);
  }
  return products;
}

// rclone has the host's keys, and is not confined. So a ticket neither brings its own, nor uses a
// remote of the configuration in the worker's home. R302
absl::StatusOr<std::shared_ptr<const Rclone::Session>> ConnectForTicket(Rclone& rclone,
                                                                        const Errand& errand) {
  const std::string or_trust = ", or run fanmill trust " + errand.spec.owner();
  auto session = rclone.Connect(errand.watch);
  if (FaultOf(session.status()) == FileFault::kStore) {
    return FileError(FileFault::kStore,
                     absl::StrCat(session.status().message(),
                                  ". A host does not run the rclone of a ticket, so the "
                                  "administrator has to do that there",
                                  or_trust));
  }
  for (const RemoteFolder& folder : errand.spec.files().remote().folders()) {
    const absl::StatusOr<RemoteUrl> url = RemoteUrl::Parse(folder.url());
    if (!session.ok() || !url.ok() || url->kind != RemoteUrl::Kind::kRclone) continue;
    const std::string name = url->root.substr(0, url->root.find(':'));
    const std::string variable = "RCLONE_CONFIG_" + absl::AsciiStrToUpper(name) + "_TYPE";
    if ((*session)->variables.contains(variable)) continue;
    return FileError(FileFault::kStore,
                     absl::StrCat("a ticket cannot use the remote ", name,
                                  " of the worker's own configuration; the administrator can put ",
                                  variable, " and its settings into --remote-env", or_trust));
  }
  return session;
}

// Times one transfer. Small objects and outages do not show the speed of a link. R182
class RemoteTimer {
 public:
  explicit RemoteTimer(const Errand& errand) : errand_(errand) {}

  TransferWatch Watch() {
    return [this](const TransferNews& news) {
      if (!news.outage.empty()) has_met_outage_ = true;
      return errand_.watch(news);
    };
  }
  void Stop(uint64_t moved) const {
    if (moved >= Errand::kTimedBytesMin && !has_met_outage_)
      errand_.bytes.set_remote_us(errand_.bytes.remote_us() + (Now() - began_).count());
  }

 private:
  const Errand& errand_;
  const Instant began_ = Now();
  std::atomic<bool> has_met_outage_ = false;
};

}  // namespace

RemoteSupply::RemoteSupply(FileSupply& inner, WorkRoot& root, Rclone& rclone,
                           std::optional<uint64_t> cache_bytes_max)
    : inner_(inner),
      root_(root),
      rclone_(rclone),
      cache_(root, cache_bytes_max.value_or(0), cache_bytes_max ? kMovedObjectBytesMin : 0) {
  on_notice = [&inner](const std::string& text) { inner.on_notice(text); };
}

absl::StatusOr<RemoteSupply::Files> RemoteSupply::CommonFiles(const Errand& errand) {
  const absl::StatusOr<Files> files = inner_.CommonFiles(errand);
  return files.ok() ? WithObjects(errand, *files, ObjectCache::Use::kCommon) : files;
}

absl::StatusOr<TaskFiles> RemoteSupply::FilesOf(const Errand& errand, const TaskToRun& task) {
  absl::StatusOr<TaskFiles> files = inner_.FilesOf(errand, task);
  if (!files.ok() || !errand.spec.files().has_remote()) return files;
  if (absl::Status checked = CheckTargets(errand, task); !checked.ok()) return checked;
  absl::StatusOr<Files> own = WithObjects(errand, files->own, ObjectCache::Use::kOwn);
  if (!own.ok()) return own.status();
  files->own = *std::move(own);
  return files;
}

RemoteSupply::Files RemoteSupply::FetchAhead(const Errand& errand, const std::string& attachment) {
  return WithObjects(errand, inner_.FetchAhead(errand, attachment), ObjectCache::Use::kAhead)
      .value_or(nullptr);
}

absl::StatusOr<std::string> RemoteSupply::Return(const Errand& errand, Returned& returned) {
  const absl::Status staged = StageProducts(errand, returned);
  return staged.ok() ? inner_.Return(errand, returned) : staged;
}

// The output does not depend on the object store.
absl::Status RemoteSupply::SaveStopped(const Errand& errand, pb::Snapshot snapshot, Parcel parcel,
                                       Returned* returned) {
  absl::Status saved = returned != nullptr ? StageProducts(errand, *returned) : absl::OkStatus();
  saved.Update(inner_.SaveStopped(errand, std::move(snapshot), std::move(parcel),
                                  saved.ok() ? returned : nullptr));
  return saved;
}

absl::Status RemoteSupply::StageProducts(const Errand& errand, Returned& returned) {
  const pb::Remotes& remotes = errand.spec.files().remote();
  const absl::StatusOr<std::vector<int>> products = ProductsIn(returned.list, remotes);
  if (!products.ok()) return products.status();
  if (products->empty()) return absl::OkStatus();
  if (absl::Status connected = Connect(errand).status(); !connected.ok()) return connected;
  const ObjectStore store(rclone_, remotes, ObjectStore::Patience::kKeepsWork);
  RemoteTimer timer(errand);
  std::atomic<uint64_t> bytes = 0;
  const auto stage = [&](size_t i, const TransferWatch& watch) {
    const std::string path = returned.PathOf((*products)[i]);
    pb::FileEntry& file = *returned.list.mutable_files((*products)[i]);
    absl::Status staged = StageObject(store, errand.batch, returned.number, path, watch, file);
    if (!staged.ok() || file.object().staged().empty()) return staged;
    bytes += file.object().content().size();
    // Only a pipeline asks for a product by its content. All owners share these entries. R302
    if (errand.spec.group() != 0 && !errand.spec.is_confined())
      cache_.Keep(path, file.object().content());
    return staged;
  };
  absl::Status staged = RunParts(products->size(), timer.Watch(), stage, kObjectsAtOnceMax);
  timer.Stop(bytes);
  errand.bytes.set_to_remote(bytes);
  cache_.limit().Trim();
  return staged;
}

void RemoteSupply::MakeRoom() {
  inner_.MakeRoom();
  if (is_used_) cache_.limit().Trim(true);
}

absl::StatusOr<RemoteSupply::Files> RemoteSupply::WithObjects(const Errand& errand, Files files,
                                                              ObjectCache::Use use) {
  if (files == nullptr || !errand.spec.files().has_remote()) return files;
  // The result keeps the pins of the other files too.
  const std::shared_ptr<Furnishing> all(new Furnishing(root_), [this, files](Furnishing* used) {
    const bool has_pins = !used->pins.path().empty();
    delete used;
    if (has_pins) cache_.limit().Trim();
  });
  all->sources = files->sources;
  all->folders = files->folders;
  std::vector<Source*> objects;
  uint64_t bytes = 0;
  for (Source& source : all->sources) {
    if (!source.entry.has_object()) continue;
    const pb::Content& content = *source.entry.mutable_content() = source.entry.object().content();
    source.kind = Source::Kind::kInEntry;
    if (IsInline(content) && !content.name().empty()) continue;
    objects.push_back(&source);
    bytes += content.size();
  }
  if (objects.empty() || (use == ObjectCache::Use::kAhead && !cache_.limit().HasRoomAhead(bytes)))
    return all;
  const auto session = Connect(errand);
  absl::Status status = session.ok() ? all->pins.Make() : session.status();
  if (!status.ok()) return status;
  const ObjectStore store(rclone_, errand.spec.files().remote());
  const std::string endpoint = (*session)->Endpoint(store.remotes().endpoint());
  RemoteTimer timer(errand);
  std::atomic<uint64_t> downloaded = 0;
  const auto locate = [&](size_t i, const TransferWatch& watch) {
    objects[i]->path = absl::StrCat(all->pins.path(), "/", i);
    const absl::StatusOr<bool> is_new = cache_.Locate(store, endpoint, use, watch, *objects[i]);
    if (is_new.value_or(false)) downloaded += objects[i]->stamp.size;
    return is_new.status();
  };
  status = RunParts(objects.size(), timer.Watch(), locate, kObjectsAtOnceMax);
  if (absl::StrContains(status.message(), kHasChanged) &&
      errand.spec.files().remote().has_tools() && errand.spec.group() == 0)
    return absl::InvalidArgumentError(
        absl::StrCat(status.message(), "; fanmill retry --resend takes the new version"));
  if (!status.ok()) return status;
  timer.Stop(downloaded);
  errand.bytes.set_from_remote(errand.bytes.from_remote() + downloaded);
  errand.bytes.set_cached(errand.bytes.cached() + bytes - downloaded);
  return all;
}

// A host that cannot write the products must leave the task to another one. R114
absl::Status RemoteSupply::CheckTargets(const Errand& errand, const TaskToRun& task) {
  if (errand.spec.has_gang() && task.task != 0) return absl::OkStatus();  // It returns no files.
  const pb::Remotes& remotes = errand.spec.files().remote();
  for (const std::string& pattern :
       ExpandPaths(errand.spec.files().returned(), RecipeOf(errand.spec), task.payload, task.number,
                   ValuesAre::kLiteralInPatterns)) {
    const RemoteFolder* const folder = RemoteFolderOfPattern(remotes, pattern);
    if (folder == nullptr) continue;
    const auto session = Connect(errand);
    if (!session.ok()) return session.status();
    const std::string key =
        absl::StrCat((*session)->number, " ", remotes.endpoint(), " ", folder->url());
    if (const std::lock_guard lock(mutex_); writable_.contains(key)) continue;
    absl::Status checked =
        ObjectStore(rclone_, remotes).CheckWritable(*folder, false, errand.watch);
    if (!checked.ok()) return checked;
    const std::lock_guard lock(mutex_);
    if (writable_.size() == kWritableKnownMax) writable_.clear();
    writable_.insert(key);
  }
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<const Rclone::Session>> RemoteSupply::Connect(const Errand& errand) {
  static const bool has_certificates = !FindCertificates().empty();
  is_used_ = true;
  if (errand.spec.is_confined()) return ConnectForTicket(rclone_, errand);
  absl::Status fetched = has_certificates ? absl::OkStatus() : FetchTool(errand, kCertificatesTool);
  if (!fetched.ok()) return fetched;
  auto session = rclone_.Connect(errand.watch);
  if (FaultOf(session.status()) != FileFault::kStore) return session;
  fetched = FetchTool(errand, kRcloneTool);
  return fetched.ok() ? rclone_.Connect(errand.watch) : fetched;
}

// The tool stays pinned, because rclone may have to start again. The first certificates stay.
absl::Status RemoteSupply::FetchTool(const Errand& errand, const std::string& name) {
  pb::FileList list;
  for (const pb::FileEntry& file : errand.spec.files().remote().tools().files()) {
    if (file.path() == name && IsValid(file.content()) && !IsInline(file.content()))
      *list.add_files() = file;
  }
  const auto has_tool = [&] {
    if (!tools_.contains(name)) return false;
    const Source& source = tools_[name]->sources.front();
    return access(source.path.c_str(), F_OK) == 0 &&
           (name == kCertificatesTool || AreEqual(source.entry.content(), list.files(0).content()));
  };
  if (const std::lock_guard lock(mutex_); list.files().empty() || has_tool())
    return absl::OkStatus();
  const absl::StatusOr<Files> fetched = inner_.FetchSoftware(errand, list);
  const std::lock_guard lock(mutex_);
  if (!fetched.ok() || has_tool()) return fetched.status();
  const std::string& path = (tools_[name] = *fetched)->sources.front().path;
  chmod(path.c_str(), S_IRUSR | S_IXUSR);
  rclone_.UseTool(name, path);
  return absl::OkStatus();
}

}  // namespace fanmill
