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

}  // namespace

const char* WhyInvalid(const v1::StoreRequest& request) {
  if (request.batch() == 0) return "missing batch id";
  size_t names = 0;
  for (const v1::Hold& hold : request.holds()) {
    if (!v1::Hold_Kind_IsValid(hold.kind())) return "unknown kind of hold";
    if (hold.task() >= kTasksPerBatchMax) return "task number out of range";
    if (!ArePieceNames(hold.names())) return "invalid piece names";
    names += std::max<size_t>(hold.names().size() / kPieceNameBytes, 1);
  }
  if (names > kPiecesPerRequestMax) return "too many pieces";
  if (!v1::Hold_Kind_IsValid(request.unsent().kind())) return "unknown kind of hold";
  if (request.unsent().task() >= kTasksPerBatchMax) return "task number out of range";
  if (request.unsent().bytes() > UINT64_MAX / 4) return "upload too large";
  if (!ArePieceNames(request.get())) return "invalid piece names";
  const auto is_empty = [](const v1::Piece& piece) { return piece.bytes().empty(); };
  if (std::ranges::any_of(request.put(), is_empty)) return "empty piece";
  return WhyPiecesInvalid(request.put());
}

const char* WhyInvalid(const v1::StoreReply& reply) {
  return ArePieceNames(reply.missing()) ? WhyPiecesInvalid(reply.pieces()) : "invalid piece names";
}

}  // namespace fanmill
