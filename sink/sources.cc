#include "sink/sources.h"

#include <algorithm>
#include <tuple>

#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/files/sharing.h"

namespace fanmill {
namespace {

constexpr Duration kReportEveryMin = Millis(250);
constexpr Duration kReportPausePerDownload = Millis(1);
constexpr int kMissedReportsMax = 3;
constexpr Duration kSuspectFor = Seconds(60);
constexpr Duration kFailureMemory = Seconds(600);
constexpr size_t kFailuresMax = 16;  // that one worker remembers
constexpr int kFailuresInRowMax = 2;
constexpr uint64_t kSlowFactor = 2;
constexpr uint64_t kWorthAChangeSeconds = 2;  // A download that ends sooner keeps a slow link.
// Each peer delays the pieces by one, so a line that is as deep as the file has pieces takes twice
// the time. Then it branches.
constexpr uint64_t kLineDepthMin = 16;
// A download of so much remaining time is worth a comparison with the sink.
constexpr Duration kLongDownload = Seconds(4);
constexpr Duration kTrySinkAfter = Millis(750);
constexpr Duration kTrySinkMax = Seconds(2);
// The sink serves a reader only if each peer has two readers more, or is suspect.
constexpr uint32_t kReaderCost = 2;
constexpr uint32_t kSinkCost = 3;
constexpr uint32_t kSuspectCost = 4;

}  // namespace

pb::SourceReply Sources::Ask(Instant now, uint64_t id, const pb::SourceRequest& request) {
  if (now >= next_sweep_) Sweep(now);
  if (id == kSink || (workers_.size() >= kWorkersMax && !workers_.contains(id))) return {};
  Worker& worker = workers_[id];
  worker.endpoint = request.port().endpoint();
  worker.heard = now;
  worker.late_at = worker.alive_until = now + kMissedReportsMax * kHolderReportsEvery;
  if (request.name().empty()) return {};
  const Key key(request.port().network(), request.name());
  File& file = files_[key];
  pb::SourceReply reply;
  const bool is_whole = request.have() == request.pieces();
  if (is_whole && request.source() != kSink) worker.served_at = now;
  if (is_whole || request.state() == pb::SourceRequest::STOPPED) {
    EndDownload(file, id);
    if (is_whole && !worker.endpoint.empty()) AddCopy(key, id);
  } else if (downloads_ < kDownloadsMax || file.downloads.contains(id)) {
    wanted_.insert(key);
    reply = Continue(now, id, file, request);
  }
  Tidy(key);
  return reply;
}

pb::SourceReply Sources::Continue(Instant now, uint64_t id, File& file,
                                  const pb::SourceRequest& request) {
  Worker& worker = workers_.at(id);
  if (!file.downloads.contains(id)) {
    file.holders.erase(id);
    file.downloads.emplace(id,
                           Download{worker.endpoint.empty() ? UINT64_MAX : ++file.last_place, now});
    ++downloads_, ++sink_readers_;
  }
  Download& download = file.downloads.at(id);
  const Step step{now, request, id, worker, file, download};
  if (request.source() != kSink && request.have() > download.have) worker.served_at = now;
  download.have = request.have();
  if (request.state() != pb::SourceRequest::READING) {
    OnFailure(step);
  } else if (request.source() == download.source) {
    JudgeSpeed(step);
    TrySinkIfLong(step);
  }
  Choose(step);

  const Duration every =
      std::max(kReportEveryMin, static_cast<int64_t>(downloads_) * kReportPausePerDownload);
  worker.late_at = now + kMissedReportsMax * every;
  download.stale_at = worker.alive_until = std::max(worker.alive_until, worker.late_at);
  pb::SourceReply reply;
  reply.set_source(download.source);
  if (download.source != kSink) reply.set_endpoint(workers_.at(download.source).endpoint);
  reply.set_report_us(static_cast<uint64_t>(every.count()));
  return reply;
}

// If the peer lives, its next request puts it at the end of the line.
void Sources::OnFailure(const Step& step) {
  const uint64_t peer = step.request.source();
  if (peer == step.id || !workers_.contains(peer)) return;
  if (step.request.state() == pb::SourceRequest::SOURCE_FAILED) Avoid(step, peer);
  step.file.holders.erase(peer);
  EndDownload(step.file, peer);
}

// Either end of a slow link may be the cause. The source is blamed first, and the reader if its
// next link is slow too.
void Sources::JudgeSpeed(const Step& step) {
  const uint64_t speed = step.request.speed();
  File& file = step.file;
  Download& download = step.download;
  if (speed == 0) return;
  if (download.source == kSink) {
    download.tries_sink_until = {};
    if (!IsBesideSink(step.worker)) file.sink_speed = std::max(file.sink_speed, speed);
  }
  const uint64_t left_bytes = (step.request.pieces() - download.have) * kPieceBytesMax;
  if (left_bytes / speed < kWorthAChangeSeconds) return;
  if (speed >= file.sink_speed / kSlowFactor / ReadersOf(download.source)) {
    download.slow_links = 0;
    if (download.source != kSink) workers_.at(download.source).suspect_until = {};
  } else if (download.slow_links == 0 && download.source != kSink) {
    download.slow_links = 1;
    Avoid(step, download.source);
    Demote(step.now, file, download.source);
  } else if (download.slow_links < 2 && (download.source != kSink || step.worker.readers > 0)) {
    download.slow_links = 2;
    Demote(step.now, file, step.id);
    if (download.source == kSink) file.sink_speed /= 2;  // The sink may have become busy.
  }
}

// Only a second reader of the sink can show that the start of the line is slow. A source that has
// sent nothing may be dead, which its reader is about to report.
void Sources::TrySinkIfLong(const Step& step) {
  Download& download = step.download;
  const Duration age = step.now - download.since;
  if (step.file.has_tried_sink || download.source == kSink || download.depth > 2 ||
      age < kTrySinkAfter || download.have <= download.had || IsBesideSink(step.worker)) {
    return;
  }
  const auto left = static_cast<double>(step.request.pieces() - download.have);
  if (age * left <
      kLongDownload * static_cast<double>(download.have - download.had + download.depth))
    return;
  step.file.has_tried_sink = true;
  download.tries_sink_until = step.now + kTrySinkMax;
}

void Sources::Avoid(const Step& step, uint64_t peer) {
  std::map<uint64_t, Instant>& failures = step.worker.failures;
  if (failures.size() >= kFailuresMax)
    failures.erase(std::ranges::min_element(failures, {}, [](auto& each) { return each.second; }));
  failures[peer] = step.now;
  workers_.at(peer).suspect_until = step.now + kSuspectFor;
}

void Sources::Demote(Instant now, File& file, uint64_t id) {
  workers_.at(id).suspect_until = now + kSuspectFor;
  const auto download = file.downloads.find(id);
  if (download != file.downloads.end())
    download->second.place = std::max(download->second.place, ++file.last_place);
}

void Sources::Choose(const Step& step) {
  Download& download = step.download;
  const uint64_t before = download.source;
  SetSource(download, kSink);
  if (step.now >= download.tries_sink_until && !IsCutOff(step))
    SetSource(download, CheapestSource(step, before));
  if (download.source != before) download.since = step.now, download.had = download.have;
  const auto source = step.file.downloads.find(download.source);
  download.depth = source != step.file.downloads.end() ? source->second.depth + 1
                                                       : (download.source == kSink ? 0 : 1);
}

// Among equals, a worker takes a holder unless it is in the line already, and otherwise its nearest
// predecessor. The line thus closes behind a worker that has left it, and has no needless fork.
uint64_t Sources::CheapestSource(const Step& step, uint64_t before) const {
  const File& file = step.file;
  const Download& download = step.download;
  // The cost, the distance in the line, and the source.
  std::tuple<uint32_t, uint64_t, uint64_t> best(kSinkCost + kReaderCost * (sink_readers_ - 1), 0,
                                                kSink);
  const auto consider = [&](uint64_t peer, uint64_t distance) {
    if (const std::optional<uint32_t> cost = CostOf(step, peer))
      best = std::min(best, {*cost, distance, peer});
  };
  const auto present = file.downloads.find(before);
  const bool is_in_line = present != file.downloads.end() && present->second.place < download.place;
  if (is_in_line) consider(before, download.place - present->second.place);
  if (file.holders.contains(before)) consider(before, 0);
  if (std::get<0>(best) == 0 && std::get<1>(best) <= 1) return before;
  for (const uint64_t holder : file.holders) consider(holder, is_in_line ? UINT64_MAX : 1);
  const uint64_t pieces = step.request.pieces();
  for (const auto& [peer, other] : file.downloads) {
    if (other.place < download.place && other.have + pieces / 4 >= download.have &&
        other.depth < std::max(pieces, kLineDepthMin)) {
      consider(peer, download.place - other.place + (is_in_line ? 0 : 1));
    }
  }
  return std::get<2>(best);
}

std::optional<uint32_t> Sources::CostOf(const Step& step, uint64_t id) const {
  const auto found = workers_.find(id);
  if (found == workers_.end() || step.worker.failures.contains(id)) return std::nullopt;
  const Worker& peer = found->second;
  if (step.now >= peer.alive_until || peer.readers >= kReadersMax || peer.endpoint.empty())
    return std::nullopt;
  const bool is_suspect = step.now < peer.suspect_until || step.now >= peer.late_at;
  return kReaderCost * peer.readers + (is_suspect ? kSuspectCost : 0);
}

// Returns true if the worker seems to reach no peer. A peer that has died since proves nothing.
bool Sources::IsCutOff(const Step& step) const {
  return std::ranges::count_if(step.worker.failures, [&](const auto& failure) {
           const auto peer = workers_.find(failure.first);
           return failure.second >= step.worker.served_at && peer != workers_.end() &&
                  (peer->second.heard > failure.second || step.now < peer->second.late_at);
         }) >= kFailuresInRowMax;
}

// The speed of such a worker does not show that of the sink's link.
bool Sources::IsBesideSink(const Worker& worker) const {
  return worker.endpoint.empty() || HostOfEndpoint(worker.endpoint) == HostOfEndpoint(endpoint_);
}

void Sources::SetSource(Download& download, uint64_t source) {
  --ReadersOf(std::exchange(download.source, source));
  ++ReadersOf(source);
}

uint32_t& Sources::ReadersOf(uint64_t source) {
  return source == kSink ? sink_readers_ : workers_.at(source).readers;
}

void Sources::AddCopy(const Key& key, uint64_t id) {
  if (!files_.at(key).holders.insert(id).second) return;
  copies_.emplace_back(key, id);
  if (copies_.size() <= kCopiesMax) return;
  const auto [oldest, holder] = std::move(copies_.front());
  copies_.pop_front();
  if (const auto file = files_.find(oldest); file != files_.end())
    file->second.holders.erase(holder);
  Tidy(oldest);
}

void Sources::EndDownload(File& file, uint64_t id) {
  const auto ended = file.downloads.extract(id);
  if (ended.empty()) return;
  --ReadersOf(ended.mapped().source);
  --downloads_;
}

void Sources::Tidy(const Key& key) {
  const auto file = files_.find(key);
  if (file == files_.end() || !file->second.downloads.empty()) return;
  file->second.sink_speed = 0;
  file->second.has_tried_sink = false;
  wanted_.erase(key);
  if (file->second.holders.empty()) files_.erase(file);
}

void Sources::Sweep(Instant now) {
  next_sweep_ = now + kReportEveryMin / 4;
  for (const Key& key : std::set<Key>(wanted_)) {
    File& file = files_.at(key);
    for (auto next = file.downloads.begin(); next != file.downloads.end();) {
      const auto& [id, download] = *next++;
      if (now >= download.stale_at) EndDownload(file, id);
    }
    Tidy(key);
  }
  for (auto next = workers_.begin(); next != workers_.end();) {
    Worker& worker = next->second;
    std::erase_if(worker.failures,
                  [now](const auto& failure) { return now >= failure.second + kFailureMemory; });
    const bool is_gone = now >= worker.heard + kFailureMemory && worker.readers == 0;
    next = is_gone ? workers_.erase(next) : std::next(next);
  }
}

void Sources::CheckInvariants() const {
  std::map<uint64_t, uint32_t> readers;
  size_t downloads = 0;
  for (const Key& key : wanted_) {
    for (const auto& [id, download] : files_.at(key).downloads) {
      FANMILL_CHECK(download.source != id, "a worker must not be its own source");
      ++readers[download.source], ++downloads;
    }
  }
  FANMILL_CHECK(downloads == downloads_ && readers[kSink] == sink_readers_, "wrong count");
  for (const auto& [id, worker] : workers_) {
    FANMILL_CHECK(worker.readers == readers[id], "wrong count of a worker's readers");
    FANMILL_CHECK(worker.readers <= kReadersMax, "a worker has too many readers");
  }
}

}  // namespace fanmill
