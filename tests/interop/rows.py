# SPDX-License-Identifier: Apache-2.0
"""Rows of the tables: how one is checked, counted and printed, and what several chapters need.

A chapter is a function that sets a scene once and calls `row` for each statement that it checks.
A row that fails does not end its chapter; a scene that cannot be set fails as a row of its own.
"""
import contextlib
import json
import re
import time

import junit
from p2pos import Failed

cases = []  # the results of the current chapter
chapters = []
failures = []  # what was said of each, to be said once more where a log that is cut still has it


def chapter(f):
    chapters.append(f)
    return f


def record(direction, what, outcome, seconds=0.0, detail=""):
    cases.append(junit.Case(f"{direction}: {what}", outcome, seconds, detail))


def fail(direction, what, seconds, *why):
    record(direction, what, "failed", seconds, "\n".join(why))
    headline = f"FAILED  {direction:15} {what:58} {seconds:5.1f} s"
    failures.append("\n".join([headline, *("        " + w[:3000].replace("\n", "\n        ") for w in why)]))
    print(failures[-1], flush=True)


@contextlib.contextmanager
def row(direction, what):
    began = time.monotonic()
    note = []
    try:
        yield note.append
    except Exception as e:  # a row must not end the table
        fail(direction, what, time.monotonic() - began, f"{type(e).__name__}: {e}")
    else:
        record(direction, what, "passed", time.monotonic() - began)
        print(f"ok      {direction:15} {what:58} {time.monotonic() - began:5.1f} s  {' '.join(note)}", flush=True)


def skip(direction, what, why="runs in the long tier (P2POS_LONG=1)"):
    """A row that this run does not try; it is counted, and named."""
    record(direction, what, "skipped", detail=why)
    print(f"skip    {direction}, {what}: {why}", flush=True)


def check(claim, *evidence):
    if not claim:
        raise Failed("not so: " + " ".join(str(e)[:1500] for e in evidence))


def metric(node, name):
    m = re.search(rf"^{re.escape(name)} ([0-9.e+]+)$", node.ctl("metrics").out, re.M)
    return float(m[1]) if m else 0


class Admin:
    """The admin's key and proof that `init` made, and snapshots that a peer signs with them."""

    def __init__(self, node, peer):
        out = node.dir / "admin"
        self.peer = peer
        self.key = (out / "admin.key").read_text()
        self.proof = json.loads((out / "admin.proof").read_text())
        self.system_key = (out / "system.key").read_text()

    def sign(self, members, cluster_id="demo", issued_at=None):
        return self.peer.do("sign", admin_key=self.key, admin_proof=self.proof, cluster_id=cluster_id,
                          issued_at=issued_at, members=members)["snapshot"]


def held(node):
    return node.json("member", "export")["snapshot"]


def same(a, b):
    """One statement, whatever the order in which its members are listed."""
    return {**a, "members": sorted(set(a["members"]))} == {**b, "members": sorted(set(b["members"]))}
