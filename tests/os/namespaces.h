// Some systems allow namespaces only to root, and most containers allow none.
#ifndef FANMILL_TESTS_OS_NAMESPACES_H_
#define FANMILL_TESTS_OS_NAMESPACES_H_

#include <unistd.h>

#include <cstdlib>

namespace fanmill {

inline constexpr char kNoNamespaces[] = "this user may not make namespaces";

inline bool MayMakeNamespaces() {
  return std::system(geteuid() == 0 ? "unshare -mnu true 2>/dev/null"
                                    : "unshare -rmnu true 2>/dev/null") == 0;
}

}  // namespace fanmill

#endif  // FANMILL_TESTS_OS_NAMESPACES_H_
