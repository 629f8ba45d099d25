#include "pipeline/graph/inputs.h"

#include <algorithm>
#include <bitset>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "lib/core/limits.h"
#include "pipeline/graph/object_labels.h"

namespace fanmill::pipeline {
namespace {

constexpr const char* kKeysOfUses[] = {"send", "watch", "each", "arg-file"};
constexpr char kAllowEmpty[] = ". If it may match nothing, add allow-empty = true";

bool MayNameLogs(const Definition& pipeline, const Input& input) {
  return input.pattern != "./" && std::ranges::any_of(pipeline.stages, [&](const Stage& stage) {
           if (stage.ties.log.empty()) return false;
           const StageGlob log(stage, stage.ties.log);
           const auto overlaps = [&](const std::string& word) {
             return MayOverlap(PartsOfPath(input.pattern), StageGlob(stage, word).parts());
           };
           return !log.folder().empty() && overlaps(stage.ties.log) &&
                  std::ranges::none_of(stage.ties.returned, overlaps);
         });
}

}  // namespace

std::string WhyLeftOut(const Definition& pipeline, int stage) {
  return absl::StrCat(
      ", because it ",
      stage == FileTree::kRecorded
          ? "has the name of a file that a task has returned"
          : absl::StrCat("fits the return of stage '", pipeline.stages[stage].name, "'"),
      "; if it is a source, name it in send, and otherwise in exclude");
}

NodeId Inputs::NodeOf(Input input) {
  for (auto [next, end] = by_pattern_.equal_range(input.pattern); next != end; ++next) {
    const Input& known = (*this)[next->second];
    if (known.settings == input.settings && known.use == input.use) return next->second;
  }
  const NodeId id = dag_.Add({.type = Vertex::Type::kFiles,
                              .is_tolerant = input.use == Input::Use::kEach,
                              .stage = pipeline_.settings[input.settings].stage,
                              .index = static_cast<uint32_t>(inputs_.size())});
  by_pattern_.emplace(inputs_.emplace_back(std::move(input)).pattern, id);
  return id;
}

void Inputs::AddOpen(NodeId task, const std::string& pattern) {
  const uint32_t stage = dag_[task].stage;
  std::string start = LiteralStart(pattern);
  auto [next, end] = open_.equal_range(start);
  while (next != end && dag_[next->second.node].stage != stage) ++next;
  if (next == end) next = open_.emplace(std::move(start), OpenReturn{task, {}});
  NodeId& node = next->second.node;
  if (node == task) return next->second.patterns.push_back(pattern);
  if (dag_[node].is_task()) {
    const NodeId all =
        dag_.Add({.type = Vertex::Type::kEnd, .is_wanted = dag_[task].is_wanted, .stage = stage});
    dag_.Connect(std::exchange(node, all), all);
  }
  dag_.Connect(task, node);
}

void Inputs::AddMissingTasks(uint32_t stage) {
  if (!missing_.contains(stage)) return;
  const NodeId node = dag_.Add({.type = Vertex::Type::kEnd,
                                .state = Vertex::State::kSkipped,
                                .is_wanted = false,
                                .stage = stage});
  dag_.Connect(node, EndOf(stage));
  for (const std::string& glob : ProductsOfValues(pipeline_.stages[stage], missing_[stage].globs)) {
    open_.emplace(LiteralStart(glob), OpenReturn{node, {glob}, true});
    if (const auto real = tree_.folders().RealPattern(glob))
      open_.emplace(LiteralStart(*real), OpenReturn{node, {*real}, true});
  }
}

Words Inputs::GlobsOf(uint32_t stage) const {
  Words globs;
  for (const StageGlob& glob : tree_.ReturnsOf(stage))
    globs.push_back(absl::StrJoin(glob.parts(), "/"));
  return globs;
}

void Inputs::Advance(NodeId id) {
  Input& input = inputs_[dag_[id].index];
  const FileTree::Query query = QueryOf(input);
  FileTree::Found found = tree_.Find(query);
  std::vector<NodeId> parents = std::move(found.deciding);
  // No other task can return a file that exists as a product, so their failures do not matter.
  const bool is_one_product =
      parents.empty() && found.producers.size() == 1 && found.paths.size() == 1 &&
      !HasWildcard(query.pattern) && found.paths[0] == WithoutEscapes(query.pattern) &&
      input.use != Input::Use::kEach && dag_[found.producers[0]].has_succeeded();
  if (!is_one_product) FindOpen(query.pattern, query.stage, parents);
  for (const std::string& pattern : found.behind_links) FindOpen(pattern, query.stage, parents);
  if (!found.behind_links.empty()) behind_links_[id] = std::move(found.behind_links);
  for (const NodeId producer : found.producers) {
    // The names of promised files are enough for `each`.
    if (input.use != Input::Use::kEach || dag_[producer].has_succeeded())
      parents.push_back(producer);
  }
  std::ranges::sort(parents);
  parents.erase(std::unique(parents.begin(), parents.end()), parents.end());
  MissingValues missing = dag_[id].is_tolerant ? TakeMissing(id, parents) : MissingValues();
  auto known = dag_[id].parents;
  std::ranges::sort(known);
  const bool has_room = dag_.edges() + parents.size() <= kEdgesMax + 4 * kTasksMax;
  if (!has_room) input.fault = pipeline_.Fault(input.line, kTooManyEdges);
  if (has_room && found.later_producer == kNoNode) {
    for (const NodeId parent : parents) {
      if (!std::ranges::binary_search(known, parent)) dag_.Connect(parent, id);
    }
    if (dag_[id].missing > 0) return;
  }
  // Without a product beside them, the old files of the failed tasks could pass for sources.
  if (missing.has_failure && !missing.globs.empty() && found.producers.empty())
    return dag_.End(id, Vertex::State::kSkipped);
  if (AdoptAsSource(input, found) || AdoptAsProducts(query.stage, found)) found = tree_.Find(query);
  if (missing.globs.empty() || !found.error.empty()) input.fault.Update(FaultOf(input, found));
  if (!missing.globs.empty()) missing_[dag_[id].stage] = std::move(missing);
  if (query.is_in_place) input.fault.Update(CheckInPlace(found.omitted));
  if (!found.temporaries.empty()) temporaries_[id] = std::move(found.temporaries);
  tree_.Accept(found);
  input.is_one_file = found.paths.size() == 1 && found.paths[0] == input.pattern;
  if (!input.is_one_file) input.matches = std::move(found.paths);
  dag_.End(id, Vertex::State::kDone);
}

const TemporaryNames& Inputs::TemporariesOf(NodeId id) const {
  static const TemporaryNames none;
  return temporaries_.contains(id) ? temporaries_.at(id) : none;
}

const Words& Inputs::BehindLinks(NodeId id) const {
  static const Words none;
  return behind_links_.contains(id) ? behind_links_.at(id) : none;
}

// .fanmillignore keeps files from travelling. It must not hide the change of a watched file.
FileTree::Query Inputs::QueryOf(const Input& input) const {
  using Wants = FileTree::Query::Wants;
  const Settings& settings = pipeline_.settings[input.settings];
  const Wants values = input.pattern.ends_with('/') ? Wants::kFolders : Wants::kFiles;
  const std::span globs = settings.excluded;
  return {input.pattern,
          globs.first(settings.own_excluded),
          globs.subspan(input.use == Input::Use::kSend ? settings.own_excluded : globs.size()),
          pipeline_.is_plain() ? UINT32_MAX : settings.stage,
          input.use == Input::Use::kEach ? values : Wants::kContents,
          input.use == Input::Use::kWatch && !settings.has_scratch(),
          settings.allows_empty,
          [this](const std::string& path) { return by_pattern_.contains(WithEscapes(path)); }};
}

// Adds the nodes of the first stages that may still add a match of the pattern.
void Inputs::FindOpen(const std::string& pattern, uint32_t stages, std::vector<NodeId>& nodes) {
  const bool is_plain = pipeline_.is_plain();
  if (pattern.starts_with('/') || pattern.starts_with("../") || (is_plain && open_.empty())) return;
  const Words parts = PartsOfPath(pattern);
  std::bitset<kStagesMax> overlapping;
  for (uint32_t stage = 0; !is_plain && stage < stages; ++stage) {
    const bool is_expanded = dag_[ValuesOf(stage)].has_succeeded();
    if (is_expanded && open_.empty()) continue;
    overlapping[stage] = std::ranges::any_of(tree_.ReturnsOf(stage), [&](const StageGlob& glob) {
      return MayOverlap(parts, glob.parts());
    });
    if (overlapping[stage] && !is_expanded) nodes.push_back(ValuesOf(stage));
  }
  const auto overlaps = [&](const std::string& other) {
    return MayOverlap(parts, PartsOfPath(other));
  };
  // The tree has the files of a task that has succeeded, so its patterns go.
  const auto look = [&](auto next) {
    const Vertex& node = dag_[next->second.node];
    if (node.has_succeeded()) return open_.erase(next);
    if (node.stage < stages &&
        ((!node.is_task() && !next->second.is_missing && overlapping[node.stage]) ||
         std::ranges::any_of(next->second.patterns, overlaps)))
      nodes.push_back(next->second.node);
    return ++next;
  };
  const std::string start = LiteralStart(pattern);
  for (size_t size = 0; size < start.size(); ++size) {
    for (auto [next, end] = open_.equal_range(std::string_view(start).substr(0, size));
         next != end;)
      next = look(next);
  }
  for (auto next = open_.lower_bound(start); next != open_.end() && next->first.starts_with(start);)
    next = look(next);
}

// Removes the parents that will not succeed. A group stands for its tasks here, because the first
// failure ends it.
MissingValues Inputs::TakeMissing(NodeId each, std::vector<NodeId>& parents) const {
  std::set<NodeId> all;
  for (const NodeId parent : std::exchange(parents, {})) {
    const Vertex& node = dag_[parent];
    if (node.type == Vertex::Type::kEnd && !node.parents.empty()) {
      all.insert(node.parents.begin(), node.parents.end());
    } else {
      all.insert(parent);
    }
  }
  const Stage& stage = pipeline_.stages[dag_[each].stage];
  MissingValues missing;
  for (const NodeId parent : all) {
    const Vertex& node = dag_[parent];
    if (node.has_succeeded() || (node.is_open() && (node.is_wanted || !dag_[each].is_wanted))) {
      parents.push_back(parent);
      continue;
    }
    const MissingValues* const above =
        node.type == Vertex::Type::kEnd ? MissingOf(node.stage) : nullptr;
    const Words products = node.is_task() ? returns_of_(parent)
                           : above != nullptr
                               ? ProductsOfValues(pipeline_.stages[node.stage], above->globs)
                               : GlobsOf(node.stage);
    // A link may give the products another name.
    const Words values = tree_.folders().has_links() || !BehindLinks(each).empty()
                             ? Words{stage.each}
                             : ValuesAmong(stage, products);
    missing.globs.insert(missing.globs.end(), values.begin(), values.end());
    missing.has_failure |= above != nullptr ? above->has_failure : !node.is_open();
  }
  return missing;
}

// The user has put a file in the place of an old product, and names it.
bool Inputs::AdoptAsSource(const Input& input, const FileTree::Found& found) {
  if (found.omitted.size() != 1 || HasWildcard(input.pattern)) return false;
  const std::string& path = found.omitted.begin()->first;
  const Record::File* const file = record_.FindFile(path);
  if (file == nullptr || file->kind == rows::File::ARRIVING ||
      !S_ISREG(record_.folder().StampOf(WithoutEscapes(input.pattern)).mode) ||
      record_.IsWritten(path))
    return false;
  record_.MarkSource(path);
  return true;
}

// Another copy of the project has made these objects if they have labels, and other parameters
// would give a stage above their paths.
bool Inputs::AdoptAsProducts(uint32_t stages, const FileTree::Found& found) {
  if (found.unknown_objects.empty() || pipeline_.is_plain()) return false;
  std::map<std::string, uint32_t> makers;
  for (uint32_t stage = 0; stage < stages; ++stage) {
    for (const std::string& word : pipeline_.stages[stage].returned_by_others) {
      const StageGlob glob(pipeline_.stages[stage], word);
      for (const std::string& path : found.unknown_objects) {
        if (glob.Fits(path)) makers.emplace(path, stage);
      }
    }
  }
  Words paths;
  for (const auto& [path, stage] : makers) paths.push_back(path);
  ObjectLabels labels(record_.folder());
  labels.Foresee(std::move(paths));
  std::erase_if(makers, [&](const auto& maker) { return labels.Of(maker.first) == 0; });
  for (const auto& [path, stage] : makers) record_.MarkOfOtherCopy(path, stage);
  return !makers.empty();
}

absl::Status Inputs::FaultOf(const Input& input, const FileTree::Found& found) const {
  const bool is_too_large = input.use == Input::Use::kSend && found.paths.size() > kFilesPerListMax;
  if (found.error.empty() && !found.paths.empty() && !is_too_large) return absl::OkStatus();
  const bool is_glob = HasWildcard(input.pattern);
  const std::string path = WithoutEscapes(input.pattern);
  std::string shown = PathText(is_glob ? input.pattern : path);
  if (const RemoteFolder* remote = RemoteFolderOfPattern(pipeline_.remotes, input.pattern))
    absl::StrAppend(&shown, " (in ", remote->url(), ")");
  const char* const producers = pipeline_.is_plain() ? "no task" : "no stage above";
  std::string why = found.error;
  if (found.later_producer != kNoNode) {
    why =
        absl::StrCat(why, " is an input here, but ", name_of_(found.later_producer),
                     " returns it. A stage sees only sources and the products of stages above it; "
                     "rename the product or move its stage up. If it is an old product, delete it");
  } else if (is_too_large) {
    why = absl::StrCat(shown, " has more than ", kFilesPerListMax,
                       " files; merge them in two stages, or use scratch = false");
  } else if (why.empty() && pipeline_.settings[input.settings].allows_empty &&
             (IsOpen(input.pattern) || input.use == Input::Use::kEach)) {
    return absl::OkStatus();
  } else if (why.empty() && LooksLikeUrl(absl::StrReplaceAll(path, {{":/", "://"}}))) {
    const std::string own =
        PathOfUrl(pipeline_.remotes, absl::StrReplaceAll(path, {{":/", "://"}}));
    why = "a path cannot be a URL; " +
          (own.empty()
               ? R"(give its folder a name under [remote], as in reads = "s3://BUCKET/PREFIX")"
               : absl::StrCat("write ", PathText(own), " instead"));
  } else if (why.empty() && MayNameLogs(pipeline_, input)) {
    why = shown +
          " has no files besides logs, which are never inputs; to read such a file, let its script "
          "write it, and name it in 'return'";
  } else if (why.empty() && found.omitted.contains(path) && record_.MayBeOfOtherSettings(path)) {
    why = absl::StrCat(shown, " is a product of other parameter values, which ", producers,
                       " returns now. To use it as a source, copy it to another name");
  } else if (why.empty() && !found.omitted.empty()) {
    const auto& [first, stage] = *found.omitted.begin();
    why = first == path || record_.IsWritten(first)
              ? absl::StrCat(shown, first == path ? " is a leftover" : " has only leftovers",
                             " of an earlier run, which ", producers,
                             " returns. To use such a file as a source, copy it to another name",
                             first == path ? "" : kAllowEmpty)
              : absl::StrCat(shown, " has no files. It leaves out ", PathText(first),
                             WhyLeftOut(pipeline_, stage));
  } else if (why.empty() && (is_glob || input.use == Input::Use::kEach)) {
    why = absl::StrCat(shown, " matches no ", input.pattern.ends_with('/') ? "folder" : "file",
                       ", and ", producers, " returns one", kAllowEmpty);
  } else if (why.empty()) {
    // All files of the folder may be excluded.
    if (S_ISDIR(record_.folder().StampOf(path).mode)) return absl::OkStatus();
    why = absl::StrCat(shown, " does not exist, and ", producers, " returns it");
  }
  const Settings& settings = pipeline_.settings[input.settings];
  const Stage& stage = pipeline_.stages[settings.stage];
  const bool was_sent =
      input.use == Input::Use::kWatch && !settings.has_scratch() && !stage.lines.contains("watch");
  const char* const key = kKeysOfUses[was_sent ? 0 : static_cast<int>(input.use)];
  return pipeline_.Fault(pipeline_.is_plain() ? input.line : stage.LineOf(key),
                         absl::StrCat("stage '", stage.name, "': ", why));
}

// A task in place would read the omitted files too.
absl::Status Inputs::CheckInPlace(const FileTree::Omitted& omitted) const {
  for (const auto& [path, stage] : omitted) {
    const Record::File* const file = record_.FindFile(path);
    if (file != nullptr && file->kind == rows::File::LOG) continue;
    if (record_.IsWritten(path) && record_.MayBeOfOtherSettings(path)) {
      return absl::FailedPreconditionError(
          absl::StrCat("with scratch = false, the task would read ", PathText(path),
                       ", a product of other parameter values; delete it, or give each setting a "
                       "folder of its own, as in "
                       "out/${NAME}/"));
    }
    return absl::FailedPreconditionError(absl::StrCat(
        "with scratch = false, the task would read ",
        record_.IsWritten(path)
            ? absl::StrCat("a leftover of an earlier run; delete ", PathText(path),
                           " and any others with fanmill pipeline clean")
            : absl::StrCat(PathText(path), ", which is no input", WhyLeftOut(pipeline_, stage))));
  }
  return absl::OkStatus();
}

std::set<uint32_t> Inputs::GuessParents(uint32_t index, bool needs_placeholder) const {
  const Stage& stage = pipeline_.stages[index];
  std::set<uint32_t> parents;
  for (const std::string& name : stage.ties.after) {
    if (!needs_placeholder) parents.insert(*pipeline_.FindStage(name));
  }
  for (const std::string& word : stage.ties.Inputs()) {
    if (needs_placeholder && InBraces(word).empty()) continue;
    const StageGlob read(stage, word);
    const auto overlaps = [&](const StageGlob& glob) {
      return MayOverlap(read.parts(), glob.parts());
    };
    for (uint32_t above = 0; above < index; ++above) {
      if (std::ranges::any_of(tree_.ReturnsOf(above), overlaps)) parents.insert(above);
    }
  }
  return parents;
}

}  // namespace fanmill::pipeline
