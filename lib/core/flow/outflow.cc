#include "lib/core/flow/outflow.h"

#include <algorithm>
#include <utility>

namespace fanmill {
namespace {

constexpr Duration kMarkEvery = Seconds(1);
constexpr Duration kMarkEveryMax = Seconds(4);
constexpr Duration kMarkAfterWait = Millis(20);
// The receiver remembers a silent flow for four times as long.
constexpr Duration kNewFlowAfter = Seconds(30);

}  // namespace

void Outflow::Add(Instant now, Wire message, Label label) {
  if (open_.empty()) {
    if (now > active_at_ + kNewFlowAfter) Restart(now);
    asked_at_ = now;
  }
  const uint64_t size = EncodedBytes(message);
  auto item = std::make_shared<Item>(Item{std::move(message), label, size});
  item->place = open_.emplace_hint(open_.end(), label.tag, item);
  Track& track = turns_[label.track];
  track.bytes += size;
  track.unsent.push_back(std::move(item));
}

void Outflow::Send(Instant now, const Identity& self, Outbox& outbox) {
  const auto mark = [&] {
    Launch(now, 0, nullptr, 0);
    outbox.Send(to_, NewSlice(now, self));
  };
  while (flying_bytes_ < window_.bytes() && flights_.size() < FramesMax()) {
    const auto turn = NextTurn();
    if (turn == turns_.end()) break;
    window_.OnSend(now);
    // The first mark measures the round trip without the flow's own queue.
    if (asked_sequence_ == 0 && turn->second.bytes > window_.bytes()) mark();
    last_turn_ = turn->first;
    SendFrom(now, self, turn->second, outbox);
    if (turn->second.unsent.empty()) turns_.erase(turn);
    if (unasked_bytes_ >= window_.SliceBytes() || sequence_ - asked_sequence_ >= FramesMax() / 4)
      mark();
  }
  if (now < NextDeadline()) return;
  // The answer to the new mark covers an earlier one.
  if (flights_.size() > FramesMax() && flights_.back().item == nullptr) flights_.pop_back();
  mark();
}

Outflow::Tracks::iterator Outflow::NextTurn() {
  auto turn = turns_.upper_bound(last_turn_);
  for (size_t left = turns_.size(); left > 0; --left, ++turn) {
    if (turn == turns_.end()) turn = turns_.begin();
    const Item& next = *turn->second.unsent.front();
    if (next.size <= kSliceBytesMin || MaySendLarge(next)) return turn;
  }
  return turns_.end();
}

// The receiver's turn ends with one message. Parts of another would stay in its memory. R248
bool Outflow::MaySendLarge(const Item& item) const {
  if (is_told_to_wait()) return false;
  if (!has_turn_) return true;
  const bool is_taken = item_of_turn_ != nullptr && item_of_turn_->size > 0;
  if (is_taken && item_of_turn_->label.track != item.label.track) return false;
  return item.offset > 0 || numbered_ == newest_.received();
}

void Outflow::SendFrom(Instant now, const Identity& self, Track& track, Outbox& outbox) {
  const std::shared_ptr<Item> item = track.unsent.front();
  const uint64_t bytes = std::min(item->size - item->offset, window_.SliceBytes());
  if (has_turn_ && item->size > kSliceBytesMin) item_of_turn_ = item;
  // A whole message would overtake a slice of its track that has to be repeated. Only a lane
  // depends on that order. R33
  const bool follows_slice = to_.channel == Channel::kLane && numbered_ > newest_.received();
  if (item->is_begun ||
      (bytes > 0 && (bytes < item->size || item->label.is_sliced || follows_slice))) {
    Launch(now, ++numbered_, item, bytes);
    pb::Envelope envelope = NewSlice(now, self);
    pb::Slice& slice = *envelope.mutable_slice();
    slice.set_number(numbered_);
    slice.set_track(item->label.track);
    slice.set_size(static_cast<uint32_t>(item->size));
    slice.set_offset(static_cast<uint32_t>(item->offset));
    if (bytes > 0) {
      item->message.frame = Encode(item->message);
      slice.mutable_bytes()->assign(item->message.frame.bytes.substr(item->offset, bytes));
    }
    item->is_begun = true;
    outbox.Send(to_, std::move(envelope));
  } else if (bytes > 0) {
    Launch(now, 0, item, bytes);
    unasked_bytes_ += bytes;
    outbox.Send({to_, item->message, true});
  }
  item->offset += bytes;
  track.bytes -= bytes;
  if (item->offset == item->size) track.unsent.pop_front();
}

void Outflow::Launch(Instant now, uint64_t number, std::shared_ptr<Item> item, uint64_t bytes) {
  flying_bytes_ += bytes;
  const Instant oldest = flights_.empty() ? now : flights_.front().sample.sent;
  const uint64_t offset = item == nullptr ? 0 : item->offset;
  flights_.push_back(
      {++sequence_, number, std::move(item), offset, bytes, {now, flying_bytes_, oldest}});
}

// Returns a mark for the newest flight. The caller may fill it with a part of a message.
pb::Envelope Outflow::NewSlice(Instant now, const Identity& self) {
  asked_sequence_ = sequence_;
  unasked_bytes_ = 0;
  asked_at_ = now;
  if (!open_.empty()) stalled_since_ = std::min(stalled_since_, now);
  pb::Envelope envelope = NewEnvelope(self);
  envelope.mutable_slice()->set_flow(id_);
  envelope.mutable_slice()->set_sequence(sequence_);
  return envelope;
}

bool Outflow::OnCredit(Instant now, const pb::Credit& credit) {
  if (credit.flow() != id_) return false;
  if (credit.sequence() < newest_.sequence() || credit.sequence() > sequence_) return true;
  if (credit.received() < newest_.received() || credit.received() > numbered_) {
    Restart(now);
    return true;
  }
  newest_ = credit;
  active_at_ = now;
  bool has_moved = credit.wait() || is_told_to_wait();
  if (is_told_to_wait()) has_turn_ = true;
  waits_since_ = credit.wait() ? std::min(waits_since_, now) : kNever;
  while (!flights_.empty() && flights_.front().sequence <= credit.sequence()) {
    const Flight& flight = flights_.front();
    if (flight.number > credit.received()) {
      GoBack(false);
      continue;
    }
    if (flight.sequence == credit.sequence()) window_.OnCredit(now, flight.sample);
    has_moved = has_moved || flight.item != nullptr;
    Confirm(flight);
    flights_.pop_front();
  }
  const bool awaits_credit = !open_.empty() && asked_sequence_ > credit.sequence();
  if (has_moved) stalled_since_ = awaits_credit ? now : kNever;
  return true;
}

void Outflow::Confirm(const Flight& flight) {
  flying_bytes_ -= flight.bytes;
  confirmed_bytes_ += flight.bytes;
  if (flight.bytes == 0 || flight.offset + flight.bytes != flight.item->size) return;
  open_.erase(flight.item->place);
  if (flight.item->size <= kSliceBytesMin) return;
  has_turn_ = false;
  item_of_turn_ = nullptr;
}

// Puts the unconfirmed slices back into their tracks.
void Outflow::GoBack(bool with_whole_messages) {
  const auto returns = [&](const Flight& flight) {
    return flight.number != 0 || (with_whole_messages && flight.item != nullptr);
  };
  for (auto flight = flights_.rbegin(); flight != flights_.rend(); ++flight) {
    if (!returns(*flight)) continue;
    flying_bytes_ -= flight->bytes;
    Item& item = *flight->item;
    Track& track = turns_[item.label.track];
    if (track.unsent.empty() || track.unsent.front() != flight->item)
      track.unsent.push_front(flight->item);
    if (item.size == 0) continue;
    track.bytes += flight->bytes;
    item.offset = flight->offset;
  }
  std::erase_if(flights_, returns);
  numbered_ = newest_.received();
}

void Outflow::Withdraw(uint64_t tag) {
  for (auto [at, end] = open_.equal_range(tag); at != end; at = open_.erase(at)) {
    Item& item = *at->second;
    if (item.offset < item.size) turns_.at(item.label.track).bytes -= item.size - item.offset;
    item.message = {};
    item.size = item.offset = 0;
  }
  if (open_.empty()) stalled_since_ = kNever;
}

void Outflow::Restart(Instant now) {
  newest_.Clear();
  GoBack(true);
  flights_.clear();
  for (auto& [number, track] : turns_) {
    for (const std::shared_ptr<Item>& item : track.unsent) {
      track.bytes += std::exchange(item->offset, 0);
      item->is_begun = false;
    }
  }
  ++id_;
  window_ = {};
  sequence_ = asked_sequence_ = unasked_bytes_ = 0;
  active_at_ = now;
  stalled_since_ = waits_since_ = kNever;
}

void Outflow::ForgiveStall(Instant now) {
  if (stalled_since_ != kNever) stalled_since_ = now;
}

uint64_t Outflow::UnsentBytes(uint64_t track) const {
  const auto found = turns_.find(track);
  return found == turns_.end() ? 0 : found->second.bytes;
}

size_t Outflow::UnsentMessages(uint64_t track) const {
  const auto found = turns_.find(track);
  return found == turns_.end() ? 0 : found->second.unsent.size();
}

Instant Outflow::DueAt(const pb::Credit& credit) const {
  if (credit.flow() != id_) return kNever;
  bool has_bytes = false;
  for (const Flight& flight : flights_) {
    if (flight.number > credit.received()) break;
    has_bytes = has_bytes || flight.bytes > 0;
    if (flight.sequence == credit.sequence())
      return has_bytes ? flight.sample.sent + window_.round_trip() : kNever;
  }
  return kNever;
}

std::map<uint64_t, uint64_t> Outflow::BytesByTrack(const pb::Credit& credit) const {
  std::map<uint64_t, uint64_t> bytes;
  for (const auto& [number, track] : turns_) bytes[number] = 0;
  for (const Flight& flight : flights_) {
    if (flight.item == nullptr) continue;
    bytes[flight.item->label.track] += flight.sequence <= credit.sequence() ? flight.bytes : 0;
  }
  return bytes;
}

Instant Outflow::NextDeadline() const {
  if (open_.empty() && !HasUnsent()) return kNever;
  if (is_told_to_wait()) {
    const Instant last = std::max(asked_at_, waits_since_);
    return last + std::clamp(last - waits_since_, kMarkAfterWait, kMarkEvery);
  }
  const Duration stalled = asked_at_ - std::min(asked_at_, stalled_since_);
  return asked_at_ + std::clamp(stalled / 8, kMarkEvery, kMarkEveryMax);
}

size_t Outflow::FramesMax() const {
  return to_.channel == Channel::kFacts ? kFactsFlowFramesMax : kFlowFramesMax;
}

}  // namespace fanmill
