// The name of a piece, and its form on the wire. R176
#ifndef FANMILL_LIB_TRANSFER_PIECES_H_
#define FANMILL_LIB_TRANSFER_PIECES_H_

#include <optional>
#include <string>
#include <string_view>

#include "lib/files/content.h"

namespace fanmill {

std::string Sha256(std::string_view bytes);
// Returns a unique name that has only a checksum of the bytes, if that is faster than a hash. R225
std::string QuickName(std::string_view bytes);

// Compresses the bytes if that saves an eighth, unless a sample of them seems random.
pb::Piece PackPiece(std::string_view name, std::string bytes);
// Returns the plain bytes, or nullopt unless they have this name and size.
std::optional<std::string> UnpackPiece(pb::Piece piece, std::string_view name, size_t size);
// Returns the plain bytes, or nullopt unless they have the piece's own name.
std::optional<std::string> UnpackPiece(pb::Piece piece, size_t size_max = kPieceBytesMax);

// The CRC-32 of zlib, which is the only fast checksum that every Python has. R225
uint32_t Crc32(std::string_view bytes);

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_PIECES_H_
