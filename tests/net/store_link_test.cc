// The order in which a StoreLink sends the requests of its threads.
#include "lib/transfer/store_link.h"

#include <gtest/gtest.h>

#include <deque>
#include <zmq.hpp>

namespace fanmill {
namespace {

TEST(StoreLink, SendsThePiecesOfBatchesInTurns) {
  zmq::context_t context;
  zmq::socket_t sink(context, zmq::socket_type::router);
  sink.set(zmq::sockopt::linger, 0);
  sink.bind("tcp://127.0.0.1:*");
  StoreLink link(std::nullopt, false);
  const TransferWatch watch = [](const TransferNews&) { return absl::OkStatus(); };
  std::deque<StoreLink::Exchange> uploads;
  for (const uint32_t batch : {1u, 1u, 1u, 2u})
    uploads.emplace_back(link, batch, watch).Send({}, 1 << 20);
  link.LeadTo({pb::WORKER, 1, 1}, sink.get(zmq::sockopt::last_endpoint), 1, false);

  for (const uint32_t batch : {1u, 2u}) {
    zmq::message_t sender;
    zmq::message_t frame;
    ASSERT_TRUE(sink.recv(sender) && sink.recv(frame));
    pb::Envelope envelope;
    ASSERT_TRUE(envelope.ParseFromString(frame.to_string()));
    EXPECT_EQ(envelope.store_request().batch(), batch);
  }
}

}  // namespace
}  // namespace fanmill
