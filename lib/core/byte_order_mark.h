// The byte order mark that some programs, such as editors on Windows, write before a text.
#ifndef FANMILL_LIB_CORE_BYTE_ORDER_MARK_H_
#define FANMILL_LIB_CORE_BYTE_ORDER_MARK_H_

#include <string_view>

namespace fanmill {

inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";  // in UTF-8

inline std::string_view WithoutByteOrderMark(std::string_view text) {
  return text.substr(text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0);
}

}  // namespace fanmill

#endif  // FANMILL_LIB_CORE_BYTE_ORDER_MARK_H_
