#include "batch/submit/file_sender.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "batch/options/input_files.h"
#include "batch/options/software.h"
#include "batch/output/follow.h"
#include "lib/core/size_text.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"
#include "lib/transfer/file_fault.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::cli {
namespace {

constexpr Duration kGroupWait = client::TaskUploads::kWaitMin;
constexpr uint64_t kUnnamedTaskBytesMax = 1 << 20;
constexpr size_t kUnlistedTasksMax = 16'384;
constexpr Duration kUnlistedWait = Millis(100);
constexpr Duration kPrintFullAfter = Seconds(1);
constexpr uint64_t kNoticeBytes = 100'000'000;
constexpr size_t kEntriesNamed = 3;

// Names the largest entries of the deepest folder that has all files, once in a process.
void NoteIfLarge(const pb::FileList& list) {
  static bool is_noted = false;
  if (BytesOf(list) <= kNoticeBytes || std::exchange(is_noted, true)) return;
  const std::string& first = list.files().begin()->path();
  const std::string& last = list.files().rbegin()->path();
  const size_t same = std::ranges::mismatch(first, last).in1 - first.begin();
  const size_t below = std::string_view(first).substr(0, same).rfind('/') + 1;
  std::map<std::string, uint64_t> bytes;
  for (const pb::FileEntry& file : list.files()) {
    bytes[file.path().substr(0, file.path().find('/', below))] += file.content().size();
  }
  std::vector<std::pair<std::string, uint64_t>> entries(bytes.begin(), bytes.end());
  std::ranges::stable_sort(entries, std::ranges::greater(),
                           &std::pair<std::string, uint64_t>::second);
  entries.resize(std::min(entries.size(), kEntriesNamed));
  const auto show = [](std::string* text, const auto& entry) {
    absl::StrAppend(text, PathText(entry.first), " (", SizeText(entry.second), ")");
  };
  Say(list.files_size() == 1 ? "sending " + absl::StrJoin(entries, "", show)
                             : absl::StrCat("sending ", SizeText(BytesOf(list)),
                                            "; the largest: ", absl::StrJoin(entries, ", ", show),
                                            ". --exclude GLOB leaves files out"));
}

// Adds the path of the largest file to the error that the parcel can never fit.
absl::Status NameLargest(const Parcel& parcel, const pb::Spec& spec, const absl::Status& why) {
  if (!absl::IsResourceExhausted(why)) return why;
  std::string_view path = std::ranges::max_element(parcel.items(), {}, &Parcel::Item::size)->path;
  if (path.empty()) return why;
  const std::string folder = spec.cwd().ends_with('/') ? spec.cwd() : spec.cwd() + "/";
  if (path.starts_with(folder)) path.remove_prefix(folder.size());
  return {why.code(), absl::StrCat("cannot send ", PathText(path), ": ", why.message())};
}

void RefuseFiles(client::TaskUploads::Task& task, const absl::Status& why) {
  task.files = {};
  task.attachment.clear_files();
  task.attachment.set_error(std::string(why.message().substr(0, kAttachmentBytesMax / 2)));
}

}  // namespace

absl::Status HashCommonFiles(const std::vector<std::string>& paths, pb::Spec& spec, Parcel& parcel,
                             const pb::FileEntry* extra) {
  if (paths.empty() && extra == nullptr) return absl::OkStatus();
  absl::StatusOr<pb::FileList> list = ListInputs(spec, paths);
  if (!list.ok()) return list.status();
  NoteIfLarge(*list);
  TransferLine line(TransferLine::Work::kReading, BytesOf(*list));
  absl::Status hashed = parcel.AddFiles(spec.cwd(), *list, [&line](const TransferNews& news) {
    line.Add(news);
    return SignalSeen() == 0 ? absl::OkStatus() : absl::CancelledError("interrupted");
  });
  if (!hashed.ok()) return hashed;
  if (extra != nullptr) {
    *list->add_files() = *extra;
    std::sort(list->mutable_files()->begin(), list->mutable_files()->end(),
              [](const auto& one, const auto& other) { return one.path() < other.path(); });
  }
  spec.mutable_files()->mutable_common_paths()->Assign(paths.begin(), paths.end());
  *spec.mutable_files()->mutable_common() = parcel.AddBytes(list->SerializeAsString());
  return absl::OkStatus();
}

FileSender::FileSender(client::BatchWriter& writer, const pb::Spec& spec, UploadTurns* turns)
    : writer_(writer),
      spec_(spec),
      turns_(turns),
      store_(writer.cluster(), writer.batch(), std::bind_front(&FileSender::OnNews, this),
             std::bind_front(SayOutage, writer.batch(), "the sink")) {}

absl::Status FileSender::SendSoftware(Parcel software) {
  if (spec_.files().remote().has_tools()) {
    const Shipment tools{pb::Hold::COMMON, 0, &RemoteTools()};
    absl::Status sent = store_.Connect();
    if (sent.ok())
      sent = NameLargest(RemoteTools(), spec_,
                         Upload({&tools, 1}, TransferLine::Work::kSendingSoftware).status());
    if (!sent.ok()) return sent;
  }
  if (!spec_.software().has_files()) return absl::OkStatus();
  absl::Status sent = store_.Connect();
  if (sent.ok() && software.items().empty()) sent = NameList(spec_.software().files(), software);
  const Shipment shipment{pb::Hold::COMMON, 0, &software};
  if (sent.ok()) sent = Upload({&shipment, 1}, TransferLine::Work::kSendingSoftware).status();
  if (!absl::IsResourceExhausted(sent)) return sent;
  return {sent.code(), absl::StrCat("cannot send the software ", PathText(SoftwareOf(spec_)), ": ",
                                    sent.message())};
}

absl::Status FileSender::SendCommon(const Parcel& common) {
  const Shipment shipment{pb::Hold::COMMON, 0, &common};
  absl::Status sent = store_.Connect();
  if (sent.ok()) sent = NameLargest(common, spec_, Upload({&shipment, 1}).status());
  return sent;
}

absl::Status FileSender::HoldCommonAgain() {
  Parcel common;
  absl::Status named = store_.Connect();
  if (named.ok()) named = NameList(spec_.files().common(), common);
  return named.ok() ? SendCommon(common) : named;
}

absl::Status FileSender::AddAll(TaskSource& source, const std::function<bool()>& interrupted,
                                TaskValues* values) {
  const bool has_blocks = spec_.files().has_blocks() && spec_.files().part_file().empty();
  if (!has_blocks && spec_.files().sent().empty()) {
    return source.AddTo(writer_, interrupted,
                        values != nullptr ? Remembering(source, *values) : nullptr);
  }
  for (TaskSource::Task next; !interrupted();) {
    const absl::StatusOr<Got> got =
        source.Next(std::clamp(uploads_.due() - Now(), Duration{0}, kGroupWait), next);
    if (!got.ok()) return got.status();
    if (*got == Got::kEnd && interrupted()) break;
    if (*got == Got::kEnd) return Flush();
    absl::Status sent;
    if (*got == Got::kOne) {
      if (values != nullptr) values->Add(added(), next.payload);
      sent = Add({std::string(next.payload), next.cost, added() + 1,
                  has_blocks ? std::optional<std::string>(next.block) : std::nullopt});
    } else {
      sent = Flush();
    }
    if (!sent.ok()) return sent;
  }
  return absl::CancelledError("interrupted");
}

absl::Status FileSender::Add(Task task) {
  Waiting waiting{std::move(task.payload), task.cost, task.number};
  if (task.block.has_value()) {
    *waiting.attachment.mutable_block() = waiting.rest.AddBytes(*std::move(task.block));
  } else if (spec_.files().has_remote()) {
    if (unlisted_.empty()) list_at_ = Now() + kUnlistedWait;
    unlisted_.push_back(std::move(waiting));
    return unlisted_.size() < kUnlistedTasksMax && Now() < list_at_ ? absl::OkStatus()
                                                                    : EnqueueUnlisted();
  }
  if (absl::Status hashed = HashOwnFiles(waiting); !hashed.ok()) return hashed;
  return uploads_.Add(writer_, std::move(waiting));
}

absl::Status FileSender::AddAgain(Task task, const std::string& attachment, bool resends) {
  Waiting waiting{std::move(task.payload), task.cost, task.number,
                  ParseAttachment(attachment).value_or(pb::Attachment())};
  const pb::Attachment& had = waiting.attachment;
  const bool reads_again = resends || !had.error().empty();
  unnamed_bytes_ += waiting.payload.size() + had.files().size();
  unnamed_.emplace_back(std::move(waiting), reads_again);
  const bool is_due =
      unnamed_.size() >= client::TaskUploads::kTasksMax || unnamed_bytes_ >= kUnnamedTaskBytesMax;
  return is_due ? EnqueueUnnamed() : absl::OkStatus();
}

absl::Status FileSender::AddHashed(Task task, const absl::StatusOr<pb::Content>& list,
                                   Parcel files) {
  Waiting waiting{std::move(task.payload), task.cost, task.number, {}, std::move(files)};
  waiting.attachment.set_lineage(task.lineage);
  if (!list.ok()) RefuseFiles(waiting, list.status());
  if (list.ok() && list->size() > 0) *waiting.attachment.mutable_files() = *list;
  return uploads_.Add(writer_, std::move(waiting));
}

absl::Status FileSender::EnqueueUnlisted() {
  if (unlisted_.empty()) return absl::OkStatus();
  const auto expand = [this](const auto& words, ValuesAre values_are) {
    std::vector<std::string> all;
    for (const Waiting& each : unlisted_)
      std::ranges::move(ExpandPaths(words, recipe_, each.payload, each.number, values_are),
                        std::back_inserter(all));
    return all;
  };
  const pb::Files& files = spec_.files();
  InputLister& lister = lister_.emplace(spec_, added() == unlisted_.size());
  absl::Status status = CheckRemoteTargets(
      files.remote(), expand(files.returned(), ValuesAre::kLiteralInPatterns), store_.watch());
  if (status.ok()) status = lister.Foresee(expand(files.sent(), ValuesAre::kPaths), store_.watch());
  for (Waiting& waiting : std::exchange(unlisted_, {})) {
    if (status.ok()) status = HashOwnFiles(waiting);
    if (status.ok()) status = uploads_.Add(writer_, std::move(waiting));
  }
  return status;
}

absl::Status FileSender::EnqueueUnnamed() {
  auto tasks = std::exchange(unnamed_, {});
  unnamed_bytes_ = 0;
  std::vector<Stored> contents;
  std::vector<Stored> lists;
  for (auto& [each, reads_again] : tasks) {
    contents.emplace_back(each.attachment.block(), &each.rest);
    contents.emplace_back(each.attachment.value(), &each.rest);
    if (!reads_again) lists.emplace_back(each.attachment.files(), &each.files);
  }
  RETURN_IF_ERROR(Name(std::move(contents), lists));
  for (auto& [each, reads_again] : tasks) {
    if (reads_again) RETURN_IF_ERROR(HashOwnFiles(each));
    RETURN_IF_ERROR(uploads_.Add(writer_, std::move(each)));
  }
  return absl::OkStatus();
}

// A task whose files are unreadable carries the reason instead.
absl::Status FileSender::HashOwnFiles(Waiting& waiting) {
  if (spec_.files().sent().empty()) return absl::OkStatus();
  const TimedWait wait(&ThreadWaits::other);
  waiting.files = {};
  waiting.attachment.clear_error();
  absl::StatusOr<pb::FileList> list =
      lister_->List(ExpandPaths(spec_.files().sent(), recipe_, waiting.payload, waiting.number,
                                ValuesAre::kPaths),
                    store_.watch());
  absl::Status hashed = list.status();
  if (hashed.ok()) {
    NoteIfLarge(*list);
    line_.emplace(TransferLine::Work::kReading, BytesOf(*list));
    hashed = waiting.files.AddFiles(spec_.cwd(), *list, store_.watch());
    line_.reset();
  }
  if (hashed.ok())
    *waiting.attachment.mutable_files() = waiting.files.AddBytes(list->SerializeAsString());
  if (!absl::IsInvalidArgument(hashed)) return hashed;
  RefuseFiles(waiting, hashed);
  return absl::OkStatus();
}

absl::Status FileSender::Flush() {
  RETURN_IF_ERROR(EnqueueUnlisted());
  RETURN_IF_ERROR(EnqueueUnnamed());
  RETURN_IF_ERROR(uploads_.Flush(writer_));
  return writer_.Flush();
}

// A task whose own files keep changing, or can never fit, carries the reason instead.
absl::Status FileSender::SendAlone(Waiting& waiting, const absl::Status& why,
                                   client::TaskUploads::Send send) {
  absl::Status sent =
      FaultOf(why) == FileFault::kChanged ? HashOwnFiles(waiting) : absl::OkStatus();
  if (sent.ok()) sent = send();
  if (FaultOf(sent) != FileFault::kChanged && !absl::IsResourceExhausted(sent)) return sent;
  if (waiting.files.items().empty()) return sent;
  RefuseFiles(waiting, NameLargest(waiting.files, spec_, sent));
  return send();  // A retry needs the task's block.
}

absl::StatusOr<uint64_t> FileSender::UploadTasks(std::span<Shipment> shipments,
                                                 const OnStored& on_stored) {
  for (Shipment& shipment : shipments) shipment.is_held = spec_.hold();
  return Upload(shipments, TransferLine::Work::kSending, on_stored);
}

absl::StatusOr<uint64_t> FileSender::Upload(std::span<const Shipment> shipments,
                                            TransferLine::Work work, const OnStored& on_stored) {
  uint64_t bytes = 0;
  for (const Shipment& shipment : shipments) bytes += shipment.parcel->bytes();
  if (turns_ != nullptr) {
    ASSIGN_OR_RETURN(turn_, turns_->Await(shipments, store_.watch()));
  }
  line_.emplace(work, bytes);
  TimedWait wait(&ThreadWaits::other);
  absl::StatusOr<uint64_t> room = store_.Upload(shipments, on_stored);
  if (std::exchange(has_lacked_room_, false)) wait.Ignore();
  turn_.reset();
  line_.reset();
  full_since_.reset();
  if (absl::IsNotFound(room.status())) return FilesAreGone();
  return room;
}

absl::Status FileSender::NameList(const pb::Content& content, Parcel& parcel) {
  if (!IsValid(content, kFileListBytesMax)) return FilesAreGone();
  const Stored list{content, &parcel};
  return Name({}, {&list, 1});
}

// Names the pieces of the contents, of the lists and of their files, with each level of indexes in
// the same round trips.
absl::Status FileSender::Name(std::vector<Stored> contents, std::span<const Stored> lists) {
  const auto fetch = [this](std::span<const Stored> all) -> absl::StatusOr<Downloader::Texts> {
    std::vector<pb::Content> wanted;
    for (const auto& [content, parcel] : all) wanted.push_back(content);
    ASSIGN_OR_RETURN(Downloader::Texts texts, store_.downloader().AllBytes(wanted));
    if (std::count(texts.begin(), texts.end(), std::nullopt) > 0) return FilesAreGone();
    return texts;
  };
  ASSIGN_OR_RETURN(const Downloader::Texts texts, fetch(lists));
  for (size_t i = 0; i < lists.size(); ++i) {
    const absl::StatusOr<pb::FileList> list = ListOfBytes(texts[i]);
    if (!list.ok()) return FilesAreGone();
    for (const pb::FileEntry& file : list->files())
      contents.emplace_back(file.content(), lists[i].second);
    contents.push_back(lists[i]);
  }
  while (!contents.empty()) {
    std::erase_if(contents, [](const Stored& each) { return IsInline(each.first); });
    for (auto& [content, parcel] : contents) content = IndexOf(content);
    ASSIGN_OR_RETURN(Downloader::Texts names, fetch(contents));
    for (size_t i = 0; i < names.size(); ++i) contents[i].second->AddNames(*std::move(names[i]));
  }
  return absl::OkStatus();
}

absl::Status FileSender::FilesAreGone() const {
  const bool can_resend =
      (spec_.files().scratch() || spec_.software().has_files()) && !spec_.files().has_blocks();
  return absl::InvalidArgumentError(
      absl::StrCat("the sink has deleted the files of batch ", spec_.retry_of(), " to make room; ",
                   can_resend ? "to send them again, add --resend" : "submit the tasks again"));
}

absl::Status FileSender::OnNews(const TransferNews& news) {
  if (line_.has_value()) line_->Add(news);
  if (!news.no_room.empty()) turn_.reset();
  has_lacked_room_ |= !news.no_room.empty();
  if (news.moved > 0) full_since_.reset();
  if (!news.no_room.empty() &&
      Now() - full_since_.emplace(full_since_.value_or(Now())) >= kPrintFullAfter) {
    const std::string why(HasLastingCluster()
                              ? news.no_room
                              : "$TMPDIR or /var/tmp lacks space. More are sent when tasks have "
                                "ended; for more space, set TMPDIR to a larger disk");
    if (printed_full_.IsNew(why)) SayAbout(writer_.batch(), "cannot send more files yet: " + why);
  }
  if (Now() < poll_at_) return absl::OkStatus();
  poll_at_ = Now() + kGroupWait;
  return writer_.Poll();  // The ventilator has to see that the submitter lives.
}

}  // namespace fanmill::cli
