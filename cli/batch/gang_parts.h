// GangParts follows the results of a gang for `fanmill exec`. It keeps the outputs of all parts but
// part 0 until the end, in a file if they are large, and decides which end stands for the command.
#ifndef FANMILL_CLI_BATCH_GANG_PARTS_H_
#define FANMILL_CLI_BATCH_GANG_PARTS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "batch/output/in_order.h"
#include "batch/output/text_printer.h"
#include "lib/client/result_reader.h"
#include "lib/os/file.h"

namespace fanmill::cli {

class GangParts final : private Stage {
 public:
  explicit GangParts(uint32_t parts) : parts_(parts) {}

  // Takes the next result of the reader, also one of part 0.
  absl::Status Add(const client::Result& result);
  // Prints the kept outputs in the order of their parts, each below a heading on stderr.
  absl::Status PrintOutputs();
  // Names each part that has failed by itself.
  void PrintFailures() const;
  // Returns the first such failure, or a success if all parts have succeeded.
  std::optional<client::Result> End() const;

 private:
  absl::Status Take(const client::Result& result, const std::string* payload) override;
  absl::Status Flush(bool synced) override { return printer_.Flush(synced); }
  std::string NameOf(uint64_t part) const;

  const uint32_t parts_;
  uint32_t ok_ = 0;
  std::optional<client::Result> first_failure_;
  std::vector<std::string> failure_lines_;
  std::map<uint64_t, std::string> hosts_;  // by part
  uint64_t headed_ = 0;                    // the last part whose heading was printed
  TaskWords words_;
  TextPrinter printer_{words_, false};
  InOrder kept_{*this, TemporaryDirectory()};  // It never gets part 0, so all others wait.
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_GANG_PARTS_H_
