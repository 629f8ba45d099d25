#include "controller/status/checkup.h"

#include <algorithm>
#include <string_view>
#include <vector>

#include "lib/core/limits.h"
#include "lib/files/sharing.h"

namespace fanmill::control {
namespace {

// Each signal makes every member send a heartbeat, so they become rarer.
constexpr Duration kSignalEveryMin = Millis(25);
constexpr Duration kSignalEveryMax = Millis(400);
constexpr size_t kVisitedWorkersMax = 256;  // in the search for the peers of one worker

}  // namespace

void Checkup::OnDoctor(Instant now, const pb::Command& command, const Membership& members,
                       pb::CommandReply& reply) {
  const uint64_t id = command.doctor();
  if (std::ranges::count(doctors_, id, &Doctor::id) == 0) {
    if (doctors_.size() >= kDoctorsMax) doctors_.pop_front();
    doctors_.push_back({id, ++number_, now});
    if (command.prunes_caches()) prune_ = id;
    signal_at_ = now;
    std::erase_if(reports_, [&](const auto& each) {
      const bool is_gone = members.Find(each.first.first, each.first.second) == nullptr;
      if (is_gone) reports_bytes_ -= each.second.health.size();
      return is_gone;
    });
  }
  const Doctor& doctor = *std::ranges::find(doctors_, id, &Doctor::id);
  ends_ = now + kEndsAfter;
  reply.set_checkup(number_);
  reply.set_prunes_caches(command.prunes_caches());
  reply.set_checkup_age_us(static_cast<uint64_t>((now - doctor.began).count()));
  for (pb::Member& shown : *reply.mutable_members()) {
    const Member& member = *members.Find(shown.role(), shown.incarnation());
    shown.set_reports_health(member.hello.reports_health());
    shown.set_left(member.left);
    shown.set_file_port(member.hello.file_port().endpoint());
    const auto report = reports_.find({member.role, member.incarnation});
    if (report == reports_.end() || report->second.checkup < doctor.checkup) continue;
    shown.set_health(report->second.health);
    const Duration age = std::max(now - report->second.arrived, Micros(1));
    shown.set_health_age_us(static_cast<uint64_t>(age.count()));
  }
}

uint64_t Checkup::OnHeartbeat(Instant now, const Member& member, const pb::Heartbeat& heartbeat) {
  if (doctors_.empty() || !member.hello.reports_health()) return 0;
  Report& report = reports_[{member.role, member.incarnation}];
  if (heartbeat.checkup() > report.checkup && heartbeat.checkup() <= number_) {
    reports_bytes_ -= report.health.size();
    const bool fits = reports_bytes_ + heartbeat.health().size() <= kReportsBytesMax;
    report = {heartbeat.checkup(), fits || member.role != pb::WORKER ? heartbeat.health() : "",
              now};
    reports_bytes_ += report.health.size();
  }
  return report.checkup == number_ ? 0 : number_;
}

void Checkup::AddPeers(const Member& worker, const Membership& members, pb::HeartbeatReply& reply) {
  if (!worker.hello.has_file_port()) return;
  const pb::FilePort& own = worker.hello.file_port();
  std::vector<std::string_view> hosts{HostOfEndpoint(own.endpoint())};
  const std::map<uint64_t, Member>& workers = members.workers();
  auto next = workers.upper_bound(worker.incarnation);
  for (size_t left = std::min(workers.size(), kVisitedWorkersMax);
       left > 0 && reply.peers_size() < kTriedPeersMax; --left, ++next) {
    if (next == workers.end()) next = workers.begin();
    const pb::FilePort& port = next->second.hello.file_port();
    const std::string_view host = HostOfEndpoint(port.endpoint());
    if (!next->second.live() || host.empty() || port.network() != own.network() ||
        std::ranges::count(hosts, host) > 0) {
      continue;
    }
    hosts.push_back(host);
    reply.add_peers(port.endpoint());
  }
}

bool Checkup::Tick(Instant now) {
  if (now >= ends_) {
    doctors_.clear();
    prune_ = 0;
    reports_.clear();
    reports_bytes_ = 0;
    signal_at_ = ends_ = kNever;
  }
  if (now < signal_at_) return false;
  signal_at_ =
      now + std::clamp((now - doctors_.back().began) / 2, kSignalEveryMin, kSignalEveryMax);
  return true;
}

}  // namespace fanmill::control
