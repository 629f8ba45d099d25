#include "cli/batch/file_sender.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/base/command.h"
#include "cli/base/input_files.h"
#include "cli/base/software.h"
#include "cli/output/follow.h"
#include "lib/core/size_text.h"
#include "lib/files/paths.h"
#include "lib/os/clock.h"
#include "lib/transfer/file_fault.h"

namespace fanmill::cli {
namespace {

constexpr uint64_t kFirstGroupBytes = 1 << 20;
constexpr uint64_t kGroupBytesMax = 16 << 20;
constexpr uint64_t kGroupsInStore = 8;  // At least so many fit into the store's space for inputs.
constexpr size_t kGroupTasksMax = 512;
constexpr Duration kGroupWait = Millis(20);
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

FileSender::FileSender(client::BatchWriter& writer, const pb::Spec& spec)
    : writer_(writer),
      spec_(spec),
      store_(writer.cluster(), writer.batch(), std::bind_front(&FileSender::OnNews, this),
             std::bind_front(SayOutage, writer.batch(), "the sink")),
      group_bytes_(kFirstGroupBytes) {}

absl::Status FileSender::SendSoftware(Parcel software) {
  if (spec_.files().remote().has_tools()) {
    const Shipment tools{pb::Hold::COMMON, 0, &RemoteTools()};
    absl::Status sent = store_.Connect();
    if (sent.ok())
      sent = NameLargest(RemoteTools(), spec_,
                         Upload({&tools, 1}, TransferLine::Work::kSendingSoftware));
    if (!sent.ok()) return sent;
  }
  if (!spec_.software().has_files()) return absl::OkStatus();
  absl::Status sent = store_.Connect();
  if (sent.ok() && software.items().empty()) sent = NameList(spec_.software().files(), software);
  const Shipment shipment{pb::Hold::COMMON, 0, &software};
  if (sent.ok()) sent = Upload({&shipment, 1}, TransferLine::Work::kSendingSoftware);
  if (!absl::IsResourceExhausted(sent)) return sent;
  return {sent.code(), absl::StrCat("cannot send the software ", PathText(SoftwareOf(spec_)), ": ",
                                    sent.message())};
}

absl::Status FileSender::SendCommon(const Parcel& common) {
  const Shipment shipment{pb::Hold::COMMON, 0, &common};
  absl::Status sent = store_.Connect();
  if (sent.ok()) sent = NameLargest(common, spec_, Upload({&shipment, 1}));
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
        source.Next(std::clamp(send_at_ - Now(), Duration{0}, kGroupWait), next);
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
  Waiting waiting{std::move(task)};
  if (std::optional<std::string>& block = waiting.task.block; block.has_value()) {
    *waiting.attachment.mutable_block() =
        waiting.rest.AddBytes(*std::exchange(block, std::nullopt));
  } else if (spec_.files().has_remote()) {
    if (unlisted_.empty()) list_at_ = Now() + kUnlistedWait;
    unlisted_.push_back(std::move(waiting));
    return unlisted_.size() < kUnlistedTasksMax && Now() < list_at_ ? absl::OkStatus()
                                                                    : EnqueueUnlisted();
  }
  if (absl::Status hashed = HashOwnFiles(waiting); !hashed.ok()) return hashed;
  return Enqueue(std::move(waiting));
}

absl::Status FileSender::AddAgain(Task task, const std::string& attachment, bool resends) {
  Waiting waiting{std::move(task), ParseAttachment(attachment).value_or(pb::Attachment())};
  const pb::Attachment& had = waiting.attachment;
  absl::Status named = Name(had.block(), waiting.rest);
  if (named.ok()) named = Name(had.value(), waiting.rest);
  if (named.ok())
    named = had.error().empty() && !resends ? NameList(had.files(), waiting.files)
                                            : HashOwnFiles(waiting);
  return named.ok() ? Enqueue(std::move(waiting)) : named;
}

absl::Status FileSender::AddHashed(Task task, const absl::StatusOr<pb::Content>& list,
                                   Parcel files) {
  Waiting waiting{std::move(task), {}, std::move(files)};
  if (!list.ok()) waiting.Refuse(list.status());
  if (list.ok() && list->size() > 0) *waiting.attachment.mutable_files() = *list;
  return Enqueue(std::move(waiting));
}

absl::Status FileSender::EnqueueUnlisted() {
  if (unlisted_.empty()) return absl::OkStatus();
  const auto expand = [this](const auto& words, ValuesAre values_are) {
    std::vector<std::string> all;
    for (const Waiting& each : unlisted_)
      std::ranges::move(
          ExpandPaths(words, recipe_, each.task.payload, each.task.number, values_are),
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
    if (status.ok()) status = Enqueue(std::move(waiting));
  }
  return status;
}

// A task whose files are unreadable carries the reason instead.
absl::Status FileSender::HashOwnFiles(Waiting& waiting) {
  if (spec_.files().sent().empty()) return absl::OkStatus();
  const Task& task = waiting.task;
  waiting.files = {};
  waiting.attachment.clear_error();
  absl::StatusOr<pb::FileList> list = lister_->List(
      ExpandPaths(spec_.files().sent(), recipe_, task.payload, task.number, ValuesAre::kPaths),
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
  waiting.Refuse(hashed);
  return absl::OkStatus();
}

absl::Status FileSender::Enqueue(Waiting waiting) {
  const uint64_t bytes = waiting.files.bytes() + waiting.rest.bytes() + waiting.task.payload.size();
  // The tasks before a large one need not wait for it.
  if (bytes > group_bytes_) {
    if (absl::Status sent = SendWaiting(); !sent.ok()) return sent;
  }
  if (waiting_.empty()) send_at_ = Now() + kGroupWait;
  waiting_bytes_ += bytes;
  waiting_.push_back(std::move(waiting));
  const bool is_due =
      waiting_bytes_ >= group_bytes_ || waiting_.size() >= kGroupTasksMax || Now() >= send_at_;
  return is_due ? SendWaiting() : absl::OkStatus();
}

absl::Status FileSender::Flush() {
  const absl::Status listed = EnqueueUnlisted();
  return listed.ok() ? SendWaiting() : listed;
}

absl::Status FileSender::SendWaiting() {
  const absl::Status together = Send(waiting_);
  const bool has_changed = FaultOf(together) == FileFault::kChanged;
  const bool goes_alone = has_changed || absl::IsResourceExhausted(together);
  absl::Status sent = goes_alone ? absl::OkStatus() : together;
  for (Waiting& waiting : std::exchange(waiting_, {})) {
    if (sent.ok() && goes_alone) sent = SendAlone(waiting, has_changed);
    if (!sent.ok()) return sent;
    sent = writer_.Add(waiting.task.payload, waiting.task.cost,
                       waiting.attachment.SerializeAsString());
  }
  waiting_bytes_ = 0;
  send_at_ = kNever;
  return sent.ok() ? writer_.Flush() : sent;
}

// A task whose own files keep changing, or can never fit, carries the reason instead.
absl::Status FileSender::SendAlone(Waiting& waiting, bool may_have_changed) {
  absl::Status sent = may_have_changed ? HashOwnFiles(waiting) : absl::OkStatus();
  if (sent.ok()) sent = Send({&waiting, 1});
  if (FaultOf(sent) != FileFault::kChanged && !absl::IsResourceExhausted(sent)) return sent;
  if (waiting.files.items().empty()) return sent;
  waiting.Refuse(NameLargest(waiting.files, spec_, sent));
  return Send({&waiting, 1});  // A retry needs the task's block.
}

// REQUIRES: the writer gets these tasks next.
absl::Status FileSender::Send(std::span<const Waiting> tasks) {
  std::vector<Shipment> shipments;
  for (size_t i = 0; i < tasks.size(); ++i) {
    for (const Parcel* parcel : {&tasks[i].files, &tasks[i].rest}) {
      shipments.push_back({pb::Hold::OF_TASK, writer_.added() + i, parcel, spec_.hold()});
    }
  }
  return Upload(shipments);
}

absl::Status FileSender::Upload(std::span<const Shipment> shipments, TransferLine::Work work) {
  uint64_t bytes = 0;
  for (const Shipment& shipment : shipments) bytes += shipment.parcel->bytes();
  line_.emplace(work, bytes);
  const absl::StatusOr<uint64_t> room = store_.Upload(shipments);
  line_.reset();
  full_since_.reset();
  if (room.ok() && *room != UINT64_MAX)
    group_bytes_ = std::min(kGroupBytesMax, *room / kGroupsInStore);
  return absl::IsNotFound(room.status()) ? FilesAreGone() : room.status();
}

absl::Status FileSender::NameList(const pb::Content& content, Parcel& parcel) {
  const absl::StatusOr<pb::FileList> list = store_.downloader().List(content);
  if (!list.ok()) return absl::IsDataLoss(list.status()) ? FilesAreGone() : list.status();
  for (const pb::FileEntry& file : list->files()) {
    if (absl::Status named = Name(file.content(), parcel); !named.ok()) return named;
  }
  return Name(content, parcel);
}

absl::Status FileSender::Name(const pb::Content& content, Parcel& parcel) {
  absl::StatusOr<std::string> names = store_.downloader().Names(content, "");
  if (!names.ok()) return absl::IsDataLoss(names.status()) ? FilesAreGone() : names.status();
  parcel.AddNames(*std::move(names));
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
