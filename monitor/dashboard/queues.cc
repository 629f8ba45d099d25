#include "monitor/dashboard/queues.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "lib/core/count_text.h"
#include "lib/core/names.h"

namespace fanmill::dashboard {
namespace {

void AddToQueue(const v1::OmittedBatches& more, Queue& queue) {
  queue.owner = more.owner();
  queue.batches += more.batches();
  queue.tasks += more.tasks();
  queue.first = std::min(queue.first, more.first());
  queue.last = std::max(queue.last, more.last());
  const bool is_known = v1::WaitKind_IsValid(more.wait_kind());
  queue.by_wait[is_known ? more.wait_kind() : v1::WAIT_OTHER] += more.batches();
}

v1::OmittedBatches AsOmitted(const v1::BatchProgress& batch) {
  v1::OmittedBatches one;
  one.set_owner(batch.owner());
  const bool lacks_kind = batch.wait_kind() == v1::WAIT_NONE && !batch.waiting().empty();
  one.set_wait_kind(lacks_kind ? v1::WAIT_OTHER : batch.wait_kind());
  one.set_batches(1);
  one.set_tasks(batch.tasks());
  one.set_first(batch.batch());
  one.set_last(batch.batch());
  return one;
}

const char* WaitWords(v1::WaitKind kind) {
  switch (kind) {
    case v1::WAIT_NONE:
      return "running";
    case v1::WAIT_HELD:
      return "held";
    case v1::WAIT_PAUSED:
      return "paused";
    case v1::WAIT_TURN:
      return "waiting for a turn";
    case v1::WAIT_EARLIER_BATCH:
      return "waiting for an earlier batch";
    case v1::WAIT_NO_WORKER:
    case v1::WAIT_FEW_WORKERS:
      return "waiting for workers";
    case v1::WAIT_LINK:
      return "waiting for a full link";
    case v1::WAIT_REMOTE:
      return "waiting for an object store";
    default:
      return "waiting for another reason";
  }
}

}  // namespace

std::vector<Queue> QueuesOf(const v1::CommandReply& status, const std::set<uint32_t>& shown) {
  std::set<uint32_t> ended;
  for (const v1::BatchState& state : status.states()) {
    if (IsEnd(state.phase())) ended.insert(state.batch());
  }
  std::map<std::string, Queue> by_owner;
  for (const v1::BatchProgress& batch : status.batches()) {
    if (ended.contains(batch.batch()) || shown.contains(batch.batch())) continue;
    AddToQueue(AsOmitted(batch), by_owner[batch.owner()]);
  }
  for (const v1::OmittedBatches& more : status.omitted()) AddToQueue(more, by_owner[more.owner()]);
  std::vector<Queue> queues;
  queues.reserve(by_owner.size());
  for (auto& [owner, queue] : by_owner) queues.push_back(std::move(queue));
  std::ranges::stable_sort(queues, std::greater{}, &Queue::batches);
  return queues;
}

std::string QueueText(const Queue& queue) {
  std::map<std::string, uint64_t> by_words;
  for (const auto& [kind, batches] : queue.by_wait) by_words[WaitWords(kind)] += batches;
  std::vector<std::string> parts;
  parts.reserve(by_words.size());
  for (const auto& [words, batches] : by_words) parts.push_back(absl::StrCat(batches, " ", words));
  return absl::StrCat(CountText(queue.batches, "batch"), " (", queue.first,
                      queue.batches > 1 ? absl::StrCat(" to ", queue.last) : "", ") with ",
                      CountText(queue.tasks, "task"), ": ", absl::StrJoin(parts, ", "));
}

std::string WaitKindName(v1::WaitKind kind) {
  const std::string name = absl::AsciiStrToLower(v1::WaitKind_Name(kind));
  return kind == v1::WAIT_NONE ? "" : name.substr(name.find('_') + 1);
}

}  // namespace fanmill::dashboard
