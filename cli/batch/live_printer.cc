#include "cli/batch/live_printer.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/connection.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr Duration kSlowPeekMax = Seconds(60);

// The ventilator reports a silent worker. While it answers only marks, the output is therefore
// still on the worker's link.
absl::StatusOr<pb::Envelope> AwaitOutput(client::Connection& connection, pb::Envelope& request) {
  for (const Instant deadline = Now() + kSlowPeekMax;;) {
    const Instant asked = Now();
    absl::StatusOr<pb::Envelope> reply = connection.Ask(
        Channel::kIntake, request, &pb::Envelope::output_reply, request.output_request().request());
    const Transit transit = connection.TransitOf(Channel::kIntake);
    const bool lives = transit.is_in_use && transit.settled > asked;
    if (!absl::IsUnavailable(reply.status()) || !lives || Now() >= deadline) return reply;
  }
}

}  // namespace

LivePrinter::LivePrinter(client::Cluster& cluster, uint32_t batch, uint64_t position,
                         std::string name, bool is_tool)
    : cluster_(cluster), batch_(batch), position_(position), name_(std::move(name)) {
  words_.is_tool = is_tool;
}

absl::StatusOr<std::optional<pb::OutputReply::State>> LivePrinter::PrintLive() {
  while (true) {
    const absl::StatusOr<pb::OutputReply> live = AskWorker();
    if (absl::IsUnavailable(live.status())) return std::nullopt;
    if (!live.ok()) return live.status();
    if (live->state() != pb::OutputReply::RUNNING || skips_) return live->state();
    if (absl::Status printed = PrintReply(*live); !printed.ok()) {
      skips_ = true;
      return printed;
    }
    if (!live->more()) return live->state();
  }
}

absl::StatusOr<pb::OutputReply> LivePrinter::Peek() {
  const bool skipped = std::exchange(skips_, true);
  absl::StatusOr<pb::OutputReply> reply = AskWorker();
  skips_ = skipped;
  asked_ = 0;
  return reply;
}

absl::StatusOr<bool> LivePrinter::PrintStored(client::Result result) {
  const bool has_output = result.status != pb::CANCELLED && result.status != pb::LOST &&
                          result.status != pb::NOT_STARTED;
  if (has_output && !TrimPrinted(result)) {
    Say(name_ + " has ended with another output than the one above; it follows");
    out_ = err_ = {};
    return false;
  }
  absl::Status printed = printer_.Take(result, nullptr);
  printed.Update(FlushStdout());
  if (!printed.ok()) return printed;
  if (!result.part && result.dropped > 0) Say(DroppedText(name_, result.dropped));
  return true;
}

void LivePrinter::PrintUntilStopped(Duration grace) {
  const Instant deadline = Now() + grace + kBusyPatience;  // A process may be unkillable.
  for (Instant seen = Now(); Now() < std::min(deadline, seen + kBusyPatience);
       WaitFor(NextPause())) {
    const auto state = PrintLive().value_or(pb::OutputReply::BUSY);
    if (state == pb::OutputReply::BUSY) continue;
    if (state != pb::OutputReply::RUNNING) return;
    seen = Now();
  }
}

absl::StatusOr<pb::OutputReply> LivePrinter::AskWorker() {
  pb::Envelope envelope;
  pb::OutputRequest& request = *envelope.mutable_output_request();
  // After a silence or BUSY, the late reply to the same request is as good as a new one.
  if (asked_ == 0) asked_ = cluster_.connection().NextRequest();
  request.set_request(asked_);
  request.set_batch(batch_);
  request.set_task(position_);
  request.set_chunk(chunk_);
  request.set_stdout_offset(skips_ ? kOutputStreamBytesMax : out_.size());
  request.set_stderr_offset(skips_ ? kOutputStreamBytesMax : err_.size());
  absl::StatusOr<pb::Envelope> reply = AwaitOutput(cluster_.connection(), envelope);
  if (!reply.ok()) return reply.status();
  if (reply->output_reply().state() != pb::OutputReply::BUSY) asked_ = 0;
  if (reply->output_reply().state() == pb::OutputReply::NOT_SHARED)
    return absl::PermissionDeniedError(reply->output_reply().error());
  return std::move(*reply->mutable_output_reply());
}

absl::Status LivePrinter::PrintReply(const pb::OutputReply& live) {
  if (chunk_ != 0 && chunk_ != live.chunk()) {
    Say(absl::StrCat(name_, " has started again (attempt ", live.attempt(), " on ",
                     Printable(live.host(), kTypedBytesShown),
                     "); the output of the earlier attempt may be incomplete"));
    out_ = err_ = {};
  }
  chunk_ = live.chunk();
  attempt_ = live.attempt();
  for (const bool is_stderr : {false, true}) {
    client::Result piece;
    piece.part = true;
    piece.is_stderr = is_stderr;
    piece.text = is_stderr ? live.stderr_bytes() : live.stdout_bytes();
    if (piece.text.empty()) continue;
    pause_ = {};
    (is_stderr ? err_ : out_).AddLive(piece.text);
    if (absl::Status printed = printer_.Take(piece, nullptr); !printed.ok()) return printed;
  }
  return FlushStdout();
}

bool LivePrinter::TrimPrinted(client::Result& result) {
  if (result.part) return (result.is_stderr ? err_ : out_).Trim(result.text, false);
  return out_.Trim(result.out, true) && err_.Trim(result.err, true);
}

}  // namespace fanmill::cli
