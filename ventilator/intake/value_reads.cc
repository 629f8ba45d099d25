#include "ventilator/intake/value_reads.h"

#include <algorithm>
#include <string>
#include <utility>

#include "lib/core/access.h"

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
    if (reply.has_spec()) WithholdVariables(read.wire, reply);
    reply.set_next(rows.rows.empty() ? request.cursor() : rows.rows.back().sequence + 1);
  }
  outbox.Send(read.client, std::move(envelope));
}

}  // namespace fanmill::ventilator
