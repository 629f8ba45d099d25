#include "batch/submit/steering.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "batch/output/follow.h"
#include "lib/client/await.h"
#include "lib/client/connection.h"
#include "lib/client/outage.h"
#include "lib/core/printable.h"
#include "lib/core/sharing.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {
namespace {

// A restart of the ventilator may take this long.
constexpr Duration kSteerPatience = Seconds(20);
// This is less than a lease, after which the ventilator forgets the worker.
constexpr Duration kHolderSilentAfter = Seconds(3);

Duration SilenceOf(const pb::Holder& holder) {
  return Micros(static_cast<int64_t>(holder.silent_us()));
}

bool CannotObey(const pb::Holder& holder) { return SilenceOf(holder) >= kHolderSilentAfter; }

}  // namespace

Steering::Steering(client::Cluster& cluster, uint32_t batch, pb::SteerBatch::Action action,
                   const RangeSet& tasks)
    : cluster_(cluster) {
  request_.set_batch(batch);
  request_.set_action(action);
  if (!tasks.empty()) *request_.mutable_tasks() = tasks.Pack();
}

absl::Status Steering::Request() {
  client::Connection& connection = cluster_.connection();
  request_.set_request(connection.NextRequest());
  pb::Envelope envelope;
  *envelope.mutable_steer() = request_;
  const auto ask = [&] {
    return connection.Ask(Channel::kIntake, envelope, &pb::Envelope::steered, request_.request());
  };
  const Instant begun = Now();
  client::Outage outage("the ventilator", std::bind_front(SayOutage, batch()));
  outage.OnSilence(begun);
  absl::StatusOr<pb::Envelope> reply = ask();
  for (client::EverLonger pause; absl::IsUnavailable(reply.status());) {
    if (Now() - begun >= kSteerPatience) break;
    outage.OnSilence(Now());
    WaitFor(pause.Next());
    reply = ask();
  }
  if (!reply.ok()) return reply.status();
  outage.OnAnswer();
  const pb::Steered& steered = reply->steered();
  if (steered.error().empty()) {
    reply_ = steered;
  } else if (steered.not_found() && reply_.request() != 0) {
    reply_.set_complete(true);  // the batch or the tasks have ended since the first request
  } else {
    return absl::FailedPreconditionError(steered.error());
  }
  return absl::OkStatus();
}

int Steering::Await(absl::FunctionRef<std::string()> outcome) {
  const Instant begun = Now();
  bool explained = false;
  for (client::EverLonger pause; !reply_.complete() && !IsStuck();) {
    if (Now() - begun > client::kStillAfter && !std::exchange(explained, true)) {
      SayWaiting(batch(), WaitText());
    }
    WaitFor(pause.Next());
    const absl::Status repeated = Request();
    if (absl::IsUnavailable(repeated)) {
      Say(absl::StrCat(outcome(), ", but the ", IsAboutSharing(request_) ? "sink's" : "workers'",
                       " confirmation is missing; repeat the command to get it"));
      Complain(repeated);
      return kExitNoReceipt;
    }
    if (!repeated.ok()) return Complain(repeated);
  }
  Say(outcome() + (reply_.complete() ? "" : ", but some workers did not confirm it"));
  if (reply_.complete()) return kExitOk;
  for (const pb::Holder& holder : reply_.holders()) Say(HolderText(holder));
  return kExitNoReceipt;
}

bool Steering::IsStuck() const {
  return !reply_.holders().empty() && std::ranges::all_of(reply_.holders(), CannotObey);
}

std::string Steering::WaitText() const {
  if (IsAboutSharing(request_)) return "waiting for the sink to confirm";
  if (reply_.holders().empty()) return "waiting for the cluster to confirm";
  return absl::StrCat("waiting for worker ", reply_.holders(0).name(),
                      reply_.holders_size() > 1 ? " and others" : "", " to confirm");
}

std::string Steering::HolderText(const pb::Holder& holder) const {
  const std::string worker = "worker " + Printable(holder.name(), kTypedBytesShown);
  const bool cancels = request_.action() == pb::SteerBatch::CANCEL_TASKS;
  return absl::StrFormat("%s did NOT confirm (last message %.1f s ago); %s", worker,
                         static_cast<double>(holder.silent_us()) / 1e6,
                         cancels ? "its tasks may still be running" : "it may still start tasks");
}

}  // namespace fanmill::cli
