// BatchSession: the state behind a public Batch. It sends tasks and reads results on the thread of
// the caller. include/fanmill/client.h has the contracts; all methods throw Error.
#ifndef FANMILL_LIB_API_BATCH_SESSION_H_
#define FANMILL_LIB_API_BATCH_SESSION_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "fanmill/client.h"
#include "lib/api/batch_files.h"
#include "lib/api/result_joiner.h"
#include "lib/api/session.h"
#include "lib/client/batch_follower.h"
#include "lib/client/batch_writer.h"
#include "lib/client/input_check.h"
#include "lib/client/value_reader.h"

namespace fanmill::client {

class BatchSession {
 public:
  // Reads an existing batch.
  BatchSession(std::shared_ptr<Session> session, uint32_t id);
  // Opens a batch.
  BatchSession(std::shared_ptr<Session> session, const pb::Spec& spec, InputCheck check);
  ~BatchSession();

  Session& session() { return *session_; }
  uint32_t id() const { return id_; }

  void SendCommon(const Parcel& parcel) { CheckSent(files_.SendCommon(parcel)); }
  uint64_t Add(std::string_view value, const std::map<std::string, Reference>& files = {},
               std::optional<Duration> cost = {});
  void CheckSentPath(const std::string& path) const;
  // `add` gets each index below `count`.
  std::vector<Reference> Put(size_t count, absl::FunctionRef<pb::Content(Parcel&, size_t)> add);
  std::string Get(const Reference& reference);
  void Flush();
  void Close();
  void Start();
  bool WaitUntil(Instant deadline);
  std::optional<api::Result> Next();
  void IncludeInputs() { includes_inputs_ = true; }
  api::BatchProgress Progress();
  api::BatchReport Report();
  bool Cancel();

 private:
  uint64_t added() const { return writer_->added() + files_.unsent(); }
  void RequireFolder() const;
  void CheckSent(const absl::Status& sent);
  bool IsReady() const;
  bool Read(Duration timeout);
  void ReadAhead();
  void TakeRow(Result row, bool lacks_value);
  void ReadLargeValue(api::Result& result);
  bool ReadInput(api::Result& result);
  void SendBufferedTasks();
  void ThrowIfIncomplete(const BatchEnd& end) const;
  Cluster& Controller();
  void DropWriter();
  WaitObserver Observer();
  void OnFull(const std::string& why);
  void OnWaiting(const std::string& reason);

  const std::shared_ptr<Session> session_;
  std::unique_ptr<BatchWriter> writer_;  // null: the batch is closed
  const uint32_t id_;
  const pb::Spec spec_;  // empty if another handle has opened the batch
  InputCheck check_;
  BatchFiles files_{*session_, id_, spec_.hold(),
                    [this](const std::string& reason) { OnWaiting(reason); }};
  bool is_new_ = writer_ != nullptr;  // the controller may not know the batch yet
  BatchFollower follower_{session_->cluster(), id_, Observer(), {.is_new = is_new_}};
  ResultJoiner joiner_;
  ValueReader inputs_{session_->cluster(), id_};
  Outage ventilator_outage_{"the ventilator", Observer().on_outage};
  bool includes_inputs_ = false;
  std::optional<bool> is_packed_;  // an input holds several values
  WaitingReasons reasons_;
  std::deque<std::pair<Result, bool>> ahead_;  // rows, and whether they lack their values
  std::optional<api::Result> next_;
  bool next_lacks_value_ = false;  // It is still in the store.
  bool next_has_input_ = false;
  uint64_t results_ = 0;  // read so far
  std::optional<BatchEnd> end_;
  bool cancelled_here_ = false;
  bool has_named_own_folders_ = false;
};

}  // namespace fanmill::client

#endif  // FANMILL_LIB_API_BATCH_SESSION_H_
