#include "pipeline/graph/graph.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <string_view>
#include <unordered_map>

#include "absl/strings/str_cat.h"
#include "lib/client/path_candidates.h"
#include "lib/command/template.h"
#include "lib/remote/temporary_folder.h"
#include "pipeline/file/keys.h"
#include "pipeline/graph/depth_first.h"

namespace fanmill::pipeline {
namespace {

using State = Vertex::State;
using Type = Vertex::Type;
using Use = Input::Use;

constexpr size_t kFailuresKeptMax = 1000;
constexpr size_t kCycleShownMax = 10;

}  // namespace

Graph::Graph(Definition& pipeline, Record& record)
    : pipeline_(pipeline),
      record_(record),
      tree_(pipeline, record),
      inputs_(pipeline, record, tree_, dag_, std::bind_front(&Graph::NameOf, this),
              [this](NodeId id) { return ReturnsOf(pipeline_, task(id)); }),
      counts_(pipeline.settings.size()),
      has_temporary_(std::ranges::any_of(pipeline.settings, &Settings::is_temporary)) {}

absl::Status Graph::Begin() {
  if (has_temporary_) dag_.ListSuccesses();
  const uint32_t stages = pipeline_.stages.size();
  for (uint32_t stage = 0; stage < stages; ++stage) {
    dag_.Add({.type = Type::kValues, .stage = stage});
    dag_.Connect(ValuesOf(stage), dag_.Add({.type = Type::kEnd, .stage = stage}));
  }
  if (pipeline_.is_plain()) {
    if (absl::Status added = BeginPlain(); !added.ok()) return added;
  }
  for (uint32_t stage = 0; stage < stages && !pipeline_.is_plain(); ++stage) {
    if (absl::Status added = remote_.AddStage(stage); !added.ok()) return added;
  }
  remote_.Foresee();
  for (uint32_t stage = 0; stage < stages; ++stage) BeginStage(stage);
  Settle();
  return CheckCycle();
}

// The paths without placeholders get their nodes at once, so that a missing source shows early.
void Graph::BeginStage(uint32_t index) {
  const Stage& stage = pipeline_.stages[index];
  if (pipeline_.is_plain()) return dag_.End(ValuesOf(index), State::kDone);
  std::string source = stage.each.empty() ? WithEscapes(stage.options.file) : stage.each;
  if (CleanPattern(pipeline_.folder, true, source).ok()) {
    const NodeId files =
        InputOf(source, index, stage.line, stage.each.empty() ? Use::kArgFile : Use::kEach);
    dag_.Connect(files, ValuesOf(index));
    Advance(files);
  }
  Advance(ValuesOf(index));
  if (!dag_[ValuesOf(index)].is_open()) return;
  const auto refuse = [&](const char* key, const std::string& why) {
    stage_faults_.emplace(
        index, pipeline_.Fault(stage.LineOf(key), absl::StrCat("stage '", stage.name, "': ", why)));
  };
  const Template script({{stage.run}, true, "{}", false, {}}, KeyName("COMMAND"));
  if (!script.error().empty()) refuse("run", script.error());
  for (const Use use : {Use::kSend, Use::kWatch}) {
    for (std::string word : use == Use::kSend ? stage.ties.sent : stage.ties.watched) {
      if (!IsOpen(word) && word != "." && std::ranges::count(stage.ties.returned, word) > 0) {
        refuse("return",
               PathText(word) + " is both an input and a product; give the product another name");
      }
      if (InBraces(word).empty() && CleanPattern(pipeline_.folder, true, word).ok())
        dag_.Connect(InputOf(word, index, stage.line, use), EndOf(index));
    }
  }
}

absl::Status Graph::BeginPlain() {
  std::unordered_map<std::string_view, NodeId> ids;
  std::deque<std::pair<NodeId, Words>> after;
  size_t edges = 0;
  for (auto& tasks = pipeline_.tasks; !tasks.empty(); tasks.pop_front()) {
    Ties& ties = tasks.front().ties;
    edges += ties.sent.size() + ties.watched.size() + ties.after.size();
    if (edges > kEdgesMax) return pipeline_.Fault(tasks.front().task.line, kTooManyEdges);
    NodeId id = 0;
    absl::Status added = AddTask(tasks.front(), id);
    if (const auto [twin, is_new] = ids.emplace(task(id).id, id); !is_new) {
      return pipeline_.Fault(task(id).line, absl::StrCat("duplicate id: ", NameOf(twin->second),
                                                         " exists already; rename one of them"));
    }
    if (!added.ok()) return added;
    if (!ties.after.empty()) after.emplace_back(id, std::move(ties.after));
  }
  for (const auto& [id, names] : after) {
    for (const std::string& name : names) {
      const auto parent = ids.find(name);
      if (parent == ids.end())
        return pipeline_.Fault(task(id).line, absl::StrCat("task ", PathText(task(id).id),
                                                           ": after: unknown id ", PathText(name)));
      dag_.Connect(parent->second, id);
    }
  }
  return absl::OkStatus();
}

absl::Status Graph::Expand(uint32_t stage) {
  std::span<const std::string> matches;
  std::optional<TemporaryFolder> copies;
  for (const NodeId source : dag_[ValuesOf(stage)].parents) {
    if (!inputs_[source].fault.ok()) return inputs_[source].fault;
    const Input& input = inputs_[source];
    if (input.use == Use::kEach) matches = input.paths();
    if (input.use != Use::kArgFile || !record_.folder().IsRemote(WithoutEscapes(input.pattern)))
      continue;
    const std::string& copy = pipeline_.stages[stage].table_copy = copies.emplace() / "table";
    if (absl::Status fetched = remote_.FetchTable(WithoutEscapes(input.pattern), copy);
        !fetched.ok())
      return fetched;
  }
  auto tasks = TasksOfStage(pipeline_, stage, matches, kTasksMax - tasks_.size());
  if (!tasks.ok()) return tasks.status();
  std::set<NodeId> after;
  for (const std::string& name : pipeline_.stages[stage].ties.after)
    after.insert(EndOf(*pipeline_.FindStage(name)));
  for (NodeId id = 0; !tasks->empty(); tasks->pop_front()) {
    if (absl::Status added = AddTask(tasks->front(), id); !added.ok()) return added;
    for (const NodeId end : after) dag_.Connect(end, id);
  }
  for (const NodeId end : after) dag_.Connect(end, EndOf(stage));  // The stage may have no task.
  inputs_.AddMissingTasks(stage);
  return absl::OkStatus();
}

absl::Status Graph::AddTask(NewTask& made, NodeId& id) {
  const uint32_t stage = pipeline_.settings[made.task.settings].stage;
  absl::Status is_usable = remote_.AddTask(made);
  id = dag_.Add({.type = Type::kTask,
                 .is_wanted = dag_[ValuesOf(stage)].is_wanted,
                 .stage = stage,
                 .index = static_cast<uint32_t>(tasks_.size())});
  TaskNode& added = tasks_.emplace_back(TaskNode{std::move(made.task)});
  added.has_returns = !made.ties.returned.empty();
  record_.successes().NotePresent(added.id);
  added.is_declared = added.cost && !SettingsOf(id).spec.costs_only_rank();
  if (added.cost) added.cost = std::min(*added.cost, kCostMax);
  ++counts_[added.settings].all;
  has_counts_ = false;
  dag_.Connect(ValuesOf(stage), id);
  dag_.Connect(id, EndOf(stage));
  if (!is_usable.ok()) return is_usable;
  for (const Use use : {Use::kSend, Use::kWatch}) {
    for (std::string& pattern : use == Use::kSend ? made.ties.sent : made.ties.watched) {
      dag_.Connect(InputOf(std::move(pattern), added.settings, added.line, use), id);
    }
  }
  if (!pipeline_.is_plain() && pipeline_.is_strict && !SettingsOf(id).has_scratch())
    AwaitNamedProducts(id);
  Words& returned = made.ties.returned;
  for (size_t i = 0, count = returned.size(); i < count; ++i) {
    if (auto real = tree_.folders().RealPattern(returned[i])) returned.push_back(*std::move(real));
  }
  for (const std::string& pattern : returned) {
    if (IsOpen(pattern) && !tree_.IsSoftware(WithoutEscapes(pattern))) {
      inputs_.AddOpen(id, pattern);
    } else if (const auto rival = tree_.Promise(id, stage, WithoutEscapes(pattern))) {
      return pipeline_.Fault(
          pipeline_.is_plain() ? added.line : pipeline_.stages[stage].LineOf("return"),
          Conflict(id, *rival, WithoutEscapes(pattern)));
    }
  }
  return made.ties.log.empty() ? absl::OkStatus() : AddLog(id, made.ties.log);
}

// A task in place may read a product of a stage above without declaring it.
void Graph::AwaitNamedProducts(NodeId id) {
  const client::ScriptWords words = client::WordsOfShellScript(ScriptOf(pipeline_, task(id)));
  std::set<NodeId> producers = {ProducerOf(CleanPath(task(id).each).value_or(""))};
  for (const client::PathCandidate& word : client::PathCandidatesOf(words, {})) {
    producers.insert(ProducerOf(CleanPath(word.text).value_or("")));
    for (const std::string& folder : words.entered)
      producers.insert(ProducerOf(CleanPath(JoinPath(folder, word.text)).value_or("")));
  }
  for (const NodeId producer : producers) {
    if (producer != kNoNode && dag_[producer].stage < dag_[id].stage) dag_.Connect(producer, id);
  }
}

NodeId Graph::ProducerOf(std::string_view path) {
  for (; !path.empty(); path = FolderOf(path)) {
    if (const std::optional<NodeId> owner = tree_.OwnerOf(std::string(path))) return *owner;
  }
  return kNoNode;
}

absl::Status Graph::AddLog(NodeId id, const std::string& path) {
  logs_[id] = path;
  const std::optional<NodeId> rival = tree_.PromiseLog(id, path);
  if (!rival && !S_ISDIR(Stamp::Of(PathIn(pipeline_.folder, path)).mode)) return absl::OkStatus();
  return pipeline_.Fault(
      pipeline_.is_plain() ? task(id).line : pipeline_.stages[dag_[id].stage].LineOf("log"),
      absl::StrCat("the log ", PathText(path), " of task ", PathText(task(id).id), " is ",
                   !rival              ? "a folder"
                   : *rival == kNoNode ? "also an input (if it is an old log, delete it)"
                                       : "also a file of " + NameOf(*rival),
                   "; give each log a name of its own, with the task's values in it"));
}

// Without a scratch folder, no file travels.
NodeId Graph::InputOf(std::string pattern, uint32_t settings, uint32_t line, Use use) {
  if (use == Use::kSend && !pipeline_.settings[settings].has_scratch()) use = Use::kWatch;
  return inputs_.NodeOf({std::move(pattern), settings, line, use});
}

absl::Status Graph::FirstFault() const {
  for (const auto& [stage, fault] : stage_faults_) {
    if (dag_[ValuesOf(stage)].is_wanted) return fault;
  }
  for (NodeId id = 0; id < dag_.size(); ++id) {
    if (dag_[id].type == Type::kFiles && dag_[id].is_wanted &&
        absl::IsInvalidArgument(inputs_[id].fault))
      return inputs_[id].fault;
  }
  return absl::OkStatus();
}

std::optional<NodeId> Graph::TakeReady() {
  if (ready_.empty()) return std::nullopt;
  std::ranges::pop_heap(ready_, std::greater());
  const NodeId id = ready_.back().second;
  ready_.pop_back();
  return id;
}

void Graph::MarkSent(NodeId id) {
  if (std::exchange(dag_[id].state, State::kSent) == State::kWaiting)
    --counts_[task(id).settings].unsent;
}

void Graph::PutBack(NodeId id) {
  if (std::exchange(dag_[id].state, State::kWaiting) == State::kSent)
    ++counts_[task(id).settings].unsent;
  ready_.emplace_back(-dag_[id].rank, id);
  std::ranges::push_heap(ready_, std::greater());
}

absl::Status Graph::Admit(NodeId id, const FileSet& products, Record::Kind kind) {
  for (const FileAt& product : products) {
    const std::optional<std::string> real = tree_.folders().RealPath(product.path);
    absl::Status claimed =
        real ? Claim(id, {*real, {}, product.link}, product.path) : absl::OkStatus();
    if (claimed.ok()) claimed = Claim(id, product, product.path);
    if (!claimed.ok()) return claimed;
  }
  for (const FileAt& product : products) Mark(id, product.path, kind);
  return absl::OkStatus();
}

absl::Status Graph::Claim(NodeId id, const FileAt& file, const std::string& name) {
  const std::optional<NodeId> rival =
      IsWithin(file.path, ".fanmill") ? kNoNode : tree_.Add(id, dag_[id].stage, file);
  if (rival) return absl::InvalidArgumentError(Conflict(id, *rival, file.path));
  if (SettingsOf(id).is_temporary && file.is_file()) tree_.MarkTemporary(file.path, name);
  return absl::OkStatus();
}

void Graph::Mark(NodeId id, const std::string& path, Record::Kind kind) {
  record_.MarkProduct(path, dag_[id].stage, kind);
  if (!tree_.folders().has_links()) return;
  if (const auto real = tree_.folders().RealPath(path))
    record_.MarkProduct(*real, dag_[id].stage, kind);
}

void Graph::End(NodeId id, State state) {
  MarkSent(id);
  if (state == State::kDone) ++ok_count_;
  dag_.End(id, state);
  Settle();
}

void Graph::Fail(NodeId id, const std::string& cause, const std::string& log) {
  if (dag_[id].is_wanted) ++failed_count_;
  if (failures_.size() < kFailuresKeptMax && dag_[id].is_wanted) {
    failures_.emplace_back().set_cause(cause);
    failures_.back().set_log(log);
    failures_.back().set_id(dag_[id].is_task() ? task(id).id
                                               : pipeline_.stages[dag_[id].stage].name);
  }
  dag_[id].is_task() ? End(id, State::kFailed) : dag_.End(id, State::kFailed);
}

void Graph::FailBlockedGoal() {
  for (NodeId id = 0; find_needed_ && failures_.empty() && id < dag_.size(); ++id) {
    const Vertex& node = dag_[id];
    if (node.is_task() && node.is_wanted && !node.has_succeeded())
      Fail(id, "it needs a task that --until has left out; name that one too, or drop --until");
  }
}

// A new task is released when its stage's values are done, and new files need a first look.
void Graph::Settle() {
  for (bool moves = true; moves;) {
    remote_.Foresee();
    for (; advanced_ < dag_.size(); ++advanced_) {
      if (dag_[advanced_].type == Type::kFiles) Advance(advanced_);
    }
    const std::vector<NodeId> released = dag_.TakeReleased();
    for (const NodeId id : released) Advance(id);
    moves = !released.empty();
    if (moves || !find_needed_ || judged_ == dag_.size()) continue;
    DropUnneeded();
    moves = true;
  }
  const std::vector<NodeId> skipped = dag_.TakeSkipped();
  if (!has_counts_) return CountUnsent();
  for (const NodeId id : skipped) {
    if (dag_[id].is_task() && dag_[id].is_wanted) --counts_[task(id).settings].unsent;
  }
}

void Graph::Advance(NodeId id) {
  const Vertex& node = dag_[id];
  if (node.state != State::kWaiting || node.missing > 0) return;
  if (node.type == Type::kFiles) return inputs_.Advance(id);
  if (node.is_task()) return node.is_wanted ? PutBack(id) : void();
  const absl::Status expanded = node.type == Type::kValues ? Expand(node.stage) : absl::OkStatus();
  if (expanded.ok()) return dag_.End(id, State::kDone);
  stage_faults_.emplace(node.stage, expanded);
  Fail(id, std::string(expanded.message()));
}

void Graph::KeepOnly(std::function<std::vector<bool>()> find_needed) {
  find_needed_ = std::move(find_needed);
  DropUnneeded();
  std::erase_if(failures_, [this](const rows::Failure& failure) {
    return !dag_[ValuesOf(*pipeline_.FindStage(failure.id()))].is_wanted;
  });
  failed_count_ = failures_.size();
  Settle();
}

void Graph::DropUnneeded() {
  // An input that still waits for others lacks its edges from the new tasks.
  for (NodeId id = 0; id < dag_.size(); ++id) {
    const Vertex& node = dag_[id];
    if (node.type == Type::kFiles && node.is_open() && node.is_wanted && node.missing > 0)
      inputs_.Advance(id);
  }
  const std::vector<bool> needed = find_needed_();
  for (; judged_ < dag_.size(); ++judged_) dag_[judged_].is_wanted = needed[judged_];
  for (NodeId id = 0; id < dag_.size(); ++id) {
    const Vertex& node = dag_[id];
    if (node.is_tolerant && node.is_open() && node.is_wanted) dag_.DropUnwantedParents(id);
  }
  std::erase_if(ready_, [this](const auto& entry) { return !dag_[entry.second].is_wanted; });
  std::ranges::make_heap(ready_, std::greater());
  has_counts_ = false;
}

void Graph::CountUnsent() {
  has_counts_ = true;
  for (Counts& counts : counts_) counts.unsent = 0;
  for (NodeId id = 0; id < dag_.size(); ++id) {
    if (dag_[id].is_task() && dag_[id].is_wanted && dag_[id].state == State::kWaiting)
      ++counts_[task(id).settings].unsent;
  }
}

void Graph::Rank(const std::vector<NodeId>& order, absl::FunctionRef<Duration(NodeId)> weight_of) {
  for (const NodeId id : order | std::views::reverse) {
    Vertex& node = dag_[id];
    if (!node.is_open()) continue;
    node.rank = {};
    if (!node.is_wanted) continue;
    for (const NodeId child : node.children) {
      if (dag_[child].is_open()) node.rank = std::max(node.rank, dag_[child].rank);
    }
    if (node.is_task() || node.type == Type::kValues)
      node.rank += std::clamp(weight_of(id), Micros(1), kCostMax);
  }
  // A new search would leave the temporary files of half-served readers behind.
  if (std::exchange(ranked_, dag_.size()) != dag_.size() && has_temporary_)
    depth_first_ =
        OrderDepthFirst(dag_, order, [this](NodeId id) { return SettingsOf(id).is_temporary; });
  std::erase_if(depth_first_, [this](NodeId id) { return !dag_[id].is_open(); });
  RankInOrder(dag_, depth_first_);
  for (auto& [rank, id] : ready_) rank = -dag_[id].rank;
  std::ranges::make_heap(ready_, std::greater());
}

void Graph::ShiftRank(NodeId id, Duration change) {
  if (depth_first_.empty()) dag_[id].rank = std::max(dag_[id].rank + change, Micros(1));
}

absl::Status Graph::CheckCycle() const {
  std::vector<NodeId> cycle = dag_.FindCycle();
  if (cycle.empty()) return absl::OkStatus();
  std::erase_if(cycle, [this](NodeId id) { return dag_[id].type == Type::kEnd; });
  std::ranges::rotate(
      cycle, std::ranges::find_if(cycle, [this](NodeId id) { return dag_[id].is_task(); }));
  cycle.push_back(cycle[0]);
  std::string text = "a cycle: task " + PathText(task(cycle[0]).id);
  for (size_t i = 1; i < std::min(cycle.size(), 2 * kCycleShownMax); ++i) {
    if (dag_[cycle[i - 1]].is_task()) text += i == 1 ? " waits for " : ", which waits for ";
    text += dag_[cycle[i]].is_task() ? NameOf(cycle[i])
                                     : PathText(WithoutEscapes(inputs_[cycle[i]].pattern)) + " of ";
  }
  return pipeline_.Fault(
      task(cycle[0]).line,
      text + (cycle.size() > 2 * kCycleShownMax ? "..." : "") + "; remove one of these edges");
}

std::string Graph::NameOf(NodeId id) const {
  return absl::StrCat("task ", PathText(task(id).id), " (line ", task(id).line, ")");
}

std::string Graph::Conflict(NodeId id, NodeId rival, const std::string& path) const {
  if (rival != kNoNode) {
    return absl::StrCat(NameOf(rival), " and ", NameOf(id), " both return ", PathText(path),
                        "; give each product a name of its own");
  }
  if (tree_.IsSoftware(path)) {
    return absl::StrCat(
        NameOf(id), " returns ", PathText(path),
        ", which is software of this pipeline; build the software in a pipeline of its own");
  }
  if (path == PartOf(pipeline_.shown, Placeholder::Part::kLast))
    return absl::StrCat(NameOf(id), " would replace ", PathText(path),
                        "; give the product another name");
  return absl::StrCat(NameOf(id), " returns ", PathText(path),
                      ", which is an input of its own stage or of a stage above; give the product "
                      "another name. If it is an old product, delete it");
}

}  // namespace fanmill::pipeline
