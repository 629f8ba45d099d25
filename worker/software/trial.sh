#!/bin/sh
# trial.sh PROGRAM HOME MOUNT...: runs inside a container before the first task, and prints its findings as NAME=VALUE.
# It uses only the shell's own commands.
program=$1 home=$2
shift 2
echo
for path; do [ -e "$path" ] || printf 'unmounted=%s\n' "$path"; done

# An empty home must not hide the files that the image or the runtime's settings have put there.
for path in "$home"/* "$home"/.[!.]*; do
  case ${path##*/} in .bash* | .profile | .*shrc | .wget-hsts) continue ;; esac
  [ ! -e "$path" ] || { echo home=used && break; }
done

command -v -- "$program" >/dev/null && exit
echo missing=program
set -f
IFS=:
for path in $PATH; do
  path=/${path#/}/$program
  while [ -n "$path" ] && [ ! -e "$path" ]; do path=${path%/*}; done
  [ -x "${path:-/}" ] || printf 'closed=%s\n' "$path"
done
[ ! -r /.singularity.d/runscript ] || while read -r line; do
  case $line in OCI_ENTRYPOINT=\'*) line=${line#*\'} && printf 'entry=%s\n' "${line%\'}" ;; esac
done </.singularity.d/runscript
