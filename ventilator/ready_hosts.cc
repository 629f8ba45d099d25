#include "ventilator/ready_hosts.h"

namespace fanmill::ventilator {
namespace {

// Changes the count of a key, and erases the key at 0. Returns true if the key came or went.
template <class Map>
bool ChangeCount(Map& counts, const typename Map::key_type& key, int64_t change) {
  const auto [entry, is_new] = counts.try_emplace(key);
  entry->second += static_cast<typename Map::mapped_type>(change);
  if (entry->second != 0) return is_new;
  counts.erase(entry);
  return true;
}

}  // namespace

void ReadyHosts::Add(Instant now, const std::string& host, const Offer& offer, Instant ends,
                     const std::string& name, uint64_t incarnation) {
  Count(now, {host, name, ends, offer, incarnation}, 1);
}

void ReadyHosts::Remove(Instant now, const std::string& host, const Offer& offer, Instant ends,
                        const std::string& name, uint64_t incarnation) {
  Count(now, {host, name, ends, offer, incarnation}, -1);
}

void ReadyHosts::Count(Instant now, const Worker& worker, int workers) {
  ++version_;
  ChangeCount(workers_, worker, workers);
  if (ChangeCount(hosts_, worker.host, workers)) settled_ = now + kSettledAfter;
  for (auto& [needs, answer] : answers_) answer.Count(needs, worker, workers);
}

void ReadyHosts::Answer::Count(const Needs& needs, const Worker& worker, int workers) {
  mismatch.reset();
  if (!Suits(worker.offer, needs)) return;
  const int64_t change = int64_t{Places(worker.offer.amounts, needs.amounts)} * workers;
  ChangeCount(hosts, worker.host, workers);
  with_items.erase(worker.incarnation);
  if (workers > 0 && !needs.amounts.items.empty()) {
    with_items[worker.incarnation] = {worker.host, worker.name, worker.offer.amounts};
  }
  ChangeCount(places_by_end, worker.ends, change);
  ChangeCount(workers_by_memory, worker.offer.amounts.memory_bytes, workers);
  places += static_cast<uint64_t>(change);
}

ReadyHosts::Answer& ReadyHosts::AnswerFor(const Needs& needs) const {
  if (const auto known = answers_.find(needs); known != answers_.end()) return known->second;
  if (answers_.size() == kAnswersMax) answers_.clear();
  Answer& answer = answers_[needs];
  for (const auto& [worker, count] : workers_) answer.Count(needs, worker, static_cast<int>(count));
  return answer;
}

uint64_t ReadyHosts::PlacesUntil(const Needs& needs, Instant until) const {
  const Answer& answer = AnswerFor(needs);
  uint64_t places = answer.places;
  for (const auto& [ends, ending] : answer.places_by_end) {
    if (ends >= until) break;
    places -= ending;
  }
  return places;
}

uint64_t ReadyHosts::LargestMemory(const Needs& needs) const {
  const auto& sizes = AnswerFor(needs).workers_by_memory;
  return sizes.empty() ? 0 : sizes.rbegin()->first;
}

const std::string& ReadyHosts::WhyNone(const Needs& needs) const {
  Answer& answer = AnswerFor(needs);
  if (!answer.mismatch.has_value()) {
    Mismatch mismatch(needs);
    for (const auto& [worker, count] : workers_) mismatch.Add(worker.offer, worker.name);
    answer.mismatch = mismatch.Text();
  }
  return *answer.mismatch;
}

}  // namespace fanmill::ventilator
