#include "lib/software/relocation.h"

#include <algorithm>
#include <climits>
#include <cstring>

#include "absl/strings/ascii.h"

namespace fanmill {
namespace {

constexpr size_t kPaddingBytesMin = 16;  // A linker's alignment leaves fewer.

bool IsInName(char c) { return absl::ascii_isalnum(c) || c == '_' || c == '.' || c == '-'; }

// Returns false for a part of another path, such as /env in /usr/bin/env or in /env2. An option
// such as -I may precede the path, and so may other data if the path is too long for a coincidence.
bool IsWholePath(std::string_view bytes, size_t at, std::string_view path) {
  if (at + path.size() < bytes.size() && IsInName(bytes[at + path.size()])) return false;
  size_t word = at;
  while (word > 0 && at - word < NAME_MAX && IsInName(bytes[word - 1])) --word;
  const bool is_short = path.rfind('/') == 0;
  if (word == at)
    return at == 0 || (bytes[at - 1] != '}' && bytes[at - 1] != '~' && bytes[at - 1] != '<') ||
           !is_short;
  return bytes[word] == '-' || (!is_short && (word == 0 || bytes[word - 1] != '/'));
}

}  // namespace

Relocation::Relocation(std::vector<std::string> from, std::string to)
    : from_(std::move(from)), to_(std::move(to)) {
  std::erase_if(from_, [](const std::string& path) {
    return path.size() < 2 || path.find('\0') != path.npos;
  });
}

std::string Relocation::OfText(std::string_view text) const {
  std::string moved;
  size_t done = 0;
  for (const auto& [at, size] : Find(text)) {
    if (at < done) continue;
    moved.append(text.substr(done, at - done)).append(to_);
    done = at + size;
  }
  return moved.append(text.substr(done));
}

std::vector<Relocation::Patch> Relocation::OfBinary(std::string_view bytes) const {
  std::vector<Patch> patches;
  size_t end = 0;
  for (const auto& [at, size] : Find(bytes)) {
    if (at < end) continue;
    end = std::min(bytes.find('\0', at), bytes.size());
    const size_t room_end = std::min(bytes.find_first_not_of('\0', end), bytes.size());
    if (room_end - end < kPaddingBytesMin) continue;
    std::string moved = OfText(bytes.substr(at, end - at));
    moved.resize(std::max(moved.size(), end - at), '\0');
    if (at + moved.size() < room_end) patches.push_back({at, std::move(moved)});
  }
  return patches;
}

std::vector<std::pair<size_t, size_t>> Relocation::Find(std::string_view bytes) const {
  std::vector<std::pair<size_t, size_t>> found;
  for (const std::string& path : from_) {
    for (size_t at = 0; at < bytes.size(); ++at) {
      const void* next = memmem(bytes.data() + at, bytes.size() - at, path.data(), path.size());
      if (next == nullptr) break;
      at = static_cast<const char*>(next) - bytes.data();
      if (IsWholePath(bytes, at, path)) found.emplace_back(at, path.size());
    }
  }
  std::ranges::sort(found);
  return found;
}

}  // namespace fanmill
