#include "monitor/dashboard/sampler.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/client/activity_reader.h"
#include "lib/client/connection.h"
#include "lib/client/details_reader.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

constexpr Duration kSampleEvery = Seconds(1);
constexpr Duration kSamplePatience = Seconds(2);

// Returns true if `status` is ok.
bool NoteError(pb::Role role, const absl::Status& status, dashboard::Sample& sample) {
  if (!status.ok()) sample.errors[role] = std::string(status.message());
  return status.ok();
}

// Returns false if the controller has no contact with the part. A question would only cost time.
bool CheckPresent(pb::Role role, dashboard::Sample& sample) {
  const auto is_present = [role](const pb::Member& member) {
    return member.role() == role && !member.gone();
  };
  if (sample.status.has_value() && std::ranges::any_of(sample.status->members(), is_present)) {
    return true;
  }
  const std::string part(RoleName(role));
  sample.errors[role] =
      absl::StrCat("the controller has no contact with a ", part,
                   ". Check the network; if the process has exited, start fanmill-", part,
                   " again with the same --state.");
  return false;
}

}  // namespace

void AskActivity(client::Cluster& cluster, dashboard::Sample& sample, uint32_t batch) {
  if (!CheckPresent(pb::VENTILATOR, sample)) return;
  absl::StatusOr<pb::ActivityReply> reply = client::ReadActivity(cluster, {}, &sample.cluster);
  if (reply.ok() && batch != 0 &&
      std::ranges::count(reply->batches(), batch, &pb::BatchActivity::batch) == 0) {
    pb::ActivityRequest request;
    request.set_batch(batch);
    reply = client::ReadActivity(cluster, request);
  }
  if (NoteError(pb::VENTILATOR, reply.status(), sample)) sample.activity = *std::move(reply);
}

void AskDetails(client::Cluster& cluster, const std::vector<uint32_t>& batches,
                dashboard::Sample& sample) {
  if (!CheckPresent(pb::SINK, sample)) return;
  for (const uint32_t batch : batches) {
    absl::StatusOr<pb::BatchDetails> details =
        client::ReadDetails(cluster, batch, pb::DetailsRequest::LIVE);
    if (!absl::IsNotFound(details.status()) && !NoteError(pb::SINK, details.status(), sample))
      return;
    sample.details[batch] = std::move(details).value_or(pb::BatchDetails());
  }
}

double UnixSeconds() {
  return std::chrono::duration<double>(Now().time_since_epoch() + UnixOffset()).count();
}

absl::Status Sampler::Open() {
  absl::StatusOr<std::unique_ptr<client::Cluster>> cluster = Connect(options_);
  if (!cluster.ok()) return cluster.status();
  cluster_ = *std::move(cluster);
  cluster_->SetPatience(kSamplePatience);
  return absl::OkStatus();
}

dashboard::Sample Sampler::Next(const dashboard::Watch& watch) {
  std::vector<pollfd> nothing;
  while (Now() < due_ && SignalSeen() == 0) AwaitEvents(nothing, due_ - Now());
  due_ = Now() + kSampleEvery;

  dashboard::Sample sample;
  NoteError(pb::CONTROLLER, AskStatus(sample), sample);
  sample.at = UnixSeconds();
  if (!sample.status.has_value()) {
    cluster_.reset();  // the next `fanmill up` makes a new key
    return sample;
  }
  const dashboard::Questions questions = watch.QuestionsFor(*sample.status);
  AskActivity(*cluster_, sample);
  AskDetails(*cluster_, questions.details, sample);
  AskReports(questions, sample);
  return sample;
}

absl::Status Sampler::AskStatus(dashboard::Sample& sample) {
  if (cluster_ == nullptr) {
    if (absl::Status opened = Open(); !opened.ok()) return opened;
  }
  cluster_->connection().known().Clear();
  absl::StatusOr<pb::CommandReply> reply = cluster_->BriefStatus(client::Cluster::kAllEnded);
  if (!reply.ok()) return reply.status();
  sample.status = *std::move(reply);
  return absl::OkStatus();
}

void Sampler::AskReports(const dashboard::Questions& questions, dashboard::Sample& sample) {
  for (const uint32_t batch : questions.reports) {
    absl::StatusOr<pb::BatchReport> reply = cluster_->ReportOf(batch);
    if (absl::IsUnavailable(reply.status())) return;  // the next sample shows why
    if (reply.ok()) sample.reports[batch] = *std::move(reply);
  }
}

}  // namespace fanmill::cli
