// Which requests a StoreLink and an upload send before the sink replies, and in which order.
#include "lib/transfer/store_link.h"

#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <future>
#include <map>
#include <set>
#include <zmq.hpp>

#include "lib/transfer/upload.h"

namespace fanmill {
namespace {

// The test plays the sink. It sees each request once, even if a slow machine causes repetitions.
class StoreLinkTest : public testing::Test {
 protected:
  StoreLinkTest() {
    sink_.set(zmq::sockopt::linger, 0);
    sink_.set(zmq::sockopt::rcvtimeo, 10);
    sink_.bind("tcp://127.0.0.1:*");
  }
  ~StoreLinkTest() override { is_over_ = true; }

  void Connect() { link_.LeadTo({pb::WORKER, 1, 1}, sink_.get(zmq::sockopt::last_endpoint), 1); }

  void Listen() {
    zmq::message_t sender;
    zmq::message_t frame;
    pb::Envelope envelope;
    if (!sink_.recv(sender) || !sink_.recv(frame) || !envelope.ParseFromString(frame.to_string()))
      return;
    if (!envelope.has_store_request()) return;
    sender_ = sender.to_string();
    const auto [known, is_new] = replies_.try_emplace(envelope.store_request().request());
    if (is_new) requests_.push_back(envelope.store_request());
    if (!known->second.empty()) Send(known->second);
  }

  pb::StoreRequest Next() {
    for (int i = 0; i < 6000 && requests_.empty(); ++i) Listen();
    pb::StoreRequest request = requests_.at(0);
    requests_.pop_front();
    return request;
  }

  // Replies as a store does.
  void Answer(const pb::StoreRequest& request) {
    pb::Envelope envelope = NewEnvelope({pb::SINK, 1, 1});
    pb::StoreReply& reply = *envelope.mutable_store_reply();
    reply.set_request(request.request());
    for (const pb::Piece& piece : request.put()) ++pieces_[piece.name()];
    for (const pb::Hold& hold : request.holds()) {
      for (size_t i = 0; i < hold.names().size() / kPieceNameBytes; ++i) {
        const std::string name(PieceName(hold.names(), i));
        if (!pieces_.contains(name)) reply.mutable_missing()->append(name);
      }
    }
    Send(replies_[request.request()] = envelope.SerializeAsString());
  }

  void Send(const std::string& frame) {
    sink_.send(zmq::buffer(sender_), zmq::send_flags::sndmore);
    sink_.send(zmq::buffer(frame), zmq::send_flags::none);
  }

  // Each letter is a task whose file repeats that letter.
  void StartUpload(std::string_view letters, size_t bytes) {
    for (const char letter : letters) {
      parcels_.emplace_back().AddBytes(std::string(bytes, letter));
      shipments_.push_back({pb::Hold::OF_TASK, shipments_.size(), &parcels_.back()});
    }
    StartUpload();
  }

  void StartUpload() {
    Connect();
    upload_ = std::async(std::launch::async, [this] {
      return Upload(link_, 1, shipments_, watch_, [this](size_t stored) {
        stored_.push_back(stored);
        return absl::OkStatus();
      });
    });
  }

  // Returns how many further requests the upload has needed.
  int FinishUpload() {
    int count = 0;
    for (; upload_.wait_for(Duration{0}) != std::future_status::ready; Listen()) {
      for (; !requests_.empty(); ++count) Answer(Next());
    }
    EXPECT_TRUE(upload_.get().ok());
    return count;
  }

  zmq::context_t context_;
  zmq::socket_t sink_{context_, zmq::socket_type::router};
  std::string sender_;
  std::deque<pb::StoreRequest> requests_;
  std::map<uint64_t, std::string> replies_;
  std::map<std::string, int> pieces_;  // how often each has arrived
  StoreLink link_{std::nullopt, false};
  std::atomic<bool> is_over_ = false;
  const TransferWatch watch_ = [this](const TransferNews&) {
    return is_over_ ? absl::CancelledError("") : absl::OkStatus();
  };
  std::deque<Parcel> parcels_;
  std::vector<Shipment> shipments_;
  std::vector<size_t> stored_;
  std::future<absl::StatusOr<uint64_t>> upload_;
};

TEST_F(StoreLinkTest, SendsThePiecesOfBatchesInTurns) {
  std::deque<StoreLink::Exchange> uploads;
  for (const uint32_t batch : {1u, 1u, 1u, 2u})
    uploads.emplace_back(link_, batch, watch_).Send({}, kPieceBytesMax);
  Connect();
  for (const uint32_t batch : {1u, 2u}) EXPECT_EQ(Next().batch(), batch);
}

// The first request may leave in the very microsecond in which its socket opens.
TEST_F(StoreLinkTest, KnowsNoRoundTripBeforeAnyReply) {
  for (uint32_t batch = 1; batch <= 300; ++batch) {
    StoreLink link(std::nullopt, false);
    StoreLink::Exchange exchange(link, batch, watch_);
    exchange.Send({}, kPieceBytesMax);
    exchange.Send({});
    link.LeadTo({pb::WORKER, 1, 1}, sink_.get(zmq::sockopt::last_endpoint), 1);
    for (pb::StoreRequest last; last.batch() != batch || last.request() != 2; last = Next())
      replies_.clear();
    ASSERT_EQ(link.RoundTrip().count(), 0) << batch;
  }
}

TEST_F(StoreLinkTest, LearnsNoShorterRoundTripFromARepeatedRequest) {
  StoreLink::Exchange exchange(link_, 1, watch_);
  exchange.Send({});
  exchange.Send({});
  Connect();
  Next();
  const pb::StoreRequest second = Next();
  Listen();  // Its timeout makes the link far.
  Answer(second);
  replies_.erase(1);
  const pb::StoreRequest repeated = Next();
  const Duration known = link_.RoundTrip();
  Answer(repeated);
  while (!exchange.HasReply()) Listen();
  EXPECT_GE(link_.RoundTrip(), known);
}

TEST_F(StoreLinkTest, HasManySmallRequestsInFlight) {  // R179
  StoreLink::Exchange exchange(link_, 1, watch_);
  while (exchange.WantsMore()) exchange.Send({}, 1000);
  EXPECT_EQ(exchange.open(), 2 * kStoreRequestsMax);
  Connect();
  for (uint64_t number = 1; number <= kStoreRequestsMax; ++number)
    EXPECT_EQ(Next().request(), number);
}

TEST_F(StoreLinkTest, KeepsASmallRequestBehindTheLargeOnesOfItsExchange) {  // R178
  StoreLink::Exchange exchange(link_, 1, watch_);
  for (int i = 0; i < 5; ++i) exchange.Send({}, kPieceBytesMax);
  exchange.Send({});
  Connect();
  for (uint64_t number = 1; number <= 6; ++number) {
    const pb::StoreRequest request = Next();
    EXPECT_EQ(request.request(), number);
    Answer(request);
  }
}

TEST_F(StoreLinkTest, UploadsASmallFileInOneRoundTrip) {  // R178
  StartUpload("a", 20'000);
  for (const pb::StoreRequest& request : {Next(), Next(), Next()}) Answer(request);
  EXPECT_EQ(FinishUpload(), 0);
  EXPECT_EQ(pieces_.size(), 1u);
}

TEST_F(StoreLinkTest, UploadsUsualBytesOnlyIfTheSinkLacksThem) {  // R178
  Parcel& parcel = parcels_.emplace_back();
  parcel.AddUsualBytes(std::string(20'000, 'a'));
  parcel.AddBytes(std::string(1000, 'b'));
  shipments_.push_back({pb::Hold::COMMON, 0, &parcel});
  StartUpload();
  FinishUpload();
  EXPECT_EQ(pieces_.size(), 2u);
  StartUpload();
  FinishUpload();
  std::multiset<int> arrivals;
  for (const auto& [name, count] : pieces_) arrivals.insert(count);
  EXPECT_EQ(arrivals, (std::multiset{1, 2}));
}

TEST_F(StoreLinkTest, UploadsALargerFileInTwoRoundTrips) {  // R178
  StartUpload("a", 200'000);
  Answer(Next());
  for (const pb::StoreRequest& request : {Next(), Next()}) Answer(request);
  EXPECT_EQ(FinishUpload(), 0);
}

TEST_F(StoreLinkTest, UploadsAPieceAgainThatTheSinkHasLost) {  // R178
  StartUpload("a", 20'000);
  Answer(Next());
  Answer(Next());
  pieces_.clear();
  FinishUpload();
  EXPECT_EQ(pieces_.size(), 1u);
}

TEST_F(StoreLinkTest, ReportsStoredTasksInStepsAndSendsSharedPiecesOnce) {
  StartUpload("aab", 1 << 20);
  FinishUpload();
  ASSERT_FALSE(stored_.empty());
  EXPECT_TRUE(std::ranges::is_sorted(stored_));
  EXPECT_LT(stored_.front(), 3u);
  EXPECT_EQ(stored_.back(), 3u);
  for (const auto& [name, count] : pieces_) EXPECT_EQ(count, 1);
}

}  // namespace
}  // namespace fanmill
