// Digest: a SHA-256 that needs no memory of its own.
#ifndef FANMILL_PIPELINE_FILE_DIGEST_H_
#define FANMILL_PIPELINE_FILE_DIGEST_H_

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "lib/command/values.h"
#include "lib/transfer/pieces.h"

namespace fanmill::pipeline {

struct Digest {
  // Returns the digest of the parts, each with its length.
  static Digest Of(const std::vector<std::string_view>& parts) {
    size_t size = 0;
    for (const std::string_view part : parts) size += part.size() + 2;
    std::string packed;
    packed.reserve(size);
    for (const std::string_view part : parts) PackValue(part, packed);
    return From(Sha256(packed));
  }
  static Digest From(std::string_view stored) {
    Digest digest;
    stored.copy(digest.bytes.data(), digest.bytes.size());
    return digest;
  }

  std::string_view view() const { return {bytes.data(), bytes.size()}; }
  std::string text() const { return std::string(view()); }
  bool operator==(const Digest&) const = default;
  bool operator<(const Digest& other) const { return view() < other.view(); }

  std::array<char, 32> bytes = {};
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_FILE_DIGEST_H_
