#!/bin/bash
#SBATCH -n 2
# With Open MPI in PATH, the lines of the tasks stay whole, and a slow handler outlasts a cancel.
# Run: id=$(sbatch --parsable job); await test -e ready0 -a -e ready1; scancel $id; await has_ended $id
# Expect: saved
export {OPAL,PRTE,PMIX}_PREFIX=/run/mpi/openmpi PATH=/run/mpi/openmpi/bin:$PATH
srun seq 100000 | sort -u | wc -l
srun python3 -c 'import signal; print(signal.getsignal(signal.SIGINT))'
mkfifo .never
srun bash -c 'trap "trap \"\" TERM; sleep 4; echo saved >state$SLURM_PROCID; exit" TERM
  : >ready$SLURM_PROCID; while :; do read -rt 0.2 <>.never; done'
