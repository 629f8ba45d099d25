"""The benchmarks print their figures as Markdown tables, row by row, and tables.py reads them. A
benchmark that fails has therefore still reported everything that it measured before."""
import math
from collections.abc import Sequence

Grid = list[list[str]]  # the rows of a table; the first one is the header
FAILED = "failed"
NOT_INSTALLED = "not installed"
_header: list[str] = []  # of the table that this process printed last


def rounded(value: float) -> str:
    """Returns the value with three significant digits."""
    value = float(f"{value:.3g}")
    return f"{value:,.{max(0, 2 - math.floor(math.log10(abs(value) or 100)))}f}"


def line(cells: Sequence[str]) -> str:
    return "|" + "".join(f" {cell} |" if cell else " |" for cell in cells)


def text(grid: Grid) -> str:
    return "\n".join([line(grid[0]), "|---" * len(grid[0]) + "|", *map(line, grid[1:])])


def show(header: list[str], *cells: str | float) -> None:
    """Prints a row. A header that differs from the last one begins a new table."""
    if header != _header:
        _header[:] = header
        print("\n" + text([header]))
    shown = [cell if isinstance(cell, str) else rounded(cell) for cell in cells]
    print(line(shown + [""] * (len(header) - len(cells))), flush=True)


def parse(output: str) -> list[Grid]:
    """Returns the tables in the output of a benchmark, and ignores all other lines."""
    lines = [each for each in output.splitlines() if each.startswith("|") and each.endswith("|")]
    grids: list[Grid] = []
    for this, following in zip(lines, lines[1:] + [""]):
        if following.startswith("|---"):
            grids.append([])
        if grids and not this.startswith("|---"):
            grids[-1].append([cell.strip() for cell in this.split("|")[1:-1]])
    return grids
