// SharedDownload: gets a list of pieces from the sources that the sink chooses, and reports its
// progress to the sink meanwhile. A peer that fails only leads to another source. R210
#ifndef FANMILL_WORKER_PEERS_SHARED_DOWNLOAD_H_
#define FANMILL_WORKER_PEERS_SHARED_DOWNLOAD_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "lib/files/sharing.h"
#include "lib/transfer/download.h"

namespace fanmill {

class SharedDownload {
 public:
  // All references outlive the download.
  struct Means {
    StoreLink& link;
    uint32_t batch;
    const TransferWatch& watch;
    Identity self;
    absl::FunctionRef<absl::StatusOr<std::unique_ptr<Dealer>>(const std::string&)> connect;
    const std::function<void(const std::string&)>& on_notice;
  };
  // It gets each piece with its bytes, and true if they come from a peer.
  using Write = absl::FunctionRef<absl::Status(const PieceList::Piece&, std::string_view, bool)>;

  // Sends the first request. `request` has the port, the name and the number of the pieces.
  SharedDownload(const Means& means, pb::SourceRequest request);
  SharedDownload(const SharedDownload&) = delete;
  ~SharedDownload();  // reports the end to the sink

  // Errors are those of the watch, of `write` and of a Downloader.
  absl::Status Run(const PieceList& pieces, Write write);

 private:
  // These two return when the download is complete, or needs another source.
  absl::Status ReadFromSink(const PieceList& pieces, Write write);
  absl::Status ReadFromPeer(const PieceList& pieces, Write write);
  void OnPeerFailed(const absl::Status& why);
  // Takes the sink's replies, and sends a report if one is due. Returns true if the source stays.
  bool KeepsSource();
  void Report();

  const Means means_;
  pb::SourceRequest request_;  // It has the present source and the progress.
  std::optional<StoreLink::Exchange> reports_;
  std::optional<pb::SourceReply> advice_;  // the newest; nullopt: the download waits for it
  Instant reported_{};
  LinkSpeed speed_;
};

}  // namespace fanmill

#endif  // FANMILL_WORKER_PEERS_SHARED_DOWNLOAD_H_
