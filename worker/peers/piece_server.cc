#include "worker/peers/piece_server.h"

#include <fcntl.h>

#include <algorithm>
#include <system_error>
#include <vector>

#include "lib/files/content.h"
#include "lib/files/sharing.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"
#include "lib/os/stop_signals.h"
#include "lib/transfer/partial_file.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr size_t kOffersMax = 65536;
constexpr size_t kHeldRequestsMax = 256;
constexpr Duration kPendingEvery = kPeerSilenceMin / 4;
constexpr Duration kServerIdleWait = Seconds(3600);

// The partial file comes first, because it may get the entry's name at any time.
std::optional<std::string> ReadCached(const std::string& path, const pb::CachedPiece& wanted) {
  std::string bytes(PieceSize(wanted.file().size(), wanted.piece()), '\0');
  for (const std::string& name : {path + kPartSuffix, path}) {
    const FileDescriptor file(open(name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
    if (file.get() >= 0 && ReadAllAt(file.get(), bytes, wanted.piece() * kPieceBytesMax))
      return bytes;
  }
  return std::nullopt;
}

}  // namespace

PieceServer::~PieceServer() {
  is_over_ = true;
  wake_.Wake();
  if (thread_.joinable()) thread_.join();
}

void PieceServer::Start() {
  const std::lock_guard lock(mutex_);
  try {
    if (!thread_.joinable()) thread_ = std::thread(&PieceServer::Serve, this);
  } catch (const std::system_error&) {
    return;  // The readers use other sources, and the next call tries again.
  }
}

void PieceServer::SetIdentity(const Identity& self) {
  const std::lock_guard lock(mutex_);
  if (self.cluster != self_.cluster) offers_.clear();
  self_ = self;
}

void PieceServer::Offer(const pb::Content& file, const std::string& path, uint64_t pieces) {
  {
    const std::lock_guard lock(mutex_);
    if (offers_.size() >= kOffersMax) offers_.clear();
    offers_[{file.size(), file.name()}] = {path, pieces};
  }
  wake_.Wake();
}

void PieceServer::Withdraw(const pb::Content& file) {
  {
    const std::lock_guard lock(mutex_);
    offers_.erase({file.size(), file.name()});
  }
  wake_.Wake();
}

void PieceServer::Serve() {
  BlockAllSignals();
  const auto sockets = ClientSockets::Open(&key_, false);
  if (!sockets.ok()) return;
  const auto router = (*sockets)->Serve(Channel::kFacts, port_);
  if (!router.ok()) return;
  std::vector<pollfd> events{{wake_.event_fd(), POLLIN, 0}, {(*router)->event_fd(), POLLIN, 0}};
  for (std::list<Request> held; !is_over_;) {
    wake_.Take();
    held.remove_if([&](Request& request) { return Answer(**router, request); });
    // A reply may take the socket's news, so the wait follows a Receive without a message.
    auto received = (*router)->Receive();
    if (!received.has_value()) {
      const Instant due = Now() + (held.empty() ? kServerIdleWait : kPendingEvery / 2);
      AwaitEvents(events, std::min(due, (*router)->NextDeadline()) - Now());
    } else if (received->second.has_store_request() && held.size() < kHeldRequestsMax) {
      held.push_back({received->first, std::move(received->second), Now(), Now() + kPendingEvery});
    }
  }
}

bool PieceServer::Answer(Router& router, Request& request) {
  const pb::StoreRequest& asked = request.envelope.store_request();
  const pb::CachedPiece& wanted = asked.from_cache();
  std::unique_lock lock(mutex_);
  if (request.envelope.cluster() != self_.cluster) return true;  // R3
  const auto offer = offers_.find({wanted.file().size(), wanted.file().name()});
  const bool waits = offer != offers_.end() && wanted.piece() >= offer->second.pieces;
  const Instant now = Now();
  if (waits && (now < request.pending_at || router.HasUnsent(request.connection))) return false;
  const std::string path = offer == offers_.end() || waits ? "" : offer->second.path;
  pb::Envelope envelope = NewEnvelope(self_);
  lock.unlock();

  pb::StoreReply& reply = *envelope.mutable_store_reply();
  reply.set_request(asked.request());
  reply.set_is_pending(waits || !wanted.has_file());
  reply.set_waited_us(static_cast<uint64_t>((now - request.arrived).count()));
  if (auto bytes = path.empty() ? std::nullopt : ReadCached(path, wanted))
    *reply.add_pieces() = PackPiece(std::string(kPieceNameBytes, '\0'), *std::move(bytes));
  request.pending_at = now + kPendingEvery;
  return !router.Send(request.connection, std::move(envelope)) || !waits;
}

}  // namespace fanmill
