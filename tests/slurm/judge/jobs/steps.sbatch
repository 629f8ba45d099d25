#!/bin/bash
#SBATCH -n 3
# srun starts the job's number of tasks, and finds a program in the current folder.
# Expect: task 2 of 3, local 2
printf '#!/bin/sh\necho "task $SLURM_PROCID of $SLURM_NTASKS, local $SLURM_LOCALID"\n' >report
chmod +x report
srun report | sort
srun -N 1 --ntasks 1 ./report
srun -n2 -o task-%j-%2t.out -e task-%t.err sh -c './report; echo warning >&2'
srun -n2 -o both echo same
echo input | srun -n1 cat
srun -n1 --export=ALL,EXTRA=1 printenv EXTRA
srun sh -c 'exit $((SLURM_PROCID == 1 ? 7 : 2))'
echo "code $?"
