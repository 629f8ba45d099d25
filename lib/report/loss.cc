#include "lib/report/loss.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "lib/command/shell_quote.h"
#include "lib/core/count_text.h"
#include "lib/core/printable.h"

namespace fanmill {

void Blame::Add(const WorkerFacts& worker, double weight) {
  if (weight <= 0) return;
  weights_.emplace_back(weight, &worker);
  sum_ += weight;
  if (weight > weights_.front().first) std::swap(weights_.front(), weights_.back());
}

Place Blame::In(const TimeFacts& facts) const {
  std::set<const WorkerFacts*> affected;
  std::set<std::string> hosts;
  for (const auto& [weight, worker] : weights_) {
    if (weight < weights_.front().first / 4) continue;
    affected.insert(worker);
    hosts.insert(worker->host);
  }
  const WorkerFacts& first = worst();
  bool is_whole_host = !first.host.empty();
  bool has_other_host = false;
  for (const WorkerFacts& worker : facts.workers) {
    if (affected.contains(&worker)) continue;
    if (worker.host == first.host && !worker.is_lost) is_whole_host = false;
    if (!hosts.contains(worker.host)) has_other_host = true;
  }
  Place place;
  place.name = Printable(is_whole_host ? first.host : first.name, kPlaceBytesMax);
  place.subject = (is_whole_host ? "Host " : "Worker ") + place.name;
  if (hosts.size() > 1)
    place.others = " (likewise " + CountText(hosts.size() - 1, "other host") + ")";
  if (is_whole_host && has_other_host)
    place.avoidance = absl::StrCat(", or use ", OptionText(facts, "not-on"),
                                   IsPipeline(facts) ? "" : " " + ShellQuote(place.name));
  return place;
}

bool IsPipeline(const TimeFacts& facts) {
  return facts.way == TimeFacts::Way::kPipeline || facts.way == TimeFacts::Way::kLocalPipeline;
}

bool IsOnOneMachine(const TimeFacts& facts) {
  return facts.way == TimeFacts::Way::kRun || facts.way == TimeFacts::Way::kLocalPipeline;
}

std::string OptionText(const TimeFacts& facts, const std::string& name) {
  if (facts.way == TimeFacts::Way::kSlurm) {
    for (const auto& [own, slurm] : {std::pair{"cpus", "--cpus-per-task"},
                                     {"max-running", "the limit in --array"},
                                     {"memory", "--mem"},
                                     {"not-on", "--exclude"}}) {
      if (name == own) return slurm;
    }
  }
  return IsPipeline(facts) ? "`" + name + "`" : "--" + name;
}

std::string RoughTime(double seconds) {
  if (seconds < 0.000995) return absl::StrFormat("%.0f us", seconds * 1e6);
  if (seconds < 0.25) return absl::StrFormat("%.0f ms", seconds * 1e3);
  if (seconds < 300) return absl::StrFormat("%.*f s", seconds < 9.95 ? 1 : 0, seconds);
  if (seconds < 7200) return absl::StrFormat("%.0f min", seconds / 60);
  return absl::StrFormat("%.1f h", seconds / 3600);
}

uint64_t InMicroseconds(double seconds) {
  return seconds > 0 ? static_cast<uint64_t>(std::min(seconds, 1e12) * 1e6) : 0;
}

}  // namespace fanmill
