// BlockSource: the tasks of --pipe and --pipe-part. A task's only value is its payload: the
// BlockText of its bytes, and with --pipe also ":" and the CRC32C of its stdin. It holds about one
// block in memory, and with --pipe-part about one record.
#ifndef FANMILL_BATCH_INPUT_BLOCK_SOURCE_H_
#define FANMILL_BATCH_INPUT_BLOCK_SOURCE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "batch/input/input_rules.h"
#include "batch/input/read_check.h"
#include "batch/input/value_source.h"
#include "batch/options/batch_options.h"
#include "lib/files/record_cutter.h"

namespace fanmill::cli {

// Returns true if --pipe takes its input for CSV because of the file's name.
bool ImpliesCsv(const BatchOptions& options);

class BlockSource : public ValueSource {
 public:
  // `fd` outlives the source. `separator`: that of --csv, or "". With --pipe-part, it writes the
  // file's path, stamp and checksums, and the size of its header to the spec.
  static absl::StatusOr<std::unique_ptr<ValueSource>> Open(const BatchOptions& options, int fd,
                                                           std::string name, std::string separator,
                                                           InputRules input_rules, pb::Spec& spec);

  absl::StatusOr<Got> Next(Duration timeout, std::vector<std::string_view>& values) override;
  std::string Where() const override;
  std::string_view block() const override { return block_; }

 private:
  BlockSource(int fd, std::string name, const BatchOptions& options, InputRules input_rules,
              CutRules rules);
  absl::Status OpenPart(v1::Files& files);
  // These four return kNothingYet if the input has no bytes to read at the deadline.
  absl::StatusOr<Got> ReadHeader(Instant deadline);
  absl::StatusOr<Got> FindFormat(Instant deadline);
  absl::StatusOr<Got> CutText(RecordCutter& cutter, Instant deadline, size_t& size);
  absl::StatusOr<Got> Cut(RecordCutter& cutter, Instant deadline, size_t& size);
  bool IsLeadingLine(std::string_view line) const;
  absl::StatusOr<size_t> SeekBlockEnd();
  absl::StatusOr<bool> Read(Instant deadline);
  void MakeRoom(size_t bytes);
  absl::Status Unreadable(int error) const;
  std::string_view text() const { return {buffer_.get() + begin_, end_ - begin_}; }

  const int fd_;
  const std::string name_;
  const bool has_header_;
  const std::string header_prefix_;
  const InputRules input_rules_;
  RecordCutter cutter_;
  bool
      seeks_format_;  // No option describes the records, so the first of them may change `cutter_`.
  // These find the lines above the first record, and that record. Each is reset when it is done.
  std::optional<RecordCutter> leading_;
  std::optional<RecordCutter> first_;
  std::optional<uint64_t> part_bytes_;  // the size of the file of --pipe-part
  ReadCheck read_check_{fd_};           // for --pipe
  std::string header_;
  // The bytes from `begin_` to `end_` are in no block yet. The header fits before them.
  std::unique_ptr<char[]> buffer_;
  size_t capacity_ = 0;
  size_t begin_ = 0;
  size_t end_ = 0;
  uint64_t offset_ = 0;  // of the next block in the input
  size_t dropped_ = 0;   // bytes of that block before `begin_`
  bool ended_ = false;
  Duration stop_patience_ = Seconds(2);  // an end waits so long for the signal that caused it
  uint64_t blocks_ = 0;
  std::string payload_;
  std::string_view block_;
};

}  // namespace fanmill::cli

#endif  // FANMILL_BATCH_INPUT_BLOCK_SOURCE_H_
