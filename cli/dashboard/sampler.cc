#include "cli/dashboard/sampler.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "lib/client/connection.h"
#include "lib/client/details_reader.h"
#include "lib/os/await_events.h"
#include "lib/os/clock.h"

namespace fanmill::cli {
namespace {

constexpr Duration kSampleEvery = Seconds(1);
constexpr Duration kSamplePatience = Seconds(2);

double UnixSeconds() {
  return std::chrono::duration<double>(Now().time_since_epoch() + UnixOffset()).count();
}

// Not ok if the controller has no contact with the part. A question to it would only cost time.
absl::Status CheckPresent(const pb::CommandReply& status, pb::Role role) {
  const bool is_present = std::ranges::any_of(status.members(), [role](const pb::Member& member) {
    return member.role() == role && !member.gone();
  });
  if (is_present) return absl::OkStatus();
  const std::string part(RoleName(role));
  return absl::UnavailableError(
      absl::StrCat("the controller has no contact with a ", part,
                   ". Check the network; if the process has exited, start fanmill-", part,
                   " again with the same --state."));
}

}  // namespace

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
  const auto note = [&sample](pb::Role role, const absl::Status& status) {
    if (!status.ok()) sample.errors[role] = std::string(status.message());
  };
  note(pb::CONTROLLER, AskStatus(sample));
  sample.at = UnixSeconds();
  if (!sample.status.has_value()) {
    cluster_.reset();  // the next `fanmill up` makes a new key
    return sample;
  }
  const pb::CommandReply& status = *sample.status;
  const dashboard::Questions questions = watch.QuestionsFor(status);
  const absl::Status ventilator = CheckPresent(status, pb::VENTILATOR);
  const absl::Status sink = CheckPresent(status, pb::SINK);
  // In this order, a task that the ventilator no longer lists is in the details.
  note(pb::VENTILATOR, ventilator.ok() ? AskActivity(sample) : ventilator);
  note(pb::SINK, sink.ok() ? AskDetails(questions, sample) : sink);
  AskReports(questions, sample);
  return sample;
}

absl::Status Sampler::AskStatus(dashboard::Sample& sample) {
  if (cluster_ == nullptr) {
    if (absl::Status opened = Open(); !opened.ok()) return opened;
  }
  absl::StatusOr<pb::CommandReply> reply = cluster_->Status();
  if (!reply.ok()) return reply.status();
  sample.status = *std::move(reply);
  return absl::OkStatus();
}

absl::Status Sampler::AskActivity(dashboard::Sample& sample) {  // R146
  const uint64_t request = cluster_->connection().NextRequest();
  pb::Envelope envelope;
  envelope.mutable_activity_request()->set_request(request);
  absl::StatusOr<pb::Envelope> reply =
      cluster_->connection().Ask(Channel::kIntake, envelope, [request](const pb::Envelope& each) {
        return each.has_activity_reply() && each.activity_reply().request() == request;
      });
  if (!reply.ok()) return reply.status();
  sample.cluster = reply->cluster();
  sample.activity = std::move(*reply->mutable_activity_reply());
  return absl::OkStatus();
}

absl::Status Sampler::AskDetails(const dashboard::Questions& questions, dashboard::Sample& sample) {
  for (const uint32_t batch : questions.details) {
    absl::StatusOr<pb::BatchDetails> details =
        client::ReadDetails(*cluster_, batch, pb::DetailsRequest::LIVE);
    if (!details.ok() && !absl::IsNotFound(details.status())) return details.status();
    sample.details[batch] = std::move(details).value_or(pb::BatchDetails());
  }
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
