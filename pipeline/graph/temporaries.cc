#include "pipeline/graph/temporaries.h"

#include <algorithm>
#include <filesystem>
#include <unordered_set>
#include <utility>

#include "lib/transfer/listing.h"

namespace fanmill::pipeline {

void Temporaries::OnSuccess(NodeId task, const rows::Success& success) {
  if (!graph_.has_temporary()) return;
  const uint32_t depth = DepthOf(task) + 1;
  for (const rows::Hashed& file : success.products()) {
    const std::string& path = file.name();
    if (!graph_.SettingsOf(task).is_temporary || path.ends_with('/') || !file.link().empty())
      continue;
    products_[path] = {.task = task,
                       .depth = depth,
                       .stays = goals_.Has(graph_, task),
                       .is_awaited = IsDeleted(path)};
    if (IsDeleted(path)) ++awaited_[task];
  }
  KeepTargetsOfLinks(task, success);
  for (const NodeId id : graph_.TakeSucceeded()) {
    if (!graph_.inputs().TemporariesOf(id).empty()) OnInput(id);
    for (const NodeId parent : graph_.dag()[id].parents) CountReaders(parent);
    if (const auto held = held_.extract(id))
      std::ranges::move(held.mapped(), std::back_inserter(unchecked_));
  }
  while (!unchecked_.empty()) {
    for (const std::string& path : std::exchange(unchecked_, {})) Check(path);
  }
}

Words Temporaries::TakeUnneeded() {
  std::erase_if(unneeded_, [this](const std::string& path) {
    return products_[path].inputs > 0 || products_[path].stays;
  });
  return std::exchange(unneeded_, {});
}

bool Temporaries::Require(NodeId task) {
  bool is_complete = true;
  for (const NodeId parent : graph_.dag()[task].parents) {
    const auto input = inputs_.find(parent);
    if (input == inputs_.end()) continue;
    if (!input->second.is_complete.has_value()) {
      const size_t before = required_.size();
      for (const auto& [read, path] : graph_.inputs().TemporariesOf(parent)) {
        if (IsDeleted(path)) required_.push_back(path);
      }
      input->second.is_complete = required_.size() == before;
    }
    is_complete &= input->second.is_complete == true;
  }
  if (!is_complete) lacking_stages_.insert(graph_.dag()[task].stage);
  return is_complete;
}

void Temporaries::RequireForSiblings() {
  for (NodeId id = 0; id < graph_.dag().size(); ++id) {
    const Vertex& node = graph_.dag()[id];
    if (node.is_task() && node.is_open() && node.is_wanted && lacking_stages_.contains(node.stage))
      Require(id);
  }
}

std::set<std::string> Temporaries::Missing() {
  for (const auto& [path, product] : products_) {
    if (!IsDeleted(path) || product.task == kNoNode || !graph_.dag()[product.task].is_wanted)
      continue;
    // A product that was accepted in its absence may be a folder.
    const bool is_unseen = record_.FindFile(path)->version.digest == Digest();
    if (product.stays || (is_unseen && graph_.tree().WasEntered(path)) ||
        (!product.has_reader && future_.Find(path, graph_.dag()[product.task].stage) == kNoNode))
      required_.push_back(path);
  }
  // A task that makes such a product again requires its own inputs.
  std::unordered_set<NodeId> makers;
  for (size_t next = 0; next < required_.size();) {
    const NodeId maker = products_[required_[next++]].task;
    if (maker != kNoNode && makers.insert(maker).second) Require(maker);
  }
  return {required_.begin(), required_.end()};
}

uint32_t Temporaries::DepthOf(NodeId task) const {
  uint32_t depth = 0;
  for (const NodeId parent : graph_.dag()[task].parents) {
    if (inputs_.contains(parent)) depth = std::max(depth, inputs_.at(parent).depth);
  }
  return depth;
}

// A returned link would break without its target.
void Temporaries::KeepTargetsOfLinks(NodeId task, const rows::Success& success) {
  if (DepthOf(task) == 0 && !graph_.SettingsOf(task).is_temporary) return;
  const std::string& folder = graph_.pipeline().folder;
  std::error_code error;
  std::set<std::filesystem::path> targets;
  for (const rows::Hashed& file : success.products()) {
    const std::string path = PathIn(folder, file.name());
    if (graph_.SettingsOf(task).has_scratch() ? !file.link().empty() : !LinkTargetAt(path).empty())
      targets.insert(std::filesystem::canonical(path, error));
  }
  if (targets.empty()) return;
  const auto keep_if_target = [&](const std::string& path) {
    for (auto real = std::filesystem::canonical(PathIn(folder, path), error);
         real.has_relative_path(); real = real.parent_path())
      products_[path].stays |= targets.contains(real);
  };
  for (const NodeId parent : graph_.dag()[task].parents) {
    for (const auto& [read, path] : graph_.inputs().TemporariesOf(parent)) keep_if_target(path);
  }
  for (const rows::Hashed& file : success.products()) {
    if (products_.contains(file.name()) && LinkTargetAt(PathIn(folder, file.name())).empty())
      keep_if_target(file.name());
  }
}

// Each run reads the tables, so they stay.
void Temporaries::OnInput(NodeId input) {
  Readers& readers = inputs_[input];
  for (const auto& [read, path] : graph_.inputs().TemporariesOf(input)) {
    Product& product = products_[path];
    ++product.inputs;
    product.has_reader = true;
    product.stays |= graph_.inputs()[input].use == Input::Use::kArgFile;
    readers.depth = std::max(readers.depth, product.depth);
  }
}

void Temporaries::CountReaders(NodeId input) {
  const auto entry = inputs_.find(input);
  const auto& readers = graph_.dag()[input].children;
  if (entry == inputs_.end() || entry->second.finished == readers.size()) return;
  for (size_t& next = entry->second.finished; next < readers.size(); ++next) {
    if (!graph_.dag()[readers[next]].has_succeeded() || MayRunAgain(readers[next])) return;
  }
  for (const auto& [read, path] : graph_.inputs().TemporariesOf(input)) {
    if (--products_[path].inputs == 0) unchecked_.push_back(path);
  }
}

void Temporaries::Check(const std::string& path) {
  Product& product = products_[path];
  if (product.stays || !product.has_reader || product.inputs > 0) return;
  const Vertex& maker = graph_.dag()[product.task];
  if (const NodeId reader = future_.Find(path, maker.stage); reader != kNoNode)
    return held_[reader].push_back(path);
  if (!IsDeleted(path)) unneeded_.push_back(path);
  if (!std::exchange(product.is_awaited, false) || --awaited_[product.task] > 0) return;
  awaited_.erase(product.task);
  for (const NodeId parent : maker.parents) CountReaders(parent);
}

}  // namespace fanmill::pipeline
