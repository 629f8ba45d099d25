#include "worker/live_output.h"

#include <utility>

#include "lib/core/check.h"
#include "lib/core/handlers.h"
#include "lib/core/wire.h"

namespace fanmill::worker {

void LiveOutput::OnPeek(const pb::OutputRequest& request, Outbox& outbox) {
  context_.Count("R157");
  const std::optional<uint32_t> slot = SlotOf(request.batch(), request.task());
  const pb::Spec* const spec = batches_.SpecOf(request.batch());
  pb::OutputReply reply;
  reply.set_request(request.request());
  if (!slot.has_value() || spec == nullptr) {
    reply.set_state(pb::OutputReply::NOT_RUNNING);
  } else if (spec->handler() != "exec" && !IsTool(spec->handler())) {
    reply.set_state(pb::OutputReply::NO_LIVE_OUTPUT);
  } else if (open_ == kOpenPeeksMax) {
    reply.set_state(pb::OutputReply::BUSY);
  } else {
    ++open_;
    return outbox.Send(PeerId{Channel::kExecutor}, PeekOutput{*slot, request});
  }
  Reply(std::move(reply), outbox);
}

void LiveOutput::OnPeeked(const OutputPeeked& peeked, Outbox& outbox) {
  FANMILL_CHECK(open_ > 0, "the executor sent output that was not requested");
  --open_;
  Reply(peeked.reply, outbox);
}

std::optional<uint32_t> LiveOutput::SlotOf(uint32_t batch, uint64_t task) const {
  std::optional<uint32_t> found;
  uint64_t newest = 0;
  for (uint32_t slot = 0; slot < schedule_.slots(); ++slot) {
    const Bite* const bite = schedule_.InSlot(slot);
    if (bite == nullptr || bite->batch != batch || bite->chunk < newest) continue;
    const ChunkTasks& tasks = held_.chunks().at(bite->chunk).source->tasks;
    for (uint32_t index = bite->next; index < bite->end; ++index) {
      if (tasks.task(index) != task) continue;
      found = slot;
      newest = bite->chunk;
    }
  }
  return found;
}

void LiveOutput::Reply(pb::OutputReply reply, Outbox& outbox) const {
  reply.set_host(context_.options.host);
  pb::Envelope envelope = NewEnvelope(context_.member.identity());
  *envelope.mutable_peeked() = std::move(reply);
  outbox.Send(PeerId{Channel::kLease}, std::move(envelope));
}

}  // namespace fanmill::worker
