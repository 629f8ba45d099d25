#include "lib/transfer/pieces.h"

#include <libdeflate.h>
#include <nettle/sha2.h>
#include <nettle/version.h>
#include <zstd.h>

#include <array>
#include <memory>
#include <utility>

#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr size_t kSampleSlices = 16;
constexpr size_t kSampleSliceBytes = 512;
constexpr std::string_view kSummedMark = "fanmill-sum:";

std::string LittleEndian(uint64_t number, size_t size) {
  std::string bytes;
  for (; bytes.size() < size; number >>= 8) bytes += static_cast<char>(number);
  return bytes;
}

bool MatchesName(std::string_view bytes, std::string_view name) {  // R176, R225
  return name.starts_with(kSummedMark) ? name.ends_with(LittleEndian(Crc32(bytes), 4))
                                       : name == Sha256(bytes);
}

// The result is valid until the thread's next call. After an error, it is the argument.
std::string_view Compress(std::string_view bytes) {
  thread_local const std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(ZSTD_createCCtx(),
                                                                                  ZSTD_freeCCtx);
  // The buffer is not filled, so a small upload touches only a few of its pages.
  using Buffer = std::array<char, ZSTD_COMPRESSBOUND(kPieceBytesMax)>;
  thread_local const auto packed = std::make_unique_for_overwrite<Buffer>();
  const size_t size = ZSTD_compressCCtx(context.get(), packed->data(), packed->size(), bytes.data(),
                                        bytes.size(), 1);
  return ZSTD_isError(size) == 0 ? std::string_view(packed->data(), size) : bytes;
}

// Returns true if a sample from all parts of a large piece cannot be compressed.
bool SeemsRandom(std::string_view bytes) {
  if (bytes.size() < 4 * kSampleSlices * kSampleSliceBytes) return false;
  std::string sample;
  for (size_t slice = 0; slice < kSampleSlices; ++slice)
    sample += bytes.substr(slice * (bytes.size() / kSampleSlices), kSampleSliceBytes);
  return Compress(sample).size() > sample.size() - sample.size() / 64;
}

}  // namespace

uint32_t Crc32(std::string_view bytes) { return libdeflate_crc32(0, bytes.data(), bytes.size()); }

std::string Sha256(std::string_view bytes) {
  sha256_ctx context;
  sha256_init(&context);
  sha256_update(&context, bytes.size(), reinterpret_cast<const uint8_t*>(bytes.data()));
  std::string name(SHA256_DIGEST_SIZE, '\0');
  auto* const digest = reinterpret_cast<uint8_t*>(name.data());
#if NETTLE_VERSION_MAJOR < 4
  sha256_digest(&context, name.size(), digest);
#else
  sha256_digest(&context, digest);
#endif
  return name;
}

std::string QuickName(std::string_view bytes) {
  return std::string(kSummedMark) + LittleEndian(RandomId(), 8) + LittleEndian(RandomId(), 8) +
         LittleEndian(Crc32(bytes), 4);
}

pb::Piece PackPiece(std::string_view name, std::string bytes) {
  const std::string_view packed = SeemsRandom(bytes) ? std::string_view(bytes) : Compress(bytes);
  pb::Piece piece;
  piece.set_name(std::string(name));
  piece.set_is_compressed(packed.size() < bytes.size() - bytes.size() / 8);
  piece.set_bytes(piece.is_compressed() ? std::string(packed) : std::move(bytes));
  return piece;
}

std::optional<std::string> UnpackPiece(pb::Piece piece, std::string_view name, size_t size) {
  piece.set_name(std::string(name));
  std::optional<std::string> bytes = UnpackPiece(std::move(piece), size);
  if (bytes.has_value() && bytes->size() != size) bytes.reset();
  return bytes;
}

std::optional<std::string> UnpackPiece(pb::Piece piece, size_t size_max) {
  std::string bytes = std::move(*piece.mutable_bytes());
  if (piece.is_compressed()) {
    thread_local const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(
        ZSTD_createDCtx(), ZSTD_freeDCtx);
    const std::string packed = std::exchange(bytes, std::string(size_max, '\0'));
    const size_t size =
        ZSTD_decompressDCtx(context.get(), bytes.data(), size_max, packed.data(), packed.size());
    if (ZSTD_isError(size) != 0) return std::nullopt;
    bytes.resize(size);
  }
  if (bytes.size() > size_max || !MatchesName(bytes, piece.name())) return std::nullopt;
  return bytes;
}

}  // namespace fanmill
