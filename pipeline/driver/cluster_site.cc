#include "pipeline/driver/cluster_site.h"

#include <fcntl.h>

#include <cerrno>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "batch/options/software.h"
#include "batch/submit/file_sender.h"
#include "lib/client/store.h"
#include "lib/core/status_macros.h"
#include "lib/os/file_lock.h"
#include "lib/os/process.h"
#include "lib/remote/publisher.h"
#include "lib/software/pack.h"

namespace fanmill::pipeline {
namespace {

// The driver itself notices a cluster that stays silent.
constexpr Duration kEndlessPatience = Seconds(365L * 24 * 3600);
constexpr Duration kReleaseEvery = Millis(100);
constexpr Duration kLookAtLeadersEvery = Millis(5);

class StoreCarrier final : public Carrier {
 public:
  StoreCarrier(ClusterSite& site, Delivery& delivery, StoredTemporaries& temporaries)
      : site_(site), delivery_(delivery), temporaries_(temporaries) {}

  void SetCommon(FileSets common, pb::Spec& spec) override {
    spec_ = &spec;
    const absl::StatusOr<pb::Content> list = site_.Pack(delivery_.book(), common, common_);
    common_fault_ = list.status();
    common_sets_ = std::move(common);
    common_fault_.Update(cli::AddRemoteTools(spec));
    if (spec.files().has_remote()) software_bytes_ = cli::RemoteTools().bytes();
    if (list.ok() && list->size() > 0) *spec.mutable_files()->mutable_common() = *list;
    if (!spec.software().has_files()) return;
    if (common_fault_.ok()) common_fault_ = PackAgain(spec);
    software_bytes_ += software_.bytes();
    if (common_fault_.ok()) return;
    spec.clear_software();
    spec.mutable_files();  // The workers then read the fault from each task.
  }

  absl::Status Begin(client::BatchWriter& writer) override {
    absl::Status sent =
        sender_.emplace(writer, *spec_, &site_.turns()).SendSoftware(std::exchange(software_, {}));
    if (sent.ok()) sent = sender_->SendCommon(std::exchange(common_, {}));
    if (!absl::IsInvalidArgument(sent) && !absl::IsResourceExhausted(sent)) return sent;
    common_fault_.Update(sent);
    return absl::OkStatus();
  }

  absl::Status Send(client::BatchWriter& writer, const Flights& flights) override {
    for (const auto& flight : flights) {
      Parcel files;
      const absl::StatusOr<pb::Content> list =
          common_fault_.ok() ? site_.Pack(delivery_.book(), flight->sent, files) : common_fault_;
      if (!flight->reads_temporary) flight->sent = {};
      if (absl::IsCancelled(list.status())) return absl::FailedPreconditionError("");
      absl::Status added = AwaitLeaders(*flight);
      if (added.ok())
        added = sender_->AddHashed(
            {.payload = flight->task->payload, .cost = flight->rank, .lineage = flight->lineage},
            list, std::move(files));
      if (added.ok() && flight->leads) {
        added = sender_->Flush();
        flight->head_start->OnLeaderSent(Now());
      }
      if (!added.ok()) return added;
    }
    return sender_->Flush();
  }

  absl::Status Foresee(client::Cluster& cluster, uint32_t batch,
                       const client::Result& result) override {
    if (!ahead_) {
      RETURN_IF_ERROR(store_.emplace(cluster, batch).Connect());
      ahead_.emplace(store_->downloader(),
                     [this](const pb::FileEntry& file) { return !delivery_.SeemsToHave(file); });
    }
    pb::Attachment wanted = ParseAttachment(result.attachment).value_or(pb::Attachment());
    wanted.clear_value();
    ahead_->Add(std::move(wanted));
    foreseen_.push_back(result.task);
    return absl::OkStatus();
  }

  bool HasArrived(const client::Result& result) override {
    SkipTo(result.task);
    return ahead_->HasArrived();
  }

  absl::Status Fetch(const client::Result& result, WriteGroup& group, Flight& flight) override {
    SkipTo(result.task);
    const std::optional<pb::Attachment> attachment = ParseAttachment(result.attachment);
    if (!attachment) return absl::DataLossError("its list of files is invalid");
    has_reports_ = has_reports_ || attachment->has_files() || flight.reads_temporary;
    if (flight.reads_temporary && temporaries_.OnRead(flight.sent, 0, spent_makers_))
      spent_readers_.push_back(result.task);
    if (!attachment->has_files()) return absl::OkStatus();
    ASSIGN_OR_RETURN(pb::FileList list, ahead_->List());
    const auto fetch = [&](const TargetFolder& target, WriteFile write) {
      return FetchFiles(*ahead_, list, target, write);
    };
    delivery_.BeginWrite(list, store_->watch(), fetch, group, flight);
    fetched_[result.task] = {attachment->files(), std::move(list)};
    return absl::OkStatus();
  }

  absl::Status EndFetch(const client::Result& result, Flight& flight) override {
    const auto fetched = fetched_.extract(result.task);
    if (!fetched) return absl::OkStatus();
    const auto& [content, list] = fetched.mapped();
    RETURN_IF_ERROR(delivery_.EndWrite(list, flight));
    if (!StagedIn(list).empty()) flight.staged = std::make_unique<pb::FileList>(list);
    if (flight.makes_temporary && result.ok() && BytesOf(list) > kInlineContentBytesMax)
      temporaries_.OnMade(store_->ReturnedBy(result.task, content), list);
    return store_->NoteDelivered(result.task, BytesOf(list), content);
  }

  absl::Status Release(bool is_whole) override {  // R187
    if (!has_reports_ || !(is_whole || store_->IsReportDue() || Now() >= release_at_))
      return absl::OkStatus();
    release_at_ = Now() + kReleaseEvery;
    RETURN_IF_ERROR(delivery_.target().Sync());
    DropTemporaries(is_whole);
    return is_whole ? store_->ReportDelivered() : store_->ReportNoted();
  }

 private:
  // REQUIRES: Foresee has had the task.
  void SkipTo(uint64_t task) {
    for (; foreseen_.front() != task; foreseen_.pop_front()) ahead_->Pop();
  }

  absl::Status AwaitLeaders(const Flight& flight) {
    if (flight.leads || flight.head_start == nullptr || flight.head_start->IsOver(Now()))
      return absl::OkStatus();
    absl::Status sent = sender_->Flush();
    while (!flight.head_start->IsOver(Now()) && site_.phase == Site::Phase::kRunning)
      WaitFor(kLookAtLeadersEvery);
    return sent;
  }

  // After an error, the sink only keeps the files until it needs their space.
  void DropTemporaries(bool is_whole) {
    if (is_whole && temporaries_.OnRead(common_sets_, software_bytes_, spent_makers_))
      store_->DropInputs(pb::Hold::COMMON, std::vector<uint64_t>{0}).IgnoreError();
    store_->DropInputs(pb::Hold::OF_TASK, std::exchange(spent_readers_, {})).IgnoreError();
    store_->DropReturned(std::exchange(spent_makers_, {})).IgnoreError();
  }

  // The cache may have lost the archives since the start of the run.
  absl::Status PackAgain(const pb::Spec& spec) {
    pb::Software now = spec.software();
    absl::Status packed = PackSoftware(now, software_, {.on_news = site_.Watch()});
    if (!packed.ok() || AreEqual(now.files(), spec.software().files())) return packed;
    return InputHasChanged(cli::SoftwareOf(spec));
  }

  ClusterSite& site_;
  Delivery& delivery_;
  StoredTemporaries& temporaries_;
  const pb::Spec* spec_ = nullptr;
  Parcel common_;
  Parcel software_;
  FileSets common_sets_;
  uint64_t software_bytes_ = 0;
  absl::Status common_fault_;
  std::optional<cli::FileSender> sender_;
  std::optional<client::Store> store_;
  std::optional<Prefetcher> ahead_;
  std::deque<uint64_t> foreseen_;                                     // its tasks
  std::map<uint64_t, std::pair<pb::Content, pb::FileList>> fetched_;  // by the task, until EndFetch
  std::vector<client::Store::Returned> spent_makers_;
  std::vector<uint64_t> spent_readers_;
  bool has_reports_ = false;  // for the sink
  Instant release_at_ = Now() + kReleaseEvery;
};

}  // namespace

client::Options ClusterSite::ClientOptions() {
  client::Options options = options_;
  options.patience = kEndlessPatience;
  return options;
}

std::unique_ptr<Carrier> ClusterSite::NewCarrier(Delivery& delivery) {
  return std::make_unique<StoreCarrier>(*this, delivery, temporaries_);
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
    return phase <= Phase::kHalting ? absl::OkStatus() : absl::CancelledError("");
  };
}

absl::StatusOr<pb::Content> ClusterSite::Pack(ProductBook& book, const FileSets& sets,
                                              Parcel& parcel) {
  const absl::StatusOr<std::vector<const FileAt*>> files = MergeSets(sets);
  if (!files.ok()) return files.status();
  const TransferWatch watch = Watch();
  pb::FileList list;
  for (const FileAt* file : *files) {
    if (file->is_file() && book.files().IsRemote(file->path)) {
      *list.add_files() = book.EntryOf(*file);
      continue;
    }
    const Stamp& stamp = file->version.stamp;
    const std::string key = absl::StrCat(file->path, "/", stamp.changed_s, ".", stamp.changed_ns);
    std::unique_lock lock(mutex_);
    const bool is_known = large_files_.contains(key);
    auto hashed = is_known ? large_files_[key] : std::pair<pb::FileEntry, Parcel>();
    lock.unlock();
    const absl::Status read =
        is_known ? absl::OkStatus()
                 : ReadInput(book.folder(), *file, watch, hashed.second, hashed.first);
    if (!read.ok()) return read;
    *list.add_files() = hashed.first;
    parcel.AddAll(hashed.second);
    lock.lock();
    if (hashed.second.bytes() >= kLargeFileBytes) large_files_.emplace(key, std::move(hashed));
  }
  return parcel.AddBytes(list.SerializeAsString());
}

}  // namespace fanmill::pipeline
