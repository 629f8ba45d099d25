#include "lib/api/batch_files.h"

#include "absl/strings/str_cat.h"
#include "lib/api/errors.h"
#include "lib/client/outage.h"
#include "lib/core/handlers.h"
#include "lib/files/paths.h"

namespace fanmill::client {

Parcel PlanFiles(Session& session, const Job& job, pb::Spec& spec) {
  Parcel parcel;
  const bool needs_store = job.use_store || !job.files.empty();
  if (!job.files.empty() && !HasCommand(spec.handler())) {
    ThrowInvalid("Job::files needs a tool or a command; a handler has no folder for files");
  }
  if (IsTool(spec.handler()) && (needs_store || session.AllPartsKnowFiles())) {
    spec.mutable_files()->set_large_values(true);
  }
  if (!needs_store || !HasCommand(spec.handler())) return parcel;
  std::map<std::string, Reference> common;
  for (const auto& [name, path, bytes] : job.files) {
    if (common.contains(name) || (!path.empty() && !bytes.empty())) {
      ThrowInvalid(absl::StrCat("Job::files has two sources for ", PathText(name), "; drop one"));
    }
    const pb::Content content = path.empty() ? parcel.AddBytes(bytes) : AddFileTo(parcel, path);
    common[name] = {content.size(), content.name()};
  }
  *spec.mutable_files()->mutable_common() = AddListTo(parcel, common);
  return parcel;
}

pb::Content AddFileTo(Parcel& parcel, const std::string& path) {
  pb::FileEntry entry;
  const TransferWatch unwatched = [](const TransferNews&) { return absl::OkStatus(); };
  OrThrow(parcel.AddFile(path, unwatched, entry));
  return entry.content();
}

pb::Content AddListTo(Parcel& parcel, const std::map<std::string, Reference>& files) {
  if (files.size() > kFilesPerListMax) {
    ThrowInvalid(absl::StrCat("a list has at most ", kFilesPerListMax, " files; use an archive"));
  }
  pb::FileList list;
  for (const auto& [name, reference] : files) {
    if (!IsCleanPath(name)) {
      ThrowInvalid(absl::StrCat("invalid file name ", PathText(name),
                                " (expected a relative path without '.' and '..')"));
    }
    pb::FileEntry& entry = *list.add_files();
    entry.set_path(name);
    *entry.mutable_content() = ContentOf(reference);
  }
  return parcel.AddBytes(list.SerializeAsString());
}

pb::Content ContentOf(const Reference& reference) {
  pb::Content content;
  content.set_size(reference.size);
  content.set_name(reference.name);
  if (!IsValid(content)) ThrowInvalid("invalid Reference; use one that Batch::Put has returned");
  return content;
}

absl::Status BatchFiles::Send(const Parcel& parcel, pb::Hold::Kind kind, uint64_t task,
                              bool is_held) {
  if (parcel.items().empty()) return absl::OkStatus();
  if (absl::Status connected = Connect(); !connected.ok()) return connected;
  const Shipment shipment{kind, task, &parcel, is_held, session_.opened()};
  return store_->Upload({&shipment, 1}).status();
}

absl::StatusOr<std::string> BatchFiles::Get(const pb::Content& content, std::string_view label) {
  if (absl::Status connected = Connect(); !connected.ok()) return connected;
  return store_->downloader().Bytes(content, label);
}

std::optional<pb::Content> BatchFiles::OnResult(std::string_view attachment) {
  if (attachment.empty()) return std::nullopt;
  const pb::Attachment parsed = ParseAttachment(attachment).value_or(pb::Attachment());
  has_returned_files_ = has_returned_files_ || parsed.has_files();
  has_large_results_ = has_large_results_ || parsed.has_value();
  return parsed.has_value() ? std::optional(parsed.value()) : std::nullopt;
}

absl::StatusOr<std::string> BatchFiles::TakeValue(uint64_t task, const pb::Content& value) {
  absl::StatusOr<std::string> bytes = Get(value, "the result");
  if (bytes.ok() && !has_returned_files_ && store_->NoteDelivered(task).ok()) {
    store_->ReportNoted().IgnoreError();  // The next report repeats it.
  }
  return bytes;
}

// Without the report, the sink only keeps the results for longer.
void BatchFiles::OnAllRead() {
  if (std::exchange(has_large_results_, false) && !has_returned_files_ && store_.has_value()) {
    store_->ReportDelivered().IgnoreError();
  }
}

// The buffered tasks keep moving during a transfer, because their end may free the space for it.
absl::Status BatchFiles::Connect() {
  if (store_.has_value()) return store_->Connect();
  Cluster& cluster = session_.cluster();
  if (absl::Status knows = cluster.Require(kRevisionFiles, "files"); !knows.ok()) return knows;
  const auto on_news = [this](const TransferNews& news) {
    for (BatchWriter* writer : session_.writers()) writer->Poll().IgnoreError();
    if (!news.no_room.empty()) on_waiting_("cannot send files yet: " + std::string(news.no_room));
    return absl::OkStatus();
  };
  const auto on_outage = [this](bool silent) { on_waiting_(OutageText("the sink", silent)); };
  return store_.emplace(cluster, batch_, on_news, on_outage).Connect();
}

}  // namespace fanmill::client
