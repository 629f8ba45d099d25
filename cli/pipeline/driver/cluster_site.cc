#include "cli/pipeline/driver/cluster_site.h"

#include <fcntl.h>

#include <cerrno>
#include <cstdint>
#include <optional>
#include <vector>

#include "cli/base/software.h"
#include "cli/batch/file_sender.h"
#include "lib/client/store.h"
#include "lib/os/file_lock.h"
#include "lib/software/pack.h"

namespace fanmill::pipeline {
namespace {

// The driver itself notices a cluster that stays silent.
constexpr Duration kEndlessPatience = Seconds(365L * 24 * 3600);
constexpr uint64_t kUnreleasedBytesMax = 1 << 20;
constexpr Duration kReleaseEvery = Millis(100);

class StoreCarrier final : public Carrier {
 public:
  StoreCarrier(ClusterSite& site, Delivery& delivery) : site_(site), delivery_(delivery) {}

  void SetCommon(FileSets common, pb::Spec& spec) override {
    spec_ = &spec;
    const absl::StatusOr<pb::Content> list = site_.Pack(spec.cwd(), common, common_);
    common_fault_ = list.status();
    if (list.ok() && list->size() > 0) *spec.mutable_files()->mutable_common() = *list;
    if (!spec.software().has_files()) return;
    if (common_fault_.ok()) common_fault_ = PackAgain(spec);
    if (common_fault_.ok()) return;
    spec.clear_software();
    spec.mutable_files();  // The workers then read the fault from each task.
  }

  absl::Status Begin(client::BatchWriter& writer) override {
    absl::Status sent = sender_.emplace(writer, *spec_).SendSoftware(std::exchange(software_, {}));
    if (sent.ok()) sent = sender_->SendCommon(std::exchange(common_, {}));
    if (!absl::IsInvalidArgument(sent) && !absl::IsResourceExhausted(sent)) return sent;
    common_fault_.Update(sent);
    return absl::OkStatus();
  }

  absl::Status Send(client::BatchWriter& writer, const Flights& flights) override {
    for (const auto& flight : flights) {
      Parcel files;
      const absl::StatusOr<pb::Content> list =
          common_fault_.ok() ? site_.Pack(spec_->cwd(), std::exchange(flight->sent, {}), files)
                             : common_fault_;
      if (absl::IsCancelled(list.status())) return absl::FailedPreconditionError("");
      absl::Status added =
          sender_->AddHashed({flight->task->payload, flight->rank}, list, std::move(files));
      if (!added.ok()) return added;
    }
    return sender_->Flush();
  }

  absl::Status Fetch(client::Cluster& cluster, uint32_t batch, const client::Result& result,
                     Flight& flight) override {
    const std::optional<pb::Attachment> attachment = ParseAttachment(result.attachment);
    if (!attachment) return absl::DataLossError("its list of files is invalid");
    if (!attachment->has_files()) return absl::OkStatus();
    absl::Status status = store_ ? absl::OkStatus() : store_.emplace(cluster, batch).Connect();
    const absl::StatusOr<pb::FileList> list =
        status.ok() ? store_->downloader().List(attachment->files()) : status;
    if (!list.ok()) return list.status();
    const auto fetch = [&](const TargetFolder& target, WriteFile write) {
      return FetchFiles(store_->downloader(), *list, target, write);
    };
    status = delivery_.Write(*list, store_->watch(), fetch, flight);
    if (!status.ok() || BytesOf(*list) <= kInlineContentBytesMax) return status;
    unreleased_bytes_ += BytesOf(*list);
    status = store_->NoteDelivered(result.task, attachment->files());
    return status.ok() ? Release(false) : status;
  }

  absl::Status Release(bool is_whole) override {  // R187
    const bool is_due =
        is_whole || unreleased_bytes_ >= kUnreleasedBytesMax || Now() >= release_at_;
    if (!store_ || !is_due) return absl::OkStatus();
    unreleased_bytes_ = 0;
    release_at_ = Now() + kReleaseEvery;
    if (const absl::Status synced = delivery_.target().Sync(); !synced.ok())
      return absl::PermissionDeniedError(synced.message());
    return is_whole ? store_->ReportDelivered() : store_->ReportNoted();
  }

 private:
  // The cache may have lost the archives since the start of the run.
  absl::Status PackAgain(const pb::Spec& spec) {
    pb::Software now = spec.software();
    absl::Status packed = PackSoftware(now, software_, {.on_news = site_.Watch()});
    if (!packed.ok() || AreEqual(now.files(), spec.software().files())) return packed;
    return InputHasChanged(cli::SoftwareOf(spec));
  }

  ClusterSite& site_;
  Delivery& delivery_;
  const pb::Spec* spec_ = nullptr;
  Parcel common_;
  Parcel software_;
  absl::Status common_fault_;
  std::optional<cli::FileSender> sender_;
  std::optional<client::Store> store_;
  uint64_t unreleased_bytes_ = 0;
  Instant release_at_ = Now() + kReleaseEvery;
};

}  // namespace

client::Options ClusterSite::ClientOptions() {
  client::Options options = options_;
  options.patience = kEndlessPatience;
  return options;
}

std::unique_ptr<Carrier> ClusterSite::NewCarrier(Delivery& delivery) {
  return std::make_unique<StoreCarrier>(*this, delivery);
}

// The file is locked while a command prints it. Otherwise the output stays only in the sink.
absl::Status ClusterSite::Print(bool is_stderr, const std::string& text) {
  const std::string path = folder_.File(is_stderr ? "stderr" : "stdout");
  if (text.empty() || !IsLocked(path)) return absl::OkStatus();
  const FileDescriptor file(open(path.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC));
  return file.get() < 0 || WriteAll(file.get(), text) ? absl::OkStatus() : DiskError(path, errno);
}

TransferWatch ClusterSite::Watch() const {
  return [this](const TransferNews&) {
    return phase == Phase::kRunning ? absl::OkStatus() : absl::CancelledError("");
  };
}

absl::StatusOr<pb::Content> ClusterSite::Pack(const std::string& folder, const FileSets& sets,
                                              Parcel& parcel) {
  const absl::StatusOr<std::vector<const FileAt*>> files = MergeSets(sets);
  if (!files.ok()) return files.status();
  const TransferWatch watch = Watch();
  pb::FileList list;
  for (const FileAt* file : *files) {
    std::unique_lock lock(mutex_);
    const bool is_known = large_files_.contains(file->path);
    auto hashed = is_known ? large_files_[file->path] : std::pair<pb::FileEntry, Parcel>();
    lock.unlock();
    const absl::Status read =
        is_known ? absl::OkStatus() : ReadInput(folder, *file, watch, hashed.second, hashed.first);
    if (!read.ok()) return read;
    *list.add_files() = hashed.first;
    parcel.AddAll(hashed.second);
    lock.lock();
    if (hashed.second.bytes() >= kLargeFileBytes)
      large_files_.emplace(file->path, std::move(hashed));
  }
  return parcel.AddBytes(list.SerializeAsString());
}

}  // namespace fanmill::pipeline
