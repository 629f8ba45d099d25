#!/bin/sh
# Output replaces or extends a file, and both streams can share one.
# Run: echo old | tee replaced extended shared >errors
# Run: sbatch -W -o replaced job & sbatch -W -o extended --open-mode=append job &
# Run: sbatch -W -o shared -e ./shared job & sbatch -W -e errors job; wait
# Expect: old
echo one
echo two >&2
echo three
