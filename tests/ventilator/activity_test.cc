// What the ventilator replies to a client that asks what the workers are running.
#include "ventilator/activity.h"

#include "lib/command/values.h"
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

pb::ActivityReply AskActivity(Rig& rig, pb::ActivityRequest request = {}) {
  request.set_request(42);
  rig.Say(rig.client, pb::CLIENT, 1,
          [&](pb::Envelope& e) { *e.mutable_activity_request() = request; });
  const auto replies = rig.Sent(pb::Envelope::kActivityReply);
  EXPECT_EQ(replies.size(), 1u);
  return replies.empty() ? pb::ActivityReply() : replies[0].activity_reply();
}

// Reports that all tasks of the chunks run. The task in slot n has run for n seconds.
void ReportAllRunning(Rig& rig, uint64_t worker, const std::vector<pb::TaskChunk>& chunks) {
  rig.Report(worker, [&](pb::LeaseReport& report) {
    for (const pb::TaskChunk& chunk : chunks) {
      report.add_held()->set_chunk(chunk.chunk());
      for (uint32_t index = 0; index < chunk.tasks().count(); ++index) {
        pb::RunningTask& running = *report.add_running();
        running.set_chunk(chunk.chunk());
        running.set_index(index);
        running.set_slot(static_cast<uint32_t>(report.running_size()));
        running.set_age_us(uint64_t{running.slot()} * 1'000'000);
      }
    }
  });
}

TEST(Activity, ListsRunningTasksTheOldestFirst) {  // R146
  Rig rig;
  rig.Tell();
  rig.Ready(1, 3);
  const uint32_t batch = rig.Open("exec");
  rig.AppendCosts(batch, 0, {5'000'000, 7'000'000});
  rig.Seal(batch, 2);
  rig.StartBatch(batch);
  ReportAllRunning(rig, 1, rig.Chunks());  // the longest task was sent first
  rig.Pass(Millis(50));

  const pb::ActivityReply reply = AskActivity(rig);
  EXPECT_EQ(reply.request(), 42u);
  ASSERT_EQ(reply.workers_size(), 1);
  EXPECT_EQ(reply.workers(0).number(), 1u);
  EXPECT_EQ(reply.workers(0).busy(), 2u);
  ASSERT_EQ(reply.batches_size(), 1);
  EXPECT_EQ(reply.batches(0).slots(), 3u);
  EXPECT_EQ(reply.batches(0).busy(), 2u);
  EXPECT_EQ(reply.batches(0).running_us(), 3'100'000u);
  ASSERT_EQ(reply.tasks_size(), 2);
  EXPECT_EQ(reply.tasks(0).batch(), batch);
  EXPECT_EQ(reply.tasks(0).task(), 0u);
  EXPECT_EQ(reply.tasks(0).worker(), 1u);
  EXPECT_EQ(reply.tasks(0).slot(), 2u);
  EXPECT_EQ(reply.tasks(0).age_us(), 2'050'000u);
  EXPECT_EQ(reply.tasks(0).expected_us(), 5'000'000u);
  EXPECT_EQ(reply.tasks(1).task(), 1u);
}

TEST(Activity, LeavesOutTasksThatHaveEndedOrDoNotExist) {  // R146
  Rig rig;
  rig.Tell();
  rig.Ready(1, 3);
  const uint32_t batch = rig.Batch(3);
  const auto chunks = rig.Chunks();
  ReportAllRunning(rig, 1, chunks);
  rig.Finish(1, chunks[0], 1000);
  rig.AckWhole({chunks[1].chunk()});
  EXPECT_EQ(AskActivity(rig).tasks_size(), 1);

  rig.Report(1, [&](pb::LeaseReport& report) {
    report.add_held()->set_chunk(chunks[2].chunk());
    report.add_running()->set_chunk(chunks[2].chunk());
    report.mutable_running(0)->set_index(1);
  });
  EXPECT_EQ(AskActivity(rig).tasks_size(), 0);

  ReportAllRunning(rig, 1, {chunks[2]});
  rig.CancelBatch(batch);
  const pb::ActivityReply reply = AskActivity(rig);
  EXPECT_EQ(reply.tasks_size(), 0);
  EXPECT_EQ(reply.batches_size(), 0);
}

TEST(Activity, CountsOnlySlotsThatMayGetTasksOfTheBatch) {  // R146
  Rig rig;
  rig.Tell();
  rig.Ready(1, 1);
  rig.Ready(2, 2, {"exec"});
  rig.Ready(3, 4);
  rig.Report(3, [](pb::LeaseReport& report) { report.set_draining(true); });
  rig.Hello(4, 8);  // not ready
  rig.Batch(100, "noop");
  const pb::ActivityReply reply = AskActivity(rig);
  ASSERT_EQ(reply.workers_size(), 3);
  for (const pb::WorkerActivity& worker : reply.workers()) {
    EXPECT_EQ(worker.busy(), worker.number() == 1 ? 1u : 0u);  // before any report of a task
  }
  ASSERT_EQ(reply.batches_size(), 1);
  EXPECT_EQ(reply.batches(0).slots(), 1u);
}

TEST(Activity, ListsTheOldestBatchesUpToTheLimit) {  // R146
  Rig rig;
  rig.Open();  // not started
  const uint32_t first = rig.Batch(1);
  for (size_t i = 0; i < ventilator::kActiveBatchesMax; ++i) rig.Batch(1);
  const pb::ActivityReply reply = AskActivity(rig);
  ASSERT_EQ(reply.batches().size(), static_cast<int>(ventilator::kActiveBatchesMax));
  EXPECT_EQ(reply.batches(0).batch(), first);
}

TEST(Activity, CountsTheTasksBeyondTheLimitOfItsList) {  // R146
  constexpr uint32_t kSlots = ventilator::kActiveTasksMax;
  Rig rig;
  rig.Tell();
  rig.Ready(1, kSlots);
  pb::Spec spec;
  spec.set_handler("exec");
  spec.set_expected_us(1'000'000);
  const uint32_t batch = rig.Open(spec);
  rig.Append(batch, 0, 100'000);
  rig.StartBatch(batch);
  ReportAllRunning(rig, 1, rig.Chunks());
  rig.Ready(2, 1);
  ReportAllRunning(rig, 2, rig.Chunks());
  const pb::ActivityReply reply = AskActivity(rig);
  EXPECT_EQ(reply.batches(0).busy(), kSlots + 1);
  ASSERT_EQ(reply.tasks().size(), static_cast<int>(kSlots));
  EXPECT_EQ(reply.tasks(0).slot(), kSlots);
  EXPECT_EQ(reply.tasks_omitted(), 1u);
}

TEST(Activity, ListsTheBusiestBatchFirstOrOnlyTheNamedOne) {  // R146
  Rig rig;
  rig.Tell();
  rig.Ready(1, 3);
  const uint32_t small = rig.Batch(1);
  const uint32_t large = rig.Batch(2);
  ReportAllRunning(rig, 1, rig.Chunks());
  EXPECT_EQ(AskActivity(rig).batches(0).batch(), large);
  pb::ActivityRequest request;
  request.set_batch(small);
  pb::ActivityReply reply = AskActivity(rig, request);
  ASSERT_EQ(reply.batches_size(), 1);
  ASSERT_EQ(reply.tasks_size(), 1);
  EXPECT_EQ(reply.tasks(0).batch(), small);
  request.set_batch(large);
  *request.mutable_tasks() = RangeOf(1, 9);
  reply = AskActivity(rig, request);
  EXPECT_EQ(reply.batches(0).busy(), 2u);
  ASSERT_EQ(reply.tasks_size(), 1);
  EXPECT_EQ(reply.tasks(0).task(), 1u);
}

TEST(Activity, DescribesTasksWithTheirNumbersAndFirstValues) {  // R146, R158
  Rig rig;
  rig.Tell();
  rig.hosts[1] = "h1";
  rig.Ready(1, 2);
  pb::Spec spec = SteeringRig::ExecSpec();
  spec.set_packed(true);
  *spec.mutable_numbers() = RangeOf(17, 19);
  const uint32_t batch = rig.Open(spec);
  std::vector<std::string> payloads(2);
  for (std::string& payload : payloads) PackValue("a", payload);
  PackValue(std::string(ventilator::kActiveValueBytesMax - 1, 'b'), payloads[0]);
  PackValue(std::string(ventilator::kActiveValueBytesMax, 'b'), payloads[1]);
  rig.AppendPayloads(batch, 0, payloads);
  rig.StartBatch(batch);
  ReportAllRunning(rig, 1, rig.Chunks());
  EXPECT_EQ(AskActivity(rig).tasks(0).values_size(), 0);
  pb::ActivityRequest request;
  request.set_describe(true);
  const pb::ActivityReply reply = AskActivity(rig, request);
  ASSERT_EQ(reply.tasks_size(), 2);
  for (const pb::ActiveTask& task : reply.tasks()) {
    EXPECT_EQ(task.number(), 17 + task.task());
    EXPECT_EQ(task.attempt(), 1u);
    EXPECT_EQ(task.host(), "h1");
    ASSERT_EQ(task.values_size(), 2);
    EXPECT_EQ(task.values(1).size(), ventilator::kActiveValueBytesMax - 1);
    EXPECT_EQ(task.values_cut(), task.task() == 1);
  }
}

TEST(Activity, DescribesATaskOnlyByItsLabel) {  // R146
  Rig rig;
  rig.Tell();
  rig.Ready(1, 3);
  pb::Spec spec = SteeringRig::ExecSpec();
  spec.set_has_labels(true);
  const uint32_t batch = rig.Open(spec);
  const std::string longest(ventilator::kActiveValueBytesMax, 'a');
  rig.AppendPayloads(batch, 0, {"f(1)\n" + longest + "\n", longest + "\nb", longest + "a\nb"});
  rig.StartBatch(batch);
  ReportAllRunning(rig, 1, rig.Chunks());
  pb::ActivityRequest request;
  request.set_describe(true);
  const pb::ActivityReply reply = AskActivity(rig, request);
  ASSERT_EQ(reply.tasks_size(), 3);
  for (const pb::ActiveTask& task : reply.tasks()) {
    ASSERT_EQ(task.values_size(), 1);
    EXPECT_EQ(task.values(0), task.task() == 0 ? "f(1)" : longest);
    EXPECT_EQ(task.values_cut(), task.task() == 2);
  }
}

pb::Spec SpecOfJob() {
  pb::Spec spec = SteeringRig::ExecSpec();
  spec.set_expected_us(1'000'000);
  spec.mutable_job()->set_name("job");
  return spec;
}

pb::ActivityReply AskAboutJobs(Rig& rig) {
  pb::ActivityRequest request;
  request.set_only_jobs(true);
  return AskActivity(rig, request);
}

TEST(Activity, ListsOnlyJobsAndNotTheirRetries) {  // R244, R245
  SteeringRig rig;
  rig.Batch(1);
  pb::Spec spec = SpecOfJob();
  const uint32_t job = rig.Submit(spec, 1);
  spec.set_retry_of(job);
  const uint32_t retry = rig.Submit(spec, 1);
  EXPECT_EQ(Members(AskAboutJobs(rig).open_jobs()), SteeringRig::List{job});
  EXPECT_EQ(rig.Progress(job).job().name(), "job");
  EXPECT_FALSE(rig.Progress(retry).has_job());
}

TEST(Activity, ListsAllRunningTasksOfJobsEvenBeforeAReport) {  // R245
  SteeringRig rig;
  rig.Tell();
  rig.Ready(1, ventilator::kActiveTasksMax);
  rig.Ready(2, 1);
  rig.Submit(SpecOfJob(), 100'001);
  const pb::ActivityReply reply = AskAboutJobs(rig);
  ASSERT_EQ(reply.jobs_size(), 1);
  EXPECT_EQ(Members(reply.jobs(0).running()).size(), ventilator::kActiveTasksMax + 1);
}

TEST(Activity, ATaskOfAJobDoesNotWaitAgainAfterItsRun) {  // R245
  SteeringRig rig;
  rig.Tell();
  rig.Ready(1, 1);
  const uint32_t job = rig.Submit(SpecOfJob(), 1);
  const pb::TaskChunk chunk = rig.Chunks().at(0);
  const auto ending = [&rig] { return Members(AskAboutJobs(rig).jobs().at(0).ending()).size(); };
  EXPECT_EQ(ending(), 0u);
  rig.Finish(1, chunk, 1000);
  EXPECT_EQ(ending(), 1u);
  rig.FailWhole(chunk);
  EXPECT_EQ(ending(), 1u);
  rig.Close(job, false, 0, 1);
  EXPECT_EQ(ending(), 1u);
}

TEST(Activity, GivesWorkersALeaseToReturnBeforeItListsJobs) {  // R245
  SteeringRig before;
  before.Tell();
  before.Ready(1, 1);
  before.Submit(SpecOfJob(), 1);
  Rig rig(SteeringRig::NextEpoch(), before.journal);
  rig.Tell();
  EXPECT_FALSE(AskAboutJobs(rig).has_open_jobs());
  rig.Pass(RigOptions().lease);
  EXPECT_TRUE(AskAboutJobs(rig).has_open_jobs());
}

TEST(Activity, AJobWithoutASealAndASubmitterIsCancelled) {  // R244
  SteeringRig rig;
  const uint32_t sealed = rig.Submit(SpecOfJob(), 1);
  const uint32_t job = rig.Open(SpecOfJob());
  rig.Handle(PeerId{Channel::kNet}, Undeliverable{rig.client, true});
  EXPECT_FALSE(rig.Progress(job).wants_cancel());
  rig.Pass(2 * RigOptions().lease);
  EXPECT_TRUE(rig.Progress(job).wants_cancel());
  EXPECT_FALSE(rig.Progress(sealed).wants_cancel());
}

}  // namespace
}  // namespace fanmill
