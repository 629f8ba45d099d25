// StoreCheck: the rules of the store's rows in the ledger. Each piece has the hash that its name
// states, each row of the index has its piece, and the files of a result are stored before the
// result. It keeps the names of the pieces in memory, but not their bytes. R178, R183
#ifndef FANMILL_ARCHIVE_VERIFY_STORE_CHECK_H_
#define FANMILL_ARCHIVE_VERIFY_STORE_CHECK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "archive/verify/findings.h"
#include "archive/verify/row_file.h"
#include "proto/records.pb.h"

namespace fanmill::verify {

namespace pb = ::fanmill::v1;

class StoreCheck {
 public:
  // REQUIRES: `ledger` stays pinned.
  StoreCheck(RowFile& ledger, Findings& findings) : ledger_(ledger), findings_(findings) {}

  // Takes every row of the ledger, in ascending order. The next two functions come after the last.
  void Take(const Row& row);
  void CheckIndex();
  // Reads the batch's rows again, and checks the first success of each task before `closed_row`.
  absl::Status CheckResults(uint32_t batch, uint64_t closed_row);

 private:
  struct Piece {
    uint64_t row = 0;        // with its bytes; 0: no row has them
    uint64_t index_row = 0;  // 0: the store does not know that it has the piece
    bool is_held = false;
    bool is_stored() const { return row != 0 && index_row == row + 1; }
  };

  void TakePiece(const Row& row);
  void TakeRecord(const Row& row);
  void CheckAttachment(const Row& result, uint64_t task, const std::string& bytes);
  bool Has(const pb::Content& content, uint64_t result_row, std::string* bytes);

  RowFile& ledger_;
  Findings& findings_;
  std::map<std::string, Piece, std::less<>> pieces_;   // by name
  std::set<std::pair<uint32_t, uint64_t>> delivered_;  // batch and task. R187
  uint64_t first_gap_ = 1;                             // All rows before this one are there.
  absl::Status read_;                                  // the first error of reading a piece again
};

}  // namespace fanmill::verify

#endif  // FANMILL_ARCHIVE_VERIFY_STORE_CHECK_H_
