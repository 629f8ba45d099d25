#include "pipeline/driver/backlog.h"

#include <algorithm>
#include <functional>

#include "lib/core/limits.h"
#include "lib/core/needs.h"

namespace fanmill::pipeline {
namespace {

constexpr int64_t kFlightsPerLineMax = 10'000;  // besides two for each slot
constexpr Duration kShortRun = Millis(20);
constexpr Duration kIdlePatience = Millis(500);
constexpr Duration kHashPatience = Seconds(2);
constexpr int64_t kShortRunsMin = 32;
constexpr int64_t kTemporaryFlightsPerSlot = 3;  // One runs, and the files of the others travel.
constexpr uint32_t kDepths = 32;
constexpr Duration kRanksPerDepth = Micros(kDurationMax / kDepths);

// Returns true if a reader of the task also waits for a sent task that serves many, such as an
// index. A reader of many files would not free them sooner, so it does not count.
bool HasBlockedReader(const Graph& graph, NodeId task) {
  constexpr size_t kFewParents = 16;
  const Dag& dag = graph.dag();
  const auto has_few = [&](NodeId id) { return dag[id].parents.size() <= kFewParents; };
  const auto is_sent = [&](NodeId id) { return dag[id].state == Vertex::State::kSent; };
  const auto blocks = [&](NodeId input) {
    return dag[input].children.size() > 1 && has_few(input) &&
           std::ranges::any_of(dag[input].parents, is_sent);
  };
  return std::ranges::any_of(dag[task].children, [&](NodeId files) {
    if (dag[files].type != Vertex::Type::kFiles || !has_few(files)) return false;
    const NodeId reader = dag[files].children[0];
    return has_few(reader) && std::ranges::any_of(dag[reader].parents, [&](NodeId input) {
             return input != files && blocks(input);
           });
  });
}

}  // namespace

void Backlog::Add(NodeId task, const Digest& key) {
  std::deque<Entry>& waiting = lines_[graph_.task(task).settings].waiting;
  waiting.push_back({RankOf(task), task, key});
  std::push_heap(waiting.begin(), waiting.end());
}

Duration Backlog::RankOf(NodeId task) const {
  const Duration rank = std::min(graph_.dag()[task].rank, Micros(kDurationMax));
  if (!graph_.has_temporary()) return rank;
  return std::min(rank, kRanksPerDepth) +
         std::min(temporaries_.DepthOf(task), kDepths - 1) * kRanksPerDepth;
}

void Backlog::OnNewRanks() {
  for (Line& line : lines_) {
    for (Entry& entry : line.waiting) entry.rank = RankOf(entry.task);
    std::make_heap(line.waiting.begin(), line.waiting.end());
  }
}

void Backlog::OnHashing(NodeId task, Instant now) {
  if (hashing_.empty()) hashing_since_ = now;
  hashing_.insert(task);
}

bool Backlog::empty() const {
  return std::ranges::all_of(lines_, [](const Line& line) { return line.waiting.empty(); });
}

void Backlog::OnNewRound() {
  lines_.assign(lines_.size(), {});
  deferred_ = 0;
}

void Backlog::LookAtSlots(Instant now) {
  const int64_t idle = int64_t{site_.slots} - site_.Running();
  if (idle <= 0 || cpus_ < site_.slots || busy_at_ == kNever) busy_at_ = now;
  idle_slots_ = now - busy_at_ >= kIdlePatience ? idle : 0;
  if (idle_slots_ > 0) busy_at_ = now;
  reserved_.clear();
  if (now - hashing_since_ >= kHashPatience) return;
  for (const NodeId task : hashing_) reserved_.push_back(RankOf(task));
  std::ranges::sort(reserved_, std::greater());
}

std::optional<Backlog::Entry> Backlog::Take() {
  Line* best = nullptr;
  for (Line& line : lines_) {
    if (!line.waiting.empty() &&
        (best == nullptr || best->waiting.front() < line.waiting.front()) && MaySend(line))
      best = &line;
  }
  if (best == nullptr) return std::nullopt;
  const Entry entry = best->waiting.front();
  const int64_t spare = std::max<int64_t>(int64_t{site_.slots} - std::max(cpus_, flights_) - 1, 0);
  if (spare < std::ssize(reserved_) && reserved_[spare] > entry.rank) return std::nullopt;
  std::pop_heap(best->waiting.begin(), best->waiting.end());
  best->waiting.pop_back();
  --idle_slots_;
  if (graph_.SettingsOf(entry.task).is_temporary)
    best->ahead = HasBlockedReader(graph_, entry.task) ? best->ahead + 1 : 0;
  return entry;
}

void Backlog::OnLanded(const Flight& flight) {
  Count(flight, -1);
  Line& line = lines_[flight.task->settings];
  line.short_in_a_row = flight.run <= kShortRun ? line.short_in_a_row + 1 : 0;
}

// The flights of short tasks are a long queue, which a task of another batch must not wait for.
bool Backlog::MaySend(const Line& line) const {
  const int64_t slots = site_.slots;
  if (line.flights >= kFlightsPerLineMax + 2 * slots) return false;
  if (WaitsForReaders(line)) return false;
  if (site_.IsCluster() || cpus_ < slots || idle_slots_ > 0 ||
      (cpus_ > 2 * slots && line.flights < slots))
    return true;
  return line.short_in_a_row >= kShortRunsMin &&
         graph_.task(line.waiting.front().task).cost <= kShortRun;
}

// A cluster without workers gets all tasks, so that a scheduler sees the demand.
bool Backlog::WaitsForReaders(const Line& line) const {
  const NodeId next = line.waiting.front().task;
  const int64_t window = kTemporaryFlightsPerSlot * site_.slots;
  return graph_.SettingsOf(next).is_temporary && window > 0 &&
         (temporary_cpus_ + line.own_temporary_cpus >= window || deferred_ >= window ||
          (line.ahead >= window && HasBlockedReader(graph_, next)));
}

void Backlog::Count(const Flight& flight, int64_t change) {
  Line& line = lines_[flight.task->settings];
  flights_ += change;
  line.flights += change;
  const pb::Spec& spec = graph_.SettingsOf(flight.node).spec;
  const int64_t cpus = change * CpusOf(spec.needs());
  const bool has_own_places = spec.max_running() != 0 || !spec.needs().items().empty();
  if (!has_own_places && spec.needs().memory_bytes() == 0) cpus_ += cpus;
  if (!flight.makes_temporary && !flight.reads_temporary) return;
  const bool is_apart = !flight.reads_temporary && (has_own_places || !spec.needs().on().empty());
  (is_apart ? line.own_temporary_cpus : temporary_cpus_) += cpus;
}

}  // namespace fanmill::pipeline
