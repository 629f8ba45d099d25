#include "pipeline/graph/copies.h"

#include <algorithm>
#include <functional>

#include "absl/strings/str_cat.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/listing.h"
#include "pipeline/graph/success.h"

namespace fanmill::pipeline {
namespace {

using SharedProduct = rows::SharedSuccess::Product;

bool IsFile(const SharedProduct& product) { return !product.path().ends_with('/'); }

// Successes with the same files replace each other. Without files, only the task can name them.
uint64_t PlaceOf(const rows::SharedSuccess& shared, const std::string& id, const Words& returns) {
  std::vector<std::string_view> parts;
  for (const SharedProduct& product : shared.products()) {
    if (IsFile(product)) parts.emplace_back(product.path());
  }
  if (parts.empty()) {
    parts = {"", id};
    parts.insert(parts.end(), returns.begin(), returns.end());
  }
  std::ranges::sort(parts);
  return MarkOf(Digest::Of(parts));
}

}  // namespace

Copies::Copies(Graph& graph, Record& record, Versions& versions)
    : graph_(graph),
      record_(record),
      versions_(versions),
      maker_(MarkOf(Digest::Of({HostName(), record.folder().path()}))),
      began_(Now().time_since_epoch() + UnixOffset()) {}

bool Copies::MayHave(NodeId task) {
  const RemoteFolder* const folder = FolderFor(task);
  return folder != nullptr && !RecordIn(*folder).empty();
}

bool Copies::MayHaveAny(const std::string& remote_folder) {
  return !RecordIn(*RemoteFolderOf(graph_.pipeline().remotes, remote_folder)).empty();
}

std::optional<rows::SharedSuccess> Copies::Find(NodeId task, const std::string& key,
                                                const std::set<std::string>& remade) {
  const RemoteFolder* const folder = FolderFor(task);
  if (folder == nullptr) return std::nullopt;
  const auto has_other_bytes = [this](const SharedProduct& product) {
    const Record::File* const known = record_.FindFile(product.path());
    const Digest digest = known != nullptr ? known->version.digest : Digest();
    return digest != Digest() && digest.view() != product.digest();
  };
  for (rows::SharedSuccess& shared : RecordIn(*folder).Find(key)) {
    const bool may_spare_readers = std::ranges::any_of(shared.products(), has_other_bytes);
    const auto is_intact = [&](const SharedProduct& product) {
      const bool is_deleted =
          IsFile(product) && graph_.SettingsOf(task).is_temporary && !folder_.Has(product.path());
      return is_deleted ? may_spare_readers || !remade.contains(product.path()) : IsIntact(product);
    };
    if (FitsReturns(task, shared) && std::ranges::all_of(shared.products(), is_intact) &&
        folder_.fault().ok())
      return std::move(shared);
  }
  return std::nullopt;
}

std::optional<rows::SharedSuccess> Copies::FindMaker(NodeId task, const FileSet& products) {
  const RemoteFolder* const folder = FolderFor(task);
  const auto is_own = [this](const FileAt& file) {
    return file.is_folder() || record_.IsWritten(file.path);
  };
  if (folder == nullptr || std::ranges::all_of(products, is_own)) return std::nullopt;
  rows::SharedSuccess paths;
  for (const FileAt& product : products) paths.add_products()->set_path(product.path);
  std::optional<rows::SharedSuccess> shared = RecordIn(*folder).FindAt(PlaceOf(paths, "", {}));
  if (shared && FitsReturns(task, *shared) &&
      std::ranges::all_of(shared->products(), std::bind_front(&Copies::IsIntact, this)))
    return shared;
  return std::nullopt;
}

// A temporary product gets no mark. Its maker deletes it, because this key may only read.
bool Copies::Adopt(NodeId task, const rows::SharedSuccess& shared, rows::Success& success) {
  for (const SharedProduct& product : shared.products()) {
    const std::string& path = product.path();
    const FileVersion version{folder_.StampOf(path), Digest::From(product.digest())};
    AddHashed(*success.mutable_products(), path, version.digest);
    if (!IsFile(product)) continue;
    if (version.stamp.mode == 0) {
      versions_.SetDeleted(path, version.digest);
      continue;
    }
    pb::FileEntry entry;
    entry.mutable_object()->mutable_content()->set_size(product.size());
    entry.set_is_executable(product.is_executable());
    entry.set_mode(product.mode());
    record_.objects().Set(path, version.digest, entry, product.label());
    Record::File& file = record_.files()[path];
    if (!graph_.SettingsOf(task).is_temporary) file.written = MarkOf(version.digest);
    file.is_fresh = false;
    versions_.Set(path, version, false);
  }
  success.set_identity(shared.identity());
  success.set_run_us(shared.run_us());
  success.set_start_unix_us(shared.end_unix_us());
  success.set_end_unix_us(shared.end_unix_us());
  success.set_sample(shared.sample());
  success.set_maker(shared.maker());
  return shared.maker() != maker_;
}

void Copies::OnSuccess(NodeId task, const rows::Success& success) {
  const auto is_remote = [this](const rows::Hashed& each) { return folder_.IsRemote(each.name()); };
  if (!folder_.has_remote() || !graph_.task(task).has_returns ||
      !std::ranges::all_of(success.products(), is_remote))
    return;
  offered_.emplace_back(task, Digest::From(success.key()));
  offered_mark_ += MarkFor(success);
}

void Copies::OnNewRound() {
  offered_.clear();
  offered_mark_ = 0;
}

void Copies::Share() {
  if (offered_.empty() || offered_mark_ == record_.shared_mark() || !folder_.fault().ok()) return;
  // The tasks do not depend on it, so it waits through no outage.
  const ObjectStore store = folder_.index().store().With(ObjectStore::Patience::kNone);
  std::map<const RemoteFolder*, absl::Status> used;
  uint64_t mark = 0;
  bool has_run = false;
  rows::Success success;
  for (const auto& [task, key] : offered_) {
    if (!record_.successes().FindByKey(key.text(), success)) continue;
    mark += MarkFor(success);
    const RemoteFolder* const folder = FolderFor(task);
    const auto shared = folder == nullptr ? std::nullopt : Describe(task, success);
    if (!shared) continue;
    has_run |= graph_.dag()[task].state == Vertex::State::kDone;
    SharedRecord& record = records_.try_emplace(folder->path(), *folder).first->second;
    if (!used.contains(folder)) used[folder] = record.Read(store, notices_);
    record.Put(*shared);
  }
  absl::Status status;
  for (const auto& [folder, read] : used) {
    const auto is_dead = std::bind_front(&Copies::IsDead, this, std::cref(*folder));
    status.Update(read.ok() ? records_.at(folder->path()).Write(store, is_dead) : read);
  }
  if (status.ok()) return record_.SetSharedMark(mark);
  // A key that only reads has no results of its own.
  if (has_run) {
    notices_.push_back(
        absl::StrCat("other copies cannot reuse this run until a further run has "
                     "stored its successes: ",
                     status.message()));
  }
}

// Returns the folder of the task's first product, or null unless all its products are remote.
const RemoteFolder* Copies::FolderFor(NodeId task) const {
  if (!folder_.has_remote()) return nullptr;
  const RemoteFolder* first = nullptr;
  for (const std::string& pattern : ReturnsOf(graph_.pipeline(), graph_.task(task))) {
    const RemoteFolder* const folder = RemoteFolderOfPattern(graph_.pipeline().remotes, pattern);
    if (folder == nullptr) return nullptr;
    if (first == nullptr) first = folder;
  }
  return first;
}

// An outage must not repeat the tasks, but a key may lack the right to read the records.
SharedRecord& Copies::RecordIn(const RemoteFolder& folder) {
  const auto [entry, is_new] = records_.try_emplace(folder.path(), folder);
  SharedRecord& shared = entry->second;
  if (!is_new) return shared;
  folder_
      .Ask([&] {
        absl::Status read = shared.Read(folder_.index().store(), notices_);
        if (read.ok() || FaultOf(read) == FileFault::kOutage || absl::IsCancelled(read))
          return read;
        notices_.push_back(
            absl::StrCat("cannot reuse the tasks of other copies: ", read.message()));
        return absl::OkStatus();
      })
      .IgnoreError();
  Foresee(shared);
  return shared;
}

// Requests the objects together, but not those in the folders of other settings.
void Copies::Foresee(const SharedRecord& shared) {
  const Definition& pipeline = graph_.pipeline();
  std::set<std::string> tops;
  for (uint32_t stage = 0; stage < pipeline.stages.size(); ++stage) {
    for (const StageGlob& glob : graph_.tree().ReturnsOf(stage)) tops.insert(glob.folder());
  }
  std::vector<SharedProduct> products;
  Words paths;
  shared.ForEach([&](const rows::SharedSuccess& success) {
    for (const SharedProduct& product : success.products()) {
      const auto has = [&](const std::string& top) {
        return top.empty() || IsWithin(product.path(), top);
      };
      if (!IsFile(product) || !folder_.IsRemote(product.path()) ||
          !(pipeline.is_plain() || std::ranges::any_of(tops, has)))
        continue;
      products.push_back(product);
      paths.push_back(WithEscapes(product.path()));
    }
  });
  folder_.Foresee(std::exchange(paths, {}), ObjectIndex::Reach::kFolders);
  for (const SharedProduct& product : products) {
    if (Compare(product) == Match::kByLabel) paths.push_back(product.path());
  }
  versions_.labels().Foresee(std::move(paths));
}

// A success must not make any other path a product of the task, or leave out a literal one.
bool Copies::FitsReturns(NodeId task, const rows::SharedSuccess& shared) const {
  const Words patterns = ReturnsOf(graph_.pipeline(), graph_.task(task));
  std::set<std::string> missing;
  for (const std::string& pattern : patterns) {
    if (!IsOpen(pattern)) missing.insert(WithoutEscapes(pattern));
  }
  for (const SharedProduct& product : shared.products()) {
    const std::string path = product.path().substr(0, product.path().find_last_not_of('/') + 1);
    const auto covers = [&](const std::string& pattern) { return PatternCovers(pattern, path); };
    if (missing.erase(path) == 0 && std::ranges::none_of(patterns, covers)) return false;
    if (!folder_.IsRemote(path)) return false;
  }
  return missing.empty();
}

// The maker has seen the label after the second of this version, so a listing is enough for it.
Copies::Match Copies::Compare(const SharedProduct& product) const {
  const Stamp now = folder_.StampOf(product.path());
  if (!S_ISREG(now.mode) || now.size != product.size()) return Match::kNo;
  if (now.changed_s == product.time_s() && !product.is_fresh()) return Match::kYes;
  const Record::File* const known = record_.FindFile(product.path());
  if (known != nullptr && !known->is_fresh && known->version.stamp == now &&
      known->version.digest.view() == product.digest())
    return Match::kYes;
  return product.label() == 0 ? Match::kNo : Match::kByLabel;
}

bool Copies::IsIntact(const SharedProduct& product) {
  if (!IsFile(product)) return true;  // An empty folder exists only in the record.
  const Match match = Compare(product);
  return match == Match::kYes ||
         (match == Match::kByLabel && versions_.labels().Of(product.path()) == product.label());
}

// Returns nothing if a product has changed, or if no task has written it.
std::optional<rows::SharedSuccess> Copies::Describe(NodeId task,
                                                    const rows::Success& success) const {
  rows::SharedSuccess shared;
  for (const rows::Hashed& own : success.products()) {
    SharedProduct& product = *shared.add_products();
    product.set_path(own.name());
    product.set_digest(own.digest());
    if (!IsFile(product)) continue;
    const Record::File* const file = record_.FindFile(own.name());
    const Digest digest = Digest::From(own.digest());
    if (file == nullptr || file->version.digest != digest || digest == Digest())
      return std::nullopt;
    if (file->is_deleted) continue;
    const std::optional<pb::FileEntry> entry = record_.objects().Find(own.name(), digest);
    if (!entry) return std::nullopt;
    product.set_label(record_.objects().LabelOf(own.name(), digest));
    product.set_size(file->version.stamp.size);
    product.set_time_s(file->version.stamp.changed_s);
    product.set_is_fresh(file->is_fresh);
    product.set_is_executable(entry->is_executable());
    product.set_mode(entry->mode());
  }
  std::sort(shared.mutable_products()->begin(), shared.mutable_products()->end(),
            [](const auto& one, const auto& other) { return one.path() < other.path(); });
  shared.set_key(success.key());
  shared.set_place(PlaceOf(shared, success.id(), ReturnsOf(graph_.pipeline(), graph_.task(task))));
  shared.set_identity(IdentityOf(success));
  shared.set_run_us(success.run_us());
  shared.set_end_unix_us(success.end_unix_us() != 0 ? success.end_unix_us() : began_.count());
  shared.set_sample(success.sample());
  shared.set_maker(success.maker() != 0 ? success.maker() : maker_);
  shared.set_is_temporary(graph_.SettingsOf(task).is_temporary);
  if (success.has_implied()) *shared.mutable_implied() = WithHashedNames(success.implied());
  shared.set_values(MarkOfValues(graph_.pipeline(), success));
  for (const rows::Hashed& input : success.inputs())
    shared.add_inputs(MarkOf(Digest::From(input.digest())));
  return shared;
}

// It judges only by the listings so far, which may be older than a recent success.
bool Copies::IsDead(const RemoteFolder& folder, const rows::SharedSuccess& shared) const {
  const auto is_missing = [&](const SharedProduct& product) {
    return IsFile(product) && IsWithin(product.path(), folder.path()) &&
           folder_.index().KnownKindOf(product.path()) == PathFacts::Kind::kMissing;
  };
  return !shared.is_temporary() && shared.end_unix_us() < began_.count() &&
         std::ranges::any_of(shared.products(), is_missing);
}

// The stamp of an object covers its URL.
uint64_t Copies::MarkFor(const rows::Success& success) const {
  uint64_t mark = MarkOf(Digest::From(success.key())) + IdentityOf(success);
  for (const rows::Implied::Input& input : success.implied().inputs())
    mark += MarkOf(Digest::From(input.digest()));
  for (const rows::Hashed& product : success.products()) {
    const Record::File* const file = record_.FindFile(product.name());
    if (file == nullptr || product.name().ends_with('/')) continue;
    const Stamp& stamp = file->version.stamp;
    mark += stamp.inode * (2 * static_cast<uint64_t>(stamp.changed_s) + (file->is_fresh ? 1 : 0));
  }
  return mark;
}

}  // namespace fanmill::pipeline
