#include "fleet/supervisor/replacement.h"

#include <vector>

#include "absl/strings/match.h"
#include "fleet/record/door_record.h"
#include "lib/core/limits.h"

namespace fanmill::fleet {

bool HasOtherProgram(const pb::Member& worker, const std::string& version) {
  return worker.version() != version || worker.revision() != kRevision ||
         !absl::StrContains(version, "+git");
}

bool Replacement::Includes(const pb::Member& worker) const {  // R239
  return outdated.contains(worker.incarnation()) ||
         (!ticket.empty() && worker.ticket() != ticket && IsFleetTicket(worker.ticket()));
}

Members Replacement::ToDrain(const Members& members, const std::set<std::string>& returning,
                             Duration watched) const {
  const WorkersByName newest(&members);
  Members chosen;
  std::vector<const pb::Member*> waiting;
  size_t busy = 0;
  size_t away = 0;  // They drain, or have no ready successor yet.
  for (const pb::Member& worker : members) {
    if (worker.role() != pb::WORKER) continue;
    if (!Includes(worker)) {
      if (!worker.gone() && worker.running() > 0) ++busy;
    } else if (worker.gone()) {
      if (HasLeftInOrder(worker) && returning.contains(worker.name()) &&
          !newest.Find(worker.name())->ready())
        ++away;
    } else if (worker.draining()) {
      ++away;
    } else if (worker.running() > 0) {
      waiting.push_back(&worker);
    } else if (Micros(static_cast<int64_t>(worker.silent_us())) < watched) {
      *chosen.Add() = worker;
    }
  }
  const size_t quarter = (busy + waiting.size() + away + 3) / 4;
  for (size_t i = 0; i < waiting.size() && away + i < quarter; ++i) *chosen.Add() = *waiting[i];
  return chosen;
}

void Replacement::HideDepartures(Members& members) const {
  for (pb::Member& member : members) {
    if (Includes(member)) member.set_confirmed(false);
  }
}

std::string Replacement::WhyRestarted(const pb::Member* worker,
                                      const std::string& otherwise) const {
  if (worker == nullptr) return otherwise;
  if (!worker->death().empty()) return "the worker died (" + worker->death() + ")";
  return Includes(*worker) ? "the worker was drained and replaced" : otherwise;
}

}  // namespace fanmill::fleet
