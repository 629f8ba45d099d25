#include "cli/pipeline/graph/reuse.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/pipeline/graph/software_versions.h"
#include "lib/transfer/listing.h"

namespace fanmill::pipeline {
namespace {

using HashedList = google::protobuf::RepeatedPtrField<rows::Hashed>;

constexpr char kKeyFormat[] = "1";
constexpr char kSoftwareInput[] = "";  // The software is the first input. No pattern has this name.

void AddHashed(HashedList& list, const std::string& name, const Digest& digest) {
  rows::Hashed& added = *list.Add();
  added.set_name(name);
  added.set_digest(digest.bytes.data(), digest.bytes.size());
}

// Returns the old and the new entry of the first name that differs. A missing one has no digest.
std::optional<std::pair<rows::Hashed, rows::Hashed>> FirstDifference(const HashedList& last,
                                                                     const HashedList& now) {
  std::map<std::string_view, std::pair<rows::Hashed, rows::Hashed>> pairs;
  for (const rows::Hashed& each : last) pairs[each.name()].first = each;
  for (const rows::Hashed& each : now) pairs[each.name()].second = each;
  for (auto& [name, pair] : pairs) {
    pair.second.set_name(std::string(name));
    if (pair.first.digest() != pair.second.digest()) return pair;
  }
  return std::nullopt;
}

bool HasOtherSoftware(const rows::Success& last, const Settings& settings) {
  const bool had_software = !last.inputs().empty() && last.inputs(0).name() == kSoftwareInput;
  return had_software ? last.inputs(0).digest() != SoftwareDigest(settings).view()
                      : settings.spec.has_software();
}

// The order of the parts and their names do not count, but each digest covers its paths.
void SetKey(rows::Success& success) {
  std::vector<std::string_view> parts = {kKeyFormat, success.command()};
  for (const HashedList* list : {&success.variables(), &success.inputs(), &success.after()}) {
    const size_t begin = parts.size();
    for (const rows::Hashed& each : *list) parts.emplace_back(each.digest());
    std::sort(parts.begin() + begin, parts.end());
    parts.emplace_back();
  }
  success.set_key(Digest::Of(parts).text());
}

}  // namespace

void Reuse::VoidForced() {
  for (const uint32_t stage : forced_) {
    if (graph_.dag()[ValuesOf(stage)].is_wanted) record_.Void(stage, run_);
  }
}

absl::StatusOr<std::optional<Reason>> Reuse::Decide(NodeId id, Digest& key) {
  if (absl::Status described = Describe(id, now_); !described.ok()) return described;
  key = Digest::From(now_.key());
  const bool is_known = record_.FindById(now_.id(), last_);
  if (is_known && last_.key() != now_.key()) Upgrade(id, last_);
  const bool is_same = is_known && last_.key() == now_.key();
  if (RunsAnyway(id) && !(is_same && last_.run() == run_)) return Foresee(id);
  if (is_known && last_.key().empty()) return Reason{"forced"};
  // The task may have had another name.
  if (rows::Success other; !is_same) {
    if (!record_.FindByKey(now_.key(), other) || other.run() == run_)
      return is_known ? Compare(id, last_, now_) : Reason{"new"};
    last_ = std::move(other);
  }
  FileSet products;
  const absl::StatusOr<std::string> changed = FindChangedProduct(last_, products);
  if (!changed.ok()) return changed.status();
  if (!changed->empty()) return Reason{"output", *changed};
  if (absl::Status admitted = graph_.Admit(id, products); !admitted.ok()) return admitted;
  if (last_.id() != now_.id() || last_.stage() != now_.stage()) {
    last_.set_id(now_.id());
    last_.set_stage(now_.stage());
    record_.Add(last_);
  }
  End(id, last_);
  return std::nullopt;
}

Reason Reuse::Foresee(NodeId id) {
  const Dag& dag = graph_.dag();
  if (RunsAnyway(id)) return {forced_.contains(dag[id].stage) ? "forced" : "always"};
  if (!record_.FindById(graph_.task(id).id, last_)) return {"new"};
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

void Reuse::Succeed(NodeId id, const FileSet& products, bool are_synced) {
  versions_.OnTaskEnd();
  Describe(id, now_).IgnoreError();  // Decide has found all versions.
  for (const FileAt& product : products) {
    if (!product.is_folder()) versions_.Set(product.path, product.version, !are_synced);
    AddHashed(*now_.mutable_products(), product.path, product.version.digest);
    if (!product.link.empty()) now_.mutable_products()->rbegin()->set_link(product.link);
  }
  const TaskNode& task = graph_.task(id);
  now_.set_run(run_);
  now_.set_ready_unix_us(task.ready.count());
  now_.set_start_unix_us(task.start.count());
  now_.set_run_us(task.run.count());
  now_.set_end_unix_us(task.end.count());
  record_.Add(now_);
  End(id, now_);
}

void Reuse::End(NodeId id, const rows::Success& success) {
  TaskNode& task = graph_.task(id);
  task.identity = success.run() + success.ready_unix_us();
  if (success.run() != run_) return graph_.End(id, Vertex::State::kReused);
  task.ready = Micros(success.ready_unix_us());
  task.start = Micros(success.start_unix_us());
  task.run = Micros(success.run_us());
  task.end = Micros(success.end_unix_us());
  graph_.End(id, Vertex::State::kDone);
}

std::shared_ptr<const FileSet> Reuse::FilesOf(NodeId input) {
  if (const auto known = sets_.find(input); known != sets_.end()) {
    if (auto files = known->second.lock()) return files;
  }
  const auto files = std::make_shared<FileSet>();
  files->reserve(graph_.inputs()[input].paths().size());
  for (const std::string& path : graph_.inputs()[input].paths()) {
    files->push_back(
        {path, path.ends_with('/') ? FileVersion() : versions_.Of(path).value_or(FileVersion())});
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
  for (const auto& [name, entry] : variables)
    AddHashed(*success.mutable_variables(), name, Digest::Of({entry}));
  if (const Settings& settings = graph_.SettingsOf(id); settings.spec.has_software())
    AddHashed(*success.mutable_inputs(), kSoftwareInput, SoftwareDigest(settings));
  absl::Status status;
  for (const NodeId parent : dag[id].parents) {
    const Vertex& node = dag[parent];
    if (node.type == Vertex::Type::kValues) continue;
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
  if (success.key().empty() || !HasFirstFormat(id, success)) return;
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
  if (const auto known = digests_.find(id); known != digests_.end()) {
    if (known->second.ok() || versions_.IsBeingRead(std::string(known->second.status().message())))
      return known->second;
  }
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
    const absl::StatusOr<FileVersion> version =
        path.ends_with('/') ? FileVersion() : versions_.Of(path);
    if (!version.ok()) status = version.status();
    if (!version.ok()) continue;
    if (input.is_one_file) return Digest::Of({path, version->digest.view()});
    PackValue(path, packed);
    PackValue(version->digest.view(), packed);
  }
  if (!status.ok()) return digests_[id] = status;
  const Digest digest = Digest::From(Sha256(std::exchange(packed, {})));
  record_.AddListing(digest, input.paths());
  return digests_[id] = digest;
}

// Returns "" if all products are as recorded.
absl::StatusOr<std::string> Reuse::FindChangedProduct(const rows::Success& success,
                                                      FileSet& products) {
  absl::StatusOr<std::string> changed = "";
  for (const rows::Hashed& product : success.products()) {
    const std::string& path = product.name();
    products.push_back({path, {}, product.link()});
    if (products.back().is_folder() || !product.link().empty()) {
      const std::string whole = PathIn(graph_.pipeline().folder, path);
      if (product.link().empty() ? !S_ISDIR(Stamp::Of(whole).mode)
                                 : LinkTargetAt(whole) != product.link())
        return path;
    } else if (const absl::StatusOr<FileVersion> version = versions_.Of(path);
               absl::IsUnavailable(version.status())) {
      changed = version.status();
    } else if (!version.ok() || version->digest.view() != product.digest()) {
      return path.empty() ? "." : path;
    }
  }
  return changed;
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
