#!/bin/bash -eu
# Arguments arrive unchanged, and the interpreter gets its options.
# Run: sbatch -W job -n 3 '' 'a  b' '{}' '{#}' ::: '$(id)' "it's" $'two\nlines' '*' -- --help
# Expect: <{}>
printf '<%s>\n' "$@"
head -n 1 "$0"
false
echo "not reached"
