#!/bin/bash
#SBATCH -n 2
# Without the right mpiexec in PATH, no task runs as rank 0 of 1: Slurm needs none, and Fanmill fails.
# Expect: lone ranks: 0
export {OPAL,PRTE,PMIX}_PREFIX=/run/mpi/openmpi PMIX_MCA_psec=native
{
  srun --mpi=pmi2 sh -c ranks-mpich
  srun --mpi=pmix sh -c ranks-openmpi
  PATH=/run/mpi/openmpi/bin:$PATH srun --mpi=pmi2 ranks-mpich
  PATH=/run/mpi/mpich/bin:$PATH srun --mpi=pmix ranks-openmpi
} >.ranks 2>&1
echo "lone ranks: $(grep -c 'rank 0 of 1' .ranks)"
