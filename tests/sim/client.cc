#include "tests/sim/client.h"

#include <algorithm>
#include <utility>

#include "lib/core/names.h"
#include "lib/core/retry_on.h"
#include "lib/core/stamp.h"

namespace fanmill::sim {
namespace {

constexpr Duration kAskEvery = Millis(200);
constexpr Duration kSilence = Seconds(3);      // then the socket anew
constexpr Duration kReportWait = Seconds(20);  // then a report without somebody's account will do
constexpr Duration kLostWait = Seconds(10);    // then its results will not come any more
constexpr Duration kStuckAfter = Seconds(40);  // then it saves the results that it holds back
constexpr uint64_t kTasksPerAppend = 100;
constexpr uint64_t kPlainTasksPerAppend = 2000;
constexpr Duration kFrugalAskEvery = Seconds(1);
constexpr Duration kFrugalSilence = Seconds(15);
constexpr uint64_t kFrugalMessageBytes = 2 << 20;

}  // namespace

Client::Client(const ClientOptions& options)
    : plan_(options.plan),
      checker_(options.checker),
      controller_(options.controller),
      self_{pb::CLIENT, options.epoch, 0},
      random_(options.seed),
      conversations_(self_, options.seed) {}

void Client::Start(Instant now, Outbox& outbox) {
  began_ = now;
  Reconnect(now, Channel::kControl, controller_, outbox);
  Ask(now, outbox);
}

void Client::Tick(Instant now, Outbox& outbox) {
  if (now >= next_) Ask(now, outbox);
  Divert(now, outbox);
  conversations_.Tick(now, outbox);
}

void Client::Send(Channel channel, pb::Envelope request, Outbox& outbox) const {
  request.set_takes_slices(channel != Channel::kControl);
  outbox.Send(PeerId{channel}, std::move(request));
}

void Client::Divert(Instant now, Outbox& outbox) {  // R249
  for (const Channel channel : {Channel::kIntake, Channel::kFacts})
    conversations_.AddPeer(now, PeerId{channel});
  conversations_.Divert(now, 0, outbox);
}

void Client::Command(pb::Command::Verb verb, Outbox& outbox) {
  pb::Envelope envelope = NewRequest();
  envelope.mutable_command()->set_verb(verb);
  envelope.mutable_command()->set_batch(batch_);
  envelope.mutable_command()->set_request(static_cast<uint64_t>(verb));
  outbox.Send(PeerId{Channel::kControl}, std::move(envelope));
}

void Client::Ask(Instant now, Outbox& outbox) {
  next_ = now + (plan_.is_frugal ? kFrugalAskEvery : kAskEvery);
  if (reads_details_) return ReadDetails(now, outbox);
  if (reads_values_) return ReadValues(now, outbox);
  if (pruning_) return Prune(now, outbox);
  MindSilence(now, Channel::kControl, controller_, outbox);
  if (intake_.empty() || facts_.empty()) return Command(pb::Command::ENDPOINTS, outbox);
  if (!sealed_) {
    unsealed_at_ = now;
    MindSilence(now, Channel::kIntake, intake_, outbox);
  }
  AskIntake(outbox);
  if (batch_ == 0) return;
  AskController(now, outbox);
  if (read_again_) return;
  MindSilence(now, Channel::kFacts, facts_, outbox);
  UseOrLosePages(now);
  Read(outbox);
}

void Client::Reconnect(Instant now, Channel channel, const std::string& endpoint, Outbox& outbox) {
  heard_[channel] = now;
  if (channel == Channel::kIntake && std::exchange(awaits_intake_, false))
    conversations_.ForgetPeer(PeerId{channel});
  outbox.Send(PeerId{Channel::kNet}, Connect{channel, endpoint});
}

// Each conversation may die alone.
void Client::MindSilence(Instant now, Channel channel, const std::string& endpoint,
                         Outbox& outbox) {
  if (now - heard_[channel] > (plan_.is_frugal ? kFrugalSilence : kSilence))
    Reconnect(now, channel, endpoint, outbox);
}

void Client::AskController(Instant now, Outbox& outbox) {
  if (plan_.hold && !started_ && now - began_ >= plan_.probes_for) {
    checker_.OnStartAsked(plan_.index);
    Command(pb::Command::START, outbox);
  }
  if (plan_.cancel_after.has_value() && now - began_ >= *plan_.cancel_after && !cancelled_) {
    checker_.OnCancelAsked(plan_.index);
    Command(pb::Command::CANCEL, outbox);
  }
  if (read_again_) Command(pb::Command::REPORT, outbox);
  if (!read_again_ || plan_.may_be_lost) Command(pb::Command::STATUS, outbox);
}

void Client::AskIntake(Outbox& outbox) {
  if (batch_ != 0 && !sealed_) Append(outbox);
  if (batch_ != 0 && plan_.group != 0 && plan_.tasks > 0 && !closed_) Estimate(outbox);
  const bool again = plan_.clumsy && random_.Uniform(10) == 0;
  if (batch_ != 0 && !again) return;
  const std::optional<pb::Order> order = KnownOrder();
  if (!order.has_value() || std::exchange(awaits_intake_, plan_.is_frugal)) return;
  pb::Envelope envelope = NewRequest();
  pb::OpenBatch& open = *envelope.mutable_open_batch();
  open.set_token_high(plan_.seed);
  open.set_token_low(plan_.index + 1);
  pb::Spec& spec = *open.mutable_spec();
  spec.set_handler(plan_.handler());
  if (!plan_.plain) spec.add_argv("work");
  if (plan_.spec_bytes > 0) spec.add_argv(std::string(plan_.spec_bytes, BatchPlan::kFiller));
  spec.set_name(plan_.name());
  if (plan_.has_files) spec.mutable_files()->set_scratch(true);
  if (plan_.has_files && plan_.retries > 0 && !plan_.sender.starts_with("person"))  // R300
    spec.mutable_software()->set_image("lab");                                      // R209
  spec.set_retries(plan_.retries);
  spec.set_no_rerun(plan_.no_rerun);
  spec.set_drops_values(plan_.drops_values);
  spec.set_retry_delay_us(static_cast<uint64_t>(plan_.retry_delay.count()));
  spec.set_retry_delay_max_us(static_cast<uint64_t>(plan_.retry_delay_max.count()));
  if (plan_.hopeless) {
    RetryOn on;
    on.any = false;
    on.codes.Add(BatchPlan::kFlakyCode);
    on.PackInto(spec);
  }
  spec.set_min_workers(plan_.min_workers);
  spec.set_start_timeout_us(5'000'000);
  spec.set_hold(plan_.hold);
  if (plan_.MayHalt()) *spec.mutable_halt() = plan_.halt;
  if (plan_.parts > 0) spec.mutable_gang()->set_parts(plan_.parts);
  if (plan_.caller.has_value()) spec.set_caller(*checker_.BatchOf(*plan_.caller));
  spec.set_owner(plan_.owner);
  spec.set_is_shared(plan_.is_shared);
  spec.set_group(plan_.group);
  spec.set_costs_only_rank(plan_.group != 0);
  spec.set_priority(plan_.priority);
  spec.set_max_running(plan_.max_running);
  spec.set_limit_of(plan_.limit_of);
  if (plan_.needs.ByteSizeLong() > 0) *spec.mutable_needs() = plan_.needs;
  if (order->ByteSizeLong() > 0) *spec.mutable_order() = *order;
  if (!plan_.numbers.empty()) *spec.mutable_numbers() = plan_.numbers.Pack();
  if (plan_.partner_offset > 0) {
    spec.mutable_partners()->add_step(1 + plan_.partner_offset);
    spec.mutable_partners()->add_step(plan_.NumberOf(plan_.tasks));
  }
  Send(Channel::kIntake, std::move(envelope), outbox);
}

// Returns nothing until each earlier batch has its number.
std::optional<pb::Order> Client::KnownOrder() {
  bool is_known = !plan_.caller.has_value() || checker_.HasStartedTask(*plan_.caller);
  const auto batch_of = [&](uint32_t plan_index) {
    is_known = is_known && checker_.BatchOf(plan_index).has_value();
    return checker_.BatchOf(plan_index).value_or(0);
  };
  pb::Order order;
  for (const uint32_t earlier : plan_.after) order.add_after(batch_of(earlier));
  for (const uint32_t earlier : plan_.after_any) order.add_after_any(batch_of(earlier));
  if (plan_.after_each.has_value()) order.set_after_each(batch_of(*plan_.after_each));
  return is_known ? std::optional(order) : std::nullopt;
}

void Client::Append(Outbox& outbox) {
  if (plan_.clumsy && random_.Uniform(8) == 0) {
    AppendAt(appended_ - std::min<uint64_t>(appended_, 1 + random_.Uniform(50)), outbox);
  }
  if (plan_.clumsy && random_.Uniform(8) == 0) AppendAt(appended_ + 1, outbox);
  if (appended_ < plan_.tasks) return AppendAt(appended_, outbox);
  pb::Envelope envelope = NewRequest();
  envelope.mutable_seal()->set_batch(batch_);
  envelope.mutable_seal()->set_tasks(appended_);
  Send(Channel::kIntake, std::move(envelope), outbox);
}

void Client::AppendAt(uint64_t first, Outbox& outbox) {
  if (first >= plan_.tasks || std::exchange(awaits_intake_, plan_.is_frugal)) return;
  pb::Envelope envelope = NewRequest();
  pb::AppendTasks& append = *envelope.mutable_append();
  const uint64_t count =
      std::min({plan_.plain ? kPlainTasksPerAppend : kTasksPerAppend, plan_.tasks - first,
                kFrugalMessageBytes / (plan_.argument_bytes + 1)});
  append.set_batch(batch_);
  append.set_first(first);
  append.set_count(count);
  if (plan_.range) {
    append.mutable_range()->set_start(100);
    append.mutable_range()->set_step(3);
  }
  for (uint64_t task = first; task < first + count; ++task) {
    if (!plan_.range) {
      const std::string payload = plan_.Payload(task);
      append.add_payload_size(static_cast<uint32_t>(payload.size()));
      append.mutable_payloads()->append(payload);
      if (plan_.has_files) append.add_attachment(plan_.Attachment(task));
    }
    if (plan_.costs || plan_.group != 0) {
      append.add_cost_us(plan_.rank_base + static_cast<uint64_t>(plan_.Run(task).count()));
    }
  }
  Send(Channel::kIntake, std::move(envelope), outbox);
}

// The estimates are wild, and may name tasks that have ended or do not exist. R221
void Client::Estimate(Outbox& outbox) {
  pb::Envelope envelope = NewRequest();
  pb::Estimates& estimates = *envelope.mutable_estimates();
  const uint64_t count = 1 + random_.Uniform(kTasksPerAppend);
  estimates.set_batch(batch_);
  estimates.mutable_tasks()->add_step(random_.Uniform(plan_.tasks));
  estimates.mutable_tasks()->add_step(count);
  for (uint64_t index = 0; index < count; ++index) {
    estimates.add_rank_us(plan_.rank_base + random_.Uniform(400'000));
    estimates.add_cost_us(random_.Uniform(uint64_t{1} << random_.Uniform(64)));
  }
  Send(Channel::kIntake, std::move(envelope), outbox);
}

void Client::Read(Outbox& outbox) {
  pb::Envelope envelope = NewRequest();
  pb::ReadRequest& read = *envelope.mutable_read_request();
  read.set_batch(batch_);
  read.set_cursor(cursor_);
  read.set_epoch(sink_epoch_);
  read.set_mark(mark_);
  if (plan_.reports_used && !closed_) read.set_used(std::max<uint64_t>(used_, 1));
  if (received_.size() > Turn()) read.set_awaits_below(Turn() + 1);
  read.set_max_bytes(plan_.is_frugal ? kFrugalMessageBytes : 100'000);
  read.set_wait_us(plan_.is_frugal ? 900'000 : 100'000);
  read.set_request(request_);  // the same, as long as it was not answered. R79
  Send(Channel::kFacts, std::move(envelope), outbox);
}

void Client::ReadDetails(Instant now, Outbox& outbox) {
  MindSilence(now, Channel::kFacts, facts_, outbox);
  pb::Envelope envelope = NewRequest();
  envelope.mutable_read_request()->mutable_details()->set_batch(batch_);
  envelope.mutable_read_request()->mutable_details()->set_extent(pb::DetailsRequest::ALL);
  Send(Channel::kFacts, std::move(envelope), outbox);
}

void Client::OnDetails(const pb::ReadReply& reply) {
  if (!std::exchange(reads_details_, false)) return;
  pb::BatchDetails details;
  if (!details.ParseFromString(reply.details())) return checker_.Fail("invalid details");
  checker_.OnDetails(plan_.index, details);
}

void Client::ReadValues(Instant now, Outbox& outbox) {
  MindSilence(now, Channel::kIntake, intake_, outbox);
  pb::Envelope envelope = NewRequest();
  envelope.mutable_values_request()->set_batch(batch_);
  envelope.mutable_values_request()->set_cursor(values_cursor_);
  envelope.mutable_values_request()->set_request(values_cursor_);
  Send(Channel::kIntake, std::move(envelope), outbox);
}

void Client::OnValues(const pb::ValuesReply& reply) {
  if (!reads_values_ || reply.request() != values_cursor_) return;
  checker_.OnValues(plan_.index, reply);
  values_cursor_ = reply.next();
  reads_values_ = !reply.last() && reply.error().empty();
}

void Client::Prune(Instant now, Outbox& outbox) {
  MindSilence(now, Channel::kFacts, facts_, outbox);
  pb::Envelope envelope = NewRequest();
  envelope.mutable_prune_request()->set_batch(batch_);
  Send(Channel::kFacts, std::move(envelope), outbox);
}

void Client::Handle(Instant now, PeerId from, const Message& message, Outbox& outbox) {
  const auto* wire = std::get_if<Wire>(&message);
  if (wire == nullptr) return;
  heard_[from.channel] = now;
  const std::optional<Message> reply = conversations_.Receive(now, from, *wire, outbox);
  if (reply.has_value()) OnReply(now, *std::get<Wire>(*reply).envelope, outbox);
  Divert(now, outbox);
}

void Client::OnReply(Instant now, const pb::Envelope& envelope, Outbox& outbox) {
  switch (envelope.body_case()) {
    case pb::Envelope::kCommandReply:
      return OnCommandReply(now, envelope.command_reply(), outbox);
    case pb::Envelope::kBatchOpened:
      return OnBatchOpened(envelope.batch_opened(), outbox);
    case pb::Envelope::kAppended:
      return OnAppended(envelope.appended(), outbox);
    case pb::Envelope::kReadReply:
      if (!envelope.read_reply().details().empty()) return OnDetails(envelope.read_reply());
      return OnRead(now, envelope.read_reply(), envelope.epoch(), outbox);
    case pb::Envelope::kValuesReply:
      return OnValues(envelope.values_reply());
    case pb::Envelope::kRefused:  // R215
      checker_.OnLost(plan_.index);
      reported_ = true;
      [[fallthrough]];
    case pb::Envelope::kPruneReply:
      pruning_ = false;
      return;
    case pb::Envelope::kEstimated:
      return;
    default:
      ++counters_["client_unexpected"];
  }
}

void Client::OnCommandReply(Instant now, const pb::CommandReply& reply, Outbox& outbox) {
  if (intake_.empty() && !reply.state().ventilator().intake().empty() &&
      !reply.state().sink().facts().empty()) {
    intake_ = reply.state().ventilator().intake();
    facts_ = reply.state().sink().facts();
    Reconnect(now, Channel::kIntake, intake_, outbox);
    Reconnect(now, Channel::kFacts, facts_, outbox);
    return AskIntake(outbox);
  }
  for (const pb::BatchProgress& batch : reply.batches()) {  // R152
    if (plan_.may_be_lost && LacksSeal(batch.wait_kind(), now - unsealed_at_)) sealed_ = false;
    if (batch.waiting().empty() == (batch.wait_kind() == pb::WAIT_NONE)) continue;
    checker_.Fail("the kind does not fit the reason for waiting: " + batch.waiting());
  }
  for (const pb::BatchState& state : reply.states()) {
    if (state.batch() != batch_ || batch_ == 0) continue;
    checker_.OnState(plan_.index, state);
    // A controller that has lost its book needs the start and the cancel again.
    started_ = state.started() || (started_ && IsEnd(state.phase()));
    cancelled_ = state.generation() > 0 || (cancelled_ && IsEnd(state.phase()));
    if (plan_.may_be_lost && IsEnd(state.phase())) OnEnded(now);
  }
  if (reply.request() == pb::Command::STATUS || reply.request() == pb::Command::REPORT) {
    OnKnown(now, !reply.no_such_batch());
  }
  if (reply.has_report()) OnReport(now, reply.report());
}

// A ventilator may lose its manifest before its controller has heard of the batch.
void Client::OnKnown(Instant now, bool known) {
  const bool lacks_only_report = read_again_ && checker_.IsReportLost(batch_);
  if (known || (!plan_.may_be_lost && !lacks_only_report) || batch_ == 0) {
    nobodys_since_ = kNever;
    return;
  }
  nobodys_since_ = std::min(nobodys_since_, now);
  if (!disowned_ && now - nobodys_since_ < kLostWait) return;
  if (plan_.may_be_lost) checker_.OnLost(plan_.index);
  reported_ = true;
}

// R96: the controller knows best whether a batch is over.
void Client::OnEnded(Instant now) {
  if (ended_at_ == kNever) ended_at_ = now;
  if (read_again_ || now - ended_at_ < kLostWait) return;
  closed_ = sealed_ = read_again_ = true;
  closed_at_ = now;
}

void Client::OnReport(Instant now, const pb::BatchReport& report) {
  if (report.batch() != batch_ || !read_again_ || reported_) return;
  if (!report.complete() && now - closed_at_ < kReportWait) return;
  const bool may_be_unclosed = plan_.may_be_lost || report.summary().cancelled();
  const bool over = report.summary().closed() || (may_be_unclosed && report.final());
  if (!report.has_summary() || !over) return;
  checker_.OnReport(plan_.index, report);
  reported_ = true;
  reads_details_ = reads_values_ = !plan_.may_be_lost && !plan_.is_frugal;
  pruning_ = random_.Uniform(4) == 0 || plan_.prunes;
}

void Client::OnBatchOpened(const pb::BatchOpened& opened, Outbox& outbox) {
  if (opened.batch() == 0) {
    checker_.Fail("a batch was refused: " + opened.error());
    return;
  }
  if (plan_.may_be_lost && batch_ != 0) return;
  if (batch_ == 0) awaits_intake_ = false;
  batch_ = opened.batch();
  ++counters_["client_opened"];
  checker_.OnBatchIs(batch_, plan_.index);
  if (!sealed_) Append(outbox);
}

void Client::OnAppended(const pb::Appended& appended, Outbox& outbox) {
  if (appended.batch() != batch_) return;
  if (!appended.error().empty()) {
    disowned_ = plan_.may_be_lost;
    if (disowned_ || sealed_) return;  // A repeated seal may arrive after the batch's end.
    if (!plan_.cancel_after.has_value() && !plan_.MayHalt() && !plan_.clumsy &&
        plan_.after.empty()) {
      checker_.Fail("append was refused: " + appended.error());
    }
    return;
  }
  checker_.OnAppendAcked(plan_.index, appended.tasks());
  const bool went_on = std::exchange(appended_, appended.tasks()) != appended.tasks();
  if (went_on) awaits_intake_ = false;
  sealed_ = sealed_ || appended.sealed();
  if (went_on && !sealed_ && appended.room_bytes() > 0) Append(outbox);
}

void Client::OnRead(Instant now, const pb::ReadReply& reply, uint64_t epoch, Outbox& outbox) {
  if (reply.request() != request_ || reply.batch() != batch_ || read_again_) return;
  const bool has_more = reply.rows_size() > 0 || (plan_.is_frugal && reply.more());
  ++request_;
  const bool is_erased = reply.error_kind() == pb::UNKNOWN_BATCH && checker_.MayBeErased(batch_);
  if (is_erased || reply.error().find("deleted (disk space") != std::string::npos) {  // R68
    const bool reads = request_ > 2 && (!closed_ || cursor_ > 0);
    checker_.OnForgotten(plan_.index, reads);
    closed_ = sealed_ = read_again_ = true;
    closed_at_ = now;
    return Command(pb::Command::REPORT, outbox);
  }
  if (reply.lost()) {  // R110
    checker_.OnPlaceLost();
    UsePages(unused_.size());
    cursor_ = used_ = mark_ = 0;
    return;
  }
  if (reply.error().empty() && reply.next() > cursor_) sink_epoch_ = epoch, mark_ = reply.mark();
  cursor_ = std::max<uint64_t>(reply.next(), cursor_);
  unused_.push_back(reply);
  for (const pb::TerminalRow& row : reply.rows()) {
    if (row.part() || !plan_.keeps_order) continue;
    received_.Add(row.task());
    received_at_ = now;
  }
  if (!plan_.reports_used || closed_ || reply.has_closed()) UsePages(unused_.size());
  if (!reply.has_closed()) {
    if (has_more) Read(outbox);
    return;
  }
  checker_.OnClosed(plan_.index, reply.closed());
  if (closed_) {
    checker_.OnAllRowsAgain(plan_.index, reply.has_gaps());
    read_again_ = true;
    return Command(pb::Command::REPORT, outbox);
  }
  closed_ = sealed_ = true;
  closed_at_ = now;
  cursor_ = mark_ = 0;
  read_again_ = plan_.is_frugal;
  read_again_ ? Command(pb::Command::REPORT, outbox) : Read(outbox);
}

// A killed reader loses the pages that it has not passed on, so the sink must still have them. R189
void Client::UseOrLosePages(Instant now) {
  if (unused_.empty()) return;
  if (plan_.keeps_order) {
    const auto is_printed = [this](const pb::TerminalRow& row) { return row.task() < Turn(); };
    while (!unused_.empty() && std::ranges::all_of(unused_.front().rows(), is_printed)) UsePages(1);
    if (unused_.empty() || now - received_at_ < kStuckAfter) return;
    ++counters_["reader_stuck"];
    return UsePages(unused_.size());
  }
  if (!OneIn(random_, 4)) return UsePages(1 + random_.Uniform(unused_.size()));
  ++counters_["reader_killed"];
  unused_.clear();
  cursor_ = used_, mark_ = 0;
  ++request_;
}

uint64_t Client::Turn() const {
  return received_.Contains(0) ? received_.ranges().begin()->second : 0;
}

void Client::UsePages(size_t pages) {
  for (; pages > 0; --pages, unused_.pop_front()) {
    pb::ReadReply& page = unused_.front();
    used_ = std::max<uint64_t>(used_, page.next());
    for (pb::TerminalRow& row : *page.mutable_rows()) {
      for (uint64_t more = row.more() + 1; more > 0; --more, row.set_task(row.task() + 1)) {
        if (!closed_) {
          checker_.OnRow(plan_.index, row);
        } else if (!row.part()) {
          checker_.OnRowAgain(plan_.index, row, page.has_gaps());
        }
      }
    }
  }
}

}  // namespace fanmill::sim
