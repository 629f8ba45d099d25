// Both ends of a flow, with the test as the connection between them.
#include <gtest/gtest.h>

#include <deque>
#include <string>
#include <vector>

#include "lib/core/flow/conversations.h"
#include "lib/core/limits.h"

namespace fanmill {
namespace {

constexpr Identity kFlowWorker{pb::WORKER, 5, 9};
constexpr Identity kFlowSink{pb::SINK, 1, 9};
constexpr Identity kFlowClient{pb::CLIENT, 2, 9};
constexpr PeerId kToSink{Channel::kResults};

Wire AsWire(pb::Envelope envelope) {
  return {std::make_shared<const pb::Envelope>(std::move(envelope)), {}};
}

Wire PartOfTask(uint64_t task, size_t bytes) {
  pb::Envelope envelope = NewEnvelope(kFlowWorker);
  pb::OutputPart& part = *envelope.mutable_output();
  part.set_chunk(1);
  part.set_batch(1);
  part.set_attempt(1);
  part.set_stream(1);
  part.set_task(task);
  part.mutable_bytes()->resize(bytes);
  for (size_t i = 0; i < bytes; i += 251) (*part.mutable_bytes())[i] = static_cast<char>(task + i);
  return AsWire(std::move(envelope));
}

struct FlowPair {
  explicit FlowPair(uint64_t id = 100, PeerId to = kToSink) : out(to, id) {}

  void Add(uint64_t task, size_t bytes, uint64_t track = 0, bool is_sliced = false) {
    out.Add(now, PartOfTask(task, bytes), {task, track, is_sliced});
    Send();
  }
  void Send() {
    Outbox outbox;
    out.Send(now, kFlowWorker, outbox);
    for (const Outgoing& each : outbox.sent()) {
      const Wire& wire = link.emplace_back(std::get<Wire>(each.message));
      sent += wire.envelope->slice().bytes().size() + wire.envelope->output().bytes().size();
    }
  }
  // Delivers one frame, or waits for the next mark if the link is empty.
  void Step(bool loses_credit = false) {
    if (link.empty()) {
      now = std::max(now, std::min(now + Seconds(5), out.NextDeadline()));
      return Send();
    }
    const Wire wire = link.front();
    link.pop_front();
    now += Micros(static_cast<int64_t>(EncodedBytes(wire) * 1'000'000 / bytes_per_s));
    if (!wire.envelope->has_slice()) return Arrive(wire);
    const Inflows::Arrival arrival = in->OnSlice(now, kToSink, wire);
    if (arrival.joined.has_value())
      Arrive(std::get<Wire>(DecodeJoined(Channel::kResults, wire, *arrival.joined)));
    for (const Inflows::Answer& answer : arrival.answers) {
      if (!loses_credit && !out.OnCredit(now, answer.credit)) for_others.push_back(answer.credit);
    }
    Send();
  }
  void Arrive(const Wire& wire) {
    const pb::OutputPart& part = wire.envelope->output();
    EXPECT_TRUE(part.bytes() ==
                PartOfTask(part.task(), part.bytes().size()).envelope->output().bytes());
    arrived.push_back(part.task());
  }
  void Steps(int count) {
    for (; count > 0; --count) Step();
  }
  void Finish() {
    for (int i = 0; i < 100'000 && (out.open() > 0 || !link.empty()); ++i) Step();
    EXPECT_EQ(out.open(), 0u);
  }

  Instant now{Seconds(1)};
  uint64_t bytes_per_s = 12'500;
  Outflow out;
  std::shared_ptr<Inflows> in = std::make_shared<Inflows>();
  std::deque<Wire> link;
  uint64_t sent = 0;
  std::vector<uint64_t> arrived;
  std::vector<pb::Credit> for_others;
};

using ArrivedTasks = std::vector<uint64_t>;

TEST(Flow, SendsASmallMessageWholeAndAlone) {  // R246
  FlowPair flow;
  flow.Add(1, 100);
  ASSERT_EQ(flow.link.size(), 1u);
  EXPECT_TRUE(flow.link[0].envelope->has_output());
  flow.out.Withdraw(1);
  EXPECT_EQ(flow.out.NextDeadline(), kNever);
}

TEST(Flow, SendsOnlyMarksWhileNoCreditComes) {  // R247
  FlowPair flow;
  flow.Add(1, 500'000);
  const Instant began = flow.now;
  for (int i = 0; i < 2000; ++i) flow.Step(true);
  EXPECT_EQ(flow.sent, kWindowBytesFirst);
  EXPECT_EQ(flow.out.stalled_since(), began);
  flow.Finish();
  EXPECT_EQ(flow.arrived, ArrivedTasks{1});
  EXPECT_EQ(flow.sent, EncodedBytes(PartOfTask(1, 500'000)));
}

TEST(Flow, FitsItsWindowToTheLink) {  // R247
  FlowPair flow;
  flow.bytes_per_s = 100'000'000;
  for (uint64_t task = 1; task <= 40; ++task) flow.Add(task, 1'000'000);
  flow.Finish();
  EXPECT_EQ(flow.out.window().bytes(), kWindowBytesMax);
  flow.now += Seconds(3);
  flow.bytes_per_s = 12'500;
  flow.Add(41, 200'000);
  flow.Steps(10);
  EXPECT_EQ(flow.out.window().bytes(), 2 * kSliceBytesMin);
}

TEST(Flow, HasFewFramesOnTheirWay) {  // R247
  FlowPair flow;
  for (uint64_t task = 1; task <= 1000; ++task) flow.Add(task, 1);
  EXPECT_LE(flow.link.size(), kFlowFramesMax + 1);
  flow.Finish();
  EXPECT_EQ(flow.arrived.size(), 1000u);
}

TEST(Flow, LetsTracksTakeTurns) {  // R246
  FlowPair flow;
  flow.Add(1, 500'000);
  flow.Add(2, 10);
  flow.Add(3, 50'000, 7);
  flow.Finish();
  EXPECT_EQ(flow.arrived, (ArrivedTasks{3, 1, 2}));
}

TEST(Flow, RepeatsOnlyTheSlicesThatAConnectionHasLost) {  // R247
  FlowPair flow;
  flow.Add(1, 500'000);
  flow.Steps(50);
  flow.link.clear();
  flow.Finish();
  EXPECT_EQ(flow.arrived, ArrivedTasks{1});
  EXPECT_LT(flow.sent, 500'000 + kWindowBytesFirst);
}

TEST(Flow, StallsOnAPathThatPassesOnlyMarks) {  // R247
  FlowPair flow;
  flow.Add(1, 2000, 0, true);
  const Instant began = flow.now;
  for (int i = 0; i < 40; ++i) {
    std::erase_if(flow.link, [](const Wire& wire) { return EncodedBytes(wire) > 1500; });
    flow.Step();
  }
  EXPECT_EQ(flow.out.stalled_since(), began);
}

TEST(Flow, BeginsAgainForAReceiverThatHasForgottenIt) {  // R247
  FlowPair flow;
  flow.Add(1, 100'000);
  flow.Steps(8);
  flow.in = std::make_shared<Inflows>();
  flow.Finish();
  EXPECT_EQ(flow.arrived, ArrivedTasks{1});
}

TEST(Flow, WithdrawsAMessageAtBothEnds) {  // R246
  FlowPair flow;
  flow.Add(1, 500'000);
  flow.Add(2, 500'000);
  flow.out.Withdraw(1);
  flow.out.Withdraw(2);
  flow.Finish();
  EXPECT_EQ(flow.sent, kWindowBytesFirst);
  EXPECT_EQ(flow.in->bytes(), 0u);
  EXPECT_FALSE(flow.out.HasUnsent());
}

TEST(Flow, DeliversEachSlicedMessageOnceAndInOrderThroughLosses) {  // R246 R247
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Random random(seed);
    FlowPair flow;
    std::vector<ArrivedTasks> wanted(3);
    for (uint64_t task = 1; task <= 30; ++task) {
      flow.Add(task, 1 + random.Uniform(uint64_t{1} << random.Uniform(17)), task % 3, true);
      for (uint64_t steps = random.Uniform(8); steps > 0; --steps) {
        if (random.Uniform(6) == 0 && !flow.link.empty()) flow.link.pop_front();
        flow.Step(random.Uniform(4) == 0);
      }
      task % 5 == 0 ? flow.out.Withdraw(task) : wanted[task % 3].push_back(task);
    }
    flow.Finish();
    std::vector<ArrivedTasks> got(3);
    for (const uint64_t task : flow.arrived) {
      if (task % 5 != 0) got[task % 3].push_back(task);
    }
    EXPECT_EQ(got, wanted) << "seed " << seed;
  }
}

TEST(Inflows, GiveTurnsWhileTheyLackMemory) {  // R248
  FlowPair first;
  FlowPair second(200);
  first.bytes_per_s = second.bytes_per_s = 1'000'000;
  first.in = second.in = std::make_shared<Inflows>(InflowLimits{.bytes = 30'000, .turns = 1});
  first.Add(1, 200'000);
  first.Steps(5);
  second.Add(2, 200'000);
  second.Add(3, 100, 7);
  second.Steps(14);
  EXPECT_TRUE(second.out.is_told_to_wait());
  EXPECT_EQ(second.sent, kWindowBytesFirst + 100);
  first.Finish();
  ASSERT_EQ(first.for_others.size(), 1u);
  second.out.OnCredit(second.now, first.for_others[0]);
  EXPECT_FALSE(second.out.is_told_to_wait());
}

TEST(Flow, SpendsATurnOnOneMessageUnlessThatIsWithdrawn) {  // R248
  FlowPair first;
  FlowPair second(200);
  first.bytes_per_s = second.bytes_per_s = 100'000;
  first.in = second.in = std::make_shared<Inflows>(InflowLimits{.bytes = 30'000, .turns = 1});
  first.Add(1, 200'000);
  first.Steps(5);
  second.Add(2, 400'000, 2);
  second.Add(3, 400'000, 3);
  second.Steps(10);
  first.Finish();
  second.out.OnCredit(second.now, first.for_others.at(0));
  const uint64_t waiting = second.out.UnsentBytes(2);
  second.Steps(15);
  EXPECT_LT(second.out.UnsentBytes(3), 300'000u);
  EXPECT_EQ(second.out.UnsentBytes(2), waiting);
  second.out.Withdraw(3);
  second.Finish();
  EXPECT_EQ(second.arrived, ArrivedTasks{2});
}

TEST(Inflows, PassTheTurnOfASilentFlowOnAndForgetItLater) {  // R248
  FlowPair dead;
  FlowPair alive(200);
  dead.in = alive.in = std::make_shared<Inflows>(InflowLimits{.bytes = 1000, .turns = 1});
  dead.Add(1, 200'000);
  dead.Steps(3);
  alive.Add(2, 200'000);
  alive.Finish();
  EXPECT_GT(alive.in->bytes(), 0u);
  alive.in->Tick(alive.now + Seconds(121));
  EXPECT_EQ(alive.in->bytes(), 0u);
}

TEST(Inflows, ForgetTheOldestFlowAtTheirLimit) {
  FlowPair first;
  FlowPair second(200);
  first.in = second.in = std::make_shared<Inflows>(InflowLimits{.flows = 1});
  first.Add(1, 200'000);
  first.Steps(3);
  second.Add(2, 50'000);
  second.Finish();
  EXPECT_EQ(first.in->bytes(), 0u);
  first.Finish();
  EXPECT_EQ(first.arrived, ArrivedTasks{1});
}

TEST(Inflows, CheckAJoinedMessageLikeAWholeOne) {  // R246 R226
  pb::Envelope mark = NewEnvelope(kFlowClient);
  mark.mutable_slice()->set_sequence(1);
  Wire slice = AsWire(mark);
  const auto takes = [&slice](const pb::Envelope& inner) {
    return std::holds_alternative<Wire>(
        DecodeJoined(Channel::kFacts, slice, Encode(AsWire(inner))));
  };
  pb::Envelope facts = NewEnvelope({pb::VENTILATOR, 1, 9});
  facts.mutable_facts_request();
  EXPECT_TRUE(takes(facts));
  EXPECT_FALSE(takes(mark));
  facts.set_cluster(8);
  EXPECT_FALSE(takes(facts));
  facts.set_cluster(9);
  slice.bearer = std::make_shared<Bearer>(Bearer{"guest", KeyRole::kPerson});
  EXPECT_FALSE(takes(facts));
}

TEST(Flow, RefusesASliceOutsideItsLimits) {  // R1
  const auto takes = [](uint64_t sequence, uint32_t size, uint32_t offset) {
    pb::Envelope envelope = NewEnvelope(kFlowWorker);
    envelope.mutable_slice()->set_sequence(sequence);
    envelope.mutable_slice()->set_size(size);
    envelope.mutable_slice()->set_offset(offset);
    envelope.mutable_slice()->set_bytes("ab");
    return std::holds_alternative<Wire>(Decode(Channel::kResults, Encode(AsWire(envelope))));
  };
  EXPECT_TRUE(takes(1, kResultsFrameBytesMax, kResultsFrameBytesMax - 2));
  EXPECT_FALSE(takes(0, 2, 0));
  EXPECT_FALSE(takes(1, kResultsFrameBytesMax + 1, 0));
  EXPECT_FALSE(takes(1, 2, 1));
  EXPECT_FALSE(takes(1, 2, UINT32_MAX));
}

struct ServedReads {
  // Returns the frames of the reply.
  std::vector<Outgoing> Ask(uint64_t request, bool takes_slices, uint64_t connection = 1) {
    pb::Envelope read = NewEnvelope(kFlowClient);
    read.mutable_read_request()->set_request(request);
    read.set_takes_slices(takes_slices);
    const PeerId reader{Channel::kFacts, connection};
    Outbox outbox;
    if (!server.Receive({}, reader, AsWire(read), outbox).has_value()) return {};
    ++handled;
    pb::Envelope reply = NewEnvelope(kFlowSink);
    reply.mutable_read_reply()->set_request(request);
    reply.mutable_read_reply()->add_rows()->set_stdout_bytes(std::string(60'000, 'x'));
    outbox.Send(reader, std::move(reply));
    server.Divert({}, 0, outbox);
    return outbox.Take();
  }

  Conversations server{kFlowSink, 1};
  int handled = 0;
};

TEST(Conversations, AnswerAnOlderClientWithWholeMessages) {  // R249
  ServedReads reads;
  EXPECT_GT(reads.Ask(1, true, 2).size(), 1u);
  EXPECT_EQ(reads.Ask(1, false).size(), 1u);
}

TEST(Conversations, IgnoreARepeatedRequestWhileItsReplyIsOnItsWay) {  // R249
  ServedReads reads;
  for (const uint64_t request : {1, 1, 2, 1, 2}) reads.Ask(request, true);
  EXPECT_EQ(reads.handled, 2);
}

TEST(Conversations, LimitTheirPeersAndTheRepliesForEach) {
  ServedReads reads;
  for (uint64_t request = 1; request <= kUnsentMessagesMax + 5; ++request) reads.Ask(request, true);
  EXPECT_EQ(reads.server.FlowTo({Channel::kFacts, 1})->open(), kUnsentMessagesMax);
  for (uint64_t id = 2; id <= kConversationsMax; ++id)
    reads.server.AddPeer({}, {Channel::kFacts, id});
  EXPECT_EQ(reads.Ask(1, true, kConversationsMax + 1).size(), 1u);
}

}  // namespace
}  // namespace fanmill
