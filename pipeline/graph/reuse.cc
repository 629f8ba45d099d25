#include "pipeline/graph/reuse.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "lib/transfer/listing.h"
#include "pipeline/graph/folder_rest.h"
#include "pipeline/graph/software_versions.h"
#include "pipeline/graph/success.h"

namespace fanmill::pipeline {
namespace {

// Returns true if the file stems from a task that has not succeeded.
bool IsPartial(const Record::File* file, const Digest& digest) {
  return file != nullptr && file->stage != Record::kSource &&
         (file->kind == rows::File::ARRIVING ||
          (file->kind != rows::File::PRODUCT && file->written == MarkOf(digest)));
}

}  // namespace

void Reuse::VoidForced() {
  const Dag& dag = graph_.dag();
  for (const uint32_t stage : wishes_.forced.stages) {
    if (dag[EndOf(stage)].is_wanted) record_.Void(stage, wishes_.run);
  }
  for (const auto& [id, stage] : wishes_.forced.tasks) {
    if (dag[EndOf(stage)].is_wanted) record_.successes().Void(id, wishes_.run);
  }
  for (NodeId id = 0; !wishes_.forced.empty() && id < dag.size(); ++id) {
    if (!dag[id].is_task() || !dag[id].is_wanted || !wishes_.forced.Has(graph_, id)) continue;
    record_.successes().Void(graph_.task(id).id, wishes_.run);
    // A success without a key also keeps those of other copies away.
    if (rows::Success none;
        record_.folder().has_remote() && !record_.successes().FindById(graph_.task(id).id, none)) {
      none.set_id(graph_.task(id).id);
      none.set_stage(graph_.pipeline().stages[dag[id].stage].name);
      for (const std::string& pattern : ReturnsOf(graph_.pipeline(), graph_.task(id)))
        record_.AddUrl(LiteralStart(pattern), none);
      record_.Add(none);
    }
  }
}

Decision Reuse::Decide(NodeId id) {
  absl::Status described = Describe(id, now_);
  if (described.ok() && HasImplied(id))
    described = implied_.Describe(id, *now_.mutable_implied(), awaited_);
  if (!described.ok()) return Undecided(described);
  Decision decision = CheckSuccess(id);
  if (decision.action == Decision::Action::kRun && !RunsAnyway(id) &&
      wishes_.accepted.Has(graph_, id))
    decision = Accept(id).value_or(decision);
  if (decision.action == Decision::Action::kRun && HasImplied(id))
    implied_.OnRun(id, now_.implied());
  return decision;
}

Decision Reuse::DecideWithoutKey(NodeId id) {
  const bool runs = record_.successes().IsNew(graph_.task(id)) &&
                    !wishes_.accepted.Has(graph_, id) && !copies_.MayHave(id) &&
                    std::ranges::all_of(graph_.dag()[id].parents,
                                        [this](NodeId parent) { return IsReadable(parent); });
  return runs ? Decision{Decision::Action::kRun, Foresee(id)} : Decide(id);
}

bool Reuse::IsReadable(NodeId input) {
  if (graph_.dag()[input].type != Vertex::Type::kFiles || readable_.contains(input)) return true;
  const Input& files = graph_.inputs()[input];
  const TemporaryNames& temporary = graph_.inputs().TemporariesOf(input);
  const bool is_readable =
      files.fault.ok() && std::ranges::all_of(files.paths(), [&](const std::string& path) {
        return temporary.contains(path) || record_.folder().IsRemote(path) ||
               access(PathIn(graph_.pipeline().folder, path).c_str(), R_OK) == 0;
      });
  if (is_readable && !files.is_one_file) readable_.insert(input);
  return is_readable;
}

Decision Reuse::CheckSuccess(NodeId id) {
  const bool is_known = record_.successes().FindFor(graph_.task(id), last_);
  if (is_known && last_.key() != now_.key()) Upgrade(id, last_);
  const bool is_same = is_known && last_.key() == now_.key();
  if (RunsAnyway(id) && !(is_same && last_.run() == wishes_.run)) return RunFor(Foresee(id));
  if (is_known && last_.key().empty()) return RunFor({"forced"});
  // The task may have had another name, or other parameters in between.
  rows::Success other;
  const bool has_other =
      !is_same && record_.successes().FindByKey(now_.key(), other) && other.run() != wishes_.run;
  if (has_other) last_ = std::move(other);
  const bool has_key = is_same || has_other;
  const std::optional<Reason> stale = has_key ? FindStaleImplied() : std::nullopt;
  Decision own = stale     ? RunFor(*stale)
                 : has_key ? TakeOwn(id)
                           : RunFor(is_known ? Compare(id, last_, now_) : Reason{"new"});
  if (own.action != Decision::Action::kRun || RunsAnyway(id)) return own;
  return TakeShared(id, is_known, stale.has_value()).value_or(own);
}

// A change during the task repeats it only in the next run.
std::optional<Reason> Reuse::FindStaleImplied() const {
  if (!last_.has_implied() || !now_.has_implied()) return std::nullopt;
  return CompareImplied(last_.implied(), now_.implied(), [this](const rows::Implied::Input& input) {
    return last_.run() != wishes_.run || input.state() != rows::Implied::CHANGED;
  });
}

// A sent task may have written to the data that it names, so those must not void its ticket.
Decision Reuse::RunFor(Reason reason) const {
  Digest key = Digest::From(now_.key());
  for (const rows::Implied::Input& input : now_.implied().inputs()) {
    if (input.kind() != rows::Implied::DATA) key = Digest::Of({key.view(), input.digest()});
  }
  return {Decision::Action::kRun, std::move(reason), key};
}

// Reuses the success in `last_` if its products are intact.
Decision Reuse::TakeOwn(NodeId id) {
  FileSet products;
  const absl::StatusOr<std::optional<Reason>> changed = CheckProducts(id, products);
  if (!changed.ok()) return Undecided(changed.status());
  if (changed->has_value()) return RunFor(**changed);
  const std::string rest = last_.run() == wishes_.run ? "" : FindRest(id, products);
  if (!rest.empty()) return RunFor({"output", rest});
  if (const absl::Status admitted = graph_.Admit(id, products, rows::File::PRODUCT); !admitted.ok())
    return Undecided(admitted);
  const bool adopts = now_.has_implied() && !last_.has_implied();
  if (adopts) *last_.mutable_implied() = now_.implied();
  if (adopts || last_.id() != now_.id() || last_.stage() != now_.stage()) {
    last_.set_id(now_.id());
    last_.set_stage(now_.stage());
    record_.Add(last_);
  }
  End(id, last_);
  return {Decision::Action::kReuse};
}

// With `is_stale`, an implied input has changed, which an older success cannot show.
std::optional<Decision> Reuse::TakeShared(NodeId id, bool is_known, bool is_stale) {
  const std::optional<rows::SharedSuccess> shared = copies_.Find(id, now_.key(), remade_);
  if (!shared) return std::nullopt;
  const rows::Implied implied = WithNamesOf(now_.implied(), shared->implied());
  const bool compares = shared->has_implied() && now_.has_implied();
  if (compares ? CompareImplied(implied, now_.implied()).has_value() : is_stale)
    return std::nullopt;
  FileSet products;
  for (const auto& product : shared->products()) products.push_back({product.path()});
  if (!FindRest(id, products).empty() || !record_.folder().fault().ok() ||
      !graph_.Admit(id, products, rows::File::PRODUCT).ok())
    return std::nullopt;
  if (compares) *now_.mutable_implied() = implied;
  const bool is_foreign = copies_.Adopt(id, *shared, now_) || !is_known;
  record_.Add(now_);
  End(id, now_);
  return Decision{Decision::Action::kReuse, {is_foreign ? "copy" : ""}};
}

// Returns a file that another version of the task's folders has added, or "".
std::string Reuse::FindRest(NodeId id, const FileSet& products) {
  const FolderRest rest = FindRestOfFolders(graph_, record_, id, products);
  if (!rest.own.empty()) return rest.own.front();
  ObjectLabels& labels = versions_.labels();
  labels.Foresee(rest.unknown);
  const auto labelled = std::ranges::find_if(
      rest.unknown, [&](const std::string& path) { return labels.Of(path) != 0; });
  return labelled == rest.unknown.end() ? "" : *labelled;
}

Words Reuse::FindAddedObjects() {
  Words added;
  for (const auto& [id, key] : with_remote_folders_) {
    if (!record_.successes().FindByKey(key.text(), last_)) continue;
    FileSet products;
    for (const rows::Hashed& product : last_.products()) products.push_back({product.name()});
    std::string rest = FindRest(id, products);
    if (record_.folder().IsRemote(rest)) added.push_back(std::move(rest));
  }
  return added;
}

// Returns nothing if the task lacks a product. The files get no mark, because no task has written
// them.
std::optional<Decision> Reuse::Accept(NodeId id) {
  if (!record_.successes().FindFor(graph_.task(id), last_)) last_.Clear();
  if (last_.run() == wishes_.run) return std::nullopt;
  const ProjectFolder& folder = record_.folder();
  FileSet products;
  for (const std::string& pattern : ReturnsOf(graph_.pipeline(), graph_.task(id))) {
    const std::string path = WithoutEscapes(pattern);
    if (IsOpen(pattern) || IsPartial(record_.FindFile(path), {})) return std::nullopt;
    const size_t before = products.size();
    for (const rows::Hashed& old : last_.products()) {
      if (!IsWithin(old.name(), path) || !IsDeleted(id, old.name())) continue;
      if (remade_.contains(old.name())) return std::nullopt;
      products.push_back({old.name(), {}, old.link()});
      if (products.back().is_file()) versions_.SetDeleted(old.name(), Digest::From(old.digest()));
    }
    // Another engine has deleted the product, so its digest stays empty until a reader needs it.
    if (products.size() == before && IsDeleted(id, path) && !remade_.contains(path)) {
      products.push_back({path});
      versions_.SetDeleted(path, {});
    }
    if (folder.Has(path) ? !folder.ListProduct(path, products).ok() : products.size() == before)
      return std::nullopt;
  }
  std::erase_if(products, [&](const FileAt& file) {
    return graph_.tree().OwnerOf(file.path).value_or(id) != id || file.path == graph_.LogOf(id);
  });
  if (std::ranges::all_of(products, &FileAt::is_folder)) return std::nullopt;
  const std::optional<rows::SharedSuccess> maker = copies_.FindMaker(id, products);
  if (!wishes_.accepted.tasks.contains(now_.id())) {
    auto stale =
        maker ? accept_rule_.Check(id, now_, *maker) : accept_rule_.Check(id, now_, products);
    if (stale) return RunFor(*std::move(stale));
  }
  absl::Status status = folder.fault();
  for (FileAt& product : products) {
    const absl::StatusOr<FileVersion> version =
        product.is_file() ? VersionOf(product.path) : FileVersion();
    status.Update(version.status());
    product.version = version.value_or(FileVersion());
    if (IsPartial(record_.FindFile(product.path), product.version.digest)) return std::nullopt;
  }
  if (status.ok()) status = graph_.Admit(id, products, rows::File::PRODUCT);
  if (!status.ok()) return Undecided(status);
  if (maker) {
    copies_.Adopt(id, *maker, now_);
    now_.clear_end_unix_us();  // This success is the later one.
  } else {
    AddProducts(products, now_);
    now_.set_identity(last_.id().empty() ? wishes_.run : IdentityOf(last_));
    now_.set_run_us(last_.run_us());
    now_.set_sample(last_.sample());
  }
  now_.set_accepted_by(wishes_.run);
  record_.Add(now_);
  End(id, now_);
  return Decision{Decision::Action::kReuse, {"accepted"}};
}

Decision Reuse::Undecided(const absl::Status& why) const {
  if (absl::IsUnavailable(why)) return {.action = Decision::Action::kAwaitHash, .path = awaited_};
  return {.action = Decision::Action::kFail, .fault = why};
}

std::string Reuse::HashOldProducts(NodeId id) {
  awaited_.clear();
  if (!record_.successes().FindFor(graph_.task(id), last_)) return "";
  for (const rows::Hashed& product : last_.products()) {
    if (!product.name().ends_with('/') && record_.StageOfFile(product.name()) != Record::kSource)
      VersionOf(product.name()).IgnoreError();
  }
  return awaited_;
}

Reason Reuse::Foresee(NodeId id) {
  const Dag& dag = graph_.dag();
  if (RunsAnyway(id)) return {wishes_.forced.Has(graph_, id) ? "forced" : "always"};
  if (!record_.successes().FindFor(graph_.task(id), last_)) return {"new"};
  if (last_.command() != graph_.task(id).command.view()) return {"command"};
  if (HasOtherSoftware(last_, graph_.SettingsOf(id)) && !HasFirstFormat(id, last_))
    return {"software", graph_.SettingsOf(id).software};
  for (const NodeId parent : dag[id].parents) {
    const Vertex& node = dag[parent];
    if (node.has_succeeded()) continue;
    if (node.type == Vertex::Type::kFiles)
      return {"input", WithoutEscapes(graph_.inputs()[parent].pattern)};
    return {"after",
            node.is_task() ? graph_.task(parent).id : graph_.pipeline().stages[node.stage].name};
  }
  return {"input"};
}

void Reuse::Succeed(NodeId id, const FileSet& products, const rows::Sample& sample) {
  versions_.OnTaskEnd();
  Describe(id, now_).IgnoreError();  // Decide has found all versions.
  AddProducts(products, now_);
  const bool is_known = record_.successes().FindFor(graph_.task(id), last_);
  if (!is_known) last_.Clear();
  if (HasImplied(id)) *now_.mutable_implied() = implied_.OnSuccess(id, last_.implied());
  // A task that makes the same temporary products again does not repeat those that come `after` it.
  if (graph_.SettingsOf(id).is_temporary && graph_.task(id).has_returns && is_known &&
      last_.key() == now_.key() && !FirstDifference(last_.products(), now_.products()))
    now_.set_identity(IdentityOf(last_));
  const TaskNode& task = graph_.task(id);
  now_.set_run(wishes_.run);
  now_.set_ready_unix_us(task.ready.count());
  now_.set_start_unix_us(task.start.count());
  now_.set_run_us(task.run.count());
  now_.set_end_unix_us(task.end.count());
  now_.set_sample(sample.SerializeAsString());
  record_.Add(now_);
  End(id, now_);
}

void Reuse::End(NodeId id, const rows::Success& success) {
  TaskNode& task = graph_.task(id);
  task.identity = IdentityOf(success);
  const bool has_run = success.run() == wishes_.run;
  if (has_run) {
    task.ready = Micros(success.ready_unix_us());
    task.start = Micros(success.start_unix_us());
    task.run = Micros(success.run_us());
    task.end = Micros(success.end_unix_us());
  }
  task.is_accepted = success.accepted_by() == wishes_.run;
  bool has_remote_folder = false;
  for (const rows::Hashed& product : success.products()) {
    remade_.erase(product.name());
    const bool is_folder = product.name().ends_with('/');
    has_remote_folder |= is_folder && record_.folder().IsRemote(product.name());
  }
  if (has_remote_folder) with_remote_folders_.emplace_back(id, Digest::From(success.key()));
  copies_.OnSuccess(id, success);
  graph_.End(id, has_run ? Vertex::State::kDone : Vertex::State::kReused);
  temporaries_.OnSuccess(id, success);
}

std::shared_ptr<const FileSet> Reuse::FilesOf(NodeId input) {
  if (const auto known = sets_.find(input); known != sets_.end()) {
    if (auto files = known->second.lock()) return files;
  }
  const auto files = std::make_shared<FileSet>();
  files->reserve(graph_.inputs()[input].paths().size());
  for (const std::string& path : graph_.inputs()[input].paths()) {
    files->push_back({path, VersionIn(input, path).value_or(FileVersion())});
  }
  if (graph_.dag()[input].children.size() > 1 && files->size() > 1) sets_[input] = files;
  return files;
}

absl::Status Reuse::Describe(NodeId id, rows::Success& success) {
  const Dag& dag = graph_.dag();
  const TaskNode& task = graph_.task(id);
  success.Clear();
  success.set_id(task.id);
  success.set_stage(graph_.pipeline().stages[dag[id].stage].name);
  success.set_command(task.command.text());
  std::map<std::string, std::string_view> variables;  // The last entry of a name counts.
  for (const std::string& entry : graph_.SettingsOf(id).spec.env())
    variables[entry.substr(0, entry.find('='))] = entry;
  if (graph_.SettingsOf(id).has_callers_path) variables.erase("PATH");  // Its programs count.
  for (const auto& [name, entry] : variables)
    AddHashed(*success.mutable_variables(), name, Digest::Of({entry}));
  if (const Settings& settings = graph_.SettingsOf(id); settings.spec.has_software())
    AddHashed(*success.mutable_inputs(), kSoftwareInput, SoftwareDigest(settings));
  absl::Status status;
  for (const NodeId parent : dag[id].parents) {
    const Vertex& node = dag[parent];
    // In a TOML file, a task waits for a single task only because of an implied input.
    if (node.type == Vertex::Type::kValues || (node.is_task() && !graph_.pipeline().is_plain()))
      continue;
    const absl::StatusOr<Digest> digest = DigestOf(parent);
    if (!digest.ok()) {
      status = digest.status();
    } else if (node.type == Vertex::Type::kFiles) {
      AddHashed(*success.mutable_inputs(), graph_.inputs()[parent].pattern, *digest);
    } else {
      AddHashed(*success.mutable_after(),
                node.is_task() ? graph_.task(parent).id : graph_.pipeline().stages[node.stage].name,
                *digest);
    }
  }
  SetKey(success);
  return status;
}

// Returns true if the success has the present software, but under its digest of the first format.
bool Reuse::HasFirstFormat(NodeId id, const rows::Success& success) {
  const Settings& settings = graph_.SettingsOf(id);
  return !success.inputs().empty() && HasOtherSoftware(success, settings) &&
         success.inputs(0).digest() == software_.FirstDigest(settings).view();
}

// With the first format, a task on a cluster ignored the sent copy of an editable package, so its
// products may be wrong. Only a cluster syncs the products of a private folder.
void Reuse::Upgrade(NodeId id, rows::Success& success) {
  if (success.key().empty()) return;
  if (graph_.SettingsOf(id).has_callers_path && !success.has_implied()) DropPath(success);
  if (!HasFirstFormat(id, success)) return;
  const bool was_local = std::ranges::any_of(success.products(), [this](const rows::Hashed& each) {
    const auto file = record_.files().find(each.name());
    return file != record_.files().end() && file->second.is_unsynced;
  });
  if (!was_local && !software_.SentWith(graph_, id).variables.empty()) return;
  success.mutable_inputs(0)->set_digest(SoftwareDigest(graph_.SettingsOf(id)).text());
  SetKey(success);
  record_.Add(success);
}

absl::StatusOr<Digest> Reuse::DigestOf(NodeId id) {
  const Vertex& node = graph_.dag()[id];
  if (node.is_task()) return Digest::Of({absl::StrCat(graph_.task(id).identity)});
  if (const auto known = digests_.find(id); known != digests_.end()) return known->second;
  if (awaited_by_.contains(id) && versions_.IsBeingRead(awaited_by_[id]))
    return VersionOf(awaited_by_[id]).status();
  if (node.type == Vertex::Type::kEnd) {
    uint64_t sum = 0;
    for (const NodeId each : node.parents)
      sum += graph_.dag()[each].is_task() ? graph_.task(each).identity : 0;
    return digests_[id] = Digest::Of({absl::StrCat(sum)});
  }
  const Input& input = graph_.inputs()[id];
  absl::Status status = input.fault;
  if (!status.ok()) return status;
  std::string packed;
  for (const std::string& path : input.paths()) {
    const absl::StatusOr<FileVersion> version = VersionIn(id, path);
    if (!version.ok()) status = version.status();
    if (!version.ok()) continue;
    if (input.is_one_file) return Digest::Of({path, version->digest.view()});
    PackValue(path, packed);
    PackValue(version->digest.view(), packed);
  }
  if (absl::IsUnavailable(status)) awaited_by_[id] = awaited_;
  if (!status.ok()) return status;
  const Digest digest = Digest::From(Sha256(std::exchange(packed, {})));
  record_.AddListing(digest, input.paths());
  return digests_[id] = digest;
}

absl::StatusOr<FileVersion> Reuse::VersionOf(const std::string& path) {
  absl::StatusOr<FileVersion> version = versions_.Of(path);
  if (absl::IsUnavailable(version.status())) awaited_ = path;
  return version;
}

// A deleted product has a version only under its own name.
absl::StatusOr<FileVersion> Reuse::VersionIn(NodeId input, const std::string& path) {
  if (path.ends_with('/')) return FileVersion();
  const TemporaryNames& names = graph_.inputs().TemporariesOf(input);
  const auto name = names.find(path);
  return VersionOf(name == names.end() ? path : name->second);
}

// Returns no reason if all products are as `last_` has them.
absl::StatusOr<std::optional<Reason>> Reuse::CheckProducts(NodeId id, FileSet& products) {
  absl::StatusOr<std::optional<Reason>> result = std::nullopt;
  for (const rows::Hashed& product : last_.products()) {
    const std::string& path = product.name();
    const bool is_file = products.emplace_back(FileAt{path, {}, product.link()}).is_file();
    if (product.link().empty() && IsDeleted(id, path)) {
      if (remade_.contains(path)) return Reason{"temporary", path};
      if (is_file) versions_.SetDeleted(path, Digest::From(product.digest()));
    } else if (path.ends_with('/') && record_.folder().IsRemote(path)) {
      continue;  // An empty folder exists only in the record.
    } else if (!is_file) {
      const std::string whole = PathIn(graph_.pipeline().folder, path);
      if (product.link().empty() ? !S_ISDIR(Stamp::Of(whole).mode)
                                 : LinkTargetAt(whole) != product.link())
        return Reason{"output", path};
    } else if (const absl::StatusOr<FileVersion> version = VersionOf(path);
               absl::IsUnavailable(version.status())) {
      result = version.status();
    } else if (!version.ok() || version->digest.view() != product.digest() ||
               record_.files()[path].kind == rows::File::ARRIVING) {  // Its task may still run.
      return Reason{"output", path.empty() ? "." : path};
    }
  }
  return result;
}

// It does not matter who has deleted a temporary product, so the record need not know it.
bool Reuse::IsDeleted(NodeId id, const std::string& path) const {
  return graph_.SettingsOf(id).is_temporary && !record_.folder().Has(path);
}

Reason Reuse::Compare(NodeId id, const rows::Success& last, const rows::Success& now) {
  if (last.command() != now.command()) return {"command"};
  if (HasOtherSoftware(last, graph_.SettingsOf(id)))
    return {"software", graph_.SettingsOf(id).software};
  if (const auto pair = FirstDifference(last.variables(), now.variables()))
    return {"variable", pair->second.name()};
  if (const auto pair = FirstDifference(last.inputs(), now.inputs()))
    return {"input", ChangedFile(pair->first, pair->second)};
  if (const auto pair = FirstDifference(last.after(), now.after()))
    return {"after", pair->second.name()};
  return {"new"};
}

std::string Reuse::ChangedFile(const rows::Hashed& last, const rows::Hashed& now) {
  const std::string both = last.digest() + now.digest();
  if (changed_files_.contains(both)) return changed_files_[both];
  const auto pair = FirstDifference(record_.FindListing(last.digest()).files(),
                                    record_.FindListing(now.digest()).files());
  return pair ? changed_files_[both] = pair->second.name() : WithoutEscapes(now.name());
}

}  // namespace fanmill::pipeline
