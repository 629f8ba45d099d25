#include "lib/daemon/flags.h"

#include <spdlog/sinks/stdout_sinks.h>
#include <spdlog/spdlog.h>

#include <algorithm>
#include <cstdio>
#include <mutex>
#include <string_view>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "lib/core/duration_text.h"
#include "lib/core/limits.h"
#include "lib/core/printable.h"
#include "lib/daemon/help.h"
#include "lib/daemon/man_page.h"
#include "lib/daemon/option_text.h"
#include "lib/net/own_cluster.h"
#include "lib/os/process.h"

namespace fanmill {
namespace {

constexpr size_t kMessageBytesMax = 2000;
constexpr std::string_view kUnits = "KMGT";

std::optional<uint64_t> ParseBytes(std::string text) {
  int shift = 0;
  if (!text.empty()) {
    const size_t unit = kUnits.find(absl::ascii_toupper(static_cast<unsigned char>(text.back())));
    if (unit != kUnits.npos) {
      shift = 10 * static_cast<int>(unit + 1);
      text.pop_back();
    }
  }
  uint64_t count = 0;
  if (!absl::SimpleAtoi(text, &count) || count > (UINT64_MAX >> shift)) return std::nullopt;
  return count << shift;
}

// In the largest unit that is exact.
std::string BytesText(uint64_t bytes) {
  for (size_t unit = kUnits.size(); unit > 0 && bytes > 0; --unit) {
    const uint64_t each = uint64_t{1} << (10 * unit);
    if (bytes % each == 0) return absl::StrCat(bytes / each, std::string(1, kUnits[unit - 1]));
  }
  return absl::StrCat(bytes);
}

}  // namespace

bool ReadNumber(std::string& text, uint64_t least, uint64_t most) {
  uint64_t number = 0;
  if (!absl::SimpleAtoi(text, &number) || number < least || number > most) return false;
  text = absl::StrCat(number);
  return true;
}

CLI::Validator Number(uint64_t least, uint64_t most) {
  const std::string range = absl::StrCat(least, " to ", most);
  const auto read = [least, most, range](std::string& text) {
    if (ReadNumber(text, least, most)) return std::string();
    return absl::StrCat("'", Printable(text, kTypedBytesShown), "' is not a number from ", range);
  };
  return CLI::Validator(read, range);
}

CLI::Validator Bytes(uint64_t least, uint64_t most) {
  const auto read = [least, most](std::string& text) {
    const std::optional<uint64_t> bytes = ParseBytes(text);
    if (!bytes.has_value() || *bytes < least || *bytes > most) {
      return absl::StrCat(
          "'", Printable(text, kTypedBytesShown),
          "' is not a size: write a number of bytes, or one with K, M, G or T, such as 64M, from ",
          BytesText(least), " to ", BytesText(most));
    }
    text = absl::StrCat(*bytes);
    return std::string();
  };
  return CLI::Validator(read, "");
}

CLI::Option* AddDuration(CLI::App& app, const std::string& name, Duration& to, Duration least,
                         const std::string& text) {
  const auto check = [least](const std::string& typed) {
    const Duration duration = ParseDuration(typed).value_or(Duration::min());
    if (duration >= least) return std::string();
    return absl::StrCat("'", Printable(typed, kTypedBytesShown), "' is not a duration of at least ",
                        FormatDuration(least), "; write one such as 30s, 10m or 1h");
  };
  const auto take = [&to](const std::string& typed) { to = ParseDuration(typed).value_or(to); };
  return app.add_option_function<std::string>(name, take, text)
      ->check(check)
      ->type_name("DURATION");
}

std::string Explained(const CLI::ParseError& error) {
  const std::string said = error.what();
  if (dynamic_cast<const CLI::ArgumentMismatch*>(&error) != nullptr) {
    if (absl::EndsWith(said, " missing")) {
      return absl::StrCat(said.substr(0, said.find(':')), " needs a value");
    }
    if (absl::StrContains(said, "At Most 1 required")) {
      return absl::StrCat(said.substr(0, said.find(':')), " is given more than once");
    }
    if (absl::EndsWith(said, " flag override")) {
      const std::string name = said.substr(0, said.find(' '));  // without its dashes
      return absl::StrCat(name.size() == 1 ? "-" : "--", name, " takes no value");
    }
  }
  if (dynamic_cast<const CLI::ExtrasError*>(&error) != nullptr) {
    const std::string extra = said.substr(said.find(": ") + 2);
    return extra.starts_with("-") ? absl::StrCat("unknown option ", extra)
                                  : absl::StrCat("unexpected argument: ", extra);
  }
  if (dynamic_cast<const CLI::RequiredError*>(&error) != nullptr) {
    return said == "A subcommand is required"
               ? "COMMAND is missing"
               : absl::StrReplaceAll(said, {{" is required", " is missing"}});
  }
  if (dynamic_cast<const CLI::ExcludesError*>(&error) != nullptr) {
    return absl::StrReplaceAll(said, {{" excludes ", " cannot be combined with "}});
  }
  return said;
}

std::string UnknownOption(const CLI::ParseError& error, const CLI::App& app) {
  if (dynamic_cast<const CLI::ExtrasError*>(&error) == nullptr) return "";
  const std::vector<std::string> unknown = app.remaining();
  return unknown.empty() ? "" : unknown[0];
}

std::string WhatToDo(const CLI::App& command, const std::string& unknown_option) {
  const std::string similar = SimilarOption(command, unknown_option);
  return similar.empty() ? absl::StrCat("see ", FullNameOf(command, " "), " --help")
                         : absl::StrCat("did you mean ", similar, "?");
}

void RefuseValuesOfFlags(CLI::App& app) {
  for (CLI::Option* option : app.get_options()) {
    if (option->get_items_expected_max() == 0) option->disable_flag_override();
  }
  for (CLI::App* subcommand : app.get_subcommands({})) RefuseValuesOfFlags(*subcommand);
}

CLI::Option* OneOf(CLI::Option* option, const std::vector<std::string>& words) {
  const auto check = [words](const std::string& text) {
    if (std::find(words.begin(), words.end(), text) != words.end()) return std::string();
    return absl::StrCat("'", Printable(text, kTypedBytesShown), "' is not one of ",
                        absl::StrJoin(words, ", "));
  };
  return option->check(check)->type_name(absl::StrJoin(words, "|"));
}

std::string NotEmpty(const std::string& text) {
  return text.empty() ? "the value is empty; is a shell variable unset?" : "";
}

std::string FitsName(const std::string& text) {
  if (text.size() > kNameBytesMax) {
    return absl::StrCat("the name must have at most ", kNameBytesMax, " bytes");
  }
  return IsUtf8(text)
             ? ""
             : absl::StrCat("the name '", Printable(text, kTypedBytesShown), "' is not UTF-8 text");
}

std::string NamesFile(const std::string& text) {
  return text == "-" ? "a file name is needed here; for a stream, use /dev/stdout or /dev/stderr"
                     : NotEmpty(text);
}

void AddCommonFlags(CLI::App& app, CommonFlags& flags) {
  BeginGroup(app, kClusterOptions);
  app.add_option("--key", flags.key_file,
                 "key file of the cluster, from fanmill keygen: encrypts all connections, and "
                 "rejects processes without the key")
      ->envname("FANMILL_KEY")
      ->check(NotEmpty)
      ->type_name("FILE");
  app.add_flag(
      "--insecure-network", flags.insecure_network,
      "use addresses that other machines can reach without a key; any of them can then run code "
      "here");
  BeginGroup(app, kGeneralOptions);
  app.add_option("--log", flags.log_file,
                 "append all output to FILE instead of stdout and stderr. On SIGHUP, the process "
                 "opens the file again, for logrotate")
      ->check(NamesFile)
      ->type_name("FILE");
  OneOf(app.add_option("--log-level", flags.log_level, "how much to log"),
        {"trace", "debug", "info", "warn", "error", "off"})
      ->envname("FANMILL_LOG")
      ->capture_default_str();
  app.add_flag("--trace-messages", flags.trace_messages,
               "log every message and the pair of sockets that it passes; task numbers in it count "
               "from 0");
  AddHelp(app);
  app.set_version_flag("--version", absl::StrCat(flags.program, " ", Version()),
                       "show the version");
  AddManPageFlag(app);
}

CLI::Option* AddControllerOption(CLI::App& app, std::string& controller) {
  return app
      .add_option("--controller", controller,
                  "address of the controller: HOST[:PORT], [IPV6]:PORT or ipc:///PATH")
      ->envname("FANMILL_CONTROLLER")
      ->default_str(absl::StrCat("of your own cluster, else ", kUsualController))
      ->check(NotEmpty)
      ->type_name("ADDRESS");
}

void AddControllerFlag(CLI::App& app, CommonFlags& flags) {
  BeginGroup(app, kClusterOptions);
  AddControllerOption(app, flags.controller);
}

std::optional<int> ParseCommandLine(CLI::App& app, int argc, char** argv) {
  RefuseValuesOfFlags(app);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    if (error.get_exit_code() == 0) return app.exit(error);  // --help and --version
    std::fprintf(stderr, "%s: %s; %s\n", app.get_name().c_str(),
                 Printable(Explained(error), kMessageBytesMax).c_str(),
                 WhatToDo(app, UnknownOption(error, app)).c_str());
    return kUsageExitCode;
  }
  return std::nullopt;
}

void StartLogging(const CommonFlags& flags) {
  static std::mutex one_at_a_time;  // spdlog throws when somebody makes the same one meanwhile
  const std::lock_guard lock(one_at_a_time);
  if (spdlog::get(flags.program) != nullptr) return;
  spdlog::set_default_logger(spdlog::stderr_logger_mt(flags.program));
  spdlog::set_pattern("time=%Y-%m-%dT%H:%M:%S.%f%z level=%l program=%n pid=%P %v");
  spdlog::set_level(spdlog::level::from_str(flags.log_level));
}

absl::StatusOr<std::unique_ptr<Sockets>> OpenSockets(const CommonFlags& flags) {
  ShareOneHeap();
  SocketsOptions options;
  options.insecure_network = flags.insecure_network;
  options.key = flags.key;
  return Sockets::Open(std::move(options));
}

int Complain(const CommonFlags& flags, const absl::Status& status) {
  std::fprintf(stderr, "%s: %s\n", flags.program.c_str(), std::string(status.message()).c_str());
  return absl::IsInvalidArgument(status) ? kUsageExitCode : kUnableExitCode;
}

}  // namespace fanmill
