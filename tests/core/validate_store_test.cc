// R1: the messages of the store and the attachments, at their limits.
#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "lib/core/limits.h"
#include "tests/core/sample_messages.h"

namespace fanmill {
namespace {

bool TakesStoreRequest(const std::function<void(v1::StoreRequest&)>& change) {
  return Takes(v1::Envelope::kStoreRequest,
               [&](v1::Envelope& e) { change(*e.mutable_store_request()); });
}

std::string PieceNames(size_t count) { return std::string(count * kPieceNameBytes, 'n'); }

TEST(StoreDecoding, TakesWholeNamesUpToTheLimit) {
  EXPECT_TRUE(TakesStoreRequest(
      [](auto& r) { r.add_holds()->set_names(PieceNames(kPiecesPerRequestMax - 1)); }));
  EXPECT_FALSE(TakesStoreRequest(
      [](auto& r) { r.add_holds()->set_names(PieceNames(kPiecesPerRequestMax)); }));
  EXPECT_FALSE(TakesStoreRequest([](auto& r) { r.add_holds()->set_names("short"); }));
  EXPECT_TRUE(TakesStoreRequest([](auto& r) { r.set_get(PieceNames(kPiecesPerRequestMax)); }));
  EXPECT_FALSE(TakesStoreRequest([](auto& r) { r.set_get(PieceNames(kPiecesPerRequestMax + 1)); }));
  EXPECT_FALSE(Takes(v1::Envelope::kStoreReply,
                     [](auto& e) { e.mutable_store_reply()->set_missing("short"); }));
}

TEST(StoreDecoding, TakesOneWellFormedHoldOfASnapshot) {  // R292
  const auto takes = [](const std::function<void(v1::StoreRequest&, v1::Snapshot&)>& change) {
    return TakesStoreRequest([&](v1::StoreRequest& request) {
      request.Clear();
      request.set_batch(1);
      v1::Hold& hold = *request.add_holds();
      hold.set_kind(v1::Hold::RETURNED);
      hold.set_completes(true);
      hold.mutable_snapshot()->set_lineage(PieceNames(1));
      for (int i = 0; i < kSavedPartsMax; ++i) hold.mutable_snapshot()->mutable_out()->add_parts();
      change(request, *hold.mutable_snapshot());
    });
  };
  EXPECT_TRUE(takes([](auto&, auto&) {}));
  EXPECT_FALSE(takes([](auto&, auto& snapshot) { snapshot.mutable_out()->add_parts(); }));
  EXPECT_FALSE(takes([](auto&, auto& snapshot) { snapshot.set_lineage("short"); }));
  EXPECT_FALSE(takes([](auto&, auto& snapshot) { snapshot.set_kind(v1::Snapshot::OUTPUT); }));
  EXPECT_FALSE(takes([](auto& request, auto&) { request.add_holds(); }));
  EXPECT_FALSE(takes([](auto& request, auto&) { request.set_batch(kPieceRows); }));
  EXPECT_FALSE(takes([](auto& request, auto&) { request.mutable_snapshots(); }));
  EXPECT_FALSE(takes([](auto& r, auto&) { r.mutable_holds(0)->set_names(PieceNames(1)); }));
}

TEST(StoreDecoding, TakesOnlySourcesAndCachedPiecesThatCanExist) {  // R210, R211
  const auto takes_source = [](size_t name, uint64_t have, uint64_t pieces, int state = 0) {
    return TakesStoreRequest([&](v1::StoreRequest& request) {
      v1::SourceRequest& source = *request.mutable_source();
      source.mutable_name()->assign(name, 'n');
      source.set_have(have);
      source.set_pieces(pieces);
      source.set_state(static_cast<v1::SourceRequest::State>(state));
    });
  };
  constexpr uint64_t kPiecesMax = kFileBytesMax / kPieceBytesMax;
  EXPECT_TRUE(takes_source(0, 0, 0));
  EXPECT_TRUE(takes_source(32, kPiecesMax, kPiecesMax, 3));
  EXPECT_FALSE(takes_source(31, 0, 1));
  EXPECT_FALSE(takes_source(32, 2, 1));
  EXPECT_FALSE(takes_source(32, 0, kPiecesMax + 1));
  EXPECT_FALSE(takes_source(32, 0, 1, 4));
  const auto takes_piece = [](uint64_t size, uint64_t piece) {
    return TakesStoreRequest([&](v1::StoreRequest& request) {
      request.mutable_from_cache()->mutable_file()->set_size(size);
      request.mutable_from_cache()->set_piece(piece);
    });
  };
  EXPECT_TRUE(takes_piece(kPieceBytesMax + 1, 1));
  EXPECT_FALSE(takes_piece(kPieceBytesMax, 1));
  EXPECT_FALSE(takes_piece(0, 1));
  EXPECT_FALSE(takes_piece(kFileBytesMax + 1, 0));
  EXPECT_FALSE(Takes(v1::Envelope::kStoreReply, [](auto& e) {
    e.mutable_store_reply()->mutable_source()->mutable_endpoint()->assign(kNameBytesMax + 1, 'e');
  }));
  EXPECT_FALSE(Takes(v1::Envelope::kStoreReply,
                     [](auto& e) { e.mutable_store_reply()->set_waited_us(kDurationMax + 1); }));
  EXPECT_FALSE(Takes(v1::Envelope::kHeartbeatReply, [](auto& e) {
    for (int i = 0; i <= kTriedPeersMax; ++i) e.mutable_heartbeat_reply()->add_peers("p");
  }));
}

TEST(StoreDecoding, NeedsABatchAKnownKindAndATaskInRange) {
  EXPECT_FALSE(TakesStoreRequest([](auto& r) { r.set_batch(0); }));
  EXPECT_FALSE(
      TakesStoreRequest([](auto& r) { r.add_holds()->set_kind(static_cast<v1::Hold::Kind>(3)); }));
  EXPECT_FALSE(TakesStoreRequest([](auto& r) { r.add_holds()->set_task(kTasksPerBatchMax); }));
}

TEST(StoreDecoding, TakesDroppedInputsUpToTheLimit) {  // R205
  const auto takes = [](size_t count, const std::function<void(v1::Hold&)>& change) {
    return TakesStoreRequest([&](v1::StoreRequest& request) {
      request.clear_holds();
      for (size_t i = 0; i < count; ++i) change(*request.add_dropped());
    });
  };
  EXPECT_TRUE(takes(kPiecesPerRequestMax, [](auto& hold) { hold.set_task(7); }));
  EXPECT_FALSE(takes(kPiecesPerRequestMax + 1, [](auto& hold) { hold.set_task(7); }));
  EXPECT_TRUE(takes(1, [](auto& hold) { hold.set_kind(v1::Hold::OF_TASK); }));
  EXPECT_FALSE(takes(1, [](auto& hold) { hold.set_kind(v1::Hold::RETURNED); }));
  EXPECT_FALSE(takes(1, [](auto& hold) { hold.set_task(kTasksPerBatchMax); }));
  EXPECT_FALSE(takes(1, [](auto& hold) { hold.set_names(PieceNames(1)); }));
  EXPECT_FALSE(TakesStoreRequest([](auto& r) { r.add_dropped(); }));  // The sample has a hold.
}

TEST(StoreDecoding, TakesNamedPiecesUpToTheLimit) {
  const auto takes = [](size_t name, size_t bytes) {
    return TakesStoreRequest([&](v1::StoreRequest& request) {
      v1::Piece& piece = *request.add_put();
      piece.set_name(std::string(name, 'n'));
      piece.set_bytes(std::string(bytes, 'b'));
    });
  };
  EXPECT_TRUE(takes(kPieceNameBytes, kPieceBytesMax));
  EXPECT_FALSE(takes(kPieceNameBytes, kPieceBytesMax + 1));
  EXPECT_FALSE(takes(kPieceNameBytes, 0));
  EXPECT_FALSE(takes(kPieceNameBytes - 1, 1));
}

TEST(AttachmentDecoding, NeedsOneOfLimitedSizeForEachTask) {  // R177
  const auto takes = [](int more, size_t bytes) {
    const auto fill = [&](uint64_t count, auto& columns) {
      for (uint64_t i = 0; i < count + more; ++i) columns.add_attachment(std::string(bytes, 'a'));
    };
    return Takes(v1::Envelope::kTasks,
                 [&](auto& e) { fill(e.tasks().tasks().count(), *e.mutable_tasks()); }) +
           Takes(v1::Envelope::kResults,
                 [&](auto& e) { fill(e.results().tasks().count(), *e.mutable_results()); }) +
           Takes(v1::Envelope::kAppend,
                 [&](auto& e) { fill(e.append().count(), *e.mutable_append()); });
  };
  EXPECT_EQ(takes(0, kAttachmentBytesMax), 3);
  EXPECT_EQ(takes(0, kAttachmentBytesMax + 1), 0);
  EXPECT_EQ(takes(1, 1), 0);
}

TEST(StoreDecoding, TakesStallsUpToTheLimits) {  // R224
  const auto takes = [](int count, size_t bytes) {
    return Takes(v1::Envelope::kHeartbeat, [=](v1::Envelope& e) {
      for (int i = 0; i < count; ++i)
        e.mutable_heartbeat()->add_stalls()->set_why(std::string(bytes, 'x'));
    });
  };
  EXPECT_TRUE(takes(kStallsMax, kStallBytesMax));
  EXPECT_FALSE(takes(kStallsMax + 1, 1));
  EXPECT_FALSE(takes(1, kStallBytesMax + 1));
}

}  // namespace
}  // namespace fanmill
