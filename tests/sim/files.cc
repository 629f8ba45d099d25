#include "tests/sim/files.h"

#include <variant>

#include "lib/core/task_set.h"
#include "lib/files/content.h"

namespace fanmill::sim {
namespace {

constexpr Duration kAskStoreEvery = Millis(400);
constexpr Duration kStoreSilence = Seconds(3);
constexpr int kPiecesPerHold = 2;
constexpr uint64_t kPieceNames = 20;
constexpr uint64_t kDownloadersMax = 4;
constexpr uint64_t kDownloadedPieces = 3;

// The sink does not hash, so any name serves.
std::string BytesOfPiece(std::string_view name) {
  std::string bytes(900, name.front());
  return bytes;
}

}  // namespace

void FileChecker::OnUploadBegins(const Upload& upload, uint32_t batch, bool is_success) {
  uploads_[upload].reset();
  if (is_success) {
    ended_.emplace(batch, std::get<2>(upload));
  } else {
    of_failures_.insert(upload);
  }
}

void FileChecker::OnUploaded(const Upload& upload, const Uploaded& uploaded) {
  uploads_[upload] = uploaded;
}

void FileChecker::OnWorkerSends(uint64_t incarnation, const Message& message) {  // R183
  const auto* wire = std::get_if<Wire>(&message);
  if (uploads_.empty() || wire == nullptr || !wire->envelope->has_results()) return;
  const pb::ResultChunk& chunk = wire->envelope->results();
  const auto first = uploads_.lower_bound({incarnation, chunk.chunk(), 0});
  if (first == uploads_.upper_bound({incarnation, chunk.chunk(), UINT64_MAX})) return;
  ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t task) {
    const auto upload = uploads_.find({incarnation, chunk.chunk(), task});
    if (upload == uploads_.end()) return;
    const std::optional<Uploaded>& uploaded = upload->second;
    if (!uploaded.has_value()) return checker_.Fail("a result was sent before its files");
    const int at = static_cast<int>(index);
    const bool is_ok = chunk.status().empty() || chunk.status(at) == pb::OK;
    const std::string attachment = chunk.attachment().empty() ? "" : chunk.attachment(at);
    const bool has_files = uploaded->error.empty();
    if (is_ok != (has_files && !of_failures_.contains(upload->first)) ||
        attachment != uploaded->attachment) {
      checker_.Fail("a result does not match the end of its upload");
    }
    coverage_.Count(has_files ? "seen.result_with_files" : "fault.upload_failed");
  });
}

void FileChecker::OnSinkWrites(uint32_t batch, const pb::LedgerRecord& record) {
  if (record.has_final_failed()) ended_.emplace(batch, record.final_failed().task());
  if (record.has_closed()) closed_.insert(batch);
  if (record.has_forgotten()) forgotten_.insert(record.forgotten().batch());
}

bool FileChecker::IsNeeded(uint32_t batch, const pb::Hold& hold) const {  // R180
  // The client reports such a hold as delivered, which counts once its task has ended. R187
  if (hold.is_task_known()) return !ended_.contains({batch, hold.task()}) && !HasClosed(batch);
  if (hold.kind() == pb::Hold::RETURNED) return !forgotten_.contains(batch);
  if (hold.kind() == pb::Hold::OF_TASK && ended_.contains({batch, hold.task()})) return false;
  return !closed_.contains(batch);
}

FileClient::FileClient(const BatchPlan& plan, Checker& checker, const FileChecker& files,
                       uint64_t epoch, std::string facts)
    : plan_(plan),
      checker_(checker),
      files_(files),
      facts_(std::move(facts)),
      self_{pb::CLIENT, epoch, 0},
      random_(plan.seed ^ 11) {
  Random random(plan.seed ^ 7);
  for (const pb::Hold::Kind kind : {pb::Hold::COMMON, pb::Hold::OF_TASK, pb::Hold::RETURNED,
                                    pb::Hold::OF_TASK, pb::Hold::OF_TASK, pb::Hold::OF_TASK}) {
    pb::Hold& hold = holds_.emplace_back();
    hold.set_kind(kind);
    hold.set_is_task_known(kind == pb::Hold::RETURNED && plan.seed % 2 == 0);
    hold.set_task(random.Uniform(plan.tasks + 1));
    for (int i = 0; i < kPiecesPerHold; ++i) {
      const auto letter = static_cast<char>('a' + random.Uniform(kPieceNames));
      hold.mutable_names()->append(kPieceNameBytes, letter);
    }
  }
}

void FileClient::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  batch_ = checker_.BatchOf(plan_.index).value_or(0);
  next_ = now + (files_.HasClosed(batch_) ? 5 : 1) * kAskStoreEvery;
  if (batch_ == 0) return;
  if (now >= reconnect_at_) {
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kFacts, facts_});
    reconnect_at_ = now + kStoreSilence;
  }
  Ask(outbox);
  AskForSource(outbox);
  pb::StoreRequest request;
  for (got_holds_ = 0; got_holds_ < durable_; ++got_holds_) {
    request.mutable_get()->append(holds_[got_holds_].names());
  }
  if (durable_ == 0) return;
  Send(std::move(request), outbox);
  get_request_ = request_;
}

void FileClient::Ask(Outbox& outbox) {
  pb::StoreRequest request;
  if (files_.HasClosed(batch_)) {
    request.set_is_delivered(true);
    Send(request, outbox);
    request.Clear();
  }
  for (size_t i = 0; i < durable_; ++i) {
    if (!holds_[i].is_task_known()) continue;
    pb::Hold& delivered = *request.add_holds() = holds_[i];
    delivered.clear_names();
    delivered.set_is_delivered(true);
    request.set_release(plan_.seed % 4 == 0);
    Send(std::exchange(request, {}), outbox);
  }
  if (plan_.seed % 3 == 0 && durable_ > 2) {  // The other holds must keep their pieces. R205
    pb::Hold& dropped = *request.add_dropped() = holds_.front();
    dropped.clear_names();
    has_dropped_first_ = true;
    Send(std::exchange(request, {}), outbox);
  }
  if (durable_ == holds_.size()) return;
  *request.add_holds() = holds_[durable_];
  Send(std::move(request), outbox);
  hold_request_ = request_;
}

void FileClient::Handle(Instant now, PeerId, const Message& message, Outbox& outbox) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr || !wire->envelope->has_store_reply()) return;
  reconnect_at_ = now + kStoreSilence;
  const pb::StoreReply& reply = wire->envelope->store_reply();
  if (!reply.no_room().empty()) {
    ++counters_["store_full"];
    hold_request_ = 0;  // The next tick asks again.
  }
  if (reply.request() == source_request_) OnSource(reply);
  if (reply.request() == get_request_) OnPieces(reply);
  if (reply.request() == hold_request_) OnHeld(reply, outbox);
}

void FileClient::OnHeld(const pb::StoreReply& reply, Outbox& outbox) {
  hold_request_ = 0;
  if (reply.has_ended()) return holds_.resize(durable_);
  pb::StoreRequest request;
  for (size_t i = 0; i < reply.missing().size() / kPieceNameBytes; ++i) {
    pb::Piece& piece = *request.add_put();
    piece.set_name(std::string(PieceName(reply.missing(), i)));
    piece.set_bytes(BytesOfPiece(piece.name()));
  }
  if (request.put().empty()) {
    ++durable_;
  } else {
    if (plan_.seed % 2 == 0) {  // R188
      pb::Unsent& unsent = *request.mutable_unsent();
      unsent.set_kind(holds_[durable_].kind());
      unsent.set_task(holds_[durable_].task());
      unsent.set_bytes(request.ByteSizeLong());
      unsent.set_is_exact(true);
    }
    Send(std::move(request), outbox);
  }
  Ask(outbox);
}

void FileClient::OnPieces(const pb::StoreReply& reply) {
  if (static_cast<size_t>(reply.pieces_size()) != got_holds_ * kPiecesPerHold) {
    return checker_.Fail("the store has left pieces out of a small reply");
  }
  for (int i = 0; i < reply.pieces_size(); ++i) {
    const pb::Hold& hold = holds_[i / kPiecesPerHold];
    const std::string& bytes = reply.pieces(i).bytes();
    if (bytes == BytesOfPiece(PieceName(hold.names(), i % kPiecesPerHold))) {
      ++counters_["piece_read"];
    } else if (!bytes.empty()) {
      checker_.Fail("the store has returned other bytes for a piece");
    } else if (has_dropped_first_ && i < kPiecesPerHold) {
      ++counters_["piece_dropped"];
    } else if (files_.IsNeeded(batch_, hold) && !plan_.may_be_lost) {
      checker_.Fail("the store has lost a durable piece of a hold of the kind " +
                    pb::Hold::Kind_Name(hold.kind()));
    } else {
      ++counters_["piece_deleted"];
    }
  }
}

void FileClient::AskForSource(Outbox& outbox) {  // R210
  asking_ = 1 + random_.Uniform(kDownloadersMax);
  pb::SourceRequest& download = downloads_[asking_];
  download.mutable_port()->set_endpoint(std::to_string(asking_));
  download.mutable_name()->assign(kPieceNameBytes, 'f');
  download.set_pieces(kDownloadedPieces);
  download.set_have((download.have() + 1) % (kDownloadedPieces + 1));
  download.set_speed(random_.Uniform(2) << random_.Uniform(8));
  const auto state = static_cast<int>(random_.Uniform(16));
  download.set_state(static_cast<pb::SourceRequest::State>(
      pb::SourceRequest::State_IsValid(state) ? state : pb::SourceRequest::READING));
  pb::StoreRequest request;
  *request.mutable_source() = download;
  Send(std::move(request), outbox, asking_);
  source_request_ = request_;
}

void FileClient::OnSource(const pb::StoreReply& reply) {
  const uint64_t source = reply.source().source();
  downloads_[asking_].set_source(source);
  if (source == 0) return;
  if (source == asking_ || reply.source().endpoint() != std::to_string(source))
    checker_.Fail("the sink has named a wrong source");
  ++counters_["peer_named"];
}

void FileClient::Send(pb::StoreRequest request, Outbox& outbox, uint64_t worker) {
  request.set_batch(batch_);
  request.set_request(++request_);
  pb::Envelope envelope = NewEnvelope(self_);
  if (worker != 0) envelope.set_epoch(worker);
  *envelope.mutable_store_request() = std::move(request);
  outbox.Send(PeerId{Channel::kFacts}, std::move(envelope));
}

}  // namespace fanmill::sim
