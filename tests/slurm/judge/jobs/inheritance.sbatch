#!/bin/bash
# The job and its steps have the caller's umask and exported functions.
# Run: module() { echo "module $*"; }; export -f module; umask 027; sbatch -W job
# Expect: module load step
module load job
srun bash -c 'module load step'
umask >mask
