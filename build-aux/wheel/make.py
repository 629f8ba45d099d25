#!/usr/bin/python3
"""Packs a build as a wheel, and prints its path. The libraries and licences come from the tarball.

    make.py BUILD_DIR TARBALL OUTPUT_DIR
"""
import base64
import hashlib
import platform
import shutil
import subprocess
import sys
import tempfile
import tomllib
import zipfile
from pathlib import Path

import old_glibc

ROOT = Path(__file__).resolve().parents[2]
LIBRARIES = "libexec/fanmill"  # `pip install --target` would drop a folder named lib


def main(build: Path, tarball: Path, out: Path) -> None:
    version = run(build / "bin/fanmill", "--version").split()[1]
    name = f"fanmill-{version}"
    with tempfile.TemporaryDirectory() as work:
        tree = Path(work, "wheel")
        data, info = tree / f"{name}.data/data", tree / f"{name}.dist-info"
        libraries = data / LIBRARIES
        run("cmake", "--install", build, "--component", "wheel", "--strip", "--prefix", tree)
        data.parent.mkdir()
        (tree / "data").rename(data)
        libraries.mkdir(parents=True)
        run("tar", "-xzf", tarball, "-C", work, "--strip-components=1")
        copy_libraries(Path(work), libraries, info / "licenses")

        programs = [path for path in (data / "bin").iterdir() if path.name != "fanmill-cancel"]
        run("patchelf", "--force-rpath", "--set-rpath", f"$ORIGIN/../{LIBRARIES}", *programs)
        tag = f"py3-none-manylinux_2_{old_glibc.adapt(programs, libraries)}_{platform.machine()}"

        write_metadata(info, version, tag)
        wheel = out / f"{name}-{tag}.whl"
        pack(tree, info / "RECORD", wheel)
    print(wheel)


def run(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True)


def copy_libraries(tarball: Path, libraries: Path, licences: Path) -> None:
    """Takes all libraries of the unpacked tarball except glibc."""
    shutil.copytree(tarball / "share/doc/fanmill/licences", licences / "libraries",
                    ignore=shutil.ignore_patterns("libc6"))
    shutil.copy(ROOT / "LICENSE", licences)
    readme = licences / "libraries/README"
    lines = [line for line in readme.read_text().splitlines() if " libc6 " not in line]
    for line in lines:
        if line.startswith("lib/"):
            shutil.copyfile(tarball / line.split()[0], libraries / Path(line.split()[0]).name)
    text = "\n".join(lines).replace("tarball", "wheel").replace("lib/", f"{LIBRARIES}/")
    readme.write_text(f"""{text}

The libraries may name older symbol versions of glibc than Debian's files do; see build-aux/wheel/
in the source of Fanmill.
""")


def write_metadata(info: Path, version: str, tag: str) -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    licences = info / "licenses"
    fields = ["Metadata-Version: 2.4", f"Name: {project['name']}", f"Version: {version}",
              f"Summary: {project['description']}",
              f"Requires-Python: {project['requires-python']}",
              *(f"Requires-Dist: {each}" for each in project["dependencies"]),
              *(f"License-File: {path.relative_to(licences)}" for path in files_below(licences)),
              "Description-Content-Type: text/markdown", "",
              (ROOT / project["readme"]).read_text("utf-8")]
    (info / "METADATA").write_text("\n".join(fields), "utf-8")
    is_pure = "true" if tag.endswith("-any") else "false"
    (info / "WHEEL").write_text(
        f"Wheel-Version: 1.0\nGenerator: fanmill\nRoot-Is-Purelib: {is_pure}\nTag: {tag}\n")


def files_below(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*") if path.is_file())


def pack(tree: Path, record: Path, wheel: Path) -> None:
    rows = []
    files = files_below(tree)
    for path in files:
        content = path.read_bytes()
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
        rows.append(f"{path.relative_to(tree)},sha256={digest},{len(content)}\n")
    record.write_text("".join(rows) + f"{record.relative_to(tree)},,\n")
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as archive:
        for path in files + [record]:
            archive.write(path, path.relative_to(tree))


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*map(Path, sys.argv[1:]))
