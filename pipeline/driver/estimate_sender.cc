#include "pipeline/driver/estimate_sender.h"

#include <algorithm>
#include <optional>
#include <thread>
#include <utility>

#include "lib/client/connection.h"
#include "lib/core/limits.h"
#include "lib/core/range_set.h"

namespace fanmill::pipeline {
namespace {

constexpr Duration kEstimatePauseMin = Millis(100);
constexpr Duration kRepeatEstimatesAfter = Seconds(1);
constexpr int kEstimatePausePerCost = 500;

}  // namespace

void EstimateSender::OnSuccess(NodeId id) {
  const TaskNode& task = graph_.task(id);
  if (!task.is_declared) return;
  Sums& sums = ended_[graph_.dag()[id].stage];
  sums.declared_us += static_cast<double>(task.cost.value_or(Duration{0}).count());
  sums.run_us += static_cast<double>(task.run.count());
}

void EstimateSender::SendIfDue() {
  const Instant now = Now();
  if (is_sending_ || now < pause_ends_ + (has_news_ ? Duration{0} : kRepeatEstimatesAfter)) return;
  has_news_ = false;
  std::vector<pb::Estimates> all;
  int64_t flights = 0;
  for (const auto& [batch, owner] : batches_.live()) {
    if (batch->number() == 0) {
      has_news_ = has_news_ || batch->is_started();
    } else if (pb::Estimates estimates = EstimatesOf(*batch); !estimates.rank_us().empty()) {
      flights += estimates.rank_us_size();
      all.push_back(std::move(estimates));
    }
  }
  pause_ends_ = now + std::clamp((Now() - now) * kEstimatePausePerCost, kEstimatePauseMin,
                                 kRepeatEstimatesAfter);
  // On this machine, the estimates matter only if several tasks wait.
  if (flights <= (context_.site.IsCluster() ? 0 : context_.site.Running() + 1)) return;
  is_sending_ = true;
  std::thread([this, all = std::move(all)]() mutable {
    Send(std::move(all));
    is_sending_ = false;
  }).detach();
}

pb::Estimates EstimateSender::EstimatesOf(const LiveBatch& batch) const {
  pb::Estimates estimates;
  RangeSet tasks;
  batch.ForEachOpen([&](uint64_t position, const Flight& flight) {
    if (flight.node == kNoNode || estimates.rank_us_size() == kEstimatesMax) return;
    tasks.Add(position);
    estimates.add_rank_us(backlog_.RankOf(flight.node).count());
    estimates.add_cost_us(CostUsOf(flight.node));
  });
  estimates.set_batch(batch.number());
  *estimates.mutable_tasks() = tasks.Pack();
  return estimates;
}

// The graph never corrects a declared cost, but a wrong one must not size the fleet for long.
uint64_t EstimateSender::CostUsOf(NodeId id) const {
  const TaskNode& task = graph_.task(id);
  auto cost_us = static_cast<double>(task.cost.value_or(Duration{0}).count());
  const auto ended = task.is_declared ? ended_.find(graph_.dag()[id].stage) : ended_.end();
  if (ended != ended_.end() && ended->second.declared_us > 0)
    cost_us *= ended->second.run_us / ended->second.declared_us;
  return static_cast<uint64_t>(std::min(cost_us, static_cast<double>(kDurationMax)));
}

// No task depends on the estimates, and the batches themselves report a fault of the cluster.
void EstimateSender::Send(std::vector<pb::Estimates> all) {
  const auto cluster = context_.Connect({Channel::kIntake});
  if (!cluster.ok()) return;
  client::Connection& connection = (*cluster)->connection();
  for (pb::Estimates& estimates : all) {
    const uint64_t request = connection.NextRequest();
    estimates.set_request(request);
    pb::Envelope envelope;
    *envelope.mutable_estimates() = std::move(estimates);
    connection.Ask(Channel::kIntake, envelope, &pb::Envelope::estimated, request).IgnoreError();
  }
}

}  // namespace fanmill::pipeline
