// The payload of a task of --pipe or --pipe-part, which names the task's bytes in the input. R175
#ifndef FANMILL_LIB_FILES_BLOCK_H_
#define FANMILL_LIB_FILES_BLOCK_H_

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace fanmill {

// The bytes of a block in its input, without the repeated header.
struct BlockRange {
  uint64_t offset = 0;
  uint64_t size = 0;
};

// Returns "OFFSET+SIZE".
inline std::string BlockText(const BlockRange& range) {
  return std::to_string(range.offset) + "+" + std::to_string(range.size);
}

// Reads the start of a payload, and ignores any text behind the size.
inline std::optional<BlockRange> ParseBlock(std::string_view payload) {
  BlockRange range;
  const char* const end = payload.data() + payload.size();
  const auto [plus, error] = std::from_chars(payload.data(), end, range.offset);
  if (error != std::errc() || plus == end || *plus != '+') return std::nullopt;
  if (std::from_chars(plus + 1, end, range.size).ec != std::errc()) return std::nullopt;
  if (range.offset > INT64_MAX || range.size > INT64_MAX - range.offset) return std::nullopt;
  return range;
}

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_BLOCK_H_
