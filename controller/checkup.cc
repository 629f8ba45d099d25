#include "controller/checkup.h"

#include <algorithm>

namespace fanmill::control {
namespace {

// Each signal makes every member send a heartbeat, so they become rarer.
constexpr Duration kSignalEveryMin = Millis(25);
constexpr Duration kSignalEveryMax = Millis(400);

}  // namespace

void Checkup::OnDoctor(Instant now, uint64_t doctor, const Membership& members,
                       pb::CommandReply& reply) {
  const bool is_new = std::ranges::count(doctors_, doctor) == 0;
  if (is_new) doctors_.push_back(doctor);
  if (doctors_.size() > kDoctorsMax) doctors_.pop_front();
  if (is_new || ends_ == kNever) {
    ClearReports();
    ++number_;
    began_ = signal_at_ = now;
  }
  ends_ = now + kEndsAfter;
  reply.set_checkup(number_);
  reply.set_checkup_age_us(static_cast<uint64_t>((now - began_).count()));
  for (pb::Member& shown : *reply.mutable_members()) {
    const Member& member = *members.Find(shown.role(), shown.incarnation());
    shown.set_reports_health(member.hello.reports_health());
    shown.set_left(member.left);
    const auto report = reports_.find({member.role, member.incarnation});
    if (report == reports_.end()) continue;
    shown.set_health(report->second.health);
    const Duration age = std::max(now - report->second.arrived, Micros(1));
    shown.set_health_age_us(static_cast<uint64_t>(age.count()));
  }
}

uint64_t Checkup::OnHeartbeat(Instant now, const Member& member, const pb::Heartbeat& heartbeat) {
  const std::pair key(member.role, member.incarnation);
  if (ends_ == kNever || !member.hello.reports_health() || reports_.contains(key)) return 0;
  if (heartbeat.checkup() != number_) return number_;
  Report& report = reports_[key];
  report.arrived = now;
  const size_t bytes = heartbeat.health().size();
  if (member.role != pb::WORKER || reports_bytes_ + bytes <= kReportsBytesMax) {
    report.health = heartbeat.health();
    reports_bytes_ += bytes;
  }
  return 0;
}

bool Checkup::Tick(Instant now) {
  if (now >= ends_) {
    ClearReports();
    signal_at_ = ends_ = kNever;
  }
  if (now < signal_at_) return false;
  signal_at_ = now + std::clamp((now - began_) / 2, kSignalEveryMin, kSignalEveryMax);
  return true;
}

void Checkup::ClearReports() {
  reports_.clear();
  reports_bytes_ = 0;
}

}  // namespace fanmill::control
