#include "lib/command/strict_shell.h"

#include <algorithm>
#include <initializer_list>

#include "lib/command/like_dash.h"
#include "lib/command/shell_context.h"
#include "lib/command/shell_quote.h"
#include "lib/command/shell_words.h"
#include "lib/command/strict_traps.h"
#include "lib/core/retry_on.h"

namespace fanmill {
namespace {

constexpr int kLastExitCode = 255;
constexpr size_t kArgumentBytesMax = (128 << 10) - 1;  // the limit of Linux

// Bash gets the script, kJudge and the prelude as arguments, so that its messages have the line
// numbers of the script.
constexpr char kRun[] = R"sh(_fm_judge=$1; eval "shift 2; $2"; eval "${_fm_main-$_fm_script}")sh";

// Returns a last command, which lets the traps see the last pipe.
std::string EndOfScript(const std::string& on_success) {
  return "\n_fm_script+=$'\\n\\ncase $? in 0) " + on_success + ";; *) _fm end $?; esac'";
}

// Returns true if the shell may act on one of the signs. "$((" and "||" are no such signs.
bool HasSign(std::string_view script, std::initializer_list<std::string_view> signs) {
  return std::ranges::any_of(signs, [script](std::string_view sign) {
    ShellContext context;
    size_t read = 0;
    for (size_t at = script.find(sign); at != script.npos; at = script.find(sign, at + 1)) {
      context.Read(script.substr(read, at - read));
      read = at;
      const std::string_view rest = script.substr(at);
      if (rest.starts_with("||") || (sign == "$(" && rest.starts_with("$(("))) {
        ++at;
      } else if (!context.IsLiteral()) {
        return true;
      }
    }
    return false;
  });
}

std::string_view Trimmed(std::string_view script) {
  script = script.substr(0, script.find_last_not_of(" \t\n;") + 1);
  return script.substr(std::min(script.find_first_not_of(" \t\n"), script.size()));
}

// Returns false if the script is one command, or a chain of them with && or ||.
bool HasSeveralCommands(std::string_view script) {
  return HasSign(Trimmed(script), {"|", ";", "\n", "$(", "`", "<(", ">(", "wait"});
}

// Returns true if the exit code of the script tells all.
bool IsOneCommand(std::string_view script) {
  return !HasSeveralCommands(script) && !Has(script, "||") &&
         !HasSign(script, {"&&", "(", "!", "eval", ". ", "source "});
}

// Returns true if the script starts one program in a way that all shells read alike.
bool IsPlainCall(std::string_view script) {
  constexpr std::string_view kBuiltins =
      " alias bind builtin caller cd command compgen complete compopt coproc declare dirs disown "
      "echo enable exec exit export fc getopts hash help history jobs kill let local logout "
      "mapfile "
      "popd printf pushd read readarray readonly return set shift shopt suspend test time times "
      "trap type typeset ulimit umask unset ";
  script = Trimmed(script);
  const std::string first(script.substr(0, script.find_first_of(" \t")));
  return IsOneCommand(script) && !HasSign(script, {"$", "<<", "[", "~", "&>", ">& "}) &&
         first.find_first_of("='\"\\<>{") == first.npos && !Has(kBuiltins, " " + first + " ");
}

// Returns true if the script reads $? outside of the cures that the errors name.
bool ReadsExitCode(std::string_view script) {
  for (size_t at = script.find("$?"); at != script.npos; at = script.find("$?", at + 1)) {
    if (!script.substr(0, at).ends_with("|| [ ")) return true;
  }
  return Has(script, "PIPESTATUS");
}

bool MayTrace(std::string_view script) {
  for (size_t at = script.find("set -"); at != script.npos; at = script.find("set -", at)) {
    at = script.find_first_of("x;\n", at);
    if (at != script.npos && script[at] == 'x') return true;
  }
  return false;
}

// A script that exceeds one argument arrives in the last nine, which SCRIPT joins and runs.
void JoinScriptParts(std::vector<std::string>& argv) {
  constexpr size_t kParts = 9;
  if (argv.size() < 4 + kParts || !argv[2].ends_with("$1$2$3$4$5$6$7$8$9\"")) return;
  argv[2].clear();
  for (size_t i = argv.size() - kParts; i < argv.size(); ++i) argv[2] += argv[i];
  argv.resize(argv.size() - kParts);
}

// Inserts the script behind $0, in as many arguments as it needs. Returns the commands that move
// them into $_fm_script.
std::string PassScript(std::string_view text, std::vector<std::string>& argv) {
  std::string code = "_fm_script=";
  int count = 0;
  for (; !text.empty(); text.remove_prefix(std::min(text.size(), kArgumentBytesMax))) {
    argv.emplace(argv.begin() + 4 + count, text.substr(0, kArgumentBytesMax));
    code += "${" + std::to_string(++count) + "}";
  }
  return code + "; shift " + std::to_string(count) + "; ";
}

}  // namespace

void AddStartVariables(const std::vector<std::string>& argv, std::vector<std::string>& env) {
  const auto is_locale = [](const std::string& entry) { return entry.starts_with("LC_ALL="); };
  if (argv.size() > 1 && argv[0] == kSystemBash && argv[1] == "--posix" &&
      std::ranges::none_of(env, is_locale))
    env.insert(env.end(), {"LC_ALL=C", "_fm_locale=1"});
}

std::string_view WithoutScriptReports(std::string_view err) {
  while (!err.empty()) {
    const size_t begin = err.substr(0, err.size() - 1).rfind('\n') + 1;  // npos + 1: the first line
    if (!err.substr(begin).starts_with(kScriptReport)) break;
    err = err.substr(0, begin);
  }
  return err;
}

bool MayHideFailure(std::string_view script) {
  return HasSeveralCommands(script) || HasSign(script, {"$", "echo -e"});
}

StrictShell::StrictShell(const v1::Spec& spec) {
  for (int code = 1; spec.has_ok_exit() && code <= kLastExitCode; ++code) {
    if (!IsOkExit(spec, code)) continue;
    ok_codes_ += " " + std::to_string(code);
    if (code == failure_code_ && code < kLastExitCode) ++failure_code_;
  }
}

std::vector<std::string> StrictShell::Wrap(std::vector<std::string> argv,
                                           bool has_system_bash) const {
  if (argv.size() < 3 || argv[1] != "-c") return argv;
  JoinScriptParts(argv);
  if (argv.size() == 3) argv.push_back(argv[0]);
  const bool is_sh = !argv[0].ends_with("bash");
  const std::string script = argv[2];
  const size_t given = argv.size();
  if (is_sh && ok_codes_.empty() && script.size() <= kArgumentBytesMax && IsPlainCall(script)) {
    argv[0] = "/bin/sh";  // It starts faster.
    return argv;
  }
  std::string prelude = is_sh ? LikeDash(script) : "";
  if (ok_codes_.empty() && IsOneCommand(script) && !HasSign(script, {"time "})) {
    argv.insert(argv.begin() + 4, {"", prelude + "\nset -u"});
    argv[2] = PassScript(script, argv) + kRun;
  } else {
    const MarkedScript marked = MarkScript(script, is_sh);
    argv.insert(argv.begin() + 4, {strict_traps::kJudge, prelude + Traps(script, marked)});
    argv[2] = PassScript(marked.text, argv) + kRun;
  }
  if (!is_sh) return argv;
  const std::string reserved = ReservedVariables(script);
  // With these options, bash reads no file and no function of the caller, like /bin/sh.
  if (has_system_bash && reserved.empty()) {
    argv[0] = kSystemBash;
    argv[1] = "-pc";
    argv.insert(argv.begin() + 1, "--posix");
    return argv;
  }
  const std::string launch = "! command -v bash >/dev/null || exec " +
                             (reserved.empty() ? "" : "env " + reserved) + "bash --posix -pc " +
                             ShellQuote(argv[2]) + R"( "$0" "$@"; shift )" +
                             std::to_string(argv.size() - given) + "; ";
  argv[0] = "/bin/sh";
  argv[2] = PassScript(script, argv) + launch + WithoutBash(script);
  return argv;
}

// Each part costs time, so a script gets only those that it may need.
std::string StrictShell::Traps(std::string_view text, const MarkedScript& marked) const {
  std::string code = "\n_fm_ok=' 0" + ok_codes_ + " ' _fm_code=" + std::to_string(failure_code_);
  code += IsOneCommand(text) ? " _fm_reports=" : " _fm_reports=1";
  // `wait -n` answers with 127. The closed stderr keeps the traps out of `set -x`.
  code += Has(text, "wait -") ? " _fm_not_found=0" : " _fm_not_found=127";
  code += ReadsExitCode(text) ? " _fm_reads=1" : " _fm_reads=";
  code += MayTrace(text) ? " _fm_hide=' 2>&-'; exec 87>&2" : " _fm_hide=";
  const bool checks_end = !ok_codes_.empty() || Has(text, "<<");
  const bool sources = HasSign(text, {". ", "source "});
  const bool awaits = Has(marked.text, " 84>&-");
  const bool reads_last_word = Has(text, "$_") || Has(text, "${_");
  std::string on_exit = sources ? strict_traps::kExplainAbort : "";
  if (checks_end) on_exit += strict_traps::kCheckEnd;
  std::string more = reads_last_word ? " _fm_word=$_" : "";
  if (awaits) {
    code += strict_traps::kAwait;
    more += strict_traps::kLendPipe;
    on_exit += strict_traps::kCloseAndAwait;
  }
  if (!on_exit.empty()) {
    code += "\ntrap " + ShellQuote("{ _fm_exit=$? _fm_at=$((_fm_n - 1))" + on_exit + "; }") +
            "\"$_fm_hide\" EXIT";
  }
  // The last command must not complete an unfinished one. The script may replace the EXIT trap.
  if (!marked.is_unfinished) {
    code += EndOfScript(std::string(awaits && Has(text, "trap") ? "_fm_await; " : "") +
                        (checks_end ? "exit" : ""));
  }
  if (Has(marked.text, "_fm_answer")) code += strict_traps::kAnswer;
  if (reads_last_word) more += R"(; : "$_fm_word")";
  if (sources || HasSign(text, {"set +", "eval "})) more += strict_traps::kNoteSet;
  if (Has(text, "wait")) {
    code += strict_traps::kWait;
    more += strict_traps::kNoteJob;
  }
  return code + "\n_fm_more=" + ShellQuote(more) + strict_traps::kWatch;
}

// `set -e` cannot go on after a code of ok-exit, so only a single command may end with one.
std::string StrictShell::WithoutBash(std::string_view text) const {
  const std::string fail = "exit " + std::to_string(failure_code_);
  std::string code = "command set -o pipefail 2>/dev/null";
  if (HasPipe(text)) {
    code +=
        " || { echo 'fanmill: cannot check the pipe of this script, because bash is missing and "
        "/bin/sh lacks pipefail; install bash, or add shell = \"/bin/sh\" to ignore failures' "
        ">&2; " +
        fail + "; }";
  }
  if (ok_codes_.empty()) return code + R"(; set -eu; eval "$_fm_script")";
  code +=
      "; trap 'case \"" + ok_codes_ +
      " \" in *\" $? \"*) echo \"fanmill: the script has stopped early; without bash, ok-exit "
      "applies only to a script of one command. Install bash, or write COMMAND || true\" >&2; " +
      fail + "; esac' EXIT; ";
  return code + (HasSeveralCommands(text)
                     ? R"(set -eu; eval "$_fm_script")"
                     : R"(set -u; eval "$_fm_script"; _fm_code=$?; trap - EXIT; exit $_fm_code)");
}

}  // namespace fanmill
