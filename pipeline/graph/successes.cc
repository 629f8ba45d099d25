#include "pipeline/graph/successes.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <tuple>

namespace fanmill::pipeline {
namespace {

size_t HashOf(std::string_view text) { return std::hash<std::string_view>()(text); }

uint32_t ShortHashOf(std::string_view text) { return static_cast<uint32_t>(HashOf(text)); }

uint32_t HashOfPaths(const rows::Success& success) {
  if (success.key().empty() || success.products().empty()) return 0;
  uint32_t sum = 0;
  for (const rows::Hashed& product : success.products()) sum += ShortHashOf(product.name());
  return sum | 1;
}

// Returns true if at most the bytes of the inputs differ, as after an edit of a source.
bool DiffersOnlyInBytes(const rows::Success& one, const rows::Success& other) {
  const auto name = &rows::Hashed::name;
  const auto digest = &rows::Hashed::digest;
  return one.command() == other.command() &&
         std::ranges::equal(one.variables(), other.variables(), {}, digest, digest) &&
         std::ranges::equal(one.inputs(), other.inputs(), {}, name, name);
}

}  // namespace

std::string SuccessRow(const rows::Success& success) {
  rows::RecordRow row;
  row.set_success(success.SerializeAsString());
  return row.SerializeAsString();
}

// In a sparse table, most look-ups touch only one entry.
Successes::Successes(RowLog& log) : log_(log) { by_id_.max_load_factor(0.5); }

void Successes::Take(const rows::Success& success, std::string bytes, int16_t stage) {
  Put(success, std::move(bytes), stage);
}

void Successes::Add(const rows::Success& success, int16_t stage) {
  const std::optional<RowLog::Place> place = log_.Add(SuccessRow(success));
  Put(success, place ? Stored(*place) : success.SerializeAsString(), stage).is_present = true;
}

void Successes::Void(const std::string& id, uint64_t run) {
  rows::Success success;
  if (!FindById(id, success) || success.run() == run || success.key().empty()) return;
  success.clear_key();
  Entry& entry = by_id_[id];
  const auto before = std::pair(entry.histories, entry.is_present);
  Add(success, entry.stage);
  std::tie(entry.histories, entry.is_present) = before;
}

void Successes::NotePresent(const std::string& id) {
  if (const auto entry = by_id_.find(id); entry != by_id_.end()) entry->second.is_present = true;
}

void Successes::Renumber(std::span<const int16_t> stages) {
  for (auto& [id, entry] : by_id_) {
    if (entry.stage >= 0) entry.stage = stages[entry.stage];
  }
}

bool Successes::FindById(const std::string& id, rows::Success& success) const {
  const auto entry = by_id_.find(id);
  return entry != by_id_.end() && Load(entry->second, success);
}

bool Successes::FindFor(const Task& task, rows::Success& success) const {
  if (!FindById(task.id, success)) return false;
  if (success.key().empty() || success.command() == task.command.view()) return true;
  for (auto next = earlier_.lower_bound({task.id, 0});
       next != earlier_.end() && next->first.first == task.id; ++next) {
    if (next->second.command == ShortHashOf(task.command.view()))
      return Load(next->second, success);
  }
  return true;
}

bool Successes::FindByKey(const std::string& key, rows::Success& success) const {
  const auto entry = by_key_.find(HashOf(key));
  if (entry == by_key_.end() || !Load(*entry->second, success) || success.key() != key)
    return false;
  const Entry& last = by_id_.at(success.id());
  rows::Success voided;
  return &last == entry->second || last.paths != 0 || !Load(last, voided) || !voided.key().empty();
}

bool Successes::IsNew(const Task& task) {
  if (by_id_.contains(task.id)) return false;
  if (rows::Success success; commands_.empty()) {
    for (const auto& [key, entry] : by_key_) {
      if (Load(*entry, success)) commands_.insert(HashOf(success.command()));
    }
  }
  return !commands_.contains(HashOf(task.command.view()));
}

bool Successes::Load(const Entry& entry, rows::Success& success) const {
  if (const auto* bytes = std::get_if<std::string>(&entry.success))
    return !bytes->empty() && success.ParseFromString(*bytes);
  rows::RecordRow row;
  return row.ParseFromString(log_.RowAt(std::get<RowLog::Place>(entry.success))) &&
         !row.success().empty() && success.ParseFromString(row.success());
}

void Successes::ForEachOf(const std::string& id, Visit visit) const {
  rows::Success success;
  if (FindById(id, success)) visit(success);
  for (auto next = earlier_.lower_bound({id, 0}); next != earlier_.end() && next->first.first == id;
       ++next) {
    if (Load(next->second, success)) visit(success);
  }
}

void Successes::ForEachEarlier(Visit visit) const {
  rows::Success success;
  for (const auto& [place, entry] : earlier_) {
    if (Load(entry, success)) visit(success);
  }
}

Successes::Entry& Successes::Put(const rows::Success& success, Stored stored, int16_t stage) {
  const uint32_t paths = HashOfPaths(success);
  Entry& last = by_id_[success.id()];
  if (rows::Success old; last.paths != 0 && last.paths != paths && Load(last, old) &&
                         (success.key().empty() || !DiffersOnlyInBytes(old, success))) {
    Entry& kept = earlier_[{success.id(), last.paths}];
    if (const Entry*& by_key = by_key_[HashOf(old.key())]; by_key == &last || by_key == nullptr)
      by_key = &kept;
    kept = std::move(last);
  }
  // The replaced entry keeps its place in the memory, because its old key may still lead there.
  if (const auto replaced =
          earlier_.empty() ? earlier_.end() : earlier_.find({success.id(), paths});
      replaced != earlier_.end())
    replaced->second = {};
  last = {.success = std::move(stored),
          .paths = paths,
          .command = ShortHashOf(success.command()),
          .histories = histories_,
          .stage = stage,
          .has_run = success.run() != 0 || success.run_us() != 0};
  by_key_[HashOf(success.key())] = &last;
  return last;
}

}  // namespace fanmill::pipeline
