"""Checks how tables.py runs a benchmark and formats its output. It measures nothing."""
import json
import pathlib
import unittest

import headlines
import layout
import ring
import rows
import sharing_builds
import tables
from support import harness

ROOT = pathlib.Path(ring.ROOT)


def rendered(name: str, output: str, problem: str = "", **facts: str) -> str:
    run = {"command": "bench", "problem": problem, "output": output.splitlines()}
    table = {"program": "1", "quick": False, "idle": True, "runs": [run], **facts}
    return tables.render_table(name, {"machine": {"program": "1"}, "tables": {name: table}})


def recorded() -> tables.Record:
    results: tables.Record = json.loads((ROOT / "bench/tables.json").read_text())
    return results


def run_script(script: str, rows_max: int | None = None) -> tables.Record:
    command = layout.Command(f"sh -c '{script}'", "", 20, rows_max=rows_max)
    return tables.run(command, False, "bin")


class Tables(unittest.TestCase):
    def test_the_recorded_run_fills_every_table_and_headline(self) -> None:
        texts = tables.render(recorded())
        self.assertEqual([name for name in layout.TABLES if "|---|" not in texts[name]], [])
        self.assertNotIn(headlines.MISSING, texts["headlines"])

    def test_the_pages_show_the_recorded_run(self) -> None:
        pages = tables.read_pages()
        fresh = tables.replace(pages, tables.render(recorded()))
        self.assertEqual([path.name for path in pages if pages[path] != fresh[path]], [],
                         "run bench/tables.py --recorded --write")

    def test_a_table_without_markers_is_an_error(self) -> None:
        with self.assertRaisesRegex(SystemExit, "no page has the markers <!--relay-->"):
            tables.replace({ROOT: "<!--relay-->"}, {"relay": ""})

    def test_a_headline_takes_the_figure_of_the_first_fitting_row(self) -> None:
        grids = [[["", "MB"], ["x", "1"]],
                 [["", "s"], ["x, far", "2"], ["x", "3 (0.5)"], ["x", "4"], ["y", "failed"]]]
        self.assertEqual(headlines.fill("{x /|s} s, {x|MB} MB", grids), "3 s, 1 MB")
        for text in "{y|s}", "{z|s}", "{x|ms}":
            self.assertEqual(headlines.fill(text, grids), headlines.MISSING)

    def test_the_headlines_show_a_missing_table_and_a_busy_machine(self) -> None:
        results = recorded()
        del results["tables"]["slurm"]
        results["tables"]["peers"]["idle"] = False
        text = tables.render(results)["headlines"]
        self.assertEqual(text.count(headlines.MISSING), 2)
        self.assertIn("a busy machine", text)

    def test_a_table_without_results_replaces_its_old_figures(self) -> None:
        text = tables.render_table("relay", {"tables": {}})
        pages = {ROOT / "x": "| 7 |", ROOT / "y": "a <!--relay-->| 7 |<!--/relay--> b"}
        self.assertEqual(list(tables.replace(pages, {"relay": text}).values()),
                         ["| 7 |", "a <!--relay-->\n\n**Not measured.**\n\n<!--/relay--> b"])

    def test_a_failed_benchmark_shows_its_earlier_rows_and_the_failure(self) -> None:
        record = run_script('printf "| a | b |\\n|---|---|\\n| x | 1 |\\n| y"; exit 3')
        self.assertEqual(rendered("relay", "\n".join(record["output"]), record["problem"]),
                         "| a | b |\n|---|---|\n| x | 1 |\n\nMethod: `bench`\n\n"
                         "**`bench` failed with exit code 3.**")

    def test_a_table_from_another_machine_names_it(self) -> None:
        text = rendered("relay", "| a | b |\n|---|---|\n| x | 1 |", other_machine="8 GiB")
        self.assertIn("measured on another machine: 8 GiB.", text)

    def test_a_benchmark_is_stopped_after_the_rows_that_the_page_needs(self) -> None:
        record = run_script("seq 3; exec sleep 1000", rows_max=1)
        self.assertEqual((record["output"], record["problem"]), (["1", "2", "3"], ""))

    def test_a_missing_column_is_reported(self) -> None:
        self.assertIn("printed no figure", rendered("estimates", "| a | b |\n|---|---|\n| x | 1 |"))

    def test_workloads_become_columns_and_peers_without_a_figure_show_the_reason(self) -> None:
        output = """| one | ms | range | baseline / time |
|---|---|---|---|
| Dask | failed | | |
| baseline | 2 | 2 to 2 | 1.00 |
| no-op | tasks/s | range | baseline / time |
|---|---|---|---|
| the Guide's pipeline | 1,000 | 900 to 1,100 | 0.10 |
| **Fanmill**, handlers | 5,000 | 4,000 to 6,000 | 0.50 |
| Dask | not installed | | |"""
        self.assertEqual(rows.parse(rendered("peers", output)), [
            [["", "one, ms", "no-op, tasks/s"],
             ["baseline", "2", ""],
             ["**Fanmill**, handlers", "", "5,000 (0.50)"],
             ["Dask", "failed", "not installed"],
             ["the Guide's pipeline", "", "1,000 (Fanmill: 5.0 times)"]]])

    def test_a_ratio_above_one_favours_fanmill(self) -> None:
        text = rendered("files", "| a | Fanmill / peer |\n|---|---|\n| x | 0.25 |\n| y | |")
        self.assertEqual(rows.parse(text), [[["a", "peer / Fanmill"], ["x", "4.00"], ["y", ""]]])

    def test_the_range_of_the_shares_shows_an_unfair_case(self) -> None:
        text = rendered("shares", "| a | b | c |\n|---|---|---|\n| x | share of y | 50 % |\n"
                        "| x | busy | 1 % |\n| x | share of z | 9 % |")
        self.assertEqual([row[2] for row in rows.parse(text)[0]], ["c", "1 %", "9 % to 50 %"])

    def test_figures_have_three_digits(self) -> None:
        self.assertEqual([rows.rounded(value) for value in (13_662_114, 999.7, 1.5, 0.01234, 0)],
                         ["13,700,000", "1,000", "1.50", "0.0123", "0"])


class TwoBuilds(unittest.TestCase):
    def test_the_ratio_is_the_median_of_the_pairs(self) -> None:
        ours, theirs = ([{("x", sharing_builds.CORE): cell, ("x", "busy"): "9 %"} for cell in cells]
                        for cells in (["10 %", "30 %", "36 %"], ["20 %", "60 % (**not**)", "40 %"]))
        self.assertEqual(sharing_builds.compare(ours, theirs)[1:],
                         [["x", "30.0", "40.0", "0.500", "0.50 to 0.90"]])

    def test_only_the_simulated_figures_that_both_builds_have_must_be_equal(self) -> None:
        theirs = {("x", sharing_builds.CORE): "2 %", ("x", "busy"): "9 %", ("y", "busy"): "1 %"}
        ours = dict.fromkeys([*theirs, ("new", "busy")], "1 %")
        self.assertEqual(sharing_builds.differences(ours, theirs),
                         ["x: busy: 1 % in this build, but 9 % in the other"])


if __name__ == "__main__":
    harness.main()
