// Witness: two files outside a server's folder, which tell a lost journal from a first start.
//   ROLE       a copy of the server's `identity` at its last start
//   ROLE.loss  the loss that the running server has found, for the commands on its machine
#ifndef FANMILL_LIB_JOURNAL_WITNESS_H_
#define FANMILL_LIB_JOURNAL_WITNESS_H_

#include <string>

#include "absl/status/status.h"
#include "lib/journal/file_loss.h"

namespace fanmill {

// In the state directory, it has the files of all witnesses.
inline constexpr char kWitnessFolder[] = "/witness";
// This file marks a state directory that ends with its program. The cleaner may delete its remains.
inline constexpr char kTemporaryMark[] = "/temporary";

class Witness {
 public:
  // The server's journal is STATE/ROLE/KIND.db.
  Witness(const std::string& folder, const std::string& state, const std::string& role,
          const std::string& kind);

  // Returns a loss of the kind kJournal, or none. With `has_run`, the caller knows of an earlier
  // start.
  FileLoss FindLoss(bool has_run = false) const;
  // Lets the next start use the files that are left. REQUIRES: the server is not running.
  absl::Status AcceptLoss() const;
  // Puts a missing `identity` back, because the controller admits a server only under its old id.
  absl::Status RestoreIdentity() const;
  bool LacksIdentity() const;
  // Returns false if it has recorded another server, or a later start.
  bool MayBeOf(const std::string& identity) const;

  // Both ignore errors, because a server must also start on a full disk.
  void RecordStart(const std::string& identity) const;
  void RecordLoss(const FileLoss& loss) const;
  FileLoss RecordedLoss() const;

 private:
  bool LacksJournal() const;

  std::string folder_;
  std::string file_;
  std::string server_folder_;
  std::string journal_;
};

}  // namespace fanmill

#endif  // FANMILL_LIB_JOURNAL_WITNESS_H_
