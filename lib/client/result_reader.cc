#include "lib/client/result_reader.h"

#include <algorithm>
#include <utility>

#include "lib/client/connection.h"
#include "lib/core/limits.h"
#include "lib/core/status_macros.h"
#include "lib/files/window.h"
#include "lib/os/clock.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill::client {
namespace {

// No sink has this epoch, so each one compares the cursor with the rows that it has recovered. R110
constexpr uint64_t kEpochOfStoredPlace = UINT64_MAX;

Result ToResult(v1::TerminalRow& row) {
  Result result;
  result.task = row.task();
  result.part = row.part();
  result.is_stderr = row.stream() == 2;
  result.text = std::move(*row.mutable_bytes());
  result.status = row.status();
  result.code = row.code();
  result.note = row.note();
  result.epoch = row.epoch();
  result.attempt = row.attempt();
  result.worker = row.worker();
  result.slot = row.slot();
  result.host = std::move(*row.mutable_host());
  result.items = row.items();
  result.start = Micros(static_cast<int64_t>(row.start_unix_us()));
  result.run = Micros(static_cast<int64_t>(row.run_us()));
  result.began = Micros(static_cast<int64_t>(row.began_us()));
  result.expected = Micros(static_cast<int64_t>(row.cost_us()));
  result.cpu = Micros(static_cast<int64_t>(row.cpu_us()));
  result.peak_bytes = row.peak_kib() << 10;
  result.error_line = std::move(*row.mutable_error_line());
  result.value = std::move(*row.mutable_value());
  result.out = std::move(*row.mutable_stdout_bytes());
  result.err = std::move(*row.mutable_stderr_bytes());
  result.attachment = std::move(*row.mutable_attachment());
  result.dropped = row.dropped();
  return result;
}

// The exact size of a page would cost much time for very short tasks.
uint64_t RoughBytesOf(const v1::TerminalRow& row) {
  constexpr uint64_t kHeadBytes = 40;
  return kHeadBytes + row.bytes().size() + row.value().size() + row.stdout_bytes().size() +
         row.stderr_bytes().size() + row.attachment().size();
}

BatchEnd ToBatchEnd(const v1::BatchClosed& closed) {
  return {closed.cancelled(), closed.ok(), closed.failed(), closed.cancelled_tasks()};
}

void AddRanges(const v1::Ranges& packed, RangeSet& to) {
  RangeSet page;
  RangeSet::Unpack(packed, kTasksPerBatchMax, &page);
  for (const auto& [begin, end] : page.ranges()) to.Add(begin, end);
}

// Requests the ends of no task, which the sink answers at once.
absl::StatusOr<Duration> TimeRoundTrip(Connection& connection, uint32_t batch) {
  v1::ReadRequest read;
  read.set_batch(batch);
  read.set_only_ends(true);
  read.mutable_tasks();
  const Instant begun = Now();
  RETURN_IF_ERROR(connection.Read(read).status());
  return Now() - begun;
}

}  // namespace

ResultReader::ResultReader(Cluster& cluster, uint32_t batch, ReadPlace place)
    : cluster_(cluster),
      batch_(batch),
      place_{place.cursor, 0},
      skip_(place.beyond),
      next_cursor_(place.cursor),
      sink_epoch_(place.cursor == 0 ? 0 : kEpochOfStoredPlace) {}

// It has one return, so the result is built in its place: moves cost more than a short task does.
absl::StatusOr<std::optional<Result>> ResultReader::Next(Duration timeout) {
  absl::StatusOr<std::optional<Result>> next = std::nullopt;
  for (bool more = true; more && fetched_.empty() && !end_.has_value();) {
    const absl::StatusOr<bool> fetched = Fetch(timeout);
    if (!fetched.ok()) next = fetched.status();
    more = fetched.value_or(false);
  }
  for (; skip_ > 0 && !fetched_.empty(); --skip_) Pop();
  if (!fetched_.empty()) {
    Fetched& front = fetched_.front();
    front.more > 0 ? next->emplace(front.result) : next->emplace(std::move(front.result));
    Pop();
  }
  return next;
}

void ResultReader::Pop() {
  ++place_.beyond;
  auto& [result, more] = fetched_.front();
  if (more == 0) {
    fetched_.pop_front();
    if (fetched_.empty()) place_ = {next_cursor_, 0};
    return;
  }
  --more;
  ++result.task;
  if (result.slot == 0) return;
  result.start += result.run;
  result.began += result.run;
}

absl::StatusOr<bool> ResultReader::Fetch(Duration timeout) {
  Connection& connection = cluster_.connection();
  if (page_.NeedsRoundTrip()) {
    ASSIGN_OR_RETURN(const Duration round_trip, TimeRoundTrip(connection, batch_));
    page_.OnRoundTrip(round_trip);
  }
  v1::Envelope envelope;
  v1::ReadRequest& read = *envelope.mutable_read_request();
  // Not another one after a silence: a slow sink would begin again each time. R79
  const bool is_repeated = asked_ != 0;
  if (!is_repeated) asked_ = connection.NextRequest();
  read.set_batch(batch_);
  read.set_cursor(next_cursor_);
  read.set_epoch(sink_epoch_);
  read.set_mark(mark_);
  read.set_max_bytes(page_.bytes());
  read.set_wait_us(static_cast<uint64_t>(timeout.count()));
  read.set_request(asked_);
  const bool is_used = used_ != 0 && !only_failed_ && !tasks_.has_value();
  const Options& options = connection.options();
  read.set_release(options.only_reader ? may_go_ : options.is_temporary && is_used);
  read.set_used(is_used && !read.release() ? std::clamp<uint64_t>(next_cursor_, 1, used_) : 0);
  read.set_awaits_below(awaits_below_);
  read.set_failed(only_failed_);
  read.set_all_attempts(all_attempts_);
  if (tasks_.has_value()) *read.mutable_tasks() = *tasks_;
  const Instant begun = Now();
  absl::StatusOr<v1::Envelope> answer =
      connection.Ask(Channel::kFacts, envelope, &v1::Envelope::read_reply, asked_);
  if (!answer.ok()) {
    page_ = {};
    return answer.status();
  }
  const Duration waited = Now() - begun;
  if (!is_repeated) page_.OnPage(waited, answer->read_reply().more());
  asked_ = 0;
  v1::ReadReply& reply = *answer->mutable_read_reply();
  if (reply.lost()) {
    if (sink_epoch_ != kEpochOfStoredPlace) return absl::DataLossError(reply.error());
    // A place from before this process: nothing may be left out, though some may come again.
    next_cursor_ = skip_ = 0;
    place_ = {};
    return true;
  }
  is_released_ = reply.error_kind() == v1::RELEASED;
  if (reply.error_kind() == v1::NOT_SHARED) return absl::PermissionDeniedError(reply.error());
  if (!reply.error().empty()) return absl::NotFoundError(reply.error());
  uint64_t bytes = 0;
  for (v1::TerminalRow& row : *reply.mutable_rows()) {
    bytes += RoughBytesOf(row);
    fetched_.push_back({ToResult(row), row.more()});
  }
  if (!is_repeated && bytes > kSmallRequestBytesMax) ThreadWaits::Own().AddLink(waited, bytes);
  has_kept_up_ = !reply.more() && !reply.has_closed();
  has_gaps_ = reply.has_gaps();
  if (std::exchange(next_cursor_, reply.next()) != reply.next()) {
    sink_epoch_ = answer->epoch();
    mark_ = reply.mark();
  }
  if (fetched_.empty()) place_.cursor = next_cursor_;
  if (reply.has_closed()) end_.emplace(ToBatchEnd(reply.closed())).has_gaps = reply.has_gaps();
  return reply.more();
}

absl::StatusOr<TaskEnds> ReadEnds(Cluster& cluster, uint32_t batch, const RangeSet* only) {
  TaskEnds ends;
  v1::ReadRequest read;
  read.set_batch(batch);
  read.set_only_ends(true);
  if (only != nullptr) *read.mutable_tasks() = only->Pack();
  while (read.cursor() < kTasksPerBatchMax) {
    const absl::StatusOr<v1::ReadReply> reply = cluster.connection().Read(read);
    if (!reply.ok()) return reply.status();
    if (!reply->error().empty()) return absl::NotFoundError(reply->error());
    const v1::KnownFacts& page = reply->ends();
    if (page.answered_through() <= read.cursor())
      return absl::DataLossError(
          "the sink sent an invalid page; check the version of fanmill-sink");
    AddRanges(page.ok(), ends.ok);
    AddRanges(page.failed(), ends.failed);
    ends.is_read = reply->is_read();
    // All pages are final only if the batch was closed before the first one.
    if (read.cursor() == 0 && page.has_closed()) ends.end = ToBatchEnd(page.closed());
    read.set_cursor(page.answered_through());
  }
  return ends;
}

absl::StatusOr<pb::ReadReply> AskAboutResults(Cluster& cluster, uint32_t batch) {
  pb::ReadRequest read;
  read.set_batch(batch);
  read.set_only_ends(true);
  return cluster.connection().Read(read);
}

}  // namespace fanmill::client
