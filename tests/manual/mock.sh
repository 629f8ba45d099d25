#!/bin/bash
# Stands in for ssh, micromamba, podman or a command of Slurm, by the name of its link. Every host is this machine.
# A host whose name starts with "off" is unreachable.
# A host cannot see the folder $MOCK_HIDES of the home. podman runs the command without a container.
# Slurm has no arrays and one node: the first job runs, and all others wait.
# `micromamba create -y -q -p FOLDER ... PROGRAM` makes an environment of this machine's program.
jobs=$HOME/.jobs
mkdir -p "$jobs"
case ${0##*/} in
  ssh)
    here=$(dirname "$(realpath "$0")")
    [ "${*: -3:1}" != -N ] || exec python3 "$here/mock_tunnel.py" "$@"
    set -- "$here/../deploy/ssh-mock.sh" "${@: -2}"
    [ -n "$MOCK_HIDES" ] || exec "$@"
    # shellcheck disable=SC2016  # the inner shell expands the variables
    exec ${MOCK_NETWORKS:+nsenter "--net=$MOCK_NETWORKS/$2"} unshare -mu sh -c 'hostname "$1" && mount -t tmpfs none "$MOCK_HOMES/$MOCK_HIDES" && exec "$0" "$@"' "$@"
    ;;
  podman)
    [ "$1" = run ] || exec echo image
    while [ $# -gt 0 ] && [ "$1" != container ]; do shift; done
    exec "${@:3}"
    ;;
  micromamba) mkdir -p "$5"/{bin,conda-meta} && : >"$5/conda-meta/history" && cp "/usr/bin/${*: -1}" "$5/bin" ;;
  sinfo) echo 127.0.0.1 ;;
  squeue) cat "$jobs"/* 2>/dev/null || : ;;
  scancel) grep -ls PENDING "$jobs"/* | xargs -r rm -f ;;
  sbatch)
    script=$(cat)
    [ "$1" != --test-only ] || exit 0
    [[ $* != *--array=* ]] || { echo 'Invalid job array specification' >&2; exit 1; }
    id=$(($(cat "$jobs/.last" 2>/dev/null) + 1))
    if [ "$id" = 1 ]; then
      echo '1|RUNNING|node1|None' >"$jobs/1"
      export SLURM_JOB_ID=1 SLURM_CPUS_ON_NODE=1
      (setsid --wait sh -c "$script"; rm "$jobs/1") </dev/null >/dev/null 2>&1 &
    else
      echo "$id|PENDING||Resources" >"$jobs/$id"
    fi
    echo "$id" | tee "$jobs/.last"
    ;;
esac
