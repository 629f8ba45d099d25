// Sources: chooses from where each worker reads a large file. The workers that want a file form a
// line, and each reads from an earlier one, from a worker that has the whole file, or from the
// sink. A worker that fails or is slow goes to the end of the line. All this is only advice:
// nothing is stored, and the workers' next requests restore what a restart has lost. R210
#ifndef FANMILL_SINK_SOURCES_H_
#define FANMILL_SINK_SOURCES_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "lib/core/instant.h"
#include "lib/core/local.h"

namespace fanmill {

class Sources {
 public:
  static constexpr uint64_t kSink = 0;        // in place of a worker's incarnation
  static constexpr uint32_t kReadersMax = 4;  // of one worker, in all files
  // At these limits, further workers and downloads use the sink, and the oldest copies are dropped.
  static constexpr size_t kWorkersMax = 16384;
  static constexpr size_t kDownloadsMax = 32768;
  static constexpr size_t kCopiesMax = 32768;

  // `endpoint` is that of the sink.
  explicit Sources(std::string endpoint) : endpoint_(std::move(endpoint)) {}

  // `id` is the incarnation of the worker that sends the request.
  pb::SourceReply Ask(Instant now, uint64_t id, const pb::SourceRequest& request);
  void CheckInvariants() const;

 private:
  struct Worker {
    std::string endpoint;  // empty: it serves nothing
    uint32_t readers = 0;
    Instant heard{};
    Instant late_at{};  // It has missed some reports then, and may be dead.
    Instant alive_until{};
    Instant suspect_until{};
    Instant served_at{};                     // when it last got a piece from a peer
    std::map<uint64_t, Instant> failures{};  // the peers that have failed it, and when
  };
  struct Download {
    uint64_t place;    // in the line; a source has a lower one, so there is no circle
    Instant since;     // It has had its present source since then,
    uint64_t had = 0;  // when it had so many pieces.
    Instant stale_at{};
    uint64_t have = 0;
    uint64_t source = kSink;
    uint64_t depth = 0;  // A new piece passes so many peers before this worker.
    int slow_links = 0;  // in a row
    Instant tries_sink_until{};
  };
  struct File {
    std::map<uint64_t, Download> downloads;  // by worker
    std::set<uint64_t> holders;
    uint64_t sink_speed = 0;  // the best of these downloads
    uint64_t last_place = 0;
    bool has_tried_sink = false;
  };
  using Key = std::pair<uint64_t, std::string>;  // the network and the name
  // One request that continues a download.
  struct Step {
    Instant now;
    const pb::SourceRequest& request;
    uint64_t id;
    Worker& worker;
    File& file;
    Download& download;
  };

  pb::SourceReply Continue(Instant now, uint64_t id, File& file, const pb::SourceRequest& request);
  void OnFailure(const Step& step);
  void JudgeSpeed(const Step& step);
  void TrySinkIfLong(const Step& step);
  void Avoid(const Step& step, uint64_t peer);
  void Demote(Instant now, File& file, uint64_t id);
  void Choose(const Step& step);
  // REQUIRES: the download counts as a reader of the sink, and no longer of `before`.
  uint64_t CheapestSource(const Step& step, uint64_t before) const;
  // Returns nullopt if the worker must not read from that peer.
  std::optional<uint32_t> CostOf(const Step& step, uint64_t peer) const;
  bool IsCutOff(const Step& step) const;
  bool IsBesideSink(const Worker& worker) const;

  void SetSource(Download& download, uint64_t source);
  uint32_t& ReadersOf(uint64_t source);
  void AddCopy(const Key& key, uint64_t id);
  void EndDownload(File& file, uint64_t id);
  void Tidy(const Key& key);
  void Sweep(Instant now);

  const std::string endpoint_;
  std::map<uint64_t, Worker> workers_;  // by incarnation
  std::map<Key, File> files_;
  std::set<Key> wanted_;                         // the files that have downloads
  std::deque<std::pair<Key, uint64_t>> copies_;  // of holders, the oldest first
  uint32_t sink_readers_ = 0;
  size_t downloads_ = 0;
  Instant next_sweep_{};
};

}  // namespace fanmill

#endif  // FANMILL_SINK_SOURCES_H_
