#include "controller/ready_workers.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "lib/core/printable.h"

namespace fanmill::control {

void ReadyWorkers::Add(const v1::ReadyWorker& ready, const v1::Hello* hello) {
  const auto [entry, is_new] = workers_.try_emplace(ready.incarnation());
  Worker& worker = entry->second;
  if (!is_new && (worker.has_hello || hello == nullptr)) return;
  cache_.clear();
  if (hello != nullptr) {
    worker = {OfferOf(*hello), hello->name().empty() ? hello->host() : hello->name(), true};
  }
  worker.offer.handlers.assign(ready.handlers().begin(), ready.handlers().end());
  worker.offer.revision = ready.revision();
  worker.offer.amounts.cpus = std::max(1u, ready.slots());
}

void ReadyWorkers::Remove(uint64_t incarnation) {
  if (workers_.erase(incarnation) > 0) cache_.clear();
}

void ReadyWorkers::KeepOnly(const std::set<uint64_t>& incarnations) {
  const auto is_gone = [&](const auto& entry) { return !incarnations.contains(entry.first); };
  if (std::erase_if(workers_, is_gone) > 0) cache_.clear();
}

const ReadyWorkers::Suiting& ReadyWorkers::For(const Needs& needs) const {
  if (const auto known = cache_.find(needs); known != cache_.end()) return known->second;
  if (cache_.size() == kCachedMax) cache_.clear();
  Suiting& suiting = cache_[needs];
  Mismatch mismatch(needs);
  for (const auto& [incarnation, worker] : workers_) {
    mismatch.Add(worker.offer, worker.name);
    if (!Suits(worker.offer, needs)) continue;
    ++suiting.workers;
    suiting.places += Places(worker.offer.amounts, needs.amounts);
  }
  suiting.mismatch = mismatch.Text();
  suiting.has_handler = suiting.workers > 0 || !suiting.mismatch.empty();
  if (!suiting.has_handler) suiting.mismatch = HandlersText();
  return suiting;
}

std::string ReadyWorkers::HandlersText() const {
  constexpr size_t kOffersBytesShown = 200;
  std::set<std::string> handlers;
  for (const auto& [incarnation, worker] : workers_) {
    handlers.insert(worker.offer.handlers.begin(), worker.offer.handlers.end());
  }
  const std::string names = absl::StrJoin(handlers, ", ");
  return names.empty() ? "" : "the workers offer " + Printable(names, kOffersBytesShown);
}

}  // namespace fanmill::control
