// StageBatch: one batch of a pipeline. One thread sends its tasks with their inputs, and another
// one reads its results, so a large transfer delays no other batch beyond a HeadStart.
#ifndef FANMILL_PIPELINE_DRIVER_STAGE_BATCH_H_
#define FANMILL_PIPELINE_DRIVER_STAGE_BATCH_H_

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/client/status.h"
#include "pipeline/driver/batch_context.h"

namespace fanmill::pipeline {

class StageBatch final : public LiveBatch {
 public:
  StageBatch(BatchContext& context, rows::BatchRow row, FileSets common);
  ~StageBatch() override;  // REQUIRES: on_end has been called.

  bool Add(std::shared_ptr<Flight> flight) override;
  void Flush(bool is_last) override;
  void Start() override;

  bool is_started() const override { return thread_.joinable(); }
  bool is_adopted() const override { return is_adopted_; }
  client::BatchToken token() const override { return {row_.token_high(), row_.token_low()}; }
  const std::string& name() const override { return name_; }
  uint32_t number() const override { return number_; }
  std::string obstacle() const override;
  void ForEachOpen(VisitFlight visit) const override {
    const std::lock_guard lock(mutex_);
    for (const auto& [position, flight] : open_) visit(position, *flight);
  }

 private:
  class Reader;

  void Serve(FileSets common);
  void DescribeDirectory();
  absl::StatusOr<std::unique_ptr<client::BatchWriter>> Open(client::Cluster& cluster);
  absl::Status SendAll(client::BatchWriter& writer);
  absl::Status Log(const rows::BatchRow& row, bool is_synced = false) const;
  bool Read();

  BatchContext& context_;
  rows::BatchRow row_;
  const std::string name_ = row_.spec().name();
  const bool is_adopted_ = row_.batch() != 0;
  std::atomic<uint32_t> number_ = row_.batch();
  std::atomic<bool> is_refused_ = false;  // The ventilator takes no more tasks.
  FileSets common_;
  Delivery delivery_;
  const std::unique_ptr<Carrier> carrier_;
  std::thread thread_;

  mutable std::mutex mutex_;  // guards the rest
  std::condition_variable changed_;
  std::map<uint64_t, std::shared_ptr<Flight>> open_;  // by their positions, until their results
  uint64_t added_ = 0;
  bool is_complete_ = false;
  bool has_ended_ = false;
  std::string obstacle_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_STAGE_BATCH_H_
