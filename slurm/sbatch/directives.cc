#include "slurm/sbatch/directives.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "lib/core/byte_order_mark.h"
#include "lib/core/printable.h"

namespace fanmill::slurm {
namespace {

// Returns "" for a valid script.
std::string WhyNoScript(const std::string& script) {
  if (script.size() > kScriptBytesMax) return "is larger than 4 MiB; move its data into a file";
  if (script.empty()) return "is empty; name a script, or use --wrap";
  if (script.find('\0') != std::string::npos)
    return "has NUL bytes; save it as UTF-8, or run a program with --wrap";
  if (script.starts_with(kByteOrderMark))
    return "has a byte order mark before its #!; remove it with dos2unix";
  if (!script.starts_with("#!"))
    return "does not start with #!; add a first line such as #!/bin/sh";
  if (absl::StrContains(script, "\r\n"))
    return "has DOS line ends (\\r\\n); convert it with dos2unix";
  if (script.find('\r') < script.find('\n'))
    return "has old Mac line ends (\\r); convert it with mac2unix";
  return "";
}

// Removes the next word from the line. Returns "" at its end or at a comment, and nullopt for an
// open quote. A backslash escapes any character but white space, also within quotes.
std::optional<std::string> TakeWord(absl::string_view& line) {
  line = absl::StripLeadingAsciiWhitespace(line);
  std::string word;
  char quote = 0;
  for (bool is_escaped = false; !line.empty(); line.remove_prefix(1)) {
    const char next = line[0];
    if (quote == 0 && (absl::ascii_isspace(next) || (next == '#' && !is_escaped))) break;
    const bool is_quote = quote == 0 ? next == '"' || next == '\'' : next == quote;
    if (std::exchange(is_escaped, false) || (!is_quote && next != '\\')) {
      word += next;
    } else if (is_quote) {
      quote = quote == 0 ? next : '\0';
    } else {
      is_escaped = true;
    }
  }
  return quote == 0 ? std::optional(word) : std::nullopt;
}

}  // namespace

absl::StatusOr<Directives> ReadDirectives(const std::string& script) {
  if (const std::string why = WhyNoScript(script); !why.empty())
    return absl::InvalidArgumentError("the script " + why);
  Directives directives;
  Words words;
  size_t number = 0;
  for (absl::string_view line : absl::StrSplit(script, '\n')) {
    ++number;
    const absl::string_view text = absl::StripLeadingAsciiWhitespace(line);
    if (!text.empty() && text[0] != '#') break;
    directives.has_foreign |= absl::StartsWith(line, "#PBS") || absl::StartsWith(line, "#BSUB");
    if (!absl::ConsumePrefix(&line, "#SBATCH") && !absl::ConsumePrefix(&line, "#SLURM")) continue;
    for (auto word = TakeWord(line); word != ""; word = TakeWord(line)) {
      if (!word.has_value()) {
        return absl::InvalidArgumentError(
            absl::StrCat("line ", number, " of the script has an open quote; close it"));
      }
      words.push_back(*word);
    }
  }
  absl::StatusOr<Options> options = Options::Parse(*FindCommand("sbatch"), std::move(words));
  if (!options.ok()) return options.status();
  if (!options->operands().empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "'", Printable(options->operands()[0], kTypedBytesShown),
        "' in an #SBATCH line is not an option; write --NAME=VALUE, and start a comment with #"));
  }
  directives.options = *std::move(options);
  return directives;
}

}  // namespace fanmill::slurm
