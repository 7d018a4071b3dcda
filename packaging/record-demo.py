#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the demo on a pseudo-terminal and writes the recording to docs/start/demo.svg.

    make && packaging/record-demo.py [BUILD_DIR [FILE]]

The SVG is animated with CSS, in real time. A viewer without animation shows the last screen.
"""
import codecs
import contextlib
import fcntl
import html
import os
import pathlib
import pty
import re
import struct
import subprocess
import sys
import termios
import time

ROOT = pathlib.Path(__file__).resolve().parents[1]
COLUMNS, ROWS = 100, 36
CELL_WIDTH, CELL_HEIGHT, MARGIN = 8.4, 18, 14  # pixels, for a 14 px font
FIRST_S, LAST_S = 1, 8  # how long the command and the last screen are shown
BACKGROUND = "#1b1d21"
STYLE = """text { font: 14px 'DejaVu Sans Mono', Menlo, Consolas, monospace; fill: #d6d6d2; white-space: pre }
.s1 { font-weight: bold; fill: #fff } .s31 { fill: #ff7b72 } .s32 { fill: #6fd08c } .s33 { fill: #e8c15a }
@media (prefers-reduced-motion) { * { animation: none !important } }"""

Line = tuple[float, str]  # when it was printed, in seconds; its text with color sequences


def wrap(text: str) -> list[str]:
    """Breaks a long line as a terminal does. Lines with colors are short enough."""
    if "\x1b" in text:
        return [text]
    return [text[at:at + COLUMNS] for at in range(0, len(text) or 1, COLUMNS)]


def record(build: str) -> list[Line]:
    reader, terminal = pty.openpty()
    fcntl.ioctl(terminal, termios.TIOCSWINSZ, struct.pack("HHHH", ROWS, COLUMNS, 0, 0))
    demo = subprocess.Popen([ROOT / "packaging/demo.sh", build], stdin=subprocess.DEVNULL, stdout=terminal,
                            env={**os.environ, "TERM": "xterm", "LC_ALL": "C.UTF-8", "NO_COLOR": ""})
    os.close(terminal)
    decoder = codecs.getincrementaldecoder("utf-8")()
    began, rest = time.monotonic() - FIRST_S, ""
    lines: list[Line] = [(0, "$ make demo")]
    with contextlib.suppress(OSError):  # reading fails once the demo has closed the terminal
        while data := os.read(reader, 65536):
            *complete, rest = (rest + decoder.decode(data)).split("\r\n")
            lines += [(time.monotonic() - began, row) for text in complete for row in wrap(text)]
    os.close(reader)
    if demo.wait() != 0:
        sys.exit("record-demo.py: the demo failed")
    return lines


def draw_line(row: int, text: str) -> str:
    """Each word is placed at its column, so that tables stay aligned in any font."""
    spans, column, style = [], 0, ""
    for i, part in enumerate(re.split(r"\x1b\[([0-9;]*)m", text)):
        if i % 2:
            style = "" if part in ("", "0") else f' class="s{part}"'
            continue
        spans += [f'<tspan x="{(column + m.start()) * CELL_WIDTH:.1f}"{style}>{html.escape(m[0], quote=False)}</tspan>'
                  for m in re.finditer(r"\S+( \S+)*", part)]
        column += len(part)
    return f'<text y="{(row + 1) * CELL_HEIGHT - 4}">{"".join(spans)}</text>\n' if spans else ""


def animate(name: str, offsets: list[tuple[float, int]], seconds: float) -> str:
    """CSS that moves the element with this id down by a number of rows at each time."""
    steps = {f"{100 * at / seconds:.1f}%": rows for at, rows in [*offsets, (seconds, offsets[-1][1])]}
    frames = " ".join(f"{at} {{ transform: translateY({rows * CELL_HEIGHT}px) }}" for at, rows in steps.items())
    return (f"#{name} {{ transform: translateY({offsets[-1][1] * CELL_HEIGHT}px); "
            f"animation: {name} {seconds:.1f}s step-end infinite }}\n@keyframes {name} {{ {frames} }}")


def draw(lines: list[Line]) -> str:
    """All lines lie on one page that scrolls. A cover hides those that have not been printed yet."""
    seconds = lines[-1][0] + LAST_S
    width, height = round(COLUMNS * CELL_WIDTH), ROWS * CELL_HEIGHT
    scroll = animate("page", [(at, min(0, ROWS - row - 1)) for row, (at, _) in enumerate(lines)], seconds)
    reveal = animate("cover", [(at, row + 1) for row, (at, _) in enumerate(lines)], seconds)
    return f"""<svg xmlns="http://www.w3.org/2000/svg" width="{width + 2 * MARGIN}" height="{height + 2 * MARGIN}" role="img">
<title>The p2pos demo: DNS discovery, a signed membership, JSON-RPC, a failover, and the loss and return of quorum</title>
<style>
{STYLE}
{scroll}
{reveal}
</style>
<rect width="100%" height="100%" rx="6" fill="{BACKGROUND}"/>
<svg x="{MARGIN}" y="{MARGIN}" width="{width + MARGIN}" height="{height}"><g id="page">
{"".join(draw_line(row, text) for row, (_, text) in enumerate(lines))}\
<rect id="cover" width="{width + MARGIN}" height="{height}" fill="{BACKGROUND}"/>
</g></svg>
</svg>
"""


def main(arguments: list[str]) -> None:
    build = arguments[0] if arguments else str(ROOT / "build")
    path = pathlib.Path(arguments[1]) if len(arguments) > 1 else ROOT / "docs/start/demo.svg"
    path.write_text(draw(record(build)), encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1:])
