#include "lib/client/value_reader.h"

#include <numeric>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/client/batch_writer.h"
#include "lib/client/connection.h"
#include "lib/os/process.h"

namespace fanmill::client {
namespace {

constexpr Duration kAskForValuesEvery = Millis(10);

}  // namespace

struct ValueReader::Block {
  explicit Block(v1::AppendTasks append) : tasks(std::move(append)), left(tasks.count()) {
    ends.Swap(tasks.mutable_payload_size());
    std::partial_sum(ends.begin(), ends.end(), ends.begin());
  }

  std::string PayloadOf(uint64_t task) const {
    if (tasks.has_range()) {
      const __int128 ahead = static_cast<__int128>(task) * tasks.range().step();
      return absl::StrCat(static_cast<int64_t>(tasks.range().start() + ahead));
    }
    if (ends.empty()) return "";
    const auto index = static_cast<int>(task - tasks.first());
    const uint32_t begin = index == 0 ? 0 : ends[index - 1];
    return tasks.payloads().substr(begin, ends[index] - begin);
  }

  v1::AppendTasks tasks;
  google::protobuf::RepeatedField<uint32_t> ends;  // of the payloads
  uint64_t left;                                   // tasks that are not forgotten
};

ValueReader::ValueReader(Cluster& cluster, uint32_t batch) : cluster_(cluster), batch_(batch) {}
ValueReader::~ValueReader() = default;

absl::StatusOr<v1::Spec> ValueReader::ReadSpec() {
  if (cursor_ == 0) {
    const absl::Status fetched = Fetch();
    if (!fetched.ok() && !(absl::IsPermissionDenied(fetched) && spec_.has_value())) return fetched;
  }
  if (spec_.has_value()) return *spec_;
  return absl::DataLossError(absl::StrCat(
      "the command of batch ", batch_, " is missing from the manifest; see the ventilator's log"));
}

absl::StatusOr<std::string> ValueReader::Of(uint64_t task) {
  for (Duration waited{0}; task >= read_;) {
    const uint64_t cursor = cursor_;
    if (absl::Status fetched = Fetch(); !fetched.ok()) return fetched;
    if (task < read_ || cursor_ != cursor) continue;
    // A task may have its result before its value is durable. R113
    if (waited >= cluster_.connection().options().patience) {
      return absl::UnavailableError(absl::StrCat("the ventilator has not stored the value of task ",
                                                 task + 1, " of batch ", batch_, " yet"));
    }
    WaitFor(kAskForValuesEvery);
    waited += kAskForValuesEvery;
  }
  if (const auto block = Find(task); block != blocks_.end()) return block->second->PayloadOf(task);
  if (spec_.has_value() && spec_->drops_values()) {  // R203
    return absl::DataLossError(absl::StrCat("the value of task ", task + 1, " of batch ", batch_,
                                            " is deleted, because this batch keeps no values of "
                                            "ended tasks; to repeat the task, submit it "
                                            "again from its program"));
  }
  return absl::DataLossError(
      absl::StrCat("the value of task ", task + 1, " of batch ", batch_,
                   " is missing from the manifest; see the ventilator's log"));
}

absl::StatusOr<bool> ValueReader::IsStored(uint64_t task) {
  while (task >= read_) {
    const uint64_t cursor = cursor_;
    if (absl::Status fetched = Fetch(); !fetched.ok()) return fetched;
    if (cursor_ == cursor) break;
  }
  return Find(task) != blocks_.end();
}

void ValueReader::Forget(uint64_t task) {
  const auto block = Find(task);
  if (block != blocks_.end() && --block->second->left == 0) blocks_.erase(block);
}

void ValueReader::SkipTo(uint64_t task) {
  skipped_ = task;
  blocks_.erase(blocks_.begin(), blocks_.upper_bound(task));
}

std::optional<Duration> ValueReader::CostOf(uint64_t task) {
  const v1::AppendTasks& tasks = Find(task)->second->tasks;
  const uint64_t index = task - tasks.first();
  if (index >= static_cast<uint64_t>(tasks.cost_us_size())) return std::nullopt;
  return Micros(static_cast<int64_t>(tasks.cost_us(static_cast<int>(index))));
}

std::string ValueReader::AttachmentOf(uint64_t task) {
  const v1::AppendTasks& tasks = Find(task)->second->tasks;
  return tasks.attachment().empty() ? "" : tasks.attachment(static_cast<int>(task - tasks.first()));
}

absl::Status ValueReader::Fetch() {
  Connection& connection = cluster_.connection();
  if (asked_ == 0) asked_ = connection.NextRequest();
  v1::Envelope envelope;
  envelope.mutable_values_request()->set_batch(batch_);
  envelope.mutable_values_request()->set_cursor(cursor_);
  envelope.mutable_values_request()->set_request(asked_);
  absl::StatusOr<v1::Envelope> answer =
      connection.Ask(Channel::kIntake, envelope, &v1::Envelope::values_reply, asked_);
  if (!answer.ok()) return answer.status();
  asked_ = 0;
  v1::ValuesReply& reply = *answer->mutable_values_reply();
  if (reply.has_spec()) {
    spec_ = reply.spec();
    not_owner_ = reply.not_owner();
  }
  if (reply.error_kind() == v1::NOT_SHARED)
    return access_ = absl::PermissionDeniedError(reply.error());
  if (!reply.error().empty()) return absl::NotFoundError(reply.error());
  for (v1::AppendTasks& append : *reply.mutable_tasks()) {
    read_ = append.first() + append.count();
    if (read_ > skipped_) blocks_[read_] = std::make_unique<Block>(std::move(append));
  }
  if (reply.last()) read_ = UINT64_MAX;
  cursor_ = reply.next();
  return absl::OkStatus();
}

ValueReader::Blocks::iterator ValueReader::Find(uint64_t task) {
  const auto block = blocks_.upper_bound(task);
  return block != blocks_.end() && block->second->tasks.first() <= task ? block : blocks_.end();
}

absl::Status CheckReadable(Cluster& cluster, const pb::BatchProgress& batch) {
  if (!cluster.connection().HasTicket() || batch.owner() == OwnName(cluster))
    return absl::OkStatus();
  ValueReader reader(cluster, batch.batch());
  reader.ReadSpec().IgnoreError();
  return reader.access();
}

}  // namespace fanmill::client
