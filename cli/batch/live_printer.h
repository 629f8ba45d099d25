// LivePrinter prints the output of one task from its worker, and then the rest of its stored
// result. Each byte of an attempt appears once. R157
#ifndef FANMILL_CLI_BATCH_LIVE_PRINTER_H_
#define FANMILL_CLI_BATCH_LIVE_PRINTER_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "batch/output/text_printer.h"
#include "lib/client/await.h"
#include "lib/client/cluster.h"
#include "lib/client/result_reader.h"
#include "lib/journal/crc32c.h"

namespace fanmill::cli {

// A worker counts as silent if the ventilator replies BUSY for this long.
inline constexpr Duration kBusyPatience = Seconds(3);

// The start of a stream, by its size and checksum.
struct StreamStart {
  uint64_t size = 0;
  uint32_t checksum = 0;

  void Add(std::string_view bytes) {
    size += bytes.size();
    checksum = Crc32c(bytes, checksum);
  }
  friend bool operator==(const StreamStart&, const StreamStart&) = default;
};

// Removes from a stored stream the bytes that were printed while the task ran. It compares
// checksums, because the sink names the attempt only after the last part of its output.
class PrintedStream {
 public:
  uint64_t size() const { return live_.size; }
  void AddLive(std::string_view bytes) { live_.Add(bytes); }

  // Returns false if the stored stream turns out to have another start.
  bool Trim(std::string& stored, bool is_last) {
    const size_t overlap = std::min<uint64_t>(stored.size(), live_.size - stored_.size);
    stored_.Add(std::string_view(stored).substr(0, overlap));
    stored.erase(0, overlap);
    return stored_ == live_ || (stored_.size < live_.size && !is_last);
  }

 private:
  StreamStart live_;
  StreamStart stored_;
};

class LivePrinter {
 public:
  // Notices call the task `name`.
  LivePrinter(client::Cluster& cluster, uint32_t batch, uint64_t position, std::string name,
              bool is_tool = false);

  // Prints the bytes that the worker has at hand, and returns the state of the task. Returns
  // nothing if the ventilator is silent. After a failed write, later calls skip the output.
  absl::StatusOr<std::optional<pb::OutputReply::State>> PrintLive();
  // Returns the state of the task and its attempt, without output.
  absl::StatusOr<pb::OutputReply> Peek();
  // Prints the new bytes of a result or of its part. Returns false if the result is that of another
  // attempt; the caller must then pass it again from its first part.
  absl::StatusOr<bool> PrintStored(client::Result result);
  // Prints the output of a cancelled task until it has stopped, or until its worker is silent.
  void PrintUntilStopped(Duration grace);

  Duration NextPause() { return pause_.Next(); }  // It grows while the task prints nothing.
  bool has_started() const { return chunk_ != 0; }
  // These name the attempt whose live output was printed last.
  uint64_t chunk() const { return chunk_; }
  uint32_t attempt() const { return attempt_; }

 private:
  absl::StatusOr<pb::OutputReply> AskWorker();
  absl::Status PrintReply(const pb::OutputReply& live);
  bool TrimPrinted(client::Result& result);

  client::Cluster& cluster_;
  const uint32_t batch_;
  const uint64_t position_;
  const std::string name_;
  TaskWords words_;
  TextPrinter printer_{words_, false};
  client::EverLonger pause_;
  uint64_t asked_ = 0;  // the request that has no reply yet; 0: none
  uint64_t chunk_ = 0;  // identifies the attempt whose output was printed; 0: none
  uint32_t attempt_ = 0;
  PrintedStream out_;
  PrintedStream err_;
  bool skips_ = false;
};

}  // namespace fanmill::cli

#endif  // FANMILL_CLI_BATCH_LIVE_PRINTER_H_
