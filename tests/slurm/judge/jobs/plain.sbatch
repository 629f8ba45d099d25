#!/bin/bash
# A job without directives writes both streams into the default file, and has no input.
# Expect: == file slurm-ID.out
# Expect: == exit code 3
echo "$SLURM_JOB_NAME runs in $PWD with $# arguments"
echo "a warning" >&2
wc -c
printf 'a byte \377 and no final newline'
exit 3
