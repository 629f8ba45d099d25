// StoreLink: one connection to the store, which any number of threads share. Its own thread sends
// their requests in turns, keeps the window, and repeats each request that was lost. It has
// a ZeroMQ context of its own, so its encryption delays no other message.
#ifndef FANMILL_LIB_TRANSFER_STORE_LINK_H_
#define FANMILL_LIB_TRANSFER_STORE_LINK_H_

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "lib/core/stamp.h"
#include "lib/core/wire.h"
#include "lib/files/window.h"
#include "lib/net/client_sockets.h"
#include "lib/net/keys.h"
#include "lib/os/mailbox.h"
#include "lib/transfer/watch.h"

namespace fanmill {

class StoreLink {
  struct Request;

 public:
  // The requests of one thread, which leave in their order. It takes the replies in that order.
  class Exchange {
   public:
    // The link and the watch outlive it.
    Exchange(StoreLink& link, uint32_t batch, const TransferWatch& watch)
        : link_(link), batch_(batch), watch_(watch) {}
    Exchange(const Exchange&) = delete;
    ~Exchange();  // withdraws the open requests

    // `bytes` is the size of the pieces in the request or in its reply.
    void Send(pb::StoreRequest request, uint64_t bytes = 0);
    // Waits for the reply to the oldest open request. REQUIRES: there is one.
    absl::StatusOr<pb::StoreReply> Receive();
    // Returns true if Receive would return a reply at once.
    bool HasReply() const;
    // Returns true while a bulk transfer should queue a further request to keep the link busy.
    bool WantsMore() const;
    size_t open() const { return open_.size(); }

   private:
    StoreLink& link_;
    const uint32_t batch_;
    const TransferWatch& watch_;
    std::deque<std::shared_ptr<Request>> open_;
    uint64_t open_bytes_ = 0;
  };

  // It starts its thread and connects at the first request, or at Open.
  StoreLink(std::optional<KeyPair> key, bool insecure_network)
      : key_(std::move(key)), insecure_network_(insecure_network) {}
  ~StoreLink();

  // Sets the sender of the requests and the sink's endpoint for facts. Requests wait for it.
  void LeadTo(const Identity& self, const std::string& endpoint, uint64_t sink_epoch);
  // Connects as soon as the endpoint is known, so that the first request need not wait for that.
  void Open();
  // Later requests for the batch carry this stamp. R213
  void LearnStamp(uint32_t batch, uint64_t stamp);
  uint64_t StampOf(uint32_t batch);
  // Sends a small request whose reply does not matter. It drops the request if many are waiting.
  void Notify(uint32_t batch, pb::StoreRequest request);
  bool IsUnderWay();  // as in Transit
  // Returns the shortest one so far, or 0. The first one may include the handshake.
  Duration RoundTrip();

 private:
  struct Request {
    bool is_large() const { return bytes > kSmallRequestBytesMax; }

    pb::Envelope envelope;
    uint64_t bytes = 0;           // as in Send
    const void* owner = nullptr;  // its Exchange, or the link; null: withdrawn
    Instant first_sent = kNever;
    Instant sent{};
    std::optional<pb::StoreReply> reply;
    std::condition_variable replied;
  };
  using Requests = std::list<std::shared_ptr<Request>>;
  using Lock = std::unique_lock<std::mutex>;

  std::shared_ptr<Request> Enqueue(const void* owner, uint32_t batch, pb::StoreRequest request,
                                   uint64_t bytes);
  void WakeThread();
  void Serve();
  absl::Status Connect(ClientSockets& sockets, std::unique_ptr<Dealer>& dealer);
  void RepeatLost(Dealer& dealer);
  Requests::iterator FindNext(Instant now);
  std::shared_ptr<Request> TakeNext(Instant now, Dealer& dealer);
  void OnTransit(const Transit& transit);
  void OnReply(pb::StoreReply reply);
  Instant NextDeadline(Instant now) const;
  uint64_t FlyingBytes() const;

  const std::optional<KeyPair> key_;
  const bool insecure_network_;
  std::optional<Mailbox<int>> wake_;  // while there is a thread
  std::thread thread_;

  std::mutex mutex_;  // guards the rest, and the requests
  Identity self_;
  BatchStamps stamps_;
  std::string endpoint_;
  uint64_t sink_epoch_ = 0;
  bool needs_socket_ = true;
  bool is_over_ = false;
  absl::Status trouble_;
  Window window_;
  Requests waiting_;
  Requests in_flight_;  // the oldest first
  uint64_t last_request_ = 0;
  Instant heard_{};     // a reply, or the progress of a flow
  Instant answered_{};  // when the newest request with a reply was sent
  Instant marked_{};
  Instant probed_ = kNever;  // when a mark has left to measure the round trip
  Transit transit_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_STORE_LINK_H_
