"""What a plain loop would do with the tasks of a story. It knows nothing of Fanmill's code."""
import dataclasses
import functools
import hashlib
import random

NOISE_BYTES = 3 << 20
BAD_ROW = b"x\n"

# The program of every task. `Job.run` is its twin. $STORY lies outside the user's folder.
PROGRAM = """#!/bin/sh -e
key=$1 number=$2 out=out/$3 habits=$4
rows=$(cat ${5:-})
common=$(find ref -type f | sort | xargs cat | md5sum)
echo half >"$out"
while [ -e "$STORY/hold-$key" ]; do echo $PPID >>"$STORY/reached"; sleep 0.02; done
if [ -e "$STORY/break-$key" ] || echo "$rows" | grep -qx x; then exit 1; fi
line="$key $number $(echo "$rows" | md5sum) $common $(md5sum <job.sh)"
case $habits in *software*) line="$line $(story-tool)"; esac
printf '%s\\n' "$line" "$rows" >"$out"
case $habits in *bulk*) tail -c "+${number}001" "$STORY/noise" >>"$out"; esac
case $habits in *touch*) chmod 644 ref/*; touch ref/*; esac
case $habits in *scribble*) for file in ref/* ${5:-}; do cp -f "$out" "$file"; done; esac
case $habits in *tree*)
  mkdir -p "$out.d/empty"; cd "$out.d"; echo "$line" >key; chmod 600 key; ln -sf key link; esac
echo "$line"
"""
# This variant notes its start and its GPU, and prints what it has got. `Job.got` has those words.
PROBING_PROGRAM = PROGRAM.replace('echo half', """\
echo "$key ${CUDA_VISIBLE_DEVICES:-}" >>"$STORY/starts"
cpus=$(env -u OMP_NUM_THREADS nproc) due=$(cat "$STORY/cpus")
case $habits in *pin*) [ "$due" -lt "${FANMILL_CPUS:-1}" ] || due=${FANMILL_CPUS:-1}; esac
got="surplus-cpus=$((cpus - due)) share=${FANMILL_SHARE_GPU:-}"
got="$got ${FANMILL_SECRETS:-}=$(printf %s "${TOKEN:-}" | md5sum)"
echo half""").replace('line="$key $number', 'line="$key $number $got')
# The only program of the environment, and its data.
TOOL = """#!/bin/sh
md5sum <"$CONDA_PREFIX/share/rows"
"""
TOOL_DATA = "env/share/rows"


def md5(data):
    return hashlib.md5(data).hexdigest()


@functools.cache
def noise():
    return random.Random(1).randbytes(NOISE_BYTES)


@dataclasses.dataclass(frozen=True)
class Entry:
    """A folder is a dict from paths to entries."""
    data: bytes = b""
    kind: str = "f644"  # the type and the mode, as find prints them

    @functools.cached_property
    def md5(self):
        return md5(self.data)


FOLDER = Entry(kind="d755")


def listing(folder):
    """Returns the lines that `list_files` in stage.sh prints for the folder."""
    lines = [f"./{path} {entry.kind}" + (entry.data.decode() if entry.kind[0] == "l" else "")
             for path, entry in folder.items()]
    lines += [f"{entry.md5}  ./{path}"
              for path, entry in folder.items() if entry.kind[0] == "f"]
    return sorted(lines)


@dataclasses.dataclass
class Job:
    keys: list  # the value of each task; the key of a block is its number
    names: list  # of each task's files in in/ and out/
    block_rows: int  # 0: each task has a file of its own
    habits: list
    got: tuple = ()

    def place(self, task):
        """Returns the file with the task's input, and the task's rows in it."""
        if self.block_rows:
            return "in/all", slice(task * self.block_rows, (task + 1) * self.block_rows)
        return f"in/{self.names[task]}", slice(0, None)

    def run(self, task, folder, is_broken):
        """Returns the line that the task prints, or None if it fails, and its files in out/."""
        path, part = self.place(task)
        own = folder[path].data
        if part != slice(0, None):
            own = b"".join(own.splitlines(keepends=True)[part])
        out = f"out/{self.names[task]}"
        if is_broken or b"\n" + BAD_ROW in b"\n" + own:
            return None, {out: Entry(b"half\n")}
        common = b"".join(folder[path].data for path in sorted(folder) if path.startswith("ref/"))
        sums = [f"{md5(data)}  -" for data in (own, common, folder["job.sh"].data)]
        if "software" in self.habits:
            sums.append(f"{md5(folder[TOOL_DATA].data)}  -")
        line = " ".join([self.keys[task], str(task + 1), *self.got, *sums])
        head = f"{line}\n".encode()
        bulk = noise()[(task + 1) * 1000:] if "bulk" in self.habits else b""
        files = {out: Entry(head + own + bulk)}
        if "tree" in self.habits:
            files |= {f"{out}.d": FOLDER, f"{out}.d/empty": FOLDER,
                      f"{out}.d/key": Entry(head, "f600"), f"{out}.d/link": Entry(b"key", "l777")}
        return line, files
