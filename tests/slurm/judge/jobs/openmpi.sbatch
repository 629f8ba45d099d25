#!/bin/bash
#SBATCH --ntasks-per-node=3
# The ranks of Open MPI find each other under srun and under mpirun.
# Expect: rank 2 of 3, sum 3, task 2
export {OPAL,PRTE,PMIX}_PREFIX=/run/mpi/openmpi PATH=/run/mpi/openmpi/bin:$PATH
export PMIX_MCA_psec=native
srun --mpi=pmix ranks-openmpi | sort
srun --mpi=pmix -n 2 ranks-openmpi 4 >/dev/null 2>&1
echo "code $?"
mpirun --bind-to none ranks-openmpi | sort
