#!/usr/bin/python3
"""Packs the Python package of a build as a wheel without programs, and prints its path.

    client.py BUILD_DIR OUTPUT_DIR
"""
import shutil
import sys
import tempfile
from pathlib import Path

from make import ROOT, pack, run, write_metadata

TAG = "py3-none-any"


def main(build: Path, out: Path) -> None:
    version = run(build / "bin/fanmill", "--version").split()[1]
    wheel = out / f"fanmill-{version}-{TAG}.whl"
    with tempfile.TemporaryDirectory() as tree:
        run("cmake", "--install", build / "python", "--component", "wheel", "--prefix", tree)
        info = Path(tree, f"fanmill-{version}.dist-info")
        (info / "licenses").mkdir(parents=True)
        shutil.copy(ROOT / "LICENSE", info / "licenses")
        write_metadata(info, version, TAG)
        pack(Path(tree), info / "RECORD", wheel)
    print(wheel)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*map(Path, sys.argv[1:]))
