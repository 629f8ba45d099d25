// The strict shell, with the real shells of this machine. R288
#include "lib/command/strict_shell.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "lib/command/script_marks.h"
#include "lib/command/shell_quote.h"
#include "lib/core/range_set.h"

namespace fanmill {
namespace {

using Words = std::vector<std::string>;

enum class Host { kWithBash, kWithBashInPath, kWithoutBash, kBusybox };

// Returns the script's output, and then its exit code.
std::string RunStrictly(const std::string& script, Host host = Host::kWithBash, int ok_code = 0,
                        const char* shell = "sh", const char* streams = " 2>/dev/null") {
  v1::Spec spec;
  RangeSet codes;
  codes.Add(ok_code);
  if (ok_code != 0) *spec.mutable_ok_exit() = codes.Pack();
  Words argv = StrictShell(spec).Wrap({shell, "-c", script}, host == Host::kWithBash);
  if (host == Host::kBusybox) {
    argv[0] = "sh";
    argv.insert(argv.begin(), "/bin/busybox");
  }
  Words env;
  AddStartVariables(argv, env);
  argv.insert(argv.begin(), env.begin(), env.end());
  argv.insert(argv.begin(), {"/usr/bin/env", "-uHOSTNAME", "-uLC_ALL"});
  const std::string line =
      (host >= Host::kWithoutBash ? "PATH=/none " : "") + ShellQuote(argv) + streams;
  FILE* const pipe = popen(line.c_str(), "r");
  std::string out;
  for (int c = 0; (c = fgetc(pipe)) != EOF;) out += static_cast<char>(c);
  return out + std::to_string(WEXITSTATUS(pclose(pipe)));
}

bool IsShDash() {
  std::error_code ignored;
  return std::filesystem::equivalent("/bin/sh", "/bin/dash", ignored);
}

std::string ErrorsOf(const std::string& script) {
  return RunStrictly(script, Host::kWithBash, 0, "sh", " 2>&1 >/dev/null");
}

TEST(StrictShell, StopsAtEachHiddenFailure) {
  for (const std::string script :
       {"false",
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
        "false | cat; (:)",
        "false | cat; f() { :; }",
        "false | cat & wait",
        "if :; then { false; :; } |\n cat >/dev/null & fi; wait",
        "cat >/dev/null <<E\nit's\nE\n: \"${x:-\"a\"}\"; false | cat & wait $!",
        "false | cat & wait; kill -0 $$",
        "false | true | cat & wait",
        "f() { exit 3; }; f | cat & wait",
        "grep x /none | cat & wait $!",
        ": $(false | cat & wait)",
        "false & (:) & wait",
        "if :; then false | cat; fi | cat",
        ": | case a in a) false | cat;; esac",
        "for x in a; do false | cat; done & wait",
        ": | { false | cat; } & wait",
        "false &true | true & wait",
        "eval 'false | cat'",
        "f() { eval 'false | cat'; }; export -f f; f",
        "for x in a $(cd /none || exit 1); do :; done",
        "for x in `for y in $(echo a); do exit 3; done`; do :; done",
        "cat <(exit 3)",
        ": $(exit 3)",
        "f() { exit 3; }; : \"$(f)\"",
        ": $(cat $unset)",
        ": $(cat ${unset:?})",
        "x=$(grep $1 /dev/null | cat)",
        "set -ex; f() { false | cat; }; f",
        "x=$(grep $unset /dev/null | cat)",
        "grep x /none | cat",
        "grep x </none | cat",
        "set -o pipefail; grep x /dev/null | cat",
        "grep x /dev/null | cat; false | cat",
        "false | cat || echo n",
        "false | cat || true; false | cat",
        "diff /dev/null /etc/passwd",
        "for x in 1; do cat /none; done | cat",
        "if no-such-program; then :; fi",
        "./none 2>/dev/null || echo n",
        "! no-such-program",
        "P=$P/x",
        "false; echo \"code $?\" >/dev/null",
        "false; rc=$?; echo $rc >/dev/null",
        "false | cat; echo ${PIPESTATUS[0]} >/dev/null",
        "false | cat; if [ $? = 0 ]; then :; fi",
        "false; true; if [ $? = 0 ]; then :; fi",
        "set -e; false; if [ $? = 0 ]; then :; fi",
        "f() { false; :; }; f; exit $?",
        "for x in false :; do $x; done; [ $? = 0 ]",
        "if :; then false; else [ $? = 0 ]; fi",
        "echo a | gzip | head -c 15 | zgrep x | cat",
        "echo a | while read -r x; do false && :; done",
        "((1 > 2))",
        "while read -r x; do :; done </none",
        "(case a in a) :;; esac); false | cat",
        "trap : EXIT; false | cat",
        "IFS=; false | cat",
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
  EXPECT_EQ(RunStrictly("false | cat & wait"), "1");
  EXPECT_EQ(RunStrictly("echo a |"), "2");
  EXPECT_EQ(RunStrictly("echo {1,2}; (exit 7) | cat", Host::kWithBash, 0, "bash"), "1 2\n7");
}

TEST(StrictShell, AwaitsEachProcessSubstitution) {
  // Each >( ) fails only after its writer has ended.
  const std::string late = ">(cat >/dev/null; false)";
  for (const std::string& script :
       Words{"echo a | tee " + late + " >/dev/null", ": > " + late + "; exit 0",
             "trap : EXIT; : " + late, "trap : EXIT; : " + late + "; exit 0", "{ :; } > " + late,
             ": | while read -r x; do :; done > " + late, "f() { : " + late + "; }; (f)",
             "true > " + late + " & wait", "exec 3> " + late, ": >(: " + late + ")",
             ": >(: >(:); cat; false)"})
    EXPECT_EQ(RunStrictly(script), "1") << script;
  // This job ends only after the shell.
  const std::string job = "tail --pid=$$ -s 0.1 -f /dev/null";
  for (const std::string& script : {job + " > >(cat) &", "exec > >(cat); (" + job + " &)"})
    EXPECT_EQ(RunStrictly(script), "0") << script;
}

TEST(StrictShell, KeepsRightScripts) {
  for (const char* script : {"yes | head -n 1",
                             "if yes | grep -q y; then echo y; fi",
                             "{ false || true; } | echo y",
                             "x=$(false) || echo y",
                             "echo $(yes | head -n 1)",
                             "{ yes; yes; } | head -n 1",
                             "set +e; false; false | cat; set -e; echo y",
                             "set -eo pipefail; yes | head -n 1; :",
                             "echo $(false && echo n) y",
                             "true | false || echo y",
                             "sleep 9 & kill $!; wait; echo y",
                             "false & wait $! || echo y; wait",
                             "cat <<E | cat\ny\nE",
                             "echo y | cat # comment",
                             "false | cat || true; echo y",
                             "{ false | false; } || :\necho y",
                             "no-such-program || true; echo y",
                             "grep x /dev/null | wc -l | tr 0 y",
                             "if echo a | diff /dev/null - | grep -q '^>'; then echo y; fi",
                             "yes | grep y | head -n 1",
                             "for x in y n; do [ $x = y ] && echo $x; done | sort",
                             "i=0; ((i++)); echo y; i=0; ((i++))",
                             "export P=y:$P Q=\"${Q}:y\"; echo ${P%:}",
                             "case grep in diff|grep) echo y;; done|x) ;; esac | cat",
                             "set -- y; eval 'echo $1 | cat'",
                             "eval false || echo y",
                             "eval 'cat <<E\ny\nE'",
                             "x=$(exit 3) || echo y",
                             "(exit 3) || echo y",
                             ": y; echo $_",
                             "x=$(awk 'BEGIN { exit 1 + $i }' && :) || echo y",
                             "yes | cat >/dev/null & kill $!; echo y",
                             "echo y | cat & wait $!",
                             "sh -c 'kill $$' | cat & wait; echo y",
                             "shopt -s lastpipe; echo y | { read -r x; }; echo $x",
                             "true | false & wait $! || echo y; wait",
                             "(exit 3) || { echo $? | tr 3 y & wait; }",
                             "case a in a) echo y &;; esac; wait",
                             "for x in $(echo y); do z=$(exit 3) || echo $x; done",
                             "f() { eval 'echo y | cat'; }; export -f f; bash -c f",
                             "IFS=; false | cat || true; echo y",
                             "GROUPS=y; echo $GROUPS | cat",
                             "false; if [ $? -eq 0 ]; then echo n; else echo y; fi",
                             "(exit 3)\ncase $? in 3) echo y;; esac",
                             "f() { false; }; f; rc=$?; :; ((rc != 1)) || echo y",
                             "x=$(false); if ! [[ $? = 0 ]]; then echo y; fi",
                             "false | cat; [ ${PIPESTATUS[0]} = 1 ] && echo y",
                             "false | cat; case ${PIPESTATUS[0]} in 1) echo y;; esac",
                             "false | false; c=(${PIPESTATUS[@]}); [ ${c[1]} = 1 ] && echo y",
                             "LC_ALL=C grep x /dev/null | wc -l | tr 0 y",
                             "env A=b /bin/grep x /dev/null | command grep x | wc -l | tr 0 y",
                             "echo a | gzip | zgrep x | wc -l | tr 0 y",
                             "declare -A n; c=k; ((n[$c]++)); (( n[$c] += 2 )); echo ${n[k]/3/y}",
                             "printf 'y\\nn\\n' | while read -r x; do [ $x = y ] && echo $x; done",
                             "exec > >(cat); echo y",
                             "exec 3> >(cat); echo y >&3",
                             "exec 3> >(cat); trap 'echo y >&3' EXIT",
                             "{ echo y; exit; } > >(cat)",
                             "f() { echo y; }; trap : EXIT; f > >(cat); wait",
                             "set -x; echo y | tee >(cat) >/dev/null",
                             "echo y$# | tr -d 0; exit; false"})
    EXPECT_EQ(RunStrictly(script), "y\n0") << script;
}

TEST(StrictShell, HasTheLanguageOfSh) {
  const std::string script = R"(echo 'a\tb' {1,2}; echo '\u0041\101'; echo -n x)";
  EXPECT_EQ(RunStrictly(script), RunStrictly(script, Host::kWithoutBash));
}

TEST(StrictShell, GivesTheResultsOfDash) {
  if (!IsShDash()) GTEST_SKIP() << "/bin/sh is not dash";
  for (const char* script :
       {"UID=y; EUID=$UID; echo $EUID", "echo y z | while read UID x; do echo $UID; done",
        "EUID=y; printenv EUID UID || echo $EUID", "for RANDOM in y; do echo $RANDOM; done",
        ": ${SECONDS:=y}; echo $SECONDS", "echo ${HOSTNAME:-y}", "LINENO=y; echo $LINENO",
        "echo GROUP''S=y | { . /dev/stdin; echo $GROUPS; }", "echo ${LC_ALL:-y}",
        "x=y; f() { local x; echo $x; }; f", "[ \"$(echo -E)\" = -E ] && echo y"}) {
    for (const Host host : {Host::kWithBash, Host::kWithBashInPath})
      EXPECT_EQ(RunStrictly(script, host), "y\n0") << script;
  }
}

TEST(StrictShell, KeepsTheVariablesThatAScriptOnlyReads) {
  setenv("GROUPS", "y", 1);
  EXPECT_EQ(RunStrictly(". /dev/null; echo $GROUPS"), "y\n0");
  unsetenv("GROUPS");
  EXPECT_EQ(RunStrictly("MY_UID=$UID; for x in $RANDOM $((SECONDS)); do :; done; echo y"), "y\n0");
}

TEST(StrictShell, PrefersTheProgramTimeAsDashDoes) {
  if (!IsShDash()) GTEST_SKIP() << "/bin/sh is not dash";
  std::string folder = testing::TempDir() + "time-XXXXXX";
  ASSERT_NE(mkdtemp(folder.data()), nullptr);
  const std::string path = getenv("PATH");
  setenv("PATH", folder.c_str(), 1);
  EXPECT_EQ(RunStrictly("time echo y"), "y\n0");
  std::filesystem::create_symlink("/bin/echo", folder + "/time");
  EXPECT_EQ(RunStrictly("time y"), "y\n0");
  EXPECT_EQ(RunStrictly("time y | /bin/cat; time { :; }; time (:)"), "y\n0");
  setenv("PATH", path.c_str(), 1);
  std::filesystem::remove_all(folder);
}

TEST(StrictShell, HidesItsVariablesFromPrograms) {
  EXPECT_EQ(RunStrictly("printenv LC_ALL _fm_locale || echo y"), "y\n0");
}

TEST(StrictShell, HasOneLanguageWithAndWithoutAPipe) {
  for (const std::string script : {R"(echo -e '\0171')", R"(printf '\x79\n')", "cat <<<y",
                                   "source /dev/null; echo y", "if [[ -d / ]]; then echo y; fi"}) {
    EXPECT_EQ(RunStrictly(script), "y\n0") << script;
    EXPECT_EQ(RunStrictly(script + " | cat"), "y\n0") << script;
  }
}

TEST(StrictShell, NamesTheFailedCommandAndACureThatWorks) {
  struct Case {
    std::string script, report, command, cure;
  };
  const std::string python = "sh -c 'exit 120'";
  for (Case each : std::vector<Case>{
           {":\nfalse a\n:", "2: exit code 1 from false a;", "false a",
            "{ false a || [ $? = 1 ]; }"},
           {": | false a | grep x | cat", "1: exit code 1 from false a;", "false a",
            "{ false a || true; }"},
           {"false a | while read -r x; do :; done", "1: exit code 1 from false a;", "false a",
            "{ false a || true; }"},
           {": | false a; :", "1: exit code 1 from false a;", "false a",
            "{ false a || [ $? = 1 ]; }"},
           {"f() { return 3; }\nf a", "2: exit code 3 from f a;", "f a", "{ f a || [ $? = 3 ]; }"},
           {"x=$(false a | cat)", "1: exit code 1 from false a;", "false a",
            "{ false a || true; }"},
           {"false a &\n: &\nwait", "1: exit code 1 from false a;", "false a",
            "{ false a || [ $? = 1 ]; }"},
           {"false a | cat & wait", "1: exit code 1 from false a;", "false a",
            "{ false a || [ $? = 1 ]; }"},
           {": | false a & wait", "1: exit code 1 from false a;", "false a",
            "{ false a || [ $? = 1 ]; }"},
           {"eval 'false a && :'; :", "1: exit code 1 from false a;", "",
            "{ false a || [ $? = 1 ]; }"},
           {":; (exit 3) | cat", "1: exit code 3 from part 1 of the pipe;", "",
            "{ PART || true; }"},
           {"false a; echo $?", "1: exit code 1 from false a;", "false a", "{ false a && true; }"},
           {"read -rd '' x <<'E'\na\nE\n:", "1: exit code 1 from read -rd '' x <<'E';",
            "read -rd '' x <<'E'", "{ read -rd '' x <<'E' || [ $? = 1 ]; }"},
           {python + " | head -n 1", "1: exit code 120 from " + python, "",
            "{ head -n 1 && cat >/dev/null; }"},
           {"[ a = b ] && :", "1: exit code 1 from [ a = b ];", "", "add a last line: true"}}) {
    const std::string errors = ErrorsOf(each.script);
    EXPECT_TRUE(errors.starts_with(std::string(kScriptReport) + each.report)) << errors;
    EXPECT_NE(errors.find(each.cure + "\n"), errors.npos) << errors;
    if (each.command.empty()) continue;
    each.script.replace(each.script.find(each.command), each.command.size(), each.cure);
    EXPECT_EQ(ErrorsOf(each.script), "0") << each.script;
  }
  EXPECT_EQ(ErrorsOf("false"), "1");
  EXPECT_TRUE(ErrorsOf("set -ex; false").starts_with("++ false\nfanmill: line 1: exit code 1"));
  EXPECT_EQ(ErrorsOf("true; while read -r x; do :; done </none").find(kScriptReport),
            std::string::npos);
  EXPECT_EQ(WithoutScriptReports("own\n" + std::string(kScriptReport) + "1\n"), "own\n");
}

TEST(StrictShell, NamesTheCureForAnUnsetVariableOfASourcedFile) {
  const std::string file = testing::TempDir() + "settings-" + std::to_string(getpid());
  const std::string script = "echo 'a=$unset' >" + file + "; . " + file;
  EXPECT_NE(ErrorsOf(script).find("write set +u"), std::string::npos) << ErrorsOf(script);
  EXPECT_EQ(ErrorsOf("set +u; " + script), "0");
  EXPECT_EQ(ErrorsOf(". /dev/null; a=$unset").find("set +u"), std::string::npos);
  std::filesystem::remove(file);
}

TEST(StrictShell, MarksNoText) {
  for (const char* script :
       {"echo 'a | b &' \"grep | x || true\" \\| eval # a | b &", "cat <<-'E'\na | b &\n\tE\n",
        "case a in grep|diff) ;; esac", "[[ a || true ]]", "a=(eval b)",
        "for eval in a; do :; done", "f()\n{ a; } >b", ": $((a | b & c)) P='a:$P'", "a | b & ("})
    EXPECT_EQ(MarkScript(script, true).text, script);
  const std::string deep(100'000, '(');
  EXPECT_EQ(MarkScript(deep, true).text, deep);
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
