#include "pipeline/driver/product_book.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "lib/core/count_text.h"
#include "lib/remote/object_transfer.h"
#include "lib/transfer/listing.h"
#include "pipeline/graph/folder_rest.h"

namespace fanmill::pipeline {

absl::Status ProductBook::Admit(NodeId task, const FileSet& products) {
  const std::lock_guard lock(mutex_);
  const absl::Status admitted = project_.graph.Admit(task, products, rows::File::ARRIVING);
  return admitted.ok() ? project_.record.log().Flush() : admitted;
}

absl::Status ProductBook::Announce(NodeId task, const std::string& path, Record::Kind kind) {
  const std::lock_guard lock(mutex_);
  project_.graph.Mark(task, path, kind);
  return project_.record.log().Flush();
}

absl::StatusOr<std::string> ProductBook::AdmitFailed(NodeId task, const std::string& path) {
  // No request then blocks the other threads.
  if (files().IsRemote(path)) files().Stat(path).IgnoreError();
  const std::lock_guard lock(mutex_);
  Graph& graph = project_.graph;
  const std::string& id = graph.task(task).id;
  const auto is_taken = [&](const std::string& name) {
    if (const auto owner = graph.tree().OwnerOf(name))
      return *owner != task || name == graph.LogOf(task);
    const Record::File file = Look(name);
    const bool is_replaceable = file.stage == int64_t{graph.dag()[task].stage} ||
                                (file.stage != Record::kSource && file.kind == rows::File::LOG);
    return (!is_replaceable && files().Has(name)) ||
           failed_.try_emplace(name, id).first->second != id;
  };
  const std::string name =
      is_taken(path) ? absl::StrCat(path, ".task-", graph.dag()[task].index + 1) : path;
  if (name != path && graph.tree().OwnerOf(name))
    return absl::InvalidArgumentError(absl::StrCat("it cannot return ", PathText(path)));
  if (name != path && suffixed_.empty())
    suffixed_ = absl::StrCat(PathText(name), " of task ", PathText(id));
  const bool is_product =
      std::ranges::any_of(ReturnsOf(project_.pipeline, graph.task(task)),
                          [&](const std::string& pattern) { return PatternCovers(pattern, name); });
  const absl::Status announced =
      Announce(task, name, is_product ? rows::File::ARRIVING : rows::File::LOG);
  if (!announced.ok()) return announced;
  return name;
}

void ProductBook::NoteWritten(NodeId task, const FileSet& files, Record::Kind kind,
                              bool are_synced) {
  const std::lock_guard lock(mutex_);
  const bool is_in_place = !project_.graph.SettingsOf(task).has_scratch();
  for (const FileAt& written : files) {
    const std::string link = LinkTargetAt(PathIn(folder(), written.path));
    const bool is_own_link = !link.empty() && (is_in_place || link == written.link);
    const auto note = [&](const std::string& path) {
      Record::File& file = project_.record.files()[path];
      const uint64_t mark = is_own_link ? MarkOfLink(link) : MarkOf(written.version.digest, link);
      const bool is_same =
          written.is_kept || file.written == mark || file.version.digest == written.version.digest;
      file.written = mark;
      file.stage = static_cast<int16_t>(project_.graph.dag()[task].stage);
      if (file.change != Record::Change::kNewBytes)
        file.change = is_same ? Record::Change::kSameBytes : Record::Change::kNewBytes;
      if (!is_same) file.claim = project_.record.claims().With(Claims::kNone, file.stage);
      if (file.kind != rows::File::LOG) file.kind = kind;
      project_.versions.Set(path, written.version, !are_synced);
    };
    note(written.path);
    if (const auto real = project_.graph.tree().folders().RealPath(written.path)) note(*real);
  }
}

FileAt ProductBook::NotePublished(NodeId task, const std::string& path,
                                  const pb::FileEntry& product, const ObjectFacts& facts,
                                  Record::Kind kind) {
  const std::lock_guard lock(mutex_);
  files().index().Set(path, facts);
  FileAt published{path,
                   {files().StampOfObject(path, facts.size, facts.time_s),
                    FileDigest(product.object().content(), product.is_executable())}};
  project_.record.objects().Set(path, published.version.digest, product);
  project_.record.files()[path].is_fresh = facts.label.content != 0 && kind == rows::File::PRODUCT;
  NoteWritten(task, {published}, kind, true);
  if (!last_published_ || last_published_->version.stamp.changed_s < facts.time_s)
    last_published_ = published;
  return published;
}

void ProductBook::NoteFailure(NodeId task, const std::string& cause) {
  if (!files().has_remote() || !absl::StrContains(cause, kHasOtherBytes)) return;
  const std::lock_guard lock(mutex_);
  const Graph& graph = project_.graph;
  for (const NodeId input : graph.dag()[task].parents) {
    if (graph.dag()[input].type != Vertex::Type::kFiles) continue;
    for (const std::string& path : graph.inputs()[input].paths()) {
      if (files().IsRemote(path) && absl::StrContains(cause, PathText(path)))
        edited_objects_.push_back(path);
    }
  }
}

void ProductBook::FinishObjects() {
  const std::lock_guard lock(mutex_);
  for (const std::string& path : edited_objects_) project_.versions.Set(path, {}, false);
  if (last_published_)
    files().index().store().AwaitSettled(last_published_->path,
                                         last_published_->version.stamp.changed_s);
  files().Refresh();
  project_.record.ForeseeObjects(true);
}

// The requests come first, so that they do not block the other threads.
Words ProductBook::FindUnknownObjects(NodeId task, const FileSet& products) {
  Words folders;
  for (const FileAt& product : products) {
    if (product.is_folder()) folders.push_back(WithEscapes(product.path) + "*");
  }
  if (folders.empty()) return {};
  files().Foresee(folders, ObjectIndex::Reach::kContents);
  const std::lock_guard lock(mutex_);
  return FindRestOfFolders(project_.graph, project_.record, task, products).unknown;
}

pb::FileEntry ProductBook::EntryOf(const FileAt& object) {
  std::unique_lock lock(mutex_);
  pb::FileEntry entry = project_.record.objects().EntryOf(object);
  lock.unlock();
  if (!IsValid(entry.object().content()))
    files().index().store().AwaitSettled(object.path, entry.object().time_s());
  return entry;
}

Record::File ProductBook::Look(const std::string& path) {
  const std::lock_guard lock(mutex_);
  const Record::File* const file = project_.record.FindFile(path);
  return file == nullptr ? Record::File() : *file;
}

// A task that still waits for others will find its product missing, and make it again.
absl::Status ProductBook::CheckRemoval(NodeId task, const std::string& path,
                                       const std::string& product) {
  const std::lock_guard lock(mutex_);
  Graph& graph = project_.graph;
  const NodeId owner = graph.tree().OwnerOf(path).value_or(task);
  if (owner == task || (owner != kNoNode && graph.dag()[owner].missing > 0))
    return absl::OkStatus();
  const std::string clash =
      IsWithin(path, product)
          ? absl::StrCat(PathText(product), " would replace ", PathText(path), ", which is ")
          : PathText(path) + " must be a folder, but it is ";
  return absl::InvalidArgumentError(absl::StrCat(
      clash, owner == kNoNode ? "an input" : "a file of task " + PathText(graph.task(owner).id),
      "; choose another path"));
}

void ProductBook::NoteSetAside(const std::string& new_path, bool has_label) {
  const std::lock_guard lock(mutex_);
  if (has_label) ++labelled_aside_;
  set_aside_.push_back(new_path);
}

void ProductBook::Describe(rows::Summary& summary) {
  constexpr int kPathsMax = 100;
  const std::lock_guard lock(mutex_);
  summary.set_set_aside_count(summary.set_aside_count() + set_aside_.size());
  for (size_t i = 0; i < set_aside_.size() && summary.set_aside_size() < kPathsMax; ++i)
    summary.add_set_aside(set_aside_[i]);
  if (labelled_aside_ > 0) {
    summary.add_notices(absl::StrCat(CountText(labelled_aside_, "replaced object"),
                                     " came from another copy of the project; to keep the products "
                                     "of both, give each copy or setting its own paths"));
  }
  if (!suffixed_.empty())
    summary.add_notices(
        "some files of failed tasks have a suffix because their names were taken, such as " +
        suffixed_);
}

}  // namespace fanmill::pipeline
