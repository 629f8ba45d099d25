#include "pipeline/graph/shared_record.h"

#include <algorithm>
#include <functional>

#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "lib/core/size_text.h"
#include "lib/core/status_macros.h"
#include "lib/os/process.h"
#include "lib/remote/temporary_folder.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/parallel.h"
#include "pipeline/graph/row_log.h"
#include "pipeline/graph/success.h"

namespace fanmill::pipeline {
namespace {

constexpr int kListingsMax = 5;
constexpr size_t kRecordsReadMax = 1000;
constexpr size_t kRecordsUnmergedMax = 4;
constexpr size_t kRecordsAtOnceMax = 8;
constexpr uint64_t kBytesPerWrite = 64 << 10;

using Product = rows::SharedSuccess::Product;

absl::Status TooLarge() {
  return absl::ResourceExhaustedError("it is larger than the limit of " +
                                      SizeText(kSharedBytesMax));
}

bool HaveEqualBytes(const Product& one, const Product& other) {
  return one.path() == other.path() && one.digest() == other.digest();
}

bool HaveEqualVersions(const Product& one, const Product& other) {
  return one.time_s() == other.time_s() && one.is_fresh() == other.is_fresh();
}

}  // namespace

// A writer deletes a record only after it has stored a newer one, which the next listing has.
absl::Status SharedRecord::Read(const ObjectStore& store, Words& notices) {
  for (int listings = 0; listings < kListingsMax; ++listings) {
    ASSIGN_OR_RETURN(std::vector<ObjectFacts> objects,
                     store.List(PathOf(""), false, cli::WatchRemoteWork));
    ASSIGN_OR_RETURN(const bool is_whole, ReadListed(store, std::move(objects), notices));
    if (is_whole) break;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> SharedRecord::ReadListed(const ObjectStore& store,
                                              std::vector<ObjectFacts> objects, Words& notices) {
  const auto ignore = [&](const std::string& name, const absl::Status& why) {
    notices.push_back(
        absl::StrCat("ignored the successes in ", PathText(UrlOf(folder_, PathOf(name))),
                     ", because ", why.message(), "; their tasks may run again",
                     absl::IsResourceExhausted(why)    ? ". To end this notice, delete that object"
                     : absl::IsFailedPrecondition(why) ? ". To reuse them, upgrade Fanmill"
                                                       : ""));
  };
  // The oldest records wait until a writer has merged the others.
  std::ranges::sort(objects, std::greater(), &ObjectFacts::time_s);
  Words names;
  uint64_t bytes = 0;
  for (const ObjectFacts& object : objects) {
    if (object.is_folder || !IsCleanPath(object.path) || !seen_.insert(object.path).second)
      continue;
    if (object.size > kSharedBytesMax) {
      ignore(object.path, TooLarge());
    } else if (bytes + object.size <= kSharedBytesMax && names.size() < kRecordsReadMax) {
      names.push_back(object.path);
      bytes += object.size;
    }
  }
  const TemporaryFolder local;
  std::vector<absl::Status> fetched(names.size());
  const auto fetch = [&](size_t i, const TransferWatch& watch) {
    fetched[i] = store.Download(PathOf(names[i]), local / absl::StrCat(i), watch);
    const bool ends_all =
        FaultOf(fetched[i]) == FileFault::kOutage || absl::IsCancelled(fetched[i]);
    return ends_all ? fetched[i] : absl::OkStatus();
  };
  RETURN_IF_ERROR(RunParts(names.size(), cli::WatchRemoteWork, fetch, kRecordsAtOnceMax));
  for (size_t i = 0; i < names.size(); ++i) {
    if (absl::IsNotFound(fetched[i])) continue;
    const absl::Status merged =
        fetched[i].ok() ? Merge(local / absl::StrCat(i)) : absl::UnknownError(fetched[i].message());
    if (!merged.ok()) ignore(names[i], merged);
    if (merged.ok() || absl::IsDataLoss(merged)) outdated_.push_back(names[i]);
  }
  return std::ranges::none_of(fetched, absl::IsNotFound);
}

absl::Status SharedRecord::Merge(const std::string& local) {
  if (Stamp::Of(local).size > kSharedBytesMax) return TooLarge();
  ASSIGN_OR_RETURN(const std::string bytes, ReadWholeFile(local));
  ASSIGN_OR_RETURN(const std::vector<std::string_view> found, ParseShared(bytes));
  Success success;
  for (const std::string_view row : found) {
    success.ParseFromArray(row.data(), static_cast<int>(row.size()));
    const auto known = by_place_.find(success.place());
    if (known != by_place_.end() && known->second.first >= success.end_unix_us()) continue;
    by_place_[success.place()] = {success.end_unix_us(), std::string(row)};
    places_.emplace(std::hash<std::string>()(success.key()), success.place());
  }
  return absl::OkStatus();
}

std::vector<SharedRecord::Success> SharedRecord::Find(const std::string& key) const {
  std::vector<Success> found;
  Success success;
  for (auto [next, end] = places_.equal_range(std::hash<std::string>()(key)); next != end; ++next) {
    if (success.ParseFromString(by_place_.at(next->second).second) && success.key() == key)
      found.push_back(success);
  }
  return found;
}

std::optional<SharedRecord::Success> SharedRecord::FindAt(uint64_t place) const {
  const auto entry = by_place_.find(place);
  Success success;
  if (entry == by_place_.end() || !success.ParseFromString(entry->second.second))
    return std::nullopt;
  return success;
}

void SharedRecord::ForEach(absl::FunctionRef<void(const Success&)> visit) const {
  Success success;
  for (const auto& [place, entry] : by_place_) {
    if (success.ParseFromString(entry.second)) visit(success);
  }
}

// The clocks of two copies may differ, so a success gets a later end than the one that it replaces.
void SharedRecord::Put(const Success& success) {
  const std::optional<Success> found = FindAt(success.place());
  const Success& known = found ? *found : Success::default_instance();
  if (found) {
    const bool is_same = known.key() == success.key() && known.identity() == success.identity();
    if (std::ranges::equal(known.products(), success.products(), HaveEqualBytes) &&
        (is_same ? std::ranges::equal(known.products(), success.products(), HaveEqualVersions) &&
                       known.has_implied() == success.has_implied() &&
                       !CompareImplied(known.implied(), success.implied())
                 : known.end_unix_us() > success.end_unix_us()))
      return;
  }
  Success later = success;
  if (IsRecordedTime(known.end_unix_us() + 1))
    later.set_end_unix_us(std::max(success.end_unix_us(), known.end_unix_us() + 1));
  by_place_[later.place()] = {later.end_unix_us(), later.SerializeAsString()};
  has_news_ = true;
}

absl::Status SharedRecord::Write(const ObjectStore& store,
                                 absl::FunctionRef<bool(const Success&)> is_dead) {
  if (!has_news_ && outdated_.size() <= kRecordsUnmergedMax) return absl::OkStatus();
  const TemporaryFolder local;
  const std::string name = absl::StrCat("record-", absl::Hex(RandomId()));
  RETURN_IF_ERROR(SaveTo(local / name, is_dead));
  RETURN_IF_ERROR(store.Upload(local / name, PathOf(name), {}, cli::WatchRemoteWork));
  const auto remove = [&](size_t i, const TransferWatch& watch) {
    return store.Delete(PathOf(outdated_[i]), watch);
  };
  // The next writer merges any that remain.
  RunParts(outdated_.size(), cli::WatchRemoteWork, remove, kRequestsAtOnceMax).IgnoreError();
  return absl::OkStatus();
}

// The newest successes come first, so the limit drops the oldest.
absl::Status SharedRecord::SaveTo(const std::string& local,
                                  absl::FunctionRef<bool(const Success&)> is_dead) const {
  std::vector<const Row*> rows;
  rows.reserve(by_place_.size());
  for (const auto& [place, row] : by_place_) rows.push_back(&row);
  std::ranges::sort(rows, std::greater(), &Row::first);
  RowLog log(local, kSharedHead);
  RETURN_IF_ERROR(log.Open(S_IRUSR | S_IWUSR));
  uint64_t bytes = log.size();
  Success success;
  for (const Row* const row : rows) {
    const uint64_t end = bytes + RowLog::kFrameBytes + row->second.size();
    if (end > kSharedBytesMax || !success.ParseFromString(row->second) || is_dead(success))
      continue;
    log.Add(row->second);
    bytes = end;
    if (bytes - log.size() >= kBytesPerWrite) RETURN_IF_ERROR(log.Flush());
  }
  return log.Flush();
}

// Older versions hide only the inner one of these two folders from the inputs of their tasks.
std::string SharedRecord::PathOf(const std::string& name) const {
  return absl::StrCat(folder_.path(), "/", kSharedFolder, "/", kStagingFolder,
                      name.empty() ? "" : "/", name);
}

}  // namespace fanmill::pipeline
