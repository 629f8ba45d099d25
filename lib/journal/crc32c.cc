#include "lib/journal/crc32c.h"

#include <array>
#include <cstring>
#ifdef __x86_64__
#include <nmmintrin.h>
#endif

namespace fanmill {
namespace {

constexpr uint32_t kReversedPolynomial = 0x82f63b78;

constexpr std::array<uint32_t, 256> MakeTable() {
  std::array<uint32_t, 256> table{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t sum = byte;
    for (int bit = 0; bit < 8; ++bit) {
      sum = (sum >> 1) ^ ((sum & 1) != 0 ? kReversedPolynomial : 0);
    }
    table[byte] = sum;
  }
  return table;
}

uint32_t ByTable(std::string_view bytes, uint32_t sum) {
  static constexpr std::array<uint32_t, 256> kTable = MakeTable();
  for (const char byte : bytes) sum = kTable[(sum ^ static_cast<uint8_t>(byte)) & 255] ^ (sum >> 8);
  return sum;
}

#ifdef __x86_64__
constexpr size_t kLaneBytes = 8 << 10;

// Multiplies two polynomials, whose highest bit is the constant term, modulo that of the checksum.
constexpr uint32_t Multiply(uint32_t one, uint32_t other) {
  uint32_t product = 0;
  for (int bit = 31; bit >= 0; --bit) {
    product ^= ((one >> bit) & 1) * other;
    other = (other >> 1) ^ (other & 1) * kReversedPolynomial;
  }
  return product;
}

// Returns the sum after a further lane of zeros.
uint32_t SkipLane(uint32_t sum) {
  static constexpr uint32_t kFactor = [] {
    uint32_t power = 1U << 30;  // x
    for (size_t bits = 1; bits < 8 * kLaneBytes; bits *= 2) power = Multiply(power, power);
    return power;
  }();
  return Multiply(sum, kFactor);
}

uint64_t WordAt(const char* bytes) {
  uint64_t word;
  std::memcpy(&word, bytes, sizeof word);
  return word;
}

// Eight bytes at a time: 20 times as fast. The instruction takes three cycles, and one can start in
// each, so long inputs are summed in three lanes.
__attribute__((target("sse4.2"))) uint32_t ByInstruction(std::string_view bytes, uint64_t sum) {
  for (; bytes.size() >= 3 * kLaneBytes; bytes.remove_prefix(3 * kLaneBytes)) {
    uint64_t second = 0;
    uint64_t third = 0;
    for (const char* at = bytes.data(); at < bytes.data() + kLaneBytes; at += 8) {
      sum = _mm_crc32_u64(sum, WordAt(at));
      second = _mm_crc32_u64(second, WordAt(at + kLaneBytes));
      third = _mm_crc32_u64(third, WordAt(at + 2 * kLaneBytes));
    }
    sum = SkipLane(SkipLane(sum) ^ second) ^ third;
  }
  for (; bytes.size() >= 8; bytes.remove_prefix(8)) sum = _mm_crc32_u64(sum, WordAt(bytes.data()));
  auto rest = static_cast<uint32_t>(sum);
  for (const char byte : bytes) rest = _mm_crc32_u8(rest, static_cast<uint8_t>(byte));
  return rest;
}
#endif

}  // namespace

uint32_t Crc32c(std::string_view bytes, uint32_t before) {
#ifdef __x86_64__
  if (__builtin_cpu_supports("sse4.2")) return ~ByInstruction(bytes, ~before);
#endif
  return ~ByTable(bytes, ~before);
}

}  // namespace fanmill
