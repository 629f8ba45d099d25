#!/bin/bash
#SBATCH -a 1-3%1 -o %a
# A cancel of the pending elements spares the running one.
# Run: id=$(sbatch --parsable job); await test -e up; scancel -t PENDING $id
# Run: touch go; await has_ended $id
# Expect: spared
touch up
await test -e go
echo spared
