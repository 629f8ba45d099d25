#include "lib/core/validate.h"

#include <string>
#include <string_view>

#include "lib/core/gang.h"
#include "lib/core/limits.h"
#include "lib/core/needs.h"
#include "lib/core/range_set.h"
#include "lib/core/retry_on.h"
#include "lib/core/routes.h"

namespace fanmill {
namespace {

constexpr const char* kNoBatch = "missing batch id";
constexpr const char* kTooMuch = "batch details too large";
constexpr uint64_t kNumberLimit = uint64_t{1} << 32;  // of batches
constexpr int kWishesPerCommandMax = 4096;            // for single workers

bool IsName(const std::string& text) { return text.size() <= kNameBytesMax; }

template <class Strings>
bool AreHandlers(const Strings& handlers) {
  if (handlers.size() > static_cast<int>(kHandlersPerWorkerMax)) return false;
  for (const std::string& handler : handlers) {
    if (!IsName(handler)) return false;
  }
  return true;
}

using ::fanmill::WhyInvalid;
const char* WhyInvalid(const v1::BatchState& state);
const char* WhyInvalid(const v1::WorkerWish& wish);
const char* WhyInvalid(const v1::SlotAccount& account);
const char* WhyInvalid(const v1::BatchProgress& progress);
const char* WhyInvalid(const v1::ReadyWorker& ready);
const char* WhyInvalid(const v1::Verdict& verdict);
const char* WhyInvalid(const v1::RunningTask& running);
const char* WhyInvalid(const v1::BatchFacts& facts);
const char* WhyInvalid(const v1::KnownFacts& facts);

// The first reason that any element has.
template <class Elements>
const char* WhyAnyInvalid(const Elements& elements) {
  for (const auto& element : elements) {
    if (const char* why = WhyInvalid(element)) return why;
  }
  return nullptr;
}

const char* WhyInvalid(const v1::Endpoints& endpoints) {
  const bool fine = IsName(endpoints.lease()) && IsName(endpoints.acks()) &&
                    IsName(endpoints.intake()) && IsName(endpoints.results()) &&
                    IsName(endpoints.facts());
  return fine ? nullptr : "endpoint too long";
}

// A Spec, a BatchProgress and a BatchReport have these fields.
template <class Batch>
const char* WhyInvalidTerms(const Batch& batch) {
  if (batch.priority() < -kPriorityMax || batch.priority() > kPriorityMax)
    return "invalid priority";
  if (batch.job().ByteSizeLong() > kJobBytesMax) return "job too large";
  if (batch.gang().parts() > kPartsMax) return "too many parts";
  const char* why = WhyInvalid(batch.needs());
  return why != nullptr ? why : WhyInvalid(batch.order());
}

// Only what would overflow: a spec that asks too much is refused with a sentence, not dropped.
const char* WhyInvalid(const v1::Spec& spec) {
  const bool fine = spec.timeout_us() <= kDurationMax && spec.grace_us() <= kDurationMax &&
                    spec.expected_us() <= kDurationMax && spec.start_timeout_us() <= kDurationMax &&
                    spec.retry_delay_us() <= kDurationMax &&
                    spec.retry_delay_max_us() <= kDurationMax;
  if (!fine) return "duration above 10 years";
  if (spec.names_size() > kNamesPerSpecMax) return "too many value names";
  for (const std::string& name : spec.names()) {
    if (!IsName(name)) return "value name too long";
  }
  if (!IsName(spec.replace())) return "placeholder too long";
  if (!RetryOn::IsValid(spec.retry_on())) return "invalid exit codes or signals";
  if (!RangeSet::IsValid(spec.ok_exit(), kExitCodeMax + 1)) return "invalid exit codes";
  if (!IsName(spec.owner())) return "owner too long";
  for (const std::string& path : spec.software().mounts()) {  // R209
    const bool is_line = path.find('\0') == path.npos && path.find('\n') == path.npos;
    if (spec.software().image().empty() || !path.starts_with('/') || !is_line)
      return "invalid mount";
  }
  const auto are_numbers = [](const v1::Ranges& numbers) {
    return RangeSet::IsValid(numbers, kTasksPerBatchMax + 1) &&
           (numbers.step().empty() || numbers.step(0) != 0);
  };
  if (!are_numbers(spec.numbers()) || !are_numbers(spec.partners()) ||
      !RangeSet::IsValid(spec.unblocked(), kTasksPerBatchMax + 1)) {
    return "invalid task numbers";
  }
  if (const char* why = WhyInvalidTerms(spec)) return why;
  if (spec.halt().percent() > 100) return "halt percentage too high";
  return spec.timeout_percent() <= kTimeoutPercentMax ? nullptr : "timeout percentage too high";
}

const char* WhyInvalid(const v1::BatchState& state) {
  if (state.batch() == 0) return kNoBatch;
  return v1::BatchPhase_IsValid(state.phase()) ? nullptr : "unknown batch phase";
}

const char* WhyInvalid(const v1::WorkerWish& wish) {
  return v1::Wish_IsValid(wish.wish()) ? nullptr : "unknown wish";
}

const char* WhyInvalid(const v1::ClusterState& state) {
  if (!v1::Wish_IsValid(state.wish())) return "unknown wish";
  if (state.leave_stage() > 3) return "unknown leave stage";
  if (!RangeSet::IsValid(state.may_run(), kNumberLimit)) return "invalid batch ranges";
  if (const char* why = WhyInvalid(state.ventilator())) return why;
  if (const char* why = WhyInvalid(state.sink())) return why;
  if (const char* why = WhyAnyInvalid(state.batches())) return why;
  return WhyAnyInvalid(state.workers());
}

const char* WhyInvalid(const v1::SlotAccount& account) {
  if (account.batch() == 0) return kNoBatch;
  if (account.ByteSizeLong() > kProgressBytesMax) return kTooMuch;
  return account.slots() <= kSlotsPerWorkerMax ? nullptr : "too many slots";
}

const char* WhyInvalid(const v1::BatchProgress& progress) {
  if (progress.batch() == 0) return kNoBatch;
  if (progress.tasks() > kTasksPerBatchMax) return "too many tasks";
  if (progress.start_timeout_us() > kDurationMax) return "duration above 10 years";
  if (const char* why = WhyInvalidTerms(progress)) return why;
  const size_t bytes = progress.ByteSizeLong() - progress.job().ByteSizeLong();
  return bytes > kProgressBytesMax ? kTooMuch : nullptr;
}

const char* WhyInvalid(const v1::ReadyWorker& ready) {
  if (ready.slots() > kSlotsPerWorkerMax) return "too many slots";
  return AreHandlers(ready.handlers()) ? nullptr : "too many handlers, or a handler name too long";
}

const char* WhyInvalid(const v1::LatencySketch& sketch) {
  return sketch.bucket_size() == sketch.count_size() ? nullptr : "latency columns differ in length";
}

const char* WhyInvalid(const v1::BatchSummary& summary) {
  if (const char* why = WhyInvalid(summary.peak_kib())) return why;
  return WhyInvalid(summary.task_us());
}

const char* WhyInvalid(const v1::BatchReport& report) {
  if (!v1::BatchPhase_IsValid(report.phase())) return "unknown batch phase";
  if (const char* why = WhyInvalidTerms(report)) return why;
  return WhyInvalid(report.summary());
}

// ---- Control -----------------------------------------------------------------------------------

const char* WhyInvalid(const v1::Hello& hello, v1::Role role) {
  if (!IsName(hello.version()) || !IsName(hello.host()) || !IsName(hello.name()) ||
      !IsName(hello.via()) || !IsName(hello.user())) {
    return "name too long";
  }
  if (!IsName(hello.file_port().endpoint())) return "endpoint too long";
  if (hello.slots() > kSlotsPerWorkerMax) return "too many slots";
  if (role == v1::WORKER && hello.slots() == 0) return "worker without slots";
  if (!AreHandlers(hello.handlers())) return "too many handlers, or a handler name too long";
  if (const char* why = WhyInvalid(hello.offer())) return why;
  return WhyInvalid(hello.endpoints());
}

const char* WhyInvalid(const v1::Welcome& welcome) {
  if (welcome.cluster() == 0) return "missing cluster id";
  if (!IsName(welcome.signal())) return "endpoint too long";
  if (welcome.heartbeat_us() == 0 || welcome.heartbeat_us() > kDurationMax)
    return "invalid heartbeat interval";
  return WhyInvalid(welcome.state());
}

const char* WhyInvalid(const v1::HeartbeatReply& reply) {
  if (reply.heartbeat_us() > kDurationMax) return "invalid heartbeat interval";
  if (!RangeSet::IsValid(reply.missing(), kNumberLimit)) return "invalid batch ranges";
  if (reply.peers_size() > kTriedPeersMax) return "too many peers";
  for (const std::string& endpoint : reply.peers()) {
    if (!IsName(endpoint)) return "endpoint too long";
  }
  return WhyInvalid(reply.state());
}

const char* WhyInvalid(const v1::Heartbeat& heartbeat, v1::Role role) {
  if (role == v1::GUARDIAN && !heartbeat.leaving()) return "guardian heartbeat without a death";
  if (heartbeat.running() > kSlotsPerWorkerMax || heartbeat.busy_slots() > kSlotsPerWorkerMax)
    return "too many running tasks";
  if (!RangeSet::IsValid(heartbeat.quiet(), kNumberLimit)) return "invalid batch ranges";
  if (heartbeat.health().size() > kHealthBytesMax) return "health report too large";
  if (heartbeat.stalls_size() > kStallsMax) return "too many stalls";
  for (const v1::Stall& stall : heartbeat.stalls()) {
    if (stall.why().size() > kStallBytesMax) return "reason of a stall too long";
  }
  if (heartbeat.next_us() > kDurationMax) return "duration above 10 years";
  if (const char* why = WhyAnyInvalid(heartbeat.accounts())) return why;
  if (const char* why = WhyAnyInvalid(heartbeat.so_far())) return why;
  if (const char* why = WhyAnyInvalid(heartbeat.batches())) return why;
  return WhyAnyInvalid(heartbeat.ready());
}

const char* WhyInvalid(const v1::Command& command) {
  if (!v1::Command_Verb_IsValid(command.verb())) return "unknown command";
  if (command.workers_size() > kWishesPerCommandMax) return "too many workers";
  for (const v1::WorkerWish& wish : command.workers()) {
    if (wish.number() == 0) return "missing worker number";
  }
  return WhyAnyInvalid(command.workers());
}

const char* WhyInvalid(const v1::CommandReply& reply) {
  for (const v1::Member& member : reply.members()) {
    if (!v1::Role_IsValid(member.role())) return "unknown role";
  }
  if (const char* why = WhyInvalid(reply.state())) return why;
  if (const char* why = WhyAnyInvalid(reply.batches())) return why;
  if (const char* why = WhyAnyInvalid(reply.states())) return why;
  return WhyInvalid(reply.report());
}

// ---- Lease -------------------------------------------------------------------------------------

const char* WhyInvalid(const v1::Verdict& verdict) {
  return v1::VerdictKind_IsValid(verdict.kind()) ? nullptr : "unknown verdict";
}

const char* WhyInvalid(const v1::LeaseHello& hello) {
  if (!IsName(hello.name()) || !IsName(hello.host())) return "name too long";
  if (!IsAddressText(hello.address())) return "invalid address";
  if (hello.slots() == 0 || hello.slots() > kSlotsPerWorkerMax) return "invalid number of slots";
  if (!AreHandlers(hello.handlers())) return "too many handlers, or a handler name too long";
  for (const v1::HeldChunk& held : hello.held()) {
    if (!held.has_tasks()) return "held chunk without tasks";
    if (held.memory_bytes() > kMemoryBytesMax) return "too much memory";
  }
  if (hello.time_left_us() > kDurationMax) return "duration above 10 years";
  if (const char* why = WhyInvalid(hello.offer())) return why;
  return WhyAnyInvalid(hello.held());
}

const char* WhyInvalid(const v1::LeaseGrant& grant) {
  if (grant.lane() == 0) return "missing lane token";
  if (grant.endpoint().empty() || !IsName(grant.endpoint())) return "missing or too long endpoint";
  if (grant.lease_us() > kDurationMax) return "duration above 10 years";
  return WhyAnyInvalid(grant.verdicts());
}

const char* WhyInvalid(const v1::RunningTask& running) {
  if (running.age_us() > kDurationMax) return "age out of range";
  if (running.items().size() > kItemsTextBytesMax) return "too many items";
  if (running.task() >= kTasksPerBatchMax) return "task number out of range";
  return running.index() < kTasksPerChunkMax ? nullptr : "task index out of range";
}

const char* WhyInvalid(const v1::LeaseReport& report) {
  if (report.running_size() > static_cast<int>(kSlotsPerWorkerMax)) return "too many running tasks";
  if (const char* why = WhyAnyInvalid(report.running())) return why;
  return WhyAnyInvalid(report.held());
}

const char* WhyInvalid(const v1::LeaseReply& reply) {
  if (!RangeSet::IsValid(reply.dry(), kNumberLimit) ||
      !RangeSet::IsValid(reply.backing_off(), kNumberLimit) ||
      !RangeSet::IsValid(reply.paused(), kNumberLimit) ||
      !RangeSet::IsValid(reply.halted(), kNumberLimit)) {
    return "invalid batch ranges";
  }
  for (const v1::IdleCause& cause : reply.idle()) {
    if (!RangeSet::IsValid(cause.batches(), kNumberLimit)) return "invalid batch ranges";
    if (!IsName(cause.scarce())) return "name too long";
  }
  for (const v1::CancelledTasks& cancelled : reply.cancelled()) {
    if (!RangeSet::IsValid(cancelled.indexes(), kTasksPerChunkMax)) {
      return "task index out of range";
    }
  }
  if (reply.next_us() > kDurationMax) return "duration above 10 years";
  if (reply.stop_size() > static_cast<int>(kSlotsPerWorkerMax)) return "too many running tasks";
  return WhyAnyInvalid(reply.verdicts());
}

const char* WhyInvalid(const v1::SpecReply& reply) {
  if (reply.batch() == 0) return kNoBatch;
  if (!reply.unknown() && !reply.has_spec()) return "missing batch spec";
  return WhyInvalid(reply.spec());
}

const char* WhyInvalid(const v1::DeathReport& report) {
  if (report.started_size() > static_cast<int>(kSlotsPerWorkerMax)) {
    return "too many started tasks";
  }
  for (const v1::StartedAttempt& started : report.started()) {
    if (started.batch() == 0) return kNoBatch;
    if (started.task() >= kTasksPerBatchMax) return "task number out of range";
  }
  return nullptr;
}

// ---- Intake and facts --------------------------------------------------------------------------

const char* WhyInvalid(const v1::Appended& appended) {
  if (appended.batch() == 0) return kNoBatch;
  return appended.tasks() <= kTasksPerBatchMax ? nullptr : "too many tasks";
}

const char* WhyInvalid(const v1::Seal& seal) {
  if (seal.batch() == 0) return kNoBatch;
  return seal.tasks() <= kTasksPerBatchMax ? nullptr : "too many tasks";
}

const char* WhyInvalid(const v1::ValuesReply& reply) {
  if (const char* why = WhyInvalid(reply.spec())) return why;
  return WhyAnyInvalid(reply.tasks());
}

const char* WhyInvalid(const v1::BatchFacts& facts) {
  if (facts.batch() == 0) return kNoBatch;
  if (facts.tasks() > kTasksPerBatchMax) return "too many tasks";
  if (!RangeSet::IsValid(facts.ask(), kTasksPerBatchMax)) return "invalid task ranges";
  return WhyAnyInvalid(facts.finalise());
}

const char* WhyInvalid(const v1::KnownFacts& facts) {
  if (facts.batch() == 0) return kNoBatch;
  if (!RangeSet::IsValid(facts.ok(), kTasksPerBatchMax) ||
      !RangeSet::IsValid(facts.failed(), kTasksPerBatchMax)) {
    return "invalid task ranges";
  }
  if (facts.answered_through() > kTasksPerBatchMax) return "too many tasks";
  return WhyAnyInvalid(facts.attempts());
}

const char* WhyInvalid(const v1::FactsRequest& request) {
  if (!RangeSet::IsValid(request.ended(), kNumberLimit)) return "invalid batch ranges";
  return WhyAnyInvalid(request.batches());
}

const char* WhyInvalid(const v1::FactsReply& reply) {
  if (!RangeSet::IsValid(reply.deleted(), kNumberLimit)) return "invalid batch ranges";
  return WhyAnyInvalid(reply.batches());
}

const char* WhyInvalid(const v1::ReadReply& reply) {
  for (const v1::TerminalRow& row : reply.rows()) {
    if (row.task() >= kTasksPerBatchMax || row.more() >= kTasksPerBatchMax - row.task()) {
      return "task number out of range";
    }
    if (row.stream() > 2) return "unknown output stream";
    if (!v1::Status_IsValid(row.status())) return "unknown status";
  }
  return reply.has_ends() ? WhyInvalid(reply.ends()) : nullptr;
}

const char* WhyNoTasks(const v1::Ranges& tasks) {
  return RangeSet::IsValid(tasks, kTasksPerBatchMax) ? nullptr : "invalid task ranges";
}

const char* WhyInvalid(const v1::SteerBatch& steer) {
  if (!v1::SteerBatch_Action_IsValid(steer.action())) return "unknown action";
  return WhyNoTasks(steer.tasks());
}

const char* WhyInvalid(const v1::Estimates& estimates) {
  const int count = estimates.rank_us_size();
  if (count > kEstimatesMax || estimates.tasks().step_size() > 2 * count)
    return "too many estimates";
  RangeSet tasks;
  const bool fits = RangeSet::Unpack(estimates.tasks(), kTasksPerBatchMax, &tasks) &&
                    tasks.size() == static_cast<uint64_t>(count) &&
                    estimates.cost_us_size() == count;
  return fits ? nullptr : "the estimates do not match their tasks";
}

const char* WhyInvalid(const v1::OutputReply& reply) {
  const bool fits = reply.stdout_bytes().size() <= kLiveOutputBytesMax &&
                    reply.stderr_bytes().size() <= kLiveOutputBytesMax;
  return fits && IsName(reply.host()) ? nullptr : "live output too large";
}

const char* WhyNoBatch(uint32_t batch) { return batch == 0 ? kNoBatch : nullptr; }
const char* WhyNoLane(uint64_t lane) { return lane == 0 ? "missing lane token" : nullptr; }

const char* WhyBodyInvalid(const v1::Envelope& e) {
  switch (e.body_case()) {
    case v1::Envelope::kHello:
      return WhyInvalid(e.hello(), e.role());
    case v1::Envelope::kWelcome:
      return WhyInvalid(e.welcome());
    case v1::Envelope::kHeartbeat:
      return WhyInvalid(e.heartbeat(), e.role());
    case v1::Envelope::kHeartbeatReply:
      return WhyInvalid(e.heartbeat_reply());
    case v1::Envelope::kCommand:
      return WhyInvalid(e.command());
    case v1::Envelope::kCommandReply:
      return WhyInvalid(e.command_reply());
    case v1::Envelope::kTasks:
      return WhyInvalid(e.tasks());
    case v1::Envelope::kProbe:
      return WhyNoLane(e.probe().lane());
    case v1::Envelope::kResults:
      return WhyInvalid(e.results());
    case v1::Envelope::kOutput:
      return WhyInvalid(e.output());
    case v1::Envelope::kProbeEcho:
      return WhyNoLane(e.probe_echo().lane());
    case v1::Envelope::kBatchOpen:
      return WhyNoBatch(e.batch_open().batch());
    case v1::Envelope::kAck:
      return WhyInvalid(e.ack());
    case v1::Envelope::kLeaseHello:
      return WhyInvalid(e.lease_hello());
    case v1::Envelope::kLeaseGrant:
      return WhyInvalid(e.lease_grant());
    case v1::Envelope::kLeaseReport:
      return WhyInvalid(e.lease_report());
    case v1::Envelope::kLeaseReply:
      return WhyInvalid(e.lease_reply());
    case v1::Envelope::kRecall:
      return WhyNoBatch(e.recall().batch());
    case v1::Envelope::kSpecRequest:
      return WhyNoBatch(e.spec_request().batch());
    case v1::Envelope::kSpecReply:
      return WhyInvalid(e.spec_reply());
    case v1::Envelope::kDeathReport:
      return WhyInvalid(e.death_report());
    case v1::Envelope::kOpenBatch:
      return WhyInvalid(e.open_batch().spec());
    case v1::Envelope::kAppend:
      return WhyInvalid(e.append());
    case v1::Envelope::kAppended:
      return WhyInvalid(e.appended());
    case v1::Envelope::kSeal:
      return WhyInvalid(e.seal());
    case v1::Envelope::kValuesReply:
      return WhyInvalid(e.values_reply());
    case v1::Envelope::kFactsRequest:
      return WhyInvalid(e.facts_request());
    case v1::Envelope::kFactsReply:
      return WhyInvalid(e.facts_reply());
    case v1::Envelope::kSummaryRequest:
      return WhyNoBatch(e.summary_request().batch());
    case v1::Envelope::kSummaryReply:
      return WhyInvalid(e.summary_reply().summary());
    case v1::Envelope::kReadReply:
      return WhyInvalid(e.read_reply());
    case v1::Envelope::kReadRequest:  // a client that asks for batch 0 gets an error in reply
      return WhyNoTasks(e.read_request().tasks());
    case v1::Envelope::kActivityRequest:
      return WhyNoTasks(e.activity_request().tasks());
    case v1::Envelope::kSteered:
      return WhyNoTasks(e.steered().withdrawn());
    case v1::Envelope::kSteer:
      return WhyInvalid(e.steer());
    case v1::Envelope::kEstimates:
      return WhyInvalid(e.estimates());
    case v1::Envelope::kPeeked:
      return WhyInvalid(e.peeked());
    case v1::Envelope::kOutputReply:
      return WhyInvalid(e.output_reply());
    case v1::Envelope::kStoreRequest:
      return WhyInvalid(e.store_request());
    case v1::Envelope::kStoreReply:
      return WhyInvalid(e.store_reply());
    case v1::Envelope::kSlice:  // Its limits depend on the channel.
    case v1::Envelope::kCredit:
    case v1::Envelope::kEstimated:
    case v1::Envelope::kPeek:
    case v1::Envelope::kOutputRequest:
    case v1::Envelope::kValuesRequest:
    case v1::Envelope::kActivityReply:  // its numbers are only shown
    case v1::Envelope::kPruneRequest:
    case v1::Envelope::kPruneReply:
    case v1::Envelope::kRefused:
    case v1::Envelope::kFinished:
    case v1::Envelope::kBatchOpened:
    case v1::Envelope::kProbeRequest:
    case v1::Envelope::kProbeReply:
    case v1::Envelope::BODY_NOT_SET:
      return nullptr;
  }
  return nullptr;
}

}  // namespace

const char* WhyInvalid(Channel channel, const v1::Envelope& envelope) {
  if (const char* why = WhyAstray(channel, envelope)) return why;
  const bool is_worker = envelope.role() == v1::WORKER || envelope.role() == v1::GUARDIAN;
  if (is_worker && envelope.epoch() == 0) return "missing worker incarnation";
  return envelope.has_slice() ? WhyInvalid(channel, envelope.slice()) : WhyBodyInvalid(envelope);
}

}  // namespace fanmill
