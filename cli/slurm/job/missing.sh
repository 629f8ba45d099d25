#!/bin/sh
# Stands in for a command of as-slurm in a job whose host cannot see it, so that no real Slurm answers.
# shellcheck disable=SC2154  # the job sets the variable
case "${0##*/} $1 ${2%s} ${3:-$SLURMD_NODENAME}" in
  "scontrol show hostname $SLURMD_NODENAME") exec printf '%s\n' "$SLURMD_NODENAME" ;;
esac
printf '%s\n' "${0##*/}: error: $SLURMD_NODENAME cannot see the program fanmill or the cluster's state directory; put both into a shared folder" >&2
exit 1
