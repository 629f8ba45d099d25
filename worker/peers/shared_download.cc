#include "worker/peers/shared_download.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/printable.h"
#include "lib/os/clock.h"
#include "worker/peers/peer_reader.h"

namespace fanmill {
namespace {

constexpr size_t kOpenReportsMax = 4;  // On a full link, their replies wait behind pieces.

}  // namespace

SharedDownload::SharedDownload(const Means& means, pb::SourceRequest request)
    : means_(means), request_(std::move(request)) {
  reports_.emplace(means_.link, means_.batch, means_.watch);
  Report();
}

SharedDownload::~SharedDownload() {
  reports_.reset();
  if (request_.have() < request_.pieces()) request_.set_state(pb::SourceRequest::STOPPED);
  pb::StoreRequest last;
  *last.mutable_source() = std::move(request_);
  means_.link.Notify(means_.batch, std::move(last));
}

absl::Status SharedDownload::Run(const PieceList& pieces, Write write) {
  while (request_.have() < pieces.size()) {
    if (!advice_.has_value()) {
      const absl::StatusOr<pb::StoreReply> reply = reports_->Receive();
      if (!reply.ok()) return reply.status();
      advice_ = reply->source();
    }
    request_.set_source(advice_->source());
    speed_ = {};
    absl::Status read =
        request_.source() == 0 ? ReadFromSink(pieces, write) : ReadFromPeer(pieces, write);
    if (!read.ok()) return read;
  }
  return absl::OkStatus();
}

absl::Status SharedDownload::ReadFromSink(const PieceList& pieces, Write write) {
  bool keeps_source = true;
  Instant last_piece = Now();
  const TransferWatch watch = [&](const TransferNews& news) {
    if (news.moved > 0) speed_.OnPiece(news.packed, Now() - last_piece), last_piece = Now();
    keeps_source = KeepsSource();
    return keeps_source ? means_.watch(news) : absl::CancelledError("");
  };
  const auto write_next = [&](size_t, std::string_view bytes) {
    absl::Status written = write(pieces[request_.have()], bytes, false);
    if (written.ok()) request_.set_have(request_.have() + 1);
    return written;
  };
  const absl::Status read =
      Downloader(means_.link, means_.batch, watch).Pieces(pieces, request_.have(), write_next);
  return keeps_source ? read : absl::OkStatus();
}

absl::Status SharedDownload::ReadFromPeer(const PieceList& pieces, Write write) {
  absl::StatusOr<std::unique_ptr<Dealer>> dealer = means_.connect(advice_->endpoint());
  if (!dealer.ok()) {
    OnPeerFailed(
        absl::UnavailableError("is out of reach: " + std::string(dealer.status().message())));
    return means_.watch({});
  }
  PeerReader reader(*std::move(dealer), *advice_, means_.self, pieces, request_.have(), speed_);
  while (request_.have() < pieces.size() && KeepsSource()) {
    const absl::StatusOr<std::optional<std::string>> bytes = reader.Next();
    if (!bytes.ok()) {
      OnPeerFailed(bytes.status());
      return means_.watch({});
    }
    TransferNews news;
    if (const std::optional<std::string>& piece = *bytes; piece.has_value()) {
      if (absl::Status written = write(pieces[request_.have()], *piece, true); !written.ok())
        return written;
      request_.set_have(request_.have() + 1);
      news = {.moved = piece->size(), .packed = reader.packed_bytes()};
    }
    if (absl::Status goes_on = means_.watch(news); !goes_on.ok()) return goes_on;
  }
  return absl::OkStatus();
}

// The replies to earlier reports would name the same peer again, so they are dropped.
void SharedDownload::OnPeerFailed(const absl::Status& why) {
  means_.on_notice(absl::StrCat("the peer at ", Printable(advice_->endpoint(), kNameBytesMax), " ",
                                why.message(), "; the file comes from another source"));
  advice_.reset();
  reports_.emplace(means_.link, means_.batch, means_.watch);
  request_.set_state(absl::IsNotFound(why) ? pb::SourceRequest::SOURCE_LACKS
                                           : pb::SourceRequest::SOURCE_FAILED);
  Report();
  request_.set_state(pb::SourceRequest::READING);
}

bool SharedDownload::KeepsSource() {
  while (reports_->HasReply()) advice_ = reports_->Receive()->source();
  const Duration every = Micros(static_cast<int64_t>(advice_->report_us()));
  const bool stays = advice_->source() == request_.source();
  if (stays && every > Duration{0} && Now() >= reported_ + every &&
      reports_->open() < kOpenReportsMax) {
    Report();
  }
  return stays;
}

void SharedDownload::Report() {
  request_.set_speed(speed_.BytesPerSecond());
  pb::StoreRequest report;
  *report.mutable_source() = request_;
  reports_->Send(std::move(report));
  reported_ = Now();
}

}  // namespace fanmill
