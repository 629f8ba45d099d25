#!/bin/sh
# Other installations have a link to fanmill under this name, but a wheel cannot hold a link.
self=$(readlink -f -- "$0")
exec "${self%/*}/fanmill" cancel "$@"
