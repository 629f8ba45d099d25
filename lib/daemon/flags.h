// What every executable of the cluster has on its command line and in its environment, and what it
// does with it before anything else: logging, the key, the sockets, complaints.
#ifndef FANMILL_LIB_DAEMON_FLAGS_H_
#define FANMILL_LIB_DAEMON_FLAGS_H_

#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "lib/core/instant.h"
#include "lib/net/sockets.h"

namespace fanmill {

inline constexpr int kUsageExitCode = 2;
inline constexpr int kUnableExitCode = 5;

struct CommonFlags {
  std::string program;     // "fanmill-sink"
  std::string controller;  // empty: as FindCluster says
  bool is_guess = false;   // the user named no cluster: it may not be another user's
  std::string log_file;    // empty: stdout and stderr stay as they are
  std::string log_level = "info";
  std::string key_file;
  std::optional<KeyPair> key;  // from key_file, by ReadKey
  bool insecure_network = false;
  bool trace_messages = false;
};

// The parser's words where they are clear, and our own where they are not.
std::string Explained(const CLI::ParseError& error);
// Returns the first word that no command accepts, or "" if the error is another one.
std::string UnknownOption(const CLI::ParseError& error, const CLI::App& app);
// Returns the advice that ends an error message: a similar option, or where the help is.
std::string WhatToDo(const CLI::App& command, const std::string& unknown_option);

// From now on --flag=VALUE is refused, in all subcommands too: most of what people mean by it would
// be taken for yes. To be called when all options are there.
void RefuseValuesOfFlags(CLI::App& app);

// The option takes one of these words: whoever gives another, and whoever asks for help, is told
// so.
CLI::Option* OneOf(CLI::Option* option, const std::vector<std::string>& words);

// A check of options: no empty text, which most often is a variable of the shell that is not set.
std::string NotEmpty(const std::string& text);
std::string NamesFile(const std::string& text);  // likewise, and no "-"
// A check of names that the messages of the cluster carry: UTF-8, and no more than kNameBytesMax.
std::string FitsName(const std::string& text);

// Reads a decimal number from `least` to `most`. Every option with an integer needs it: the parser
// itself takes 010 for 8, and 0x10 for 16.
CLI::Validator Number(uint64_t least, uint64_t most);
// Likewise, for a check with an error text of its own: writes the number to `text` without zeros in
// front. Returns false if there is none.
bool ReadNumber(std::string& text, uint64_t least, uint64_t most);

// Reads how many bytes: 100000000, 64M or 2G (steps of 1024), no fewer and no more than these.
CLI::Validator Bytes(uint64_t least, uint64_t most);

// Adds an option that takes a duration of at least `least`, and writes it to `to`.
CLI::Option* AddDuration(CLI::App& app, const std::string& name, Duration& to, Duration least,
                         const std::string& text);

// --log, --log-level, --key, --insecure-network, --trace-messages, --version, --man-page.
void AddCommonFlags(CLI::App& app, CommonFlags& flags);
void AddControllerFlag(CLI::App& app, CommonFlags& flags);
// Adds --controller to the group that `app` is at. Returns the option.
CLI::Option* AddControllerOption(CLI::App& app, std::string& controller);

// An exit code when there is nothing left to do: help was asked for, or the usage is wrong.
std::optional<int> ParseCommandLine(CLI::App& app, int argc, char** argv);

// From now on spdlog writes one key=value line for each event to stderr. Repeated it does nothing.
void StartLogging(const CommonFlags& flags);

// With the key of `flags`, if there is one.
absl::StatusOr<std::unique_ptr<Sockets>> OpenSockets(const CommonFlags& flags);

// "fanmill-sink: MESSAGE" on stderr; returns the exit code that belongs to the status.
int Complain(const CommonFlags& flags, const absl::Status& status);

}  // namespace fanmill

#endif  // FANMILL_LIB_DAEMON_FLAGS_H_
