#include "worker/peers/peers.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/files/sharing.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/stamp.h"
#include "lib/transfer/download.h"
#include "lib/transfer/pieces.h"
#include "worker/peers/shared_download.h"

namespace fanmill {
namespace {

// Workers that reach the controller at the same address are likely to reach each other. A loopback
// address, such as the end of a tunnel, is the same only within one network namespace.
// Peers need the same key. The name of a door outlasts a move of the servers.
uint64_t NetworkOf(const Address& controller, const KeyPair& key) {
  std::string place = key.door().empty() ? controller.host : key.door();
  if (key.ticket.has_value()) absl::StrAppend(&place, " ", key.public_key);
  if (IsLocal(controller))
    absl::StrAppend(&place, " ", BootId(), " ", Stamp::Of("/proc/self/ns/net").inode);
  uint64_t network = 0;
  for (const char byte : Sha256(place).substr(0, sizeof network))
    network = network << 8 | static_cast<uint8_t>(byte);
  return network;
}

}  // namespace

Peers::Peers(StoreLink& link, std::optional<KeyPair> key, const Address& controller,
             std::optional<OpenPort> port, std::function<void(const std::string&)> on_notice)
    : link_(link), key_(std::move(key)), on_notice_(std::move(on_notice)) {
  if (!key_.has_value()) return;
  port_.set_network(NetworkOf(controller, *key_));
  key_->ticket.reset();  // Peers connect directly, and expect their own key at the other end.
  if (!port.has_value()) return;
  port_.set_endpoint(port->address.Endpoint());
  server_.emplace(*key_, *std::move(port));
}

void Peers::OnControl(Instant now, const Identity& self, bool is_tried) {
  const std::lock_guard lock(mutex_);
  self_ = self;
  if (!server_.has_value()) return;
  server_->SetIdentity(self);
  if (is_tried) server_->Start();  // Otherwise the attempts would fill the port's backlog.
  if (now < next_report_) return;
  next_report_ = now + kHolderReportsEvery / 2;
  pb::SourceRequest lives;
  *lives.mutable_port() = port_;
  Notify(std::move(lives));
}

absl::Status Peers::Download(uint32_t batch, std::span<const WantedFile> files,
                             const TransferWatch& watch, Write write) {
  std::vector<const pb::FileEntry*> entries;
  std::vector<const pb::Content*> contents;
  uint64_t bytes = 0;
  for (const WantedFile& file : files) {
    entries.push_back(file.entry);
    bytes += contents.emplace_back(&file.entry->content())->size();
  }
  const Downloader store(link_, batch, watch);
  if (!key_.has_value() || bytes < kSharedBytesMin) {
    return store.Files(entries, [&](size_t file, auto piece) { return write(file, piece, false); });
  }
  const auto offer = [&](size_t file, uint64_t pieces) {
    if (server_.has_value()) server_->Offer(*contents[file], files[file].path, pieces);
  };
  for (size_t file = 0; file < files.size(); ++file) offer(file, 0);
  const auto connect = [this](const std::string& endpoint) { return Connect(endpoint); };
  SharedDownload download({link_, batch, watch, BeginToShare(), connect, on_notice_},
                          RequestFor(contents));
  const auto write_and_offer = [&](const auto& piece, std::string_view plain, bool is_from_peer) {
    absl::Status written = write(piece.file, plain, is_from_peer);
    if (written.ok()) offer(piece.file, piece.number + 1);
    return written;
  };
  const absl::StatusOr<PieceList> pieces = store.PiecesOf(entries);
  absl::Status got = pieces.ok() ? download.Run(*pieces, write_and_offer) : pieces.status();
  if (!got.ok() && server_.has_value()) {
    for (const pb::Content* content : contents) server_->Withdraw(*content);
  }
  return got;
}

void Peers::Offer(const pb::Content& file, const std::string& path) {
  if (!server_.has_value() || file.size() < kSharedBytesMin) return;
  server_->Offer(file, path, PieceCount(file.size()));
  BeginToShare();
  const pb::Content* const only = &file;
  pb::SourceRequest request = RequestFor({&only, 1});
  request.set_have(request.pieces());
  Notify(std::move(request));
}

Identity Peers::BeginToShare() {
  const std::lock_guard lock(mutex_);
  if (server_.has_value()) server_->Start();
  next_report_ = std::min(next_report_, Now() + kHolderReportsEvery / 2);
  return self_;
}

absl::StatusOr<std::unique_ptr<Dealer>> Peers::Connect(const std::string& endpoint) {
  const std::lock_guard lock(mutex_);
  if (sockets_ == nullptr) {
    auto opened = ClientSockets::Open(key_ ? &*key_ : nullptr, false);
    if (!opened.ok()) return opened.status();
    sockets_ = *std::move(opened);
  }
  return sockets_->ConnectDealer(Channel::kFacts, endpoint);
}

pb::SourceRequest Peers::RequestFor(std::span<const pb::Content* const> files) const {
  pb::SourceRequest request;
  *request.mutable_port() = port_;
  std::string all;
  for (const pb::Content* file : files) {
    absl::StrAppend(&all, file->size(), " ", file->name());
    request.set_pieces(request.pieces() + PieceCount(file->size()));
  }
  request.set_name(Sha256(all));
  return request;
}

void Peers::Notify(pb::SourceRequest request) {
  pb::StoreRequest notice;
  *notice.mutable_source() = std::move(request);
  link_.Notify(kNoBatchInParticular, std::move(notice));
}

}  // namespace fanmill
