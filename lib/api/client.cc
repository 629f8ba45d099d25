// The entry points of the public library. Each one checks the process and the thread first.
#include "fanmill/client.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "lib/api/arguments.h"
#include "lib/api/batch_session.h"
#include "lib/api/errors.h"
#include "lib/api/session.h"
#include "lib/client/connection.h"
#include "lib/client/directory_writer.h"
#include "lib/os/clock.h"
#include "lib/software/pack.h"

namespace fanmill {
namespace {

using client::BatchSession;
using client::Session;

// Like make_shared, but a forked child never destroys the object. It would wait forever for the
// threads of ZeroMQ, or cancel the batch of its parent.
template <class State, class... Arguments>
std::shared_ptr<State> MakeForThisProcess(Arguments&&... arguments) {
  return {new State(std::forward<Arguments>(arguments)...), [process = getpid()](State* state) {
            if (getpid() == process) delete state;
          }};
}

// Without nettle, the list stays incomplete, and only hosts with their own folder notice. R289
void DescribeDirectory(const std::vector<std::string>* values, pb::Spec& spec) try {
  client::DirectoryWriter directory(spec);
  if (values == nullptr) return;
  for (size_t task = 0; task < values->size() && directory.WantsTasks(); ++task)
    directory.AddTask((*values)[task], task + 1);
  directory.Close();
} catch (const Error&) {
  spec.mutable_directory()->set_is_incomplete(true);
}

// `values` is null if they come later.
// Checks all arguments before the batch exists, and sends its common files.
std::shared_ptr<BatchSession> OpenFor(const std::shared_ptr<Session>& session, const Job& job,
                                      const std::vector<std::string>* values) {
  pb::Spec spec = client::SpecOf(job);
  session->cluster().connection().Prepare({Channel::kIntake, Channel::kFacts});
  const auto has_path = [](const CommonFile& file) { return !file.path.empty(); };
  const bool sends = job.use_store || std::ranges::any_of(job.files, has_path);
  client::InputCheck check = client::OrThrow(
      client::InputCheck::Load(session->cluster(), spec, sends, client::FieldOfJob));
  for (const CommonFile& file : job.files) client::OrThrow(check.CheckSent(spec, ".", file.path));
  std::vector<std::string> notices = {check.Notice(spec)};
  Parcel common = client::PlanFiles(job, spec);
  for (size_t task = 0; values != nullptr && task < values->size(); ++task)
    client::CheckValue(task, (*values)[task], spec);
  if (spec.has_software()) {
    const auto keep = [&notices](const std::string& notice) { notices.push_back(notice); };
    NamedFiles sent;
    for (const CommonFile& file : job.files) sent[file.name] = file.path;
    client::OrThrow(
        PackForBatch(spec, sent, {"Job::files", "Job::env"}, common, {.on_notice = keep}));
  }
  if (job.use_store || !common.items().empty()) client::PrepareStore(session->cluster());
  if (job.cwd.empty()) DescribeDirectory(values, spec);
  auto batch = MakeForThisProcess<BatchSession>(session, spec, std::move(check));
  for (const std::string& notice : notices) {
    if (!notice.empty()) session->ReportWaiting(batch->id(), notice);
  }
  batch->SendCommon(common);
  return batch;
}

}  // namespace

inline namespace api {

void PrintWaiting(uint32_t batch, const std::string& reason) {
  std::fprintf(stderr, "fanmill: batch %u: %s\n", batch, reason.c_str());
}

Cluster::Cluster(const ClusterOptions& options) : session_(MakeForThisProcess<Session>(options)) {}

Batch Cluster::Submit(const Job& job, const std::vector<std::string>& values) {
  const Session::Call call(*session_);
  auto batch = OpenFor(session_, job, &values);
  for (const std::string& value : values) batch->Add(value);
  batch->Close();
  return Batch(std::move(batch));
}

Batch Cluster::Submit(const Job& job, const std::vector<std::string>& values,
                      const std::vector<std::chrono::microseconds>& expect) {
  const Session::Call call(*session_);
  if (expect.size() != values.size()) {
    client::ThrowInvalid("Submit needs one expected run time for each value");
  }
  std::ranges::for_each(expect, client::CheckCost);
  auto batch = OpenFor(session_, job, &values);
  for (size_t task = 0; task < values.size(); ++task) batch->Add(values[task], {}, expect[task]);
  batch->Close();
  return Batch(std::move(batch));
}

Batch Cluster::Open(const Job& job) {
  const Session::Call call(*session_);
  return Batch(OpenFor(session_, job, nullptr));
}

Batch Cluster::Attach(uint32_t id) {
  const Session::Call call(*session_);
  if (id == 0) client::ThrowInvalid("there is no batch 0; the numbers of batches start at 1");
  return Batch(MakeForThisProcess<BatchSession>(session_, id));
}

uint32_t Batch::id() const { return state_->id(); }

uint64_t Batch::Add(std::string_view value) {
  const Session::Call call(state_->session());
  return state_->Add(value);
}

uint64_t Batch::Add(std::string_view value, const std::map<std::string, Reference>& files) {
  const Session::Call call(state_->session());
  return state_->Add(value, files);
}

uint64_t Batch::Add(std::string_view value, const std::map<std::string, Reference>& files,
                    std::chrono::microseconds expect) {
  const Session::Call call(state_->session());
  client::CheckCost(expect);
  return state_->Add(value, files, expect);
}

Reference Batch::Put(std::string_view bytes) { return PutAll({bytes}).front(); }

Reference Batch::PutFile(const std::string& path) { return PutFiles({path}).front(); }

std::vector<Reference> Batch::PutAll(const std::vector<std::string_view>& texts) {
  const Session::Call call(state_->session());
  return state_->Put(texts.size(), [&](Parcel& parcel, size_t i) {
    return parcel.AddBytes(std::string(texts[i]));
  });
}

std::vector<Reference> Batch::PutFiles(const std::vector<std::string>& paths) {
  const Session::Call call(state_->session());
  for (const std::string& path : paths) state_->CheckSentPath(path);
  return state_->Put(paths.size(),
                     [&](Parcel& parcel, size_t i) { return client::AddFileTo(parcel, paths[i]); });
}

std::string Batch::Get(const Reference& reference) {
  const Session::Call call(state_->session());
  return state_->Get(reference);
}

void Batch::Flush() {
  const Session::Call call(state_->session());
  state_->Flush();
}

void Batch::Close() {
  const Session::Call call(state_->session());
  state_->Close();
}

void Batch::Start() {
  const Session::Call call(state_->session());
  state_->Start();
}

std::optional<Result> Batch::Next() {
  const Session::Call call(state_->session());
  return state_->Next();
}

bool Batch::Wait(std::chrono::milliseconds timeout) {
  const Session::Call call(state_->session());
  return state_->WaitUntil(Now() + std::clamp(timeout, {}, client::kLongestDuration));
}

ResultRange Batch::Results() { return ResultRange(*this); }

void Batch::IncludeInputs() {
  const Session::Call call(state_->session());
  state_->IncludeInputs();
}

BatchProgress Batch::Progress() {
  const Session::Call call(state_->session());
  return state_->Progress();
}

BatchReport Batch::Report() {
  const Session::Call call(state_->session());
  return state_->Report();
}

bool Batch::Cancel() {
  const Session::Call call(state_->session());
  return state_->Cancel();
}

}  // namespace api
}  // namespace fanmill
