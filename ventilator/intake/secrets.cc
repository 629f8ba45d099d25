#include "ventilator/intake/secrets.h"

#include <string>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/stamp.h"

namespace fanmill::ventilator {

pb::OpenBatch Secrets::WithoutValues(const pb::OpenBatch& open) {
  pb::OpenBatch kept;
  kept.set_token_high(open.token_high());
  kept.set_token_low(open.token_low());
  pb::Spec& spec = *kept.mutable_spec() = open.spec();
  spec.clear_caller_env();
  for (const std::string& entry : open.caller_env())
    spec.add_caller_env(entry.substr(0, entry.find('=')));
  return kept;
}

void Secrets::Keep(uint32_t batch, const pb::OpenBatch& open, Outbox& outbox) {
  if (open.caller_env().empty() && (open.secret_values().empty() || mill_.options.read_secret))
    return;
  pb::OpenBatch& file = files_[batch];
  file.set_token_high(open.token_high());
  file.set_token_low(open.token_low());
  *file.mutable_secret_values() = open.secret_values();
  *file.mutable_caller_env() = open.caller_env();
  outbox.Send(PeerId{Channel::kJournal}, JournalSecrets{batch, file.SerializeAsString()});
}

void Secrets::AddVariables(uint32_t batch, pb::Spec& spec) const {
  if (!spec.caller_env().empty()) *spec.mutable_caller_env() = files_.at(batch).caller_env();
  if (spec.secrets().empty()) return;
  const auto& read = mill_.options.read_secret;
  std::string names;
  for (int i = 0; i < spec.secrets_size(); ++i) {
    const std::string& name = spec.secrets(i);
    spec.add_env(name + "=" + (read ? read(name) : files_.at(batch).secret_values(i)));
    names.append(i == 0 ? "" : " ").append(name);
  }
  spec.add_env("FANMILL_SECRETS=" + names);
}

void Secrets::Delete(uint32_t batch, Outbox& outbox) {
  if (files_.erase(batch) > 0) outbox.Send(PeerId{Channel::kJournal}, JournalSecrets{batch});
}

void Secrets::OnFile(const JournalSecrets& file) {
  pb::OpenBatch& parsed = files_[file.batch];
  if (!parsed.ParseFromString(file.bytes)) parsed.Clear();
}

void Secrets::OnRecovered(Outbox& outbox) {
  if (mill_.options.read_secret) return;
  std::vector<uint32_t> strays;
  for (const auto& [id, file] : files_) {
    const Batch* const batch = mill_.Find(id);
    // An older copy of the manifest may have another batch with this number.
    const bool fits = batch != nullptr && batch->life.live() &&
                      batch->stamp == StampOfToken(file) &&
                      batch->spec.secrets_size() == file.secret_values_size() &&
                      batch->spec.caller_env_size() == file.caller_env_size();
    if (!fits) strays.push_back(id);
  }
  for (const uint32_t id : strays) Delete(id, outbox);
  for (const auto& [id, batch] : mill_.batches) {
    const bool has_values = !batch->spec.secrets().empty() || !batch->spec.caller_env().empty();
    if (!has_values || !batch->life.live() || files_.contains(id)) continue;
    batch->life.LoseSecrets();
    lost_.push_back(id);
  }
}

void Secrets::CancelLost(Instant now) {
  for (; !lost_.empty(); lost_.pop_back()) {
    Batch* const batch = mill_.Find(lost_.back());
    if (batch == nullptr || !batch->life.live()) continue;
    mill_.Count("R237");
    mill_.Activate(*batch);
    batch->halt.wants_cancel = true;
    mill_.member.News(now);
  }
}

void Secrets::CheckInvariants() const {
  for (const auto& [id, file] : files_) {
    const Batch* const batch = mill_.Find(id);
    FANMILL_CHECK(batch != nullptr && batch->life.live(), "no secret outlives its batch");
  }
}

}  // namespace fanmill::ventilator
