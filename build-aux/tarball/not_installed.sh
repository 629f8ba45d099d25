#!/bin/sh
# The script `install` replaces this file by the program.
self=$(readlink -f -- "$0")
printf '%s\n' "${self##*/}: Fanmill is not set up yet. Run this script first: ${self%/*/*}/install" >&2
exit 5
