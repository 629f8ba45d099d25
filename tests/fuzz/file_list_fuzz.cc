// Lists of files, attachments and patterns: no path that is accepted leaves its folder.
#include <filesystem>

#include "lib/core/check.h"
#include "lib/files/content.h"
#include "lib/files/paths.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

bool StaysInside(const std::string& path) {
  return (std::filesystem::path("/target") / path / "x")
      .lexically_normal()
      .string()
      .starts_with("/target/");
}

}  // namespace

std::vector<std::string> Samples() {
  pb::FileList list;
  for (const char* path : {"a.txt", "out/..b", "out/c/d"}) list.add_files()->set_path(path);
  pb::Content& content = *list.mutable_files(1)->mutable_content();
  content.set_size(kPieceBytesMax + 1);
  content.set_name(std::string(2 * kPieceNameBytes, 'n'));
  pb::Attachment attachment;
  *attachment.mutable_files() = content;
  return {list.SerializeAsString(), attachment.SerializeAsString(), "out/**/[a-c]*.t?t",
          ".\\.a/\\*/"};
}

bool Holds(std::string_view input) {
  const std::optional<pb::FileList> list = ParseFileList(input);
  for (const pb::FileEntry& file :
       list.has_value() ? list->files() : pb::FileList::default_instance().files()) {
    FANMILL_CHECK(StaysInside(file.path()), "a listed file lies in its folder");
  }
  const absl::StatusOr<PathPattern> pattern = PathPattern::Parse(input);
  if (pattern.ok()) {
    FANMILL_CHECK(StaysInside(pattern->Literal()) && StaysInside(pattern->Folder()),
                  "a pattern stays in its folder");
    pattern->Matches("out/c/d.txt");
  }
  return ParseAttachment(input).has_value() || list.has_value() || pattern.ok();
}

}  // namespace fanmill::fuzz
