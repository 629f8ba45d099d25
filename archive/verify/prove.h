// Prove: reads the durable files of a cluster as of one instant, whether it runs, was stopped or
// was killed, and proves its batches.
#ifndef FANMILL_ARCHIVE_VERIFY_PROVE_H_
#define FANMILL_ARCHIVE_VERIFY_PROVE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "archive/verify/proof_text.h"
#include "archive/verify/row.h"

namespace fanmill::verify {

// What each role has as --state: its files stand in a directory of its name inside.
struct States {
  std::string controller;
  std::string ventilator;
  std::string sink;
};

// Returns the number of this owner's newest batch. kNotFound: the files have no such batch.
absl::StatusOr<uint32_t> NewestBatchOf(const std::string& owner, const States& states);

// Of the batches that are wanted, or all there are. kNotFound: no such file, or no such batch. Any
// other error: a file cannot be read. Memory: two bits for each task of a batch that has not ended.
absl::StatusOr<Proofs> Prove(const States& states, const Wanted& wanted);

}  // namespace fanmill::verify

#endif  // FANMILL_ARCHIVE_VERIFY_PROVE_H_
