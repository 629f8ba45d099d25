// The tasks of a batch with files carry their attachments, and are sent in advance.
#include "tests/ventilator/steering_rig.h"

namespace fanmill {
namespace {

class WithFiles : public testing::Test, public SteeringRig {
 protected:
  using Texts = std::vector<std::string>;

  WithFiles() { Tell(); }
  static pb::Spec SendingSpec(uint64_t expected_us) {
    pb::Spec spec = ExecSpec();
    spec.set_expected_us(expected_us);
    spec.mutable_files()->add_sent("{}");
    return spec;
  }
  void AppendAttached(uint32_t batch, uint64_t first, const Texts& attachments) {
    Say(client, pb::CLIENT, 1, [&](pb::Envelope& e) {
      e.mutable_append()->set_batch(batch);
      e.mutable_append()->set_first(first);
      e.mutable_append()->set_count(attachments.size());
      for (const std::string& attachment : attachments) {
        e.mutable_append()->add_payload_size(0);
        e.mutable_append()->add_attachment(attachment);
      }
    });
  }
};

TEST_F(WithFiles, EachTaskKeepsItsAttachmentAcrossAppends) {  // R177
  const uint32_t batch = Open(SendingSpec(10));
  AppendPayloads(batch, 0, {"plain"});
  AppendAttached(batch, 1, {"one", "two"});
  AppendAttached(batch, 2, {"two", "three"});  // The first of these is a repetition.
  AppendPayloads(batch, 4, {"plain"});
  Ready(1, 1);
  StartBatch(batch);
  const std::vector<pb::TaskChunk> chunks = Chunks();
  ASSERT_EQ(chunks.size(), 1U);
  EXPECT_EQ(chunks[0].payloads(), "plainplain");
  EXPECT_EQ(Texts(chunks[0].attachment().begin(), chunks[0].attachment().end()),
            (Texts{"", "one", "two", "three", ""}));
}

TEST_F(WithFiles, ALongTaskWaitsBehindEachThatRuns) {  // R181
  Ready(1, 2);
  Submit(SendingSpec(60'000'000), 20);
  uint64_t sent = 0;
  for (const pb::TaskChunk& chunk : Chunks()) sent += chunk.tasks().count();
  EXPECT_EQ(sent, 4U);
}

TEST_F(WithFiles, TasksWithRemoteFoldersSpreadOverTheWorkersAsTheyArrive) {
  const List lanes = {Ready(1, 4), Ready(2, 4), Ready(3, 4)};
  pb::Spec spec = SendingSpec(0);
  spec.mutable_files()->mutable_remote()->set_token(1);
  const uint32_t batch = Open(spec);
  StartBatch(batch);
  List used;
  for (uint64_t task = 0; task < 6; ++task) {
    Append(batch, task, 1);
    Pass(Millis(20));
    for (const pb::TaskChunk& chunk : Chunks()) used.push_back(chunk.lane());
  }
  for (const uint64_t lane : lanes) EXPECT_EQ(std::ranges::count(used, lane), 2);
}

}  // namespace
}  // namespace fanmill
