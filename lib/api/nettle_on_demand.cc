// The three functions of nettle that lib/transfer calls, loaded at the first call. nettle is under
// the LGPL, so the library neither contains it nor makes a program link it.
#include <dlfcn.h>
#include <nettle/sha2.h>
#include <nettle/version.h>

#include <string>

#include "fanmill/client.h"

namespace {

constexpr const char* kNettle = NETTLE_VERSION_MAJOR < 4 ? "libnettle.so.8" : "libnettle.so.9";

// The library's caller hashes or waits for a future, so the exception reaches that caller.
template <class Function>
Function* FindInNettle(const char* name) {
  void* const library = dlopen(kNettle, RTLD_LAZY);
  void* const function = library == nullptr ? nullptr : dlsym(library, name);
  if (function != nullptr) return reinterpret_cast<Function*>(function);
  throw fanmill::Error(fanmill::Error::Kind::kRefused,
                       std::string("cannot load ") + kNettle +
                           ", which files and values above 1 MiB need: " + dlerror() +
                           "; install it (on Debian: libnettle8)");
}

}  // namespace

#define FORWARD_TO_NETTLE(name, parameters, arguments)            \
  void name parameters {                                          \
    static const auto real = FindInNettle<decltype(name)>(#name); \
    real arguments;                                               \
  }

FORWARD_TO_NETTLE(nettle_sha256_init, (sha256_ctx * context), (context))
FORWARD_TO_NETTLE(nettle_sha256_update, (sha256_ctx * context, size_t size, const uint8_t* bytes),
                  (context, size, bytes))
#if NETTLE_VERSION_MAJOR < 4
FORWARD_TO_NETTLE(nettle_sha256_digest, (sha256_ctx * context, size_t size, uint8_t* digest),
                  (context, size, digest))
#else
FORWARD_TO_NETTLE(nettle_sha256_digest, (sha256_ctx * context, uint8_t* digest), (context, digest))
#endif
