// fanmill usage: prints the work of the ended batches of each owner. R235
#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/civil_time.h"
#include "lib/client/connection.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/report/timing_report.h"
#include "lib/terminal/command.h"
#include "lib/terminal/stdout.h"

namespace fanmill::cli {
namespace {

constexpr absl::CivilDay kDayZero(1970, 1, 1);

struct UsageOptions {
  std::string since;
  std::string until;
  bool json = false;
};

// Returns the days since 1970, or nothing unless the text is such a date as YYYY-MM-DD.
std::optional<uint32_t> ParseDay(const std::string& text) {
  constexpr size_t kDateBytes = 10;
  absl::CivilDay day;
  if (text.size() != kDateBytes || !absl::ParseCivilTime(text, &day)) return std::nullopt;
  if (day < kDayZero || absl::FormatCivilTime(day) != text) return std::nullopt;
  return static_cast<uint32_t>(day - kDayZero);
}

std::string WhyNoDay(const std::string& text) {
  if (ParseDay(text).has_value()) return "";
  return absl::StrCat("'", Printable(text, kTypedBytesShown),
                      "' is not a date from 1970 on; write it like 2026-11-01");
}

std::string UsageLines(const pb::History& usage) {
  using Object = nlohmann::ordered_json;
  std::string lines;
  for (const pb::OwnerHistory& owner : usage.owners()) {
    for (const pb::UsageSum& sum : owner.usage()) {
      const Object line = {{"owner", owner.owner()},
                           {"batches", sum.batches()},
                           {"tasks", sum.tasks()},
                           {"slot_s", InSeconds(sum.slot_us())},
                           {"cpu_s", InSeconds(sum.cpu_us())},
                           {"gpu_s", InSeconds(sum.gpu_us())}};
      absl::StrAppend(&lines, line.dump(-1, ' ', false, Object::error_handler_t::replace), "\n");
    }
  }
  return lines;
}

std::string UsageTable(const pb::History& usage) {
  const auto name_of = [](const pb::OwnerHistory& owner) {
    return owner.owner().empty() ? "-" : Printable(owner.owner(), kNameBytesMax);
  };
  int width = sizeof "OWNER";
  for (const pb::OwnerHistory& owner : usage.owners()) {
    width = std::max(width, static_cast<int>(name_of(owner).size()));
  }
  std::string table = absl::StrFormat("%-*s %8s %12s %13s %13s %13s\n", width, "OWNER", "BATCHES",
                                      "TASKS", "SLOT_S", "CPU_S", "GPU_S");
  for (const pb::OwnerHistory& owner : usage.owners()) {
    for (const pb::UsageSum& sum : owner.usage()) {
      absl::StrAppendFormat(&table, "%-*s %8d %12d %13.1f %13.1f %13.1f\n", width, name_of(owner),
                            sum.batches(), sum.tasks(), InSeconds(sum.slot_us()),
                            InSeconds(sum.cpu_us()), InSeconds(sum.gpu_us()));
    }
  }
  return table;
}

int PrintUsage(const ClusterOptions& options, const UsageOptions& wanted) {
  const uint32_t since = ParseDay(wanted.since).value_or(0);
  const uint32_t until = ParseDay(wanted.until).value_or(UINT32_MAX);
  if (until <= since) {
    return Complain(absl::InvalidArgumentError(
        "--until must be later than --since, because its own day does not count"));
  }
  auto cluster = Connect(options);
  if (!cluster.ok()) return Complain(cluster.status());
  pb::Command command;
  command.set_verb(pb::Command::STATUS);
  command.mutable_usage_of()->set_since(since);
  command.mutable_usage_of()->set_until(until);
  const absl::StatusOr<pb::CommandReply> reply = (*cluster)->connection().Command(command);
  if (!reply.ok()) return Complain(reply.status());
  const pb::History& usage = reply->usage();
  if (since < usage.first_day()) {
    Say("the controller has deleted the usage before " +
        absl::FormatCivilTime(kDayZero + usage.first_day()) + ", so the sums lack it");
  }
  return PrintOut(wanted.json ? UsageLines(usage) : UsageTable(usage));
}

}  // namespace

void AddUsage(CommandSpec& app, CommandLine& line) {
  auto options = std::make_shared<UsageOptions>();
  CommandSpec* usage = app.AddSubcommand(
      "usage",
      "Show how much each owner has used the cluster.\n\n"
      "The command prints the batches, the tasks, and the seconds of slots, CPUs and GPUs. A batch "
      "counts when it has ended, for the day of its end in UTC. The sums outlast fanmill prune and "
      "restarts.");
  usage->option_group = kOutputOptions;
  usage->AddOption("--since", options->since, "count the batches that ended on this day or later")
      ->Check(WhyNoDay)
      ->ValueName("DATE")
      ->Default("no limit");
  usage->AddOption("--until", options->until, "count the batches that ended before this day")
      ->Check(WhyNoDay)
      ->ValueName("DATE")
      ->Default("no limit");
  usage->AddFlag("--json", options->json, "print a JSON object for each owner");
  usage->footer =
      "  fanmill usage\n"
      "  fanmill usage --since 2026-11-01 --until 2026-12-01 --json";
  usage->run = [&line, options] { return PrintUsage(line.cluster, *options); };
}

}  // namespace fanmill::cli
