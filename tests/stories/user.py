"""The user of a story."""
import model


class User:
    """Writes the script, and keeps the model of the user's folder in step with it."""

    def __init__(self):
        self.lines = []
        self.folder = {}

    def do(self, *lines):
        self.lines += lines

    def make_folders(self, *paths):
        self.do("mkdir " + " ".join(paths))
        self.folder |= dict.fromkeys(paths, model.FOLDER)

    def make_program(self, path, text):
        self.do(f"cat >{path} <<'END'\n{text}END", f"chmod +x {path}")
        self.folder[path] = model.Entry(text.encode(), "f755")

    def edit_program(self):
        self.do("echo '# edited' >>job.sh")
        self.folder["job.sh"] = model.Entry(self.folder["job.sh"].data + b"# edited\n", "f755")

    def make_rows(self, path, first, count):
        self.do(f"seq {first} {first + count - 1} >{path}")
        self.folder[path] = model.Entry(b"".join(b"%d\n" % (first + i) for i in range(count)))

    def set_row(self, path, index, text, in_place):
        edit = f"'{index + 1}s/.*/{text}/' {path}"
        self.do(f"sed {edit} >../new; cat ../new >{path}" if in_place else f"sed -i {edit}")
        rows = self.folder[path].data.splitlines(keepends=True)
        rows[index] = f"{text}\n".encode()
        self.folder[path] = model.Entry(b"".join(rows))

    def check(self, printed, sieve="cat"):
        self.do(f"printed {sieve} <<END", *printed, "END")
        self.do("has_files <<END", *model.listing(self.folder), "END")
