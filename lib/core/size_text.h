// A number of bytes as people read it.
#ifndef FANMILL_LIB_CORE_SIZE_TEXT_H_
#define FANMILL_LIB_CORE_SIZE_TEXT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace fanmill {

// Rounded down: "17 bytes", "512 KiB", "1.5 GiB"; tenths from GiB on.
std::string SizeText(uint64_t bytes);
// Returns the rate as links are sold: "640 kbit/s", "9.4 Mbit/s".
std::string BitRateText(uint64_t bytes_per_s);
// Parses a size with a unit, in steps of 1024: "512M", "1.5G", "8GB", "2TiB". Returns nullopt for
// a bare number, for less than 1 KiB, and above kMemoryBytesMax.
std::optional<uint64_t> ParseSize(std::string_view text);
// Returns the size as an option takes it, with the largest unit that is exact: "8G", "1536M".
std::string FormatSize(uint64_t bytes);

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_SIZE_TEXT_H_
