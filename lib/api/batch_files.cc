#include "lib/api/batch_files.h"

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "lib/api/errors.h"
#include "lib/client/outage.h"
#include "lib/core/handlers.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"

namespace fanmill::client {

Parcel PlanFiles(const Job& job, pb::Spec& spec) {
  Parcel parcel;
  const bool needs_store = job.use_store || !job.files.empty();
  if (!job.files.empty() && !HasCommand(spec.handler())) {
    ThrowInvalid("Job::files needs a tool or a command; a handler has no folder for files");
  }
  if (IsTool(spec.handler())) spec.mutable_files()->set_large_values(true);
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

BatchFiles::BatchFiles(Session& session, uint32_t batch, bool is_held, OnWaiting on_waiting)
    : session_(session),
      is_held_(is_held),
      on_waiting_(std::move(on_waiting)),
      store_(session.cluster(), batch, std::bind_front(&BatchFiles::OnNews, this),
             [this](bool silent) { on_waiting_(OutageText("the sink", silent)); }) {}

absl::Status BatchFiles::SendCommon(const Parcel& parcel) {
  if (parcel.items().empty()) return absl::OkStatus();
  RETURN_IF_ERROR(store_.Connect());
  const Shipment shipment{pb::Hold::COMMON, 0, &parcel, false, session_.opened()};
  return store_.Upload({&shipment, 1}).status();
}

// The store may refuse a large task, or one of a held batch. Such a task goes at once, so that its
// own call gets the error.
absl::Status BatchFiles::Add(BatchWriter& writer, TaskUploads::Task task) {
  if (uploads_.size() == 0 && task.rest.items().empty())
    return writer.Add(task.payload, task.cost, task.attachment.SerializeAsString());
  return uploads_.Add(writer, std::move(task), is_held_);
}

absl::Status BatchFiles::Poll(BatchWriter& writer) {
  waits_for_space_ = false;
  const absl::Cleanup restore = [this] { waits_for_space_ = true; };
  const absl::Status sent = Flush(writer);
  return absl::IsDeadlineExceeded(sent) ? absl::OkStatus() : sent;
}

absl::StatusOr<uint64_t> BatchFiles::Upload(std::span<Shipment> shipments,
                                            const OnStored& on_stored) {
  session_.RestorePatience();
  RETURN_IF_ERROR(store_.Connect());
  for (Shipment& shipment : shipments) {
    shipment.is_held = is_held_;
    shipment.unread = session_.opened();
  }
  return store_.Upload(shipments, on_stored);
}

absl::StatusOr<std::string> BatchFiles::Get(const pb::Content& content, std::string_view label) {
  RETURN_IF_ERROR(store_.Connect());
  return store_.downloader().Bytes(content, label);
}

bool BatchFiles::OnResult(std::string_view attachment) {
  if (attachment.empty()) return false;
  pb::Attachment parsed = ParseAttachment(attachment).value_or(pb::Attachment());
  has_returned_files_ = has_returned_files_ || parsed.has_files();
  if (!parsed.has_value()) return false;
  parsed.clear_files();
  values_.Add(std::move(parsed));
  has_large_results_ = true;
  return true;
}

absl::StatusOr<std::string> BatchFiles::TakeValue(uint64_t task) {
  RETURN_IF_ERROR(store_.Connect());
  absl::StatusOr<std::string> bytes = values_.Value("the result");
  if (bytes.ok() && !has_returned_files_ && store_.NoteDelivered(task, bytes->size()).ok())
    store_.ReportNoted().IgnoreError();  // The next report repeats it.
  if (bytes.ok() || absl::IsDataLoss(bytes.status())) values_.Pop();
  return bytes;
}

// Without the report, the sink only keeps the results for longer.
void BatchFiles::OnAllRead() {
  if (std::exchange(has_large_results_, false) && !has_returned_files_)
    store_.ReportDelivered().IgnoreError();
}

// The buffered tasks keep moving during a transfer, because their end may free the space for it.
absl::Status BatchFiles::OnNews(const TransferNews& news) {
  for (const auto& [writer, files] : session_.writers()) writer->Poll().IgnoreError();
  if (news.no_room.empty()) return absl::OkStatus();
  on_waiting_("cannot send files yet: " + std::string(news.no_room));
  return waits_for_space_ ? absl::OkStatus() : absl::DeadlineExceededError("the store is full");
}

}  // namespace fanmill::client
