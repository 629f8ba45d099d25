#include "lib/client/batch_writer.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "lib/client/append_queue.h"
#include "lib/client/connection.h"
#include "lib/client/own_secrets.h"
#include "lib/client/own_variables.h"
#include "lib/core/duration_text.h"
#include "lib/core/flow/outflow.h"
#include "lib/core/handlers.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/core/secrets.h"
#include "lib/net/keys.h"
#include "lib/os/clock.h"
#include "lib/os/process.h"
#include "lib/os/user.h"

namespace fanmill::client {
namespace {

constexpr Duration kFlushAfter = Millis(20);  // a slow producer's tasks do not wait for company
constexpr Duration kResendAfter = Millis(500);
constexpr Duration kPumpEvery = Millis(100);
// Longer than the ventilator is silent to a submitter who adds nothing: then it may be a new one,
// which does not know yet that there is one.  R112
constexpr Duration kSpeakAfter = Seconds(6);
constexpr Duration kFullAfter = Seconds(1);  // without room, until it is told

}  // namespace

struct BatchWriter::State {
  State(Cluster& cluster, uint32_t batch, uint64_t room_bytes, uint64_t durable)
      : cluster(cluster), batch(batch), queue(batch, room_bytes, durable) {}
  ~State() { connection.CloseInbox(batch); }

  Cluster& cluster;
  Connection& connection = cluster.connection();
  uint32_t batch;
  std::deque<v1::Appended>& inbox = connection.OpenInbox(batch);
  AppendQueue queue;
  Instant filling_since{};
  bool sealing = false;
  bool sealed = false;
  Instant said = Now();       // when something was last answered, or said again
  int unheard = 0;            // how often it was said again without any answer
  bool silent = false;        // for the whole patience, and OnOutage was told
  bool has_asked = false;     // An empty append has followed all that was sent.
  bool suspects_gap = false;  // The last reply has left the sent tasks unconfirmed.
  std::optional<Instant> full_since;
  bool told_full = false;     // OnFull, of the batch's own tasks: once is enough
  bool told_no_room = false;  // ... of a disk that is full now
  absl::Status refused;       // the batch takes no more
  std::function<void(const std::string&)> on_full;
  std::function<void(bool)> on_outage;
  std::function<absl::Status(std::string_view)> on_add;

  bool waits() const { return !queue.all_durable() || (sealing && !sealed); }

  // A message that finds the socket's queue full is like a lost one: OnSilence repeats it.
  absl::Status Send(v1::Envelope& envelope) {
    const absl::Status sent = connection.Send(Channel::kIntake, envelope);
    return absl::IsUnavailable(sent) ? absl::OkStatus() : sent;
  }

  Transit transit() const { return connection.TransitOf(Channel::kIntake); }

  // Tasks wait in the queue while the link is full, or the ventilator might drop them. R81
  bool MustWait() const {
    const Transit link = transit();
    if (!queue.is_under_way()) return link.has_unsent;
    return link.has_unsent || suspects_gap || queue.messages_under_way() >= kFlowFramesMax;
  }

  absl::Status SendWhatMay() {
    while (queue.unsent() > 0 && !MustWait()) {
      v1::Envelope* const next = queue.TakeNext();
      if (next == nullptr) break;
      has_asked = suspects_gap = false;
      if (absl::Status sent = Send(*next); !sent.ok()) return sent;
    }
    return absl::OkStatus();
  }

  // REQUIRES: all tasks are durable.
  absl::Status SendSeal() {
    v1::Envelope envelope;
    envelope.mutable_seal()->set_batch(batch);
    envelope.mutable_seal()->set_tasks(queue.added());
    return Send(envelope);
  }

  absl::Status Speak() {
    said = Now();
    v1::Envelope envelope;
    envelope.mutable_append()->set_batch(batch);
    envelope.mutable_append()->set_first(queue.sent_tasks());
    return Send(envelope);
  }

  // Nothing was heard for a while: says it again, and at last gives up, or goes on waiting.
  absl::Status OnSilence() {
    if (Now() - said < kResendAfter + 2 * connection.RoundTrip()) return absl::OkStatus();
    const Transit link = transit();
    if (link.moved > said) {
      OnHeard();
      return absl::OkStatus();
    }
    said = Now();
    ++unheard;
    if (connection.ShutdownHeard()) {
      if (unheard * kResendAfter > kLeavingPatience) return WasShutDown();
    } else if (unheard * kResendAfter > connection.options().patience && !link.is_under_way) {
      if (on_outage) {
        if (!std::exchange(silent, true)) on_outage(true);
      } else if (connection.KeepsWaitingFor(Channel::kIntake)) {
        unheard = 0;
      } else {
        return IsSilent();
      }
    }
    if (queue.all_durable()) return SendSeal();
    if (queue.RewoundBytes() > kSliceBytesMin) return AskForLoss();
    queue.Rewind();
    return absl::OkStatus();
  }

  // The ventilator replies to the empty append at once unless it is writing all sent tasks. R81
  absl::Status AskForLoss() {
    absl::Status marked = connection.SendMark(Channel::kIntake);
    if (!marked.ok() || transit().has_unconfirmed) return marked;
    has_asked = true;
    return Speak();
  }

  absl::Status WasShutDown() const {
    return absl::UnavailableError(
        absl::StrCat("the cluster was shut down before it had received all tasks of batch ", batch,
                     " (saved tasks: ", queue.durable(), ")"));
  }

  absl::Status IsSilent() const {
    const std::string what = queue.all_durable()
                                 ? absl::StrCat("the end of batch ", batch)
                                 : absl::StrCat("task ", queue.durable() + 1, " of batch ", batch);
    return absl::UnavailableError(absl::StrCat(
        "the ventilator did not acknowledge ", what, " within ",
        FormatDuration(connection.options().patience), " (sent ", unheard,
        " times; saved tasks: ", queue.durable(), "). Check that the ventilator is still running"));
  }

  void OnHeard() {
    said = Now();
    unheard = 0;
    if (std::exchange(silent, false)) on_outage(false);
  }

  absl::Status OnAnswer(const v1::Appended& appended) {
    OnHeard();
    if (!appended.error().empty()) return absl::FailedPreconditionError(appended.error());
    if (appended.tasks() < queue.durable()) {
      return absl::DataLossError(absl::StrCat(
          "the ventilator has lost saved tasks of batch ", batch, ": it had ", queue.durable(),
          " and now has ", appended.tasks(), ". Unless its state was restored, check its disk"));
    }
    suspects_gap = appended.tasks() == queue.durable();
    queue.Apply(appended);
    const bool is_lost = std::exchange(has_asked, false) && suspects_gap && queue.is_under_way();
    if (is_lost && appended.room_bytes() > 0) queue.Rewind();
    sealed = sealed || appended.sealed();
    MindRoom(appended);
    return absl::OkStatus();
  }

  void MindRoom(const v1::Appended& appended) {
    const bool full = appended.room_bytes() == 0 && waits();
    if (!full) full_since.reset();
    if (full && !full_since.has_value()) full_since = Now();
    if (appended.no_room().empty()) told_no_room = false;
    if (!on_full || !full || Now() - *full_since < kFullAfter) return;
    const bool news = appended.no_room().empty() ? !std::exchange(told_full, true)
                                                 : !std::exchange(told_no_room, true);
    if (news) on_full(appended.no_room());
  }

  // Takes the answers that are there, waiting up to `timeout` for the first; sends what may be
  // sent.
  absl::Status Pump(Duration timeout) {
    if (!refused.ok()) return refused;
    while (true) {
      auto answer = connection.Receive(Channel::kIntake, inbox.empty() ? timeout : Duration{0});
      if (!answer.ok()) return answer.status();
      if (!answer->has_value()) break;
      timeout = Duration{0};
    }
    for (; !inbox.empty(); inbox.pop_front()) {
      refused = OnAnswer(inbox.front());
      if (!refused.ok()) return refused;
    }
    if (waits()) {
      if (absl::Status silence = OnSilence(); !silence.ok()) return silence;
    } else if (Now() - said >= kSpeakAfter) {
      if (absl::Status spoken = Speak(); !spoken.ok()) return spoken;
    }
    return SendWhatMay();
  }

  absl::Status SendAll() {
    if (absl::Status pumped = Pump(Duration{0}); !pumped.ok()) return pumped;
    while (queue.unsent() > 0 || IsSending()) {
      if (absl::Status pumped = Pump(kPumpEvery); !pumped.ok()) return pumped;
    }
    return absl::OkStatus();
  }

  // Returns true if bytes would lie in the flow of a working connection until the next call.
  bool IsSending() const {
    const Transit link = transit();
    return link.has_unsent && link.is_under_way;
  }
};

BatchWriter::BatchWriter(std::unique_ptr<State> state) : state_(std::move(state)) {}
BatchWriter::~BatchWriter() = default;
uint32_t BatchWriter::batch() const { return state_->batch; }
Cluster& BatchWriter::cluster() const { return state_->cluster; }
void BatchWriter::OnFull(std::function<void(const std::string&)> tell) {
  state_->on_full = std::move(tell);
}
void BatchWriter::OnOutage(std::function<void(bool)> tell) { state_->on_outage = std::move(tell); }
uint64_t BatchWriter::added() const { return state_->queue.added(); }

v1::Spec NewSpec(const std::string& handler) {
  v1::Spec spec;
  spec.set_handler(handler);
  spec.set_grace_us(Seconds(5).count());
  spec.set_retry_delay_us(Millis(100).count());
  spec.set_retry_delay_max_us(Seconds(10).count());
  spec.set_min_workers(1);
  spec.set_inherits(handler.empty() || HasCommand(handler));
  return spec;
}

BatchToken BatchToken::New() { return {RandomId(), RandomId()}; }

std::string OwnName(Cluster& cluster) { return UserOf(cluster.connection().key()); }

absl::StatusOr<std::unique_ptr<BatchWriter>> BatchWriter::Open(
    Cluster& cluster, v1::Spec spec, OptionName name, Relatives* relatives,
    std::optional<std::vector<std::string>> variables) {
  if (absl::Status knows = RequireTerms(cluster, spec, name); !knows.ok()) return knows;
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  spec.set_owner(OwnName(cluster));
  const char* const own_batch = std::getenv("FANMILL_BATCH_ID");  // R198
  uint32_t caller = 0;
  spec.set_caller(own_batch != nullptr && absl::SimpleAtoi(own_batch, &caller) ? caller : 0);
  spec.set_submitted_unix_us(std::chrono::duration_cast<Duration>(now).count());
  if (!HasCommand(spec.handler())) spec.clear_inherits();
  if (HasCommand(spec.handler()) && spec.retry_of() == 0) spec.set_umask(OwnUmask());
  if (!variables.has_value()) variables = VariablesToSend(cluster, spec);
  return Open(cluster, spec, BatchToken::New(), 0, *variables, relatives);
}

absl::StatusOr<std::unique_ptr<BatchWriter>> BatchWriter::Open(
    Cluster& cluster, const v1::Spec& spec, BatchToken token, uint64_t durable,
    const std::vector<std::string>& variables, Relatives* relatives) {
  Connection& connection = cluster.connection();
  v1::Envelope envelope;
  v1::OpenBatch& open = *envelope.mutable_open_batch();
  open.set_token_high(token.high);
  open.set_token_low(token.low);
  *open.mutable_spec() = spec;
  open.mutable_spec()->clear_caller_env();
  AddVariables(variables, open);
  // A batch that is already open needs no values, and the ventilator refuses any other. R237
  if (const auto values = ReadOwnSecrets(spec); values.ok())
    *open.mutable_secret_values() = *values;
  if (relatives != nullptr) {
    open.mutable_relatives()->Assign(relatives->known.begin(), relatives->known.end());
  }
  // Inside one process, no frame limits the numbers of repeated tasks.
  const size_t exempt = connection.options().inside != nullptr ? spec.numbers().ByteSizeLong() : 0;
  if (const size_t bytes = spec.ByteSizeLong() - exempt; bytes > kSpecBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the command and its options have ", bytes,
                                                   " bytes; the limit is ", kSpecBytesMax,
                                                   ". Put large data into a file"));
  }
  if (std::string why = WhyBadVariables(open.caller_env()); !why.empty())
    return absl::InvalidArgumentError(why);
  absl::StatusOr<v1::Envelope> answer =
      connection.Ask(Channel::kIntake, envelope, [&open](const v1::Envelope& reply) {
        const v1::BatchOpened& opened = reply.batch_opened();
        return reply.has_batch_opened() && opened.token_high() == open.token_high() &&
               opened.token_low() == open.token_low();
      });
  if (!answer.ok()) return answer.status();
  const v1::BatchOpened& opened = answer->batch_opened();
  if (relatives != nullptr) relatives->missed = opened.newer_retry();
  if (opened.batch() == 0) return absl::FailedPreconditionError(opened.error());
  return std::unique_ptr<BatchWriter>(new BatchWriter(
      std::make_unique<State>(cluster, opened.batch(), opened.room_bytes(), durable)));
}

void BatchWriter::OnAdd(std::function<absl::Status(std::string_view)> check) {
  state_->on_add = std::move(check);
}

absl::Status BatchWriter::Add(std::string_view payload, std::optional<Duration> cost,
                              std::string_view attachment) {
  AppendQueue& queue = state_->queue;
  if (payload.size() > kTaskPayloadBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the value of task ", queue.added() + 1, " has ", payload.size(), " bytes; the limit is ",
        kTaskPayloadBytesMax, ". Put it into a file and pass the file's name"));
  }
  if (state_->on_add) {
    if (absl::Status checked = state_->on_add(payload); !checked.ok()) return checked;
  }
  if (queue.all_durable()) state_->OnHeard();  // there was nothing to hear
  if (!queue.filling()) state_->filling_since = Now();
  queue.Add(payload, cost, attachment);
  if (queue.unsent() > 0) return state_->SendAll();
  return Now() - state_->filling_since < kFlushAfter ? absl::OkStatus() : Flush();
}

absl::Status BatchWriter::AddRange(int64_t start, int64_t step, uint64_t count) {
  if (state_->queue.all_durable()) state_->OnHeard();
  state_->queue.AddRange(start, step, count);
  return state_->SendAll();
}

// An error is returned by the next call.
bool BatchWriter::IsUnderWay() {
  return state_->Pump(Duration{0}).ok() && state_->queue.is_under_way();
}

absl::Status BatchWriter::Flush() {
  state_->queue.Close();
  return state_->SendAll();
}

absl::Status BatchWriter::Poll() {
  state_->queue.Close();
  absl::Status pumped = state_->Pump(Duration{0});
  while (pumped.ok() && state_->unheard == 0 && state_->IsSending())
    pumped = state_->Pump(kPumpEvery);
  return pumped;
}

absl::Status BatchWriter::AwaitDurable() {
  if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
  while (!state_->queue.all_durable()) {
    if (absl::Status pumped = state_->Pump(kPumpEvery); !pumped.ok()) return pumped;
  }
  return absl::OkStatus();
}

absl::Status BatchWriter::Seal() {
  if (absl::Status durable = AwaitDurable(); !durable.ok()) return durable;
  state_->OnHeard();  // there was nothing to hear
  state_->sealing = true;
  if (absl::Status sent = state_->SendSeal(); !sent.ok()) return sent;
  while (!state_->sealed) {
    if (absl::Status pumped = state_->Pump(kPumpEvery); !pumped.ok()) return pumped;
  }
  return absl::OkStatus();
}

}  // namespace fanmill::client
