#include "lib/files/content.h"

#include "lib/files/paths.h"

namespace fanmill {
namespace {

bool IsValidObject(const pb::FileEntry& file) {
  const pb::Object& object = file.object();
  const pb::Content& content = object.content();
  return file.content().size() == 0 && file.content().name() == kObjectMark && !file.is_link() &&
         !file.is_folder() && content.size() <= kFileBytesMax &&
         (content.name().empty() || IsValid(content)) && object.time_s() >= 0 &&
         object.time_s() <= UINT32_MAX &&
         object.staged().find_first_not_of("0123456789abcdef") == std::string::npos;
}

}  // namespace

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
      !list.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return std::nullopt;
  }
  for (const auto* entries : {&list.files(), &list.folders()}) {
    if (static_cast<size_t>(entries->size()) > kFilesPerListMax) return std::nullopt;
    std::string_view before;
    for (const pb::FileEntry& file : *entries) {
      const pb::Content& content = file.content();
      const bool is_valid =
          file.has_object() ? IsValidObject(file)
          : file.is_link()
              ? content.size() == 0 && PathBehindLink(file.path(), content.name())  // R185
              : IsValid(content);
      if (file.path() <= before || !IsCleanPath(file.path()) || !is_valid || file.mode() > 0777)
        return std::nullopt;
      before = file.path();
    }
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
