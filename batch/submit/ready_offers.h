// ReadyOffers decides from a status whether a ready worker has the resources and the tags that a
// batch needs. A status does not list the handlers of a worker, so they do not count. R164
#ifndef FANMILL_BATCH_SUBMIT_READY_OFFERS_H_
#define FANMILL_BATCH_SUBMIT_READY_OFFERS_H_

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "lib/core/suits.h"
#include "proto/fanmill.pb.h"

namespace fanmill::cli {

class ReadyOffers {
 public:
  explicit ReadyOffers(const v1::CommandReply& status);

  // Returns an empty text if a worker suits the batch, if no worker is ready, or if the batch has
  // no needs.
  const std::string& WhyNoneSuits(const v1::BatchProgress& batch);
  // Returns true if a task waits for more memory than each suiting worker has. R167
  bool LacksMemoryForRetry(const v1::BatchProgress& batch);

 private:
  const std::string& Explain(const Needs& needs);

  std::vector<std::pair<std::string, Offer>> workers_;  // with their names
  std::map<Needs, std::string> explained_;              // Many batches have the same needs.
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_SUBMIT_READY_OFFERS_H_
