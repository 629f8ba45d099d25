#include "pipeline/driver/batches.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "lib/client/own_variables.h"
#include "lib/core/needs.h"
#include "lib/net/keys.h"
#include "lib/os/process.h"

namespace fanmill::pipeline {
namespace {

// Both leave a share for the rest of the process. libzmq aborts if it gets no descriptor.
constexpr size_t kOpenFilesPerClusterBatch = 56;
constexpr size_t kOpenFilesPerLocalBatch = 16;

bool HasLargeInputs(const Flight& flight) {
  constexpr uint64_t kLargeBytes = 8 << 20;
  uint64_t bytes = 0;
  for (const auto& files : flight.sent) {
    for (const FileAt& file : *files) bytes += file.version.stamp.size;
  }
  return bytes >= kLargeBytes;
}

}  // namespace

Batches::Batches(BatchContext& context, const Graph& graph)
    : context_(context),
      graph_(graph),
      started_max_(RaiseFileLimit() / (context.site.IsCluster() ? kOpenFilesPerClusterBatch
                                                                : kOpenFilesPerLocalBatch)) {}

void Batches::Adopt(rows::BatchRow row,
                    std::unordered_map<std::string, std::shared_ptr<Flight>>& flights) {
  if (row.spec().group() == context_.run) ended_[row.batch()] = row.spec().name();
  if (row.is_over()) return;
  context_.limits.emplace(row.settings(),
                          row.spec().limit_of() != 0 ? row.spec().limit_of() : row.batch());
  const auto all_sent = std::exchange(*row.mutable_sent(), {});
  LiveBatch& batch = Keep(std::move(row), {});
  for (const rows::Sent& sent : all_sent) {
    const auto flight = std::make_shared<Flight>();
    flight->fate = Flight::Fate::kUndecided;
    flight->is_adopted = true;
    flight->has_log = sent.has_log();
    flight->ticket = Digest::From(sent.ticket());
    flight->ready = Micros(sent.ready_unix_us());
    if (const auto older = std::exchange(flights[sent.id()], flight))
      older->fate = Flight::Fate::kUnwanted;
    batch.Add(flight);
  }
  batch.Start();
}

void Batches::Add(const std::shared_ptr<Flight>& flight, const SentEditables& editables,
                  absl::FunctionRef<FileSets()> common) {
  if (context_.site.IsCluster()) PlanHeadStart(*flight);
  LiveBatch*& batch = open_[{flight->task->settings, editables.variables}];
  while (batch == nullptr || !batch->Add(flight)) {
    const Settings& settings = graph_.SettingsOf(flight->node);
    const client::BatchToken token = client::BatchToken::New();
    rows::BatchRow row;
    row.set_token_high(token.high);
    row.set_token_low(token.low);
    row.set_settings(settings.digest.text());
    pb::Spec& spec = *row.mutable_spec() = settings.spec;
    if (settings.allows_empty && !spec.files().returned().empty())
      spec.mutable_files()->set_returns_all(true);  // R184
    if (!settings.has_scratch()) {
      spec.clear_files();
      spec.add_env(absl::StrCat(kFenceVariable, "=", context_.fence));
    }
    // Below an ssh login, the first level of bash would read the user's .bashrc.
    if (!settings.shell.empty()) spec.add_env("SHLVL=1");
    editables.WriteTo(spec);
    // The ventilator learns of a failure sooner than the driver does.
    if (context_.halt.count() > 0 && context_.site.IsCluster())
      *spec.mutable_halt() = context_.halt;
    spec.set_umask(client::OwnUmask());
    spec.set_group(context_.run);
    spec.set_costs_only_rank(true);
    spec.set_owner(UserOf(nullptr));  // The ventilator replaces it with the name of a ticket.
    spec.set_submitted_unix_us(DriverTime().count());
    batch = unstarted_.emplace_back(&Keep(std::move(row), common()));
  }
  if (std::ranges::find(filled_, batch) == filled_.end()) filled_.push_back(batch);
}

// The flights come with the highest rank first. Only those that would find no slot have to wait.
void Batches::PlanHeadStart(Flight& flight) {
  added_cpus_ += CpusOf(graph_.SettingsOf(flight.node).spec.needs());
  if (added_cpus_ <= context_.site.slots) {
    if (!HasLargeInputs(flight)) return;
    if (head_start_ == nullptr) head_start_ = std::make_shared<HeadStart>(Now());
    head_start_->AddLeader();
    flight.leads = true;
  }
  flight.head_start = head_start_;
}

void Batches::Flush() {
  added_cpus_ = 0;
  head_start_ = nullptr;
  for (LiveBatch* batch : std::exchange(filled_, {})) batch->Flush(false);
  for (; !unstarted_.empty() && HasRoom(); unstarted_.pop_front()) unstarted_.front()->Start();
  std::erase_if(open_, [this](const auto& entry) {
    // Its further tasks may depend on a batch that waits for its room.
    const bool yields = !unstarted_.empty() && entry.second->is_started();
    if (graph_.UnsentWith(entry.first.first) > 0 && !yields) return false;
    entry.second->Flush(true);
    return true;
  });
}

void Batches::Retire(const LiveBatch* batch) {
  if (std::erase_if(open_, [batch](const auto& entry) { return entry.second == batch; }) > 0)
    live_.at(batch)->Flush(true);
}

void Batches::RetireAll() {
  for (const auto& [kind, batch] : std::exchange(open_, {})) batch->Flush(true);
}

void Batches::OnEnd(const LiveBatch* batch) {
  Retire(batch);
  ended_[batch->number()] = batch->name();
  live_.erase(batch);
}

void Batches::Describe(rows::Summary& summary) const {
  std::map<std::string, rows::StageSummary*> stages;
  for (rows::StageSummary& stage : *summary.mutable_stages()) stages[stage.name()] = &stage;
  const auto stage_of = [&stages](const std::string& name) {
    return stages[name.substr(name.rfind('/') + 1)];
  };
  std::map<uint32_t, std::string> all = ended_;
  for (const auto& [batch, owner] : live_) {
    all[batch->number()] = batch->name();
    rows::StageSummary* const stage = stage_of(batch->name());
    if (stage != nullptr && stage->sent() > 0 && stage->obstacle().empty())
      stage->set_obstacle(batch->obstacle());
  }
  for (const auto& [number, name] : all) {
    if (number != 0 && stage_of(name) != nullptr) stage_of(name)->add_batches(number);
  }
}

LiveBatch& Batches::Keep(rows::BatchRow row, FileSets common) {
  auto batch = context_.site.NewBatch(context_, std::move(row), std::move(common));
  const LiveBatch* const key = batch.get();
  return *(live_[key] = std::move(batch));
}

// The adopted batches may wait for a new one, so they never take all room.
bool Batches::HasRoom() const {
  return live_.size() - unstarted_.size() < started_max_ ||
         std::ranges::none_of(live_, [](const auto& entry) {
           return entry.first->is_started() && !entry.first->is_adopted();
         });
}

}  // namespace fanmill::pipeline
