#include "batch/submit/notices.h"

#include <string>
#include <vector>

#include "batch/submit/ready_offers.h"

namespace fanmill::cli {
namespace {

// Each of the following functions returns its notice, or "".

// The workers have the first size of --memory, but not the largest. R167
std::string LargestSize(const pb::Spec& spec, client::WorkerFacts& workers, OptionName name_of) {
  if (spec.needs().memory_max_bytes() <= spec.needs().memory_bytes()) return "";
  ReadyOffers offers(workers.Members());
  pb::BatchProgress batch;
  *batch.mutable_needs() = spec.needs();
  if (!offers.WhyNoneSuits(batch).empty()) return "";  // The batch reports that as its wait.
  batch.mutable_needs()->set_memory_bytes(spec.needs().memory_max_bytes());
  const std::string& lack = offers.WhyNoneSuits(batch);
  if (lack.empty()) return "";
  return name_of("--memory") + ": " + lack +
         ". A task that needs more will wait; add a larger worker, or lower the largest size";
}

struct NoticeRule {
  const char* cause;
  std::string (*text_for)(const pb::Spec&, client::WorkerFacts&, OptionName);
};

constexpr NoticeRule kNoticeRules[] = {
    {"largest_size", LargestSize},
};

}  // namespace

std::vector<Problem> NoticesFor(const pb::Spec& spec, client::WorkerFacts& workers,
                                OptionName name_of) {
  std::vector<Problem> notices;
  for (const NoticeRule& rule : kNoticeRules) {
    const std::string text = rule.text_for(spec, workers, name_of);
    if (!text.empty()) notices.push_back({rule.cause, text});
  }
  return notices;
}

}  // namespace fanmill::cli
