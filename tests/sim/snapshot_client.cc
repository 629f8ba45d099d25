#include "tests/sim/snapshot_client.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "lib/core/limits.h"

namespace fanmill::sim {
namespace {

constexpr Duration kSaveEvery = Millis(300);
constexpr Duration kSinkSilence = Seconds(3);
constexpr size_t kCopiesMax = 4;
constexpr uint64_t kSequencesMax = 12;

}  // namespace

SnapshotClient::SnapshotClient(const BatchPlan& plan, Checker& checker, const FileChecker& files,
                               uint64_t epoch, std::string facts)
    : plan_(plan),
      checker_(checker),
      files_(files),
      facts_(std::move(facts)),
      self_{pb::CLIENT, epoch, 0},
      random_(plan.seed ^ epoch),
      copies_{{{1, 1}}} {}

// The version 0 names the lineage, and a piece that all sets share.
std::string SnapshotClient::NameOf(Version version) const {
  std::string name = absl::StrCat(plan_.index, "-", self_.epoch % 100'000, "-", version.first, "-",
                                  version.second);
  name.resize(kPieceNameBytes, '.');
  return name;
}

void SnapshotClient::Tick(Instant now, Outbox& outbox) {
  if (now < next_) return;
  next_ = now + kSaveEvery;
  batch_ = checker_.BatchOf(plan_.index).value_or(0);
  if (batch_ == 0) return;
  if (now >= reconnect_at_) {
    outbox.Send(PeerId{Channel::kNet}, Connect{Channel::kFacts, facts_});
    reconnect_at_ = now + kSinkSilence;
  }
  if (copies_.size() < kCopiesMax && OneIn(random_, 8))
    copies_.push_back({{copies_.size() + 1, 1}});
  for (size_t i = 0; i < copies_.size(); ++i) {
    if (OneIn(random_, 20)) copies_[i] = {{i + 1, copies_[i].version.second + 1}};  // It gives up.
    if (copies_[i].version.second <= kSequencesMax) Save(i, outbox);
  }
  if (OneIn(random_, 3)) Read(outbox);
  if (OneIn(random_, 5)) CountOld(outbox);
}

void SnapshotClient::Save(size_t index, Outbox& outbox) {
  const Copy copy = copies_[index];
  pb::StoreRequest request;
  pb::Hold& hold = *request.add_holds();
  hold.set_kind(pb::Hold::RETURNED);
  hold.set_task(plan_.tasks + self_.epoch % 100'000);  // It never succeeds.
  hold.mutable_snapshot()->set_chunk(copy.version.first);
  hold.mutable_snapshot()->set_sequence(copy.version.second);
  hold.mutable_snapshot()->set_lineage(NameOf({}));
  if (copy.step < 2) {
    hold.set_first_piece(copy.step);
    hold.set_names(NameOf(copy.step == 0 ? Version() : copy.version));
  } else {
    hold.set_completes(true);
    hold.mutable_snapshot()->set_pieces(2);
    completed_.insert(copy.version);
  }
  Send(std::move(request),
       std::bind_front(&SnapshotClient::OnSaved, this, index, copy, Confirmed()), outbox);
}

void SnapshotClient::OnSaved(size_t index, const Copy& asked, Version confirmed,
                             const pb::StoreReply& reply, Outbox& outbox) {
  if (reply.has_ended()) return Expect(false, "the sink refuses a snapshot of a batch that it has");
  Expect(asked.version >= confirmed || reply.is_outdated(), "an old copy may save a checkpoint");
  if (reply.is_outdated()) {
    Expect(!completed_.empty() && *completed_.rbegin() > asked.version,
           "the newest set is outdated");
    ++counters_["snapshot_outdated"];
  }
  Copy& copy = copies_[index];
  if (copy.version != asked.version || copy.step != asked.step) return;
  if (reply.is_incomplete()) {
    copy.step = 0;
  } else if (!reply.missing().empty()) {
    pb::StoreRequest put;
    put.add_put()->set_name(reply.missing());
    put.mutable_put(0)->set_bytes(reply.missing());
    put.mutable_unsent()->set_kind(pb::Hold::RETURNED);
    put.mutable_unsent()->set_task(plan_.tasks + self_.epoch % 100'000);
    put.mutable_unsent()->set_bytes(put.ByteSizeLong());
    return Send(
        std::move(put), [this, index](auto&, Outbox& later) { Save(index, later); }, outbox);
  } else if (reply.is_outdated() || ++copy.step == 3) {
    if (!reply.is_outdated()) confirmed_.insert(copy.version);
    copy = {{copy.version.first, copy.version.second + 1}};
    return;
  }
  Save(index, outbox);
}

void SnapshotClient::Read(Outbox& outbox) {
  pb::StoreRequest request;
  request.mutable_snapshots()->set_lineage(NameOf({}));
  request.mutable_snapshots()->set_fetches(true);
  const auto check = [this, confirmed = Confirmed()](const pb::StoreReply& reply, Outbox& later) {
    if (reply.snapshots().empty()) return Expect(confirmed == Version(), "a checkpoint is lost");
    const Version listed{reply.snapshots(0).chunk(), reply.snapshots(0).sequence()};
    Expect(listed >= confirmed, "the sink lists an older checkpoint than it has confirmed");
    Expect(completed_.contains(listed), "the sink lists an unfinished checkpoint");
    Fetch(listed, later);
  };
  Send(std::move(request), check, outbox);
}

void SnapshotClient::Fetch(Version listed, Outbox& outbox) {
  pb::StoreRequest request;
  request.set_get(NameOf({}) + NameOf(listed));
  const auto check = [this, listed](const pb::StoreReply& reply, Outbox&) {
    const bool is_whole = reply.pieces_size() == 2 && reply.pieces(0).bytes() == NameOf({}) &&
                          reply.pieces(1).bytes() == NameOf(listed);
    Expect(is_whole || *completed_.rbegin() > listed, "the newest checkpoint lacks a piece");
    if (is_whole) ++counters_[Confirmed() > listed ? "snapshot_read_late" : "snapshot_read"];
  };
  Send(std::move(request), check, outbox);
}

void SnapshotClient::CountOld(Outbox& outbox) {
  pb::StoreRequest request;
  for (const Version& version : confirmed_) {
    if (version != Confirmed()) request.mutable_get()->append(NameOf(version));
  }
  if (request.get().empty()) return;
  const auto check = [this](const pb::StoreReply& reply, Outbox&) {
    const auto is_stored = [](const pb::Piece& piece) { return !piece.bytes().empty(); };
    Expect(std::ranges::count_if(reply.pieces(), is_stored) <= 1, "old checkpoints pile up");
    ++counters_["snapshots_counted"];
  };
  Send(std::move(request), check, outbox);
}

void SnapshotClient::Handle(Instant now, PeerId, const Message& message, Outbox& outbox) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr || !wire->envelope->has_store_reply()) return;
  reconnect_at_ = now + kSinkSilence;
  const pb::StoreReply& reply = wire->envelope->store_reply();
  if (const auto open = open_.extract(reply.request())) open.mapped()(reply, outbox);
}

void SnapshotClient::Expect(bool holds, const std::string& otherwise) {
  pb::Hold returned;
  returned.set_kind(pb::Hold::RETURNED);
  if (!holds && files_.IsNeeded(batch_, returned) && !plan_.may_be_lost) checker_.Fail(otherwise);
}

void SnapshotClient::Send(pb::StoreRequest request, OnReply on_reply, Outbox& outbox) {
  request.set_batch(batch_);
  request.set_request(++request_);
  open_.emplace(request_, std::move(on_reply));
  pb::Envelope envelope = NewEnvelope(self_);
  *envelope.mutable_store_request() = std::move(request);
  outbox.Send(PeerId{Channel::kFacts}, std::move(envelope));
}

}  // namespace fanmill::sim
