// Shortens the long loops of tests under a sanitizer.
#ifndef FANMILL_TESTS_CORE_ROUNDS_H_
#define FANMILL_TESTS_CORE_ROUNDS_H_

// GCC names the sanitizer with a macro, and clang with a feature.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define FANMILL_IS_SANITIZED
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define FANMILL_IS_SANITIZED
#endif
#endif

namespace fanmill {

// Returns `full`, or a twentieth of it under a sanitizer.
template <class Count>
constexpr Count Rounds(Count full) {
#ifdef FANMILL_IS_SANITIZED
  return (full + 19) / 20;
#else
  return full;
#endif
}

}  // namespace fanmill

#endif  // FANMILL_TESTS_CORE_ROUNDS_H_
