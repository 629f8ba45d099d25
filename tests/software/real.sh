#!/bin/bash
# Creates a conda environment and a venv with scikit-learn, and runs real_cases.sh with them as an ordinary user: on two
# bare hosts, or in pods of the image. Exits with 77 (skipped) without root, namespaces or micromamba.
#   real.sh BUILD_DIR [IMAGE_TAR]
# shellcheck source=tests/schedulers/isolate.sh
. "$(dirname "$0")/../schedulers/isolate.sh"
if [ -n "${ISOLATED_FOLDER:-}" ]; then
  isolate
  as_user "$@"
  exit
fi
[ $# -ge 1 ] || { sed -n '2,4s/^# //p' "$0" >&2 && exit 2; }
require micromamba
root=$(cd "$here/../.." && pwd)

# The ordinary user may have no access to the clone.
copy=$(mktemp -d -p /tmp)
trap 'rm -rf "$copy"' EXIT
mkdir "$copy/bin"
cp "$1"/bin/fanmill{,-controller,-ventilator,-sink,-worker,-relay} "$copy/bin"
cp -rL "$1/python" "$copy"
[ $# = 1 ] || cp "$2" "$copy/image.tar"
(cd "$root" && cp -r --parents tests/{schedulers,software,python/software_grid.py} build-aux/image "$copy")

micromamba create -qy -p "$copy/conda" -c conda-forge --override-channels python=3.12 scikit-learn file pytest \
  pyzmq protobuf cloudpickle zstandard pip setuptools hatchling editables

# project NAME BACKEND PACKAGE_FOLDER: installs an editable package.
project() {
  mkdir -p "$copy/projects/$1/$3"
  echo "value = 1" >"$copy/projects/$1/$3/__init__.py"
  printf '[build-system]\nrequires=[]\nbuild-backend="%s"\n[project]\nname="%s"\nversion="1"\n' "$2" "$1" \
    >"$copy/projects/$1/pyproject.toml"
  "$copy/conda/bin/pip" install -q --root-user-action=ignore --no-index --no-build-isolation -e "$copy/projects/$1"
}
project flat setuptools.build_meta flat
project nested setuptools.build_meta src/nested
project hatched hatchling.build hatched

# Unlike wheels, Debian's extensions load many libraries of the system.
/usr/bin/python3 -m venv --without-pip "$copy/venv"
cp -rL /usr/lib/python3/dist-packages/{sklearn,scipy,numpy,joblib,threadpoolctl.py,zmq,google,cloudpickle,zstandard} \
  "$copy"/venv/lib/*/site-packages
"$copy/conda/bin/python" -m venv "$copy/venv-of-conda"
chmod -R a+rX "$copy"
chmod -R a+w "$copy/projects"

cases=(env -C "$copy" PATH="$copy/bin:/usr/bin:/bin:/usr/sbin" timeout 900 tests/software/real_cases.sh)
if [ $# = 1 ]; then
  (isolate "${cases[@]}" --ssh "$copy/tests/software/bare_host.sh" a b)
else
  IMAGE_TAR=$copy/image.tar "$copy/tests/schedulers/kubernetes.sh" "$root/build-tools/schedulers" \
    "${cases[@]}" --scheduler kubernetes --max-workers 2 -- image=localhost/fanmill:local
fi </dev/null
