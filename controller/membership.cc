#include "controller/membership.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/core/check.h"
#include "lib/core/count_text.h"
#include "lib/core/limits.h"
#include "lib/core/names.h"
#include "lib/core/printable.h"

namespace fanmill::control {
namespace {

// Field by field, as all of a Hello: what this version does not know is not kept.
void CopyEndpoints(const pb::Endpoints& from, pb::Endpoints& to) {
  to.set_lease(from.lease());
  to.set_acks(from.acks());
  to.set_intake(from.intake());
  to.set_results(from.results());
  to.set_facts(from.facts());
  to.set_has_flows(from.has_flows());
}

void CopyOffer(const pb::Offer& from, pb::Offer& to) {
  to.set_memory_bytes(from.memory_bytes());
  *to.mutable_tags() = from.tags();
  to.set_landlock(from.landlock());
  to.set_why_unconfined(Printable(from.why_unconfined(), kNameBytesMax));
  for (const pb::Amount& each : from.items()) {
    pb::Amount& amount = *to.add_items();
    amount.set_name(each.name());
    amount.set_count(each.count());
  }
}

}  // namespace

std::string MemberName(const Member& member) {
  if (member.role != pb::WORKER) return absl::StrCat("the ", std::string(RoleName(member.role)));
  return WorkerName(member.hello.number(), MemberLabel(member));
}

std::string WorkerName(uint32_t number, const std::string& label) {
  return absl::StrCat("worker ", number, " (", label, ")");
}

std::string MemberLabel(const Member& member) {
  const pb::Hello& hello = member.hello;
  return hello.name().empty() ? absl::StrCat(hello.host(), ":", hello.pid()) : hello.name();
}

pb::Member ToMember(const Member& member, Instant now) {
  pb::Member shown;
  shown.set_role(member.role);
  shown.set_number(member.hello.number());
  shown.set_incarnation(member.incarnation);
  shown.set_name(member.hello.name());
  shown.set_host(member.hello.host());
  shown.set_user(member.hello.user());
  shown.set_via(member.hello.via());
  shown.set_ticket(member.hello.ticket());
  shown.set_revision(member.hello.revision());
  shown.set_pid(member.hello.pid());
  shown.set_slots(member.hello.slots());
  shown.set_running(member.running);
  shown.set_busy_slots(member.busy_slots);
  if (member.hello.has_offer()) *shown.mutable_offer() = member.hello.offer();
  shown.set_ready(member.role == pb::WORKER ? member.ready : member.live());
  shown.set_silent_us(static_cast<uint64_t>(std::max(now - member.heard, Duration{0}).count()));
  shown.set_confirmed(member.confirmed);
  shown.set_death(member.death);
  shown.set_gone(!member.live());
  shown.set_version(member.hello.version());
  shown.set_draining(member.draining && member.live());
  return shown;
}

pb::Hello Trimmed(const pb::Hello& hello) {
  pb::Hello kept;
  kept.set_version(Printable(hello.version(), kTextBytesMax));
  kept.set_host(Printable(hello.host(), kTextBytesMax));
  kept.set_user(Printable(hello.user(), kTextBytesMax));
  kept.set_via(Printable(hello.via(), kTextBytesMax));
  kept.set_pid(hello.pid());
  kept.set_revision(hello.revision());
  kept.set_reports_health(hello.reports_health());
  kept.set_name(Printable(hello.name(), kTextBytesMax));
  kept.set_directory(hello.directory());
  kept.set_slots(hello.slots());
  kept.set_number(hello.number());
  if (hello.has_offer()) CopyOffer(hello.offer(), *kept.mutable_offer());
  if (const pb::FilePort& port = hello.file_port(); !port.endpoint().empty()) {
    kept.mutable_file_port()->set_endpoint(Printable(port.endpoint(), kTextBytesMax));
    kept.mutable_file_port()->set_network(port.network());
  }
  kept.set_durability(hello.durability());
  if (hello.has_endpoints()) CopyEndpoints(hello.endpoints(), *kept.mutable_endpoints());
  return kept;
}

pb::Durability Membership::durability() const {
  if (!ventilator_ || !sink_) return pb::DURABILITY_UNKNOWN;
  return std::min(ventilator_->hello.durability(), sink_->hello.durability());
}

uint32_t Membership::revision() const {
  return std::min({kRevision, ventilator_ ? ventilator_->hello.revision() : kRevision,
                   sink_ ? sink_->hello.revision() : kRevision});
}

std::optional<uint64_t> Membership::Pinned(pb::Role role) const {
  const auto found = pinned_.find(role);
  if (found == pinned_.end()) return std::nullopt;
  return found->second;
}

const Member* Membership::Find(pb::Role role, uint64_t incarnation) const {
  if (role == pb::WORKER) {
    const auto found = workers_.find(incarnation);
    return found == workers_.end() ? nullptr : &found->second;
  }
  if (role != pb::VENTILATOR && role != pb::SINK) return nullptr;
  const Member* member = role == pb::VENTILATOR ? ventilator() : sink();
  return member != nullptr && member->incarnation == incarnation ? member : nullptr;
}

Member* Membership::Find(pb::Role role, uint64_t incarnation) {
  return const_cast<Member*>(static_cast<const Membership*>(this)->Find(role, incarnation));
}

Member& Membership::Add(Instant now, pb::Role role, uint64_t incarnation, const pb::Hello& hello) {
  Member member;
  member.role = role;
  member.incarnation = incarnation;
  member.hello = hello;
  member.heard = member.due = now;
  next_sweep_ = std::min(next_sweep_, After(now, limits_.lease));
  if (role == pb::WORKER) {
    last_number_ = std::max(last_number_, hello.number());
    return workers_.insert_or_assign(incarnation, std::move(member)).first->second;
  }
  return (role == pb::VENTILATOR ? ventilator_ : sink_).emplace(std::move(member));
}

bool Membership::NumberTaken(uint32_t number) const {
  for (const auto& [incarnation, worker] : workers_) {
    if (worker.live() && worker.hello.number() == number) return true;
  }
  return false;
}

uint32_t Membership::NumberFor(uint32_t asked) {
  if (asked != 0 && asked <= kWorkerNumberMax && !NumberTaken(asked)) return asked;
  do {
    last_number_ = last_number_ >= kWorkerNumberMax ? 1 : last_number_ + 1;
  } while (NumberTaken(last_number_));
  return last_number_;
}

void Membership::Heard(Instant now, Member& member, Duration next) {
  member.heard = now;
  member.due = now + std::min(next, 2 * limits_.lease);
  next_sweep_ = std::min(next_sweep_, After(member.due, limits_.lease));
}

void Membership::Return(Instant now, Member& member) {
  member.heard = member.due = now;
  member.gone = false;
  next_sweep_ = std::min(next_sweep_, After(now, limits_.lease));
}

void Membership::RecoverJoin(Instant now, Member& member, const pb::Hello& hello) {
  for (auto& [incarnation, worker] : workers_) {
    if (!worker.live() || worker.hello.number() != hello.number()) continue;
    worker.gone = true;
    worker.away = now;
  }
  member.hello = hello;
  SawNumber(hello.number());
  Return(now, member);
}

void Membership::Leave(Instant now, Member& member) {
  if (member.live()) member.away = now;
  member.left = true;
  member.ready = false;
  member.running = member.busy_slots = 0;
  if (member.role == pb::WORKER) ready_.Remove(member.incarnation);
  next_sweep_ = std::min(next_sweep_, After(now, limits_.gone_shown));
}

void Membership::Drain(Member& worker) {
  worker.draining = true;
  ready_.Remove(worker.incarnation);
}

void Membership::SetStalls(const Member& worker, const pb::Heartbeat& heartbeat) {
  stalls_.erase(worker.incarnation);
  for (const pb::Stall& stall : heartbeat.stalls())
    stalls_[worker.incarnation][stall.batch()] = Printable(stall.why(), kStallBytesMax);
}

std::string Membership::StallText(uint32_t batch) const {
  std::map<std::string_view, std::string_view> by_host;
  for (const auto& [incarnation, stalls] : stalls_) {
    const Member& worker = workers_.at(incarnation);
    if (worker.live() && stalls.contains(batch))
      by_host.emplace(worker.hello.host(), stalls.at(batch));
  }
  if (by_host.empty()) return "";
  const auto [host, why] = *by_host.begin();
  return absl::StrCat(
      "on ", std::string(host),
      by_host.size() == 1 ? "" : " and " + CountText(by_host.size() - 1, "other host"), ", ",
      std::string(why));
}

void Membership::SetReady(const google::protobuf::RepeatedPtrField<pb::ReadyWorker>& all) {
  for (auto& [incarnation, worker] : workers_) worker.ready = false;
  std::set<uint64_t> taking;
  for (const pb::ReadyWorker& ready : all) {
    Member* worker = Find(pb::WORKER, ready.incarnation());
    if (worker != nullptr && worker->left) continue;  // the ventilator notices it a lease later
    if (worker != nullptr) worker->ready = worker->live();
    if (worker != nullptr && worker->draining) continue;
    ready_.Add(ready, worker == nullptr ? nullptr : &worker->hello);
    taking.insert(ready.incarnation());
  }
  ready_.KeepOnly(taking);
}

void Membership::ExcuseReady(Instant now) {
  constexpr Duration kExcusedFor = Seconds(1);
  excused_until_ = now + kExcusedFor;
  for (auto& [incarnation, worker] : workers_) {
    if (worker.ready) worker.due = std::max(worker.due, excused_until_ - limits_.lease);
  }
}

Membership::Swept Membership::Sweep(Instant now) {
  Swept swept;
  if (now < next_sweep_) return swept;
  for (Member* member : EverybodyMutable()) {
    if (member->live() && now >= After(member->due, limits_.lease)) {
      member->gone = true;
      member->ready = false;
      member->away = now;
      swept.gone.push_back(*member);
    }
  }
  std::vector<std::pair<Instant, uint64_t>> oldest;
  for (const auto& [incarnation, worker] : workers_) {
    if (!worker.live()) oldest.emplace_back(worker.away, incarnation);
  }
  std::sort(oldest.begin(), oldest.end());
  size_t away = oldest.size();
  for (const auto& [since, incarnation] : oldest) {
    if (away <= limits_.gone_max && now < After(since, limits_.gone_shown)) break;
    swept.forgotten.push_back(workers_.at(incarnation));
    workers_.erase(incarnation);
    stalls_.erase(incarnation);
    --away;
  }
  next_sweep_ = kNever;
  for (const Member* member : Everybody()) {
    if (member->live()) next_sweep_ = std::min(next_sweep_, After(member->due, limits_.lease));
    if (!member->live() && member->role == pb::WORKER) {
      next_sweep_ = std::min(next_sweep_, After(member->away, limits_.gone_shown));
    }
  }
  return swept;
}

void Membership::Excuse(Duration pause) {
  for (Member* member : EverybodyMutable()) {
    member->heard = After(member->heard, pause);
    member->due = After(member->due, pause);
  }
  if (next_sweep_ != kNever) next_sweep_ = After(next_sweep_, pause);
}

void Membership::HeardAll(Instant now, Duration pace) {
  for (Member* member : EverybodyMutable()) {
    member->heard = now;
    member->due = member->role == pb::WORKER ? now + pace : now;
    if (!member->live()) member->away = now;
  }
  next_sweep_ = workers_.empty() && !ventilator_ && !sink_ ? kNever : After(now, limits_.lease);
}

void Membership::BeginAfresh() {
  ventilator_.reset();
  sink_.reset();
  workers_.clear();
  stalls_.clear();
}

std::vector<const Member*> Membership::Everybody() const {
  std::vector<const Member*> everybody;
  if (ventilator_) everybody.push_back(&*ventilator_);
  if (sink_) everybody.push_back(&*sink_);
  for (const auto& [incarnation, worker] : workers_) everybody.push_back(&worker);
  return everybody;
}

std::vector<const Member*> Membership::SilentRoles() const {
  std::vector<const Member*> silent;
  for (const std::optional<Member>* role : {&ventilator_, &sink_}) {
    if (role->has_value() && (*role)->gone && !(*role)->left) silent.push_back(&**role);
  }
  return silent;
}

std::vector<Member*> Membership::EverybodyMutable() {
  std::vector<Member*> everybody;
  for (const Member* member : Everybody()) everybody.push_back(const_cast<Member*>(member));
  return everybody;
}

size_t Membership::LiveWorkers() const {
  return static_cast<size_t>(std::count_if(workers_.begin(), workers_.end(),
                                           [](const auto& entry) { return entry.second.live(); }));
}

void Membership::CheckInvariants() const {
  std::map<uint32_t, uint64_t> numbers;
  for (const auto& [incarnation, worker] : workers_) {
    FANMILL_CHECK(worker.role == pb::WORKER && worker.incarnation == incarnation);
    FANMILL_CHECK(worker.hello.number() != 0, "every worker has a number");
    if (!worker.live()) continue;
    FANMILL_CHECK(numbers.emplace(worker.hello.number(), incarnation).second,
                  "two live workers share a number");
    FANMILL_CHECK(next_sweep_ <= After(worker.due, limits_.lease), "a sweep must not miss a lease");
  }
}

}  // namespace fanmill::control
