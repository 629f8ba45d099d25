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

}  // namespace
}  // namespace fanmill
