// The values of secrets reach only workers and the journal's private files.
#include "lib/core/secrets.h"

#include "lib/core/describe.h"
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

constexpr char kSecretValue[] = "hush-hush";

pb::BatchOpened OpenWithSecrets(Rig& rig, int names = 1,
                                const std::vector<std::string>& values = {kSecretValue}) {
  rig.Tell();
  rig.Say(rig.client, pb::CLIENT, 1, [&](pb::Envelope& e) {
    pb::OpenBatch& open = *e.mutable_open_batch();
    open.set_token_low(100 + rig.journal.size());
    *open.mutable_spec() = SteeringRig::ExecSpec();
    for (int i = 0; i < names; ++i) open.mutable_spec()->add_secrets("KEY" + std::to_string(i));
    open.mutable_secret_values()->Assign(values.begin(), values.end());
  });
  return rig.Sent(pb::Envelope::kBatchOpened).at(0).batch_opened();
}

uint32_t StartWithSecret(Rig& rig) {
  const uint32_t batch = OpenWithSecrets(rig).batch();
  rig.Append(batch, 0, 1);
  rig.Seal(batch, 1);
  rig.StartBatch(batch);
  return batch;
}

std::string FirstVariableForWorker(Rig& rig, uint32_t batch) {
  rig.FromWorker(1, [&](pb::Envelope& e) { e.mutable_spec_request()->set_batch(batch); });
  const auto replies = rig.Sent(pb::Envelope::kSpecReply);
  if (replies.empty()) return "no reply";
  return replies[0].spec_reply().unknown() ? "unknown" : replies[0].spec_reply().spec().env(0);
}

struct DiskWithSecrets {
  void Apply(const Message& order) {
    if (const auto* write = std::get_if<JournalWrite>(&order))
      rows.push_back({write->sequence, write->batch, false, Frame::Own(write->record)});
    if (const auto* file = std::get_if<JournalSecrets>(&order)) {
      std::erase_if(files, [file](const auto& old) { return old.batch == file->batch; });
      if (!file->bytes.empty()) files.push_back(*file);
    }
  }
  DiskWithSecrets After(const Rig& rig) const {
    DiskWithSecrets disk = *this;
    for (const Outgoing& each : rig.sent) disk.Apply(each.message);
    return disk;
  }
  SteeringRig Restart() const {
    return SteeringRig(SteeringRig::NextEpoch(), rows, false, nullptr, files);
  }

  std::vector<JournalRow> rows;
  std::vector<JournalSecrets> files;
};

TEST(SpecForWorker, HasTheOutcomeFromTheStartOnAndAfterARestart) {  // R278
  for (const auto& [end, entry] : {std::pair(pb::BATCH_FAILED, "FANMILL_OUTCOME=failed"),
                                   std::pair(pb::FORMING, "FANMILL_OUTCOME=unknown")}) {
    Rig rig;
    pb::Spec spec = SteeringRig::ExecSpec();
    spec.mutable_order()->add_after_any(rig.Open());
    const uint32_t batch = rig.Open(spec);
    EXPECT_EQ(FirstVariableForWorker(rig, batch), "no reply");
    rig.state.clear_batches();
    rig.state.add_batches()->set_batch(batch);
    rig.state.mutable_batches(0)->set_earlier_end(end);
    rig.StartBatch(batch);
    EXPECT_EQ(FirstVariableForWorker(rig, batch), entry);
    SteeringRig again(SteeringRig::NextEpoch(), rig.journal);
    again.Tell();
    EXPECT_EQ(FirstVariableForWorker(again, batch), entry);
  }
}

TEST(Secrets, GoOnlyToNewWorkersUntilTheCancel) {  // R237
  Rig rig;
  const uint32_t batch = StartWithSecret(rig);
  rig.old_workers = {2};
  rig.Ready(2);
  EXPECT_TRUE(rig.Chunks().empty());
  rig.Ready(1);
  EXPECT_EQ(rig.Chunks().size(), 1U);
  EXPECT_EQ(FirstVariableForWorker(rig, batch), "KEY0=hush-hush");
  rig.Say(rig.client, pb::CLIENT, 1,
          [&](pb::Envelope& e) { e.mutable_values_request()->set_batch(batch); });
  rig.Pass(Seconds(1));
  std::string all;
  for (const JournalRow& row : rig.journal) all += row.bytes.bytes;
  for (const Outgoing& each : rig.sent) {
    all += Describe(each.message);
    if (const auto* wire = std::get_if<Wire>(&each.message))
      all += wire->envelope->SerializeAsString();
  }
  EXPECT_EQ(all.find(kSecretValue), std::string::npos);
  rig.CancelBatch(batch);
  EXPECT_EQ(FirstVariableForWorker(rig, batch), "unknown");
  EXPECT_TRUE(DiskWithSecrets().After(rig).files.empty());
}

TEST(Secrets, IncludeTheVariablesOfTheSubmitter) {  // R200
  Rig first;
  first.Tell();
  first.Say(first.client, pb::CLIENT, 1, [](pb::Envelope& e) {
    e.mutable_open_batch()->set_token_low(100);
    *e.mutable_open_batch()->mutable_spec() = SteeringRig::ExecSpec();
    e.mutable_open_batch()->add_caller_env("KEY=hush-hush");
  });
  const uint32_t batch = first.Sent(pb::Envelope::kBatchOpened).at(0).batch_opened().batch();
  const DiskWithSecrets disk = DiskWithSecrets().After(first);
  for (const JournalRow& row : disk.rows)
    EXPECT_EQ(row.bytes.bytes.find(kSecretValue), std::string::npos);
  SteeringRig rig = disk.Restart();
  rig.Tell();
  rig.FromWorker(1, [&](pb::Envelope& e) { e.mutable_spec_request()->set_batch(batch); });
  EXPECT_EQ(rig.Sent(pb::Envelope::kSpecReply).at(0).spec_reply().spec().caller_env(0),
            "KEY=hush-hush");
  SteeringRig without = DiskWithSecrets{disk.rows, {}}.Restart();
  without.Tell();
  EXPECT_EQ(FirstVariableForWorker(without, batch), "no reply");
}

TEST(Secrets, LiveAsLongAsTheirBatchAfterACrashAtAnyWrite) {  // R237
  Rig first;
  const uint32_t batch = StartWithSecret(first);
  const size_t before_end = first.sent.size();
  first.Close(batch, false, 1);
  DiskWithSecrets disk;
  for (size_t i = 0; i < first.sent.size(); ++i) {
    SCOPED_TRACE(i);
    disk.Apply(first.sent[i].message);
    SteeringRig rig = disk.Restart();
    pb::KnownFacts known;
    if (i >= before_end) known.mutable_closed()->set_batch(batch);
    rig.Rejoin(first, batch, known);
    const bool is_live = !disk.rows.empty() && i < before_end;
    EXPECT_EQ(FirstVariableForWorker(rig, batch), is_live ? "KEY0=hush-hush" : "unknown");
    EXPECT_EQ(disk.After(rig).files.size(), is_live ? 1U : 0U);
    EXPECT_EQ(rig.Counted("R237"), 0U);
  }
}

TEST(Secrets, CancelTheirBatchIfTheFileIsMissingDamagedOrForeign) {  // R237
  Rig first;
  const uint32_t batch = StartWithSecret(first);
  pb::OpenBatch foreign;
  foreign.set_token_low(5);
  foreign.add_secret_values("other");
  using Files = std::vector<JournalSecrets>;
  for (const Files& files :
       {Files(), Files{{batch, ""}}, Files{{batch, foreign.SerializeAsString()}}}) {
    const DiskWithSecrets disk{first.journal, files};
    SteeringRig rig = disk.Restart();
    rig.Rejoin(first, batch);
    rig.Pass(Seconds(6));
    rig.Ready(1);
    EXPECT_TRUE(rig.Chunks().empty());
    EXPECT_EQ(FirstVariableForWorker(rig, batch), "no reply");
    const pb::BatchProgress progress = rig.Progress(batch);
    EXPECT_TRUE(progress.wants_cancel());
    EXPECT_EQ(progress.cancel_reason(), "the ventilator has lost the file with its variables");
    EXPECT_TRUE(disk.After(rig).files.empty());
  }
}

TEST(Secrets, AreRefusedBeyondTheirLimits) {  // R237
  Rig rig;
  using Texts = std::vector<std::string>;
  EXPECT_EQ(OpenWithSecrets(rig, 2).batch(), 0U);
  EXPECT_EQ(OpenWithSecrets(rig, 0).batch(), 0U);
  EXPECT_EQ(OpenWithSecrets(rig, 1, {std::string(1, '\0')}).batch(), 0U);
  EXPECT_EQ(OpenWithSecrets(rig, 1, {std::string(kSecretBytesMax + 1, 'x')}).batch(), 0U);
  EXPECT_EQ(OpenWithSecrets(rig, kSecretsMax + 1, Texts(kSecretsMax + 1, "x")).batch(), 0U);
  EXPECT_TRUE(DiskWithSecrets().After(rig).files.empty());
  const Texts most(kSecretsMax, std::string(kSecretBytesMax / kSecretsMax, 'x'));
  EXPECT_EQ(OpenWithSecrets(rig, kSecretsMax, most).error(), "");
}

}  // namespace
}  // namespace fanmill
