#include "tests/sim/bottleneck.h"

#include <algorithm>

namespace fanmill::sim {

void Bottleneck::SetRate(uint64_t kbit_per_s) {
  Advance();
  bytes_per_us_ = static_cast<double>(kbit_per_s) / 8000;
  Arm();
}

void Bottleneck::Add(uint64_t stream, uint64_t connection, uint64_t bytes,
                     std::function<void()> on_sent) {
  Advance();
  std::list<Parcel>& parcels = streams_[stream].parcels;
  // A frame behind another one fills up its last segment.
  bytes += parcels.empty() ? (bytes / kSegmentBytes + 1) * kSegmentHeaderBytes
                           : bytes * kSegmentHeaderBytes / kSegmentBytes;
  waiting_bytes_ += bytes;
  parcels.push_back({connection, bytes, std::move(on_sent)});
  if (parcels.size() == 1) BeginNext(stream);
  Arm();
}

size_t Bottleneck::Drop(uint64_t stream, uint64_t connection) {
  const auto found = streams_.find(stream);
  if (found == streams_.end()) return 0;
  Advance();
  std::list<Parcel>& parcels = found->second.parcels;
  const bool drops_first = parcels.front().connection == connection;
  const size_t dropped = parcels.remove_if([&](const Parcel& parcel) {
    if (parcel.connection == connection) waiting_bytes_ -= parcel.bytes;
    return parcel.connection == connection;
  });
  if (drops_first) BeginNext(stream);
  Arm();
  return dropped;
}

Duration Bottleneck::Latency() const {
  const double busy_us = static_cast<double>(waiting_bytes_) / bytes_per_us_;
  return delay_ + std::min(queue_, Micros(static_cast<int64_t>(busy_us)));
}

void Bottleneck::Advance() {
  const Duration passed = scheduler_.now() - std::exchange(advanced_, scheduler_.now());
  if (streams_.empty()) return;
  const double bytes = static_cast<double>(passed.count()) * bytes_per_us_;
  carried_bytes_ += bytes;
  share_ += bytes / static_cast<double>(streams_.size());
}

void Bottleneck::BeginNext(uint64_t stream) {
  Stream& state = streams_.at(stream);
  ends_.erase({state.ends_at, stream});
  if (state.parcels.empty()) {
    streams_.erase(stream);
    return;
  }
  state.ends_at = share_ + static_cast<double>(state.parcels.front().bytes);
  ends_.emplace(state.ends_at, stream);
}

void Bottleneck::Arm() {
  if (ends_.empty()) return;
  const double bytes = (ends_.begin()->first - share_) * static_cast<double>(streams_.size());
  const Instant due =
      scheduler_.now() + Micros(1 + static_cast<int64_t>(std::max(bytes, 0.0) / bytes_per_us_));
  if (due >= armed_) return;
  armed_ = due;
  scheduler_.At(due, [this] {
    if (scheduler_.now() == armed_) SendDue();
  });
}

void Bottleneck::SendDue() {
  armed_ = kNever;
  Advance();
  while (!ends_.empty() && ends_.begin()->first <= share_) {
    const uint64_t stream = ends_.begin()->second;
    std::list<Parcel>& parcels = streams_.at(stream).parcels;
    const Parcel sent = std::move(parcels.front());
    parcels.pop_front();
    waiting_bytes_ -= sent.bytes;
    BeginNext(stream);
    sent.on_sent();
  }
  Arm();
}

}  // namespace fanmill::sim
