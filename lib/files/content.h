// References to bytes, and the lists and attachments that contain them. It checks those that come
// from another process, and does not hash. R176, R177
#ifndef FANMILL_LIB_FILES_CONTENT_H_
#define FANMILL_LIB_FILES_CONTENT_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "lib/core/limits.h"
#include "proto/fanmill.pb.h"

namespace fanmill {

namespace pb = ::fanmill::v1;

// Returns true if the reference contains the bytes themselves.
inline bool IsInline(const pb::Content& content) {
  return content.size() <= kInlineContentBytesMax;
}

inline bool AreEqual(const pb::Content& one, const pb::Content& other) {
  return one.size() == other.size() && one.name() == other.name();
}

// REQUIRES: content of this size is not inline.
inline uint64_t PieceCount(uint64_t size) { return (size + kPieceBytesMax - 1) / kPieceBytesMax; }

inline size_t PieceSize(uint64_t size, uint64_t piece) {
  return std::min<uint64_t>(kPieceBytesMax, size - piece * kPieceBytesMax);
}

// Returns one of the names that stand side by side.
inline std::string_view PieceName(std::string_view names, uint64_t piece) {
  return names.substr(piece * kPieceNameBytes, kPieceNameBytes);
}

// Returns the content that lists the names of the pieces. For a single piece, that is inline.
// REQUIRES: `content` is not inline.
pb::Content IndexOf(const pb::Content& content);

bool IsValid(const pb::Content& content, uint64_t bytes_max = kFileBytesMax);

// These two return nullopt if the bytes break a rule or a limit.
std::optional<pb::FileList> ParseFileList(std::string_view bytes);
std::optional<pb::Attachment> ParseAttachment(std::string_view bytes);

// An entry of a remote folder has this content. An older reader rejects it, and the store has no
// piece for it. R222
inline constexpr char kObjectMark[] = "object";
inline pb::Object& MakeObject(pb::FileEntry& file) {
  file.clear_content();
  file.mutable_content()->set_name(kObjectMark);
  return *file.mutable_object();
}

inline bool ReturnsFiles(const pb::Spec& spec) {
  const pb::Files& files = spec.files();
  return !files.returned().empty() || !files.returned_failed().empty() ||
         (files.has_checkpoints() && !files.checkpoints().stays_behind());
}

// Returns the bytes of all files, without those in remote folders.
uint64_t BytesOf(const pb::FileList& list);

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_CONTENT_H_
