// Finds the type under which a store serves a product to a browser.
#ifndef FANMILL_LIB_REMOTE_MEDIA_TYPE_H_
#define FANMILL_LIB_REMOTE_MEDIA_TYPE_H_

#include <string>
#include <string_view>

namespace fanmill {

// Returns the type for the path's ending, or "". The table is fixed, so that all hosts agree.
std::string MediaTypeOf(std::string_view path);

}  // namespace fanmill

#endif  // FANMILL_LIB_REMOTE_MEDIA_TYPE_H_
