// The requests that a person's ticket may make.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

void UsePersonTicket(Rig& rig, const std::string& name) {
  auto bearer = std::make_shared<Bearer>();
  bearer->name = name;
  bearer->role = KeyRole::kPerson;
  rig.bearer = bearer;
}

bool NamesAlice(const std::string& error) { return error.find("alice") != std::string::npos; }

pb::Spec SpecWithVariable() {
  pb::Spec spec = SteeringRig::ExecSpec();
  spec.set_owner("claimed");
  spec.add_env("A=1");
  spec.add_weak_env("A=1");
  return spec;
}

TEST(BatchOwners, ComeFromTheTicketAndReachTheSink) {  // R236
  SteeringRig rig;
  EXPECT_EQ(rig.Progress(rig.Open(SpecWithVariable())).owner(), "claimed");
  UsePersonTicket(rig, "alice");
  const uint32_t batch = rig.Submit(SpecWithVariable(), 1);
  EXPECT_EQ(rig.Progress(batch).owner(), "alice");
  EXPECT_EQ(rig.Sent(pb::Envelope::kBatchOpen).at(0).batch_open().owner(), "alice");
  rig.Pass(Seconds(1));
  EXPECT_EQ(rig.FactsOf(batch).owner(), "alice");
}

TEST(BatchOwners, KeepOtherPeopleFromChangingABatch) {  // R236
  SteeringRig rig;
  UsePersonTicket(rig, "alice");
  const uint32_t batch = rig.Open(SpecWithVariable(), 50);
  rig.Append(batch, 0, 2);
  rig.sent.clear();
  const size_t rows = rig.journal.size();
  UsePersonTicket(rig, "bob");
  rig.Append(batch, 2, 1);
  EXPECT_PRED1(NamesAlice, rig.Sent(pb::Envelope::kAppended).at(0).appended().error());
  rig.Seal(batch, 2);
  EXPECT_PRED1(NamesAlice, rig.Sent(pb::Envelope::kAppended).at(0).appended().error());
  for (int action = 0; action <= pb::SteerBatch::Action_MAX; ++action) {
    const auto reply = rig.Steer(batch, static_cast<pb::SteerBatch::Action>(action), RangeOf(0, 1));
    EXPECT_PRED1(NamesAlice, reply.value_or(pb::Steered()).error());
  }
  rig.Say(rig.client, pb::CLIENT, 1,
          [&](pb::Envelope& e) { e.mutable_estimates()->set_batch(batch); });
  EXPECT_PRED1(NamesAlice, rig.Sent(pb::Envelope::kEstimated).at(0).estimated().error());
  pb::Spec spec = SteeringRig::ExecSpec();
  EXPECT_EQ(rig.Open(spec, 50), 0U);
  spec.set_limit_of(batch);
  EXPECT_EQ(rig.Open(spec), 0U);
  EXPECT_EQ(rig.journal.size(), rows);

  spec.clear_limit_of();
  spec.set_caller(batch);
  spec.mutable_order()->add_after(batch);
  EXPECT_NE(rig.Open(spec), 0U);
  rig.bearer = nullptr;
  EXPECT_TRUE(rig.Pause(batch).complete());
}

TEST(BatchOwners, OfEndedBatchesOutlastARestart) {  // R236
  DispatcherOptions options = RigOptions();
  options.checkpoint_bytes = 1;
  Rig first(options);
  UsePersonTicket(first, "alice");
  pb::Spec retry = SteeringRig::ExecSpec();
  retry.set_retry_of(first.Open());
  first.Close(retry.retry_of(), true, 0);
  first.Tell();
  first.Open();  // The rig needs a row behind the checkpoint.
  const JournalCheckpoint* saved = nullptr;
  for (const Outgoing& each : first.sent) {
    if (const auto* piece = std::get_if<JournalCheckpoint>(&each.message)) saved = piece;
  }
  ASSERT_NE(saved, nullptr);
  for (const bool has_checkpoint : {false, true}) {
    Rig rig(options, first.journal, false, has_checkpoint ? saved : nullptr);
    UsePersonTicket(rig, "bob");
    EXPECT_EQ(rig.Open(retry, 60), 0U);
    UsePersonTicket(rig, "alice");
    EXPECT_NE(rig.Open(retry, 60), 0U);
  }
}

TEST(BatchOwners, HideTheirVariablesFromOtherPeople) {  // R236
  Rig rig;
  UsePersonTicket(rig, "alice");
  pb::Spec spec = SpecWithVariable();
  spec.add_argv("program");
  spec.set_is_shared(true);
  const uint32_t batch = rig.Open(spec);
  const auto read = [&] {
    rig.Say(rig.client, pb::CLIENT, 1,
            [&](pb::Envelope& e) { e.mutable_values_request()->set_batch(batch); });
    return rig.Sent(pb::Envelope::kValuesReply).at(0).values_reply();
  };
  EXPECT_EQ(read().spec().env_size(), 1);
  UsePersonTicket(rig, "bob");
  EXPECT_EQ(read().SerializeAsString().find("A=1"), std::string::npos);
  EXPECT_PRED1(NamesAlice, read().not_owner());
  EXPECT_FALSE(read().spec().argv().empty());
  rig.bearer = nullptr;
  EXPECT_EQ(read().spec().env_size(), 1);
}

bool BobMayRead(Rig& rig, uint32_t batch) {
  const auto before = rig.bearer;
  UsePersonTicket(rig, "bob");
  rig.Say(rig.client, pb::CLIENT, 1,
          [&](pb::Envelope& e) { e.mutable_output_request()->set_batch(batch); });
  rig.bearer = before;
  return rig.Sent(pb::Envelope::kOutputReply).at(0).output_reply().state() !=
         pb::OutputReply::NOT_SHARED;
}

TEST(BatchOwners, ShareAnEndedBatchDurably) {  // R296, R297
  DispatcherOptions options = RigOptions();
  options.checkpoint_bytes = 1;
  Rig first(options);
  UsePersonTicket(first, "alice");
  const uint32_t batch = first.Open();
  first.Close(batch, true, 0);
  first.Tell();
  first.Open();  // It keeps each later row out of the checkpoints.
  const auto is_checkpoint = [](const Outgoing& each) {
    return std::holds_alternative<JournalCheckpoint>(each.message);
  };
  const auto saved = std::ranges::find_if(first.sent, is_checkpoint);
  ASSERT_NE(saved, first.sent.end());
  const JournalCheckpoint checkpoint = std::get<JournalCheckpoint>(saved->message);
  EXPECT_FALSE(BobMayRead(first, batch));
  for (const bool shares : {true, false}) {
    first.Say(first.client, pb::CLIENT, 1, [&](pb::Envelope& e) {
      e.mutable_steer()->set_batch(batch);
      e.mutable_steer()->set_action(shares ? pb::SteerBatch::SHARE : pb::SteerBatch::UNSHARE);
    });
    first.MakeDurable();
    const pb::Steered reply = first.Sent(pb::Envelope::kSteered).at(0).steered();
    EXPECT_EQ(reply.error(), "");
    EXPECT_FALSE(reply.complete()) << "the sink has not confirmed the list";
    EXPECT_EQ(BobMayRead(first, batch), shares);
    for (const bool has_checkpoint : {false, true}) {
      Rig rig(options, first.journal, false, has_checkpoint ? &checkpoint : nullptr);
      EXPECT_EQ(BobMayRead(rig, batch), shares);
    }
  }
}

TEST(BatchOwners, AreLoggedOnceForEachChange) {  // R236
  SteeringRig rig;
  UsePersonTicket(rig, "alice");
  const uint32_t batch = rig.Submit(SpecWithVariable(), 9);
  rig.Pause(batch);
  rig.Pause(batch);
  rig.Cancel(batch, 2, 5);
  rig.Resume(batch);
  EXPECT_EQ(rig.dispatcher->TakeNotices(),
            (std::vector<std::string>{"batch 1 is paused by alice",
                                      "task 1.3 and 2 more are cancelled by alice",
                                      "batch 1 is resumed by alice"}));
}

}  // namespace
}  // namespace fanmill
