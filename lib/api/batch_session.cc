#include "lib/api/batch_session.h"

#include <algorithm>
#include <exception>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/api/arguments.h"
#include "lib/api/errors.h"
#include "lib/client/await.h"
#include "lib/client/batch_end.h"
#include "lib/client/details_reader.h"
#include "lib/client/own_folders.h"
#include "lib/command/values.h"
#include "lib/core/names.h"
#include "lib/os/clock.h"
#include "lib/report/timing_report.h"

namespace fanmill::client {
namespace {

constexpr Duration kReadSlice = Millis(200);

std::string JoinedByTabs(const std::string& packed) {
  const std::optional<std::vector<std::string_view>> values = UnpackValues(packed);
  const auto append = [](std::string* text, std::string_view value) { text->append(value); };
  return values.has_value() ? absl::StrJoin(*values, "\t", append) : packed;
}

}  // namespace

BatchSession::BatchSession(std::shared_ptr<Session> session, uint32_t id)
    : session_(std::move(session)), id_(id) {}

BatchSession::BatchSession(std::shared_ptr<Session> session, const pb::Spec& spec, InputCheck check)
    : session_(std::move(session)),
      writer_(OrThrow(BatchWriter::Open(session_->cluster(), spec, FieldOfJob))),
      id_(writer_->batch()),
      spec_(spec),
      check_(std::move(check)) {
  writer_->OnFull([this](const std::string& why) { OnFull(why); });
  writer_->OnOutage([this](bool silent) { OnWaiting(OutageText("the ventilator", silent)); });
  session_->writers().emplace(writer_.get(), &files_);
  session_->OnOpened(id_);
}

// If the cancel fails, `fanmill status` shows that the batch has lost its submitter. R112
BatchSession::~BatchSession() {
  if (writer_ == nullptr) return;
  // The caller's on_waiting may throw, so a destructor cannot use it.
  if (added() > 0 && std::uncaught_exceptions() == 0 && !session_->is_quiet())
    PrintWaiting(id_, "cancelling it, because the program has not called Close or Cancel");
  DropWriter();
  CancelNew(session_->cluster(), id_).IgnoreError();
}

uint64_t BatchSession::Add(std::string_view value, const std::map<std::string, Reference>& files,
                           std::optional<Duration> cost) {
  if (writer_ == nullptr) {
    ThrowInvalid(absl::StrCat(
        "batch ", id_, " is not open; Add works only between Cluster::Open and Close or Cancel"));
  }
  const uint64_t task = added();
  if (check_.ChecksTasks(spec_)) OrThrow(check_.CheckTask(spec_, value, task + 1));
  const bool is_large = value.size() > kTaskPayloadBytesMax;
  if (!is_large && files.empty() && files_.unsent() == 0) {
    CheckSent(writer_->Add(value, cost));
    return task;
  }
  CheckValue(task, value, spec_);
  if (!files.empty()) RequireFolder();
  Parcel parcel;
  pb::Attachment attachment;  // R177
  if (!files.empty()) *attachment.mutable_files() = AddListTo(parcel, files);
  if (is_large) *attachment.mutable_value() = parcel.AddBytes(std::string(value));
  CheckSent(files_.Add(*writer_, {std::string(is_large ? "" : value),
                                  cost,
                                  task + 1,
                                  std::move(attachment),
                                  {},
                                  std::move(parcel)}));
  return task;
}

void BatchSession::CheckSentPath(const std::string& path) const {
  OrThrow(check_.CheckSent(spec_, ".", path));
}

std::vector<Reference> BatchSession::Put(size_t count,
                                         absl::FunctionRef<pb::Content(Parcel&, size_t)> add) {
  RequireFolder();
  Parcel parcel;
  std::vector<Reference> references;
  for (size_t i = 0; i < count; ++i) {
    const pb::Content content = add(parcel, i);
    references.push_back({content.size(), content.name()});
  }
  SendCommon(parcel);
  return references;
}

std::string BatchSession::Get(const Reference& reference) {
  return OrThrow(files_.Get(ContentOf(reference), "the reference"));
}

void BatchSession::RequireFolder() const {
  if (writer_ != nullptr && spec_.files().has_common()) return;
  ThrowInvalid("files need an open batch of a tool or a command with Job::use_store");
}

void BatchSession::Start() { OrThrow(Controller().Start(id_)); }

void BatchSession::Flush() {
  if (writer_ == nullptr) return;
  CheckSent(files_.Flush(*writer_));
  CheckSent(writer_->AwaitDurable());
}

void BatchSession::Close() {
  if (writer_ == nullptr) return;
  CheckSent(files_.Flush(*writer_));
  CheckSent(writer_->Seal());
  DropWriter();
}

// The ventilator refuses requests for a batch that has ended. Without a cancel, the batch has had
// its seal, and only the reply was lost.
void BatchSession::CheckSent(const absl::Status& sent) {
  if (!absl::IsFailedPrecondition(sent)) return OrThrow(sent);
  const absl::StatusOr<BatchStatus> batch = session_->cluster().StatusOf(id_);
  if (!batch.ok()) return OrThrow(sent);
  if (batch->is_cancelled()) {
    throw Error(Error::Kind::kCancelled,
                absl::StrCat("batch ", id_, " ", CancelText(batch->progress)));
  }
  if (!batch->ended() || batch->progress.tasks() != added()) OrThrow(sent);
}

bool BatchSession::WaitUntil(Instant deadline) {
  while (!IsReady()) {
    const bool has_advanced = Read(std::clamp(deadline - Now(), Duration{0}, kReadSlice));
    if (!has_advanced && Now() >= deadline) break;
  }
  return IsReady();
}

std::optional<api::Result> BatchSession::Next() {
  while (!IsReady()) Read(kReadSlice);
  if (end_.has_value()) {
    files_.OnAllRead();
    if (MayRunInOwnFolders(spec_) && !std::exchange(has_named_own_folders_, true)) {
      const std::string text = OwnFoldersText(session_->cluster(), id_);
      if (!text.empty()) session_->ReportWaiting(id_, text);
    }
    ThrowIfIncomplete(*end_);
  }
  return std::exchange(next_, std::nullopt);
}

api::BatchProgress BatchSession::Progress() {
  const auto [batch, phase] = OrThrow(Controller().StatusOf(id_));
  if (batch.only_phase()) {  // Counts of 0 would look like a batch without failures. R159
    throw Error(Error::Kind::kNotFound,
                absl::StrCat("batch ", id_, " has ended (", std::string(PhaseName(phase)),
                             "), and the controller no longer has its counts"));
  }
  const BatchCounts counts = CountsOf(batch);
  return {counts.tasks,          counts.ok,       counts.failed,
          counts.cancelled,      IsEnd(phase),    batch.waiting(),
          batch.cancel_reason(), batch.blocked(), batch.memory_retries()};
}

api::BatchReport BatchSession::Report() {
  const pb::BatchReport report = OrThrow(AwaitReport(Controller(), id_, end_.has_value()));
  TimingReport timing = SumTimes(report);
  SetFindings(ReadFacts(Controller(), report), timing);
  api::BatchReport result{report.complete(), ToText(timing), ToJson(timing)};
  for (const Finding& each : timing.findings) {
    result.findings.push_back(
        {each.cause, each.where, std::chrono::duration<double>(each.lost_s), each.text});
  }
  return result;
}

bool BatchSession::Cancel() {
  absl::StatusOr<pb::CommandReply> reply = Controller().Cancel(id_);
  if (reply.ok()) {
    cancelled_here_ = true;
    DropWriter();
    reply = CancelAndAwait(Controller(), id_, [this](const std::string& why) { OnWaiting(why); });
  }
  if (absl::IsFailedPrecondition(reply.status()) && OrThrow(Controller().StatusOf(id_)).ended()) {
    return true;
  }
  OrThrow(reply.status());
  return reply->done() && reply->members().empty();
}

bool BatchSession::IsReady() const {
  if (next_.has_value()) return !next_lacks_value_ && (next_has_input_ || !includes_inputs_);
  return end_.has_value() || (writer_ != nullptr && results_ == added());
}

// Takes one step towards the next result. Returns false if nothing arrived.
bool BatchSession::Read(Duration timeout) {
  if (next_.has_value() && next_lacks_value_) {
    ReadLargeValue(*next_);
    return true;
  }
  if (next_.has_value()) return next_has_input_ = ReadInput(*next_);
  if (!ahead_.empty()) {
    TakeRow(std::move(ahead_.front().first), ahead_.front().second);
    ahead_.pop_front();
    return true;
  }
  if (!follower_.reader().buffered()) SendBufferedTasks();
  follower_.reader().SetUsed(!files_.has_returned_files());
  std::optional<Result> row = OrThrow(follower_.Next(timeout));
  if (!row.has_value()) {
    end_ = OrThrow(follower_.CheckEnd());
    return false;
  }
  const bool lacks_value = files_.OnResult(row->attachment);
  TakeRow(*std::move(row), lacks_value);
  if (lacks_value) ReadAhead();
  return true;
}

// Announces the other values of the page, so that their transfers overlap.
void BatchSession::ReadAhead() {
  while (follower_.reader().buffered() && ahead_.size() < kResultsAheadMax) {
    std::optional<Result> row = OrThrow(follower_.Next(Duration{0}));
    if (!row.has_value()) return;
    const bool lacks_value = files_.OnResult(row->attachment);
    ahead_.emplace_back(*std::move(row), lacks_value);
  }
}

void BatchSession::TakeRow(Result row, bool lacks_value) {
  next_lacks_value_ = lacks_value;
  next_ = joiner_.Take(std::move(row));
  next_has_input_ = false;
  if (next_.has_value()) ++results_;
}

void BatchSession::ReadLargeValue(api::Result& result) {
  session_->RestorePatience();
  absl::StatusOr<std::string> value = files_.TakeValue(result.task);
  if (absl::IsDataLoss(value.status())) {
    result.status = api::Result::Status::kLost;
    result.error = absl::StrCat("lost: ", value.status().message());
  } else {
    result.value = OrThrow(std::move(value));
  }
  next_lacks_value_ = false;
}

bool BatchSession::ReadInput(api::Result& result) {
  session_->cluster().SetPatience(kRetryPatience);
  absl::StatusOr<std::string> input = inputs_.Of(result.task);
  if (absl::IsUnavailable(input.status())) {
    if (session_->cluster().ShutdownHeard()) OrThrow(ShutDownMeanwhile(id_, {}, "results"));
    ventilator_outage_.OnSilence(Now());
    SendBufferedTasks();  // a restarted ventilator may need this task again. R113
    return false;
  }
  ventilator_outage_.OnAnswer();
  if (absl::IsNotFound(input.status())) OrThrow(absl::DataLossError(input.status().message()));
  result.input = OrThrow(std::move(input));
  const std::optional<pb::Attachment> attached = ParseAttachment(inputs_.AttachmentOf(result.task));
  if (attached.has_value() && attached->has_value()) {
    session_->RestorePatience();
    result.input = OrThrow(files_.Get(attached->value(), "the task's value"));
  }
  inputs_.Forget(result.task);
  if (!is_packed_.has_value()) is_packed_ = OrThrow(inputs_.ReadSpec()).packed();
  if (*is_packed_) result.input = JoinedByTabs(result.input);
  return true;
}

// Another batch gets its error again at its own next call. If the ventilator refuses tasks, the
// batch has ended, and its results come first.
void BatchSession::SendBufferedTasks() {
  for (const auto& [writer, files] : session_->writers()) {
    const absl::Status stored = files->Poll(*writer);
    absl::Status sent = writer->Poll();
    // The outstanding results may free the space that the store lacks.
    if (results_ == writer->added()) sent.Update(stored);
    if (writer == writer_.get() && !absl::IsFailedPrecondition(sent)) OrThrow(sent);
  }
}

void BatchSession::ThrowIfIncomplete(const BatchEnd& end) const {
  if (end.cancelled && !cancelled_here_) {
    const BatchStatus status = session_->cluster().StatusOf(id_).value_or(BatchStatus());
    throw Error(Error::Kind::kCancelled, ExplainEnd(id_, end, 0, status.progress).text);
  }
  const uint64_t ended = end.ok + end.failed;
  const Problem problem = ExplainEnd(id_, end, ended - std::min(ended, results_), {});
  if (problem.cause == "lost") throw Error(Error::Kind::kDataLost, problem.text);
}

// Returns the connection when the controller knows this batch.
Cluster& BatchSession::Controller() {
  if (is_new_) OrThrow(AwaitKnown(session_->cluster(), id_));
  is_new_ = false;
  return session_->cluster();
}

void BatchSession::DropWriter() {
  session_->writers().erase(writer_.get());
  writer_.reset();
}

WaitObserver BatchSession::Observer() {
  return {[this](const pb::BatchProgress& batch) {
            if (reasons_.IsNew(batch)) session_->ReportWaiting(id_, batch.waiting());
          },
          [this](const char* server, bool silent) { OnWaiting(OutageText(server, silent)); }};
}

void BatchSession::OnFull(const std::string& why) {
  if (!why.empty()) return OnWaiting("cannot send more tasks yet: " + why);
  const absl::StatusOr<BatchStatus> batch = session_->cluster().StatusOf(id_);
  if (batch.ok()) OnWaiting(batch->progress.waiting());
}

void BatchSession::OnWaiting(const std::string& reason) {
  if (reasons_.IsNew(reason)) session_->ReportWaiting(id_, reason);
}

}  // namespace fanmill::client
