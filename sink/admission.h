// Admission: decides whether the sink takes a result, a part of an output or a piece of a file now,
// later or never, and which batches have to pause for lack of space. R65, R180, R188, R189, R231
#ifndef FANMILL_SINK_ADMISSION_H_
#define FANMILL_SINK_ADMISSION_H_

#include <cstdint>
#include <optional>

#include "sink/deletions.h"

namespace fanmill {

// An upload that has waited so long for space is reported.
inline constexpr uint64_t kUploadWaitsAfterUs = 300'000;

class Admission {
 public:
  using Scene = LedgerScene;

  // All arguments outlive it.
  Admission(const LedgerOptions& options, Commit& commit, Store& store, SinkRoom& room,
            Deletions& deletions)
      : options_(options), commit_(commit), store_(store), room_(room), deletions_(deletions) {}

  // Returns the results as the sink writes them, or nullopt if they do not fit now.
  std::optional<Wire> AdmitResults(const Wire& wire, Batch& batch, const Scene& scene);
  void OnCounted(const pb::ResultChunk& chunk);
  bool AdmitPart(const Wire& wire, Batch& batch, const Scene& scene);
  // Returns the fields of the reply that are about space.
  pb::StoreReply AdmitPut(const pb::StoreRequest& request, const Scene& scene);

  void MakeRoomForTasks(const pb::FactsRequest& request, const Scene& scene);
  // Adds the room, and the batches of the reply that have to pause.
  void Report(pb::FactsReply& reply, const Scene& scene) const;
  bool LacksRoom(Instant now) const { return room_.IsShort() || now < upload_waits_until_; }

 private:
  // Outputs have not fitted together, so the sink takes only the parts of this attempt. R188
  struct OutputTurn {
    uint32_t batch = 0;
    uint64_t chunk = 0;
    uint64_t task = 0;
    Duration patience{};  // for its next new part
    Instant until{};
    bool Has(const pb::OutputPart& part) const {
      return part.chunk() == chunk && part.task() == task;
    }
  };

  bool HasRoomFor(Batch& batch, uint64_t bytes, const Scene& scene);
  bool SparesShare(Batch& batch, uint64_t bytes, const Scene& scene);
  bool GoesBefore(const Batch& batch, const Batch* other) const;
  const Batch* BatchOfOpenTurn(const Scene& scene) const;
  void GiveTurn(OutputTurn next, const Scene& scene);
  bool Discard(Batch& batch, pb::OutputPart output, const Scene& scene);
  bool DiscardAllBut(const OutputTurn& spared, const Scene& scene);
  void DiscardAbandoned(const Scene& scene);
  void MakeRoomForUpload(uint32_t number, const pb::Unsent& unsent, pb::StoreReply& reply,
                         const Scene& scene);

  const LedgerOptions& options_;
  Commit& commit_;
  Store& store_;
  SinkRoom& room_;
  Deletions& deletions_;
  OutputTurn turn_;
  std::optional<Instant> abandoned_at_;  // if no part arrives before then
  Instant upload_waits_until_{};         // the latest of all batches
};

}  // namespace fanmill

#endif  // FANMILL_SINK_ADMISSION_H_
