#include "monitor/dashboard/batch_notes.h"

#include <cstddef>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/core/needs.h"
#include "lib/core/printable.h"
#include "lib/core/size_text.h"

namespace fanmill::dashboard {
namespace {

constexpr size_t kCancelReasonShownMax = 200;

std::string TasksWait(uint64_t tasks) {
  return CountText(tasks, "task") + (tasks == 1 ? " waits" : " wait");
}

std::string AwaitedText(const std::string& scarce) {
  if (scarce == kScarceCpus) return "free slots";
  if (scarce == kScarceTime) return "a worker with enough time left";
  if (scarce == kScarceTags) return "a worker that matches --on and --not-on";
  return scarce == kScarceMemory ? "free memory" : "a free " + scarce;
}

}  // namespace

std::vector<std::string> HeldBackTexts(const v1::BatchProgress& batch) {
  std::vector<std::string> texts;
  if (!batch.waiting().empty()) return texts;
  const uint64_t settled =
      batch.ok() + batch.failed() + batch.cancelled_tasks() + batch.outstanding() + batch.blocked();
  const bool is_limited = batch.max_running() > 0 && batch.outstanding() >= batch.max_running();
  if (is_limited && batch.tasks() > settled) {
    texts.push_back(absl::StrCat(TasksWait(batch.tasks() - settled),
                                 ", because the batch has reached --max-running ",
                                 batch.max_running()));
  } else if (!batch.scarce().empty() && batch.startable() > 0) {
    // Every batch of more tasks than slots waits for slots, so only a wide task needs the note.
    if (batch.scarce() != kScarceCpus || batch.needs().cpus() > 1) {
      texts.push_back(TasksWait(batch.startable()) + " for " + AwaitedText(batch.scarce()));
    }
  }
  if (batch.memory_wanted_bytes() > 0) {
    texts.push_back(absl::StrCat("a task that was killed waits for a worker with ",
                                 SizeText(batch.memory_wanted_bytes()), " of free memory"));
  }
  if (batch.blocked() > 0) {
    texts.push_back(absl::StrCat(TasksWait(batch.blocked()), " for ",
                                 batch.blocked() == 1 ? "a task" : "tasks", " of batch ",
                                 batch.order().after_each()));
  }
  return texts;
}

std::string CancelledBecause(const std::string& cancel_reason) {
  if (cancel_reason.empty()) return "cancelled";
  return "cancelled, because " + Printable(cancel_reason, kCancelReasonShownMax);
}

}  // namespace fanmill::dashboard
