#!/bin/sh
# The part of tarball_test.sh that the user runs, in the home folder of the small system.
# shellcheck disable=SC2016  # other shells expand the quoted commands
set -eu

# shellcheck source=tests/deploy/user_checks.sh
. /user_checks.sh

began=$(date +%s)
tar -xzf /fanmill.tar.gz
mv fanmill-* first
check "a program names the missing step" "$HOME/first/install" fails first/bin/fanmill demo
check "install works from another folder" "is ready" first/install
check "the demo runs" "How the slots spent their time" first/bin/fanmill demo
echo "from unpacking to the report: $(($(date +%s) - began)) s"

folder="$HOME/alice's tools"
mv first "$folder"
check "install works after a move" "is ready" sh -c 'cd "$0" && sh install' "$folder"
check "its line sets the PATH" "$folder/bin/fanmill" sh -c "$(tail -n 1 output); command -v fanmill"
mkdir bin
ln -s "$folder/bin/fanmill" bin
PATH=$HOME/bin:$PATH
check "the Guide's batch and the README's pipeline run" "" /first_jobs.sh "$folder/share/doc/fanmill"

# A module of an HPC system offers other libraries of the same names. The system's own programs need a
# libc, so only Fanmill gets that one.
mkdir module
for library in "$folder"/lib/*; do echo broken >"module/${library##*/}"; done
check "another libc does not disturb it" "fanmill " env LD_LIBRARY_PATH="$HOME/module" fanmill --version
check "tasks get no setting of the loader" "[]" fanmill run --shell 'echo "[$(env | grep ^LD_)]" #' ::: 1
for name in libc libm libdl libpthread librt libutil libresolv libgcc_s; do rm "module/$name".so*; done
export LD_LIBRARY_PATH="$HOME/module"
check "tasks keep the user's setting" "[$HOME/module]" fanmill run --shell 'echo "[$LD_LIBRARY_PATH]" #' ::: 1

make_ssh_mock
export HIDDEN="$folder"

check "a cluster starts" "" fanmill up --workers 1 --slots 1 --address 127.0.0.1
check "it runs a batch" "task 7" fanmill submit --wait echo task ::: 7
check "fanmill-cancel stops a command" "is cancelled" \
  "$folder/bin/fanmill-cancel" "$(fanmill exec --detach sleep 600)"
check "install works while the programs run" "is ready" "$folder/install"
check "a host joins" "node1: ready" fanmill add --ssh ssh-mock node1
[ "$(readlink "/proc/$(worker_of node1)/ns/mnt")" != "$(readlink /proc/self/ns/mnt)" ] ||
  echo "note: user namespaces are not allowed, so the host can see the folder"
check "its worker needs only its own copy" libzmq loads_only "$(worker_of node1)" "$HOME/hosts/node1"
check "its worker runs tasks" hosts/node1 \
  fanmill submit --wait --shell 'sleep 0.2; echo "$HOME" #' ::: 1 2 3 4

start_dashboard
check "the dashboard replies" "fanmill_up" read_metrics
check "it loads only libraries of the tarball" libmicrohttpd loads_only $! "$folder/lib"
kill $!
check "the cluster stops" "" fanmill down

[ -s "$folder/share/doc/fanmill/lib/journal/DESIGN.md" ] || fail "the design pages are missing"
licences=$folder/share/doc/fanmill/licences
for library in "$folder"/lib/*; do
  package=$(awk -v file="lib/${library##*/}" '$1 == file {print $2}' "$licences/README")
  [ -f "$licences/$package" ] || fail "$library has no licence"
done
check "the licences, manual pages and completions are there" "" ls "$licences/common-licenses/LGPL-2.1" \
  "$folder/share/man/man1/fanmill-run.1.gz" "$folder/share/bash-completion/completions/fanmill"
