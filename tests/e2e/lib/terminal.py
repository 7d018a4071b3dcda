# SPDX-License-Identifier: Apache-2.0
"""A pseudo-terminal whose screen can be read, for testing full-screen programs."""
import contextlib
import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import termios
import time
import typing
import unicodedata

from p2pos import P2POSCTL, PATIENCE, Failed, Node

SEQUENCE = re.compile(rb"\x1b\[([?0-9;]*)([A-Za-z])")


class Terminal:
    """Runs a command on `width` x `height` cells. An unexpected control character or sequence fails the test."""

    def __init__(self, argv: typing.Sequence[object], width: int = 80, height: int = 24,
                 env: typing.Mapping[str, str] | None = None) -> None:
        self.main, self.side = pty.openpty()
        self.before = termios.tcgetattr(self.side)
        self.page = "main"  # "own" while the program uses the alternate screen
        self.has_cursor = True
        self.styles: set[str] = set()
        self.rest = b""
        self.resize(width, height, tell=False)
        clean = {k: v for k, v in os.environ.items() if k not in ("LC_ALL", "LC_CTYPE", "NO_COLOR", "COLUMNS", "LINES")}
        self.proc = subprocess.Popen([str(a) for a in argv], stdin=self.side, stdout=self.side, stderr=self.side,
                                     start_new_session=True, preexec_fn=self.acquire_terminal,
                                     env={**clean, "TERM": "xterm", "LANG": "C.UTF-8", **(env or {})})

    def acquire_terminal(self) -> None:
        fcntl.ioctl(self.side, termios.TIOCSCTTY, 0)

    def resize(self, width: int, height: int, tell: bool = True) -> None:
        self.width, self.height = width, height
        self.cells = [[" "] * width for _ in range(height)]
        self.row = self.col = 0
        fcntl.ioctl(self.side, termios.TIOCSWINSZ, struct.pack("HHHH", height, width, 0, 0))
        if tell:
            os.killpg(self.proc.pid, signal.SIGWINCH)

    # -- output
    def apply_sequence(self, numbers: str, letter: str) -> None:
        first, _, second = numbers.partition(";")
        if letter == "H":
            self.row, self.col = min(int(first or 1), self.height) - 1, int(second or 1) - 1
        elif letter == "J" and numbers == "2":
            self.cells = [[" "] * self.width for _ in range(self.height)]
        elif letter == "K" and not numbers:
            self.cells[self.row][self.col:] = [" "] * (self.width - self.col)
        elif letter == "A":
            self.row = max(self.row - int(first or 1), 0)
        elif letter == "m":
            self.styles |= set(numbers.split(";"))
        elif letter in "hl" and numbers == "?1049":
            self.page = "own" if letter == "h" else "main"
        elif letter in "hl" and numbers == "?25":
            self.has_cursor = letter == "h"
        else:
            raise Failed(f"a sequence that no view needs: ESC [ {numbers} {letter}")

    def show(self, text: str) -> None:
        for char in text:
            if char == "\n":
                self.row, self.col = min(self.row + 1, self.height - 1), 0
            elif char == "\r":
                self.col = 0
            elif not char.isprintable():
                raise Failed(f"a control character reached the terminal: {char!r}")
            elif self.page == "main" and self.col == self.width:
                pass  # overlong lines are allowed on the main screen
            elif self.row < self.height and self.col < self.width:
                self.cells[self.row][self.col] = char
                self.col += 1
            else:
                raise Failed(f"{char!r} was written outside of the screen ({self.row + 1}, {self.col + 1})")

    def read(self, seconds: float = 0.05) -> bool:
        """Processes the output that arrives within `seconds`. Returns False at its end."""
        if not select.select([self.main], [], [], seconds)[0]:
            return True
        try:
            self.rest += os.read(self.main, 65536)
        except OSError:
            return False
        while self.rest:
            found = SEQUENCE.match(self.rest)
            plain = self.rest.split(b"\x1b")[0]
            if found:
                self.apply_sequence(found[1].decode(), found[2].decode())
                self.rest = self.rest[found.end():]
            elif plain:
                text = plain.decode(errors="ignore")  # an incomplete character is decoded after the next read
                self.show(text)
                self.rest = self.rest[len(text.encode()):]
                if not text:
                    break
            else:
                break
        return True

    @property
    def text(self) -> str:
        return "\n".join("".join(line).rstrip() for line in self.cells)

    def wait(self, pattern: str) -> str:
        """Waits until the screen matches the pattern, and returns its text."""
        deadline = time.monotonic() + PATIENCE
        while not re.search(pattern, self.text):
            if time.monotonic() > deadline or not self.read():
                raise Failed(f"never came: {pattern!r}; the screen has:\n{self.text}")
        return self.text

    # -- input
    def press(self, keys: str) -> None:
        os.write(self.main, keys.encode())

    def hang_up(self) -> None:
        """Closes the terminal, as when a window is closed or an SSH connection drops."""
        os.close(self.side)
        os.close(self.main)

    def end(self) -> int:
        """Waits for the program to exit and returns its exit code. Fails unless it has restored the terminal."""
        deadline = time.monotonic() + PATIENCE
        while self.proc.poll() is None:
            self.read()
            if time.monotonic() > deadline:
                self.proc.kill()
                raise Failed(f"it did not end; the screen has:\n{self.text}")
        while select.select([self.main], [], [], 0)[0] and self.read():
            pass
        now = termios.tcgetattr(self.side)
        if now != self.before or self.page != "main" or not self.has_cursor:
            raise Failed(f"the terminal was left as {now}, page {self.page}, cursor {self.has_cursor}")
        os.close(self.main)
        os.close(self.side)
        return self.proc.returncode


def on_terminal(columns: int, *argv: str | os.PathLike[str]) -> list[str]:
    """Returns the lines that a program prints on a terminal of this width."""
    pid, fd = pty.fork()
    if pid == 0:
        fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        os.execve(argv[0], [os.fspath(a) for a in argv], {**os.environ, "TERM": "xterm", "NO_COLOR": "1"})
    out = b""
    with contextlib.suppress(OSError):  # Linux returns EIO when the program has exited
        while data := os.read(fd, 65536):
            out += data
    os.waitpid(pid, 0)
    os.close(fd)
    return out.decode().replace("\r\n", "\n").splitlines()


def measure_width(line: str) -> int:
    return sum(2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in line)


def show(node: Node, *words: str, locale: str = "C.UTF-8") -> str:
    """What an 80-column terminal gets. No line may be wider."""
    lines = on_terminal(80, "/usr/bin/env", f"LC_ALL={locale}", P2POSCTL, "--socket", node.socket, *words)
    assert all(measure_width(line) <= 80 for line in lines), "\n".join(lines)
    return "".join(f"{line.rstrip()}\n" for line in lines)


def unwrap(text: str) -> str:
    return " ".join(text.split())
