// PeerReader: one connection to a peer, which delivers the pieces of a list in their order. It
// checks each piece against its name, and repeats nothing: the caller takes another source. R211
#ifndef FANMILL_WORKER_PEERS_PEER_READER_H_
#define FANMILL_WORKER_PEERS_PEER_READER_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "lib/core/wire.h"
#include "lib/files/sharing.h"
#include "lib/files/window.h"
#include "lib/net/client_sockets.h"
#include "lib/transfer/download.h"

namespace fanmill {

class PeerReader {
 public:
  // It starts with the piece `first`. The dealer leads to the `peer`. The list and the speed
  // outlive it.
  PeerReader(std::unique_ptr<Dealer> dealer, pb::SourceReply peer, const Identity& self,
             const PieceList& pieces, uint64_t first, LinkSpeed& speed);

  // Returns the next piece, or nullopt after a short wait. Errors: kNotFound if the peer lacks the
  // piece, and otherwise the peer has failed. REQUIRES: a piece is left.
  absl::StatusOr<std::optional<std::string>> Next();
  // Returns the size on the link of the piece that Next has returned last.
  uint64_t packed_bytes() const { return packed_bytes_; }

 private:
  struct Asked {
    Instant sent;
    std::optional<pb::StoreReply> reply = {};
  };

  void Send(uint64_t number, pb::CachedPiece wanted);
  bool IsGone();
  void OnReply(pb::StoreReply reply);

  const std::unique_ptr<Dealer> dealer_;
  const pb::SourceReply peer_;
  const Identity self_;
  const PieceList& pieces_;
  LinkSpeed& speed_;
  uint64_t next_;                    // The caller has all pieces before this one.
  std::map<uint64_t, Asked> asked_;  // by piece, which is also the number of the request
  uint64_t packed_bytes_ = 0;
  Window window_;
  Instant heard_;
  Instant knocked_{};
  Instant last_piece_{};
  Duration patience_ = kPeerPatience;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PEERS_PEER_READER_H_
