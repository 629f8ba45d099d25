#!/bin/bash
#SBATCH -n 3
# The ranks of MPICH find each other under srun, and under mpirun, also with a new PATH.
# Expect: rank 2 of 3, sum 3, task 2
export PATH=/run/mpi/mpich/bin:$PATH
srun --mpi=pmi2 ranks-mpich | sort
srun --mpi=pmi2 -n 2 -o rank-%t ranks-mpich 4
echo "code $?"
mpirun ranks-mpich | sort
ranks=$(command -v ranks-mpich)
PATH=/run/mpi/mpich/bin:/usr/bin mpirun "$ranks" | sort
