// Prints what one process knows of its MPI world. Copies that have not found each other all print "rank 0 of 1".
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char** argv) {
  int rank = 0;
  int size = 0;
  int sum = 0;
  MPI_Init(&argc, &argv);
  MPI_Comm_rank(MPI_COMM_WORLD, &rank);
  MPI_Comm_size(MPI_COMM_WORLD, &size);
  MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
  printf("rank %d of %d, sum %d, task %s\n", rank, size, sum, getenv("SLURM_PROCID"));
  MPI_Finalize();
  // The last rank exits with the code of the argument.
  return argc > 1 && rank == size - 1 ? atoi(argv[1]) : 0;
}
