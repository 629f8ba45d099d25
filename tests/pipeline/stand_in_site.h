// StandInSite: a site without a cluster, whose clock stands still. It holds the flights that a
// driver sends until the test ends them.
#ifndef FANMILL_TESTS_PIPELINE_STAND_IN_SITE_H_
#define FANMILL_TESTS_PIPELINE_STAND_IN_SITE_H_

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "lib/core/check.h"
#include "lib/core/status_macros.h"
#include "lib/transfer/parcel.h"
#include "pipeline/driver/batch_context.h"

namespace fanmill::pipeline {

class StandInSite final : public Site {
 public:
  using Files = std::map<std::string, std::string>;  // short texts, by their paths

  StandInSite(bool is_cluster, uint32_t slot_count) : is_cluster_(is_cluster) {
    slots = slot_count;
  }

  // Ends the task. A success first writes the files to the pipeline's folder.
  void End(const std::string& id, const Outcome& outcome, const Files& files = {}) {
    const auto held = std::ranges::find_if(held_, [&id](const Held& each) {
      return each.flight->task != nullptr && each.flight->task->id == id;
    });
    FANMILL_CHECK(held != held_.end());
    held->flight->outcome = outcome;
    if (!files.empty()) FANMILL_CHECK(held->batch->Deliver(files, *held->flight).ok());
    held->batch->Land(held->flight);
    held_.erase(held);
  }

  // Reports an error as the reader of a batch does. The results stay here.
  void Fail(const absl::Status& why) { held_.front().batch->context.on_error(why); }

  // Cancels the unwanted flights, and ends the batches that have no more work.
  void Serve() {
    std::erase_if(held_, [this](const Held& held) {
      const bool is_cancelled =
          held.flight->fate == Flight::Fate::kUnwanted || phase == Phase::kCancelling;
      if (is_cancelled) held.batch->Land(held.flight);
      return is_cancelled || phase == Phase::kAborted;
    });
    std::erase_if(live_, [this](const Batch* batch) {
      const bool is_idle = std::ranges::count(held_, batch, &Held::batch) == 0;
      if (!is_idle || (!batch->is_sealed && phase == Phase::kRunning)) return false;
      batch->context.on_end(batch, phase != Phase::kAborted && !batch->has_failures);
      return true;
    });
  }

  Instant Now() const override { return Instant(Seconds(1000)); }
  std::unique_ptr<LiveBatch> NewBatch(BatchContext& context, rows::BatchRow row,
                                      FileSets) override {
    return std::make_unique<Batch>(*this, context, std::move(row));
  }
  absl::Status Log(client::BatchToken token, const rows::BatchRow& row, bool) override {
    std::ranges::find(log, token.low, &rows::BatchRow::token_low)->MergeFrom(row);
    return absl::OkStatus();
  }
  client::Options ClientOptions() override {
    FANMILL_CHECK(false);  // No test may connect to anything.
    return {};
  }
  bool IsCluster() const override { return is_cluster_; }
  absl::Status Refusal(uint32_t) const override { return refusal; }
  std::unique_ptr<Carrier> NewCarrier(Delivery&) override { return nullptr; }
  absl::Status Print(bool, const std::string&) override { return absl::OkStatus(); }
  void Halt() override { phase = Phase::kHalting; }
  void Stop() override { phase = is_cluster_ ? Phase::kAborted : Phase::kHalting; }
  void Cancel() override { phase = Phase::kCancelling; }

  Words sent;                     // the ids, in the order of their release
  std::list<rows::BatchRow> log;  // for the next driver
  absl::Status refusal;

 private:
  struct Batch final : LiveBatch {
    Batch(StandInSite& owner, BatchContext& shared, rows::BatchRow first)
        : site(owner), context(shared), row(owner.log.emplace_back(std::move(first))) {
      if (!is_old) row.set_batch(site.log.size());
    }

    bool Add(std::shared_ptr<Flight> flight) override {
      if (!is_old) {
        site.sent.push_back(flight->task->id);
        rows::Sent& entry = *row.add_sent();
        entry.set_id(flight->task->id);
        entry.set_ticket(flight->ticket.text());
      }
      site.held_.push_back({this, std::move(flight)});
      return true;
    }
    void Flush(bool is_last) override { is_sealed = is_last; }
    void Start() override { site.live_.push_back(this); }
    bool is_started() const override { return std::ranges::count(site.live_, this) > 0; }
    bool is_adopted() const override { return is_old; }
    client::BatchToken token() const override { return {row.token_high(), row.token_low()}; }
    const std::string& name() const override { return row.spec().name(); }
    uint32_t number() const override { return row.batch(); }
    std::string obstacle() const override { return ""; }
    void ForEachOpen(VisitFlight) const override {}  // The driver then sends no estimates.

    absl::Status Deliver(const Files& files, Flight& flight) const {
      pb::FileList list;
      for (const auto& [path, text] : files) {
        pb::FileEntry& file = *list.add_files();
        file.set_path(path);
        *file.mutable_content() = Parcel().AddBytes(text);
      }
      const auto fetch = [&](const TargetFolder& target, WriteFile write) {
        for (const pb::FileEntry& file : list.files()) {
          const auto fill = [&](int fd) { return target.Append(file, fd, files.at(file.path())); };
          RETURN_IF_ERROR(write(file, fill));
        }
        return absl::OkStatus();
      };
      const TransferWatch watch = [](const TransferNews&) { return absl::OkStatus(); };
      return Delivery(row.spec(), false, context.book).Write(list, watch, fetch, flight);
    }

    void Land(const std::shared_ptr<Flight>& flight) {
      has_failures = has_failures || flight->outcome.kind == Outcome::Kind::kTaskFailed;
      context.on_outcome(this, flight);
    }

    StandInSite& site;
    BatchContext& context;
    rows::BatchRow& row;
    const bool is_old = row.batch() != 0;
    bool is_sealed = is_old;
    bool has_failures = false;
  };

  struct Held {
    Batch* batch;
    std::shared_ptr<Flight> flight;
  };

  const bool is_cluster_;
  std::list<Held> held_;
  std::list<const Batch*> live_;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_TESTS_PIPELINE_STAND_IN_SITE_H_
