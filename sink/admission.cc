#include "sink/admission.h"

#include <sysexits.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "lib/core/task_set.h"

namespace fanmill {
namespace {

using Need = HeldPieces::Need;

// Inputs that no task needs stay for later batches while all inputs have less than this.
constexpr uint64_t kCachedInputBytesMax = uint64_t{50} << 30;
// An upload that waits for space asks again within this time.
constexpr Duration kUploadAsksWithin = Seconds(1);
// So does an output that waits for its turn.
constexpr Duration kOutputAsksWithin = Seconds(2);
// A worker that sends no part for so long may be dead.
constexpr Duration kPartsRepeatWithin = Seconds(10);
constexpr Duration kTurnPatienceMax = Seconds(86'400);

// Turns the task's result into a failure without large outputs, as a worker does in R147.
void FailOutput(pb::ResultChunk& chunk, uint64_t task, const std::string& why) {
  const int count = static_cast<int>(chunk.tasks().count());
  chunk.mutable_status()->Resize(count, pb::OK);
  chunk.mutable_code()->Resize(count, 0);
  for (auto* sizes :
       {chunk.mutable_value_size(), chunk.mutable_stdout_size(), chunk.mutable_stderr_size()}) {
    sizes->Resize(count, 0);
  }
  size_t offset = 0;
  ForEachTask(chunk.tasks(), [&](uint64_t index, uint64_t each) {
    const int at = static_cast<int>(index);
    const size_t bytes =
        size_t{chunk.value_size(at)} + chunk.stdout_size(at) + chunk.stderr_size(at);
    offset += bytes;
    if (each != task) return;
    chunk.mutable_bytes()->replace(offset - bytes, bytes, why + "\n");
    chunk.set_value_size(at, 0);
    chunk.set_stdout_size(at, 0);
    chunk.set_stderr_size(at, static_cast<uint32_t>(why.size() + 1));
    chunk.set_status(at, pb::FAILED);
    chunk.set_code(at, EX_IOERR);
    if (!chunk.error_line().empty()) chunk.set_error_line(at, MarkErrorLine(why));
  });
  for (int i = chunk.large_size(); i-- > 0;) {
    if (chunk.large(i).task() == task) chunk.mutable_large()->DeleteSubrange(i, 1);
  }
}

}  // namespace

// An output that can never fit becomes a failure, or its parts would fill the sink for ever. R188
std::optional<Wire> Admission::AdmitResults(const Wire& wire, Batch& batch, const Scene& scene) {
  const pb::ResultChunk& chunk = wire.envelope->results();
  Wire kept = wire;
  bool frees_room = false;
  for (const pb::LargeOutput& large : chunk.large()) {
    uint64_t bytes = 0;  // of both streams
    for (const auto& each : chunk.large()) bytes += each.task() == large.task() ? each.size() : 0;
    const std::string why = room_.WhyNoOutputOf(bytes);
    if (why.empty() || batch.fold.parts().IsWhole(chunk.chunk(), large)) continue;
    const bool is_stuck =
        batch.arriving.empty() && (room_.ReportedBytes() == 0 || room_.Yields(batch));
    if (!is_stuck && !batch.fold.IsTerminal(large.task())) continue;
    scene.Count("R188");
    auto failed = std::make_shared<pb::Envelope>(*kept.envelope);
    FailOutput(*failed->mutable_results(), large.task(), "fanmill: " + why);
    kept = {failed, Encode(Wire{failed, {}})};
    for (pb::OutputPart& output : batch.fold.parts().Unclaimed()) {
      if (output.chunk() == chunk.chunk() && output.task() == large.task())
        frees_room |= Discard(batch, std::move(output), scene);
    }
  }
  if (!frees_room && !HasRoomFor(batch, Commit::BytesOf(kept), scene)) return std::nullopt;
  return kept;
}

void Admission::OnCounted(const pb::ResultChunk& chunk) {
  if (chunk.chunk() == turn_.chunk &&
      std::ranges::count(chunk.large(), turn_.task, &pb::LargeOutput::task) > 0) {
    turn_ = {};
  }
}

bool Admission::HasRoomFor(Batch& batch, uint64_t bytes, const Scene& scene) {
  if (!SparesShare(batch, bytes, scene)) return false;
  deletions_.MakeRoom(room_.WantedForRow(bytes), scene);
  const bool fits = room_.TakesRow(bytes);
  if (!fits) scene.Count("R65");
  return fits;
}

// Returns false if the row would use space that its batch has to leave to other owners. R231
bool Admission::SparesShare(Batch& batch, uint64_t bytes, const Scene& scene) {
  const LastShare& share = room_.share();
  if (share.bytes() == 0) return true;
  const uint64_t kept = share.bytes() + commit_.held_bytes() - commit_.store_bytes();
  if (room_.Lack(kept + batch.refused_bytes) == 0) batch.refused_bytes = 0;
  if (room_.Lack(kept + bytes) == 0) return true;
  if (!share.Excludes(batch) &&
      !share.Excludes(batch, bytes + commit_.WaitingBytes(batch.fold.batch())))
    return true;
  // After a refusal, the ventilator's requests try again, and not each row.
  if (batch.refused_bytes == 0) deletions_.MakeRoom(kept + bytes, scene);
  if (room_.Lack(kept + bytes) == 0) return true;
  scene.Count("R231");
  batch.refused_bytes = std::max(batch.refused_bytes, bytes);
  return false;
}

// Returns true if the batch may use space that the other one may not, so it needs no turn. R231
bool Admission::GoesBefore(const Batch& batch, const Batch* other) const {
  return other != nullptr && room_.share().Excludes(*other) && !room_.share().Excludes(batch);
}

// Returns null if the task of the last turn has ended.
const Batch* Admission::BatchOfOpenTurn(const Scene& scene) const {
  const Batch* const batch = scene.batches.Find(turn_.batch);
  const bool is_open =
      batch != nullptr && !batch->fold.closed() && !batch->fold.IsTerminal(turn_.task);
  return is_open ? batch : nullptr;
}

// A worker sends its other outputs before it repeats one, so on a slow link it looks dead. The
// patience therefore doubles with each turn that has lapsed, until an output is complete.
void Admission::GiveTurn(OutputTurn next, const Scene& scene) {
  next.patience = kPartsRepeatWithin;
  if (BatchOfOpenTurn(scene) != nullptr) {
    const bool has_lapsed = scene.now >= turn_.until;
    next.patience = std::min(turn_.patience * (has_lapsed ? 2 : 1), kTurnPatienceMax);
  }
  next.until = scene.now + next.patience;
  turn_ = next;
}

bool Admission::AdmitPart(const Wire& wire, Batch& batch, const Scene& scene) {  // R188
  const pb::OutputPart& part = wire.envelope->output();
  abandoned_at_.reset();
  const Batch* const first = scene.now < turn_.until ? BatchOfOpenTurn(scene) : nullptr;
  if (first != nullptr && !GoesBefore(batch, first)) {
    if (!turn_.Has(part)) {
      batch.upload_waits_until = scene.now + kOutputAsksWithin;
      return false;
    }
    turn_.until = scene.now + turn_.patience;
  }
  if (HasRoomFor(batch, Commit::BytesOf(wire), scene)) {
    const uint64_t wanted = room_.WantedForPart(Commit::BytesOf(wire));
    deletions_.MakeRoom(wanted, scene);
    if (room_.Lack(wanted) == 0) return true;
    scene.Count("R65");
  }
  const bool may_pass =
      room_.LacksMemoryAlone() || deletions_.is_sweeping() || batch.IsBeingUsed(scene.now);
  const OutputTurn turn{part.batch(), part.chunk(), part.task()};
  if (!may_pass && DiscardAllBut(turn, scene)) GiveTurn(turn, scene);
  return false;
}

// Returns true if it has discarded an unfinished output.
bool Admission::DiscardAllBut(const OutputTurn& spared, const Scene& scene) {
  bool has_discarded = false;
  for (auto& [number, batch] : scene.batches.all()) {
    if (!options_.has_store || batch.closing || batch.fold.closed()) continue;
    if (GoesBefore(batch, scene.batches.Find(spared.batch))) continue;
    for (pb::OutputPart& other : batch.fold.parts().Unclaimed()) {
      if (spared.Has(other) || !Discard(batch, std::move(other), scene)) continue;
      scene.Count("R188");
      has_discarded = true;
    }
  }
  return has_discarded;
}

// The parts of dead workers may fill the sink, so that no task starts whose output could take a
// turn.
void Admission::DiscardAbandoned(const Scene& scene) {
  if (!abandoned_at_.has_value()) abandoned_at_ = scene.now + kPartsRepeatWithin;
  if (scene.now < *abandoned_at_) return;
  abandoned_at_.reset();
  DiscardAllBut({}, scene);
}

// The parts go only after a row records it, because a checkpoint may name them. That row needs the
// header of a worker's message. Returns false if it is already on its way.
bool Admission::Discard(Batch& batch, pb::OutputPart output, const Scene& scene) {
  if (!batch.arriving.insert(PartKey(output)).second) return false;
  output.set_batch(batch.fold.batch());
  auto envelope = std::make_shared<pb::Envelope>(NewEnvelope(scene.self));
  envelope->set_role(pb::WORKER);
  *envelope->mutable_output() = std::move(output);
  commit_.WriteFrame(batch.fold.batch(), {envelope, Encode(Wire{envelope, {}})}, scene.now,
                     scene.outbox);
  return true;
}

pb::StoreReply Admission::AdmitPut(const pb::StoreRequest& request, const Scene& scene) {
  pb::StoreReply room;
  if (pb::Unsent put = store_.WantedBy(request); put.bytes() > 0) {
    put.set_waited_us(kUploadWaitsAfterUs);  // An older sender does not describe its upload.
    store_.OnPut(request, scene.now);
    MakeRoomForUpload(request.batch(), request.has_unsent() ? request.unsent() : put, room, scene);
    const bool waits = !room.no_room().empty() && room.shortage() == pb::StoreReply::FOR_NOW;
    if (waits) room_.RefuseBehindUnread(scene.now, request.batch(), request.unsent(), room);
    if (room.no_room().empty() && !room_.HasMemoryFor(put.bytes()))
      room.set_no_room(kSinkWritesText);
    if (room.no_room().empty() && put.kind() != pb::Hold::RETURNED) {
      room_.share().OnInputs(request.batch(), put.bytes());
    }
  }
  room.set_input_bytes_max(room_.InputBytesMax());
  return room;
}

// The whole rest of the upload has to fit, or several could share the space and none would end.
void Admission::MakeRoomForUpload(uint32_t number, const pb::Unsent& unsent, pb::StoreReply& reply,
                                  const Scene& scene) {
  if (room_.RefusesForGood(scene.now, number, unsent, reply)) return scene.Count("R188");
  const bool may_delete =
      unsent.is_exact() ||
      unsent.bytes() <= std::max<uint64_t>(room_.ReserveBytes(), 2 * kPieceBytesMax);
  if (unsent.kind() != pb::Hold::RETURNED) {  // R180
    const uint64_t most = room_.InputBytesMax(unsent);
    const auto inputs = [&] { return store_.held().input_bytes() + unsent.bytes(); };
    // The cache shrinks by an eighth more, so that not each piece needs a search.
    if (const uint64_t aim = std::min(most, kCachedInputBytesMax); inputs() > aim) {
      deletions_.Evict(Need::kCache, scene, [&](uint64_t) { return inputs() <= aim - aim / 8; });
    }
    if (may_delete)
      deletions_.Evict(Need::kRetry, scene, [&](uint64_t) { return inputs() <= most; });
    if (inputs() > most) {
      scene.Count("R180");
      return reply.set_no_room(room_.WhyNoInputs(scene.now, number));
    }
  }
  const uint64_t wanted = room_.WantedForUpload(number, unsent);
  if (may_delete) deletions_.MakeRoom(wanted, scene);
  if (room_.Lack(wanted) == 0) return;
  reply.set_no_room(room_.WhyFull());
  if (unsent.waited_us() < kUploadWaitsAfterUs) return;
  DiscardAbandoned(scene);
  upload_waits_until_ = scene.now + kUploadAsksWithin;
  Batch* const batch = scene.batches.Find(number);
  // A batch whose inputs wait does not pause, because its tasks free their space.
  if (batch == nullptr || unsent.kind() != pb::Hold::RETURNED || batch->IsBeingUsed(scene.now))
    return;
  batch->upload_waits_until = upload_waits_until_;
  batch->upload_wants = wanted;
}

// While there is no space, no tasks are handed out, so no result comes that could ask for space.
void Admission::MakeRoomForTasks(const pb::FactsRequest& request, const Scene& scene) {
  const auto yields = [&](const pb::BatchFacts& facts) {
    const Batch* const batch = scene.batches.Find(facts.batch());
    return batch != nullptr && room_.Yields(*batch);
  };
  if (!LacksRoom(scene.now) && std::ranges::none_of(request.batches(), yields)) return;
  // The journal does not report the small change by which an owner comes or goes. R231
  room_.CountShare();
  absl::btree_set<uint64_t> wanted;
  for (const pb::BatchFacts& facts : request.batches()) {
    Batch* const batch = scene.batches.Find(facts.batch());
    if (!facts.started() || batch == nullptr || batch->fold.closed()) continue;
    if (room_.ReportedBytes() > 0 && !room_.Yields(*batch)) continue;
    wanted.insert(room_.WantedForTasks(*batch));
    const bool ends_tasks = !facts.finalise().empty() || facts.delays_finalise();
    batch->stalled_requests = ends_tasks ? 0 : batch->stalled_requests + 1;
  }
  for (const uint64_t bytes : wanted) deletions_.MakeRoom(bytes, scene);
  if (!wanted.empty() && !room_.LacksMemoryAlone()) DiscardAbandoned(scene);
}

void Admission::Report(pb::FactsReply& reply, const Scene& scene) const {
  reply.set_room_bytes(room_.ReportedBytes());
  for (pb::KnownFacts& known : *reply.mutable_batches()) {
    const Batch* const batch = scene.batches.Find(known.batch());
    if (batch == nullptr) continue;
    if (scene.now < batch->upload_waits_until || room_.Yields(*batch)) {  // R188, R231
      reply.add_lack_room(known.batch());
      if (room_.share().Excludes(*batch)) reply.add_yielding(known.batch());
    }
    if (batch->awaits_below == 0 || !batch->HasReader(scene.now)) continue;
    // The awaited result never comes if an earlier reader has used it.
    const bool will_come =
        !batch->fold.IsTerminal(batch->awaits_below - 1) || batch->IsBeingUsed(scene.now);
    if (will_come && room_.HasMuchUnused(*batch)) {
      known.set_awaits_below(batch->awaits_below);  // R189
    }
  }
  if ((reply.room_bytes() == 0 && !room_.LacksMemoryAlone()) || !reply.lack_room().empty()) {
    reply.set_full(room_.WhyFull());
  }
  if (scene.batches.all().size() < options_.batches_max) return;
  for (const pb::KnownFacts& known : reply.batches()) {  // R68
    if (scene.batches.Find(known.batch()) != nullptr) continue;
    reply.add_lack_room(known.batch());
    reply.set_full(room_.WhyNoBatch());
  }
}

}  // namespace fanmill
