"""Starts the tool of an Executor: start.py PYTHON_VERSION [FOLDER]

Without FOLDER, the package and the values arrive as files of the batch. Any Python 3 can run this
file, so that another version can report itself.
"""
import gc
import os
import sys


def main(version: str, folder: str = "") -> None:
    own = "%d.%d" % sys.version_info[:2]
    home = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
    if own != version:
        import runpy
        cures = runpy.run_path(home + "/fanmill/_cures.py")  # the package needs a newer Python
        sys.exit("%s on %s is Python %s, and cannot load the functions of Python %s.\n%s"
                 % (sys.executable, os.uname().nodename, own, version,
                    cures["python_cure"](cures["own_option"]())))
    if not getattr(sys.flags, "safe_path", False):
        del sys.path[0]
    sys.path.insert(0, home)
    gc.disable()
    from fanmill._search_path import take_path
    take_path(1, exports=True)
    from fanmill._futures.tool import runner
    gc.freeze()  # No collection reads these modules, not even the one at the exit.
    gc.enable()
    sys.path.remove(home)
    runner.main(folder or home, is_private=bool(folder))


if __name__ == "__main__":
    main(*sys.argv[1:])
