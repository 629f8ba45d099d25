#include "batch/submit/ready_offers.h"

#include "lib/client/status.h"

namespace fanmill::cli {
namespace {

Needs NeedsOfResources(const v1::BatchProgress& batch) {
  Needs needs = NeedsOf(batch);
  needs.handler.clear();
  needs.revision = 0;  // An upgrade helps such a worker, and other options do not.
  return needs;
}

}  // namespace

ReadyOffers::ReadyOffers(const v1::CommandReply& status) {
  for (const v1::Member& member : status.members()) {
    if (!client::IsReadyWorker(member)) continue;
    workers_.emplace_back(member.name().empty() ? member.host() : member.name(), OfferOf(member));
  }
}

const std::string& ReadyOffers::WhyNoneSuits(const v1::BatchProgress& batch) {
  return Explain(NeedsOfResources(batch));
}

bool ReadyOffers::LacksMemoryForRetry(const v1::BatchProgress& batch) {
  if (batch.memory_wanted_bytes() == 0) return false;
  Needs needs = NeedsOfResources(batch);
  needs.amounts.memory_bytes = batch.memory_wanted_bytes();
  return !Explain(needs).empty();
}

const std::string& ReadyOffers::Explain(const Needs& needs) {
  const auto [entry, is_new] = explained_.try_emplace(needs);
  if (!is_new || needs == Needs()) return entry->second;
  Mismatch mismatch(needs);
  for (const auto& [name, offer] : workers_) mismatch.Add(offer, name);
  return entry->second = mismatch.Text();
}

}  // namespace fanmill::cli
