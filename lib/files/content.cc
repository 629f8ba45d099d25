#include "lib/files/content.h"

#include "lib/files/paths.h"

namespace fanmill {

pb::Content IndexOf(const pb::Content& content) {
  pb::Content index = content;
  index.set_size(PieceCount(content.size()) * kPieceNameBytes);
  return index;
}

bool IsValid(const pb::Content& content, uint64_t bytes_max) {
  if (content.size() > bytes_max) return false;
  return IsInline(content) ? content.name().size() == content.size() : IsValid(IndexOf(content));
}

std::optional<pb::FileList> ParseFileList(std::string_view bytes) {
  pb::FileList list;
  if (bytes.size() > kFileListBytesMax ||
      !list.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
      static_cast<size_t>(list.files_size()) > kFilesPerListMax) {
    return std::nullopt;
  }
  std::string_view before;
  for (const pb::FileEntry& file : list.files()) {
    if (file.path() <= before || !IsCleanPath(file.path()) || !IsValid(file.content())) {
      return std::nullopt;
    }
    before = file.path();
  }
  return list;
}

std::optional<pb::Attachment> ParseAttachment(std::string_view bytes) {
  pb::Attachment attachment;
  const bool is_valid = bytes.size() <= kAttachmentBytesMax &&
                        attachment.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
                        IsValid(attachment.files(), kFileListBytesMax) &&
                        IsValid(attachment.block(), 2 * kBlockBytesMax) &&  // with its header
                        IsValid(attachment.value(), kBlockBytesMax);
  return is_valid ? std::optional(attachment) : std::nullopt;
}

uint64_t BytesOf(const pb::FileList& list) {
  uint64_t bytes = 0;
  for (const pb::FileEntry& file : list.files()) bytes += file.content().size();
  return bytes;
}

}  // namespace fanmill
