"""sbatch and srun on a real cluster. judge/ compares further scripts with a real Slurm. R244"""
import os
import re
import shutil
import socket

from rig import JobTest
from support import harness
from support.harness import BUILD, ROOT

# Like Open MPI, it reads --mca anywhere, changes PATH, and stops all ranks after a failure.
MPIEXEC = """#!/bin/sh
count=$2; shift 2; PATH=/usr/bin:$PATH
for word; do [ "$word" != --mca ] || exit 99; done
for rank in $(seq 0 $((count - 1))); do OMPI_COMM_WORLD_RANK=$rank "$@" || exit; done
"""
# It prints the rank, and the libraries that would refuse to start.
ECHO_MPI = """/bin/sh -c 'echo "$OMPI_COMM_WORLD_RANK ${MPIR_CVAR_NOLOCAL:+mpich} \
${OMPI_MCA_pml:+ompi}"'"""


class Sbatch(JobTest):
    def test_the_command_line_wins_over_variables_and_directives(self):
        self.write("job.sh", "#!/bin/sh\n\n # a comment\n#SBATCH -c 3 --job='a b' # -c 4\n"
                   "#SBATCH -o one --mem=1GB\n #SBATCH --begin\n"
                   'printf "%s|" "$SLURM_JOB_NAME" $SLURM_CPUS_PER_TASK $SLURM_MEM_PER_NODE "$@"\n'
                   "#SBATCH --begin\nexit 130\n")
        self.env.update(SBATCH_OUTPUT="two", SBATCH_MEM_PER_NODE="1025k")
        done = self.slurm("sbatch", "-Wc2", "--mem=70", "job.sh", "-c", "", "{} $(x)'", code=130)
        self.assertRegex(done.stdout, r"^Submitted batch job \d+001\n$")
        self.assertEqual((self.read("two"), done.stderr), ("a b|2|70|-c||{} $(x)'|", ""))

    def test_options_become_the_settings_of_the_batch(self):
        done = self.slurm("sbatch", "-n2", "-c3", "--mem-per-cpu=1G", "--gres=gpu:a100:2", "-t1:01",
                          "-a1-9%2", "-w", "n[1-2]", "-xn3", "-C(a|b)&c", "--no-requeue", "-pbig",
                          "-N1", "--wrap=true")
        self.assertRegex(done.stderr, r"GPU type a100 is ignored.*\n.*no .*worker")
        status = " ".join(self.fanmill("status", 1).stdout.split())
        for setting in ("--timeout 2m", "--expect 2m", "--no-rerun", "--cpus 6", "--memory 6G",
                        "--need gpu=2", "--max-running 2", "--on n1,n2 --on a,b --on c",
                        "--not-on n3"):
            self.assertIn(setting, status)
        self.assertEqual(self.variables("--exclusive")["SLURM_CPUS_ON_NODE"], "4")

    def test_an_engine_that_merges_the_streams_reads_only_the_id_or_an_error(self):
        merged = self.slurm("sh", "-c", "exec 2>&1; sbatch -G a100:1 --wrap=x; sbatch -Z", code=1)
        self.assertRegex(merged.stdout, r"^Submitted batch job \d+\nsbatch: error: .* -Z;.*\n$")

    def test_each_element_has_its_own_id_and_files(self):
        job = self.sbatch("-W", "-a7,1-4:3", "-J", "$(x) %j", "-o%x_%A_%3a%%.%z", "-e%j.err",
                          "--wrap", "echo $SLURM_JOB_ID; echo $SLURM_ARRAY_TASK_ID/"
                          "$SLURM_ARRAY_TASK_MAX >&2; exit $SLURM_ARRAY_TASK_ID", code=7)
        for index in (1, 4, 7):
            own = int(self.read(f"$(x) %j_{job}_00{index}%.%z"))
            self.assertIn(own, range(1, 2**31))
            self.assertEqual(self.read(f"{own}.err"), f"{index}/7\n")

    def test_the_job_opens_its_files_in_its_folder(self):
        (self.folder / "sub").mkdir()
        self.write("sub/in", "a\n")
        for mode, times in (("truncate", 1), ("append", 2), ("truncate", 1)):
            self.sbatch("-W", "-Dsub", "-iin", "-olog", "-e./log", "--open-mode", mode,
                        "--wrap=cat; echo b >&2; echo c")
            self.assertEqual(self.read("sub/log"), "a\nb\nc\n" * times)
        for option in ("-osub/in/log", "-imissing"):
            self.sbatch("-W", option, "--wrap=touch ran", code=1)
            self.assertRegex(self.fanmill("results", "last", code=1).stderr,
                             f"cannot .* {option[2:]} on")
        self.assertFalse((self.folder / "ran").exists())
        self.sbatch("-W", "-ologs/new/out", "--wrap=echo a")
        self.assertEqual(self.read("logs/new/out"), "a\n")

    def test_a_job_has_no_variable_of_another_job(self):
        self.env.update(SLURM_JOB_ID="7", SLURM_STEP_ID="1", SLURMD_DEBUG="2")
        self.start_worker("inside", 2)
        self.env.update(SLURM_ARRAY_TASK_ID="5", A="1", B="2")
        found = self.variables("-winside", "-c2")
        self.assertFalse({"SLURM_STEP_ID", "SLURMD_DEBUG", "SLURM_ARRAY_TASK_ID"} & set(found))
        self.assertEqual([found[name] for name in ("A", "OMP_NUM_THREADS", "SLURM_NODELIST")],
                         ["1", "2", socket.gethostname()])
        for export, values in (("NONE", [None, None]), ("B,Z", [None, "2"]),
                               ('ALL,A="x,y"', ['"x,y"', "2"])):
            found = self.variables("--export", export)
            self.assertEqual([found.get("A"), found.get("B")], values)

    def test_a_job_has_the_callers_own_slurm_variables_and_folders(self):
        self.env.update(SLURM_TMPDIR="/big", XDG_CACHE_HOME="/cache", XDG_RUNTIME_DIR="/run/1")
        show = "echo $SLURM_TMPDIR $XDG_CACHE_HOME $XDG_RUNTIME_DIR $SLURM_NTASKS"
        self.assertEqual(self.output(f"{show}; sbatch -QW -oinner --wrap='{show}'; cat inner",
                                     "-n2"), "/big /cache 2\n/big /cache\n")

    def test_a_job_does_not_pass_its_gpus_on(self):
        self.start_worker("gpus", 1, "--offer", "gpu=3")
        show = "'echo ${CUDA_VISIBLE_DEVICES-none}'"
        body = f"sh -c {show}; sbatch -QW -oin --wrap={show}; cat in; fanmill exec sh -c {show}"
        self.assertEqual(self.output(body, "-G1"), "3\nnone\nnone\n")

    def test_an_option_that_can_change_a_result_is_refused(self):
        for option in ("--get-user-env", "--ntasks-per-core=2", "--ntasks-per-socket=2",
                       "--nodelist=a,b"):
            self.assertIn(option.partition("=")[0],
                          self.slurm("sbatch", option, "--wrap=true", code=1).stderr)
        (self.folder / "pbs").write_text("#!/bin/sh\n#PBS -t 1-3\ntrue\n")
        self.assertIn("--ignore-pbs", self.slurm("sbatch", "pbs", code=1).stderr)
        self.assertEqual(self.slurm("sbatch", "--ignore-pbs", "pbs").stderr, "")
        self.env.update(SBATCH_CONTAINER="bundle")
        self.assertIn("SBATCH_CONTAINER", self.slurm("sbatch", "--wrap=true", code=1).stderr)

    def test_a_notice_names_each_ignored_option_that_chooses_a_place_or_a_time(self):
        first = self.sbatch("--wrap=true")
        for options in ["--licenses=lic:1"], ["--kill-on-invalid-dep=no", f"-dafterok:{first}"]:
            self.assertIn(options[0].partition("=")[0],
                          self.slurm("sbatch", *options, "--wrap=true").stderr)
        quiet = ("--tmp=1G", "--time-min=1", "--oversubscribe", "-n2", "--ntasks-per-core=1")
        self.assertEqual(self.slurm("sbatch", *quiet, "--wrap=true").stderr, "")
        self.env.update(SBATCH_GPU_BIND="closest", CUDA_VISIBLE_DEVICES="1")
        self.assertRegex(self.slurm("sbatch", "--wrap=true").stderr,
                         "CUDA_VISIBLE_DEVICES is ignored.*\n.*SBATCH_GPU_BIND is ignored")
        self.assertNotIn("CUDA_VISIBLE_DEVICES", self.variables())

    def test_a_job_has_the_umask_and_the_functions_of_its_caller(self):
        self.write("job", "#!/bin/bash\numask; cd; g() { cd; }; export -f g; srun -D / bash -c g\n")
        self.slurm("bash", "-c", "umask 27; cd() { echo own; }; export -f cd; sbatch -Wn2 -oo job")
        self.assertEqual(self.read("o"), "0027\n" + "own\n" * 3)

    def test_jobs_follow_other_jobs(self):
        first = self.sbatch("-Ha1-3", "--wrap", "[ $SLURM_ARRAY_TASK_ID != 2 ]")
        later = [self.sbatch(f"-d{kind}:{first}", "-a2,3", f"-o{kind}%a", "--wrap=true")
                 for kind in ("afterok", "afterany", "aftercorr")]
        self.assert_refused(1, "aftercorr", "as-slurm", "sbatch", f"-daftercorr:{first}", "-a3-4",
                            "--wrap=true")
        self.slurm("scontrol", "release", first)
        self.assertEqual(self.output("echo after*", "-d" + ",".join(map(str, later))),
                         "afterany2 afterany3 aftercorr3\n")

    def test_a_job_calls_the_other_commands_but_never_those_of_a_real_slurm(self):
        body = "PATH=/usr/bin:/bin\nsrun echo a; sbatch -QW -oinner --wrap='srun echo b'; cat inner"
        self.assertEqual(self.output(body, shell="/bin/bash"), "a\nb\n")
        job = self.sbatch("-H", "--wrap=scontrol show hostnames; squeue")
        shutil.rmtree(self.folder / ".local")
        self.fanmill("start", "last")
        self.fanmill("wait", "last", code=1)
        self.assertRegex(self.read(f"slurm-{job}.out"), r"^(.+)\nsqueue: error: \1 cannot see")

    def test_a_job_does_not_pass_its_default_threads_on(self):
        body = "sbatch -QWc2 -oinner --wrap='printenv OMP_NUM_THREADS'; cat inner"
        self.assertEqual(self.output(body), "2\n")

    def test_a_fleet_finds_the_real_commands(self):
        (self.folder / "real").mkdir()
        for name in ("sbatch", "sinfo", "squeue", "scancel", "scontrol"):
            self.write(f"real/{name}", "#!/bin/sh\necho the real one >&2; exit 1\n")
        env = [f"PATH={self.folder}/real:{self.env['PATH']}", f"HOME={self.folder}"]
        done = self.slurm("env", "-i", *env, "fanmill", "as-slurm", "fanmill", "up", "--slurm",
                          "--time=1h", "--port=0", code=None)
        self.assertIn("the real one", done.stderr)

    def test_a_notice_names_a_limit_that_exceeds_the_jobs_of_the_fleet(self):
        del self.env["FANMILL_CONTROLLER"], self.env["FANMILL_KEY"]
        self.write("scheduler", "#!/bin/sh\n")
        self.addCleanup(self.fanmill, "down", "--now", code=None)
        self.fanmill("up", "--scheduler=./scheduler", "--time=1h", "--port=0",
                     "--address", self.head)
        self.assertNotIn("too long", self.slurm("sbatch", "--test-only", "-t59", "--wrap=:").stderr)
        self.assertRegex(self.slurm("sbatch", "-t60", "--mem=1G", "--wrap=:").stderr,
                         "^.*too long; use at most -t 59,.*\n$")

    def test_a_missing_folder_names_the_option_of_sbatch(self):
        self.sbatch("-W", "-Dmissing", "--wrap=true", code=1)
        self.assertIn("sbatch -D", self.fanmill("results", "last", code=1).stderr)

    def test_bad_input_submits_nothing(self):
        self.write("job", "#!/bin/sh\n")
        for option in ("--begin=now", "--cpus=2", "--mem=1.5G", "--mem=1GiB", "--mem=G", "--mem=1B",
                       "--time=1h", "--time=1:2:3:4", "--time=", "--array=3-1", "--array=1%x",
                       "--array=1-99999999", "--nodes=2", "--ntasks=0", "--gres=fpga", "--hold=1",
                       "--gpus=0.5", "--dependency=singleton", "--dependency=afterok:1_2",
                       "--dependency=afterok:5", "--dependency=afterok:", "--open-mode=x",
                       "--constraint=a&b|c", "--nodelist=n[2", "--wrap=true",
                       "--signal=NONE", "--signal=0", "--signal=X:USR1", "--signal=USR1@-1",
                       "--signal=USR1@", "--ntasks-per-gpu=2"):
            self.assert_refused(1, option.partition("=")[0], "as-slurm", "sbatch", option, "job")
        for cause, text in (("empty", ""), ("#!", "true\n"), ("DOS", "#!/bin/sh\r\n"),
                            ("byte order", "\ufeff#!/bin/sh\n"), ("NUL", "#!/bin/sh\n\0"),
                            ("line 2", "#!/bin/sh\n#SBATCH -J 'a\n"), ("4 MiB", "#!" * 2**22),
                            ("'b'", "#!/bin/sh\n#SBATCH -J a b\n")):
            self.write("job", text)
            self.assert_refused(1, cause, "as-slurm", "sbatch", "job")
        self.assert_refused(1, "no such file", "as-slurm", "sbatch", "missing.sh")
        self.assert_refused(1, "fanmill exec", "as-slurm", "srun", "--pty", "true")
        self.assert_refused(127, "missing.sh", "as-slurm", "missing.sh")
        self.assertEqual(self.slurm("sbatch", "--test-only", "--wrap=true").stdout, "")
        self.assertEqual(self.sbatch("-W", "--wrap=true") % 1000, 1)

    def test_exec_names_sbatch_for_a_script_with_directives(self):
        self.write("job", "#!/bin/sh\n#SBATCH --array=1-3\n")
        self.assertIn("fanmill as-slurm sbatch job", self.fanmill("exec", "--script", "job").stderr)

    def test_the_manual_lists_each_option(self):
        pages = (ROOT / "docs/reference").glob("slurm*.md")
        listed = set(re.findall(r"-[-\w]+", "".join(page.read_text() for page in pages)))
        for command in ("sbatch", "srun", "squeue", "sacct", "scancel", "sinfo", "scontrol"):
            usage = self.slurm(command, "--help").stdout
            for names in re.findall(r"(?:(-\w),)? (--[-\w]+)", usage):
                self.assertTrue(listed & set(names), (command, names))


class Srun(JobTest):
    def check_tasks(self):
        self.write("task",
                   '#!/bin/sh\necho "$SLURM_NTASKS $(cat) $*"\nexit $((3 - SLURM_PROCID))\n')
        body = "echo in | srun -ulo out-%s-%t --cpu-b none task --mca '' -n; echo $?"
        self.assertRegex(self.output(body, "--ntasks-per-node=2"), r"^(srun: error: .*\n){2}3\n$")
        for rank in range(2):
            self.assertEqual(self.read(f"out-0-{rank}"), f"{rank}: 2 in --mca  -n\n")

    def test_plain_copies_get_ranks_but_no_mpi_program(self):
        (self.folder / "bin").mkdir()
        for name in ("cat", "head", "mkfifo", "rm", "sed", "sleep"):
            os.symlink(shutil.which(name), self.folder / "bin" / name)
        self.env["PATH"] = f"{BUILD}/bin:{self.folder}/bin"
        self.check_tasks()
        self.assertEqual(self.output(f"srun {ECHO_MPI}", "-n2"), " mpich ompi\n" * 2)

    def test_several_tasks_start_through_the_mpiexec_of_their_library(self):
        self.write("mpiexec", MPIEXEC)
        self.env["PATH"] = f"{self.folder}:{self.env['PATH']}"
        self.check_tasks()
        self.write("id", "#!/bin/sh\necho own\n")
        self.assertEqual(self.output("srun id", "-n2"), "own\nown\n")
        self.assertEqual(self.output(f"srun {ECHO_MPI} | sort", "-n2"), "0 mpich \n1 mpich \n")

    def test_the_streams_of_the_tasks_neither_mix_nor_hang(self):
        body = ("srun seq 50000 | sort -u | wc -l; yes | srun head -c1; "
                "srun sh -c 'tail -f /dev/null & echo'")
        self.assertEqual(self.output(body, "-n2"), "50000\nyy\n\n")

    def test_a_failure_stops_the_other_tasks_on_request(self):
        body = ("mkfifo up; ! srun -K sh -c '[ $SLURM_PROCID = 0 ] || { cat up; exit 1; }; "
                ": >up; exec tail -f /dev/null'")
        self.assertIn("task 1: Exited with exit code 1", self.output(body, "-n2"))

    def test_each_task_has_its_own_gpus(self):
        self.start_worker("gpus", 2, "--offer", "gpu=0,1,2,3")
        self.assertEqual(self.output("srun -l printenv CUDA_VISIBLE_DEVICES | sort", "-n2",
                                     "--gpus-per-task=2"), "0: 0,1\n1: 2,3\n")

    def test_each_step_has_its_number_and_variables(self):
        body = "for a in 1 2; do srun --export=ALL,A=$a -os%s printenv A; done; cat s0 s1"
        self.assertEqual(self.output(body), "1\n2\n")

    def test_bad_input_runs_nothing(self):
        for words, cause, code in (("--pty echo", "--pty", 1), ("-N2 echo", "--nodes", 1),
                                   ("-n2 echo", "more CPUs", 1), ("-nx echo", "--ntasks", 1),
                                   ("--n 1 echo", "ambiguous", 1), ("-o", "a value", 1),
                                   ("echo : echo", "':'", 1),
                                   ("", "missing", 1), ("nothing", "not found", 2)):
            self.assertRegex(self.output(f"srun {words}", code=code), f"^srun: error: .*{cause}.*$")

    def test_tasks_that_handle_a_signal_keep_their_exit_code(self):
        self.write("task", "#!/bin/sh\ntrap 'exit 5' TERM\n"
                   ": >up$SLURM_PROCID; while :; do sleep 0.1; done\n")
        self.output("mkfifo up0 up1; srun task & cat up0 up1; kill $!; wait $!", "-n2", code=5)

    def test_the_tasks_of_a_background_step_end_with_the_job(self):
        pids = self.output("mkfifo up0 up1; srun sh -c 'echo $$ >up$SLURM_PROCID; "
                           "exec tail -f /dev/null' 2>/dev/null & cat up0 up1", "-n2").split()
        self.assertEqual([os.path.exists(f"/proc/{pid}/exe") for pid in pids], [False, False])

    def test_a_script_that_resets_its_path_can_kill_a_step(self):
        body = ("PATH=/usr/bin:/bin; mkfifo out\nsrun sh -c 'echo; exec sleep inf' >out &\n"
                "{ read; kill $!; cat; } <out; echo closed")
        self.assertIn("closed", self.output(body, shell="/bin/bash"))

    def test_a_cancel_reaches_the_trap_of_each_task(self):
        self.write("task", "#!/bin/sh\ntrap 'touch saved$SLURM_PROCID; exit' TERM\n"
                   "touch up$SLURM_PROCID; while :; do sleep 0.1; done\n")
        job = self.sbatch("-n2", "--wrap=srun ./task")
        self.until(lambda: len(list(self.folder.glob("up?"))) == 2)
        self.slurm("scancel", job)
        self.until(lambda: not self.slurm("squeue", "-h").stdout)
        self.assertEqual(len(list(self.folder.glob("saved?"))), 2)


if __name__ == "__main__":
    harness.main()
