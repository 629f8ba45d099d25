// Records what the dashboard learns from a cluster, and replays it through the dashboard's
// forecast. bench/expected_end.py uses both.
//
//   forecast_tape record ADDRESS FILE   records until a stop signal
//   forecast_tape replay FILE           prints for each second of a running batch
//                                       "BATCH NOW LEAST LIKELY MOST", or "BATCH NOW" without a
//                                       forecast, and then "end BATCH END"; all since its START
//   forecast_tape single FILE           the same, but each forecast uses only one sample, as
//                                       `fanmill status` does
#include <cstdio>
#include <fstream>
#include <string>
#include <vector>

#include "monitor/dashboard/sampler.h"

namespace fanmill {
namespace {

// A record is a line "KIND NUMBER BYTES" and a message of that size. "at" ends a sample.
void WriteRecord(std::ostream& tape, const char* kind, uint64_t number, const std::string& bytes) {
  tape << kind << ' ' << number << ' ' << bytes.size() << '\n' << bytes;
}

int Record(const std::string& address, const std::string& path) {
  cli::WatchSignals();
  cli::ClusterOptions options;
  options.controller = address;
  cli::Sampler sampler(options);
  const dashboard::Watch asks_for_everything;
  std::ofstream tape(path, std::ios::binary);
  while (tape) {
    const dashboard::Sample sample = sampler.Next(asks_for_everything);
    if (cli::SignalSeen() != 0) return 0;
    if (sample.status) WriteRecord(tape, "status", 0, sample.status->SerializeAsString());
    if (sample.activity) WriteRecord(tape, "activity", 0, sample.activity->SerializeAsString());
    for (const auto& [batch, details] : sample.details) {
      WriteRecord(tape, "details", batch, details.SerializeAsString());
    }
    for (const auto& [batch, report] : sample.reports) {
      WriteRecord(tape, "report", batch, report.SerializeAsString());
    }
    WriteRecord(tape, "at", static_cast<uint64_t>(sample.at * 1e6), "");
    tape.flush();
  }
  std::perror(path.c_str());
  return 1;
}

// Returns false at the end of the tape.
bool ReadSample(std::istream& tape, dashboard::Sample& sample) {
  sample = {};
  std::string kind;
  uint64_t number = 0;
  size_t size = 0;
  while (tape >> kind >> number >> size && tape.ignore()) {
    std::string bytes(size, '\0');
    tape.read(bytes.data(), static_cast<std::streamsize>(size));
    const auto batch = static_cast<uint32_t>(number);
    if (kind == "status") sample.status.emplace().ParseFromString(bytes);
    if (kind == "activity") sample.activity.emplace().ParseFromString(bytes);
    if (kind == "details") sample.details[batch].ParseFromString(bytes);
    if (kind == "report") sample.reports[batch].ParseFromString(bytes);
    if (kind != "at") continue;
    sample.at = InSeconds(number);
    return true;
  }
  return false;
}

int Replay(const std::string& path, bool single) {
  std::ifstream tape(path, std::ios::binary);
  dashboard::Watch watch;
  for (dashboard::Sample sample; ReadSample(tape, sample);) {
    if (single) watch = {};
    watch.Add(sample);
    for (const auto& [id, batch] : watch.view().batches) {
      if (!batch.running()) continue;
      const double now = sample.at - batch.started;
      std::printf("%u %.3f", id, now);
      if (const auto& left = batch.left) {
        std::printf(" %.3f %.3f %.3f", now + left->least, now + left->likely, now + left->most);
      }
      std::printf("\n");
    }
  }
  for (const auto& [id, batch] : watch.view().batches) {
    if (batch.report) std::printf("end %u %.3f\n", id, InSeconds(batch.report->elapsed_us));
  }
  return tape.eof() ? 0 : 1;
}

}  // namespace
}  // namespace fanmill

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  if (words.size() == 3 && words[0] == "record") return fanmill::Record(words[1], words[2]);
  if (words.size() == 2 && (words[0] == "replay" || words[0] == "single")) {
    return fanmill::Replay(words[1], words[0] == "single");
  }
  std::fputs("usage: forecast_tape record ADDRESS FILE | forecast_tape replay|single FILE\n",
             stderr);
  return 2;
}
