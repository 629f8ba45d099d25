// The doctor's judgements of batches, of Slurm's report and of the record of `fanmill up`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "monitor/doctor/fleet_checks.h"

namespace fanmill::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

class DoctorFleet : public testing::Test {
 protected:
  DoctorFleet() {
    facts_.status.emplace().add_batches();
    batch().set_batch(1);
    status().add_states()->set_batch(1);  // forming
    batch().set_tasks(3);
    batch().set_age_us(Seconds(30).count());
    batch().set_waiting("waiting for workers with handler 'exec': 0 of 1 ready");
    batch().set_wait_kind(pb::WAIT_NO_WORKER);
  }

  pb::CommandReply& status() { return facts_.status.value(); }
  pb::BatchProgress& batch() { return *status().mutable_batches(0); }
  void AddReadyWorker() {
    pb::Member& worker = *status().add_members();
    worker.set_role(pb::WORKER);
    worker.set_ready(true);
    worker.set_name("node1");
    worker.set_slots(2);
    worker.mutable_offer()->set_memory_bytes(1 << 30);
  }
  void UseSlurm(const std::string& state, const std::string& reason) {
    fleet::JobPlan& plan = facts_.jobs.emplace();
    plan.workers_max = 2;
    plan.job_time = Seconds(300);
    facts_.report = {{"0 workers"}, {{"7", state, "", reason}}, true, {}};
  }
  Findings Judge() const {
    Findings findings = earlier_;
    CheckRecord(facts_, "", findings);
    CheckJobs(facts_, findings);
    CheckBatches(facts_, findings);
    return findings;
  }
  std::vector<std::string> Causes() const {
    std::vector<std::string> causes;
    const nlohmann::ordered_json json = Judge().ToJson();
    for (const auto& check : json["checks"]) {
      if (check["result"] == "problem") causes.push_back(check["cause"].get<std::string>());
    }
    return causes;
  }

  FleetFacts facts_;
  Findings earlier_;
};

TEST_F(DoctorFleet, ReportsABatchWithoutWorkersUnlessItIsHeld) {
  EXPECT_THAT(Causes(), ElementsAre("no_worker"));
  AddReadyWorker();
  EXPECT_THAT(Judge().ToText(), HasSubstr("start workers that offer"));
  batch().set_hold(true);
  EXPECT_EQ(Judge().ExitCode(), 0);
  EXPECT_THAT(Judge().ToText(), HasSubstr("note     batches     batch 1 is held"));
}

TEST_F(DoctorFleet, OnlyNotesAPausedBatch) {
  batch().set_paused(true);
  EXPECT_EQ(Judge().ExitCode(), 0);
  EXPECT_THAT(Judge().ToText(), HasSubstr("batch 1 is paused; to resume: fanmill resume 1"));
}

TEST_F(DoctorFleet, ReportsTooFewWorkersUnlessTheBatchStartsWithoutThem) {
  AddReadyWorker();
  batch().set_min_workers(2);
  batch().set_waiting("waiting for workers with handler 'exec': 1 of 2 ready");
  batch().set_wait_kind(pb::WAIT_FEW_WORKERS);
  EXPECT_THAT(Causes(), ElementsAre("too_few_workers"));
  batch().set_start_timeout_us(Seconds(60).count());
  EXPECT_THAT(Causes(), IsEmpty());
}

// R152
TEST_F(DoctorFleet, GoesByTheKindOfAReasonAndNotByItsWords) {
  batch().set_wait_kind(pb::WAIT_OTHER);
  EXPECT_THAT(Causes(), IsEmpty());
  batch().set_waiting("in other words");
  batch().set_wait_kind(pb::WAIT_NO_WORKER);
  EXPECT_THAT(Causes(), ElementsAre("no_worker"));
  batch().set_wait_kind(pb::WAIT_SUBMITTER_GONE);
  EXPECT_THAT(Causes(), ElementsAre("submitter_gone"));
}

TEST_F(DoctorFleet, NamesAFullLinkWithoutCallingItAProblem) {  // R252
  batch().set_wait_kind(pb::WAIT_LINK);
  pb::FullLink& link = *batch().mutable_full_link();
  link.set_bytes(30 << 20);
  link.set_bytes_per_s(80'000);
  link.set_workers(1);
  link.add_hosts("node1");
  EXPECT_THAT(Causes(), IsEmpty());
  EXPECT_THAT(
      Judge().ToJson().dump(),
      HasSubstr("the link from node1 to the sink is full: it carries 640 kbit/s, and 30 MiB"));
}

TEST_F(DoctorFleet, ReportsANeedThatNoWorkerOffersAlsoInAQueue) {  // R164
  AddReadyWorker();
  for (const pb::WaitKind kind : {pb::WAIT_TURN, pb::WAIT_EARLIER_BATCH}) {
    batch().set_wait_kind(kind);
    batch().mutable_needs()->set_cpus(2);
    EXPECT_EQ(Judge().ExitCode(), 0);
    batch().mutable_needs()->set_cpus(3);
    EXPECT_THAT(Causes(), ElementsAre("unmet_need"));
  }
  EXPECT_THAT(Judge().ToText(), HasSubstr("no worker has 3 CPUs; the closest, node1, has 2 CPUs"));
}

TEST_F(DoctorFleet, AdvisesTheUpgradeOfWorkersBelowTheVentilator) {  // R153
  AddReadyWorker();
  pb::Member& ventilator = *status().add_members();
  ventilator.set_role(pb::VENTILATOR);
  ventilator.set_revision(1);
  EXPECT_THAT(Causes(), ElementsAre("no_worker"));
  EXPECT_THAT(Judge().ToText(), HasSubstr("run fanmill restart"));
}

TEST_F(DoctorFleet, ReportsARetryThatIsTooLargeForEachWorker) {  // R167
  AddReadyWorker();
  batch().clear_waiting();
  batch().clear_wait_kind();
  batch().set_memory_wanted_bytes(1 << 30);
  EXPECT_THAT(Causes(), IsEmpty());
  batch().set_memory_wanted_bytes(2ULL << 30);
  EXPECT_THAT(Causes(), ElementsAre("unmet_need"));
}

TEST_F(DoctorFleet, AcceptsANeedThatASlurmJobWillMeet) {
  AddReadyWorker();
  UseSlurm("waiting", "Priority");
  pb::Amount& item = *batch().mutable_needs()->add_items();
  item.set_name("gpu");
  item.set_count(1);
  EXPECT_EQ(Judge().ExitCode(), 0);
  item.set_name("licence");
  EXPECT_THAT(Causes(), ElementsAre("unmet_need"));
}

TEST_F(DoctorFleet, ReportsATagThatSlurmJobsLack) {
  AddReadyWorker();
  UseSlurm("waiting", "Priority");
  batch().mutable_needs()->add_on()->add_any("ssd");
  facts_.jobs->worker.options = {{"--tag", "big,ssd"}};
  EXPECT_EQ(Judge().ExitCode(), 0);
  facts_.jobs->worker.options = {{"--tag", "big"}};
  EXPECT_THAT(Causes(), ElementsAre("unmet_need"));
}

TEST_F(DoctorFleet, AcceptsThatTheOnlySlurmJobHasTooLittleTimeLeft) {  // R168
  AddReadyWorker();
  UseSlurm("running", "");
  facts_.jobs->workers_max = 1;
  batch().set_startable(2);
  EXPECT_EQ(Judge().ExitCode(), 0);
  EXPECT_THAT(Judge().ToText(), HasSubstr("batch 1 gets a Slurm job when another one ends"));
}

TEST_F(DoctorFleet, CountsManyBatchesWithTheSameVerdict) {
  for (uint32_t number = 2; number <= 20'000; ++number) {
    pb::BatchProgress& other = *status().add_batches() = batch();
    other.set_batch(number);
    if (number > 10'000) other.set_wait_kind(pb::WAIT_TURN);
    status().add_states()->set_batch(number);
  }
  EXPECT_EQ(Causes().size(), 20u);
  EXPECT_LT(Judge().ToJson()["checks"].size(), 30u);
  EXPECT_THAT(Judge().ToText(), HasSubstr("9980 more batches wait like batch 1;"));
  EXPECT_THAT(Judge().ToText(), HasSubstr("9995 more batches wait like batch 10001;"));
}

TEST_F(DoctorFleet, ReportsSetAsideHostsOnlyIfNoneIsLeft) {
  batch().clear_waiting();
  batch().clear_wait_kind();
  batch().add_set_aside("n1: no such directory; its tasks go to other hosts");
  EXPECT_THAT(Causes(), IsEmpty());
  batch().set_no_host_left(true);
  batch().set_set_aside(0, "n1: other words");
  EXPECT_THAT(Causes(), ElementsAre("hosts_set_aside"));
}

TEST_F(DoctorFleet, AcceptsANormalWaitInSlurmsQueue) {
  UseSlurm("waiting", "Priority");
  EXPECT_FALSE(IsJobReportBehind(facts_));
  EXPECT_EQ(Judge().ExitCode(), 0);
  EXPECT_THAT(Judge().ToText(), HasSubstr("job 7: waiting (Priority)"));
  batch().set_min_workers(3);
  EXPECT_THAT(Causes(), ElementsAre("too_few_workers"));
}

TEST_F(DoctorFleet, DoesNotPassABatchThatSlurmsReportDoesNotCoverYet) {
  UseSlurm("waiting", "");
  EXPECT_TRUE(IsJobReportBehind(facts_));
  EXPECT_EQ(Judge().ExitCode(), 5);
  EXPECT_THAT(Judge().ToText(), Not(HasSubstr("No problem found")));
  facts_.report = {};
  EXPECT_TRUE(IsJobReportBehind(facts_));
  EXPECT_THAT(Causes(), ElementsAre("no_worker"));
  UseSlurm("waiting", "Priority");
  batch().set_age_us(Seconds(5).count());
  batch().set_cost_us(Seconds(301).count());
  EXPECT_TRUE(IsJobReportBehind(facts_));
  facts_.report.Add({"slurm_job_too_short", "too long", "a longer --time"}, true);
  EXPECT_FALSE(IsJobReportBehind(facts_));
  EXPECT_THAT(Causes(), ElementsAre("slurm_job_too_short"));
}

TEST_F(DoctorFleet, ExplainsTheSilenceOfASuspendedJob) {
  UseSlurm("suspended", "");
  facts_.report.summary.emplace_back("Slurm has suspended job 7");
  batch().clear_waiting();
  batch().clear_wait_kind();
  earlier_.Add("workers", {"worker_silent", "silent", "kill -CONT", "slurm-7"});
  EXPECT_THAT(Causes(), ElementsAre("slurm_suspended"));
}

TEST_F(DoctorFleet, DoesNotMissTheWorkerOfAJobThatHasEnded) {
  UseSlurm("running", "");
  batch().clear_waiting();
  batch().clear_wait_kind();
  pb::Member& worker = *facts_.status->add_members();
  worker.set_name("slurm-6");
  worker.set_gone(true);
  earlier_.Add("workers", {"worker_silent", "silent", "start it again", "slurm-6"});
  EXPECT_THAT(Causes(), ElementsAre());
}

TEST_F(DoctorFleet, ReplacesAClosedPortByTheCauseOnRecord) {
  facts_.status.reset();
  earlier_.Add("port", {"port_unreachable", "no route", "a firewall rule"});
  for (const char* cause : {"address_gone", "other_machine"}) {
    facts_.view.emplace().problems = {{cause, "text", "fix"}};
    EXPECT_THAT(Causes(), ElementsAre(cause));
  }
}

}  // namespace
}  // namespace fanmill::cli
