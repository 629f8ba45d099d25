#!/bin/sh
# A job runs the text that it was submitted with, and each submission runs again.
# Run: id=$(sbatch --parsable -H job); sed -i '$s/old/new/' job; sbatch -W job; sbatch -W job
# Run: rm job; scontrol release $id; outcome $id
# Expect: old
echo old >>versions
