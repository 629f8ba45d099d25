// Peers: a worker's part in passing files between hosts. It downloads files for the cache, and
// offers the cache's files to other workers. Without a key, all files come from the sink.
// Thread-safe. R210, R211
#ifndef FANMILL_WORKER_PEERS_PEERS_H_
#define FANMILL_WORKER_PEERS_PEERS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/transfer/store_link.h"
#include "worker/peers/piece_server.h"

namespace fanmill {

struct WantedFile {
  const pb::FileEntry* entry;  // It is not inline.
  std::string path;            // of its entry in the cache
};

class Peers {
 public:
  // It gets the index of a file, the file's next piece, and true if that comes from a peer.
  using Write = absl::FunctionRef<absl::Status(size_t, std::string_view, bool)>;

  // The link outlives it. Without `port`, it serves nothing. `on_notice` gets failures of peers.
  Peers(StoreLink& link, std::optional<KeyPair> key, const Address& controller,
        std::optional<OpenPort> port, std::function<void(const std::string&)> on_notice);

  const pb::FilePort& port() const { return port_; }
  // The loop calls it after each message of the controller. `is_tried`: a checkup tries the port.
  void OnControl(Instant now, const Identity& self, bool is_tried);

  // `write` has to append each piece to the partial file of its path. Errors are those of the
  // watch, of `write` and of a Downloader.
  absl::Status Download(uint32_t batch, std::span<const WantedFile> files,
                        const TransferWatch& watch, Write write);
  // Offers a whole entry of the cache, if it is large enough.
  void Offer(const pb::Content& file, const std::string& path);

 private:
  // Starts the server, and the reports which show the sink that the worker lives.
  Identity BeginToShare();
  absl::StatusOr<std::unique_ptr<Dealer>> Connect(const std::string& endpoint);
  pb::SourceRequest RequestFor(std::span<const pb::Content* const> files) const;
  void Notify(pb::SourceRequest request);

  StoreLink& link_;
  std::optional<KeyPair> key_;
  const std::function<void(const std::string&)> on_notice_;
  pb::FilePort port_;
  std::optional<PieceServer> server_;

  std::mutex mutex_;  // guards the rest
  Identity self_;
  Instant next_report_ = kNever;
  std::unique_ptr<ClientSockets> sockets_;  // for the connections to peers
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PEERS_PEERS_H_
