// The strict shell, with the real shells of this machine. R288
#include "lib/command/strict_shell.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <string>
#include <vector>

#include "lib/command/shell_quote.h"
#include "lib/core/range_set.h"

namespace fanmill {
namespace {

using Words = std::vector<std::string>;

enum class Host { kWithBash, kWithBashInPath, kWithoutBash, kBusybox };

// Returns the script's output, and then its exit code.
std::string RunStrictly(const std::string& script, Host host = Host::kWithBash, int ok_code = 0,
                        const char* shell = "sh") {
  v1::Spec spec;
  RangeSet codes;
  codes.Add(ok_code);
  if (ok_code != 0) *spec.mutable_ok_exit() = codes.Pack();
  Words argv = StrictShell(spec).Wrap({shell, "-c", script}, host == Host::kWithBash);
  if (host == Host::kBusybox) {
    argv[0] = "sh";
    argv.insert(argv.begin(), "/bin/busybox");
  }
  const std::string line =
      (host >= Host::kWithoutBash ? "PATH=/none " : "") + ShellQuote(argv) + " 2>/dev/null";
  FILE* const pipe = popen(line.c_str(), "r");
  std::string out;
  for (int c = 0; (c = fgetc(pipe)) != EOF;) out += static_cast<char>(c);
  return out + std::to_string(WEXITSTATUS(pclose(pipe)));
}

TEST(StrictShell, StopsAtEachHiddenFailure) {
  for (const std::string script : {"false",
                                   "false | cat",
                                   ": $unset",
                                   ": $unset | cat",
                                   ": $(false)",
                                   ": $(false | cat)",
                                   "x=$(false)",
                                   ": $(: $(false | cat))",
                                   "(false | cat)",
                                   "{ false | cat; } >/dev/null",
                                   "f() { false | cat; }; f",
                                   "for i in 1; do false | cat; done",
                                   "(false; :) | cat",
                                   "if false | cat; then :; fi",
                                   "false | while read -r x; do :; done",
                                   "cat <(false)",
                                   "false & true & wait",
                                   "(case a in a) :;; esac); false | cat",
                                   "trap : EXIT; false | cat",
                                   ": $((1 / 0)) | cat",
                                   ": | cat; : $((1 / 0))",
                                   "set +e; : | cat; set -e; false"}) {
    for (const Host host : {Host::kWithBash, Host::kWithBashInPath}) {
      for (const std::string& whole : {script, script + "\necho late"}) {
        const std::string result = RunStrictly(whole, host);
        EXPECT_TRUE(result != "0" && !result.starts_with("late")) << whole << ": " << result;
      }
    }
  }
  EXPECT_EQ(RunStrictly("(exit 7) | cat"), "7");
  EXPECT_EQ(RunStrictly("echo a |"), "2");
  EXPECT_EQ(RunStrictly("echo {1,2}; (exit 7) | cat", Host::kWithBash, 0, "bash"), "1 2\n7");
}

TEST(StrictShell, KeepsRightScripts) {
  for (const char* script :
       {"yes | head -n 1", "if yes | grep -q y; then echo y; fi", "{ false || true; } | echo y",
        "x=$(false) || echo y", "echo $(yes | head -n 1)", "{ yes; yes; } | head -n 1",
        "set +e; false; false | cat; set -e; echo y", "set -eo pipefail; yes | head -n 1; :",
        "echo $(false && echo n) y", "true | false || echo y", "sleep 9 & kill $!; wait; echo y",
        "false & wait $! || echo y; wait", "cat <<E | cat\ny\nE", "echo y | cat # comment",
        "GROUPS=y; echo $GROUPS | cat", "echo y$# | tr -d 0; exit; false"})
    EXPECT_EQ(RunStrictly(script), "y\n0") << script;
}

TEST(StrictShell, HasTheLanguageOfSh) {
  const std::string script = R"(echo 'a\tb' {1,2}; echo -n x)";
  EXPECT_EQ(RunStrictly(script + " | cat"), RunStrictly(script));
}

TEST(StrictShell, GoesOnAfterAnOkExitAndNeverAbortsWithOne) {
  EXPECT_EQ(RunStrictly("false; false | cat; echo y; false", Host::kWithBash, 1), "y\n1");
  EXPECT_EQ(RunStrictly("set -e; false; echo y", Host::kWithBash, 1), "y\n0");
  EXPECT_EQ(RunStrictly("exit 1; :", Host::kWithBash, 1), "1");
  EXPECT_EQ(RunStrictly(": $( (exit 3) ); echo late", Host::kWithBash, 1), "2");
  EXPECT_EQ(RunStrictly(": $unset; echo late", Host::kWithBash, 127), "1");
  EXPECT_EQ(RunStrictly("if\n", Host::kWithBash, 2), "1");
}

TEST(StrictShell, NeedsNoBash) {
  std::vector<Host> hosts = {Host::kWithoutBash};
  if (access("/bin/busybox", X_OK) == 0) {
    hosts.push_back(Host::kBusybox);
    EXPECT_EQ(RunStrictly("echo y | { read -r x; echo $x; }", Host::kBusybox), "y\n0");
  }
  for (const Host host : hosts) {
    EXPECT_EQ(RunStrictly("echo $(echo y); false; echo late", host), "y\n1");
    EXPECT_EQ(RunStrictly("false | true; echo late", host), "1");
    EXPECT_EQ(RunStrictly("false", host, 1), "1");
    EXPECT_EQ(RunStrictly("false; echo late", host, 1), "2");
    EXPECT_EQ(RunStrictly(": $unset", host, 2), "1");
  }
}

TEST(StrictShell, KnowsTheScriptsThatHideNoFailure) {
  for (const char* script : {"a >b 2>&1 && c || d\n", "awk '{ print $1; }' 'a|b'"})
    EXPECT_FALSE(MayHideFailure(script)) << script;
  for (const char* script : {"a; b", "a\nb", "a | b", "a \"$b\"", "a `b`", "# it's\na '' | b"})
    EXPECT_TRUE(MayHideFailure(script)) << script;
}

}  // namespace
}  // namespace fanmill
