// StoredPayloads: reads the payload of each result, and waits through outages of the ventilator.
#ifndef FANMILL_CLI_BATCH_STORED_PAYLOADS_H_
#define FANMILL_CLI_BATCH_STORED_PAYLOADS_H_

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "batch/output/follow.h"
#include "lib/client/outage.h"
#include "lib/client/value_reader.h"
#include "lib/os/clock.h"
#include "lib/terminal/command.h"

namespace fanmill::cli {

class StoredPayloads {
 public:
  // `for_tags`: a missing payload is an error, because the output would have wrong tags.
  StoredPayloads(client::Cluster& cluster, uint32_t batch, bool for_tags)
      : cluster_(cluster),
        reader_(cluster, batch),
        outage_("the ventilator", std::bind_front(SayOutage, batch)),
        for_tags_(for_tags) {}

  // Missing values are reported at the first result: the batch itself may be missing too.
  absl::StatusOr<TaskWords> Words() {
    const absl::StatusOr<pb::Spec> spec = reader_.ReadSpec();
    if (absl::IsUnavailable(spec.status())) {
      return absl::UnavailableError(
          absl::StrCat("cannot read the input values, which --tag, --joblog, --results and "
                       "--output jsonl need: ",
                       spec.status().message()));
    }
    if (!spec.ok() && !IsMissing(spec.status())) return spec.status();
    all_missing_ = spec.status();
    TaskWords words = spec.ok() ? WordsOf(*spec) : WordsOf(Recipe());
    words.read_payload = [this](uint64_t task) { return Read(task); };
    return words;
  }

 private:
  static bool IsMissing(const absl::Status& status) {
    return absl::IsNotFound(status) || absl::IsDataLoss(status);
  }

  absl::StatusOr<std::optional<std::string>> Read(uint64_t task) {
    if (last_.has_value() && *last_ != task) reader_.Forget(*last_);
    last_ = task;
    absl::StatusOr<std::string> payload = all_missing_.ok() ? Await(task) : all_missing_;
    if (payload.ok()) return std::optional(*std::move(payload));
    const absl::Status& why = payload.status();
    if (!IsMissing(why)) return why;
    if (absl::IsNotFound(why)) all_missing_ = why;
    if (for_tags_)
      return absl::FailedPreconditionError(
          absl::StrCat(why.message(), ". To print the outputs, drop --tag"));
    if (!std::exchange(reported_, true))
      Say(absl::StrCat(why.message(), ". Continuing without values and commands"));
    return std::optional<std::string>();
  }

  absl::StatusOr<std::string> Await(uint64_t task) {
    while (true) {
      absl::StatusOr<std::string> payload = reader_.Of(task);
      if (absl::IsCancelled(payload.status())) return payload;
      const bool is_silent = absl::IsUnavailable(payload.status());
      is_silent ? outage_.OnSilence(Now()) : outage_.OnAnswer();
      if (!is_silent || cluster_.ShutdownHeard()) return payload;
    }
  }

  client::Cluster& cluster_;
  client::ValueReader reader_;
  client::Outage outage_;
  const bool for_tags_;
  absl::Status all_missing_;
  bool reported_ = false;
  std::optional<uint64_t> last_;  // the task that was read last
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_STORED_PAYLOADS_H_
