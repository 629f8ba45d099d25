#include "controller/shutdown/worker_wishes.h"

namespace fanmill::control {

pb::Wish WorkerWishes::Asked(uint64_t incarnation) const {
  const auto found = wishes_.find(incarnation);
  return found == wishes_.end() ? pb::RUN : found->second.asked.wish();
}

pb::Wish WorkerWishes::Of(uint64_t incarnation) const {
  const auto found = wishes_.find(incarnation);
  return found == wishes_.end() ? pb::RUN : found->second.in_force.wish();
}

void WorkerWishes::Ask(uint64_t incarnation, const pb::WorkerWish& wish) {
  wishes_[incarnation].asked = wish;
}

uint64_t WorkerWishes::Apply(const pb::WorkerWish& wish) {
  for (auto& [incarnation, entry] : wishes_) {
    if (entry.asked.generation() != wish.generation()) continue;
    entry.in_force = entry.asked;
    return incarnation;
  }
  return 0;
}

std::vector<pb::WorkerWish> WorkerWishes::InForce(const Membership& members) const {
  std::vector<pb::WorkerWish> listed;
  for (const auto& [incarnation, entry] : wishes_) {
    const Member* worker = members.Find(pb::WORKER, incarnation);
    if (worker == nullptr || entry.in_force.wish() == pb::RUN) continue;
    const uint32_t number = worker->hello.number();  // may have changed since
    if (!worker->live() && members.NumberTaken(number)) continue;
    listed.push_back(entry.in_force);
    listed.back().set_number(number);
  }
  return listed;
}

}  // namespace fanmill::control
