#include "pipeline/graph/record.h"

#include <algorithm>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "lib/os/process.h"
#include "lib/transfer/listing.h"
#include "pipeline/graph/history.h"

namespace fanmill::pipeline {
namespace {

constexpr float kLoadFactor = 0.5;
constexpr uint64_t kRowsPerWrite = 1000;
constexpr int kStampNumbers = 7;

std::string SettingRow(const rows::Setting& setting) {
  rows::RecordRow row;
  *row.mutable_setting() = setting;
  return row.SerializeAsString();
}

std::string SharedRow(uint64_t mark) {
  rows::RecordRow row;
  row.set_shared(mark);
  return row.SerializeAsString();
}

std::string HistoryRow(const std::string& history) {
  rows::RecordRow row;
  row.set_history(history);
  return row.SerializeAsString();
}

// Returns the row's bytes with only its listing, so that Tidy copies no outdated fact with it.
std::string ListingRow(const rows::RecordRow& row, std::string_view bytes) {
  if (row.files().empty() && row.success().empty() && row.history().empty() && !row.has_setting() &&
      row.shared() == 0)
    return std::string(bytes);
  rows::RecordRow alone;
  *alone.mutable_listing() = row.listing();
  return alone.SerializeAsString();
}

bool IsPlausible(const rows::Success& success) {
  return IsRecordedTime(success.ready_unix_us()) && IsRecordedTime(success.start_unix_us()) &&
         IsRecordedTime(success.end_unix_us()) && IsRecordedTime(success.run_us());
}

// Returns true if the path has a file with other bytes than the product. It reads no file that
// dates from the task's run.
bool IsReplaced(const std::string& path, const rows::Hashed& product, const rows::Success& task) {
  const Stamp now = Stamp::OfName(AT_FDCWD, path.c_str());
  const int64_t modified_us = now.modified_ns / 1000;
  if (!S_ISREG(now.mode) ||
      (modified_us >= task.start_unix_us() && modified_us <= task.end_unix_us()))
    return false;
  const absl::StatusOr<FileVersion> version = ReadVersion(path);
  return version.ok() && version->digest.text() != product.digest();
}

}  // namespace

bool Record::File::IsWrittenAt(const std::string& path) const {
  if (written == 0) return false;
  const std::string link = LinkTargetAt(path);
  if (!link.empty() && MarkOfLink(link) == written) return true;
  const FileVersion now = PresentVersion(path, version);
  return now.stamp.mode != 0 && MarkOf(now.digest, link) == written;
}

Record::Record(std::string path, std::string folder)
    : folder_(std::move(folder)),
      boot_(BootId() | 1),
      log_(std::make_unique<RowLog>(std::move(path))) {}

absl::Status Record::Read(const ParkedRows::Remotes& remotes) {
  // In a sparse table, most look-ups touch only one entry.
  files_.max_load_factor(kLoadFactor);
  rows::RecordRow row;
  rows::Success success;
  absl::Status read = log_->Read([&](std::string_view bytes) {
    if (!row.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
    for (const rows::File& file : row.files()) {
      if (parked_.Park(file, remotes)) {
        parked_claims_.insert(claims_.Take(file.claim()));
      } else {
        Take(file);
      }
    }
    if (!row.success().empty() && success.ParseFromString(row.success()) && IsPlausible(success) &&
        !parked_.Park(success, remotes)) {
      successes_.Take(success, row.success(), IndexOf(success.stage()));
      if (lacks_marks_) TakeMarks(success);
    }
    if (row.has_listing()) listings_[row.listing().digest()] = ListingRow(row, bytes);
    if (row.has_setting()) claims_.Take(row.setting());
    if (row.shared() != 0) shared_mark_ = row.shared();
    if (row.history().empty()) return;
    history_ = row.history();
    successes_.OnHistory();
    parked_.OnHistory();
  });
  read_bytes_ = log_->size();
  return read;
}

void Record::SetStages(const Definition& pipeline) {
  folder_.SetRemotes(pipeline.remotes);
  ForeseeObjects(true);
  if (const auto setting = claims_.SetPresent(pipeline)) log_->Add(SettingRow(*setting));
  std::vector<int16_t> present(std::exchange(stages_, {}).size(), kOfRemovedStage);
  const auto recorded = std::exchange(indexes_, {});
  for (const Stage& stage : pipeline.stages) {
    const int16_t index = IndexOf(stage.name);
    if (recorded.contains(stage.name)) present[recorded.at(stage.name)] = index;
  }
  for (const Settings& settings : pipeline.settings) {
    if (settings.is_temporary) temporary_stages_.insert(static_cast<int>(settings.stage));
  }
  for (auto& [path, file] : files_) {
    if (file.stage >= 0) file.stage = present[file.stage];
    if (file.lacks_mark && file.written == 0)
      file.kind = rows::File::ARRIVING;  // It has no success.
    if (IsTemporary(file)) temporary_folders_.emplace(FolderOf(path));
    if (file.stage == kOfRemovedStage && file.version.stamp.mode != 0 &&
        !folder_.HasVersion(path, file.version))
      file.stage = kSource;  // The user has replaced it.
  }
  recorded_tasks_.resize(stages_.size());
  successes_.Renumber(present);
  for (const auto& [id, entry] : successes_.last()) {
    if (entry.stage >= 0 && entry.has_run && recorded_tasks_[entry.stage] < kTasksMax)
      ++recorded_tasks_[entry.stage];
  }
  FindReplacedWithoutStamp();
}

// A product has no stamp if it was young at the end of its run, or unsynced at a reboot. Its task
// still has its digest.
void Record::FindReplacedWithoutStamp() {
  std::unordered_map<File*, bool> is_original;
  rows::Success success;
  for (const auto& [id, entry] : successes_.last()) {
    if (entry.stage != kOfRemovedStage || !successes_.Load(entry, success)) continue;
    for (const rows::Hashed& product : success.products()) {
      if (StageOfFile(product.name()) != kOfRemovedStage) continue;
      File& file = files_[product.name()];
      if (file.version.stamp.mode == 0)
        is_original[&file] |= !IsReplaced(PathIn(folder_.path(), product.name()), product, success);
    }
  }
  for (const auto& [file, is_kept] : is_original) {
    if (!is_kept) file->stage = kSource;
  }
}

absl::Status Record::Tidy() {
  const auto is_gone = [this](const auto& file) {
    if (file.second.is_current ||
        (IsTemporary(file.second) && file.second.kind == rows::File::PRODUCT))
      return false;
    if (file.second.is_claimed && file.first.ends_with('/') && folder_.IsRemote(file.first))
      return false;
    const mode_t mode = folder_.OwnStampOf(file.first).mode;
    return mode == 0 ||
           (S_ISDIR(mode) && !file.first.ends_with('/') && file.second.kind == rows::File::PRODUCT);
  };
  const bool has_forgotten = std::erase_if(files_, is_gone) > 0;
  absl::Status flushed = log_->Flush();
  flushed.Update(folder_.fault());
  if (!flushed.ok() || (!has_forgotten && (log_->size() == read_bytes_ || read_bytes_ == 0)))
    return flushed;
  uint64_t live = history_.size();
  ListLiveRows([&live](std::string_view row) { live += row.size(); });
  if (!has_forgotten && live > log_->size() / 2) return absl::OkStatus();
  // The old file stays valid if the disk has no room for the new one.
  RowLog fresh(log_->path() + ".new");
  bool is_written = fresh.Open(DEFFILEMODE).ok();
  uint64_t rows = 0;
  ListLiveRows([&](std::string_view row) {
    if (is_written) fresh.Add(row);
    if (is_written && ++rows % kRowsPerWrite == 0) is_written = fresh.Flush().ok();
  });
  if (is_written) fresh.Add(HistoryRow(HistoryBefore(0).SerializeAsString()));
  if (!is_written || !fresh.Flush().ok() || !fresh.Sync().ok() ||
      rename(fresh.path().c_str(), log_->path().c_str()) != 0)
    unlink(fresh.path().c_str());
  return absl::OkStatus();
}

void Record::ListLiveRows(absl::FunctionRef<void(std::string_view)> take) const {
  parked_.List(take);
  std::set<Claims::Id> claims = parked_claims_;
  for (const auto& [path, file] : files_) {
    take(RowOf(path, file));
    claims.insert(file.claim);
  }
  for (const rows::Setting& setting : claims_.SettingsIn(claims)) take(SettingRow(setting));
  if (shared_mark_ != 0) take(SharedRow(shared_mark_));
  std::unordered_set<std::string> listed;
  const auto take_success = [&](const rows::Success& success) {
    take(folder_.has_remote() ? SuccessRow(WithUrls(success)) : SuccessRow(success));
    for (const rows::Hashed& input : success.inputs()) {
      if (listings_.contains(input.digest()) && listed.insert(input.digest()).second)
        take(listings_.at(input.digest()));
    }
  };
  // The last row of a task is its last success.
  successes_.ForEachEarlier([&](const rows::Success& earlier) {
    if (MayBeIntact(earlier)) take_success(earlier);
  });
  rows::Success success;
  for (const auto& [id, entry] : successes_.last()) {
    if (successes_.Load(entry, success) &&
        (entry.is_present ||
         (!success.products().empty() && files_.contains(success.products().rbegin()->name()))))
      take_success(success);
  }
}

// A file without a stamp has no known digest.
bool Record::MayBeIntact(const rows::Success& success) const {
  const auto may_be_intact = [this](const rows::Hashed& product) {
    const File* const file = FindFile(product.name());
    if (file == nullptr) return product.name().ends_with('/');
    return !product.link().empty() || product.name().ends_with('/') ||
           file->version.stamp.mode == 0 || file->version.digest.view() == product.digest();
  };
  const auto is_known = [this](const rows::Hashed& each) { return files_.contains(each.name()); };
  return std::ranges::all_of(success.products(), may_be_intact) &&
         std::ranges::any_of(success.products(), is_known);
}

const Record::File* Record::FindFile(const std::string& path) const {
  const auto file = files_.find(path);
  return file == files_.end() ? nullptr : &file->second;
}

int Record::StageOfFile(const std::string& path) const {
  const auto file = files_.find(path);
  return file == files_.end() ? kSource : file->second.stage;
}

bool Record::IsWritten(const std::string& path) const {
  const File* const file = FindFile(path);
  if (file == nullptr) return false;
  if (!folder_.IsRemote(path)) return file->IsWrittenAt(PathIn(folder_.path(), path));
  return MarkOf(file->version.digest) == file->written && folder_.HasVersion(path, file->version);
}

void Record::ForeseeObjects(bool wants_products) const {
  if (!folder_.has_remote()) return;
  Words patterns;
  for (const auto& [path, file] : files_) {
    if ((file.stage != kSource) == wants_products) patterns.push_back(WithEscapes(path));
  }
  folder_.Foresee(patterns,
                  wants_products ? ObjectIndex::Reach::kFolders : ObjectIndex::Reach::kMatches);
}

void Record::SaveFile(const std::string& path) { log_->Add(RowOf(path, files_[path])); }

void Record::MarkProduct(const std::string& path, uint32_t stage, Kind kind) {
  File& file = files_[path];
  file.is_claimed = true;
  const Claims::Id claim = claims_.With(file.claim, static_cast<int>(stage));
  if (file.stage == int64_t{stage} && file.kind == kind && file.claim == claim) return;
  file.claim = claim;
  file.stage = static_cast<int16_t>(stage);
  file.kind = kind;
  if (IsTemporary(file)) temporary_folders_.emplace(FolderOf(path));
  SaveFile(path);
}

void Record::MarkSource(const std::string& path) {
  files_[path].stage = kSource;
  SaveFile(path);
}

void Record::MarkOfOtherCopy(const std::string& path, uint32_t stage) {
  File& file = files_[path];
  file.stage = static_cast<int16_t>(stage);
  file.claim = Claims::kUnknown;
  SaveFile(path);
}

void Record::DropMark(const std::string& path) {
  if (std::exchange(files_[path].written, 0) != 0) SaveFile(path);
}

void Record::Disclaim(const std::string& path) {
  File& file = files_[path];
  const Claims::Id claim = claims_.Without(file.claim, file.stage);
  if (std::exchange(file.claim, claim) != claim) SaveFile(path);
}

bool Record::IsOfOtherSettings(const rows::Success& success) const {
  return std::ranges::any_of(success.products(), [this](const rows::Hashed& product) {
    const File* const file = FindFile(product.name());
    return file != nullptr && claims_.HasOnlyOthers(file->claim, file->stage);
  });
}

bool Record::MayBeOfOtherSettings(const std::string& path) const {
  const File* const file = FindFile(path);
  return file != nullptr && file->stage != kSource && claims_.HasOther(file->claim, file->stage);
}

void Record::Add(const rows::Success& success) {
  const int16_t stage = IndexOf(success.stage());
  folder_.has_remote() ? successes_.Add(WithUrls(success), stage) : successes_.Add(success, stage);
}

void Record::AddUrl(const std::string& path, rows::Success& success) const {
  const RemoteFolder* const folder = folder_.RemoteOf(path);
  if (folder == nullptr ||
      std::ranges::count(success.urls(), folder->path(), &rows::Url::folder) > 0)
    return;
  rows::Url& url = *success.add_urls();
  url.set_folder(folder->path());
  url.set_mark(MarkOfUrl(folder));
}

rows::Success Record::WithUrls(rows::Success success) const {
  for (const rows::Hashed& product : success.products()) AddUrl(product.name(), success);
  return success;
}

void Record::Void(uint32_t stage, uint64_t run) {
  rows::Success success;
  for (const auto& [id, entry] : successes_.last()) {
    if (entry.stage == int64_t{stage} && successes_.Load(entry, success) &&
        !IsOfOtherSettings(success))
      successes_.Void(id, run);
  }
}

void Record::SetSharedMark(uint64_t mark) {
  if (std::exchange(shared_mark_, mark) != mark) log_->Add(SharedRow(mark));
}

rows::History Record::SaveHistory(uint64_t run) {
  if (History stored(history_); stored.before_run() == run) return stored.Take(stages_);
  rows::History history = HistoryBefore(run);
  history_ = history.SerializeAsString();
  successes_.OnHistory();
  parked_.OnHistory();
  log_->Add(HistoryRow(history_));
  return history;
}

// An accepted task may have no run time.
rows::History Record::HistoryBefore(uint64_t run) const {
  History history(history_);
  const auto add = [&](const rows::Success& success) {
    if (success.run_us() != 0 && (run == 0 || success.run() != run)) history.Add(success);
  };
  parked_.ForEachRecent(add);
  rows::Success success;
  for (const auto& [id, entry] : successes_.last()) {
    if (successes_.IsAfterHistory(entry) && successes_.Load(entry, success)) add(success);
  }
  rows::History row = history.Take(stages_);
  row.set_before_run(run);
  return row;
}

rows::Listing Record::FindListing(const std::string& digest) const {
  rows::RecordRow row;
  if (listings_.contains(digest)) row.ParseFromString(listings_.at(digest));
  return row.listing();
}

// Protobuf merges messages that follow each other, so a large listing never exists as objects.
void Record::AddListing(const Digest& digest, std::span<const std::string> paths) {
  const auto [entry, is_new] = listings_.try_emplace(digest.text());
  if (!is_new) return;
  rows::RecordRow row;
  rows::Listing& listing = *row.mutable_listing();
  listing.set_digest(digest.text());
  entry->second = row.SerializeAsString();
  listing.clear_digest();
  rows::Hashed& file = *listing.add_files();
  for (const std::string& path : paths) {
    file.set_name(path);
    file.set_digest((path.ends_with('/') ? Digest() : files_[path].version.digest).text());
    row.AppendToString(&entry->second);
  }
  log_->Add(entry->second);
}

void Record::Take(const rows::File& row) {
  File& file = files_[row.path()];
  file = File{.version = {},
              .written = row.has_written() ? row.written() : file.written,
              .claim = row.has_claim() || row.stage().empty() ? claims_.Take(row.claim())
                                                              : Claims::kUnknown,
              .kind = row.kind(),
              .stage = IndexOf(row.stage()),
              .is_unsynced = row.boot() != 0,
              .lacks_mark = !row.has_written() && !row.stage().empty(),
              .is_fresh = row.is_fresh()};
  lacks_marks_ |= file.lacks_mark;
  if (row.has_object())
    objects_.Set(row.path(), Digest::From(row.digest()), row.object(), row.label());
  if (file.lacks_mark && file.written == 0 && !row.digest().empty())
    file.written = MarkOf(Digest::From(row.digest()));
  if (row.stamp_size() != kStampNumbers || (file.is_unsynced && row.boot() != boot_)) return;
  file.version.digest = Digest::From(row.digest());
  Stamp& stamp = file.version.stamp;
  stamp.inode = row.stamp(0);
  stamp.size = row.stamp(1);
  stamp.modified_ns = row.stamp(2);
  stamp.changed_s = row.stamp(3);
  stamp.changed_ns = row.stamp(4);
  stamp.links = row.stamp(5);
  stamp.mode = row.stamp(6);
}

void Record::TakeMarks(const rows::Success& success) {
  for (const rows::Hashed& product : success.products()) {
    const auto file = files_.find(product.name());
    if (file == files_.end() || !file->second.lacks_mark) continue;
    file->second.written = product.link().empty() ? MarkOf(Digest::From(product.digest()))
                                                  : MarkOfLink(product.link());
  }
}

std::string Record::RowOf(const std::string& path, const File& file) const {
  rows::RecordRow whole;
  rows::File& row = *whole.add_files();
  row.set_path(path);
  row.set_url(MarkOfUrl(folder_.RemoteOf(path)));
  if (file.stage != kSource) {
    row.set_stage(file.stage >= 0 ? stages_[file.stage] : "?");
    row.set_written(file.written);
    row.set_kind(file.kind);
    if (file.claim != Claims::kUnknown) *row.mutable_claim() = claims_.RowOf(file.claim);
  }
  const Stamp& stamp = file.version.stamp;
  if (stamp.is_young || stamp.mode == 0) return whole.SerializeAsString();
  row.set_digest(file.version.digest.text());
  row.set_boot(file.is_unsynced ? boot_ : 0);
  objects_.AddTo(row);
  row.set_is_fresh(file.is_fresh);
  const auto add = [&row](auto... numbers) { (row.add_stamp(static_cast<int64_t>(numbers)), ...); };
  add(stamp.inode, stamp.size, stamp.modified_ns, stamp.changed_s, stamp.changed_ns, stamp.links,
      stamp.mode);
  return whole.SerializeAsString();
}

int16_t Record::IndexOf(const std::string& stage) {
  if (stage.empty()) return kSource;
  if (stages_.size() == INT16_MAX) return kOfRemovedStage;
  const auto [entry, is_new] = indexes_.try_emplace(stage, stages_.size());
  if (is_new) stages_.push_back(stage);
  return entry->second;
}

}  // namespace fanmill::pipeline
