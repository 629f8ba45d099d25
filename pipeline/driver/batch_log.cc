#include "pipeline/driver/batch_log.h"

#include <map>
#include <string_view>

#include "lib/client/connection.h"

namespace fanmill::pipeline {

absl::StatusOr<std::deque<rows::BatchRow>> BatchLog::Open(client::Cluster& cluster) {
  std::deque<rows::BatchRow> batches;
  std::map<uint64_t, rows::BatchRow*> by_token;
  const uint64_t id = cluster.connection().self().cluster;
  absl::Status status = log_.Read([&](std::string_view bytes) {
    rows::BatchRow row;
    if (!row.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return;
    if (row.has_spec() && row.cluster() == id) by_token[row.token_low()] = &batches.emplace_back();
    const auto batch = by_token.find(row.token_low());
    if (batch == by_token.end()) return;
    batch->second->MergeFrom(row);
    if (row.is_over()) batch->second->mutable_sent()->Swap(row.mutable_sent());
  });
  // The cluster may have lost a batch, and have given its number to another one. R215
  for (const rows::BatchRow& batch : batches) {
    cluster.connection().known().Learn(batch.batch(),
                                       StampOfToken(batch.token_high(), batch.token_low()));
  }
  if (status.ok()) status = log_.Open(S_IRUSR | S_IWUSR);
  for (rows::BatchRow& batch : batches) {
    if (batch.batch() != 0 || !status.ok()) continue;
    const client::BatchToken token{batch.token_high(), batch.token_low()};
    const auto writer = client::BatchWriter::Open(cluster, batch.spec(), token, 0);  // R80
    if (absl::IsUnavailable(writer.status())) return writer.status();
    if (!writer.ok()) continue;  // The cluster has refused the first request too.
    rows::BatchRow row;
    row.set_batch((*writer)->batch());
    batch.MergeFrom(row);
    status = Add(token, row);
  }
  if (!status.ok()) return status;
  std::erase_if(batches, [](const rows::BatchRow& batch) { return batch.batch() == 0; });
  return batches;
}

absl::Status BatchLog::Add(client::BatchToken token, rows::BatchRow row, bool is_synced) {
  row.set_token_high(token.high);
  row.set_token_low(token.low);
  std::unique_lock lock(mutex_);
  log_.Add(row.SerializeAsString());
  const absl::Status written = log_.Flush();
  lock.unlock();
  return written.ok() && is_synced ? log_.Sync() : written;
}

// The ventilator replies to a seal with the wrong number with the right one. R83
absl::StatusOr<uint64_t> SealAsItIs(client::Cluster& cluster, uint32_t batch) {
  pb::Envelope request;
  request.mutable_seal()->set_batch(batch);
  while (true) {
    const absl::StatusOr<pb::Envelope> reply = cluster.connection().Ask(
        Channel::kIntake, request,
        [batch](const pb::Envelope& each) { return each.appended().batch() == batch; });
    if (cluster.connection().known().IsLost(batch)) return UINT64_MAX;
    if (!reply.ok()) return reply.status();
    if (!reply->appended().error().empty()) return UINT64_MAX;
    if (reply->appended().sealed()) return reply->appended().tasks();
    request.mutable_seal()->set_tasks(reply->appended().tasks());
  }
}

}  // namespace fanmill::pipeline
