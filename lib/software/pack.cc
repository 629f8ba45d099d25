#include "lib/software/pack.h"

#include <algorithm>
#include <cstring>
#include <set>
#include <span>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/software/activation_files.h"
#include "lib/software/archive.h"
#include "lib/software/editables.h"
#include "lib/software/environment.h"
#include "lib/software/pack_cache.h"
#include "lib/software/venv_base.h"
#include "lib/transfer/parallel.h"
#include "lib/transfer/pieces.h"

namespace fanmill {
namespace {

constexpr uint64_t kUsualArchiveBytes = 16 << 20;  // before the compression
constexpr uint64_t kBytesPerMember = 4096;

// One file of Software.files.
struct PackedFile {
  std::string name;
  std::span<const TarMember> members;
  std::string entry;  // in the cache
  Parcel::Item item = {};
};

// Returns the members of the environment, and then those of each editable package.
absl::StatusOr<std::vector<TarMembers>> ListEnvironment(const std::string& folder,
                                                        const PackCache& cache,
                                                        const PackWatch& watch, PackFormat format) {
  const bool skips_cache = format != PackFormat::kFirst;
  const bool is_venv = IsVenv(folder);
  const absl::StatusOr<VenvBase> base = is_venv ? VenvBase::Find(folder) : VenvBase();
  if (!base.ok()) return base.status();
  TarList list(watch.on_news, [&](const TarMember& member) {
    if (skips_cache && member.name == kOwnCacheFolder) return true;
    return is_venv ? base->Skips(member) : member.name == "pkgs" || member.name == "envs";
  });
  if (is_venv) base->AddPython(list);
  list.Add(folder, "");
  absl::StatusOr<TarMembers> own = list.Take();
  if (!own.ok()) return own.status();
  std::erase_if(*own, [&](const TarMember& member) {
    return skips_cache && S_ISDIR(member.stamp.mode) && member.name == FolderOf(kOwnCacheFolder);
  });
  for (TarMember& member : *own) {
    if (is_venv && member.name == "pyvenv.cfg") member.text = base->Settings();
  }
  absl::StatusOr<std::vector<TarMembers>> parts = TakeEditables(folder, *own, watch, format);
  if (parts.ok()) parts->insert(parts->begin(), *std::move(own));
  if (!parts.ok() || !is_venv) return parts;
  if (absl::Status added = base->AddLibraries(*parts, cache, watch.on_news, list); !added.ok())
    return added;
  const absl::StatusOr<TarMembers> libraries = list.Take();
  if (!libraries.ok()) return libraries.status();
  std::ranges::copy(*libraries, std::back_inserter(parts->front()));
  return parts;
}

// The cut depends only on the member, so a new package leaves most archives as they are.
bool EndsArchive(const TarMember& member) {
  uint64_t lot = 0;
  std::memcpy(&lot, Sha256(member.name).data(), sizeof(lot));
  return S_ISREG(member.stamp.mode) &&
         lot % kUsualArchiveBytes < member.stamp.size + kBytesPerMember;
}

std::vector<PackedFile> CutIntoArchives(const std::vector<TarMembers>& parts,
                                        const PackCache& cache) {
  std::vector<PackedFile> files;
  for (size_t i = 0; i < parts.size(); ++i) {
    const std::string tree = i == 0 ? kSoftwareVariable : absl::StrCat(kEditableVariable, i);
    size_t number = 0;
    for (auto first = parts[i].begin(); first != parts[i].end();) {
      const auto end = std::find_if(first, parts[i].end() - 1, EndsArchive) + 1;
      const std::span<const TarMember> members(std::exchange(first, end), end);
      files.push_back({absl::StrCat(tree, "/", ++number, ".tar.zst"), members,
                       cache.PathFor(members, "archive")});
    }
  }
  std::ranges::sort(files, {}, &PackedFile::name);
  return files;
}

// Completes the item, which has its path. The cache remembers the hashes of a large file.
absl::Status HashOnce(const PackCache& cache, const TransferWatch& watch, PackedFile& file) {
  Parcel::Item& item = file.item;
  item.size = Stamp::Of(item.path).size;
  const auto known = cache.Text(
      absl::StrCat(file.entry, "-", item.size), watch, [&]() -> absl::StatusOr<std::string> {
        Parcel parcel;
        pb::FileEntry hashed;
        if (absl::Status read = parcel.AddFile(item.path, watch, hashed); !read.ok()) return read;
        if (hashed.content().size() != item.size) return ChangedWhilePacking(item.path);
        return IsInline(hashed.content()) ? hashed.content().name() : parcel.items().front().names;
      });
  if (known.ok()) (item.size <= kInlineContentBytesMax ? item.text : item.names) = *known;
  return known.status();
}

pb::Content AddPackedFiles(std::vector<PackedFile> files, Parcel& parcel) {
  pb::FileList list;
  for (PackedFile& file : files) {
    pb::FileEntry& entry = *list.add_files();
    entry.set_path(file.name);
    *entry.mutable_content() = parcel.Add(std::move(file.item));
  }
  return parcel.AddBytes(list.SerializeAsString());
}

absl::Status CheckUnchanged(const std::vector<TarMembers>& parts, const std::string& folder,
                            const PackCache& cache, const PackWatch& watch, PackFormat format) {
  const auto now = ListEnvironment(folder, cache, {.on_news = watch.on_news}, format);
  if (!now.ok()) return now.status();
  if (now->size() != parts.size()) return ChangedWhilePacking(folder);
  for (size_t i = 0; i < parts.size(); ++i) {
    const auto [was, is] = std::ranges::mismatch(
        parts[i], (*now)[i], [](const TarMember& one, const TarMember& other) {
          return one.name == other.name && one.text == other.text &&
                 (!S_ISREG(one.stamp.mode) || one.stamp.HasDataOf(other.stamp));
        });
    if (was == parts[i].end() && is == (*now)[i].end()) continue;
    const bool is_new = was == parts[i].end() || (is != (*now)[i].end() && is->name < was->name);
    return ChangedWhilePacking(is_new ? is->source : was->source);
  }
  return absl::OkStatus();
}

// An environment that was created through a link has that path in its scripts.
void FindAliases(const std::string& folder, pb::Software& software) {
  std::set<std::string> paths = {folder};
  for (const std::string& script : PathsIn(folder + "/bin")) {
    const std::string start = ReadStart(script, 512);
    // pip moves a long path, or one with a space, to the second line.
    const size_t second = start.find("\n'''exec'");
    const size_t path = start.find('/', second != start.npos ? second : 0);
    if (start.starts_with("#!") && path != start.npos)
      paths.insert(start.substr(path, start.rfind("/bin/", start.find('\n', path)) - path));
  }
  software.clear_aliases();
  for (const std::string& path : paths) {
    if (path != software.folder() && RealPath(path) == folder) software.add_aliases(path);
  }
}

absl::StatusOr<pb::Content> PackEnvironment(pb::Software& software, const PackCache& cache,
                                            const PackWatch& watch, PackFormat format,
                                            Parcel& parcel) {
  if (const std::string why = WhyNoEnvironment(software.folder()); !why.empty())
    return absl::InvalidArgumentError(why);
  const std::string folder = RealPath(software.folder());
  const absl::StatusOr<std::vector<TarMembers>> parts =
      ListEnvironment(folder, cache, watch, format);
  if (!parts.ok()) return parts.status();
  std::vector<PackedFile> files = CutIntoArchives(*parts, cache);
  uint64_t bytes = 0;
  for (const PackedFile& file : files) {
    const bool is_new = access(file.entry.c_str(), F_OK) != 0;
    for (const TarMember& member : file.members) {
      if (!S_ISREG(member.stamp.mode)) continue;
      watch.on_file(member.source, member.stamp);
      if (is_new) bytes += member.stamp.size;
    }
  }
  watch.on_start(bytes);
  absl::Status packed =
      RunParts(files.size(), watch.on_news, [&](size_t i, const TransferWatch& own) {
        PackedFile& file = files[i];
        file.item.path = file.entry;
        file.item.lock = cache.lock();
        const absl::Status written = cache.Provide(
            file.entry, own, [&](int fd) { return WriteArchive(file.members, fd, own); });
        return written.ok() ? HashOnce(
                                  cache, [&own](const TransferNews&) { return own({}); }, file)
                            : written;
      });
  if (packed.ok() && bytes > 0) packed = CheckUnchanged(*parts, folder, cache, watch, format);
  if (!packed.ok()) return packed;
  FindAliases(folder, software);
  return AddPackedFiles(std::move(files), parcel);
}

absl::StatusOr<pb::Content> PackImage(const std::string& path, const PackCache& cache,
                                      const PackWatch& watch, Parcel& parcel) {
  const TarMember image{"", path, Stamp::Of(path)};
  PackedFile file{"image.sif", {}, cache.PathFor({&image, 1}, "image"), {0, "", path, ""}};
  watch.on_file(path, image.stamp);
  watch.on_start(image.stamp.size);
  if (absl::Status hashed = HashOnce(cache, watch.on_news, file); !hashed.ok()) return hashed;
  return AddPackedFiles({std::move(file)}, parcel);
}

}  // namespace

absl::Status PackSoftware(pb::Software& software, Parcel& parcel, const PackWatch& watch,
                          PackFormat format) {
  const std::string& image = software.image();
  const mode_t mode = Stamp::Of(image).mode;
  const bool is_file =
      image.starts_with('/') && (S_ISREG(mode) || (mode == 0 && image.ends_with(".sif")));
  if (software.folder().empty() && !is_file) return absl::OkStatus();
  PackCache cache;
  if (absl::Status opened = cache.Open(); !opened.ok()) return opened;
  const auto files = is_file ? PackImage(image, cache, watch, parcel)
                             : PackEnvironment(software, cache, watch, format, parcel);
  cache.Trim();
  if (files.ok()) *software.mutable_files() = *files;
  if (files.ok() || is_file || absl::IsCancelled(files.status())) return files.status();
  return {files.status().code(), absl::StrCat("cannot pack ", PathText(software.folder()), ": ",
                                              files.status().message())};
}

absl::Status PackForBatch(pb::Spec& spec, const NamedFiles& sent, const OptionNames& options,
                          Parcel& parcel, PackWatch watch) {
  std::vector<Editable> editables;
  watch.on_editable = [&editables, report = watch.on_editable](const Editable& editable) {
    report(editables.emplace_back(editable));
  };
  absl::Status packed = PackSoftware(*spec.mutable_software(), parcel, watch);
  if (!packed.ok()) return packed;
  const SentEditables found =
      FindSentEditables(editables, sent, !spec.files().sent().empty(), options.send);
  found.WriteTo(spec);
  for (const std::string& notice : {found.notice, PixiNotice(spec, options.env)}) {
    if (!notice.empty()) watch.on_notice(notice);
  }
  return absl::OkStatus();
}

}  // namespace fanmill
