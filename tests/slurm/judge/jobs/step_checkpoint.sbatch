#!/bin/bash
#SBATCH --error=/dev/null
# A cancel ends the script at once, but its step has time to save its work.
# Run: id=$(sbatch --parsable job); await test -e ready; scancel $id; outcome $id
# Expect: saved
save() {
  trap '' TERM
  sleep 2
  echo saved >checkpoint
  exit
}
export -f save
srun bash -c 'trap save TERM; : >ready; await false'
echo "not reached"
