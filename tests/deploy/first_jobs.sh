#!/bin/sh
# Runs the Guide's batch and the README's pipeline with the fanmill of PATH, in a temporary home. It needs only busybox.
#   first_jobs.sh FOLDER    the folder has README.md and docs/
set -eu
manual=$1
HOME=$(mktemp -d)
trap '[ $? = 0 ] || cat output; rm -rf "$HOME"' EXIT
cd

fanmill demo >output 2>&1
grep -x 'Total expected cost: 5569 msec' output
grep '100 tasks, 100 ok' output

cp -R "$manual/docs" .
sed -n '/^cat > pipeline.toml/,/^```/p' "$manual/README.md" | sed '$d' >readme.sh
sh -e readme.sh >output 2>&1
grep '^count  *1 run .*counts/RUN' output

check_ranking() { for page in docs/*.md; do wc -w "$page"; done | sort -rn | diff - longest.txt; }
check_ranking
echo 'three more words' >>docs/RUN.md
fanmill pipeline run >output 2>&1
check_ranking
