// Secrets: the values of the secrets and of the submitters' variables of live batches. No other
// part of the dispatcher has them. They go only to the journal's private files, and into the specs
// that workers request. R200, R237
#ifndef FANMILL_VENTILATOR_INTAKE_SECRETS_H_
#define FANMILL_VENTILATOR_INTAKE_SECRETS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "lib/core/message.h"
#include "ventilator/mill.h"

namespace fanmill::ventilator {

class Secrets {
 public:
  explicit Secrets(Mill& mill) : mill_(mill) {}

  // Returns the request as the journal and the batch keep it: with names, and without values.
  static pb::OpenBatch WithoutValues(const pb::OpenBatch& open);
  // Call it before the first row of the batch is written.
  void Keep(uint32_t batch, const pb::OpenBatch& open, Outbox& outbox);
  // REQUIRES: the batch is live, and does not lack its secrets.
  void AddVariables(uint32_t batch, pb::Spec& spec) const;
  void Delete(uint32_t batch, Outbox& outbox);

  // A restart calls these three in this order. The second deletes the files of no live batch, and
  // stops the batches without a file. The third needs the sink's facts, because a crash may have
  // come between the deletion of a file and the row with the end of its batch.
  void OnFile(const JournalSecrets& file);
  void OnRecovered(Outbox& outbox);
  void CancelLost(Instant now);

  void CheckInvariants() const;

 private:
  Mill& mill_;
  std::map<uint32_t, pb::OpenBatch> files_;  // Each has only the token and the values.
  std::vector<uint32_t> lost_;
};

}  // namespace fanmill::ventilator

#endif  // FANMILL_VENTILATOR_INTAKE_SECRETS_H_
