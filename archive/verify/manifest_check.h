// ManifestCheck: the rules of the ventilator's file, and what it says of each batch. A batch is
// opened, its tasks are appended one behind the other, it is sealed at their number, and closed
// with the sink's words. Only an open batch is steered, and only its own tasks are cancelled.
#ifndef FANMILL_ARCHIVE_VERIFY_MANIFEST_CHECK_H_
#define FANMILL_ARCHIVE_VERIFY_MANIFEST_CHECK_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "archive/verify/findings.h"
#include "archive/verify/row.h"
#include "lib/core/range_set.h"
#include "proto/records.pb.h"

namespace fanmill::verify {

namespace pb = ::fanmill::v1;

struct ManifestBatch {
  uint64_t tasks = 0;         // appended
  uint64_t seal_row = 0;      // 0: not sealed
  uint64_t closed_row = 0;    // 0: not closed
  bool drops_values = false;  // Appends may be missing, except for the last one. R203
  pb::BatchClosed closed;
  RangeSet withdrawn;  // R204
};

class ManifestCheck {
 public:
  explicit ManifestCheck(const Wanted& wanted) : wanted_(wanted) {}

  // Sound rows, in ascending order.
  void Take(const Row& row, Findings& findings);
  // Null when there is nothing of it.
  const ManifestBatch* Find(uint32_t batch) const;
  // Whether the file has so many tokens of ended batches that older ones may be deleted. R80
  bool forgot_tokens() const { return tokens_ >= kTokensKept; }
  // Returns true if any batch, also an unwanted one, may have deleted rows while it ran.
  bool deleted_rows() const { return deleted_rows_; }  // R203, R282

 private:
  static constexpr uint64_t kTokensKept = 256;

  void Apply(const Row& row, Findings& findings);
  void Append(const Row& row, ManifestBatch& batch, Findings& findings) const;
  void Steer(const Row& row, ManifestBatch& batch, Findings& findings) const;
  void Seal(const Row& row, ManifestBatch& batch, Findings& findings) const;

  const Wanted& wanted_;
  std::map<uint32_t, ManifestBatch> batches_;
  uint64_t tokens_ = 0;
  bool deleted_rows_ = false;
  std::set<uint32_t> jobs_;    // the batches of Slurm jobs
  uint32_t newest_ = 0;        // the highest batch that has had a row
  pb::ManifestRecord record_;  // the row that is looked at
};

}  // namespace fanmill::verify

#endif  // FANMILL_ARCHIVE_VERIFY_MANIFEST_CHECK_H_
