// The details of a batch, from a checkpoint or from a sink: any bytes can be folded further, stay
// within their limits, and give causes that count every failure. The same bytes also serve as the
// stderr of a task, whose error line must fit into a result chunk and keep its text.
#include "lib/core/check.h"
#include "lib/core/limits.h"
#include "lib/details/causes.h"
#include "lib/details/details_fold.h"
#include "lib/details/error_line.h"
#include "lib/details/limits.h"
#include "tests/fuzz/target.h"

namespace fanmill::fuzz {
namespace {

void AddAttempts(DetailsFold& fold, std::string_view marked_line) {
  pb::ResultChunk chunk;
  chunk.set_host("h1");
  AttemptSpan span{.tasks = 3, .worker = 1, .slot = 1, .start_us = 9, .run_us = 70, .cost_us = 50};
  fold.attempts().Add(span, 2, chunk);
  span.tasks = 1;
  span.status = pb::FAILED;
  span.serial = fold.attempts().Add(span, 1, chunk);
  fold.attempts().EndTask(span);
  const uint32_t group = fold.failures().GroupOf(pb::FAILED, 1, marked_line);
  fold.failures().AddAttempt(group, 1, "h1");
  fold.failures().TakeBackAttempt(group, 1);
  fold.failures().AddTask(group, 3, 1);
}

void CheckErrorLine(std::string_view err) {
  const std::string marked = MarkErrorLine(err, OwnValuesOf({}, err.substr(err.size() / 2, 3)));
  FANMILL_CHECK(marked.size() <= kErrorLineBytesMax, "an error line fits into a result chunk");
  const LinePattern line(marked);
  FANMILL_CHECK(line.Marked() == marked, "parsing keeps the line");
  FANMILL_CHECK(line.Covers(line), "a line has its own cause");
}

}  // namespace

std::vector<std::string> Samples() {
  DetailsFold fold;
  for (const char* value : {"a/1.jpg", "b/22.jpg"}) {
    AddAttempts(fold, MarkErrorLine(std::string("line 1: ") + value, OwnValuesOf({}, value)));
  }
  return {fold.Save()};
}

bool Holds(std::string_view input) {
  CheckErrorLine(input);
  DetailsFold fold;
  fold.Load(input);
  AddAttempts(fold, input.substr(0, kErrorLineBytesMax));
  const pb::BatchDetails details = fold.Read(pb::DetailsRequest::ALL, 9);
  FANMILL_CHECK(static_cast<size_t>(details.attempts_size()) <= kEveryAttemptMax);
  FANMILL_CHECK(static_cast<size_t>(details.workers_size()) <= kDetailedWorkersMax + 1);
  uint64_t failed = 0;
  for (const pb::FailureGroup& group : details.failures()) failed += group.failed();
  for (const FailureCause& cause : CausesOf(details)) failed -= cause.failed;
  FANMILL_CHECK(failed == 0, "each failure has one cause");
  return pb::BatchDetails().ParseFromArray(input.data(), static_cast<int>(input.size()));
}

}  // namespace fanmill::fuzz
