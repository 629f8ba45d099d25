#!/bin/sh
# The part of wheel_test.sh that the user runs, in the home folder of the small system.
# shellcheck disable=SC2016  # other shells expand the quoted commands
set -eu
# shellcheck source=tests/deploy/user_checks.sh
. /user_checks.sh

venv="$HOME/alice's venv"
check "the system has glibc 2.28" "version 2.28" /lib64/libc.so.6
/python/bin/python -m venv --without-pip --system-site-packages "$venv"
check "pip prefers the full wheel, and installs it" "Successfully installed fanmill" \
  "$venv/bin/python" -m pip install --no-index --find-links / fanmill
[ -x "$venv/bin/fanmill" ] || fail "pip has taken the wheel without programs"

cat >client.py <<'END'
import sys
import fanmill

def large(text):
    return text * 3_000_000

if __name__ == "__main__":
    with fanmill.local(2) as cluster:
        assert list(cluster.map(abs, [-1, -2])) == [1, 2]
        assert list(cluster.map(large, ["a"])) == [large("a")]
    with fanmill.Executor(2) as pool:
        assert list(pool.map(lambda x: x + 1, [1, 2])) == [2, 3]
        assert pool.submit(large, "b").result() == large("b")
    print("Python", sys.version)
END
check "local() and Executor work in an inactive venv" "Python 3" "$venv/bin/python" client.py
tail -n 1 output

mkdir bin
PATH=$venv/bin:$HOME/bin:$PATH
check "the command is the program itself" ELF head -c 4 "$venv/bin/fanmill"
check "it runs tasks" "task 7" fanmill run echo task ::: 7
check "it catches a C++ exception" "see fanmill run --help" fails fanmill run -j
check "the Guide's batch and the README's pipeline run" "" /first_jobs.sh /

make_ssh_mock
export HIDDEN="$venv"
echo node1 >hosts.txt
check "a cluster starts with a host" "node1: ready" fanmill up --address 127.0.0.1 --ssh ssh-mock --hosts hosts.txt
check "its worker needs only its own copy" libzmq loads_only "$(worker_of node1)" "$HOME/hosts/node1"
check "its worker runs tasks" hosts/node1 fanmill submit --wait --shell 'echo "$HOME" #' ::: 1
check "fanmill-cancel stops a command" "is cancelled" fanmill-cancel "$(fanmill exec --detach sleep 600)"
start_dashboard
check "the dashboard replies" "fanmill_up" read_metrics
kill $!
check "the cluster stops" "" fanmill down

licences=$(echo "$venv"/lib/python*/site-packages/fanmill-*.dist-info/licenses/libraries)
for library in "$venv"/libexec/fanmill/*; do
  # LD_BIND_NOW makes the loader look for every symbol, also for those that no check above has used.
  LD_BIND_NOW=1 LD_PRELOAD=${library##*/} fanmill --version >output 2>&1 || fail "$library lacks a symbol"
  [ "$(wc -l <output)" = 1 ] || fail "$library does not load"
  package=$(awk -v file="libexec/fanmill/${library##*/}" '$1 == file {print $2}' "$licences/README")
  [ -f "$licences/$package" ] || [ "${library##*/}" = libfanmill-glibc.so ] || fail "$library has no licence"
done
for program in controller ventilator sink worker relay; do
  check "fanmill-$program finds every symbol" "" env LD_BIND_NOW=1 "fanmill-$program" --version
done

check "pip removes it" "Successfully uninstalled" python -m pip uninstall -y fanmill
check "no file stays" "" test -z "$(find "$venv" -path '*fanmill*' ! -type d)"
