#include "cli/output/returned_files.h"

#include <functional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/base/command.h"
#include "cli/output/follow.h"

namespace fanmill::cli {
namespace {

// Small files come in groups, because each request takes a round trip.
constexpr uint64_t kSmallFilesBytes = 8 << 20;

}  // namespace

absl::StatusOr<std::string> TargetOf(const pb::Spec& spec, const std::string& return_to) {
  if (ReturnsFiles(spec)) return return_to.empty() ? spec.cwd() : return_to;
  if (return_to.empty()) return "";
  return absl::InvalidArgumentError("--return-to needs --return, which names the files");
}

absl::Status ReturnedFiles::OpenTarget(const std::string& folder, const pb::Spec& spec) {
  target_.emplace(folder, true, [this](const std::string& conflict) {
    has_conflict_ = true;
    Say(conflict);
  });
  is_retry_ = spec.retry_of() != 0;
  return target_->Open(spec);
}

absl::Status ReturnedFiles::WriteTo(const std::string& return_to, const pb::Spec& spec) {
  const absl::StatusOr<std::string> folder = TargetOf(spec, return_to);
  return folder.ok() && !folder->empty() ? OpenTarget(*folder, spec) : folder.status();
}

absl::Status ReturnedFiles::Take(client::Cluster& cluster, uint32_t batch, uint64_t number,
                                 client::Result& result) {
  if (result.attachment.empty()) return absl::OkStatus();
  const std::optional<pb::Attachment> attachment = ParseAttachment(result.attachment);
  if (!attachment.has_value())
    return Note(absl::DataLossError("its attachment is invalid"), number);
  if (!store_.has_value()) {
    batch_ = batch;
    if (target_ && HasLastingCluster()) family_.emplace(cluster, batch, is_retry_, *target_);
    const auto on_news = [this](const TransferNews& news) {
      if (line_.has_value()) line_->Add(news);
      return absl::OkStatus();
    };
    store_.emplace(cluster, batch, on_news, std::bind_front(SayOutage, batch, "the sink"));
    if (absl::Status found = store_->Connect(); !found.ok()) return found;
  }
  if (attachment->has_value()) {
    absl::StatusOr<std::string> value =
        store_->downloader().Bytes(attachment->value(), "its result");
    if (!value.ok()) return Note(value.status(), number);
    result.value = *std::move(value);
  }
  if (!attachment->has_files()) return absl::OkStatus();
  is_left_in_store_ = is_left_in_store_ || !target_.has_value();
  absl::Status written = target_ ? WriteList(attachment->files(), number) : absl::OkStatus();
  line_.reset();
  return written;
}

absl::Status ReturnedFiles::WriteList(const pb::Content& content, uint64_t number) {
  const absl::StatusOr<pb::FileList> list = store_->downloader().List(content);
  if (!list.ok()) return Note(list.status(), number);
  if (family_.has_value()) {
    if (absl::Status kept = family_->Protect(*list, number, store_->watch()); !kept.ok())
      return kept;
  }
  line_.emplace(TransferLine::Work::kReceiving, BytesOf(*list));
  target_->WriteFolders(*list, number).IgnoreError();  // The second call reports it.
  std::vector<const pb::FileEntry*> small;
  uint64_t bytes = 0;
  for (const pb::FileEntry& file : list->files()) {
    absl::Status written;
    if (file.content().size() > kPieceBytesMax) {
      written = WriteOne(file, number);
    } else {
      small.push_back(&file);
      bytes += file.content().size();
      if (bytes < kSmallFilesBytes) continue;
      written = WriteSmall(std::exchange(small, {}), number);
      bytes = 0;
    }
    if (!written.ok()) return written;
  }
  const absl::Status written = WriteSmall(small, number);
  return written.ok() ? Note(target_->WriteFolders(*list, number), number) : written;
}

absl::Status ReturnedFiles::WriteSmall(std::span<const pb::FileEntry* const> files,
                                       uint64_t number) {
  std::vector<std::string> texts(files.size());
  absl::Status got =
      store_->downloader().Files(files, [&texts](size_t file, std::string_view bytes) {
        texts[file] = bytes;
        return absl::OkStatus();
      });
  if (!got.ok() && !absl::IsDataLoss(got)) return got;
  for (size_t i = 0; i < files.size(); ++i) {
    const auto fill = [&](int fd) { return target_->Append(*files[i], fd, texts[i]); };
    absl::Status written =
        texts[i].size() == files[i]->content().size()
            ? Note(target_->Write(*files[i], number, store_->watch(), fill), number)
            : WriteOne(*files[i], number);
    if (!written.ok()) return written;
  }
  return absl::OkStatus();
}

absl::Status ReturnedFiles::WriteOne(const pb::FileEntry& file, uint64_t number) {
  const pb::FileEntry* const only = &file;
  const auto fill = [&](int fd) {
    return store_->downloader().Files({&only, 1}, [&](size_t, std::string_view bytes) {
      return target_->Append(file, fd, bytes);
    });
  };
  return Note(target_->Write(file, number, store_->watch(), fill), number);
}

absl::Status ReturnedFiles::Note(const absl::Status& status, uint64_t number) {
  if (!absl::IsDataLoss(status) && !absl::IsPermissionDenied(status)) return status;
  has_failed_ = true;
  is_left_in_store_ = is_left_in_store_ || absl::IsPermissionDenied(status);
  Say(absl::StrCat("task ", number, ": ", status.message()));
  return absl::OkStatus();
}

void ReturnedFiles::End(bool is_whole) {
  if (!store_.has_value()) return;
  if (const absl::Status synced = target_ ? target_->Sync() : absl::OkStatus(); !synced.ok()) {
    has_failed_ = true;
    Say(std::string(synced.message()));
  }
  if (is_left_in_store_) {
    SayAbout(0, absl::StrCat("batch ", batch_, " has returned files that were not written"),
             absl::StrCat("to write them: fanmill results --return-to DIR ", batch_));
  } else if (is_whole && !has_failed_) {
    store_->ReportDelivered().IgnoreError();  // Without it, the sink only keeps them longer.
  }
}

int ReturnedFiles::ExitCode(int code) const {
  return ExitCodeWithFiles(code, has_conflict_, has_failed_);
}

}  // namespace fanmill::cli
