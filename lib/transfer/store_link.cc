#include "lib/transfer/store_link.h"

#include <algorithm>
#include <system_error>
#include <unordered_map>
#include <utility>
#include <vector>

#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/stop_signals.h"
#include "lib/transfer/link_meter.h"
#include "lib/transfer/thread_waits.h"

namespace fanmill {
namespace {

constexpr size_t kWaitingNoticesMax = 256;
constexpr Duration kWatchEvery = Millis(50);
constexpr Duration kStoreMarkEvery = Millis(500);
constexpr Duration kLinkIdleWait = Seconds(3600);

}  // namespace

StoreLink::Exchange::~Exchange() {
  const Lock lock(link_.mutex_);
  for (const auto& request : open_) request->owner = nullptr;
  if (!open_.empty()) link_.waiting_.remove_if([](const auto& each) { return !each->owner; });
}

void StoreLink::Exchange::Send(pb::StoreRequest request, uint64_t bytes) {
  const Lock lock(link_.mutex_);
  open_.push_back(link_.Enqueue(this, batch_, std::move(request), bytes));
  open_bytes_ += bytes;
}

bool StoreLink::Exchange::HasReply() const {
  const Lock lock(link_.mutex_);
  return !open_.empty() && open_.front()->reply.has_value();
}

// Many threads share one large window, instead of each filling its memory with one.
bool StoreLink::Exchange::WantsMore() const {
  if (open_.size() >= 2 * kStoreRequestsMax) return false;
  if (open_bytes_ <= kNearWindowBytes) return true;
  const Lock lock(link_.mutex_);
  return open_bytes_ < link_.window_.bytes() + kNearWindowBytes / 2 &&
         link_.waiting_.size() < kPlainRequestsMax;
}

absl::StatusOr<pb::StoreReply> StoreLink::Exchange::Receive() {
  const Instant began = Now();
  Request& oldest = *open_.front();
  Lock lock(link_.mutex_);
  const auto is_over = [&] { return oldest.reply.has_value() || !link_.trouble_.ok(); };
  while (!oldest.replied.wait_for(lock, kWatchEvery, is_over)) {
    const Duration silence = Now() - std::max(began, link_.heard_);
    lock.unlock();
    if (absl::Status goes_on = watch_({.silence = silence}); !goes_on.ok()) return goes_on;
    lock.lock();
  }
  if (!oldest.reply.has_value()) return link_.trouble_;
  pb::StoreReply reply = *std::move(oldest.reply);
  if (oldest.is_large() && reply.no_room().empty()) {
    const Instant from = std::max(began, oldest.sent);
    const Instant now = Now();
    const uint64_t bytes = oldest.envelope.ByteSizeLong() + reply.ByteSizeLong();
    LinkMeter::OfProcess().Add(from, now, bytes);
    ThreadWaits::Own().AddLink(now - from, bytes);
  }
  open_bytes_ -= oldest.bytes;
  open_.pop_front();
  return reply;
}

StoreLink::~StoreLink() {
  if (!thread_.joinable()) return;
  {
    const Lock lock(mutex_);
    is_over_ = true;
  }
  wake_->Wake();
  thread_.join();
}

void StoreLink::LeadTo(const Identity& self, const std::string& endpoint, uint64_t sink_epoch) {
  const Lock lock(mutex_);
  self_ = self;
  if (endpoint.empty() || (endpoint == endpoint_ && sink_epoch == sink_epoch_)) return;
  endpoint_ = endpoint;
  sink_epoch_ = sink_epoch;
  needs_socket_ = true;
  window_ = {};
  if (thread_.joinable()) wake_->Wake();
}

void StoreLink::Open() {
  const Lock lock(mutex_);
  WakeThread();
}

void StoreLink::LearnStamp(uint32_t batch, uint64_t stamp) {
  const Lock lock(mutex_);
  stamps_.Learn(batch, stamp);
}

uint64_t StoreLink::StampOf(uint32_t batch) {
  const Lock lock(mutex_);
  return stamps_.Of(batch);
}

void StoreLink::Notify(uint32_t batch, pb::StoreRequest request) {
  const Lock lock(mutex_);
  if (waiting_.size() < kWaitingNoticesMax) Enqueue(this, batch, std::move(request), 0);
}

bool StoreLink::IsUnderWay() {
  const Lock lock(mutex_);
  return transit_.is_under_way;
}

Duration StoreLink::RoundTrip() {
  const Lock lock(mutex_);
  return window_.round_trip();
}

// REQUIRES: the caller holds the lock.
std::shared_ptr<StoreLink::Request> StoreLink::Enqueue(const void* owner, uint32_t batch,
                                                       pb::StoreRequest request, uint64_t bytes) {
  auto queued = std::make_shared<Request>();
  request.set_batch(batch);
  request.set_request(++last_request_);
  *queued->envelope.mutable_store_request() = std::move(request);
  queued->envelope.set_stamp(stamps_.Of(batch));
  queued->bytes = bytes;
  queued->owner = owner;
  waiting_.push_back(queued);
  WakeThread();
  return queued;
}

// Starts the thread if there is none. REQUIRES: the caller holds the lock.
void StoreLink::WakeThread() {
  if (thread_.joinable()) return wake_->Wake();
  try {
    wake_.emplace();
    trouble_ = absl::OkStatus();
    thread_ = std::thread(&StoreLink::Serve, this);
  } catch (const std::system_error&) {
    trouble_ = absl::UnavailableError(
        "cannot create a thread for files; raise the limit of processes (ulimit -u)");
  }
}

void StoreLink::Serve() {
  BlockAllSignals();
  absl::StatusOr<std::unique_ptr<ClientSockets>> sockets = absl::UnknownError("");
  std::unique_ptr<Dealer> dealer;
  for (Lock lock(mutex_); !is_over_;) {
    wake_->Take();
    if (dealer != nullptr) RepeatLost(*dealer);
    if (needs_socket_ && !endpoint_.empty()) {
      if (!sockets.ok()) sockets = ClientSockets::Open(key_ ? &*key_ : nullptr, insecure_network_);
      trouble_ = sockets.ok() ? Connect(**sockets, dealer) : sockets.status();
    }
    const Instant now = Now();
    const std::shared_ptr<Request> next = dealer == nullptr ? nullptr : TakeNext(now, *dealer);
    const Instant due = NextDeadline(now);
    lock.unlock();
    if (next != nullptr) dealer->Send(next->envelope);  // A refused one is like a lost one.
    std::optional<pb::Envelope> reply = dealer ? dealer->Receive(Duration{0}) : std::nullopt;
    lock.lock();
    OnTransit(dealer ? dealer->transit() : Transit());
    if (reply.has_value()) OnReply(std::move(*reply->mutable_store_reply()));
    if (next != nullptr || reply.has_value()) continue;
    lock.unlock();
    std::vector<pollfd> events{{wake_->event_fd(), POLLIN, 0},
                               {dealer ? dealer->event_fd() : -1, POLLIN, 0}};
    AwaitEvents(events, std::min(due, dealer ? dealer->NextDeadline() : kNever) - Now());
    lock.lock();
  }
}

// The requests in flight get no reply on a new socket, so they are sent again.
absl::Status StoreLink::Connect(ClientSockets& sockets, std::unique_ptr<Dealer>& dealer) {
  waiting_.splice(waiting_.begin(), in_flight_);
  auto connected = sockets.ConnectDealer(Channel::kFacts, endpoint_);
  needs_socket_ = !connected.ok();
  dealer = nullptr;
  probed_ = kNever;
  if (!connected.ok()) return connected.status();
  dealer = *std::move(connected);
  transit_ = dealer->transit();
  return absl::OkStatus();
}

// A request is lost if a later request or mark has its answer. Its reply may also wait for the
// sink's disk, so it gets the patience first.
void StoreLink::RepeatLost(Dealer& dealer) {
  const Instant now = Now();
  const Instant passed = transit_.settled > heard_ ? transit_.settled : answered_;
  const Instant lost_before = std::min(passed, now - window_.patience());
  const auto kept = std::ranges::lower_bound(in_flight_, lost_before, {}, &Request::sent);
  waiting_.splice(waiting_.begin(), in_flight_, in_flight_.begin(), kept);
  if (in_flight_.empty()) return;
  const Instant silent_since = std::max(heard_, in_flight_.front()->sent);
  if (now >= silent_since + window_.patience() && !transit_.is_in_use) {
    window_.OnSilence();
    needs_socket_ = true;
  } else if (now >= std::max(silent_since, marked_) + kStoreMarkEvery) {
    marked_ = now;
    dealer.SendMark();
  }
}

// The exchange with the fewest requests in flight goes first. Small and large requests each get the
// room of one piece, even if the others fill the window.
StoreLink::Requests::iterator StoreLink::FindNext(Instant now) {
  auto next = waiting_.end();
  size_t fewest = kStoreRequestsMax;
  if (waiting_.empty() || in_flight_.size() >= fewest) return next;
  std::unordered_map<const void*, size_t> ranks;
  uint64_t small_bytes = 0;
  for (const auto& request : in_flight_) {
    ++ranks[request->owner];
    if (!request->is_large()) small_bytes += request->bytes;
  }
  const uint64_t flying = FlyingBytes();
  const bool is_open = now >= window_.OpensAt(flying);
  const bool takes_small = is_open || small_bytes < kPieceBytesMax;
  const bool takes_large = is_open || small_bytes == flying;
  for (auto at = waiting_.begin(); at != waiting_.end() && fewest > 0; ++at) {
    const Request& request = **at;
    // Only the first request of each exchange has a rank.
    const size_t rank = std::exchange(ranks[request.owner], SIZE_MAX);
    const bool fits = request.is_large() ? takes_large : takes_small || request.bytes == 0;
    if (!fits || rank >= fewest) continue;
    fewest = rank;
    next = at;
  }
  return next;
}

// After a large request, the other batches have their turns.
std::shared_ptr<StoreLink::Request> StoreLink::TakeNext(Instant now, Dealer& dealer) {
  waiting_.remove_if([](const auto& request) { return request->owner == nullptr; });
  const auto next = FindNext(now);
  if (next == waiting_.end()) return nullptr;
  Request& request = **next;
  request.envelope.MergeFrom(NewEnvelope(self_));
  if (self_.role == pb::CLIENT) request.envelope.set_sender(UserOf(key_ ? &*key_ : nullptr));
  // The first reply includes the handshake, and later ones the queue, so a mark measures the link.
  if (request.is_large() && FlyingBytes() == 0 && now >= marked_ + kStoreMarkEvery) {
    probed_ = marked_ = now;
    dealer.SendMark();
  }
  request.sent = Now();
  request.first_sent = std::min(request.first_sent, request.sent);
  window_.OnSend(now, request.bytes, FlyingBytes());
  in_flight_.splice(in_flight_.end(), waiting_, next);
  if (request.is_large()) {
    const uint32_t batch = request.envelope.store_request().batch();
    std::ranges::stable_partition(waiting_, [batch](const auto& each) {
      return each->envelope.store_request().batch() != batch;
    });
  }
  return in_flight_.back();
}

void StoreLink::OnTransit(const Transit& transit) {
  // `settled` starts at the socket's opening time, and rises only when a mark is answered.
  const bool is_probe_back = transit.settled > transit_.settled && transit.settled >= probed_;
  transit_ = transit;
  heard_ = std::max(heard_, transit.moved);
  if (!is_probe_back) return;
  window_.OnRoundTrip(Now() - transit.settled);
  probed_ = kNever;
}

void StoreLink::OnReply(pb::StoreReply reply) {
  heard_ = Now();
  const auto asked = std::ranges::find(in_flight_, reply.request(), [](const auto& request) {
    return request->envelope.store_request().request();
  });
  if (asked == in_flight_.end()) return;
  answered_ = std::max(answered_, (*asked)->sent);
  // The reply may answer any copy of a repeated request, so the last copy proves no shorter link.
  const Duration took =
      std::clamp(window_.round_trip(), heard_ - (*asked)->sent, heard_ - (*asked)->first_sent);
  window_.OnReply(heard_, took, (*asked)->bytes, FlyingBytes());
  (*asked)->reply = std::move(reply);
  (*asked)->replied.notify_one();
  in_flight_.erase(asked);
}

Instant StoreLink::NextDeadline(Instant now) const {
  if (in_flight_.empty()) return now + kLinkIdleWait;
  const Instant repeat = now + kStoreMarkEvery;
  const Instant opens = waiting_.empty() ? kNever : window_.OpensAt(FlyingBytes());
  return opens > now ? std::min(opens, repeat) : repeat;
}

uint64_t StoreLink::FlyingBytes() const {
  uint64_t bytes = 0;
  for (const auto& request : in_flight_) bytes += request->bytes;
  return bytes;
}

}  // namespace fanmill
