#include "pipeline/graph/accept_rule.h"

#include <algorithm>
#include <string_view>

#include "lib/client/script_words.h"
#include "lib/command/placeholders.h"
#include "pipeline/file/ties.h"
#include "pipeline/graph/success.h"

namespace fanmill::pipeline {
namespace {

// It compares the times of arrival. An object has only whole seconds, which leave a doubt.
bool MayBeNewer(const Stamp& one, const Stamp& other) {
  if (one.changed_ns == 0 || other.changed_ns == 0) return one.changed_s >= other.changed_s;
  return std::pair(one.changed_s, one.changed_ns) > std::pair(other.changed_s, other.changed_ns);
}

const rows::Hashed* FindNamed(const HashedList& list, const std::string& name) {
  const auto found = std::ranges::find(list, name, &rows::Hashed::name);
  return found == list.end() ? nullptr : &*found;
}

}  // namespace

std::optional<Reason> AcceptRule::Check(NodeId task, const rows::Success& now,
                                        const FileSet& products) {
  const std::string& first = std::ranges::find_if_not(products, &FileAt::is_folder)->path;
  std::optional<Reason> reason;
  if (rows::Success last; !FindMaker(task, first, last)) {
    reason = FindNewerInput(task, products);
  } else if (const auto pair = FirstDifference(last.variables(), now.variables())) {
    reason = {"variable", pair->second.name()};
  } else if (!graph_.pipeline().is_plain() && ValuesIn(last.id()) != ValuesIn(now.id())) {
    reason = {"command"};
  } else {
    reason = CompareInputs(task, last, now);
    if (!reason && last.has_implied()) reason = CompareOwnImplied(task, last.implied(), now);
  }
  // A parameter may choose a shared source without being a variable.
  const Record::File* const file = record_.FindFile(first);
  const auto& parameters = graph_.pipeline().stages[graph_.dag()[task].stage].parameters;
  for (const std::string& name : parameters) {
    if (!reason && file != nullptr && record_.claims().HasOnlyOthers(file->claim, {name}))
      reason = {"variable", name};
  }
  if (reason) refused_.insert_or_assign(task, *reason);
  return reason;
}

std::optional<Reason> AcceptRule::Check(NodeId task, const rows::Success& now,
                                        const rows::SharedSuccess& maker) {
  std::optional<Reason> reason;
  if (maker.values() != MarkOfValues(graph_.pipeline(), now)) reason = {"command"};
  const std::set<uint64_t> known(maker.inputs().begin(), maker.inputs().end());
  const std::vector<NodeId> inputs = InputsOf(task);
  auto digest = now.inputs().end() - std::ssize(inputs);
  for (const NodeId input : inputs) {
    const bool is_same = known.contains(MarkOf(Digest::From((digest++)->digest())));
    if (!reason && !is_same &&
        !(IsShared(input) && graph_.dag()[input].parents.empty() && !IsMerged(input)))
      reason = {"input", WithoutEscapes(graph_.inputs()[input].pattern)};
  }
  if (!reason && maker.has_implied())
    reason = CompareOwnImplied(task, WithNamesOf(now.implied(), maker.implied()), now);
  if (reason) refused_.insert_or_assign(task, *reason);
  return reason;
}

// An implied input belongs to the task alone if its values name it.
std::optional<Reason> AcceptRule::CompareOwnImplied(NodeId id, const rows::Implied& last,
                                                    const rows::Success& now) const {
  const Stage& stage = graph_.pipeline().stages[graph_.dag()[id].stage];
  if (!stage.has_values || !now.has_implied()) return std::nullopt;
  client::WordSet own =
      client::WordsOfShellScript(ScriptOf(graph_.pipeline(), graph_.task(id))).all;
  std::erase_if(own,
                [&stage](const std::string& word) { return stage.run.find(word) != word.npos; });
  return CompareImplied(last, now.implied(), [&](const rows::Implied::Input& input) {
    const auto is_same = [&input](const auto& other) { return other.name() == input.name(); };
    const auto names_it = [&name = input.name()](const std::string& word) {
      return name == word || name.starts_with(word + " (in ") || name.ends_with("/" + word);
    };
    return input.name() == graph_.task(id).each ||
           (input.kind() < rows::Implied::MODULES && std::ranges::any_of(own, names_it) &&
            std::ranges::any_of(last.inputs(), is_same));
  });
}

// A task with another id may have written the product last. Without a mark, any success counts.
bool AcceptRule::FindMaker(NodeId task, const std::string& product, rows::Success& maker) {
  const Record::File* const file = record_.FindFile(product);
  const Successes& successes = record_.successes();
  bool is_found = false;
  bool is_writer = false;
  const auto consider = [&](const rows::Success& success) {
    const rows::Hashed* const same = is_writer ? nullptr : FindNamed(success.products(), product);
    if (same == nullptr) return;
    is_writer = file == nullptr || file->written == 0 ||
                file->written == MarkOf(Digest::From(same->digest())) ||
                file->version.digest.view() == same->digest();
    if (is_writer || !is_found) maker = success;
    is_found = true;
  };
  successes.ForEachOf(graph_.task(task).id, consider);
  if (is_writer || file == nullptr) return is_found;
  if (rows::Success success; !makers_) {
    const auto add = [&makers = makers_.emplace()](const rows::Success& each) {
      for (const rows::Hashed& made : each.products()) makers.emplace(made.name(), each.id());
    };
    for (const auto& [id, entry] : successes.last()) {
      if (successes.Load(entry, success)) add(success);
    }
    successes.ForEachEarlier(add);
  }
  for (auto [next, end] = makers_->equal_range(product); next != end; ++next)
    successes.ForEachOf(next->second, consider);
  return is_found;
}

std::optional<Reason> AcceptRule::CompareInputs(NodeId task, const rows::Success& last,
                                                const rows::Success& now) {
  std::map<std::string_view, const rows::Hashed*> old_by_name;
  std::set<std::string_view> old_digests;
  for (const rows::Hashed& input : last.inputs()) {
    old_by_name[input.name()] = &input;
    old_digests.insert(input.digest());
  }
  const std::vector<NodeId> inputs = InputsOf(task);
  auto next = now.inputs().end() - std::ssize(inputs);
  for (const NodeId parent : inputs) {
    const rows::Hashed& input = *next++;
    if (old_digests.contains(input.digest())) continue;
    const rows::Hashed* const old = old_by_name[input.name()];
    const std::string changed =
        ChangedFile(parent, old != nullptr ? *old : rows::Hashed::default_instance(), input);
    if (!changed.empty()) return Reason{"input", changed};
  }
  return std::nullopt;
}

// Returns "" if all differences are forgiven. A product that was accepted in its absence has an
// empty digest, so any bytes fit it.
std::string AcceptRule::ChangedFile(NodeId input, const rows::Hashed& last,
                                    const rows::Hashed& now) {
  const Input& files = graph_.inputs()[input];
  const bool is_shared = IsShared(input);
  if (files.is_one_file) {
    const bool is_forgiven = (is_shared && graph_.dag()[input].parents.empty()) ||
                             last.digest() == Digest::Of({files.pattern, Digest().view()}).view();
    return is_forgiven ? "" : files.pattern;
  }
  const auto [known, is_new] = changed_files_.try_emplace({input, last.digest()});
  if (!is_new) return known->second;
  std::map<std::string, std::pair<std::string, std::string>> digests;
  const rows::Listing before = record_.FindListing(last.digest());
  const rows::Listing after = record_.FindListing(now.digest());
  for (const rows::Hashed& file : before.files()) digests[file.name()].first = file.digest();
  for (const rows::Hashed& file : after.files()) digests[file.name()].second = file.digest();
  for (const auto& [path, both] : digests) {
    const Record::File* const file = record_.FindFile(path);
    const bool is_source = file != nullptr ? file->stage < 0 : graph_.dag()[input].parents.empty();
    const bool is_other_sample =
        IsMerged(input) && !last.digest().empty() && (both.first.empty() || both.second.empty());
    const bool is_forgiven = (is_shared && is_source && !is_other_sample) ||
                             (both.first == Digest().view() && !both.second.empty());
    if (both.first != both.second && !path.ends_with('/') && !is_forgiven)
      return known->second = path;
  }
  return "";
}

bool AcceptRule::IsShared(NodeId input) {
  const Dag& dag = graph_.dag();
  const Stage& stage = graph_.pipeline().stages[dag[input].stage];
  const auto [readers, is_new] = readers_.try_emplace(dag[input].stage);
  for (const NodeId task : is_new ? dag[EndOf(dag[input].stage)].parents : Vertex::Ids()) {
    if (!dag[task].is_task()) continue;
    ++readers->second[""];
    for (const NodeId parent : dag[task].parents) {
      if (dag[parent].type == Vertex::Type::kFiles)
        ++readers->second[graph_.inputs()[parent].pattern];
    }
  }
  const std::string& pattern = graph_.inputs()[input].pattern;
  const size_t tasks = readers->second[""];
  // A single value, such as the only file of `each`, is no shared source of its combinations.
  if ((tasks > 1 && !stage.has_combinations()) || !stage.has_values)
    return readers->second[pattern] >= tasks;
  return std::ranges::any_of(stage.ties.Inputs(), [&](std::string word) {
    return InBraces(word).empty() && CleanPattern(graph_.pipeline().folder, true, word).ok() &&
           word == pattern;
  });
}

// A stage with one task gathers its samples by a glob.
bool AcceptRule::IsMerged(NodeId input) const {
  return !graph_.pipeline().stages[graph_.dag()[input].stage].has_values &&
         HasWildcard(graph_.inputs()[input].pattern);
}

// The inputs of a success have this order too, behind any software.
std::vector<NodeId> AcceptRule::InputsOf(NodeId task) const {
  std::vector<NodeId> inputs;
  for (const NodeId parent : graph_.dag()[task].parents) {
    if (graph_.dag()[parent].type == Vertex::Type::kFiles) inputs.push_back(parent);
  }
  return inputs;
}

// Without a record, the products are stale if a task has written an input after their arrival.
std::optional<Reason> AcceptRule::FindNewerInput(NodeId task, const FileSet& products) {
  for (const NodeId parent : InputsOf(task)) {
    const Newest& newest = NewestOf(parent);
    const auto is_older = [&](const FileAt& product) {
      const Stamp stamp = product.is_file() ? record_.folder().StampOf(product.path) : Stamp();
      return stamp.mode != 0 && MayBeNewer(newest.stamp, stamp);
    };
    if (newest.is_of_this_run || (!newest.path.empty() && std::ranges::any_of(products, is_older)))
      return Reason{"input", newest.path};
  }
  return std::nullopt;
}

const AcceptRule::Newest& AcceptRule::NewestOf(NodeId input) {
  using enum Record::Change;
  const auto [entry, is_new] = newest_.try_emplace(input);
  Newest& newest = entry->second;
  if (!is_new) return newest;
  for (const std::string& path : graph_.inputs()[input].paths()) {
    const Record::File* const file = record_.FindFile(path);
    if (file == nullptr || file->stage < 0 || file->change == kSameBytes) continue;
    if (file->change == kNewBytes) return newest = {path, {}, true};
    if (file->written == MarkOf(file->version.digest) &&
        (newest.path.empty() || MayBeNewer(file->version.stamp, newest.stamp)))
      newest = {path, file->version.stamp};
  }
  return newest;
}

}  // namespace fanmill::pipeline
