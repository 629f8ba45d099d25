// R1: columns of chunks that contradict each other, and numbers beyond the limits. Each test starts
// from a valid message, changes one thing, and expects exactly that to be refused.
#include <gtest/gtest.h>

#include <functional>

#include "lib/core/limits.h"
#include "lib/core/task_set.h"
#include "tests/core/sample_messages.h"

namespace fanmill {
namespace {

// ---- TaskChunk ---------------------------------------------------------------------------------

bool TakesTasks(const std::function<void(v1::TaskChunk&)>& change) {
  return Takes(v1::Envelope::kTasks, [&](v1::Envelope& e) { change(*e.mutable_tasks()); });
}

TEST(TaskChunkDecoding, NeedsItsIds) {
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.set_chunk(0); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.set_lane(0); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.set_batch(0); }));
}

TEST(TaskChunkDecoding, NeedsColumnsAsLongAsItsTasks) {
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.add_attempt(1); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.mutable_attempt()->RemoveLast(); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.add_payload_size(0); }));
  EXPECT_TRUE(TakesTasks([](auto& chunk) { chunk.clear_attempt(); }));
}

TEST(TaskChunkDecoding, NeedsPayloadSizesThatAddUp) {
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.set_payloads("ab"); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.set_payloads("abcd"); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.clear_payload_size(); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) {
    // 2^32 - 1 and 4 add up to 3 in 32 bits.
    chunk.set_payload_size(0, 0xffffffff);
    chunk.set_payload_size(1, 4);
  }));
}

TEST(TaskChunkDecoding, TakesTasksUpToTheLimitAndNoMore) {
  const auto with_count = [](uint64_t count) {
    return TakesTasks([count](auto& chunk) {
      *chunk.mutable_tasks() = PackRange(0, count);
      chunk.clear_attempt();
      chunk.clear_payload_size();
      chunk.clear_payloads();
    });
  };
  EXPECT_FALSE(with_count(0));
  EXPECT_TRUE(with_count(kTasksPerChunkMax));
  EXPECT_FALSE(with_count(kTasksPerChunkMax + 1));
  EXPECT_FALSE(with_count(UINT64_MAX));
}

TEST(TaskChunkDecoding, TakesPayloadsUpToTheLimitAndNoMore) {
  const auto with_payload = [](size_t bytes) {
    return TakesTasks([bytes](auto& chunk) {
      chunk.set_payload_size(0, static_cast<uint32_t>(bytes));
      chunk.set_payload_size(1, 0);
      chunk.set_payloads(std::string(bytes, 'p'));
    });
  };
  EXPECT_TRUE(with_payload(kTaskPayloadBytesMax));
  EXPECT_FALSE(with_payload(kTaskPayloadBytesMax + 1));
}

TEST(TaskChunkDecoding, NeedsAWholePlaceThatHasItsPart) {  // R284
  const auto with = [](uint32_t parts, const std::function<void(v1::GangPlace&)>& change) {
    return TakesTasks([&](v1::TaskChunk& chunk) {
      v1::TaskChunk part;
      part.set_chunk(chunk.chunk());
      part.set_lane(chunk.lane());
      part.set_batch(chunk.batch());
      part.mutable_tasks()->set_first(1);
      part.mutable_tasks()->set_count(1);
      v1::GangPlace& place = *part.mutable_place();
      for (uint32_t i = 0; i < parts; ++i) {
        place.add_hosts("h");
        place.add_addresses("fd00::1");
      }
      place.set_port(kFirstGangPort);
      place.set_key(std::string(kGangKeyBytes, 'k'));
      change(place);
      chunk = part;
    });
  };
  EXPECT_TRUE(with(kPartsMax, [](auto&) {}));
  EXPECT_FALSE(with(kPartsMax + 1, [](auto&) {}));
  EXPECT_FALSE(with(1, [](auto&) {}));
  EXPECT_FALSE(with(2, [](auto& place) { place.add_hosts("h"); }));
  EXPECT_FALSE(with(2, [](auto& place) { place.set_addresses(0, "1.2.3.4 slots=9"); }));
  EXPECT_FALSE(with(2, [](auto& place) { place.set_addresses(0, ""); }));
  EXPECT_FALSE(with(2, [](auto& place) { place.set_port(65535); }));
  EXPECT_FALSE(with(2, [](auto& place) { place.clear_key(); }));
}

TEST(TaskChunkDecoding, CountsAttemptsFromOne) {
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.set_attempt(1, 0); }));
}

TEST(TaskChunkDecoding, TakesARangeOnlyAloneAndInside64Bits) {
  const auto with_range = [](int64_t start, int64_t step) {
    return TakesTasks([=](auto& chunk) {
      chunk.clear_payload_size();
      chunk.clear_payloads();
      chunk.mutable_range()->set_start(start);
      chunk.mutable_range()->set_step(step);
    });
  };
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.mutable_range(); }));
  EXPECT_TRUE(with_range(0, 1));
  EXPECT_TRUE(with_range(INT64_MAX - 9, 1)) << "task 9 is the last";
  EXPECT_FALSE(with_range(INT64_MAX - 8, 1));
  EXPECT_TRUE(with_range(INT64_MIN + 9, -1));
  EXPECT_FALSE(with_range(INT64_MIN + 8, -1));
  EXPECT_FALSE(with_range(0, INT64_MAX));
}

TEST(TaskChunkDecoding, NeedsTaskNumbersThatAre) {
  EXPECT_FALSE(
      TakesTasks([](auto& chunk) { chunk.mutable_tasks()->set_first(kTasksPerBatchMax); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.mutable_tasks()->set_delta(0, -4); }));
  EXPECT_FALSE(TakesTasks([](auto& chunk) { chunk.mutable_tasks()->set_count(3); }));
}

// ---- ResultChunk -------------------------------------------------------------------------------

bool TakesResults(const std::function<void(v1::ResultChunk&)>& change) {
  return Takes(v1::Envelope::kResults, [&](v1::Envelope& e) { change(*e.mutable_results()); });
}

TEST(ResultChunkDecoding, NeedsColumnsAsLongAsItsTasks) {
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.add_attempt(1); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.add_status(v1::OK); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.add_code(1); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.add_note(v1::OVER_MEMORY); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.add_value_size(0); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.add_stdout_size(0); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.add_stderr_size(0); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.clear_run_us(); }));
  EXPECT_TRUE(TakesResults([](auto& chunk) { chunk.add_run_us(1); })) << "now one per task";
}

TEST(ResultChunkDecoding, NeedsOutputSizesThatAddUp) {
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.set_bytes("xy"); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.clear_bytes(); }));
  EXPECT_TRUE(TakesResults([](auto& chunk) {
    chunk.add_value_size(0);
    chunk.add_value_size(1);
    chunk.add_stderr_size(2);
    chunk.add_stderr_size(0);
    chunk.set_bytes("xyzw");
  }));
}

// R66
TEST(ResultChunkDecoding, RefusesEndsThatHappenNotAtAWorker) {
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.set_status(0, v1::CANCELLED); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.set_status(0, v1::LOST); }));
  EXPECT_FALSE(TakesResults([](auto& chunk) { chunk.set_status(0, static_cast<v1::Status>(99)); }));
  EXPECT_TRUE(TakesResults([](auto& chunk) { chunk.set_status(0, v1::NOT_STARTED); }));
}

TEST(ResultChunkDecoding, TakesOutputUpToTheLimitAndNoMore) {
  const auto with_output = [](size_t bytes) {
    return TakesResults([bytes](auto& chunk) {
      chunk.set_stdout_size(0, static_cast<uint32_t>(bytes));
      chunk.set_bytes(std::string(bytes, 'o'));
    });
  };
  EXPECT_TRUE(with_output(kInlineOutputBytesMax));
  EXPECT_FALSE(with_output(kInlineOutputBytesMax + 1));
}

TEST(ResultChunkDecoding, NeedsLargeOutputsToFitItsTasksAndParts) {
  const auto with = [](uint64_t task, uint32_t stream, uint64_t size, uint32_t parts,
                       uint64_t dropped = 0) {
    return TakesResults([=](auto& chunk) {
      v1::LargeOutput& large = *chunk.mutable_large(0);
      large.set_task(task);
      large.set_stream(stream);
      large.set_size(size);
      large.set_parts(parts);
      large.set_dropped(dropped);
    });
  };
  EXPECT_TRUE(with(9, 2, kOutputPartBytesMax, 1));
  EXPECT_FALSE(with(4, 1, 100, 1)) << "task 4 is not in the chunk";
  EXPECT_FALSE(with(9, 0, 100, 1));
  EXPECT_FALSE(with(9, 3, 100, 1));
  EXPECT_FALSE(with(9, 1, 0, 0));
  EXPECT_TRUE(with(9, 1, 0, 0, 100)) << "nothing of it could be read";
  EXPECT_FALSE(with(9, 1, 0, 1, 100));
  EXPECT_FALSE(with(9, 1, 100, 0));
  EXPECT_FALSE(with(9, 1, kOutputPartBytesMax + 1, 1));
  EXPECT_FALSE(with(9, 1, 2, 3));
  EXPECT_TRUE(with(9, 1, kOutputStreamBytesMax, 1024));
  EXPECT_FALSE(with(9, 1, kOutputStreamBytesMax + 1, 1025));
}

TEST(OutputPartDecoding, TakesPartsUpToTheLimitAndNoMore) {
  const auto with_bytes = [](size_t bytes) {
    return Takes(v1::Envelope::kOutput, [bytes](v1::Envelope& e) {
      e.mutable_output()->set_bytes(std::string(bytes, 'o'));
    });
  };
  EXPECT_FALSE(with_bytes(0));
  EXPECT_TRUE(with_bytes(kOutputPartBytesMax));
  EXPECT_FALSE(with_bytes(kOutputPartBytesMax + 1));
}

TEST(OutputPartDecoding, NeedsAKnownStreamAndAnAttempt) {
  EXPECT_FALSE(Takes(v1::Envelope::kOutput, [](auto& e) { e.mutable_output()->set_stream(0); }));
  EXPECT_FALSE(Takes(v1::Envelope::kOutput, [](auto& e) { e.mutable_output()->set_stream(3); }));
  EXPECT_FALSE(Takes(v1::Envelope::kOutput, [](auto& e) { e.mutable_output()->set_attempt(0); }));
}

}  // namespace
}  // namespace fanmill
