# shellcheck shell=bash
# The functions that scenario.sh needs for Slurm.
all_jobs() { squeue --all --noheader --array; }
remove_job() { scancel "$1"; }
leftovers() { :; }
stored_text() {
  scontrol --details show job
  squeue --noheader --format=%A | xargs -I ID scontrol write batch_script ID -
}
trivial_job() {
  rm -f "$HOME/ran"
  sbatch --output=/dev/null --wrap 'touch ~/ran'
  until [ -e "$HOME/ran" ]; do sleep 0.02; done
}
