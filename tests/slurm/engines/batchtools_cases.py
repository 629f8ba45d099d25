"""R's future.batchtools submits its futures with the templates that come with the packages."""
import lab
from support import harness

PLAN = """
library(future)
template <- system.file("templates", "slurm-simple.tmpl", package = "batchtools")
resources <- list(ncpus = 2, memory = 500, walltime = 600)
plan(future.batchtools::batchtools_slurm, template = template, resources = resources)
outcome <- function(f) tryCatch(value(f), error = conditionMessage)
start_endless <- function() {
  f <- future(system(endless))
  while (!file.exists("began")) Sys.sleep(0.2)
  stopifnot(!resolved(f))
  f
}
"""


class BatchtoolsTest(lab.EngineTest):
    def run_r(self, code):
        (self.folder / "main.R").write_text(
            f"meet <- '{lab.MEET}'\nendless <- '{lab.ENDLESS}'\n{PLAN}{code}\n")
        return lab.output("Rscript", "main.R")

    def test_futures_run_on_both_hosts_with_their_cpus(self):
        lines = self.run_r("""
            futures <- lapply(3:4, function(n) future(
              paste(n^2, future::availableCores(methods = "Slurm"), system(meet, intern = TRUE))))
            writeLines(unlist(value(futures)))""")
        self.assertIn(lines, ["9 2 h1\n16 2 h2", "9 2 h2\n16 2 h1"])

    def test_an_error_and_the_death_of_a_job_reach_the_caller(self):
        # This plan has the default template.
        text = self.run_r("""
            plan(future.batchtools::batchtools_slurm, resources = list(mem = "1G", time = 10))
            failing <- future(stop("no data"))
            dying <- future({ system("echo last words"); quit(status = 7) }, label = "dying")
            writeLines(c(outcome(failing), outcome(dying)))""")
        self.assertRegex(text, "(?s)^no data\n.*expired.*last words")
        self.assert_ends(lab.output("sacct", "-nPX", "-o", "JobID", "--name", "dying"), "FAILED", 7)

    def test_r_notices_a_cancelled_job(self):
        self.assertIn("expired", self.run_r("""
            f <- start_endless()
            system("scancel --me")
            writeLines(outcome(f))"""))
        self.assert_endless_job_is_cancelled()

    def test_batchtools_cancels_a_job(self):
        self.assertEqual("TRUE", self.run_r("""
            f <- start_endless()
            cat(batchtools::killJobs(reg = f$config$reg)$killed)"""))
        self.assert_endless_job_is_cancelled()


if __name__ == "__main__":
    harness.main()
