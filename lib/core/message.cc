// These functions are not inline, because each unit would compile the moves of all messages.
#include "lib/core/message.h"

namespace fanmill {

void Outbox::Send(PeerId to, Message message) { sent_.push_back({to, std::move(message)}); }

void Outbox::Send(PeerId to, pb::Envelope envelope) {
  Send(to, Wire{std::make_shared<const pb::Envelope>(std::move(envelope)), {}});
}

void Outbox::Send(Outgoing outgoing) { sent_.push_back(std::move(outgoing)); }

std::vector<Outgoing> Outbox::Take() { return std::exchange(sent_, {}); }

std::vector<Outgoing> Outbox::TakeFrom(size_t first) {
  const auto begin = sent_.begin() + static_cast<ptrdiff_t>(first);
  std::vector<Outgoing> taken(std::make_move_iterator(begin), std::make_move_iterator(sent_.end()));
  sent_.erase(begin, sent_.end());
  return taken;
}

std::vector<Outgoing> Outbox::TakeJournalLast() {
  std::ranges::stable_partition(
      sent_, [](const Outgoing& each) { return each.to.channel != Channel::kJournal; });
  return Take();
}

}  // namespace fanmill
