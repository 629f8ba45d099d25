"""The advice for a host that lacks Python or a module, or has another version of either.

Any Python 3 can run this file.
"""
import os

# It has the key of CURES, which names the source of a tool's interpreter.
OPTION_VARIABLE = "FANMILL_PYTHON_FROM"

CURES = {
    "": "Install it there, or pass software=True to send your conda environment or venv",
    "software": "Install it in the environment of software=, and start a new Executor or batch",
    "container": "Install it in the image, or replace container= with software=True",
    # A client on Windows or macOS cannot send its environment.
    "host-for-laptop": "Install it there, or select another interpreter of the hosts with python=",
    "container-for-laptop": "Install it in the image"}


def python_cure(option: str) -> str:
    return CURES[option] + ". Executor(python=...) names another interpreter" * (
        option not in ("software", "host-for-laptop"))


def own_option() -> str:
    """Returns the key of this tool, or "" if it may have the very files of the program."""
    option = os.environ.get(OPTION_VARIABLE, "")
    return option if option in CURES else ""
