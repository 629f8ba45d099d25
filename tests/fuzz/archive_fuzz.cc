// An archive of software is refused or unpacked, and nothing appears outside its tree.
#include <zstd.h>

#include "absl/strings/str_format.h"
#include "lib/software/archive.h"
#include "tests/fuzz/target.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fuzz {
namespace {

constexpr size_t kTarBlock = 512;
constexpr size_t kSizeWithHolesAt = 483;  // The offset of that field in a header of GNU tar.

// Without this, the checksums would reject almost every changed header.
std::string WithChecksums(std::string tar) {
  for (size_t at = 0; at + kTarBlock <= tar.size(); at += kTarBlock) {
    if (tar.compare(at + 257, 5, "ustar") != 0) continue;
    tar.replace(at + 148, 8, 8, ' ');
    unsigned sum = 0;
    for (const char byte : tar.substr(at, kTarBlock)) sum += static_cast<unsigned char>(byte);
    tar.replace(at + 148, 6, absl::StrFormat("%06o", sum));
  }
  return tar;
}

}  // namespace

std::vector<std::string> Samples() {
  const TempDir dir;
  WriteFile(dir / "source", std::string("/old/env/x").append(200, '\0'));
  const Stamp file = Stamp::Of(dir / "source");
  Stamp link;
  link.mode = S_IFLNK;
  const TarMembers members = {{"a", "", link, ".."},
                              {"b/binary", dir / "source", file},
                              {".b/text", dir / "source", file, "#!/old/env/sh"}};
  const FileDescriptor to(creat((dir / "archive").c_str(), S_IRWXU));
  FANMILL_CHECK(WriteArchive(members, to.get(), [](const auto&) { return absl::OkStatus(); }).ok());
  const std::string packed = ReadFile(dir / "archive");
  std::string tar(32 * kTarBlock, '\0');
  tar.resize(ZSTD_decompress(tar.data(), tar.size(), packed.data(), packed.size()));
  std::string with_hole = tar;
  with_hole.replace(kTarBlock + kSizeWithHolesAt, 11, "00010000000");
  return {packed, tar, with_hole};
}

bool Holds(std::string_view input) {
  const TempDir dir;
  WriteFile(dir / "archive", WithChecksums(std::string(input)));
  const absl::Status unpacked =
      Unpack({dir / "archive"}, dir / "tree", {{"/old/env"}, "/a/new/place"},
             [](const auto&) { return absl::OkStatus(); });
  FANMILL_CHECK(PathsIn(dir / "").size() == 2, "only the tree is new");
  return unpacked.ok();
}

}  // namespace fanmill::fuzz
