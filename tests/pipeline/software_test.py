"""The keys `software` and `container`, with `plan` and `run`."""
from support import harness
from support.pipeline import PipelineTest, stage, task

ENVIRONMENT = """mkdir -p env/conda-meta env/bin
printf '#!/bin/sh\\necho one\\n' > env/bin/tool; chmod +x env/bin/tool
"""
EDIT = "sed -i s/one/two/ $TOP/work/env/bin/tool"
USER = stage("a", "tool > a", returns="a", software="env")


class SoftwareTest(PipelineTest):
    def test_only_changed_content_repeats_a_stage(self):
        self.begin(USER + stage("b", "touch b", returns="b"), ENVIRONMENT)
        self.assert_runs(2)
        self.shell("touch env/bin/tool")
        self.assert_runs(0)
        self.shell(EDIT)
        self.assertIn("software changed: env", self.pipeline("plan"))
        self.assert_runs(1)
        self.assertEqual(self.shell("cat a; sed -i /software/d p.toml"), "two\n")
        self.assertEqual(self.plan(), "a software")

    def test_a_tilde_means_the_home(self):
        self.begin(stage("a", "tool > a", returns="a", software="~/env", watch="~/data"),
                   ENVIRONMENT + "\nmkdir ../user; mv env ../user; touch ../user/data")
        self.env["HOME"] = str(self.work.parent / "user")
        self.assert_runs(1)
        self.assert_runs(0)
        self.assertEqual(self.shell("cat a; echo new > ../user/data"), "one\n")
        self.assert_runs(1)

    def test_neither_a_first_activation_nor_a_cache_changes_the_software(self):
        self.begin(stage("a", "touch a; cd $CONDA_PREFIX; mkdir -p var/cache; touch var/cache/a",
                         returns="a", software="env"), ENVIRONMENT + """
            cd env; mkdir -p etc/conda/activate.d
            echo ': >> $CONDA_PREFIX/etc/paths' > etc/conda/activate.d/r.sh""")
        self.assert_runs(1)
        self.assertEqual(self.plan(), "")

    def test_an_editable_package_counts_but_the_products_beside_it_do_not(self):
        self.begin(task("a", "env/bin/python -m own > a", returns="a", software="env"),
                   ENVIRONMENT + """
            printf '#!/bin/sh\\n' > env/bin/python; chmod +x env/bin/python; touch own.py
            site=env/lib/python3.12/site-packages; mkdir -p $site; pwd > $site/own.pth""")
        self.assert_runs(1)
        self.assertEqual(self.plan(), "")
        self.shell("echo pass > own.py")
        self.assertEqual(self.plan(), "a software env")

    def test_an_image_counts_by_its_bytes_or_else_by_its_name(self):
        for image, reason in (("a.sif", "a software a.sif"), ("lab:7", "")):
            self.begin(stage("a", "touch a", returns="a", container=image),
                       "printf %32sSIF_MAGIC 1 > a.sif")
            self.env["FANMILL_WORKER_IMAGE"] = f"{self.work}/{image}" if reason else image
            self.assert_runs(1)
            self.shell("touch a.sif")
            self.assertEqual(self.plan(), "")
            self.shell("printf %32sSIF_MAGIC 2 > a.sif")
            self.assertEqual(self.plan(), reason)
        self.shell("sed -i s/:7/:8/ p.toml")
        self.assertEqual(self.plan(), "a software lab:8")

    def test_a_task_fails_if_its_software_has_changed_even_for_a_moment(self):
        self.begin(stage("a", f"{EDIT}; tool > a; sed -i s/two/one/ env/bin/tool", returns="a",
                         software="env", scratch=False), ENVIRONMENT)
        self.pipeline("run", code=1)
        self.assertIn("'env' has changed during the run", self.stderr)
        self.assertEqual(self.plan(), "a new")

    def test_a_task_gets_neither_a_copy_of_the_software_nor_the_callers_activation(self):
        self.begin(stage("a", "ls; $CONDA_PREFIX/bin/tool", ".", software="env"), ENVIRONMENT)
        self.env["CONDA_PREFIX"] = "/other"
        self.assertEqual(self.pipeline("run"), "p.toml\none\n")

    def test_bad_software_is_a_fault_of_the_file(self):
        for text, message in (
                (stage("a", software="none"), "p.toml:4: software: 'none' does not exist"),
                (stage("a", container="none.sif"), "create it before the run"),
                (stage("a", software="env/bin"), "neither conda-meta/ nor pyvenv.cfg"),
                (stage("a", container="-x"), "is not an image"),
                (stage("a", software="env", container="lab"), "container"),
                (stage("make", returns="env/bin/new") + USER, "a pipeline of its own"),
                (stage("make", returns="env/") + USER, "a pipeline of its own")):
            with self.subTest(text):
                self.begin(text, ENVIRONMENT)
                self.pipeline("run", code=2)
                self.assertIn(message, self.stderr)


if __name__ == "__main__":
    harness.main()
