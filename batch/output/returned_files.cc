#include "batch/output/returned_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "batch/options/file_options.h"
#include "batch/options/remote.h"
#include "batch/output/follow.h"
#include "lib/command/shell_quote.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/cleaner.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/transfer/fetch_files.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::cli {
namespace {

constexpr uint64_t kFetchedValueBytesMax = 1 << 20;
constexpr size_t kFetchedResultsMax = 256;
constexpr Duration kDeliverAgainAfter = Seconds(1);

bool ShareAPath(const pb::FileList& few, const pb::FileList& many) {
  const auto by_path = [](const auto& one, const auto& other) { return one.path() < other.path(); };
  return std::ranges::any_of(StagedIn(few), [&](const pb::FileEntry* file) {
    return std::binary_search(many.files().begin(), many.files().end(), *file, by_path);
  });
}

}  // namespace

absl::StatusOr<std::string> TargetOf(const pb::Spec& spec, const std::string& return_to) {
  if (ReturnsFiles(spec)) return return_to.empty() ? ReturnFolderOf(spec) : return_to;
  if (return_to.empty()) return "";
  return absl::InvalidArgumentError(
      "--return-to needs --send or --return, because no file returns otherwise");
}

ReturnedFiles::~ReturnedFiles() {
  Close();
  if (!has_set_aside() || access(spare_folder_.c_str(), F_OK) != 0) return;
  Say(absl::StrCat("the files that could not be written are kept. Remove the cause, then fetch ",
                   "them: cp -r --preserve=timestamps ", ShellQuote(spare_folder_), "/*/. ",
                   ShellQuote(folder_)));
}

absl::Status ReturnedFiles::OpenTarget(const std::string& folder, const pb::Spec& spec) {
  if (absl::Status local = RefuseUrl("--return-to", folder); !local.ok()) return local;
  folder_ = folder;
  target_.emplace(folder, true, std::bind_front(&ReturnedFiles::OnConflict, this));
  if (spec.files().has_remote()) remotes_ = spec.files().remote();
  is_retry_ = spec.retry_of() != 0;
  has_checkpoints_ = spec.files().has_checkpoints();
  returns_failed_ = !spec.files().returned_failed().empty();
  return target_->Open(spec);
}

absl::Status ReturnedFiles::WriteTo(const std::string& return_to, pb::Spec& spec) {
  const absl::StatusOr<std::string> folder = TargetOf(spec, return_to);
  if (!folder.ok() || folder->empty()) return folder.status();
  std::error_code error;
  if (!return_to.empty())
    spec.mutable_files()->set_return_to(std::filesystem::absolute(return_to, error));
  spec.clear_submitted_unix_us();  // A retry has the time of its origin.
  return OpenTarget(*folder, spec);
}

void ReturnedFiles::Begin(client::Cluster& cluster, uint32_t batch) {
  cluster_ = &cluster;
  ahead_.reset();
  arrivals_.clear();
  fetched_ = 0;
  if (std::exchange(batch_, batch) != batch) {
    publisher_.reset();
    store_.reset();
    is_left_in_store_ = false;
  }
  if (target_.has_value() && !store_.has_value()) client::PrepareStore(cluster);
}

absl::Status ReturnedFiles::Connect(bool has_files) {
  if (store_.has_value()) return absl::OkStatus();
  if (target_ && HasLastingCluster()) family_.emplace(*cluster_, batch_, is_retry_, *target_);
  if (!target_ && has_files) {
    const absl::StatusOr<client::BatchStatus> status = cluster_->StatusOf(batch_);
    has_driver_ = status.ok() && status->progress.group() != 0 && status->progress.retry_of() == 0;
  }
  const auto on_news = [this](const TransferNews& news) {
    if (line_.has_value()) line_->Add(news);
    return absl::OkStatus();
  };
  store_.emplace(*cluster_, batch_, on_news, std::bind_front(SayOutage, batch_, "the sink"));
  if (remotes_) {
    const auto patience =
        HasLastingCluster() ? ObjectStore::Patience::kUsual : ObjectStore::Patience::kKeepsWork;
    publisher_.emplace(ObjectStore(OwnRclone(), *remotes_, patience), batch_,
                       std::bind_front(&ReturnedFiles::OnConflict, this), Say);
  }
  return store_->Connect();
}

absl::Status ReturnedFiles::Foresee(uint64_t number, const client::Result& result) {
  const std::optional<pb::Attachment> attachment = ParseAttachment(result.attachment);
  pb::Attachment wanted = attachment.value_or(pb::Attachment());
  RETURN_IF_ERROR(Connect(wanted.has_files()));
  if (!target_.has_value()) wanted.clear_files();
  if (!ahead_.has_value()) ahead_.emplace(store_->downloader(), Prefetcher::AllFiles);
  ahead_->Add(std::move(wanted));
  arrivals_.push_back({number, attachment});
  return absl::OkStatus();
}

absl::Status ReturnedFiles::Take(client::Result& result) {
  const TimedWait wait(&ThreadWaits::other);
  if (fetched_ == 0 || remotes_.has_value()) RETURN_IF_ERROR(FetchSome());
  absl::Status concluded = Conclude(arrivals_.front(), result);
  arrivals_.pop_front();
  --fetched_;
  return concluded;
}

// Fetches the oldest result, and the following ones whose bytes have arrived meanwhile.
absl::Status ReturnedFiles::FetchSome() {
  std::optional<WriteGroup> group;
  if (target_.has_value()) group.emplace(*target_);
  absl::Status fetched;
  while (fetched.ok() && (fetched_ == 0 || (HasRoomToFetch() && ahead_->HasArrived()))) {
    fetched = Fetch(arrivals_[fetched_++], group ? &*group : nullptr);
    ahead_->Pop();
    if (group && group->IsDue()) break;
  }
  if (group) group->Settle();
  return fetched;
}

// The objects of several results are published at a time. R223
bool ReturnedFiles::HasRoomToFetch() const {
  if (fetched_ == std::min(arrivals_.size(), kFetchedResultsMax)) return false;
  size_t objects = 0;
  uint64_t value_bytes = 0;
  for (size_t i = 0; i < fetched_; ++i) {
    objects += arrivals_[i].objects.files_size();
    value_bytes += arrivals_[i].value.size();
  }
  return objects < kRequestsAtOnceMax && value_bytes < kFetchedValueBytesMax;
}

absl::Status ReturnedFiles::Fetch(Arrival& arrival, WriteGroup* group) {
  if (!arrival.attachment) return Note(absl::DataLossError("its attachment is invalid"), arrival);
  absl::StatusOr<std::string> value = ahead_->Value("its result");
  if (!value.ok()) return Note(value.status(), arrival);
  arrival.value = *std::move(value);
  absl::StatusOr<pb::FileList> list = ahead_->List();
  if (!list.ok()) return Note(list.status(), arrival);
  arrival.list = *std::move(list);
  arrival.is_readable = true;
  if (!arrival.attachment->has_files()) return absl::OkStatus();
  arrival.is_unwritten = group == nullptr;
  if (group == nullptr) return absl::OkStatus();
  RETURN_IF_ERROR(StartPublication(arrival));
  if (family_) RETURN_IF_ERROR(family_->Protect(arrival.list, arrival.number, store_->watch()));
  return WriteList(*ahead_, *group, arrival);
}

absl::Status ReturnedFiles::StartPublication(Arrival& arrival) {
  if (!publisher_ || StagedIn(arrival.list).empty()) return absl::OkStatus();
  // The first result gets a contested path, so that two readers decide alike.
  for (size_t i = 0; &arrivals_[i] != &arrival; ++i) {
    const Arrival& earlier = arrivals_[i];
    while (ShareAPath(earlier.objects, arrival.list) &&
           !earlier.publication->EndsWithin(Millis(20)))
      RETURN_IF_ERROR(store_->watch()({}));
  }
  arrival.objects = arrival.list;
  arrival.publication = std::make_unique<Background>([this, &arrival](const TransferWatch& watch) {
    return publisher_->Publish(arrival.objects, arrival.number, watch);
  });
  return absl::OkStatus();
}

// The caller settles the group, and then writes the folders again.
absl::Status ReturnedFiles::WriteList(Prefetcher& ahead, WriteGroup& group, Arrival& arrival) {
  line_.emplace(TransferLine::Work::kReceiving, BytesOf(arrival.list));
  if (arrival.is_snapshot) group.Settle();  // The target then shows which files it lacks.
  group.WriteFolders(arrival.list, arrival.number).IgnoreError();  // The second call reports it.
  const auto on_end = [this, &arrival](const absl::Status& named) {
    Note(named, arrival).IgnoreError();
  };
  const auto write = [&](const pb::FileEntry& file, FillFile fill) {
    if (arrival.is_snapshot && &group.target() == &*target_ && Has(file)) {
      target_->NoteWritten(file.path(), arrival.number);
      return absl::OkStatus();
    }
    const absl::Status written =
        group.Write(file, arrival.number, store_->watch(), fill, {.on_end = on_end});
    if (!absl::IsDataLoss(written)) return Note(written, arrival);
    if (FindWritten(file, arrival.number)) return absl::OkStatus();
    const char* const hint = ". If an earlier reader has written the file, look in its folder";
    return Note(absl::DataLossError(absl::StrCat(written.message(), hint)), arrival);
  };
  absl::Status written = FetchFiles(ahead, arrival.list, group.target(), write);
  line_.reset();
  return written;
}

absl::Status ReturnedFiles::Conclude(Arrival& arrival, client::Result& result) {
  const uint64_t bytes = arrival.value.size() + BytesOf(arrival.list);
  if (!arrival.value.empty()) result.value = std::move(arrival.value);
  if (!arrival.is_readable) return absl::OkStatus();
  if (target_.has_value()) {
    RETURN_IF_ERROR(Note(target_->WriteFolders(arrival.list, arrival.number), arrival));
    if (!HasLastingCluster()) RETURN_IF_ERROR(Rescue(arrival));
  }
  if (arrival.publication != nullptr) {
    RETURN_IF_ERROR(Note(arrival.publication->Await(store_->watch()), arrival));
  } else if (!StagedIn(arrival.list).empty()) {
    const char* const why =
        "cannot publish its objects, because the ventilator has not supplied the URLs of the "
        "batch; see fanmill doctor";
    RETURN_IF_ERROR(Note(FileError(FileFault::kStore, why), arrival));
  }
  is_left_in_store_ = is_left_in_store_ || arrival.is_unwritten;
  if (arrival.is_unwritten || arrival.is_snapshot) return absl::OkStatus();
  const absl::Status noted = store_->NoteDelivered(result.task, bytes, arrival.attachment->files());
  if (store_->IsReportDue()) Report();
  return Note(noted, arrival);
}

// A run waits until one of its two folders takes the files, because they would be lost otherwise.
absl::Status ReturnedFiles::Rescue(Arrival& arrival) {
  while (arrival.is_unwritten) {
    RETURN_IF_ERROR(SetAside(arrival));
    if (!arrival.is_unwritten) break;
    RETURN_IF_ERROR(store_->watch()({}));
    if (!std::exchange(is_quiet_, true)) {
      Say(absl::StrCat("waiting until ", PathText(folder_), " or ", PathText(spare_folder_),
                       " can take the files; free some space. Ctrl-C discards them"));
    }
    WaitFor(kDeliverAgainAfter);
    RETURN_IF_ERROR(WriteAgain(*target_, arrival));
  }
  is_quiet_ = false;
  return absl::OkStatus();
}

absl::Status ReturnedFiles::SetAside(Arrival& arrival) {
  if (!has_set_aside()) {
    const char* const variable = std::getenv("TMPDIR");
    const std::string parent =
        variable != nullptr && variable[0] == '/' ? variable : TemporaryDirectory();
    spare_folder_ = absl::StrCat(parent, "/fanmill-undelivered-", absl::Hex(RandomId()));
    Say("no more tasks start; the running ones may finish");
  }
  const std::string folder = absl::StrCat(spare_folder_, "/", arrival.number);
  TargetFolder spare(folder, true, Say);
  const bool exists = mkdir(spare_folder_.c_str(), 0700) == 0 || errno == EEXIST;
  if (!exists || !spare.Open(pb::Spec()).ok()) return absl::OkStatus();
  absl::Status written = WriteAgain(spare, arrival);
  KeepFiles(folder);
  return written;
}

absl::Status ReturnedFiles::WriteAgain(TargetFolder& target, Arrival& arrival) {
  arrival.is_unwritten = false;
  Prefetcher ahead(store_->downloader(), Prefetcher::AllFiles);
  ahead.Add(*arrival.attachment);
  WriteGroup group(target);
  RETURN_IF_ERROR(WriteList(ahead, group, arrival));
  group.Settle();
  return Note(target.WriteFolders(arrival.list, arrival.number), arrival);
}

// Returns true if an earlier reader has written the file to the target. R187
bool ReturnedFiles::FindWritten(const pb::FileEntry& file, uint64_t number) {
  for (const std::string& path : {file.path(), absl::StrCat(file.path(), ".task-", number)}) {
    if (!HasContent(JoinPath(folder_, path), file.content())) continue;
    target_->NoteWritten(path, number);
    if (path == file.path()) return true;
    Say(absl::StrCat("task ", number, ": its ", PathText(file.path()), " is in ", PathText(path),
                     ", because another file has that name"));
    has_conflict_ = true;
    return true;
  }
  return false;
}

void ReturnedFiles::OnConflict(const std::string& text) {
  has_conflict_ = true;
  Say(text);
}

absl::Status ReturnedFiles::Note(const absl::Status& status, Arrival& arrival) {
  const std::optional<FileFault> fault = FaultOf(status);
  if (!fault) return status;
  if (arrival.may_vanish && fault == FileFault::kContent) {
    arrival.has_vanished = true;
    return absl::OkStatus();
  }
  has_failed_ = true;
  arrival.is_unwritten = arrival.is_unwritten || fault != FileFault::kContent;
  if (!is_quiet_) Say(absl::StrCat("task ", arrival.number, ": ", status.message()));
  return absl::OkStatus();
}

bool ReturnedFiles::Report() {
  if (!store_.has_value()) return true;
  const TimedWait wait(&ThreadWaits::other);
  if (const absl::Status synced = target_ ? target_->Sync() : absl::OkStatus(); !synced.ok()) {
    has_failed_ = is_left_in_store_ = true;
    store_->ForgetNoted();
    Say(std::string(synced.message()));
  }
  store_->ReportNoted().IgnoreError();  // The next call repeats it.
  return !is_left_in_store_;
}

void ReturnedFiles::End(bool is_whole) {
  if (!store_.has_value() || has_driver_) return;
  const TimedWait wait(&ThreadWaits::other);
  Report();
  if (is_left_in_store_) {
    SayAbout(0, absl::StrCat("batch ", batch_, " has returned files that were not written"),
             absl::StrCat("to write them: fanmill results --return-to DIR ", batch_));
  } else if (is_whole && !has_failed_) {
    store_->ReportDelivered().IgnoreError();  // Without it, the sink only keeps them longer.
    if (publisher_) publisher_->Finish();
  }
  store_->AwaitReports().IgnoreError();
}

void ReturnedFiles::Close() {
  if (const std::string notice = target_ ? target_->Close() : ""; !notice.empty()) Say(notice);
}

int ReturnedFiles::ExitCode(int code) const {
  return ExitCodeWithFiles(code, has_conflict_, has_failed_);
}

}  // namespace fanmill::cli
