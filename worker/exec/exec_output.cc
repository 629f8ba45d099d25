// How what tasks write is taken in.
#include <sys/epoll.h>

#include <string>
#include <utility>

#include "lib/command/live_output.h"
#include "lib/core/limits.h"
#include "worker/exec/exec_loop.h"

namespace fanmill {
namespace {

// Most tasks end sooner, and then their pipes hold what they wrote. A pipe that is watched wakes
// this thread once more at its end, which costs as much as all else that it does for a short task.
constexpr Duration kWatchAfter = Millis(10);
constexpr Duration kReaderPatience = Seconds(5);  // The reader may have been killed.

// Returns true if the stream has further bytes.
bool CopyLive(const CapturedStream& stream, uint64_t offset, std::string& bytes) {
  bytes = stream.Read(offset, kLiveOutputBytesMax).value_or("");
  return !bytes.empty() && offset + bytes.size() < stream.size();
}

RunningAttempt::Stream EndOfStream(const CapturedStream* stream, bool copies) {
  if (stream == nullptr || !copies) return {stream == nullptr ? 0 : stream->size()};
  const uint64_t parts = (stream->size() + kSavedPartBytes - 1) / kSavedPartBytes;
  const uint64_t from = (parts - std::min<uint64_t>(parts, kSavedPartsMax)) * kSavedPartBytes;
  return {stream->size(), stream->Read(from, stream->size() - from).value_or("")};
}

OutputPeeked PeekedState(const pb::OutputRequest& request, pb::OutputReply::State state) {
  OutputPeeked peeked;
  peeked.reply.set_request(request.request());
  peeked.reply.set_state(state);
  return peeked;
}

OutputPeeked PeekedBytes(const pb::OutputRequest& request, const TaskToRun& task,
                         const CapturedStream& out, const CapturedStream& err) {
  OutputPeeked peeked = PeekedState(request, pb::OutputReply::RUNNING);
  pb::OutputReply& reply = peeked.reply;
  reply.set_chunk(task.chunk);
  reply.set_attempt(task.attempt);
  const bool goes_on = request.chunk() == task.chunk;
  const bool more_out =
      CopyLive(out, goes_on ? request.stdout_offset() : 0, *reply.mutable_stdout_bytes());
  const bool more_err =
      CopyLive(err, goes_on ? request.stderr_offset() : 0, *reply.mutable_stderr_bytes());
  reply.set_more(more_out || more_err);
  return peeked;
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
  const pb::OutputRequest& request = peek.request;
  const Slot& slot = slots_[peek.slot];
  if (!slot.Runs()) {
    const ToolTasks* const tasks = tool_slots_.TasksIn(peek.slot);
    const TaskToRun* const task =
        tasks == nullptr ? nullptr : tasks->FindSent(request.batch(), request.task());
    if (task == nullptr) return PeekedState(request, pb::OutputReply::NOT_RUNNING);
    if (tasks->output() == nullptr) return PeekedState(request, pb::OutputReply::NO_LIVE_OUTPUT);
    return PeekedBytes(request, *task, *tasks->output(), {});  // R206
  }
  const TaskToRun& task = slot.task();
  if (slot.work.batch != request.batch() || task.task != request.task()) {
    return PeekedState(request, pb::OutputReply::NOT_RUNNING);
  }
  if (!slot.capture || tools_.lines != nullptr) {
    return PeekedState(request, pb::OutputReply::NO_LIVE_OUTPUT);
  }
  return PeekedBytes(request, task, slot.capture->out(), slot.capture->err());
}

void ExecLoop::OnPeek(const PeekOutput& peek) {
  OutputPeeked peeked = Peek(peek);
  const pb::OutputReply& reply = peeked.reply;
  const bool has_all = reply.state() == pb::OutputReply::RUNNING &&
                       reply.chunk() == peek.request.chunk() && reply.stdout_bytes().empty() &&
                       reply.stderr_bytes().empty();
  tools_.answers.Put(std::move(peeked));
  if (has_all && slots_[peek.slot].phase == Phase::kUnread) EndUnread(peek.slot);
}

void ExecLoop::OnInspect(const InspectAttempts& order) {  // R292
  std::vector<RunningAttempt> attempts;
  const auto end = order.slot.has_value() ? *order.slot + 1 : static_cast<uint32_t>(slots_.size());
  for (uint32_t i = order.slot.value_or(0); i < end; ++i) {
    const Slot& slot = slots_[i];
    if (order.slot.has_value() && slot.phase == Phase::kRunning) ReapIfEnded(i);
    const ToolTasks* const tasks = tool_slots_.TasksIn(i);
    const SlotEntry entry = tools_.table.slot(i).Get();
    const TaskToRun* const sent =
        tasks == nullptr ? nullptr : tasks->FindSent(entry.batch, entry.task);
    if (slot.Runs()) {
      const Capture* const capture = tools_.lines == nullptr ? slot.capture.get() : nullptr;
      attempts.push_back({i,
                          slot.work.batch,
                          slot.task(),
                          slot.phase == Phase::kRunning,
                          {EndOfStream(capture ? &capture->out() : nullptr, order.copies_output),
                           EndOfStream(capture ? &capture->err() : nullptr, order.copies_output)}});
    } else if (sent != nullptr) {
      attempts.push_back(
          {i, entry.batch, *sent, true, {EndOfStream(tasks->output(), order.copies_output)}});
    }
  }
  order.answer->set_value(std::move(attempts));
}

// Returns true if the ended attempt now waits for the reader of its live output. R157
bool ExecLoop::AwaitsReader(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  if (slot.work.place != nullptr && slot.task().task != 0) return false;  // It has no reader.
  const auto& entries = slot.work.spec->env();
  if (entries.empty() || *entries.rbegin() != kLiveOutputEntry || !slot.capture ||
      slot.rest.before_unread.has_value() || stops_.SweepOf(0) != nullptr)
    return false;
  slot.capture->Finish();
  slot.rest.before_unread = std::exchange(slot.phase, Phase::kUnread);
  timers_.Set(slot_number, After(CheckedNow(), kReaderPatience));
  return true;
}

void ExecLoop::EndUnread(uint32_t slot_number) {
  Slot& slot = slots_[slot_number];
  slot.phase = slot.rest.before_unread.value_or(Phase::kRunning);
  OnEnded(slot_number);
}

}  // namespace fanmill
