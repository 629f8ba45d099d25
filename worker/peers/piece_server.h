// PieceServer: sends pieces from the cache to other workers, also of files that are still arriving.
// It serves only the files that this worker has offered in its present cluster, and does not hash
// them: the readers do. Thread-safe. R211
#ifndef FANMILL_WORKER_PEERS_PIECE_SERVER_H_
#define FANMILL_WORKER_PEERS_PIECE_SERVER_H_

#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "lib/core/wire.h"
#include "lib/net/client_sockets.h"
#include "lib/net/keys.h"
#include "lib/os/mailbox.h"

namespace fanmill {

class PieceServer {
 public:
  PieceServer(KeyPair key, OpenPort port) : key_(std::move(key)), port_(std::move(port)) {}
  PieceServer(const PieceServer&) = delete;
  ~PieceServer();

  // Starts its threads, unless they run. Until then, connections wait in the kernel.
  void Start();
  // Another cluster withdraws all offers.
  void SetIdentity(const Identity& self);
  // The cache has so many of the file's first pieces at this path, or in its partial file.
  void Offer(const pb::Content& file, const std::string& path, uint64_t pieces);
  void Withdraw(const pb::Content& file);

 private:
  struct Offered {
    std::string path;
    uint64_t pieces;
  };
  struct Request {
    uint64_t connection;
    pb::Envelope envelope;
    Instant arrived;
    Instant pending_at;  // The next reply with is_pending is due then.
  };

  void Serve();
  // Returns false if the request has to wait for its piece.
  bool Answer(Router& router, Request& request);

  const KeyPair key_;
  OpenPort port_;
  Mailbox<int> wake_;
  std::atomic<bool> is_over_{false};

  std::mutex mutex_;  // guards the rest
  std::thread thread_;
  Identity self_;
  std::map<std::pair<uint64_t, std::string>, Offered> offers_;  // by size and name
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PEERS_PIECE_SERVER_H_
