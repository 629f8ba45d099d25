// How what tasks write is taken in.
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"
#include "lib/core/outcome_code.h"
#include "lib/details/error_line.h"
#include "worker/exec/exec_loop.h"

namespace fanmill {
namespace {

// Most tasks end sooner, and then their pipes hold what they wrote. A pipe that is watched wakes
// this thread once more at its end, which costs as much as all else that it does for a short task.
constexpr Duration kWatchAfter = Millis(10);
// Whose task wrote more than this gets no such respite for the next one, which would stand still
// meanwhile: a pipe holds 64 KiB, and 8 where its user has many.
constexpr uint64_t kMuchBytes = 4 << 10;

// Returns why a part of the output is lost, or "" if none is.
std::string LossText(const HandlerTools& tools, const Capture::Output& output) {
  const std::string& why =
      output.out.trouble().empty() ? output.err.trouble() : output.out.trouble();
  if (why.empty()) return "";
  const bool is_run = tools.host.empty();
  return absl::StrCat(is_run ? "fanmill" : tools.host, ": cannot store the task's output in ",
                      tools.spill_dir, ": ", why,
                      "; free some space there, or choose another directory with ",
                      is_run ? "--state" : "--spill-dir", "\n");
}

// Returns true if the stream has further bytes.
bool CopyLive(const CapturedStream& stream, uint64_t offset, std::string& bytes) {
  bytes = stream.Read(offset, kLiveOutputBytesMax).value_or("");
  return !bytes.empty() && offset + bytes.size() < stream.size();
}

}  // namespace

std::string ExecLoop::OpenOutput(Slot& slot, const TaskToRun& task) {
  if (inherited_out_.get() >= 0) return "";
  if (!slot.capture) {
    slot.capture =
        std::make_unique<Capture>(tools_.spill_dir, tools_.output_bytes_max, tools_.lines);
  }
  slot.watched = false;
  const bool tagged = tools_.lines != nullptr && tools_.output.tag != nullptr;
  return slot.capture->Open(tagged ? tools_.output.tag(slot.work.batch, task) : "");
}

void ExecLoop::WatchOutputInTime(uint32_t slot_number) {
  const Slot& slot = slots_[slot_number];
  const bool at_once = tools_.lines != nullptr || slot.wrote_much;
  if (at_once) return WatchOutput(slot_number);
  watch_output_.Set(slot_number, After(slot.began, kWatchAfter));
}

void ExecLoop::WatchOutput(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  if (!slot.Runs() || std::exchange(slot.watched, true)) return;
  for (const int fd : slot.capture->fds()) {
    if (fd >= 0) Watch(slot_number, fd, kOutput);
  }
}

void ExecLoop::OnOutput(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  if (tools_.lines == nullptr || tools_.lines->HasRoom()) {
    slot.capture->Drain();
    if (slot.phase == Phase::kTrailing) LookAtRest(slot_number);  // that may have been its end
    return;
  }
  slot.watched = false;
  for (const int fd : slot.capture->fds()) {
    if (fd >= 0) epoll_ctl(epoll_fd_, EPOLL_CTL_DEL, fd, nullptr);
  }
}

void ExecLoop::OnRoomForLines() {
  tools_.lines->TakeEvent();
  for (uint32_t i = 0; i < slots_.size(); ++i) {
    if (slots_[i].phase == Phase::kWaiting) {
      TryAgain(i);
    } else {
      WatchOutput(i);
    }
  }
}

OutputPeeked ExecLoop::Peek(const PeekOutput& peek) const {  // R157
  const Slot& slot = slots_[peek.slot];
  const pb::OutputRequest& request = peek.request;
  OutputPeeked peeked;
  pb::OutputReply& reply = peeked.reply;
  reply.set_request(request.request());
  if (!slot.Runs() || slot.work.batch != request.batch()) return peeked;
  const TaskToRun& task = slot.work.tasks[slot.next];
  if (task.task != request.task()) return peeked;
  if (!slot.capture || tools_.lines != nullptr) {
    reply.set_state(pb::OutputReply::NO_LIVE_OUTPUT);
    return peeked;
  }
  reply.set_state(pb::OutputReply::RUNNING);
  reply.set_chunk(task.chunk);
  reply.set_attempt(task.attempt);
  const bool goes_on = request.chunk() == task.chunk;
  const bool more_out = CopyLive(slot.capture->out(), goes_on ? request.stdout_offset() : 0,
                                 *reply.mutable_stdout_bytes());
  const bool more_err = CopyLive(slot.capture->err(), goes_on ? request.stderr_offset() : 0,
                                 *reply.mutable_stderr_bytes());
  reply.set_more(more_out || more_err);
  return peeked;
}

void ExecLoop::TakeOutput(Slot& slot, TaskOutcome& outcome) {
  slot.capture->Finish();
  Capture::Output output = slot.capture->Take();
  slot.wrote_much = output.out.size() > kMuchBytes || output.err.size() > kMuchBytes;
  if (outcome.status == pb::CANCELLED) return;  // its output interests nobody
  const std::string loss = LossText(tools_, output);
  if (!loss.empty() && (outcome.status == pb::OK || outcome.status == pb::FAILED)) {  // R147
    outcome.status = pb::FAILED;
    outcome.code = WithHostError(outcome.code == 0 ? kOutputLostCode : outcome.code,
                                 tools_.host.empty() ? 0 : ENOSPC);
    output.err.KeepEnd(kErrorTailBytes);  // the note needs room, and the disk has none
  }
  const auto tail = [&err = output.err] {
    const uint64_t size = std::min<uint64_t>(err.size(), kErrorTailBytes);
    return err.Read(err.size() - size, size).value_or("");
  };
  if (outcome.note == pb::LEFT_PROCESSES) outcome.err_tail += tail() + loss;
  if (outcome.note == pb::OVER_MEMORY || (outcome.note == pb::LEFT_PROCESSES && loss.empty())) {
    output.err.AddLastLine(loss + slot.rest.text, tools_.output_bytes_max, tools_.spill_dir);
  } else {
    output.err.AddNote(slot.rest.text + loss, tools_.output_bytes_max);
  }
  if (outcome.status != pb::OK && output.err.spilled() && outcome.err_tail.empty()) {  // R141
    outcome.err_tail = tail();
  }
  const auto take = [&](CapturedStream& stream, std::string* text, SpilledOutput* spill) {
    *spill = {.handle = 0, .size = 0, .dropped = stream.dropped()};
    if (stream.spilled()) {
      *spill = tools_.spills.Keep(std::move(stream));
    } else {
      *text = std::move(stream.in_memory());
    }
  };
  take(output.out, &outcome.out, &outcome.out_spill);
  take(output.err, &outcome.err, &outcome.err_spill);
}

}  // namespace fanmill
