// Finds the journals of a cluster of `fanmill up`, and those of their files that are lost.
#ifndef FANMILL_FLEET_RECORD_JOURNAL_RECORD_H_
#define FANMILL_FLEET_RECORD_JOURNAL_RECORD_H_

#include <string>
#include <vector>

#include "lib/client/problem.h"
#include "lib/journal/witness.h"

namespace fanmill::fleet {

// Returns the directory on a local disk that takes the journals if `state` is on a network file
// system, and otherwise nothing. `cluster` is the cluster's id.
std::string LocalJournals(const std::string& state, const std::string& cluster);
// Returns the folder of the witnesses of such journals. It outlasts the local disk.
std::string WitnessOfLocalJournals(const std::string& state);

struct ServerLoss {
  std::string role;
  Witness witness;
  FileLoss loss;
};

// Returns at most one loss for each server on this machine. It changes nothing.
std::vector<ServerLoss> FindLosses(const std::string& state);
// Returns the losses with their cure. REQUIRES: there is one.
Problem ProblemOfLosses(const std::string& state, const std::vector<ServerLoss>& losses);
bool HasLoss(const std::vector<ServerLoss>& losses, FileLoss::Kind kind);

}  // namespace fanmill::fleet

#endif  // FANMILL_FLEET_RECORD_JOURNAL_RECORD_H_
