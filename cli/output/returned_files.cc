#include "cli/output/returned_files.h"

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
#include "cli/base/command.h"
#include "cli/base/file_options.h"
#include "cli/base/remote.h"
#include "cli/output/follow.h"
#include "lib/command/shell_quote.h"
#include "lib/files/paths.h"
#include "lib/os/file.h"
#include "lib/os/process.h"
#include "lib/transfer/fetch_files.h"
#include "lib/transfer/file_fault.h"

namespace fanmill::cli {
namespace {

constexpr uint64_t kUnreportedBytesMax = 1 << 20;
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
  return absl::InvalidArgumentError("--return-to needs --return, which names the files");
}

ReturnedFiles::~ReturnedFiles() {
  if (target_.has_value()) target_->Close();
  if (!has_set_aside() || access(spare_folder_.c_str(), F_OK) != 0) return;
  Say(absl::StrCat("the files that could not be written are kept. Remove the cause, then fetch ",
                   "them: cp -r --preserve=timestamps ", ShellQuote(spare_folder_), "/*/. ",
                   ShellQuote(folder_)));
}

absl::Status ReturnedFiles::OpenTarget(const std::string& folder, const pb::Spec& spec) {
  folder_ = folder;
  target_.emplace(folder, true, std::bind_front(&ReturnedFiles::OnConflict, this));
  if (spec.files().has_remote()) remotes_ = spec.files().remote();
  NoteUrlAsFolder("--return-to", folder);
  is_retry_ = spec.retry_of() != 0;
  return target_->Open(spec);
}

absl::Status ReturnedFiles::WriteTo(const std::string& return_to, pb::Spec& spec) {
  const absl::StatusOr<std::string> folder = TargetOf(spec, return_to);
  if (!folder.ok() || folder->empty()) return folder.status();
  std::error_code error;
  if (!return_to.empty())
    spec.mutable_files()->set_return_to(std::filesystem::absolute(return_to, error));
  return OpenTarget(*folder, spec);
}

absl::Status ReturnedFiles::Connect(client::Cluster& cluster, uint32_t batch, bool has_files) {
  if (store_.has_value()) return absl::OkStatus();
  batch_ = batch;
  if (target_ && HasLastingCluster()) family_.emplace(cluster, batch, is_retry_, *target_);
  if (!target_ && has_files) {
    const absl::StatusOr<client::BatchStatus> status = cluster.StatusOf(batch);
    has_driver_ = status.ok() && status->progress.group() != 0 && status->progress.retry_of() == 0;
  }
  const auto on_news = [this](const TransferNews& news) {
    if (line_.has_value()) line_->Add(news);
    return absl::OkStatus();
  };
  store_.emplace(cluster, batch, on_news, std::bind_front(SayOutage, batch, "the sink"));
  if (remotes_) {
    const auto patience =
        HasLastingCluster() ? ObjectStore::Patience::kUsual : ObjectStore::Patience::kKeepsWork;
    publisher_.emplace(ObjectStore(OwnRclone(), *remotes_, patience), batch,
                       std::bind_front(&ReturnedFiles::OnConflict, this), Say);
  }
  return store_->Connect();
}

bool ReturnedFiles::WantsMore() const {
  size_t objects = 0;
  for (const auto& [task, ahead] : publications_) objects += std::max(1, ahead.list.files_size());
  return remotes_.has_value() && objects < kRequestsAtOnceMax;
}

absl::Status ReturnedFiles::Foresee(client::Cluster& cluster, uint32_t batch, uint64_t number,
                                    const client::Result& result) {
  if (!remotes_ || publications_.contains(result.task)) return absl::OkStatus();
  const auto attachment = ParseAttachment(result.attachment).value_or(pb::Attachment());
  if (!attachment.has_files()) return absl::OkStatus();
  if (absl::Status found = Connect(cluster, batch, true); !found.ok()) return found;
  absl::StatusOr<pb::FileList> list = store_->downloader().List(attachment.files());
  if (!list.ok()) return absl::IsDataLoss(list.status()) ? absl::OkStatus() : list.status();
  // The first result gets a contested path, so that two readers decide alike.
  for (const auto& [task, earlier] : publications_) {
    while (ShareAPath(earlier.list, *list) && !earlier.work->EndsWithin(Millis(20))) {
      if (absl::Status goes_on = store_->watch()({}); !goes_on.ok()) return goes_on;
    }
  }
  Publication& publication = publications_[result.task];
  publication.list = *std::move(list);
  publication.work.emplace([this, &publication, number](const TransferWatch& watch) {
    return publisher_->Publish(publication.list, number, watch);
  });
  return absl::OkStatus();
}

absl::Status ReturnedFiles::Take(client::Cluster& cluster, uint32_t batch, uint64_t number,
                                 client::Result& result) {
  if (result.attachment.empty()) return absl::OkStatus();
  const std::optional<pb::Attachment> attachment = ParseAttachment(result.attachment);
  if (!attachment.has_value())
    return Note(absl::DataLossError("its attachment is invalid"), number);
  if (absl::Status found = Connect(cluster, batch, attachment->has_files()); !found.ok())
    return found;
  if (absl::Status begun = Foresee(cluster, batch, number, result); !begun.ok()) return begun;
  if (attachment->has_value()) {
    absl::StatusOr<std::string> value =
        store_->downloader().Bytes(attachment->value(), "its result");
    if (!value.ok()) return Note(value.status(), number);
    result.value = *std::move(value);
  }
  uint64_t bytes = attachment->value().size();
  if (attachment->has_files()) {
    is_left_in_store_ = is_left_in_store_ || !target_.has_value();
    if (!target_.has_value()) return absl::OkStatus();
    absl::Status published;
    absl::StatusOr<pb::FileList> list = TakeList(result.task, attachment->files(), published);
    if (!list.ok()) return Note(list.status(), number);
    absl::Status written =
        family_ ? family_->Protect(*list, number, store_->watch()) : absl::OkStatus();
    if (written.ok()) written = Deliver(*list, number);
    if (written.ok()) written = Note(published, number);
    line_.reset();
    is_left_in_store_ = is_left_in_store_ || is_list_unwritten_;
    if (!written.ok() || is_list_unwritten_) return written;
    bytes += BytesOf(*list);
  }
  if (bytes <= kInlineContentBytesMax) return absl::OkStatus();  // The store has no piece of them.
  const absl::Status noted = store_->NoteDelivered(result.task, attachment->files());
  unreported_bytes_ += bytes;
  if (unreported_bytes_ >= kUnreportedBytesMax) Report();
  return Note(noted, number);
}

// Returns the list when its objects have been published.
absl::StatusOr<pb::FileList> ReturnedFiles::TakeList(uint64_t task, const pb::Content& list,
                                                     absl::Status& published) {
  if (const auto ahead = publications_.extract(task)) {
    published = ahead.mapped().work->Await(store_->watch());
    return ahead.mapped().list;
  }
  absl::StatusOr<pb::FileList> files = store_->downloader().List(list);
  if (files.ok() && !StagedIn(*files).empty())
    published = FileError(
        FileFault::kStore,
        "cannot publish its objects, because the ventilator has not supplied the URLs of the "
        "batch; see fanmill doctor");
  return files;
}

void ReturnedFiles::OnConflict(const std::string& text) {
  has_conflict_ = true;
  Say(text);
}

// A run waits until one of its two folders takes the files, because they would be lost otherwise.
absl::Status ReturnedFiles::Deliver(const pb::FileList& list, uint64_t number) {
  for (;; WaitFor(kDeliverAgainAfter)) {
    absl::Status written = WriteList(*target_, list, number);
    if (HasLastingCluster()) return written;
    if (written.ok() && is_list_unwritten_) written = SetAside(list, number);
    if (written.ok() && is_list_unwritten_) written = store_->watch()({});
    if (!written.ok() || !is_list_unwritten_) {
      is_quiet_ = false;
      return written;
    }
    if (std::exchange(is_quiet_, true)) continue;
    Say(absl::StrCat("waiting until ", PathText(folder_), " or ", PathText(spare_folder_),
                     " can take the files; free some space. Ctrl-C discards them"));
  }
}

absl::Status ReturnedFiles::SetAside(const pb::FileList& list, uint64_t number) {
  if (!has_set_aside()) {
    const char* const variable = std::getenv("TMPDIR");
    const std::string parent =
        variable != nullptr && variable[0] == '/' ? variable : TemporaryDirectory();
    spare_folder_ = absl::StrCat(parent, "/fanmill-undelivered-", absl::Hex(RandomId()));
    Say("no more tasks start; the running ones may finish");
  }
  TargetFolder spare(absl::StrCat(spare_folder_, "/", number), true, Say);
  const bool exists = mkdir(spare_folder_.c_str(), 0700) == 0 || errno == EEXIST;
  return exists && spare.Open(pb::Spec()).ok() ? WriteList(spare, list, number) : absl::OkStatus();
}

absl::Status ReturnedFiles::WriteList(TargetFolder& target, const pb::FileList& list,
                                      uint64_t number) {
  is_list_unwritten_ = false;
  line_.emplace(TransferLine::Work::kReceiving, BytesOf(list));
  target.WriteFolders(list, number).IgnoreError();  // The second call reports it.
  const auto write = [&](const pb::FileEntry& file, FillFile fill) {
    const absl::Status written = target.Write(file, number, store_->watch(), fill);
    if (!absl::IsDataLoss(written)) return Note(written, number);
    if (FindWritten(file, number)) return absl::OkStatus();
    const char* const hint = ". If an earlier reader has written the file, look in its folder";
    return Note(absl::DataLossError(absl::StrCat(written.message(), hint)), number);
  };
  const absl::Status written = FetchFiles(store_->downloader(), list, target, write);
  return written.ok() ? Note(target.WriteFolders(list, number), number) : written;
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

absl::Status ReturnedFiles::Note(const absl::Status& status, uint64_t number) {
  const std::optional<FileFault> fault = FaultOf(status);
  if (!fault) return status;
  has_failed_ = true;
  is_list_unwritten_ = is_list_unwritten_ || fault != FileFault::kContent;
  if (!is_quiet_) Say(absl::StrCat("task ", number, ": ", status.message()));
  return absl::OkStatus();
}

bool ReturnedFiles::Report() {
  if (!store_.has_value()) return true;
  unreported_bytes_ = 0;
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
  Report();
  if (is_left_in_store_) {
    SayAbout(0, absl::StrCat("batch ", batch_, " has returned files that were not written"),
             absl::StrCat("to write them: fanmill results --return-to DIR ", batch_));
  } else if (is_whole && !has_failed_) {
    store_->ReportDelivered().IgnoreError();  // Without it, the sink only keeps them longer.
    if (publisher_) publisher_->Finish();
  }
}

int ReturnedFiles::ExitCode(int code) const {
  return ExitCodeWithFiles(code, has_conflict_, has_failed_);
}

}  // namespace fanmill::cli
