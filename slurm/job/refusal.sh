# shellcheck shell=sh
# The errors of the commands in a job's folder.

# fm_fail TEXT [CODE]: for a call that Slurm rejects too.
fm_fail() {
  printf '%s: error: %s\n' "${0##*/}" "$1" >&2
  exit "${2:-1}"
}

# fm_refuse TEXT: for a call that Slurm may accept. The mark keeps the job from ending as COMPLETED. R282
fm_refuse() {
  [ -z "$FANMILL_JOB_MARKS" ] || printf '%s: error: %s\n' "${0##*/}" "$1" >>"$FANMILL_JOB_MARKS.refused"
  fm_fail "$1"
}
