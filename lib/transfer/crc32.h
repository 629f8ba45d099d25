// The CRC-32 of zlib, which is the only fast checksum that every Python has. R225
#ifndef FANMILL_LIB_TRANSFER_CRC32_H_
#define FANMILL_LIB_TRANSFER_CRC32_H_

#include <cstdint>
#include <string_view>

namespace fanmill {

uint32_t Crc32(std::string_view bytes);
// Returns false if a hash may be faster on this processor.
bool IsCrc32Fast();

}  // namespace fanmill

#endif  // FANMILL_LIB_TRANSFER_CRC32_H_
