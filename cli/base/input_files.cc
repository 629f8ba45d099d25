#include "cli/base/input_files.h"

#include <fnmatch.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/files/paths.h"
#include "lib/os/process.h"
#include "lib/transfer/listing.h"

namespace fanmill::cli {
namespace {

using Found = ObjectIndex::Entry;
using Paths = std::vector<std::string>;

constexpr char kRemoteForm[] = "give its folder a name, as in --remote in=s3://BUCKET/PREFIX ";

bool IsRemotePath(const pb::Spec& spec, std::string_view path) {
  return spec.files().has_remote() &&
         RemoteFolderOf(spec.files().remote(), CleanPath(path).value_or("")) != nullptr;
}

absl::Status AboutPath(const char* start, const std::string& path, const absl::Status& why) {
  if (!absl::IsInvalidArgument(why)) return AsWrongUsage(why);
  return absl::InvalidArgumentError(absl::StrCat(start, PathText(path), ": ", why.message()));
}

absl::StatusOr<Found> FindNamedObject(ObjectIndex& index, const std::string& path,
                                      const TransferWatch& watch) {
  absl::StatusOr<Found> found = index.Find(path, watch);
  if (!found.ok() || found->kind != Found::Kind::kMissing) return found;
  const std::string url = UrlOf(*RemoteFolderOf(index.store().remotes(), path), path);
  return absl::InvalidArgumentError(absl::StrCat(
      PathText(url), " does not exist",
      HasWildcard(path) ? "; --send takes no wildcards, so name the folder, or use --each" : ""));
}

absl::Status AddObjects(const pb::Spec& spec, ObjectIndex& index, const std::string& named,
                        const TransferWatch& watch, std::map<std::string, pb::FileEntry>& files) {
  std::vector<PathPattern> excluded = {PathPattern::OfExclude(".git")};
  for (const std::string& glob : spec.files().excluded())
    excluded.push_back(PathPattern::OfExclude(glob));
  for (Paths rest = {named}; !rest.empty() && files.size() <= kFilesPerListMax;) {
    const std::string path = std::move(rest.back());
    rest.pop_back();
    const absl::StatusOr<Found> found = FindNamedObject(index, path, watch);
    if (!found.ok()) return AboutPath("cannot send ", path, found.status());
    const bool is_folder = found->kind == Found::Kind::kFolder;
    if (path != named && std::ranges::any_of(excluded, [&](const PathPattern& glob) {
          return glob.Excludes(path, is_folder);
        }))
      continue;
    if (!found->fault.ok()) return AboutPath("cannot send ", path, found->fault);
    if (!is_folder) {
      index.store().AwaitSettled(path, found->time_s);
      files[path] = EntryOfObject(path, found->size, found->time_s);
      continue;
    }
    const absl::StatusOr<Paths> names = index.NamesIn(path, watch);
    if (!names.ok()) return AboutPath("cannot send ", path, names.status());
    for (const std::string& name : *names) rest.push_back(JoinPath(path, name));
  }
  if (files.size() <= kFilesPerListMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("cannot send more than ", kFilesPerListMax,
                                                 " files (reached in ", PathText(named),
                                                 "); leave some out with --exclude"));
}

absl::StatusOr<Found> FindInput(const pb::Spec& spec, const std::string& path) {
  if (IsRemotePath(spec, path))
    return IndexOfObjects(spec.files().remote())
        .Find(CleanPath(path).value_or(""), WatchRemoteWork);
  const Stamp stamp = Stamp::Of(std::filesystem::path(spec.cwd()) / path);
  return Found{S_ISDIR(stamp.mode)   ? Found::Kind::kFolder
               : S_ISREG(stamp.mode) ? Found::Kind::kFile
                                     : Found::Kind::kMissing,
               stamp.size};
}

// A local folder leaves the remote ones out. With `is_deep`, it follows no link, which might form a
// loop.
absl::StatusOr<Paths> NamesInFolder(const pb::Spec& spec, const std::string& path, bool is_deep) {
  if (IsRemotePath(spec, path)) {
    const absl::StatusOr<Found> found = FindInput(spec, path);
    if (found.ok() && found->kind == Found::Kind::kFile) return Paths();
    return found.ok() ? IndexOfObjects(spec.files().remote()).NamesIn(path, WatchRemoteWork)
                      : found.status();
  }
  Paths names;
  std::error_code error;
  for (std::filesystem::directory_iterator next(std::filesystem::path(spec.cwd()) / path, error),
       end;
       !error && next != end; next.increment(error)) {
    std::error_code unknown;
    const std::string name = next->path().filename();
    if (!IsRemotePath(spec, JoinPath(path, name)) && !(is_deep && next->is_symlink(unknown)))
      names.push_back(name);
  }
  if (!error || error.value() == ENOENT || error.value() == ENOTDIR) return names;
  return absl::InvalidArgumentError(ErrorText(error.value()));
}

// Returns the paths that the next part of a glob leads to.
absl::StatusOr<std::set<std::string>> FollowPart(const pb::Spec& spec,
                                                 const std::set<std::string>& paths,
                                                 const std::string& part) {
  const bool is_deep = part == "**";
  std::set<std::string> next = is_deep ? paths : std::set<std::string>();
  for (Paths rest(paths.begin(), paths.end()); !rest.empty();) {
    const std::string path = std::move(rest.back());
    rest.pop_back();
    const absl::StatusOr<Paths> names =
        HasWildcard(part) ? NamesInFolder(spec, path, is_deep) : Paths{WithoutEscapes(part)};
    if (!names.ok()) return AboutPath("--each: cannot read ", path, names.status());
    for (const std::string& name : *names) {
      if (fnmatch(part.c_str(), name.c_str(), FNM_PERIOD) == 0 &&
          next.insert(JoinPath(path, name)).second && is_deep)
        rest.push_back(JoinPath(path, name));
    }
  }
  return next;
}

}  // namespace

InputLister::InputLister(const pb::Spec& spec, bool is_first) : spec_(spec) {
  if (spec.files().has_remote() && OwnRemoteSettings().reads_stream)
    own_.emplace(ObjectStore(OwnRclone(), spec.files().remote()), is_first);
}

absl::StatusOr<pb::FileList> InputLister::List(const Paths& paths, const TransferWatch& watch) {
  Paths local;
  Paths remote;
  for (const std::string& path : paths) {
    if (LooksLikeUrl(path) && access(JoinPath(spec_.cwd(), path).c_str(), F_OK) != 0)
      return absl::InvalidArgumentError(
          absl::StrCat("--send takes no URL; ", kRemoteForm, "--send in/FILE"));
    (IsRemotePath(spec_, path) ? remote : local).push_back(path);
  }
  absl::StatusOr<pb::FileList> list = ListFiles(spec_, local);
  if (!list.ok() || remote.empty()) return list;
  std::map<std::string, pb::FileEntry> files;
  for (const pb::FileEntry& file : list->files()) files[file.path()] = file;
  absl::Status added = Foresee(remote, watch);
  for (const std::string& path : remote) {
    if (added.ok()) added = AddObjects(spec_, Index(), CleanPath(path).value_or(""), watch, files);
  }
  if (!added.ok()) return added;
  list->clear_files();
  for (auto& [path, file] : files) *list->add_files() = std::move(file);
  return list;
}

absl::Status InputLister::Foresee(const Paths& paths, const TransferWatch& watch) {
  Paths patterns;
  for (const std::string& path : paths) patterns.push_back(WithEscapes(path));
  return AsWrongUsage(Index().Foresee(patterns, ObjectIndex::Reach::kContents, watch));
}

absl::StatusOr<Paths> MatchesOfEach(const pb::Spec& spec, const std::string& glob) {
  if (LooksLikeUrl(glob))
    return absl::InvalidArgumentError(
        absl::StrCat("--each takes no URL; ", kRemoteForm, "--each 'in/*'"));
  const RemoteFolder* const remote = RemoteFolderOfPattern(spec.files().remote(), glob);
  if (remote != nullptr) {
    const absl::Status listed =
        IndexOfObjects(spec.files().remote())
            .Foresee({&glob, 1}, ObjectIndex::Reach::kMatches, WatchRemoteWork);
    if (!listed.ok()) return AsWrongUsage(listed);
  }
  Paths parts = PartsOfPath(glob);
  if (!parts.empty() && parts.back() == "**") parts.emplace_back("*");
  absl::StatusOr<std::set<std::string>> paths =
      std::set<std::string>{glob.starts_with('/') ? "/" : ""};
  for (const std::string& part : parts) {
    if (paths = FollowPart(spec, *paths, part); !paths.ok()) return paths.status();
  }
  const bool wants_folders = glob.ends_with('/');
  Paths matches;
  for (const std::string& path : *paths) {
    const absl::StatusOr<Found> found = FindInput(spec, path);
    if (!found.ok() || !found->fault.ok())
      return AboutPath("--each: cannot read ", path, found.ok() ? found->fault : found.status());
    // A leading ./ keeps a name such as -x from becoming an option.
    if (found->kind == (wants_folders ? Found::Kind::kFolder : Found::Kind::kFile))
      matches.push_back(glob.starts_with("./") ? "./" + path : path);
  }
  if (!matches.empty()) return matches;
  return absl::InvalidArgumentError(
      absl::StrCat("--each ", PathText(glob), " matches no ", wants_folders ? "folder" : "file",
                   " in ", remote != nullptr ? remote->url() : PathText(spec.cwd()),
                   "; check the glob", wants_folders ? "" : ", or end it in / to match folders"));
}

std::optional<uint64_t> SizeOfInput(const pb::Spec& spec, std::string_view path) {
  const Found found = FindInput(spec, std::string(path)).value_or(Found());
  return found.kind == Found::Kind::kFile ? std::optional(found.size) : std::nullopt;
}

pb::FileEntry EntryOfObject(const std::string& path, uint64_t size, int64_t time_s) {
  pb::FileEntry file;
  file.set_path(path);
  file.set_modified_ns(time_s * 1'000'000'000);
  MakeObject(file).set_time_s(time_s);
  file.mutable_object()->mutable_content()->set_size(size);
  return file;
}

}  // namespace fanmill::cli
