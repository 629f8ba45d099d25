#!/bin/sh
#SBATCH -o order --open-mode=append
# Jobs wait for each other, and a failure cancels the job that needs a success.
# Run: a=$(sbatch --hold job first 0 | awk '{ print $4 }')
# Run: b=$(sbatch --parsable -d afterok:$a job second 4)
# Run: c=$(sbatch --parsable -d afterok:$a:$b job never 0)
# Run: d=$(sbatch --parsable -d afterok:$a,afterany:$b job last 0)
# Run: scontrol release $a; for id in $a $b $c $d; do outcome $id; done
# Expect: last
echo "$1"
exit "$2"
