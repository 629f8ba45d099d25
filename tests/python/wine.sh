#!/bin/bash
# Installs the wheel without programs into a Python for Windows, and runs a test file with it: under Wine, and
# without a route to the outside. Exits with 77 (skipped) where that is not possible.
#   wine.sh BUILD_DIR tests/python/windows_test.py [-k TEST]
root=$(cd "$(dirname "$0")/../.." && pwd)
[ $# -ge 2 ] || { sed -n '2,/^root/s/^# //p' "$0" >&2 && exit 2; }
# shellcheck source=tests/schedulers/isolate.sh
. "$root/tests/schedulers/isolate.sh"
require wine wineserver
build=$(realpath "$1") test=$(realpath "$2")
version=3.13
tools=$root/build-tools/wine-$version

# create SYSTEM PACKAGE...: installs Python for that system, unless an earlier run has done it.
create() {
  [ ! -e "$tools/$1/complete" ] || return 0
  require micromamba
  rm -rf "${tools:?}/$1"
  CONDA_OVERRIDE_WIN=10 micromamba create -qy -p "$tools/$1" -c conda-forge --override-channels --platform "$1" \
    --no-pyc python=$version joblib "${@:2}"
  touch "$tools/$1/complete"
}
create win-64 pip cloudpickle pyzmq zstandard scikit-build-core
create linux-64
isolate "$@"

# The overrides keep Wine from offering to download .NET and a browser, and from starting its debugger.
export WINEPREFIX=$W/wine WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml,winedbg.exe= WINEPATH=Z:$tools/win-64/Library/bin
export LC_ALL=C.UTF-8
unset DISPLAY
mkdir "$WINEPREFIX"
wineserver --persistent
{ wine wineboot --init && wine winecfg -v win10; } </dev/null >"$W/wine.log" 2>&1 || { cat "$W/wine.log" && exit 1; }
# Under Wine, Python does not start with a regular file as its output. Wine 8 also lacks CopyFile2.
wine "$tools/win-64/python.exe" -c 'import _winapi, venv
del _winapi.CopyFile2
venv.create("C:/my venv", system_site_packages=True)' </dev/null 2>&1 | cat

# Debian's protobuf also works as pure Python.
venv="$WINEPREFIX/drive_c/my venv"
mkdir "$venv/Lib/site-packages/google"
cp -r /usr/lib/python3/dist-packages/google/protobuf "$venv/Lib/site-packages/google"
cp -r /usr/lib/python3/dist-packages/protobuf-*-info "$venv/Lib/site-packages"

# The workers find python3.13 there. Their python3 stays that of Debian.
PATH=$PATH:$tools/linux-64/bin TEST_WINDOWS_PYTHON=$venv/Scripts/python.exe \
  timeout 1800 "$root/tests/run" --build "$build" "$test" "${@:3}" </dev/null
