#include "lib/files/settling.h"

#include <algorithm>
#include <array>
#include <utility>

namespace fanmill {
namespace {

// The times of files have steps of up to 10 ms.
constexpr Duration kRestMin = Millis(10);
constexpr Duration kOpenTableIsLogAfter = Seconds(1);

bool HasNameOfLog(std::string_view path) {
  const std::string_view name = path.substr(path.rfind('/') + 1);
  return name.ends_with(".log") || name.ends_with(".wandb") ||
         name.find(".tfevents.") != std::string_view::npos;
}

// A state may have such a name too, but its writer does not keep it open while it writes others.
bool HasNameOfTable(std::string_view path) {
  return std::ranges::any_of(std::array{".csv", ".tsv", ".jsonl", ".out", ".err"},
                             [path](const char* end) { return path.ends_with(end); });
}

Duration HalfOf(Duration period) { return std::clamp(period / 2, kRestMin, kRestMax); }

}  // namespace

Instant Settling::Look(Instant now, std::span<const Sight> files) {
  std::map<std::string, File> seen;
  Instant newest = last_new_;
  Duration newest_rest = new_rest_;
  bool is_written = false;
  Instant last_closed{};  // the newest change of a closed file
  for (const Sight& sight : files) {
    if (!sight.is_open) last_closed = std::max(last_closed, sight.changed);
  }
  for (const Sight& sight : files) {
    const auto known = files_.find(sight.path);
    File file = known != files_.end() ? known->second : File{sight.version, sight.changed};
    if (known == files_.end()) {
      file.is_log = HasNameOfLog(sight.path);
      file.rest = RestOfNew(sight.changed);
      file.period = sight.changed - began_;
      if (!file.is_log && sight.changed >= newest) newest = sight.changed, newest_rest = file.rest;
    } else if (file.open_since != kNever && !sight.is_open) {
      file.changed = now;  // Its writer may go on with the next file.
    } else if (file.version != sight.version) {
      // The changes of an open file are a single write.
      if (file.open_since == kNever) {
        file.period = sight.changed - file.changed;
        file.rest = HalfOf(file.period);
        file.is_rewritten = true;
      }
      file.changed = sight.changed;
    }
    file.version = sight.version;
    file.open_since = sight.is_open ? std::min(file.open_since, sight.changed) : kNever;
    if (sight.is_open && now >= file.open_since + kOpenTableIsLogAfter &&
        last_closed >= file.open_since && HasNameOfTable(sight.path)) {
      file.is_log = true;
    }
    if (sight.is_open && now >= file.open_since + kOpenAsLogAfter) file.is_log = true;
    is_written = is_written || (sight.is_open && !file.is_log);
    seen.emplace(sight.path, file);
  }
  for (const auto& [path, file] : files_) {
    if (!seen.contains(path)) deletions_rest_ = std::max(deletions_rest_, now + file.rest);
  }
  files_ = std::move(seen);
  last_new_ = newest;
  new_rest_ = newest_rest;
  const Instant before = std::exchange(looked_, now);
  if (is_written) return kNever;

  const int64_t halvings = std::min<int64_t>(restless_ / patience_, 30);
  Instant settled = halvings == 0 ? std::max(deletions_rest_, AwaitsFollowerUntil()) : Instant{};
  for (const auto& [path, file] : files_) {
    if (!file.is_log) settled = std::max(settled, file.changed + file.rest / (1 << halvings));
  }
  restless_ = settled <= now || before == Instant{} ? Duration{0} : restless_ + (now - before);
  return settled;
}

// A new name continues the series of the earlier new ones, as in step-100 and step-200. If the last
// one has not rested yet, both belong to one set.
Duration Settling::RestOfNew(Instant changed) const {
  return changed < last_new_ + new_rest_ ? new_rest_ : HalfOf(changed - last_new_);
}

// A busy host may hold the task between two writes for longer than a rest.
Instant Settling::AwaitsFollowerUntil() const {
  const File* newest = nullptr;
  for (const auto& [path, file] : files_) {
    if (!file.is_log && (newest == nullptr || file.changed > newest->changed)) newest = &file;
  }
  if (newest == nullptr || !newest->is_rewritten) return Instant{};
  const Instant before = newest->changed - newest->period;
  const bool awaits = std::ranges::any_of(files_, [&](const auto& entry) {
    const File& file = entry.second;
    return !file.is_log && file.period <= 2 * newest->period && 2 * file.period >= newest->period &&
           file.changed >= before && file.changed < before + newest->period / 2;
  });
  return awaits ? newest->changed + kRestMax : Instant{};
}

bool Settling::IsLog(const std::string& path) const {
  const auto file = files_.find(path);
  return file != files_.end() ? file->second.is_log : HasNameOfLog(path);
}

}  // namespace fanmill
