"""The system's real cleaner, confined to the folders of a test."""
import os
import pathlib
import shutil
import subprocess
from collections.abc import Sequence

from support.harness import until

HAS_CLEANER = shutil.which("systemd-tmpfiles") is not None


def clean(*folders: pathlib.Path, inside: Sequence[str] = ()) -> None:
    """Returns when the cleaner has found all that the folders hold now old enough.

    `inside` is a command that enters the namespaces in which the paths apply.
    """
    baits = [os.fspath(folder / "bait") for folder in folders]
    subprocess.run([*inside, "touch", *baits], check=True)
    rules = "".join(f'e "{folder}" - - - 300ms\n' for folder in folders)

    def has_cleaned() -> bool:
        # With a file as its argument, here stdin, it reads none of the system's rules.
        subprocess.run([*inside, "systemd-tmpfiles", "--clean", "-"], input=rules, text=True,
                       check=True)
        return not subprocess.run([*inside, "ls", *baits], capture_output=True).stdout

    until(has_cleaned)
