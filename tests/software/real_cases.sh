#!/bin/bash
# Real environments on workers that have no Python. real.sh starts this script in the folder of the environments.
#   real_cases.sh OPTION_OF_UP...
# shellcheck disable=SC2317  # "check" calls the functions
set -euo pipefail
# shellcheck source=tests/schedulers/checks.sh
. "$(dirname "$0")/../schedulers/checks.sh"
export FANMILL_STATE=$HOME/state FANMILL_CACHE=$HOME/cache BARE_HOSTS=$HOME/hosts
unset SSL_CERT_FILE SSL_CERT_DIR # exec would pass them on, and the workers lack these paths
fanmill up --slots 1 "$@"
trap 'fanmill down --now' EXIT

# inside ENVIRONMENT COMMAND...
inside() { fanmill exec --scratch --software "$@"; }
values() { inside conda python -c 'import flat, nested, hatched; print(flat.value, nested.value, hatched.value)'; }

check "the workers have no Python" exits '[1-9][0-9]*' 'not found' fanmill submit --wait --scratch python3 ::: -V
for environment in conda venv; do
  check "a grid search from the $environment folder has the local scores" \
    env PYTHONPATH="$PWD/python" $environment/bin/python tests/python/software_grid.py 2
done
check "a script finds its interpreter" prints "$(conda/bin/f2py -v)" inside conda f2py -v
check "compiled code finds its data" exits 0 '^ELF' inside conda file -b /bin/busybox
for environment in venv venv-of-conda; do
  check "the standard library of $environment is whole" \
    inside $environment python -c 'import bz2, ctypes, lzma, sqlite3, ssl, sysconfig, zlib; sysconfig.get_paths()'
done
check "conda's base brings its time zones and certificates" inside venv-of-conda python -c \
  'import ssl, zoneinfo; zoneinfo.ZoneInfo("Europe/Paris"); assert ssl.create_default_context().get_ca_certs()'
check "a script of a venv starts" exits 0 '/software/' inside venv-of-conda pip --version
check "editable packages arrive" prints "1 1 1" values
sed -i s/1/2/ projects/{flat/flat,nested/src/nested,hatched/hatched}/__init__.py
check "their edits arrive" prints "2 2 2" values
printf 'import flat\ndef test():\n    assert flat.value == 2\n' >projects/test_flat.py
check "pytest runs" exits 0 '1 passed' fanmill submit --wait --software conda --send {} pytest ::: projects/test_flat.py
check "their sent copies win" prints "projects projects projects" inside conda --send projects python -c \
  'import os, flat, nested, hatched; print(*(os.path.relpath(m.__file__)[:8] for m in (flat, nested, hatched)))'
exit $failed
