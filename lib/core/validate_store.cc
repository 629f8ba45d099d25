#include <algorithm>
#include <string>

#include "lib/core/limits.h"
#include "lib/core/validate.h"

namespace fanmill {
namespace {

bool ArePieceNames(const std::string& names) {
  return names.size() % kPieceNameBytes == 0 &&
         names.size() <= kPiecesPerRequestMax * kPieceNameBytes;
}

template <class Pieces>
const char* WhyPiecesInvalid(const Pieces& pieces) {
  if (static_cast<size_t>(pieces.size()) > kPiecesPerRequestMax) return "too many pieces";
  const bool fine = std::ranges::all_of(pieces, [](const v1::Piece& piece) {
    return piece.name().size() == kPieceNameBytes && piece.bytes().size() <= kPieceBytesMax;
  });
  return fine ? nullptr : "piece too large, or without a name";
}

const char* WhyDroppedInvalid(const v1::StoreRequest& request) {  // R205
  if (request.dropped().empty()) return nullptr;
  if (static_cast<size_t>(request.dropped_size()) > kPiecesPerRequestMax) return "too many holds";
  const bool has_more = !request.holds().empty() || !request.put().empty() ||
                        !request.get().empty() || request.is_delivered();
  if (has_more) return "dropped holds need a request of their own";
  for (const v1::Hold& hold : request.dropped()) {
    const bool is_input = hold.kind() == v1::Hold::COMMON || hold.kind() == v1::Hold::OF_TASK;
    if (!is_input || !hold.names().empty()) return "invalid dropped hold";
    if (hold.task() >= kTasksPerBatchMax) return "task number out of range";
  }
  return nullptr;
}

const char* WhySnapshotInvalid(const v1::Snapshot& snapshot) {  // R292
  if (!v1::Snapshot_Kind_IsValid(snapshot.kind())) return "unknown kind of snapshot";
  if (snapshot.lineage().size() !=
      (snapshot.kind() == v1::Snapshot::CHECKPOINT ? kPieceNameBytes : 0))
    return "invalid lineage";
  if (snapshot.host().size() > kNameBytesMax || snapshot.trouble().size() > kErrorLineBytesMax)
    return "text too long";
  const auto is_valid = [](const v1::Content& content) {
    return content.size() <= kOutputStreamBytesMax &&
           content.name().size() <= kInlineContentBytesMax;
  };
  for (const v1::SavedOutput* stream : {&snapshot.out(), &snapshot.err()}) {
    if (stream->parts_size() > kSavedPartsMax || !std::ranges::all_of(stream->parts(), is_valid))
      return "invalid saved output";
  }
  return is_valid(snapshot.files()) ? nullptr : "invalid content";
}

// The sink handles the holds of a request in order, and replies about a single snapshot.
const char* WhySnapshotHoldInvalid(const v1::StoreRequest& request) {
  const bool has_snapshot = std::ranges::any_of(request.holds(), &v1::Hold::has_snapshot);
  if (!has_snapshot) return nullptr;
  if (request.batch() >= kPieceRows) return "batch number out of range";
  const v1::Hold& hold = request.holds(0);
  if (request.holds_size() > 1 || !request.put().empty())
    return "a snapshot needs a request of its own";
  if (hold.kind() != v1::Hold::RETURNED || hold.is_delivered() ||
      hold.completes() != hold.names().empty())
    return "invalid hold of a snapshot";
  return WhySnapshotInvalid(hold.snapshot());
}

const char* WhySourceInvalid(const v1::SourceRequest& request) {  // R210
  if (request.port().endpoint().size() > kNameBytesMax) return "endpoint too long";
  if (!request.name().empty() && request.name().size() != kPieceNameBytes)
    return "invalid name of files";
  if (request.have() > request.pieces() || request.pieces() > kFileBytesMax / kPieceBytesMax)
    return "piece number out of range";
  return v1::SourceRequest_State_IsValid(request.state()) ? nullptr : "unknown state of a download";
}

const char* WhyPieceInvalid(const v1::CachedPiece& wanted) {  // R211
  const uint64_t size = wanted.file().size();
  if (size > kFileBytesMax || wanted.file().name().size() > kInlineContentBytesMax)
    return "invalid content";
  const bool exists = wanted.piece() <= (std::max<uint64_t>(size, 1) - 1) / kPieceBytesMax;
  return exists ? nullptr : "piece number out of range";
}

}  // namespace

const char* WhyInvalid(const v1::StoreRequest& request) {
  if (request.batch() == 0) return "missing batch id";
  if (const char* why = WhySourceInvalid(request.source())) return why;
  if (const char* why = WhyPieceInvalid(request.from_cache())) return why;
  size_t names = 0;
  for (const v1::Hold& hold : request.holds()) {
    if (!v1::Hold_Kind_IsValid(hold.kind())) return "unknown kind of hold";
    if (hold.task() >= kTasksPerBatchMax) return "task number out of range";
    if (!ArePieceNames(hold.names())) return "invalid piece names";
    names += std::max<size_t>(hold.names().size() / kPieceNameBytes, 1);
  }
  if (names > kPiecesPerRequestMax) return "too many pieces";
  if (const char* why = WhyDroppedInvalid(request)) return why;
  if (const char* why = WhySnapshotHoldInvalid(request)) return why;
  if (request.has_snapshots() && !(request.holds().empty() && request.put().empty()))
    return "a question about snapshots needs a request of its own";
  if (!v1::Hold_Kind_IsValid(request.unsent().kind())) return "unknown kind of hold";
  if (request.unsent().task() >= kTasksPerBatchMax) return "task number out of range";
  if (request.unsent().bytes() > UINT64_MAX / 4) return "upload too large";
  if (!ArePieceNames(request.get())) return "invalid piece names";
  const auto is_empty = [](const v1::Piece& piece) { return piece.bytes().empty(); };
  if (std::ranges::any_of(request.put(), is_empty)) return "empty piece";
  return WhyPiecesInvalid(request.put());
}

const char* WhyInvalid(const v1::StoreReply& reply) {
  if (reply.source().endpoint().size() > kNameBytesMax) return "endpoint too long";
  if (reply.source().report_us() > kDurationMax || reply.waited_us() > kDurationMax)
    return "duration above 10 years";
  for (const v1::Snapshot& snapshot : reply.snapshots()) {
    if (const char* why = WhySnapshotInvalid(snapshot)) return why;
  }
  return ArePieceNames(reply.missing()) ? WhyPiecesInvalid(reply.pieces()) : "invalid piece names";
}

}  // namespace fanmill
