// R1: columns that contradict each other, and numbers beyond the limits, body by body. Each test
// starts from a valid message, changes one thing, and expects exactly that to be refused.
#include "lib/core/validate.h"

#include <google/protobuf/io/coded_stream.h>
#include <gtest/gtest.h>

#include <functional>

#include "lib/core/limits.h"
#include "tests/core/sample_messages.h"

namespace fanmill {
namespace {

// ---- Ack, lease --------------------------------------------------------------------------------

TEST(AckDecoding, NeedsWholeFailuresAndPartialAcks) {
  const auto with = [](const std::function<void(v1::Ack&)>& change) {
    return Takes(v1::Envelope::kAck, [&](v1::Envelope& e) { change(*e.mutable_ack()); });
  };
  EXPECT_FALSE(with([](auto& ack) { ack.mutable_failed(0)->set_status(v1::OK); }));
  EXPECT_FALSE(with([](auto& ack) { ack.mutable_failed(0)->set_batch(0); }));
  EXPECT_FALSE(with([](auto& ack) { ack.mutable_failed(0)->set_task(kTasksPerBatchMax); }));
  EXPECT_FALSE(with([](auto& ack) { ack.mutable_failed(0)->set_attempt(0); }));
  EXPECT_FALSE(with([](auto& ack) { ack.mutable_partial(0)->set_chunk(0); }));
  EXPECT_FALSE(with([](auto& ack) { ack.mutable_partial(0)->mutable_tasks()->set_count(5000); }));
  EXPECT_FALSE(with([](auto& ack) { ack.mutable_closed(0)->set_batch(0); }));
}

TEST(LeaseDecoding, NeedsHeldChunksWhoseIndexesExist) {
  const auto with = [](const std::function<void(v1::HeldChunk&)>& change) {
    return Takes(v1::Envelope::kLeaseHello,
                 [&](v1::Envelope& e) { change(*e.mutable_lease_hello()->mutable_held(0)); });
  };
  EXPECT_FALSE(with([](auto& held) { held.clear_tasks(); }));
  EXPECT_FALSE(with([](auto& held) { held.mutable_unfinished()->set_step(1, 9); }))
      << "[2, 11) of 10 tasks";
  EXPECT_FALSE(with([](auto& held) { held.mutable_returned()->add_step(0); }));
  EXPECT_FALSE(with([](auto& held) { held.add_attempt(1); }));
  EXPECT_FALSE(with([](auto& held) { held.set_chunk(0); }));
}

TEST(LeaseDecoding, TakesOnlyANumericAddress) {  // R283
  const auto with = [](const std::string& address) {
    return Takes(v1::Envelope::kLeaseHello,
                 [&](v1::Envelope& e) { e.mutable_lease_hello()->set_address(address); });
  };
  EXPECT_TRUE(with("") && with("10.0.0.7") && with("fd00::7"));
  EXPECT_FALSE(with("10.0.0.7; id") || with(std::string(46, '1')));
}

TEST(LeaseDecoding, BoundsAReportsIndexesByTheLargestChunk) {
  const auto with_step = [](uint64_t length) {
    return Takes(v1::Envelope::kLeaseReport, [length](v1::Envelope& e) {
      v1::Ranges& returned = *e.mutable_lease_report()->mutable_held(0)->mutable_returned();
      returned.add_step(0);
      returned.add_step(length);
    });
  };
  EXPECT_TRUE(with_step(kTasksPerChunkMax));
  EXPECT_FALSE(with_step(kTasksPerChunkMax + 1));
  const auto with_running = [](uint32_t index) {
    return Takes(v1::Envelope::kLeaseReport, [index](v1::Envelope& e) {
      e.mutable_lease_report()->mutable_running(0)->set_index(index);
    });
  };
  EXPECT_TRUE(with_running(kTasksPerChunkMax - 1));
  EXPECT_FALSE(with_running(kTasksPerChunkMax));
}

TEST(LeaseDecoding, BoundsSlotsAndHandlers) {
  const auto with_slots = [](uint32_t slots) {
    return Takes(v1::Envelope::kLeaseHello,
                 [slots](v1::Envelope& e) { e.mutable_lease_hello()->set_slots(slots); });
  };
  EXPECT_FALSE(with_slots(0));
  EXPECT_TRUE(with_slots(kSlotsPerWorkerMax));
  EXPECT_FALSE(with_slots(kSlotsPerWorkerMax + 1));
  const auto with_handlers = [](uint32_t count, size_t bytes) {
    return Takes(v1::Envelope::kLeaseHello, [=](v1::Envelope& e) {
      for (uint32_t i = 0; i < count; ++i) {
        e.mutable_lease_hello()->add_handlers(std::string(bytes, 'h'));
      }
    });
  };
  EXPECT_TRUE(with_handlers(kHandlersPerWorkerMax, kNameBytesMax));
  EXPECT_FALSE(with_handlers(kHandlersPerWorkerMax + 1, 1));
  EXPECT_FALSE(with_handlers(1, kNameBytesMax + 1));
}

TEST(LeaseDecoding, NeedsALaneAVerdictAndASpec) {
  EXPECT_FALSE(
      Takes(v1::Envelope::kLeaseGrant, [](auto& e) { e.mutable_lease_grant()->set_lane(0); }));
  EXPECT_FALSE(
      Takes(v1::Envelope::kLeaseGrant, [](auto& e) { e.mutable_lease_grant()->clear_endpoint(); }));
  EXPECT_FALSE(Takes(v1::Envelope::kLeaseGrant, [](auto& e) {
    e.mutable_lease_grant()->mutable_verdicts(0)->set_kind(static_cast<v1::VerdictKind>(4));
  }));
  EXPECT_FALSE(Takes(v1::Envelope::kLeaseReply,
                     [](auto& e) { e.mutable_lease_reply()->set_next_us(UINT64_MAX); }));
  EXPECT_FALSE(
      Takes(v1::Envelope::kSpecReply, [](auto& e) { e.mutable_spec_reply()->clear_spec(); }));
  EXPECT_TRUE(Takes(v1::Envelope::kSpecReply, [](auto& e) {
    e.mutable_spec_reply()->clear_spec();
    e.mutable_spec_reply()->set_unknown(true);
  }));
}

// ---- Control -----------------------------------------------------------------------------------

TEST(ControlDecoding, NeedsAWorkerToHaveSlots) {
  EXPECT_FALSE(Takes(v1::Envelope::kHello, [](auto& e) { e.mutable_hello()->set_slots(0); }));
  EXPECT_TRUE(Takes(v1::Envelope::kHello, [](auto& e) {
    e.set_role(v1::SINK);
    e.mutable_hello()->set_slots(0);
  }));
}

// R104
TEST(ControlDecoding, TakesOfAGuardianADeathAlone) {
  const auto of_guardian = [](bool leaving) {
    return Takes(v1::Envelope::kHeartbeat, [leaving](v1::Envelope& e) {
      e.set_role(v1::GUARDIAN);
      e.mutable_heartbeat()->set_leaving(leaving);
    });
  };
  EXPECT_TRUE(of_guardian(true));
  EXPECT_FALSE(of_guardian(false));
}

TEST(ControlDecoding, BoundsNames) {
  const auto with_name = [](size_t bytes) {
    return Takes(v1::Envelope::kHello, [bytes](v1::Envelope& e) {
      e.mutable_hello()->set_name(std::string(bytes, 'n'));
    });
  };
  EXPECT_TRUE(with_name(kNameBytesMax));
  EXPECT_FALSE(with_name(kNameBytesMax + 1));
}

// As a later version might, with a field that this one does not know.
void GrowTo(size_t bytes, google::protobuf::MessageLite& message) {
  using google::protobuf::io::CodedOutputStream;
  const std::string tag = "\xc2\xbb\x01";  // field 3000, of bytes
  const size_t rest = bytes - message.ByteSizeLong() - tag.size();
  size_t length_bytes = 1;
  while (CodedOutputStream::VarintSize64(rest - length_bytes) > length_bytes) ++length_bytes;
  uint8_t length[10];
  CodedOutputStream::WriteVarint64ToArray(rest - length_bytes, length);
  ASSERT_TRUE(message.MergeFromString(tag + std::string(length, length + length_bytes) +
                                      std::string(rest - length_bytes, 'x')));
  ASSERT_EQ(message.ByteSizeLong(), bytes);
}

TEST(ControlDecoding, BoundsWhatIsSaidOfOneBatch) {
  const auto with_progress = [](size_t bytes) {
    return Takes(v1::Envelope::kHeartbeat, [bytes](v1::Envelope& e) {
      GrowTo(bytes, *e.mutable_heartbeat()->mutable_batches(0));
    });
  };
  EXPECT_TRUE(with_progress(kProgressBytesMax));
  EXPECT_FALSE(with_progress(kProgressBytesMax + 1));
  const auto with_account = [](size_t bytes) {
    return Takes(v1::Envelope::kHeartbeat, [bytes](v1::Envelope& e) {
      GrowTo(bytes, *e.mutable_heartbeat()->mutable_accounts(0));
    });
  };
  EXPECT_FALSE(Takes(v1::Envelope::kHeartbeat, [](v1::Envelope& e) {  // R270
    GrowTo(kProgressBytesMax + 1, *e.mutable_heartbeat()->add_so_far() = e.heartbeat().accounts(0));
  }));
  EXPECT_TRUE(with_account(kProgressBytesMax));
  EXPECT_FALSE(with_account(kProgressBytesMax + 1));
}

TEST(FactsDecoding, TakeTheSummaryOfABatchThatVeryManyWorkersServed) {
  EXPECT_TRUE(Takes(v1::Envelope::kSummaryReply, [](v1::Envelope& e) {
    for (uint32_t number = 1; number <= 500'000; ++number) {
      v1::WorkerTasks& worker = *e.mutable_summary_reply()->mutable_summary()->add_workers();
      worker.set_number(number);
      worker.set_tasks(1000);
      worker.set_run_us(1'000'000'000);
    }
  }));
}

TEST(ControlDecoding, NeedsEnumsThatWeKnow) {
  const auto in_state = [](const std::function<void(v1::ClusterState&)>& change) {
    return Takes(v1::Envelope::kWelcome,
                 [&](v1::Envelope& e) { change(*e.mutable_welcome()->mutable_state()); });
  };
  EXPECT_FALSE(in_state([](auto& state) { state.set_wish(static_cast<v1::Wish>(3)); }));
  EXPECT_FALSE(in_state([](auto& state) { state.set_leave_stage(4); }));
  EXPECT_FALSE(in_state(
      [](auto& state) { state.mutable_batches(0)->set_phase(static_cast<v1::BatchPhase>(7)); }));
  EXPECT_FALSE(
      in_state([](auto& state) { state.mutable_workers(0)->set_wish(static_cast<v1::Wish>(-1)); }));
  EXPECT_FALSE(Takes(v1::Envelope::kCommand, [](auto& e) {
    e.mutable_command()->set_verb(static_cast<v1::Command::Verb>(8));
  }));
}

TEST(ControlDecoding, NeedsValidRangesOfBatchesThatMayRun) {  // R69
  const auto with_steps = [](const std::vector<uint64_t>& steps) {
    return Takes(v1::Envelope::kWelcome, [&](v1::Envelope& e) {
      v1::Ranges& batches = *e.mutable_welcome()->mutable_state()->mutable_may_run();
      batches.mutable_step()->Assign(steps.begin(), steps.end());
    });
  };
  EXPECT_TRUE(with_steps({1, UINT32_MAX}));
  EXPECT_FALSE(with_steps({2, UINT32_MAX}));
  EXPECT_FALSE(with_steps({1}));
}

TEST(ControlDecoding, NeedsCommandsForWorkersThatHaveANumber) {  // R131
  const auto with_workers = [](int count, uint32_t number, v1::Wish wish) {
    return Takes(v1::Envelope::kCommand, [=](auto& e) {
      for (int i = 0; i < count; ++i) {
        v1::WorkerWish& worker = *e.mutable_command()->add_workers();
        worker.set_number(number);
        worker.set_wish(wish);
      }
    });
  };
  EXPECT_TRUE(with_workers(4096, 1, v1::DRAIN));
  EXPECT_FALSE(with_workers(4097, 1, v1::DRAIN));
  EXPECT_FALSE(with_workers(1, 0, v1::DRAIN));
  EXPECT_FALSE(with_workers(1, 1, static_cast<v1::Wish>(3)));
}

TEST(ControlDecoding, NeedsAWelcomeThatWelcomes) {
  EXPECT_FALSE(Takes(v1::Envelope::kWelcome, [](auto& e) { e.mutable_welcome()->set_cluster(0); }));
  EXPECT_FALSE(
      Takes(v1::Envelope::kWelcome, [](auto& e) { e.mutable_welcome()->set_heartbeat_us(0); }));
  EXPECT_FALSE(Takes(v1::Envelope::kWelcome,
                     [](auto& e) { e.mutable_welcome()->set_heartbeat_us(UINT64_MAX); }));
  EXPECT_FALSE(Takes(v1::Envelope::kHeartbeatReply,
                     [](auto& e) { e.mutable_heartbeat_reply()->set_heartbeat_us(UINT64_MAX); }));
}

TEST(ControlDecoding, NeedsSketchesWithEvenColumns) {
  EXPECT_FALSE(Takes(v1::Envelope::kCommandReply, [](auto& e) {
    e.mutable_command_reply()->mutable_report()->mutable_summary()->mutable_task_us()->add_count(1);
  }));
}

// ---- Intake and facts --------------------------------------------------------------------------

bool TakesAppend(const std::function<void(v1::AppendTasks&)>& change) {
  return Takes(v1::Envelope::kAppend, [&](v1::Envelope& e) { change(*e.mutable_append()); });
}

TEST(AppendDecoding, NeedsColumnsAsLongAsItsTasks) {
  EXPECT_FALSE(TakesAppend([](auto& append) { append.set_count(3); }));
  EXPECT_FALSE(TakesAppend([](auto& append) { append.add_cost_us(1); }));
  EXPECT_FALSE(TakesAppend([](auto& append) { append.set_payloads("ab"); }));
  EXPECT_FALSE(TakesAppend([](auto& append) { append.mutable_range(); }));
}

TEST(AppendDecoding, TakesTasksUpToTheLimitAndNoMore) {
  const auto with = [](uint64_t first, uint64_t count) {
    return TakesAppend([=](auto& append) {
      append.Clear();
      append.set_batch(1);
      append.set_first(first);
      append.set_count(count);
      append.mutable_range()->set_step(1);
    });
  };
  EXPECT_TRUE(with(0, 0));
  EXPECT_TRUE(with(0, kTasksPerBatchMax));
  EXPECT_TRUE(with(kTasksPerBatchMax, 0));
  EXPECT_FALSE(with(1, kTasksPerBatchMax));
  EXPECT_FALSE(with(kTasksPerBatchMax + 1, 0));
  EXPECT_FALSE(with(UINT64_MAX, 2));
}

TEST(AppendDecoding, TakesPayloadsUpToTheLimitAndNoMore) {
  const auto with_payloads = [](uint32_t count, uint32_t bytes) {
    return TakesAppend([=](auto& append) {
      append.Clear();
      append.set_batch(1);
      append.set_count(count);
      for (uint32_t i = 0; i < count; ++i) append.add_payload_size(bytes);
      append.set_payloads(std::string(size_t{count} * bytes, 'p'));
    });
  };
  EXPECT_TRUE(with_payloads(kPayloadsPerAppendMax, 1));
  EXPECT_FALSE(with_payloads(kPayloadsPerAppendMax + 1, 1));
  EXPECT_TRUE(with_payloads(4, kTaskPayloadBytesMax));
  EXPECT_FALSE(with_payloads(5, kTaskPayloadBytesMax)) << "above kAppendPayloadBytesMax";
  EXPECT_FALSE(with_payloads(1, kTaskPayloadBytesMax + 1));
}

TEST(FactsDecoding, NeedsRangesThatAscend) {
  const auto with_ok = [](std::vector<uint64_t> steps) {
    return Takes(v1::Envelope::kFactsReply, [&](v1::Envelope& e) {
      v1::KnownFacts& known = *e.mutable_facts_reply()->mutable_batches(0);
      known.mutable_ok()->mutable_step()->Assign(steps.begin(), steps.end());
    });
  };
  EXPECT_TRUE(with_ok({0, 1, 1, 1}));
  EXPECT_FALSE(with_ok({0, 1, 0, 1})) << "they touch";
  EXPECT_FALSE(with_ok({0, 0}));
  EXPECT_FALSE(with_ok({0, 1, 1}));
  EXPECT_TRUE(with_ok({0, kTasksPerBatchMax}));
  EXPECT_FALSE(with_ok({1, kTasksPerBatchMax}));
  EXPECT_FALSE(with_ok({UINT64_MAX, 2}));
}

TEST(FactsDecoding, NeedsBatchesAndFailuresThatAre) {
  EXPECT_FALSE(Takes(v1::Envelope::kFactsRequest,
                     [](auto& e) { e.mutable_facts_request()->mutable_batches(0)->set_batch(0); }));
  EXPECT_FALSE(Takes(v1::Envelope::kFactsRequest, [](auto& e) {
    e.mutable_facts_request()->mutable_batches(0)->mutable_finalise(0)->set_attempt(0);
  }));
  EXPECT_FALSE(Takes(v1::Envelope::kReadReply,
                     [](auto& e) { e.mutable_read_reply()->mutable_rows(0)->set_stream(3); }));
}

TEST(FactsDecoding, TakesRequestsForBatch0SoThatTheyAreAnswered) {
  EXPECT_TRUE(
      Takes(v1::Envelope::kReadRequest, [](auto& e) { e.mutable_read_request()->set_batch(0); }));
  EXPECT_TRUE(
      Takes(v1::Envelope::kPruneRequest, [](auto& e) { e.mutable_prune_request()->set_batch(0); }));
}

TEST(IntakeDecoding, LetsASpecThatAsksTooMuchThroughSoThatItIsAnswered) {
  EXPECT_TRUE(Takes(v1::Envelope::kOpenBatch, [](auto& e) {
    e.mutable_open_batch()->mutable_spec()->set_retries(kRetriesMax + 1);
  }));
  EXPECT_FALSE(Takes(v1::Envelope::kOpenBatch, [](auto& e) {
    e.mutable_open_batch()->mutable_spec()->set_timeout_us(UINT64_MAX);
  })) << "it would overflow a clock";
}

TEST(IntakeDecoding, TakesRetriesUpToTheLimitsAndNoMore) {
  const auto takes = [](const std::function<void(v1::Spec&)>& change) {
    return Takes(v1::Envelope::kOpenBatch,
                 [&](auto& e) { change(*e.mutable_open_batch()->mutable_spec()); });
  };
  const auto codes = [&takes](std::vector<uint64_t> steps) {
    return takes([&](v1::Spec& spec) {
      spec.mutable_retry_on()->mutable_codes()->mutable_step()->Assign(steps.begin(), steps.end());
    });
  };
  EXPECT_TRUE(codes({1, kExitCodeMax}));
  EXPECT_FALSE(codes({1, kExitCodeMax + 1}));
  EXPECT_FALSE(codes({1, 0})) << "an empty range";
  EXPECT_FALSE(
      takes([](v1::Spec& spec) { spec.mutable_ok_exit()->mutable_step()->Resize(2, 200); }));
  const auto signals = [&takes](uint64_t count) {
    return takes([count](v1::Spec& spec) {
      v1::Ranges& ranges = *spec.mutable_retry_on()->mutable_signals();
      ranges.add_step(1);
      ranges.add_step(count);
    });
  };
  EXPECT_TRUE(signals(kSignalNumberMax));
  EXPECT_FALSE(signals(kSignalNumberMax + 1));
  EXPECT_FALSE(takes([](v1::Spec& spec) { spec.set_retry_delay_us(UINT64_MAX); }));
  EXPECT_FALSE(takes([](v1::Spec& spec) { spec.set_retry_delay_max_us(UINT64_MAX); }));
}

TEST(IntakeDecoding, TakesWhatASpecSaysOfItsValuesUpToTheLimitsAndNoMore) {
  const auto takes = [](const std::function<void(v1::Spec&)>& change) {
    return Takes(v1::Envelope::kOpenBatch,
                 [&](auto& e) { change(*e.mutable_open_batch()->mutable_spec()); });
  };
  const auto with_names = [&takes](int count) {
    return takes([count](v1::Spec& spec) {
      for (int i = 0; i < count; ++i) spec.add_names(std::string(1, 'n'));
    });
  };
  EXPECT_TRUE(with_names(kNamesPerSpecMax));
  EXPECT_FALSE(with_names(kNamesPerSpecMax + 1));
  for (const size_t bytes : {kNameBytesMax, kNameBytesMax + 1}) {
    const std::string text(bytes, 'x');
    EXPECT_EQ(takes([&](v1::Spec& spec) { spec.add_names(text); }), bytes == kNameBytesMax);
    EXPECT_EQ(takes([&](v1::Spec& spec) { spec.set_replace(text); }), bytes == kNameBytesMax);
  }
  EXPECT_TRUE(takes([](v1::Spec& spec) { spec.set_timeout_percent(kTimeoutPercentMax); }));
  EXPECT_FALSE(takes([](v1::Spec& spec) { spec.set_timeout_percent(kTimeoutPercentMax + 1); }));
  const auto mounts = [&](const char* image, const std::string& path) {  // R209
    return takes([&](v1::Spec& spec) {
      spec.mutable_software()->set_image(image);
      spec.mutable_software()->add_mounts(path);
    });
  };
  EXPECT_TRUE(mounts("lab:7", "/data"));
  EXPECT_FALSE(mounts("", "/data"));
  EXPECT_FALSE(mounts("lab:7", "data"));
  EXPECT_FALSE(mounts("lab:7", "/a\n/b"));
  EXPECT_FALSE(mounts("lab:7", std::string("/a\0b", 4)));
}

// R133
TEST(Validate, TakesOnlySpansThatCoverTheTasks) {
  const auto takes = [](int starts, const std::vector<uint32_t>& slots,
                        const std::vector<uint32_t>& tasks) {
    return Takes(v1::Envelope::kResults, [&](auto& e) {
      v1::ResultChunk& chunk = *e.mutable_results();
      chunk.Clear();
      chunk.set_chunk(1);
      chunk.set_batch(1);
      chunk.mutable_tasks()->set_count(3);
      chunk.add_run_us(0);
      chunk.mutable_start_us()->Resize(starts, 0);
      chunk.mutable_slot()->Add(slots.begin(), slots.end());
      chunk.mutable_span_tasks()->Add(tasks.begin(), tasks.end());
    });
  };
  EXPECT_TRUE(takes(0, {}, {}));
  EXPECT_TRUE(takes(3, {1, 2, kSlotsPerWorkerMax}, {}));
  EXPECT_TRUE(takes(2, {1, 2}, {2, 1}));
  EXPECT_FALSE(takes(2, {1, 2}, {}));
  EXPECT_FALSE(takes(2, {1}, {2, 1}));
  EXPECT_FALSE(takes(2, {1, 2}, {3}));
  EXPECT_FALSE(takes(2, {1, 2}, {3, 0}));
  EXPECT_FALSE(takes(2, {1, 2}, {2, 2}));
  EXPECT_FALSE(takes(1, {0}, {3}));
  EXPECT_FALSE(takes(1, {kSlotsPerWorkerMax + 1}, {3}));
  EXPECT_FALSE(Takes(v1::Envelope::kResults, [](auto& e) {
    e.mutable_results()->set_host(std::string(kNameBytesMax + 1, 'h'));
  }));
}

// R134, R135
TEST(Validate, ChecksTheAgeOfARunningTask) {
  EXPECT_FALSE(Takes(v1::Envelope::kLeaseReport, [](auto& e) {
    e.mutable_lease_report()->mutable_running(0)->set_age_us(UINT64_MAX);
  }));
}

TEST(Validate, ChecksStoredValuesAndTheirBatches) {
  EXPECT_FALSE(Takes(v1::Envelope::kValuesReply, [](auto& e) {
    e.mutable_values_reply()->mutable_tasks(0)->set_payloads("a");
  }));
  EXPECT_FALSE(Takes(v1::Envelope::kFactsRequest,
                     [](auto& e) { e.mutable_facts_request()->mutable_ended()->add_step(1); }));
  EXPECT_FALSE(Takes(v1::Envelope::kFactsReply,
                     [](auto& e) { e.mutable_facts_reply()->mutable_deleted()->add_step(1); }));
}

}  // namespace
}  // namespace fanmill
