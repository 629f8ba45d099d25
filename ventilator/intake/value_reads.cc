#include "ventilator/intake/value_reads.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/core/access.h"
#include "ventilator/intake/owners.h"

namespace fanmill::ventilator {
namespace {

constexpr uint64_t kValuePageBytes = 1 << 20;

// Skips a damaged row: the client sees the gap.
void AddValues(const JournalRow& row, pb::Envelope& envelope) {
  pb::ValuesReply& reply = *envelope.mutable_values_reply();
  pb::ManifestRecord record;
  const std::string_view bytes = row.bytes.bytes;
  if (!record.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
  if (record.has_opened()) {
    *reply.mutable_spec() = record.opened().spec();
    envelope.set_stamp(StampOfToken(record.opened()));
  }
  if (record.has_appended()) reply.add_tasks()->Swap(record.mutable_appended());
  if (record.has_sealed() || record.has_closed() || record.settled()) reply.set_last(true);
}

void WithholdVariables(const Wire& request, pb::ValuesReply& reply) {  // R236
  reply.set_not_owner(WhyNotOwner(request, reply.batch(), reply.spec().owner()));
  if (reply.not_owner().empty()) return;
  reply.mutable_spec()->clear_env();
  reply.mutable_spec()->clear_weak_env();
  reply.mutable_spec()->clear_caller_env();
  reply.mutable_spec()->clear_secrets();
}

// Returns the settings that explain a batch's place in the queue. A new field stays private until
// this list has it. R296
pb::Spec PublicPartOf(const pb::Spec& spec) {
  pb::Spec shown;
  shown.set_handler(spec.handler());
  shown.set_name(spec.name());
  shown.set_owner(spec.owner());
  shown.set_submitted_unix_us(spec.submitted_unix_us());
  shown.set_retry_of(spec.retry_of());
  shown.set_array(spec.array());
  shown.set_group(spec.group());
  shown.set_hold(spec.hold());
  shown.set_priority(spec.priority());
  shown.set_max_running(spec.max_running());
  shown.set_min_workers(spec.min_workers());
  shown.set_start_timeout_us(spec.start_timeout_us());
  shown.set_timeout_us(spec.timeout_us());
  shown.set_timeout_percent(spec.timeout_percent());
  shown.set_grace_us(spec.grace_us());
  shown.set_expected_us(spec.expected_us());
  shown.set_costs_only_rank(spec.costs_only_rank());
  shown.set_retries(spec.retries());
  shown.set_retry_delay_us(spec.retry_delay_us());
  shown.set_retry_delay_max_us(spec.retry_delay_max_us());
  shown.set_no_rerun(spec.no_rerun());
  shown.set_follows_no_returns(spec.follows_no_returns());
  shown.set_is_confined(spec.is_confined());
  if (spec.has_numbers()) *shown.mutable_numbers() = spec.numbers();
  if (spec.has_needs()) *shown.mutable_needs() = spec.needs();
  if (spec.has_order()) *shown.mutable_order() = spec.order();
  if (spec.has_conditions()) *shown.mutable_conditions() = spec.conditions();
  if (spec.has_partners()) *shown.mutable_partners() = spec.partners();
  if (spec.has_unblocked()) *shown.mutable_unblocked() = spec.unblocked();
  if (spec.has_retry_on()) *shown.mutable_retry_on() = spec.retry_on();
  if (spec.has_halt()) *shown.mutable_halt() = spec.halt();
  if (spec.has_job()) *shown.mutable_job() = spec.job();
  if (spec.has_gang()) *shown.mutable_gang() = spec.gang();
  return shown;
}

void WithholdValues(const Wire& request, const std::string& owner, pb::ValuesReply& reply) {
  if (reply.has_spec()) *reply.mutable_spec() = PublicPartOf(reply.spec());
  reply.clear_tasks();
  reply.clear_last();
  reply.clear_next();
  reply.set_error_kind(pb::NOT_SHARED);
  reply.set_error(NotSharedText(SenderOf(request), reply.batch(), owner));
}

void SetNoValues(const pb::ClusterState& state, pb::ValuesReply& reply) {
  const std::string batch = "batch " + std::to_string(reply.batch());
  if (reply.batch() == 0 ||
      reply.batch() > std::max(state.batches_through(), state.ledger_through())) {
    reply.set_error_kind(pb::UNKNOWN_BATCH);
    return reply.set_error("the ventilator does not know " + batch +
                           "; to see all batches: fanmill list");
  }
  reply.set_error_kind(pb::DELETED);
  reply.set_error("the input values of " + batch +
                  " are not stored: it ended under an older version of Fanmill, or they were "
                  "deleted (disk space, --keep, or fanmill prune)");
}

}  // namespace

void ValueReads::OnRequest(PeerId from, const Wire& wire, Outbox& outbox) {
  const pb::ValuesRequest& request = wire.envelope->values_request();
  mill_.Count("R134");
  if (!stored_.Has(request.batch())) {
    if (mill_.member.joined()) Reply({from, wire}, {}, outbox);  // the reason needs the state
    return;
  }
  const auto is_same_client = [from](const auto& entry) { return entry.second.client == from; };
  if (reads_.size() >= kValueReadsMax || std::ranges::any_of(reads_, is_same_client)) {
    return mill_.Count("value_read_dropped");
  }
  const uint64_t token = ++mill_.last_read_token;
  reads_[token] = {from, wire};
  const uint64_t row = std::clamp<uint64_t>(request.cursor(), 1, INT64_MAX);
  outbox.Send(PeerId{Channel::kJournal}, JournalRead{token, request.batch(), row, kValuePageBytes});
}

void ValueReads::OnRows(const JournalRows& rows, Outbox& outbox) {
  if (const auto read = reads_.extract(rows.token)) Reply(read.mapped(), rows, outbox);
}

void ValueReads::Reply(const Read& read, const JournalRows& rows, Outbox& outbox) const {
  const pb::ValuesRequest& request = read.wire.envelope->values_request();
  pb::Envelope envelope = mill_.NewEnvelope();
  pb::ValuesReply& reply = *envelope.mutable_values_reply();
  reply.set_batch(request.batch());
  reply.set_request(request.request());
  // A checkpoint may list a batch whose rows were deleted after it.
  const bool is_gone =
      rows.rows.empty() && stored_.IsSettled(reply.batch()) && request.cursor() == 0;
  if (is_gone || !stored_.Has(reply.batch())) {
    SetNoValues(mill_.member.state(), reply);
  } else {
    for (const JournalRow& row : rows.rows) AddValues(row, envelope);
    if (reply.has_spec()) {
      reply.mutable_spec()->set_is_shared(mill_.shared.Contains(reply.batch()));  // R297
      WithholdVariables(read.wire, reply);
    }
    reply.set_next(rows.rows.empty() ? request.cursor() : rows.rows.back().sequence + 1);
    const std::string owner = stored_.OwnerOf(reply.batch()).value_or(reply.spec().owner());
    if (!MayRead(mill_, read.wire, reply.batch(), owner)) WithholdValues(read.wire, owner, reply);
  }
  outbox.Send(read.client, std::move(envelope));
}

}  // namespace fanmill::ventilator
