"""The user of a story."""
import model


class User:
    """Writes the script, and keeps the model of the user's folder in step with it."""

    def __init__(self):
        self.lines = []
        self.folder = {}
        self.remote = []  # the folders that lie in the bucket

    def do(self, *lines):
        self.lines += lines

    def is_remote(self, path):
        return path.partition("/")[0] in self.remote

    def make_folders(self, *paths):
        paths = [path for path in paths if not self.is_remote(path)]
        self.do("mkdir " + " ".join(paths))
        self.folder |= dict.fromkeys(paths, model.FOLDER)

    def make_program(self, path, text):
        self.do(f"cat >{path} <<'END'\n{text}END", f"chmod +x {path}")
        self.folder[path] = model.Entry(text.encode(), "f755")

    def edit_program(self):
        self.do("echo '# edited' >>job.sh")
        self.folder["job.sh"] = model.Entry(self.folder["job.sh"].data + b"# edited\n", "f755")

    def make_rows(self, path, first, count):
        target = f"| bucket put {path}" if self.is_remote(path) else f">{path}"
        self.do(f"seq {first} {first + count - 1} {target}")
        self.folder[path] = model.Entry(b"%d\n" * count % tuple(range(first, first + count)))

    def set_row(self, path, index, text, in_place):
        edit = f"'{index + 1}s/.*/{text}/'"
        if self.is_remote(path):
            self.do(f"bucket get {path} | sed {edit} | bucket put {path}")
        elif in_place:
            self.do(f"sed {edit} {path} >../new; cat ../new >{path}")
        else:
            self.do(f"sed -i {edit} {path}")
        rows = self.folder[path].data.splitlines(keepends=True)
        rows[index] = f"{text}\n".encode()
        self.folder[path] = model.Entry(b"".join(rows))

    def check(self, printed, sieve="cat"):
        self.do(f"printed {sieve} <<END", *printed, "END")
        local = {path: entry for path, entry in self.folder.items() if not self.is_remote(path)}
        self.do("has_files <<END", *model.listing(local), "END")
        if self.remote:
            self.do("has_objects <<END", *(f"{path} {model.md5(self.folder[path].data)}" for path
                                           in sorted(self.folder.keys() - local.keys())), "END")
