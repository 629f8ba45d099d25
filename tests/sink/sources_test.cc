// The rule that chooses sources, request by request. tests/sim/spread_test.cc has whole transfers.
// R210
#include "sink/sources.h"

#include <gtest/gtest.h>

#include <string>

namespace fanmill {
namespace {

class SourcesTest : public testing::Test {
 protected:
  static constexpr uint64_t kPieces = 100;

  static pb::SourceRequest Of(uint64_t worker, uint64_t have = 0, uint64_t source = 0) {
    pb::SourceRequest request;
    request.mutable_port()->set_endpoint("host" + std::to_string(worker) + ":1");
    request.set_name("file");
    request.set_pieces(kPieces);
    request.set_have(have);
    request.set_source(source);
    return request;
  }
  uint64_t Ask(uint64_t worker, const pb::SourceRequest& request) {
    const pb::SourceReply reply = sources_.Ask(now_, worker, request);
    if (checks_) sources_.CheckInvariants();
    return reply.source();
  }
  uint64_t Ask(uint64_t worker, uint64_t have = 0) { return Ask(worker, Of(worker, have)); }
  uint64_t Fail(uint64_t worker, uint64_t source,
                pb::SourceRequest::State state = pb::SourceRequest::SOURCE_FAILED) {
    pb::SourceRequest request = Of(worker, 0, source);
    request.set_state(state);
    return Ask(worker, request);
  }

  Sources sources_{"sink:1"};
  Instant now_ = Instant{} + Seconds(1);
  bool checks_ = true;
};

TEST_F(SourcesTest, FormsALineAndClosesItsGaps) {
  EXPECT_EQ(Ask(1), 0u);
  EXPECT_EQ(Ask(2), 1u);
  EXPECT_EQ(Ask(3), 2u);
  EXPECT_EQ(Ask(4), 3u);
  EXPECT_EQ(Ask(3), 2u) << "a repeated request changes nothing";
  EXPECT_EQ(Fail(3, 2), 1u);
  EXPECT_EQ(Ask(2), 4u) << "it lives after all";
  EXPECT_EQ(Fail(1, 0, pb::SourceRequest::STOPPED), 0u);
  EXPECT_EQ(Ask(3), 0u);
}

TEST_F(SourcesTest, NamesAHolderUntilItIsSilentOrLacksTheFile) {
  Ask(1, kPieces);
  Ask(2, kPieces);
  EXPECT_EQ(Ask(3), 1u);
  EXPECT_EQ(Fail(3, 1, pb::SourceRequest::SOURCE_LACKS), 2u);
  now_ += Seconds(15);
  EXPECT_EQ(Ask(4), 0u);
  pb::SourceRequest lives = Of(2);
  lives.clear_name();
  Ask(2, lives);
  EXPECT_EQ(Ask(4), 2u);
}

TEST_F(SourcesTest, PassesALateWorkerButPrefersItToASecondReaderOfTheSink) {
  for (const uint64_t worker : {1, 2, 3}) Ask(worker);
  now_ += Seconds(1);
  Ask(1);
  EXPECT_EQ(Ask(3), 1u);
  now_ += Seconds(20);
  EXPECT_EQ(Ask(4), 0u);
  now_ += Seconds(14);
  EXPECT_EQ(Ask(5), 4u);
}

TEST_F(SourcesTest, TriesTheSinkOnlyIfThePresentSourceSendsSlowly) {
  for (const uint64_t holder : {1, 2}) Ask(holder, kPieces);
  EXPECT_EQ(Ask(3), 1u);
  now_ += Seconds(3);
  EXPECT_EQ(Ask(3, Of(3, 0, 1)), 1u);
  EXPECT_EQ(Fail(3, 1), 2u);
  now_ += Millis(250);
  EXPECT_EQ(Ask(3, Of(3, 1, 2)), 2u);
  now_ += Millis(750);
  EXPECT_EQ(Ask(3, Of(3, 2, 2)), 0u);
  now_ += Seconds(2);
  EXPECT_EQ(Ask(3, Of(3, 3, 0)), 2u);
}

TEST_F(SourcesTest, KeepsNetworksAndFilesApartAndSkipsAWorkerThatServesNothing) {
  pb::SourceRequest request = Of(1);
  request.mutable_port()->clear_endpoint();
  Ask(1, request);
  EXPECT_EQ(Ask(2), 0u);
  EXPECT_EQ(Ask(1, request), 2u);
  request = Of(3);
  request.mutable_port()->set_network(9);
  EXPECT_EQ(Ask(3, request), 0u);
  request = Of(4);
  request.set_name("other");
  EXPECT_EQ(Ask(4, request), 0u);
}

TEST_F(SourcesTest, LeavesAWorkerAtTheSinkAfterTwoLivingPeersHaveFailedIt) {
  for (const uint64_t holder : {1, 2, 3}) Ask(holder, kPieces);
  EXPECT_EQ(Ask(9), 1u);
  EXPECT_EQ(Fail(9, 1), 2u);
  EXPECT_EQ(Fail(9, 2), 0u);
  now_ += Seconds(599);
  for (const uint64_t holder : {1, 2, 3}) Ask(holder, kPieces);
  EXPECT_EQ(Ask(9), 0u);
  now_ += Seconds(1);
  EXPECT_NE(Ask(9), 0u);
}

TEST_F(SourcesTest, GivesAWorkerFewReaders) {
  Ask(1, kPieces);
  uint32_t readers = 0;
  for (uint64_t worker = 2; worker < 50; ++worker) {
    pb::SourceRequest request = Of(worker);
    request.mutable_port()->clear_endpoint();
    readers += Ask(worker, request) == 1 ? 1 : 0;
  }
  EXPECT_EQ(readers, Sources::kReadersMax);
}

TEST_F(SourcesTest, UsesTheSinkAtItsLimits) {
  checks_ = false;
  const auto ask_for = [this](uint64_t worker, size_t file, uint64_t have) {
    pb::SourceRequest request = Of(worker, have);
    request.set_name(std::to_string(file));
    return Ask(worker, request);
  };
  for (size_t file = 0; file <= Sources::kCopiesMax; ++file) ask_for(1, file, kPieces);
  EXPECT_EQ(ask_for(2, 0, 0), 0u) << "the oldest copy is dropped";
  EXPECT_EQ(ask_for(2, 1, 0), 1u);
  for (uint64_t worker = 3; worker <= Sources::kWorkersMax; ++worker)
    Ask(worker, pb::SourceRequest());
  EXPECT_EQ(ask_for(Sources::kWorkersMax + 1, 2, 0), 0u);
  for (size_t file = 2; file < Sources::kDownloadsMax; ++file) ask_for(3, 100'000 + file, 0);
  EXPECT_EQ(ask_for(4, 2, 0), 0u);
  sources_.CheckInvariants();
}

}  // namespace
}  // namespace fanmill
