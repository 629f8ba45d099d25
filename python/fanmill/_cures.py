"""The advice for a host that lacks Python or a module, or has another version of either.

Any Python 3 can run this file.
"""
import os

# It names the option that gives a tool its interpreter: "software" or "container".
OPTION_VARIABLE = "FANMILL_PYTHON_FROM"

CURES = {
    "": "Install it there, or pass software=True to send your conda environment or venv",
    "software": "Install it in the environment of software=, and start a new Executor or batch",
    "container": "Install it in the image, or replace container= with software=True"}


def python_cure(option: str) -> str:
    return CURES[option] + ". Executor(python=...) names another interpreter" * (
        option != "software")


def own_option() -> str:
    """Returns the option of this tool, or "" if it has the software of its host."""
    option = os.environ.get(OPTION_VARIABLE, "")
    return option if option in CURES else ""
