#include "worker/files/store_supply.h"

#include <fcntl.h>
#include <sys/mman.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/transfer/download.h"
#include "lib/transfer/upload.h"

namespace fanmill {
namespace {

constexpr Duration kStoreRoundTripMax = Seconds(1);  // A longer one shows a full link.

pb::FileList ListOfBlock(const pb::Content& block) {
  pb::FileList list;
  pb::FileEntry& entry = *list.add_files();
  entry.set_path("stdin");
  *entry.mutable_content() = block;
  return list;
}

absl::Status HashInto(Parcel& parcel, const std::string& path, const TransferWatch& watch,
                      pb::FileEntry& entry) {
  pb::FileEntry hashed;
  RETURN_IF_ERROR(parcel.AddFile(path, watch, hashed));
  *entry.mutable_content() = hashed.content();
  return absl::OkStatus();
}

// Returns the content of their list.
absl::StatusOr<pb::Content> AddReturned(Returned& returned, const TransferWatch& watch,
                                        Parcel& parcel) {
  for (int i = 0; i < returned.list.files_size(); ++i) {
    pb::FileEntry& entry = *returned.list.mutable_files(i);
    if (!entry.is_link() && !entry.has_object())
      RETURN_IF_ERROR(HashInto(parcel, returned.PathOf(i), watch, entry));
  }
  return parcel.AddBytes(returned.list.SerializeAsString());
}

}  // namespace

absl::StatusOr<std::shared_ptr<const Furnishing>> StoreSupply::CommonFiles(const Errand& errand) {
  return LocateList(errand, errand.spec.files().common());
}

absl::StatusOr<TaskFiles> StoreSupply::FilesOf(const Errand& errand, const TaskToRun& task) {
  const std::optional<pb::Attachment> attachment = ParseAttachment(task.attachment);
  if (!attachment.has_value())
    return absl::InvalidArgumentError("the task's attachment is invalid");
  if (!attachment->error().empty()) return absl::InvalidArgumentError(attachment->error());
  TaskFiles files;
  if (attachment->has_files()) {
    auto own = LocateList(errand, attachment->files());
    if (!own.ok()) return own.status();
    files.own = *std::move(own);
    if (errand.spec.drops_values()) RemoveIdleFiles(errand.spec, *files.own);
  }
  if (attachment->has_block()) {
    absl::StatusOr<FileDescriptor> block = OpenBlock(errand, attachment->block());
    if (!block.ok()) return block.status();
    files.block = std::make_shared<const FileDescriptor>(*std::move(block));
  }
  if (attachment->has_value()) {
    files.value = ReadThroughCache(errand, attachment->value(), false);
    if (!files.value.has_value()) {
      const Downloader store(link_, errand.batch, errand.watch);
      ASSIGN_OR_RETURN(files.value, store.Bytes(attachment->value(), "the task's value"));
    }
    errand.bytes.set_fetched(errand.bytes.fetched() + attachment->value().size());
  }
  return files;
}

// The task's own start repeats whatever fails here, and reports it.
std::shared_ptr<const Furnishing> StoreSupply::FetchAhead(const Errand& errand,
                                                          const std::string& bytes) {
  const pb::Attachment attachment = ParseAttachment(bytes).value_or(pb::Attachment());
  const auto own = ReadList(errand, attachment.files(), true);
  WorkFolder probe(root_);  // The cache's directory has to exist.
  if (!own.ok() || !probe.Make().ok()) return nullptr;
  if (!cache_.HasRoomAhead(BytesOf(*own) + attachment.block().size() + attachment.value().size()))
    return nullptr;

  if (IsFar()) Locate(errand, ListOfBlock(attachment.value()), "", true).IgnoreError();
  Locate(errand, ListOfBlock(attachment.block()), "", true).IgnoreError();
  return Locate(errand, *own, errand.spec.cwd(), true).value_or(nullptr);
}

uint64_t StoreSupply::WeighInputs(const Errand& errand, const std::string& bytes) {
  const pb::Attachment attachment = ParseAttachment(bytes).value_or(pb::Attachment());
  const pb::FileList own = ReadList(errand, attachment.files(), true).value_or(pb::FileList());
  uint64_t weight = attachment.block().size() + attachment.value().size();
  for (const pb::FileEntry& file : own.files()) {
    const pb::Content& content = file.has_object() ? file.object().content() : file.content();
    if (!IsInline(content) && !cache_.HasEntry(errand.spec, content))
      weight += std::max(content.size(), kFetchWeightMin);
  }
  return weight;
}

Duration StoreSupply::RoundTrip() const { return std::min(link_.RoundTrip(), kStoreRoundTripMax); }

absl::StatusOr<std::string> StoreSupply::Return(const Errand& errand, Returned& returned) {
  Parcel parcel;
  pb::Attachment attachment;
  if (returned.list.ByteSizeLong() > 0) {
    ASSIGN_OR_RETURN(*attachment.mutable_files(), AddReturned(returned, errand.watch, parcel));
  }
  if (returned.value.has_value())
    *attachment.mutable_value() =
        parcel.AddBytes(*std::move(returned.value), errand.spec.files().summed_values());
  const absl::Status sent = Upload(errand, returned.task, parcel);
  if (absl::IsResourceExhausted(sent)) {
    const auto& files = returned.list.files();
    const auto largest =
        std::max_element(files.begin(), files.end(), [](const auto& one, const auto& other) {
          return one.content().size() < other.content().size();
        });
    return absl::ResourceExhaustedError(
        absl::StrCat("cannot return ", files.empty() ? "the result" : PathText(largest->path()),
                     ": ", sent.message()));
  }
  if (!sent.ok()) return sent;
  errand.bytes.set_returned(BytesOf(returned.list) + attachment.value().size());
  for (int i = 0; i < returned.list.files_size(); ++i)
    cache_.Keep(errand.spec, returned.PathOf(i), returned.list.files(i).content(), peers_);
  returned.on_clear = [this] { cache_.Trim(); };  // Until then, the files pin their copies.
  return attachment.SerializeAsString();
}

absl::StatusOr<std::shared_ptr<const Furnishing>> StoreSupply::LoadCheckpoint(
    const Errand& errand, const pb::Snapshot& attempt, bool takes_over) {
  absl::Status lost;
  // An earlier copy of the task may replace the checkpoint during the download.
  for (std::string tried;;) {
    ASSIGN_OR_RETURN(const std::optional<pb::Snapshot> found,
                     FindCheckpoint(link_, errand.batch, attempt.lineage(), errand.watch));
    if (!found.has_value()) return nullptr;
    if (!lost.ok() && found->files().name() == tried) return lost;
    tried = found->files().name();
    const auto list = Downloader(link_, errand.batch, errand.watch).List(found->files());
    pb::FileList placed = list.value_or(pb::FileList());
    placed.clear_files();
    for (int i = 0; list.ok() && i < list->files_size(); ++i) {
      *(list->files(i).is_link() ? placed.add_folders() : placed.add_files()) = list->files(i);
    }
    auto files = list.ok() ? Locate(errand, placed, "", false) : list.status();
    lost = files.status();
    if (absl::IsDataLoss(lost)) continue;
    // After an error, the set only stays with its old batch.
    if (files.ok() && takes_over) TakeOver(errand, *found, *list, attempt.task()).IgnoreError();
    return files;
  }
}

// The checkpoint then outlasts the earlier batch, and ends with a success in this one.
absl::Status StoreSupply::TakeOver(const Errand& errand, pb::Snapshot found,
                                   const pb::FileList& list, uint64_t task) {
  RangeSet tasks;
  tasks.Add(task);
  ASSIGN_OR_RETURN(const auto own, ListSnapshots(link_, errand.batch, &tasks, false, errand.watch));
  if (std::ranges::count(own, found.lineage(), &pb::Snapshot::lineage) > 0) return absl::OkStatus();
  const Downloader store(link_, errand.batch, errand.watch);
  ASSIGN_OR_RETURN(std::string names, store.Names(found.files(), "the list of files"));
  for (const pb::FileEntry& file : list.files()) {
    ASSIGN_OR_RETURN(const std::string more, store.Names(file.content(), file.path()));
    names += more;
  }
  Parcel parcel;
  parcel.AddNames(std::move(names));
  found.set_task(task);
  return SaveSnapshot(link_, errand.batch, std::move(found), parcel, errand.watch);
}

absl::Status StoreSupply::SaveCheckpoint(const Errand& errand, pb::Snapshot snapshot,
                                         const FileSet& files) {
  Parcel parcel;
  for (const auto& [path, copy] : files) {
    if (copy->path.empty()) continue;
    if (Parcel own; !copy->parcel.has_value()) {
      RETURN_IF_ERROR(HashInto(own, copy->path, errand.watch, copy->entry));
      copy->parcel = std::move(own);
    }
    parcel.AddAll(*copy->parcel);
  }
  const pb::FileList list = ListOf(files);
  snapshot.set_bytes(BytesOf(list));
  *snapshot.mutable_files() = parcel.AddBytes(list.SerializeAsString());
  return SaveSnapshot(link_, errand.batch, std::move(snapshot), parcel, errand.watch);
}

// The next attempt may run on this host.
void StoreSupply::OnCheckpointsEnd(const pb::Spec& spec, const std::string& lineage,
                                   const FileSet* last) {
  if (last == nullptr) return;
  for (const auto& [path, copy] : *last) {
    if (copy->parcel.has_value()) cache_.Keep(spec, copy->path, copy->entry.content(), peers_);
  }
  cache_.Trim();
}

absl::Status StoreSupply::SaveStopped(const Errand& errand, pb::Snapshot snapshot, Parcel parcel,
                                      Returned* returned) {
  if (returned != nullptr) {
    ASSIGN_OR_RETURN(*snapshot.mutable_files(), AddReturned(*returned, errand.watch, parcel));
    snapshot.set_bytes(BytesOf(returned->list));
  }
  return SaveSnapshot(link_, errand.batch, std::move(snapshot), parcel, errand.watch);
}

absl::Status StoreSupply::Upload(const Errand& errand, uint64_t task, const Parcel& parcel) {
  uint64_t moved = 0;
  bool has_waited_for_room = false;
  const Instant began = Now();
  Instant arrived = began;  // After that, the upload waits for the sink's disk.
  const TransferWatch watch = [&](const TransferNews& news) {
    moved += news.moved;
    if (news.moved > 0) arrived = Now();
    has_waited_for_room |= !news.no_room.empty();
    return errand.watch(news);
  };
  const Shipment shipment{pb::Hold::RETURNED, task, &parcel};
  absl::Status sent = fanmill::Upload(link_, errand.batch, {&shipment, 1}, watch).status();
  if (!has_waited_for_room) errand.AddLinkTime(moved, arrived - began);
  return sent;
}

absl::StatusOr<std::shared_ptr<const Furnishing>> StoreSupply::Locate(const Errand& errand,
                                                                      const pb::FileList& list,
                                                                      const std::string& origin,
                                                                      bool is_ahead) {
  // A file that exceeds the cache's limit goes after its use.
  const std::shared_ptr<Furnishing> found(new Furnishing(root_), [this](Furnishing* used) {
    const bool has_pins = !used->pins.path().empty();
    delete used;
    if (has_pins) cache_.Trim();
  });
  const absl::Status located = cache_.Locate(list, origin, peers_, errand, is_ahead, *found);
  if (!located.ok()) return located;
  return found;
}

absl::StatusOr<std::shared_ptr<const Furnishing>> StoreSupply::LocateList(const Errand& errand,
                                                                          const pb::Content& list) {
  const auto files = ReadList(errand, list, false);
  if (!files.ok()) return files.status();
  return Locate(errand, *files, errand.spec.cwd(), false);
}

absl::StatusOr<pb::FileList> StoreSupply::ReadList(const Errand& errand, const pb::Content& list,
                                                   bool is_ahead) {
  const std::optional<std::string> bytes =
      IsValid(list, kFileListBytesMax) ? ReadThroughCache(errand, list, is_ahead) : std::nullopt;
  std::optional<pb::FileList> files = bytes.has_value() ? ParseFileList(*bytes) : std::nullopt;
  if (files.has_value()) return *std::move(files);
  return Downloader(link_, errand.batch, errand.watch).List(list);
}

// On a far host, lists and values wait in the cache until their task starts. After nullopt, the
// caller reads from the store, which also yields the right error.
std::optional<std::string> StoreSupply::ReadThroughCache(const Errand& errand,
                                                         const pb::Content& content,
                                                         bool is_ahead) {
  if (IsInline(content) || !IsFar()) return std::nullopt;
  pb::FileBytes uncounted;
  const auto found = Locate({errand.batch, errand.spec, errand.watch, uncounted},
                            ListOfBlock(content), "", is_ahead);
  if (!found.ok()) return std::nullopt;
  if (!is_ahead) cache_.Remove(errand.spec, content);
  const FileDescriptor file(open((*found)->sources.front().path.c_str(), O_RDONLY | O_CLOEXEC));
  std::string bytes(content.size(), '\0');
  if (!ReadAllAt(file.get(), bytes, 0)) return std::nullopt;
  return bytes;
}

// A batch that drops its values may run for weeks, and would fill the cache with useless files.
void StoreSupply::RemoveIdleFiles(const pb::Spec& spec, const Furnishing& own) {
  std::vector<pb::Content> used;
  for (const Source& source : own.sources) {
    if (source.kind == Source::Kind::kCached) used.push_back(source.entry.content());
  }
  for (const pb::Content& content : idle_files_.OnUse(used)) cache_.Remove(spec, content);
}

// A block leaves the cache at once, because no other task needs it.
absl::StatusOr<FileDescriptor> StoreSupply::OpenBlock(const Errand& errand,
                                                      const pb::Content& block) {
  const auto found = Locate(errand, ListOfBlock(block), "", false);
  if (!found.ok()) return found.status();
  const bool is_inline = IsInline(block);
  FileDescriptor file(is_inline
                          ? memfd_create("block", MFD_CLOEXEC)
                          : open((*found)->sources.front().path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 || (is_inline && !WriteAll(file.get(), block.name())))
    return root_.Error(errno);
  cache_.Remove(errand.spec, block);
  return file;
}

}  // namespace fanmill
