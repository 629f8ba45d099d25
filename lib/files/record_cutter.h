// RecordCutter: cuts the input of --pipe into blocks of whole records. Pure. The blocks side by
// side are the input, and they do not depend on the portions in which the input arrives. The time
// is linear in the input.
#ifndef FANMILL_LIB_FILES_RECORD_CUTTER_H_
#define FANMILL_LIB_FILES_RECORD_CUTTER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "lib/core/limits.h"

namespace fanmill {

struct CutRules {
  size_t block_bytes = 1 << 20;  // a longer record is a block of its own
  uint64_t records = 0;          // in each block; 0: as many as fit into block_bytes
  // A record ends with `end` if `start` follows. If both are empty, each byte is a record.
  std::string end = "\n";
  std::string start;
  // If not empty, the records are rows of CSV, and each of these bytes may separate cells. Only a
  // quote at the start of a cell opens a quoted cell. REQUIRES: `end` and `start` as by default.
  std::string separators;
  size_t bytes_max = kBlockBytesMax;  // of any block
  bool keeps_reads = false;           // No record ends inside the qualities of a FASTQ read.
  bool keeps_pairs = false;           // With `keeps_reads`, a record has two reads.
  bool counts_lines = false;          // `records` is the least number of lines in a block.

  bool CutsAnywhere() const { return end.empty() && start.empty(); }
};

// Returns the rules for an input that starts with `text`: those of FASTA or FASTQ, or else `lines`.
// Returns nullopt if that takes more text. `is_all`: the input ends with `text`.
std::optional<CutRules> RulesForFormat(CutRules lines, std::string_view text, bool is_all);

class RecordCutter {
 public:
  explicit RecordCutter(CutRules rules);

  // Returns the size of the block at the start of `text`, or 0 if that takes more text or none is
  // left. After a 0, the next call must get the same text with more behind it. `is_all`: the input
  // ends with `text`. An error continues after the words "the record at byte N".
  absl::StatusOr<size_t> Cut(std::string_view text, bool is_all);
  // After an error: the position of the record in its block.
  size_t record_at() const { return dropped_ + last_end_; }
  // After a 0: returns the size of the whole records at the start of the text. The next calls get
  // the text without them, but the size of the block includes them.
  size_t DropRecords();

  // Returns true if the bytes around a position show whether a record ends there.
  bool CanSeek() const { return can_seek_; }
  // Returns the last end of a record that is at most `limit`, or 0. `text` may start inside a
  // record. REQUIRES: CanSeek(), and `text` has lookahead() bytes behind `limit` or is the rest.
  size_t LastEnd(std::string_view text, size_t limit) const;
  size_t lookahead() const { return rules_.start.empty() ? 1 : rules_.start.size(); }
  const CutRules& rules() const { return rules_; }

 private:
  absl::StatusOr<size_t> CutForwards(std::string_view text, bool is_all);
  // These return the end of the record that starts at `last_end_`, or 0.
  size_t NextEnd(std::string_view text);
  size_t NextReadEnd(std::string_view text);
  size_t NextRowEnd(std::string_view text);

  CutRules rules_;
  std::string mark_;  // `end` and `start`
  bool can_seek_;
  std::array<bool, 256> is_separator_{};
  // The progress in the current block:
  size_t dropped_ = 0;
  size_t scanned_ = 0;
  size_t last_end_ = 0;
  uint64_t records_ = 0;
  size_t mate_bytes_ = 0;  // of the first read of an unfinished pair
  bool is_quoted_ = false;
  bool may_open_ = true;  // a quote at `scanned_` opens a quoted cell, or continues one
};

}  // namespace fanmill

#endif  // FANMILL_LIB_FILES_RECORD_CUTTER_H_
