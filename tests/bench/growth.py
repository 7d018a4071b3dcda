# SPDX-License-Identifier: Apache-2.0
"""Measures in the simulator (tests/sim/growth.c) how the cost of a node grows with the cluster.

    growth.py             sizes 5 to 600; writes docs/internals/growth.svg and prints each exponent with its limit
    growth.py 8 16 32     these sizes, without a plot

Clusters of up to mesh.full_limit members use a full mesh, and larger ones a partial mesh. Each mode has its own
limits. Exits with 1 if a cost grows faster than its limit allows. Sizes run in parallel, one per CPU, and the
largest takes minutes.
"""
from __future__ import annotations

import concurrent.futures
import json
import math
import os
import pathlib
import subprocess
import sys
from typing import NamedTuple

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
BUILD = pathlib.Path(os.environ.get("P2POS_BUILD", ROOT / "build"))
PLOT = ROOT / "docs" / "internals" / "growth.svg"
FULL_LIMIT = 128
SIZES = [5, 16, 64, 150, 300, 600]
WIDTH, HEIGHT, LEFT, TOP, ACROSS = 300, 190, 52, 46, 3  # panel size, axis offset, and panels per row

Row = dict[str, float]


class Law(NamedTuple):
    key: str
    title: str
    unit: str
    most: float  # the largest allowed exponent of the member count
    beyond: float  # the same above FULL_LIMIT


LAWS = [
    Law("connections", "connections", "", 1.1, 0.1),
    Law("messages", "messages sent", "/s", 0.3, 0.5),
    Law("bytes", "bytes sent, idle", "B/s", 1.0, 1.1),
    Law("cpu_us", "processor time, idle", "µs/s", 1.0, 1.4),
    Law("list_bytes", "bytes sent for a new list", "B", 1.2, 1.2),
    Law("killed_ms", "killed: known to all after", "ms", 0.5, 0.3),
    Law("frozen_ms", "frozen: known to all after", "ms", 0.3, 0.3),
]


def measure(size: int) -> Row:
    out = subprocess.run([BUILD / "sim" / "growth", str(size)], check=True, capture_output=True, text=True).stdout
    row: Row = json.loads(out.splitlines()[-1])
    return row


def split_by_mesh(rows: list[Row]) -> list[list[Row]]:
    """Splits the rows into those with a full mesh and those with a partial mesh."""
    return [[r for r in rows if (r["nodes"] > FULL_LIMIT) is is_beyond] for is_beyond in (False, True)]


def exponent(rows: list[Row], key: str) -> float:
    """Returns the slope of the least-squares line on logarithmic axes."""
    points = [(math.log(r["nodes"]), math.log(max(r[key], 1e-3))) for r in rows]
    x, y = (sum(p[i] for p in points) / len(points) for i in (0, 1))
    return sum((a - x) * (b - y) for a, b in points) / sum((a - x) ** 2 for a, _ in points)


def short(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def panel(rows: list[Row], law: Law, at: int) -> str:
    """Draws one metric: a dot for each size, and the allowed growth from the first size."""
    left, top = at % ACROSS * WIDTH + LEFT, at // ACROSS * HEIGHT + TOP
    wide, high = WIDTH - LEFT - 24, HEIGHT - TOP - 34
    nodes, values = [r["nodes"] for r in rows], [max(r[law.key], 1e-3) for r in rows]
    allowed = [[(r["nodes"], max(group[0][law.key], 1e-3) * (r["nodes"] / group[0]["nodes"]) ** most) for r in group]
               for group, most in zip(split_by_mesh(rows), (law.most, law.beyond))]
    low, top_value = min(values) / 1.5, max(values + [v for group in allowed for _, v in group]) * 1.5

    def place(n: float, v: float) -> tuple[float, float]:
        return (left + wide * math.log(n / nodes[0]) / math.log(nodes[-1] / nodes[0]),
                top + high * (1 - math.log(v / low) / math.log(top_value / low)))

    def line(series: list[tuple[float, float]], kind: str) -> str:
        return f'<polyline class="{kind}" points="' + " ".join("{:.1f},{:.1f}".format(*place(n, v)) for n, v in series) + '"/>'
    parts = [f'<text class="title" x="{left - 30}" y="{top - 20}">{law.title}{", " + law.unit if law.unit else ""}</text>',
             f'<path class="axis" d="M{left},{top}V{top + high}H{left + wide}"/>', *[line(group, "law") for group in allowed],
             *[line([(r["nodes"], max(r[law.key], 1e-3)) for r in group], "found") for group in split_by_mesh(rows)]]
    for i, (n, v) in enumerate(zip(nodes, values)):
        x, y = place(n, v)
        parts.append(f'<circle cx="{x:.1f}" cy="{y:.1f}" r="3"/><text class="tick" x="{x:.1f}" y="{top + high + 15}">{n:.0f}</text>')
        if i in (0, len(nodes) - 1):
            parts.append(f'<text class="value" x="{x + (8 if i == 0 else -4):.1f}" y="{y - 9:.1f}">{short(v)}</text>')
    return "".join(parts)


def plot(rows: list[Row]) -> str:
    wide, high = ACROSS * WIDTH, -(-len(LAWS) // ACROSS) * HEIGHT + 8
    style = ("svg{font:12px sans-serif;color-scheme:light dark}text{fill:#24292f}.title{font-weight:600}.tick,.value{text-anchor:middle}"
             ".tick{fill:#57606a}.axis{fill:none;stroke:#8c959f}.found{fill:none;stroke:#0969da;stroke-width:2}circle{fill:#0969da}"
             ".law{fill:none;stroke:#8c959f;stroke-dasharray:4 4}.ground{fill:#fff}"
             "@media(prefers-color-scheme:dark){text{fill:#e6edf3}.tick{fill:#9198a1}.found{stroke:#58a6ff}circle{fill:#58a6ff}"
             ".ground{fill:#0d1117}}")
    return (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {wide} {high}" width="{wide}" height="{high}" role="img" '
            f'aria-label="What a node costs, over the number of members"><style>{style}</style>'
            f'<rect class="ground" width="{wide}" height="{high}"/>'
            + "".join(panel(rows, law, i) for i, law in enumerate(LAWS))
            + f'<text x="{wide - 2 * WIDTH + 22}" y="{high - 100}">across: members; up: one node; both axes are logarithms</text>'
            + f'<text x="{wide - 2 * WIDTH + 22}" y="{high - 80}">dashed: the most that the law allows</text>'
            + f'<text x="{wide - 2 * WIDTH + 22}" y="{high - 60}">the gap: beyond {FULL_LIMIT} members each is connected to some of them</text></svg>\n')


def main() -> int:
    sizes = [int(a) for a in sys.argv[1:]] or SIZES
    with concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        rows = sorted(pool.map(measure, sorted(sizes, reverse=True)), key=lambda r: r["nodes"])
    if not sys.argv[1:]:
        PLOT.write_text(plot(rows), encoding="utf-8")
    broken = 0
    for is_beyond, group in enumerate(split_by_mesh(rows)):
        if len(group) < 2:
            continue
        print(f"{'A NODE, AND MEMBERS:':<34}" + "".join(f"{r['nodes']:>9.0f}" for r in group) + f"{'EXPONENT':>10}{'LAW':>8}")
        for law in LAWS:
            found, most = exponent(group, law.key), law.beyond if is_beyond else law.most
            broken += found > most
            print(f"{law.title + ' ' + law.unit:<34}" + "".join(f"{short(r[law.key]):>9}" for r in group)
                  + f"{found:>10.2f}{'<= ' + str(most):>8}{'  BROKEN' if found > most else ''}")
    return broken > 0


if __name__ == "__main__":
    sys.exit(main())
