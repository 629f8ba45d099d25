#include "batch/options/input_files.h"

#include <unistd.h>

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/status_macros.h"
#include "lib/files/paths.h"
#include "lib/remote/pattern_walk.h"
#include "lib/terminal/command.h"
#include "lib/transfer/listing.h"

namespace fanmill::cli {
namespace {

using Paths = std::vector<std::string>;

std::string CureForUrl(const pb::Spec& spec, const std::string& url, const char* example) {
  const std::string path = PathOfUrl(spec.files().remote(), url);
  if (!path.empty()) return absl::StrCat("write ", PathText(path), " instead");
  return absl::StrCat("give its folder a name, as in --remote in=s3://BUCKET/PREFIX ", example);
}

bool IsRemotePath(const pb::Spec& spec, std::string_view path) {
  return spec.files().has_remote() &&
         RemoteFolderOf(spec.files().remote(), CleanPath(path).value_or("")) != nullptr;
}

FileSource SourceOfInputs(const pb::Spec& spec) {
  if (!spec.files().has_remote()) return FileSource(spec.cwd());
  return FileSource(spec.cwd(), &IndexOfObjects(spec.files().remote()), WatchRemoteWork);
}

template <typename Globs>
std::vector<PathPattern> PatternsOfExclude(const Globs& globs) {
  std::vector<PathPattern> patterns;
  patterns.reserve(globs.size());
  for (const std::string& glob : globs) patterns.push_back(PathPattern::OfExclude(glob));
  return patterns;
}

absl::Status AboutWalk(const char* start, const absl::Status& why) {
  if (!absl::IsInvalidArgument(why)) return why;
  return absl::InvalidArgumentError(absl::StrCat(start, why.message()));
}

// Returns the object at the path, or the folder with its contents.
absl::StatusOr<WalkResult> WalkSentObjects(const pb::Spec& spec, const FileSource& source,
                                           const std::string& path) {
  const std::vector<PathPattern> excluded = PatternsOfExclude(spec.files().excluded());
  absl::StatusOr<WalkResult> found = WalkPattern(source, {WithEscapes(path), kSendObjectRules},
                                                 {.takes_contents = true, .excluded = excluded});
  if (!found.ok()) return AboutWalk("cannot send ", found.status());
  if (!found->matches.empty()) return found;
  const std::string url = UrlOf(*RemoteFolderOf(spec.files().remote(), path), path);
  return absl::InvalidArgumentError(absl::StrCat(
      "cannot send ", PathText(path), ": ", PathText(url), " does not exist",
      HasWildcard(path) ? "; --send takes no wildcards, so name the folder, or use --each" : ""));
}

std::string FirstPathText(const std::string& first, size_t count) {
  return PathText(first) + (count > 1 ? absl::StrCat(" (and ", count - 1, " more)") : "");
}

// A broken link may stand for a wanted file or folder. A device or a FIFO is neither.
absl::Status CheckUnusable(const WalkResult& found, const std::string& cwd, bool wants_folders) {
  for (const auto& [path, facts] : found.unusable) {
    const std::string whole = path.starts_with('/') ? path : JoinPath(cwd, path);
    if (access(whole.c_str(), F_OK) == 0) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("--each: cannot read ", PathText(path), ": ",
                     facts.fault.ok() ? "it is a broken link" : facts.fault.message(),
                     "; repair or remove it, or narrow the glob"));
  }
  if (!wants_folders && !found.unusable.empty()) {
    Say(absl::StrCat("--each skips ",
                     FirstPathText(found.unusable.begin()->first, found.unusable.size()),
                     ": it is a device, a FIFO or a socket"));
  }
  return absl::OkStatus();
}

// Names the first match that a stage with the same `exclude` would leave out.
void PrintIfExcluded(const PathPattern& pattern, const WalkResult& found, const Paths& excluded) {
  if (excluded.empty()) return;
  const std::vector<PathPattern> globs = PatternsOfExclude(excluded);
  const size_t named = pattern.Literal().size() + (pattern.is_absolute() ? 1 : 0);
  for (const auto& [match, facts] : found.matches) {
    for (std::string_view path = match; path.size() > named; path = FolderOf(path)) {
      if (!AnyExcludes(globs, path, path != match || facts.kind == PathFacts::Kind::kFolder))
        continue;
      return Say(absl::StrCat("--exclude applies only inside sent folders, so --each still takes ",
                              PathText(match), "; narrow the glob of --each to leave it out"));
    }
  }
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
      return absl::InvalidArgumentError("--send takes no URL; " +
                                        CureForUrl(spec_, path, "--send in/FILE"));
    (IsRemotePath(spec_, path) ? remote : local).push_back(path);
  }
  absl::StatusOr<pb::FileList> list = ListFiles(spec_, local);
  if (!list.ok() || remote.empty()) return list;
  std::map<std::string, pb::FileEntry> files;
  for (const pb::FileEntry& file : list->files()) files[file.path()] = file;
  RETURN_IF_ERROR(Foresee(remote, watch));
  const FileSource source(spec_.cwd(), &Index(), watch);
  for (const std::string& word : remote) {
    ASSIGN_OR_RETURN(const std::string named, CleanPath(word));
    ASSIGN_OR_RETURN(const WalkResult found, WalkSentObjects(spec_, source, named));
    for (const auto& [path, facts] : found.matches) {
      if (facts.kind != PathFacts::Kind::kFile) continue;
      Index().store().AwaitSettled(path, facts.time_s);
      files[path] = EntryOfObject(path, facts.size, facts.time_s);
      if (files.size() <= kFilesPerListMax) continue;
      return absl::InvalidArgumentError(absl::StrCat("cannot send more than ", kFilesPerListMax,
                                                     " files (reached in ", PathText(named),
                                                     "); leave some out with --exclude"));
    }
  }
  list->clear_files();
  for (auto& [path, file] : files) *list->add_files() = std::move(file);
  return list;
}

absl::Status InputLister::Foresee(const Paths& paths, const TransferWatch& watch) {
  Paths patterns;
  for (const std::string& path : paths) patterns.push_back(WithEscapes(path));
  return Index().Foresee(patterns, ObjectIndex::Reach::kContents, watch);
}

absl::StatusOr<Paths> MatchesOfEach(const pb::Spec& spec, const std::string& glob,
                                    const Paths& excluded, bool follows_links) {
  if (LooksLikeUrl(glob))
    return absl::InvalidArgumentError("--each takes no URL; " +
                                      CureForUrl(spec, glob, "--each 'in/*'"));
  const RemoteFolder* const remote = RemoteFolderOfPattern(spec.files().remote(), glob);
  if (remote != nullptr) {
    RETURN_IF_ERROR(IndexOfObjects(spec.files().remote())
                        .Foresee({&glob, 1}, ObjectIndex::Reach::kMatches, WatchRemoteWork));
  }
  WalkRules rules = kEachRules;
  rules.spans_links = follows_links;
  const PathPattern pattern(glob, rules);
  absl::StatusOr<WalkResult> found = WalkPattern(SourceOfInputs(spec), pattern);
  if (!found.ok()) return AboutWalk("--each: cannot read ", found.status());
  const bool wants_folders = glob.ends_with('/');
  std::erase_if(found->matches, [&](const auto& match) {
    return (match.second.kind == PathFacts::Kind::kFolder) != wants_folders;
  });
  if (follows_links) RETURN_IF_ERROR(CheckUnusable(*found, spec.cwd(), wants_folders));
  PrintIfExcluded(pattern, *found, excluded);
  Paths matches;
  // A leading ./ keeps a name such as -x from becoming an option.
  for (const auto& [path, facts] : found->matches)
    matches.push_back(glob.starts_with("./") ? "./" + path : path);
  if (!matches.empty()) return matches;
  return absl::InvalidArgumentError(
      absl::StrCat("--each ", PathText(glob), " matches no ", wants_folders ? "folder" : "file",
                   " in ", remote != nullptr ? remote->url() : PathText(spec.cwd()),
                   "; check the glob", wants_folders ? "" : ", or end it in / to match folders"));
}

std::optional<uint64_t> SizeOfInput(const pb::Spec& spec, std::string_view path) {
  const std::string name = IsRemotePath(spec, path) ? *CleanPath(path) : std::string(path);
  const PathFacts facts = SourceOfInputs(spec).Stat(name).value_or(PathFacts());
  return facts.kind == PathFacts::Kind::kFile ? std::optional(facts.size) : std::nullopt;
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
