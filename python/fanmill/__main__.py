"""The tool that runs a function for map(), stream() and submit()."""
import os
import sys

from ._codec import CHUNKS, IMMUTABLE, snapshot
from ._draws import DrawWatch
from ._errors import Error
from ._function import HOME, load
from ._search_path import take_path
from ._tool import answer_tasks, take_pipes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable


def main(sent: str = "") -> None:
    if len(sys.argv) < 4:
        sys.exit("usage: python3 -m fanmill /FILE|MODULE FUNCTION CODEC [ARGUMENT...]")
    _, source, name, codec, *arguments = sys.argv
    sys.argv = [source, *arguments]
    pipes, draws = take_pipes(), DrawWatch()
    codec, has_variables, _ = codec.partition("+")
    if has_variables:
        function = _load_with_variables(lambda: load(source, name, draws, sent), draws)
    else:
        function = load(source, name, draws, sent)
    if codec == CHUNKS:
        answer_tasks(lambda items: [value if type(value) in IMMUTABLE else snapshot(value)
                                    for value in draws.call_each(function, items)], codec, *pipes,
                     draws=draws)
    else:
        answer_tasks(function, codec, *pipes, draws=draws)


def _load_with_variables(load: "Callable[[], Any]", draws: DrawWatch) -> "Any":
    from ._variables import receive
    try:
        function, modules = receive(f"{os.environ['FANMILL_FILES']}/{HOME}", load)
    except Error as error:
        sys.exit(str(error))
    for module in modules:  # A new value may have a random generator.
        draws.importing(module, int)
    return function


def main_own() -> None:
    """Starts the tool from the package of the program or of the host."""
    take_path(0, exports=True)
    main()


def main_sent() -> None:
    """Starts the tool from the files of its batch, which keeps the PYTHONPATH of an image."""
    sent = os.environ["FANMILL_FILES"]
    take_path(1, exports=False, first=sent)
    main(sent)


if __name__ == "__main__":
    if not getattr(sys.flags, "safe_path", False):
        del sys.path[0]  # -m adds the working directory, which the client may not search
    main()
