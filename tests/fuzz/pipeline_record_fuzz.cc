// The record of a pipeline: whatever it contains, a new success survives in it. An input has rows,
// which get valid checksums, and then a raw end. kRowEnd stands behind each row.
#include "lib/core/check.h"
#include "pipeline/costs/stage_model.h"
#include "pipeline/graph/record.h"
#include "tests/fuzz/target.h"
#include "tests/os/temp_dir.h"

namespace fanmill::fuzz {
namespace {

using pipeline::Record;
using pipeline::RowLog;
namespace rows = pipeline::rows;

constexpr char kRowEnd = '~';

rows::Success SuccessOf(const std::string& id) {
  rows::Success success;
  success.set_id(id);
  success.set_stage("s");
  success.set_key("key of " + id);
  success.set_run_us(5000);
  success.add_inputs()->set_digest("listed");
  success.add_products()->set_name("out");
  return success;
}

}  // namespace

std::vector<std::string> Samples() {
  rows::RecordRow row;
  row.set_success(SuccessOf("old").SerializeAsString());
  row.mutable_listing()->set_digest("listed");
  row.mutable_listing()->add_files()->set_name("in");
  rows::RecordRow files;
  rows::History history;
  history.add_stages()->set_name("s");
  for (int64_t size = 1; size <= 4; ++size) {
    rows::Sample& sample = *history.mutable_stages(0)->add_samples();
    sample.set_input_bytes(size);
    sample.set_run_us(size * 100'000);
  }
  files.set_history(history.SerializeAsString());
  rows::File& file = *files.add_files();
  file.set_path("out");
  file.set_stage("s");
  file.set_digest("digest");
  for (int i = 1; i <= 7; ++i) file.add_stamp(i);
  std::string whole(RowLog::kHead);
  RowLog::Frame(row.SerializeAsString(), whole);
  const std::string both = files.SerializeAsString() + kRowEnd + row.SerializeAsString() + kRowEnd;
  // An outdated success shares its row with a listing that stays in use.
  rows::Success outdated = SuccessOf("new");
  outdated.set_key("outdated");
  row.set_success(outdated.SerializeAsString());
  return {both, whole, both + row.SerializeAsString() + kRowEnd};
}

bool Holds(std::string_view input) {
  static const TempDir folder;
  std::string bytes;
  for (size_t end = 0; (end = input.find(kRowEnd)) != input.npos; input.remove_prefix(end + 1)) {
    if (bytes.empty()) bytes = RowLog::kHead;
    RowLog::Frame(input.substr(0, end), bytes);
  }
  std::filesystem::remove(folder / "record");
  WriteFile(folder / "record", bytes.append(input));
  pipeline::Definition read;
  read.folder = folder / "";
  read.stages.emplace_back().name = "s";

  Record record(folder / "record", read.folder);
  if (!record.Read().ok()) return false;
  record.SetStages(read);
  const pipeline::StageModel model(record.SaveHistory(1).stages(0), 1);
  const auto cost =
      model.PriorOf({9, 9, 99}, nullptr, false).estimate.value_or(pipeline::Estimate());
  FANMILL_CHECK(model.known_tasks() <= pipeline::kSamplesPerStageMax);
  FANMILL_CHECK(0 <= cost.low && cost.low <= cost.value && cost.value <= cost.high);
  record.successes().NotePresent("old");
  rows::Success old;
  const bool has_old = record.successes().FindById("old", old);
  record.FindListing("listed");
  record.Add(SuccessOf("new"));
  FANMILL_CHECK(record.log().Open(DEFFILEMODE).ok() && record.Tidy().ok());

  Record again(folder / "record", read.folder);
  rows::Success found;
  FANMILL_CHECK(again.Read().ok() && again.successes().FindById("new", found) &&
                found.key() == "key of new");
  FANMILL_CHECK(again.successes().FindById("old", found) == has_old &&
                    (!has_old || found.run_us() == old.run_us()),
                "a present task keeps its success");
  return has_old;
}

}  // namespace fanmill::fuzz
