#include "pipeline/graph/project.h"

#include <fcntl.h>

#include <cerrno>
#include <future>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "batch/options/remote.h"
#include "lib/core/status_macros.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"
#include "lib/transfer/file_fault.h"
#include "pipeline/graph/goals.h"

namespace fanmill::pipeline {
namespace {

// The references to the object stay valid.
template <typename Object, typename... Arguments>
void Renew(Object& object, Arguments&... arguments) {
  std::destroy_at(&object);
  std::construct_at(&object, arguments...);
}

absl::Status UnknownName(const Definition& pipeline, const char* option, const std::string& name) {
  const bool may_be_stage = name.find_first_of(":/.") == std::string::npos;
  return absl::NotFoundError(
      absl::StrCat(option, ": ",
                   may_be_stage ? std::string(pipeline.FindStage(name).status().message())
                                : "unknown stage, task or product " + PathText(name),
                   " (fanmill pipeline plan --json lists the known tasks and products)"));
}

// A flight of an earlier driver with other URLs must not count, so the digests cover them.
absl::Status AddRemotes(const rows::Order& order, Definition& pipeline) {
  pb::Remotes& remotes = pipeline.remotes;
  if (remotes.folders().empty()) return absl::OkStatus();
  remotes.set_token(order.run());
  absl::Status status = cli::OpenRemotes(pipeline.folder, remotes);
  for (Settings& settings : pipeline.settings) {
    if (!settings.has_scratch()) continue;
    *settings.spec.mutable_files()->mutable_remote() = remotes;
    for (const RemoteFolder& folder : remotes.folders())
      settings.digest = Digest::Of({settings.digest.view(), folder.path(), folder.url()});
  }
  return status;
}

bool TakeAll(NodeId, const Decision&) { return true; }

absl::Status CheckSecretsStaySecret(const Definition& pipeline) {
  for (const std::string& entry : pipeline.used_variables) {
    const std::string name = entry.substr(0, entry.find('='));
    if (!pipeline.secrets.contains(name)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat(PathText(pipeline.shown), ": ", name,
                     " is a secret, but a stage would store its value; name it in the key 'secret' "
                     "of each stage that uses it, and not in 'env'"));
  }
  return absl::OkStatus();
}

}  // namespace

std::string PathOfOwnFile(const std::string& file, const char* suffix) {
  return absl::StrCat(std::string(FolderOf(file)), "/.fanmill/",
                      PartOf(file, Placeholder::Part::kLast), suffix);
}

absl::StatusOr<FileDescriptor> OpenPipeline(const std::string& path, const std::string& shown) {
  FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (file.get() < 0 || !S_ISREG(Stamp::Of(file.get()).mode)) {
    const std::string why = file.get() < 0 ? ErrorText(errno) : "it is not a regular file";
    return absl::InvalidArgumentError(
        absl::StrCat("cannot read the pipeline ", PathText(shown), ": ", why,
                     shown.ends_with(".toml") || shown.ends_with(".jsonl")
                         ? ""
                         : "; if it is the goal, write --until before it",
                     "; see fanmill pipeline --help"));
  }
  return file;
}

Project::Project(Definition read, Record recorded, uint64_t run)
    : pipeline(std::move(read)), record(std::move(recorded)) {
  wishes.run = run;
  record.SetStages(pipeline);
}

absl::StatusOr<std::unique_ptr<Project>> Project::Load(const rows::Order& order,
                                                       const std::string& text,
                                                       const std::string& shown) {
  const absl::StatusOr<FileDescriptor> file = OpenPipeline(text, shown);
  if (!file.ok()) return file.status();
  Definition pipeline;
  pipeline.shown = shown;
  pipeline.folder = PartOf(order.file(), Placeholder::Part::kFolder);
  pipeline.environment.assign(order.variables().begin(), order.variables().end());
  pipeline.assignments.assign(order.assignments().begin(), order.assignments().end());
  pipeline.is_strict = order.is_strict();
  Record record(PathOfOwnFile(order.file(), ".record"), pipeline.folder);
  std::promise<pb::Remotes> remotes;
  std::future<absl::Status> recorded = std::async([&record, known = remotes.get_future().share()] {
    return record.Read([&known]() -> const pb::Remotes& { return known.get(); });
  });
  absl::Status status = (pipeline.is_plain() ? ReadPlain : ReadToml)(file->get(), pipeline);
  status.Update(
      cli::AddRemoteOptions({order.remotes().begin(), order.remotes().end()}, pipeline.remotes));
  remotes.set_value(pipeline.remotes);
  status.Update(recorded.get());
  if (status.ok()) status = CheckSecretsStaySecret(pipeline);
  if (status.ok()) status = AddRemotes(order, pipeline);
  if (!status.ok()) return status;
  auto project = std::make_unique<Project>(std::move(pipeline), std::move(record), order.run());
  if (project->graph.has_temporary() || !project->pipeline.is_plain())
    project->original_ = project->pipeline;
  project->ReadTables();
  const std::future<void> looked = std::async(&Versions::LookAhead, &project->versions);
  status = project->graph.Begin();
  looked.wait();
  if (status.ok()) status = project->Select(order, text != order.file());
  if (status.ok()) project->record.ForeseeObjects(false);
  if (absl::Status fault = project->record.folder().fault(); !fault.ok()) return fault;
  if (!status.ok()) return status;
  return project;
}

// A driver, which reads a copy, may lack the variables that the activation had in `submit`.
absl::Status Project::Select(const rows::Order& order, bool is_driver) {
  Words forced(order.forced().begin(), order.forced().end());
  Words until(order.until().begin(), order.until().end());
  Words accepted(order.accepted().begin(), order.accepted().end());
  const auto take = [&] {
    wishes.forced.Take(graph, forced);
    wishes.until.Take(graph, until);
    wishes.accepted.Take(graph, accepted);
    return forced.empty() && until.empty() && accepted.empty();
  };
  if (take()) {
    KeepGoals();
    return ReadSoftware(!is_driver);
  }
  // The reusable tasks may reveal further ones.
  if (!pipeline.is_plain()) {
    if (absl::Status read = ReadSoftware(!is_driver); !read.ok()) return read;
    if (is_driver) {  // `submit` has found the ids.
      wishes.forced.TakeIds(pipeline, forced);
      wishes.until.TakeIds(pipeline, until);
      wishes.accepted.TakeIds(pipeline, accepted);
    } else {
      Preview(TakeAll);
      take();
    }
  }
  if (!until.empty()) return UnknownName(pipeline, "--until", until[0]);
  if (!accepted.empty()) return UnknownName(pipeline, "--accept", accepted[0]);
  if (!forced.empty()) return UnknownName(pipeline, "--force", forced[0]);
  return BeginRound();
}

absl::Status Project::ReadSoftware(bool activates) {
  for (Settings& settings : pipeline.settings) {
    if (!graph.dag()[ValuesOf(settings.stage)].is_wanted) continue;
    absl::Status read = software.Read(settings, activates);
    if (absl::IsInvalidArgument(read))
      return pipeline.Fault(settings.line, std::string(read.message()));
    if (!read.ok()) return read;
  }
  return absl::OkStatus();
}

void Project::KeepGoals() {
  if (wishes.until.HasLateTask(graph)) Preview(TakeAll);
  if (!wishes.until.empty())
    graph.KeepOnly([this] { return FindNeeded(graph, wishes.until.Nodes(graph)); });
}

void Project::Preview(absl::FunctionRef<bool(NodeId, const Decision&)> take) {
  std::vector<NodeId> open;
  while (const std::optional<NodeId> id = graph.TakeReady()) {
    const Decision decision = reuse.DecideWithoutKey(*id);
    if (decision.action != Decision::Action::kReuse) open.push_back(*id);
    if (!take(*id, decision)) break;
  }
  for (const NodeId id : open) graph.PutBack(id);
}

bool Project::NeedsRound() {
  if (!graph.has_temporary()) return false;
  // Some tasks still wait for others, but will run in any case.
  for (NodeId id = 0; id < graph.dag().size(); ++id) {
    const Vertex& node = graph.dag()[id];
    if (!node.is_task() || !node.is_open() || !node.is_wanted || node.missing == 0 ||
        wishes.accepted.Has(graph, id))
      continue;
    const std::string_view reason = reuse.Foresee(id).word;
    if (reason != "input" && reason != "after") temporaries.Require(id);
  }
  const size_t before = remade.size();
  for (const std::string& path : temporaries.Missing()) {
    if (remade.insert(path).second) ++rounds_[path];
  }
  return remade.size() > before;
}

absl::Status Project::CheckTargets() {
  if (!record.folder().has_remote()) return absl::OkStatus();
  std::set<std::string> certain;
  Preview([&](NodeId id, const Decision& decision) {
    if (decision.action == Decision::Action::kRun)
      certain = graph.remote().TargetsOf(graph.task(id).settings);
    return certain.empty();
  });
  std::set<std::string> possible;
  for (uint32_t index = 0; index < pipeline.settings.size(); ++index) {
    const uint32_t stage = pipeline.settings[index].stage;
    const Vertex& values = graph.dag()[ValuesOf(stage)];
    if (!values.is_wanted || (!values.is_open() && graph.UnsentWith(index) == 0)) continue;
    for (const std::string& folder : graph.remote().TargetsOf(index)) {
      const bool is_first_run = record.RecordedTasks(stage) == 0 && !copies.MayHaveAny(folder);
      (is_first_run ? certain : possible).insert(folder);
    }
  }
  RETURN_IF_ERROR(record.folder().fault());
  const auto check = [this](const std::string& folder) {
    return cli::CheckRemoteTargets(pipeline.remotes, {WithEscapes(folder)});
  };
  for (const std::string& folder : certain) RETURN_IF_ERROR(check(folder));
  for (const std::string& folder : possible) {
    absl::Status checked = check(folder);
    if (FaultOf(checked) != FileFault::kStore) {
      RETURN_IF_ERROR(checked);
      continue;
    }
    cli::Say(absl::StrCat(checked.message(), ". The run goes on, because it may only have to read ",
                          PathText(folder)));
  }
  return absl::OkStatus();
}

absl::Status Project::BeginRound() {
  deleter.Finish();
  const std::deque<Settings> used = std::move(pipeline.settings);
  pipeline = original_.value();
  for (size_t i = 0; i < used.size(); ++i) {
    if (used[i].spec.has_software())
      *pipeline.settings[i].spec.mutable_software() = used[i].spec.software();
  }
  versions.Reset();
  software.ForgetGraph();
  copies.OnNewRound();
  Renew(graph, pipeline, record);
  Renew(temporaries, graph, record, wishes.until);
  Renew(reuse, graph, record, versions, software, temporaries, copies, wishes, remade);
  ReadTables();
  absl::Status begun = graph.Begin();
  if (begun.ok()) KeepGoals();
  return begun;
}

// An edit of a table during the run has to be noticed too.
void Project::ReadTables() {
  for (const Stage& stage : pipeline.stages) {
    const std::string table = CleanPath(stage.options.file).value_or(stage.options.file);
    if (!table.empty()) versions.Of(table).IgnoreError();
  }
}

}  // namespace fanmill::pipeline
