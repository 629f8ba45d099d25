// LiveBatch: a batch as the driver's thread sees it. It takes flights, and reports their outcomes
// and its own end through the BatchContext. StageBatch runs them, and tests have a stand-in.
#ifndef FANMILL_PIPELINE_DRIVER_LIVE_BATCH_H_
#define FANMILL_PIPELINE_DRIVER_LIVE_BATCH_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "lib/client/batch_writer.h"
#include "pipeline/driver/flight.h"

namespace fanmill::pipeline {

class LiveBatch {
 public:
  using VisitFlight = absl::FunctionRef<void(uint64_t position, const Flight&)>;

  virtual ~LiveBatch() = default;

  // Returns false if the batch has ended. An adopted batch gets all its flights before Start.
  virtual bool Add(std::shared_ptr<Flight> flight) = 0;
  // Sends the added flights. `is_last`: no further ones follow.
  virtual void Flush(bool is_last) = 0;
  virtual void Start() = 0;

  virtual bool is_started() const = 0;
  virtual bool is_adopted() const = 0;
  virtual client::BatchToken token() const = 0;
  virtual const std::string& name() const = 0;
  virtual uint32_t number() const = 0;  // 0: it is not open yet
  virtual std::string obstacle() const = 0;
  // Visits the flights that have no result yet, in the order of their positions.
  virtual void ForEachOpen(VisitFlight visit) const = 0;
};

}  // namespace fanmill::pipeline

#endif  // FANMILL_PIPELINE_DRIVER_LIVE_BATCH_H_
