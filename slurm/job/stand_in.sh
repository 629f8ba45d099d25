# shellcheck shell=sh
# Stands in for each command but srun in a job whose host cannot see the real one, so that no real Slurm answers.
# It also serves `scontrol requeue` and sbcast on any host. sbatch puts refusal.sh before this text.
# shellcheck disable=SC2154  # sbatch and the job set the variables

# fm_requeue ID: the worker stops the attempt when it sees the mark. R282
fm_requeue() {
  case $#:${1#[jJ]*=} in
    "1:$SLURM_JOB_ID" | "1:${SLURM_ARRAY_JOB_ID:-none}_$SLURM_ARRAY_TASK_ID") ;;
    *) fm_refuse "a job can requeue only itself; use: scontrol requeue \$SLURM_JOB_ID" ;;
  esac
  [ -z "$fm_no_requeue" ] || fm_fail "job $SLURM_JOB_ID was submitted with --no-requeue; submit it with --requeue"
  : "${FANMILL_JOB_MARKS:=$FANMILL_FILES/mark}" # The script may have dropped the variable.
  true >"$FANMILL_JOB_MARKS.requeue" || fm_refuse "cannot write to ${FANMILL_JOB_MARKS%/*}; free some space there"
}

# fm_broadcast [-f] [-p] SOURCE COPY: the job has only this host.
fm_broadcast() {
  fm_forces='' fm_preserves=''
  while :; do
    case $1 in
      -f | --force) fm_forces=1 ;;
      -p | --preserve) fm_preserves=-p ;;
      -fp | -pf) fm_forces=1 fm_preserves=-p ;;
      -C | --compress | --compress=* | -v | --verbose) ;;
      -*) fm_refuse "Fanmill does not support the option $1; use cp" ;;
      *) break ;;
    esac
    shift
  done
  [ $# = 2 ] || fm_refuse "expected options, a file and the name of its copy; or use cp"
  [ -n "$fm_forces" ] || [ ! -f "$2" ] || fm_fail "$2 exists; add --force"
  exec cp ${fm_preserves:+-p} -- "$1" "$2"
}

fm_unseen="$SLURMD_NODENAME cannot see the program fanmill or the cluster's state directory; put both into a shared folder"
case "${0##*/} $1 ${2%s} ${3:-$SLURMD_NODENAME}" in
  "scontrol show hostname $SLURMD_NODENAME") printf '%s\n' "$SLURMD_NODENAME" ;;
  "scontrol requeue "*) shift && fm_requeue "$@" ;;
  "sbcast "*) fm_broadcast "$@" ;;
  "scontrol "*show*) fm_fail "$fm_unseen" ;;
  "sbatch "* | "scancel "* | "scontrol "*) fm_refuse "$fm_unseen" ;;
  *) fm_fail "$fm_unseen" ;;
esac
