#include "batch/submit/own_waits.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/submit/own_link.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/details_reader.h"
#include "lib/os/process.h"
#include "lib/report/figures.h"
#include "lib/report/timing_report.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

constexpr Duration kReportedWaitMin = Seconds(1);
constexpr double kPrintedSecondsMin = 3;

uint64_t WaitUs(Duration wait) {
  return static_cast<uint64_t>(std::max(wait, Duration{0}).count());
}

bool IsNotable(client::Cluster& cluster, const ThreadWaits& waits) {
  return waits.sum() >= cluster.connection().Stretch(kReportedWaitMin);
}

// Returns the part of the backlog that came after the end of the batch, or 0 if that is unknown.
double ShareAfterEnd(client::Cluster& cluster, uint32_t batch, const Backlog& backlog) {
  const Instant asked = Now();
  const auto details = client::ReadDetails(cluster, batch, pb::DetailsRequest::FAILURES);
  if (!details.ok() || backlog.until <= backlog.from) return 0;
  const Instant answered = asked + (Now() - asked) / 2;
  const double after_s =
      InSeconds(details->summary().end_age_us()) - InSeconds(WaitUs(answered - backlog.until));
  return std::clamp(after_s / InSeconds(WaitUs(backlog.until - backlog.from)), 0.0, 1.0);
}

// The findings may lack this cause, because they are only the three largest.
const char* MainWaitText(const pb::SubmitterWaits& waits) {
  if (waits.delivery_link_us() + waits.delivery_disk_us() < waits.delivery_us() / 2)
    return ", mainly for replies of the sink or an object store, or for a CPU";
  return waits.delivery_link_us() > waits.delivery_disk_us() ? ", mainly for the link"
                                                             : ", mainly for this machine's disk";
}

void PrintOwnFindings(const pb::BatchReport& report) {
  const TimingReport timing = MakeTimingReport(report);
  const uint64_t delivery_us = report.submitter().delivery_us();
  const double much_s = std::max(kPrintedSecondsMin, InSeconds(timing.elapsed_us) / 2);
  const bool is_late = InSeconds(delivery_us) >= much_s;
  if (is_late) {
    SayAbout(report.batch(), absl::StrCat("the tasks ended after ", Short(timing.elapsed_us),
                                          ", and the delivery of their results took another ",
                                          Short(delivery_us), MainWaitText(report.submitter())));
  }
  for (const Finding& finding : timing.findings) {
    const bool is_slow_link = finding.cause == "link" && finding.lost_s >= much_s;
    if (finding.where == "submitter" && (is_late || is_slow_link)) Say(finding.text);
  }
}

}  // namespace

void OwnWaits::OnSealed(client::Cluster& cluster, uint32_t batch, const ThreadWaits& sending) {
  if (!IsNotable(cluster, sending)) return;
  const client::BriefPatience patience(cluster);
  waits_.set_send_us(WaitUs(sending.sum()));
  waits_.set_send_bytes(sending.link_bytes);
  if (!IsBesideSink(cluster)) waits_.set_send_link_us(WaitUs(sending.link));
  Send(cluster, batch).IgnoreError();
}

void OwnWaits::OnDelivered(client::Cluster& cluster, uint32_t batch, const Backlog& backlog) {
  const client::BriefPatience patience(cluster);
  if (IsNotable(cluster, backlog.waits)) MeasureDelivery(cluster, batch, backlog);
  const bool may_print =
      InSeconds(waits_.send_link_us() + waits_.delivery_us()) >= kPrintedSecondsMin;
  if (waits_.delivery_us() == 0 && !may_print) return;
  absl::StatusOr<pb::BatchReport> report = Send(cluster, batch);
  if (!may_print) return;
  if (report.ok() && !report->final()) report = client::AwaitReport(cluster, batch, true);
  if (!report.ok()) return;
  *report->mutable_submitter() = waits_;
  PrintOwnFindings(*report);
}

// The causes are taken to be spread evenly over the backlog.
void OwnWaits::MeasureDelivery(client::Cluster& cluster, uint32_t batch, const Backlog& backlog) {
  const double share = ShareAfterEnd(cluster, batch, backlog);
  const auto part = [share](uint64_t all) {
    return static_cast<uint64_t>(share * static_cast<double>(all));
  };
  waits_.set_delivery_us(part(WaitUs(backlog.waits.sum())));
  waits_.set_delivery_disk_us(part(WaitUs(backlog.waits.disk)));
  if (waits_.delivery_us() == 0 || IsBesideSink(cluster)) return;
  waits_.set_delivery_link_us(part(WaitUs(backlog.waits.link)));
  waits_.set_delivery_bytes(part(backlog.waits.link_bytes));
}

absl::StatusOr<pb::BatchReport> OwnWaits::Send(client::Cluster& cluster, uint32_t batch) {
  waits_.set_host(HostName());
  pb::Command command;
  command.set_skips_sink(true);
  *command.mutable_submitter() = waits_;
  return cluster.ReportOf(batch, std::move(command));
}

}  // namespace fanmill::cli
