# SPDX-License-Identifier: Apache-2.0
"""Finds every hint that the programs print, and lets tests follow it exactly as printed.

A hint is a string in the C sources that tells the user what to do: an argument of a function in HINTS, or any other
string that contains a command (PROGRAMS). `texts()` finds them all, and test_advice.py fails for each hint that no
test follows. Most new hints need only a row in one of the tables in test_advice*.py:

    Row("write it like 2s",                                  # the hint, exactly as in the source
        "p2posctl status --watch=soon",                      # a command that prints it
        "p2posctl status --watch=2s | head -n 1")            # a command that works when the hint is followed

The commands in the hint run first, unchanged, and each must succeed. A hint that needs more setup gets its own test,
in any test_*.py:

    @runs("%lld server%s to join:  p2posctl member pending")
    def test_status_points_to_the_join_requests(self):
        answers = Console(node).follow(printed)              # runs the commands in the hint
        self.assertIn(newcomer, answers[0].out)              # checks that they had the promised effect

The decorator fails the test if it ends without having followed the hint. If a hint has no command ("free up disk
space"), the test performs the action itself and then calls `mark_followed(printed)`.

Write a hint as "purpose: COMMAND; other purpose: COMMAND". A command ends at the end of the text, or at `;`, `, `, `
(`, `)`, two spaces or a newline. Nothing else may follow it. A word in capitals is a placeholder (`FILE`, set with
`Console(..., FILE=...)`). The files `@admin.key`, `@admin.proof` and `@system.key` are in the working directory. A bare
"--option VALUE" means to repeat the command with that option, and "use sudo" means to repeat it as root. Commands
run on a terminal, and every question is answered with y.

systemctl, journalctl, timedatectl, chronyc, sysctl, usermod and sudo are stubs (see STAND_IN). They know the units
in packaging/, and start, stop and show the node of the test. `init` and `join` write to a temporary directory
instead of the system's. tests/e2e/fleet uses machines with the real programs.
"""
import functools
import os
import pathlib
import pty
import re
import shlex
import shutil
import subprocess
import tempfile
import typing

from p2pos import BUILD, PATIENCE, ROOT, Answer, Failed, Node

Test = typing.Callable[..., None]
Path = pathlib.Path | str | None
Words = typing.Mapping[str, object] | None

# Functions that take a hint, and the position of that argument.
HINTS = {"address_refuse": 2, "out_fail": 2, "out_fail_reason": 4, "out_fail_error": 2, "call_fail_with": 3, "ticket_fail_with": 3,
         "finding_cure": 1, "change_check_base": 2, "ADVISE": 1, "doctor_say": 3, "found": 2, "rpc_answer_error": 3}
# Functions that return a hint, and variables that hold one.
RETURNS = {"hint_of"}
NAMES = {"fix", "hint"}
PROGRAMS = r"(?:p2posctl|systemctl|journalctl|timedatectl|chronyc|sysctl|chmod|chown|usermod|sudo(?= )|ip(?= (?:-s )?link)|top(?= -b)|\./install\.sh)"
# Help, usage and completion texts. Other tests check these against the command table.
HELP = {"cli/commands.c", "cli/help.c", "cli/man.c", "cli/cmd/cluster/cmd_completion.c", "cli/main.c", "cli/state/main.c",
        "cli/commands_admin.c", "cli/commands_messages.c", "daemon/main.c", "config/keys.c"}

TOKEN = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\])*\'|[A-Za-z_]\w*|\d[\w.]*|\\\n|\s+|.', re.DOTALL)
ESCAPES = {"n": "\n", "t": "\t", '"': '"', "\\": "\\"}


def tokens(path: pathlib.Path) -> list[str]:
    """Splits a C file into tokens, and joins adjacent string literals."""
    found = []
    for t in TOKEN.findall(path.read_text()):
        if t.isspace() or t.startswith(("/*", "//", "\\\n")):
            continue
        if t[0] == '"' and found and found[-1][0] == '"':
            found[-1] = found[-1][:-1] + t[1:]
        else:
            found.append(t)
    return found


def plain(token: str) -> str:
    return re.sub(r"\\(.)", lambda m: ESCAPES.get(m[1], m[0]), token[1:-1])


def advice_in(path: pathlib.Path, name: str) -> typing.Iterator[str]:
    calls: list[list[typing.Any]] = []
    function, depth = "", 0  # `calls` has [callee, argument, first token] for each open parenthesis
    last = ["", "", "", "", ""]
    for t in tokens(path):
        if t == "(":
            is_call = re.fullmatch(r"[A-Za-z_]\w*", last[-1]) and last[-1] not in ("return", "if", "while", "switch")
            calls.append([last[-1] if is_call else None, 0, None])
            if depth == 0 and is_call:
                function = last[-1]
        elif t == ")" and calls:
            calls.pop()
        elif t == "," and calls:
            calls[-1][1] += 1
        elif t in "{}" and not calls:
            depth += 1 if t == "{" else -1
        elif t[0] == '"':
            at = next(((f, n) for f, n, _ in reversed(calls) if f), ("", 0))
            is_hint = at[0] in HINTS and at[1] == HINTS[at[0]]
            is_hint = is_hint or (name == "proto/rpc/errors.h" and at == ("X", 5))
            is_hint = is_hint or (at == ("snprintf", 2) and calls[-1][2] in NAMES)
            is_hint = is_hint or (function in RETURNS and last[-1] == "return")
            is_hint = is_hint or (last[-1] == "=" and any(w in NAMES for w in last[:-1]))
            text = plain(t)
            is_script = last[-3:] == ["[", "]", "="] and last[-4].endswith("_script")  # for a shell, not for the user
            if is_hint or (name not in HELP and not is_script and re.search(rf"(?<!\w){PROGRAMS} (?:[\w@$-]|%s )", text)):
                yield text
        if calls and not calls[-1][2] and t != "(":
            calls[-1][2] = t
        last = [*last[1:], t]


def texts(root: pathlib.Path = ROOT) -> dict[str, list[str]]:
    """Maps each hint to the files that contain it."""
    found = {}
    for folder in ("cli", "config", "daemon", "proto"):
        for path in sorted((root / folder).rglob("*.[ch]")):
            name = str(path.relative_to(root))
            for text in advice_in(path, name):
                if re.search(r"[a-z]{3}", re.sub(r"%\S+", "", text)):  # a bare format such as "%s\n" is not a hint
                    found.setdefault(text, []).append(name)
    return found


def pattern(text: str) -> re.Pattern[str]:
    """Returns a pattern that matches the output of a printf format."""
    parts = [p for p in re.split(r"(%(?:[-0-9.*]*(?:ll|z)?[a-z]|%))", text.strip()) if p]
    return re.compile("".join("%" if p == "%%" else re.escape(p) if not p.startswith("%") or len(p) == 1 else
                              ".*?" if i + 1 < len(parts) else "[^\n\"]*" for i, p in enumerate(parts)), re.DOTALL)


# ---- recording which test follows which hint

followers = {}  # maps a hint to the name of its test
followed = []   # the hints that the current test has followed


def mark_followed(printed: str) -> None:
    """Records that the test itself did what the hint in `printed` says."""
    followed.append(printed)


def runs(*wanted: str) -> typing.Callable[[Test], Test]:
    """Declares that the decorated test follows these hints, and fails the test if it does not."""
    def wrap(test: Test) -> Test:
        for text in wanted:
            followers[text] = test.__qualname__

        @functools.wraps(test)
        def checked(*args: typing.Any, **kw: typing.Any) -> None:
            followed.clear()
            test(*args, **kw)
            forgotten = [t for t in wanted if not any(pattern(t).search(p) for p in followed)]
            if forgotten:
                raise Failed(f"never printed, or never followed: {forgotten}")
        return checked
    return wrap


# ---- following a hint

COMMAND = re.compile(rf"(?:^|(?<=[\s:;,(]))({PROGRAMS}(?: (?:\$\([^)]*\)|.)*?)?|--[a-z][a-z-]+(?:[ =][^\s;,)]+)?|use sudo)"
                     r"(?=;|:\s|,\s|\s\(|\)|  |\n|$)")
STAND_IN = r"""#!/bin/sh
# Knows what the real one would take; the test starts and stops its node by what is noted here.
me=$(basename "$0")
[ "$me" = p2posctl ] || echo "$me $*" >>"$CONSOLE_DIR/typed"
case "$me $*" in
"p2posctl "*--data-dir*) exec "$BUILD/p2posctl" "$@" ;;
"p2posctl init"*|"p2posctl join"*) exec "$BUILD/p2posctl" "$@" --data-dir "$PLACE" --listen "$LISTEN" ;;
"p2posctl"*) exec "$BUILD/p2posctl" "$@" ;;
"nobody p2posctl "*) shift; exec setpriv --reuid=65534 --clear-groups "$BUILD/p2posctl" "$@" ;;
"install.sh ") echo p2pos:x:990:990::/var/lib/p2pos:/bin/false >>/etc/passwd; echo p2pos:x:990: >>/etc/group ;;
"sudo "*) exec "$@" ;;
"usermod -aG p2pos "[a-z]*) ;;
"systemctl start p2posd"|"systemctl stop p2posd"|"systemctl restart p2posd"|"systemctl reload p2posd") ;;
"systemctl enable --now p2posd"|"systemctl disable --now p2pos") ;;
"systemctl start p2pos-service@"?*|"journalctl -u p2pos-service@"?*" -n 30") ;;
"systemctl enable --now p2pos-service@"?*|"systemctl restart p2pos-service@"?*) ;;
"systemctl status p2posd") echo "p2posd.service - $NODE" ;;
"journalctl -u p2posd -n "[0-9]*) tail -n "$4" "$NODE/p2posd.log" ;;
"timedatectl set-ntp true"|"timedatectl timesync-status"|"chronyc tracking"|"chronyc makestep") ;;
"sysctl --system"|"sysctl -w "[a-z]*=[0-9]*) ;;
*) echo "no such command: $me $*" >&2; exit 1 ;;
esac
"""
STAND_INS = ("p2posctl", "systemctl", "journalctl", "timedatectl", "chronyc", "sysctl", "usermod", "sudo", "nobody")
# With `machine`, private directories are mounted over those of the system service, so the real ones are never written.
MACHINE = """for at in etc run var/lib; do mount --bind "$CONSOLE_DIR/machine/$at" "/$at" || exit; done
exec sh -c "$0" """


def commands(text: str) -> list[str]:
    """Returns the commands in a hint, and the options that it says to add."""
    return [m.strip() for m in COMMAND.findall(text)]


class Row(typing.NamedTuple):
    text: str                  # the hint, exactly as in the source
    typed: str                 # a command that prints it
    then: str | None = None  # a command that works when the hint is followed
    words: typing.Mapping[str, object] = {}
    codes: typing.Sequence[int] = (0,)  # allowed exit codes of the commands in the hint


def find_hint(text: str, answer: Answer) -> str:
    """Returns the hint as the program printed it. Fails if it was not printed."""
    found = pattern(text).search(answer.err + answer.out)
    if not found:
        raise Failed(f"the hint was not printed: {text}\n{answer.out}{answer.err}")
    return found[0]


class Console:
    """An operator's shell: its directory contains the admin files, and p2posctl connects to the given node."""

    def __init__(self, node: Node, admin: Path = None, place: Path = None, machine: bool = False, **words: object) -> None:
        self.node, self.words, self.machine = node, words, machine
        self.env: dict[str, str] = {}
        first = node.cluster[0] if node.cluster else node
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="sh-", dir=node.dir.parent))
        self.place = place or self.dir / "place"
        (self.dir / "bin").mkdir()
        (self.dir / "typed").touch()
        for name in STAND_INS:
            path = self.dir / "bin" / name
            path.write_text(STAND_IN)
            path.chmod(0o755)
        for path in pathlib.Path(admin or first.dir / "admin").glob("*"):
            shutil.copy2(path, self.dir)
        if machine:  # private /etc, /run and /var/lib
            shutil.copy2(self.dir / "bin" / "sudo", self.dir / "install.sh")
            for each in ("etc/p2pos", "run/p2pos", "var/lib"):
                (self.dir / "machine" / each).mkdir(parents=True)
            for name in ("passwd", "group"):
                (self.dir / "machine" / "etc" / name).write_text("root:x:0:0::/:/bin/sh\n" if name == "passwd" else "root:x:0:\n")

    def type(self, command: str, after: str | None = None, check: bool = True, words: Words = None) -> Answer:
        """Runs one command line after replacing its placeholders. `after` is the command that printed it."""
        if command == "use sudo" or command.startswith("--"):
            if not after:
                raise Failed(f"no command to do again: {command}")
            command = f"sudo {after.removeprefix('nobody ')}" if command == "use sudo" else f"{after} {command}"
        for word, value in {**self.words, **(words or {})}.items():
            command = re.sub(rf"(?<![\w-]){word}(?!\w)", str(value).replace("\\", r"\\"), command)
        before = (self.dir / "typed").read_text()
        argv = ["sh", "-c", f"cd {shlex.quote(str(self.dir))} && {command}"]
        if self.machine:
            argv = ["unshare", "--mount", "sh", "-c", MACHINE, argv[2]]
        if self.node.netns:
            argv = ["ip", "netns", "exec", self.node.netns, *argv]
        keyboard, terminal = pty.openpty()
        os.write(keyboard, b"y\n" * 4)
        try:
            a = Answer(subprocess.run(argv, stdin=terminal, capture_output=True, text=True, check=False, timeout=PATIENCE * 2,
                                      env={**os.environ, "PATH": f"{self.dir}/bin:{BUILD}:{os.environ['PATH']}",
                                           "P2POS_SOCKET": str(self.node.socket), "CONSOLE_DIR": str(self.dir), "BUILD": str(BUILD),
                                           "NODE": str(self.node.dir), "PLACE": str(self.place), "LISTEN": self.node.listen,
                                           "HOME": str(self.dir), **self.env}))
        finally:
            os.close(keyboard)
            os.close(terminal)
        for line in (self.dir / "typed").read_text()[len(before):].splitlines():
            self.serve(line)
        if check and a.code != 0:
            raise Failed(f"advised, and it fails with {a.code}: {command}\n{a.out}{a.err}")
        return a

    def serve(self, line: str) -> None:
        """Stops or starts the node, as systemd would for this systemctl command."""
        if line in ("systemctl stop p2posd", "systemctl restart p2posd"):
            self.node.stop()
        if line in ("systemctl start p2posd", "systemctl restart p2posd") and not self.node.running:
            self.node.start()

    def follow(self, printed: str, after: str | None = None, words: Words = None,
               codes: typing.Sequence[int] = (0,)) -> list[Answer]:
        """Runs every command in a hint and returns their results."""
        found = commands(printed)
        if not found:
            raise Failed(f"there is no command in it: {printed}")
        answers = []
        for x in found:
            a = self.type(x, after, check=False, words=words)
            if a.code not in codes:
                raise Failed(f"advised, and it fails with {a.code}: {x}\n{a.out}{a.err}")
            answers.append(a)
        mark_followed(printed)
        return answers

    def follow_row(self, row: Row) -> None:
        """Triggers the hint of a table row, follows it, and checks the outcome."""
        printed = find_hint(row.text, self.type(row.typed, check=False, words=row.words))
        if commands(printed):
            self.follow(printed, row.typed, row.words, row.codes)
        elif not row.then:
            raise Failed(f"what is done then? {row.text}")
        if row.then:
            self.type(row.then, words=row.words)
        mark_followed(printed)
