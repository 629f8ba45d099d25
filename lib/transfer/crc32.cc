#include "lib/transfer/crc32.h"

#include <array>
#include <cstring>
#ifdef __x86_64__
#include <wmmintrin.h>
#endif

namespace fanmill {
namespace {

// Multiplies a polynomial, whose highest bit is the constant term, by a power of x.
constexpr uint32_t TimesPowerOfX(uint32_t value, size_t power) {
  for (; power > 0; --power) value = (value >> 1) ^ (value & 1) * 0xedb88320;
  return value;
}

uint32_t SumEachByte(std::string_view bytes, uint32_t sum) {
  static constexpr auto kTable = [] {
    std::array<uint32_t, 256> table{};
    for (uint32_t byte = 0; byte < table.size(); ++byte) table[byte] = TimesPowerOfX(byte, 8);
    return table;
  }();
  for (const char byte : bytes) sum = kTable[(sum ^ static_cast<uint8_t>(byte)) & 255] ^ (sum >> 8);
  return sum;
}

#ifdef __x86_64__
constexpr size_t kFoldedBytes = 64;

// Adds the remainder of each block to the next one, so that the last block has the sum of all.
// REQUIRES: there is a whole block.
__attribute__((target("pclmul"))) uint32_t SumByFolding(std::string_view bytes) {
  // The products land 33 bits too high, and the first half of a lane has to move 64 bits further.
  constexpr uint32_t kOfSecondHalf = TimesPowerOfX(1U << 31, 8 * kFoldedBytes - 33);
  const __m128i factors = _mm_set_epi64x(kOfSecondHalf, TimesPowerOfX(kOfSecondHalf, 64));
  __m128i lanes[kFoldedBytes / sizeof(__m128i)];
  std::memcpy(lanes, bytes.data(), kFoldedBytes);
  lanes[0] ^= _mm_cvtsi32_si128(-1);
  for (bytes.remove_prefix(kFoldedBytes); bytes.size() >= kFoldedBytes;) {
    for (__m128i& lane : lanes) {
      lane = _mm_clmulepi64_si128(lane, factors, 0x00) ^ _mm_clmulepi64_si128(lane, factors, 0x11) ^
             _mm_loadu_si128(reinterpret_cast<const __m128i*>(bytes.data()));
      bytes.remove_prefix(sizeof lane);
    }
  }
  return SumEachByte(bytes, SumEachByte({reinterpret_cast<const char*>(lanes), kFoldedBytes}, 0));
}
#endif

}  // namespace

uint32_t Crc32(std::string_view bytes) {
#ifdef __x86_64__
  if (IsCrc32Fast() && bytes.size() >= kFoldedBytes) return ~SumByFolding(bytes);
#endif
  return ~SumEachByte(bytes, UINT32_MAX);
}

bool IsCrc32Fast() {
#ifdef __x86_64__
  return __builtin_cpu_supports("pclmul");
#else
  return false;
#endif
}

}  // namespace fanmill
