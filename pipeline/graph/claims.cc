#include "pipeline/graph/claims.h"

#include <algorithm>

#include "pipeline/graph/file_version.h"

namespace fanmill::pipeline {
namespace {

// A product of more settings stays until the newest ones have all stopped returning it.
constexpr size_t kSettingsPerProductMax = 8;

}  // namespace

void Claims::Take(const rows::Setting& setting) {
  Values& values = settings_[setting.id()];
  for (const rows::Hashed& value : setting.values()) values[value.name()] = value.digest();
}

Claims::Id Claims::Take(const rows::Claim& claim) {
  if (claim.settings().empty()) return claim.is_given_up() ? kNone : kWithoutParameters;
  return IdOf({claim.settings().begin(), claim.settings().end()});
}

std::optional<rows::Setting> Claims::SetPresent(const Definition& pipeline) {
  rows::Setting setting;
  std::set<std::string> names;
  names_.clear();
  for (const Stage& stage : pipeline.stages) {
    names.insert(stage.parameters.begin(), stage.parameters.end());
    names_.push_back(names);
  }
  for (const std::string& entry : pipeline.parameters) {
    rows::Hashed& value = *setting.add_values();
    value.set_name(entry.substr(0, entry.find('=')));
    value.set_digest(Digest::Of({entry}).text());
    names.insert(value.name());
  }
  names_.push_back(names);
  for (const std::string& entry : pipeline.assignments)
    assigned_.insert(entry.substr(0, entry.find('=')));
  present_ = MarkOf(Digest::Of({pipeline.parameters.begin(), pipeline.parameters.end()}));
  setting.set_id(present_);
  const bool is_new = !names.empty() && !settings_.contains(present_);
  Take(setting);
  return is_new ? std::optional(setting) : std::nullopt;
}

Claims::Id Claims::With(Id claim, int stage) {
  const std::set<std::string>& names = NamesFor(stage);
  if (names.empty()) return claim == kNone ? kWithoutParameters : claim;
  const auto [known, is_new] = with_.try_emplace({claim, stage}, claim);
  // An older setting may agree only because it lacks a parameter.
  const auto stands_for_present = [&](uint64_t setting) {
    return settings_.contains(setting) && Agrees(setting, names) &&
           std::ranges::all_of(names, [&](const std::string& name) {
             return settings_.at(setting).contains(name);
           });
  };
  if (!is_new || std::ranges::any_of(lists_[claim], stands_for_present)) return known->second;
  const Id others = Without(claim, stage);
  List list = lists_[others];
  if (list.size() >= kSettingsPerProductMax) list.erase(list.begin());
  list.push_back(present_);
  return known->second = IdOf(list);
}

Claims::Id Claims::Without(Id claim, int stage) {
  if (claim == kWithoutParameters) return HasAssigned(NamesFor(stage)) ? claim : kNone;
  List list = lists_[claim];
  const auto agrees = [&](uint64_t setting) { return Agrees(setting, NamesFor(stage)); };
  return std::erase_if(list, agrees) == 0 ? claim : IdOf(list);
}

bool Claims::HasOther(Id claim, int stage) const {
  const std::set<std::string>& names = NamesFor(stage);
  const auto agrees = [&](uint64_t setting) { return Agrees(setting, names); };
  if (claim == kWithoutParameters) return HasAssigned(names);
  return !names.empty() && (claim == kUnknown || !std::ranges::all_of(lists_[claim], agrees));
}

bool Claims::HasOnlyOthers(Id claim, int stage) const {
  return HasOnlyOthers(claim, NamesFor(stage));
}

bool Claims::HasOnlyOthers(Id claim, const std::set<std::string>& names) const {
  const auto agrees = [&](uint64_t setting) { return Agrees(setting, names); };
  return !names.empty() && !lists_[claim].empty() && std::ranges::none_of(lists_[claim], agrees);
}

rows::Claim Claims::RowOf(Id claim) const {
  rows::Claim row;
  row.mutable_settings()->Assign(lists_[claim].begin(), lists_[claim].end());
  row.set_is_given_up(claim == kNone);
  return row;
}

std::vector<rows::Setting> Claims::SettingsIn(const std::set<Id>& claims) const {
  std::set<uint64_t> used;
  for (const Id claim : claims) used.insert(lists_[claim].begin(), lists_[claim].end());
  std::vector<rows::Setting> settings;
  for (const auto& [id, values] : settings_) {
    if (!used.contains(id)) continue;
    settings.emplace_back().set_id(id);
    for (const auto& [name, digest] : values) {
      rows::Hashed& value = *settings.back().add_values();
      value.set_name(name);
      value.set_digest(digest);
    }
  }
  return settings;
}

Claims::Id Claims::IdOf(const List& list) {
  const auto [entry, is_new] = ids_.try_emplace(list, lists_.size());
  if (is_new) lists_.push_back(list);
  return entry->second;
}

const std::set<std::string>& Claims::NamesFor(int stage) const {
  return stage >= 0 && stage < std::ssize(names_) ? names_[stage] : names_.back();
}

bool Claims::HasAssigned(const std::set<std::string>& names) const {
  return std::ranges::any_of(assigned_, [&](const auto& name) { return names.contains(name); });
}

// If each setting has a parameter that the other lacks, it may have got a new name.
bool Claims::Agrees(uint64_t setting, const std::set<std::string>& names) const {
  if (!settings_.contains(setting)) return names.empty();
  const Values& values = settings_.at(setting);
  const Values& present = settings_.at(present_);
  const bool has_old_name = std::ranges::any_of(
      values, [&](const auto& value) { return !present.contains(value.first); });
  return std::ranges::all_of(names, [&](const std::string& name) {
    if (values.contains(name)) return values.at(name) == present.at(name);
    return !has_old_name && !assigned_.contains(name);
  });
}

}  // namespace fanmill::pipeline
