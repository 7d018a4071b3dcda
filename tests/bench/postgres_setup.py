# SPDX-License-Identifier: Apache-2.0
"""The servers and clients that all modes of postgres.py use."""
import contextlib
import pathlib
from collections.abc import Callable, Sequence

from lib.postgres_site import AS_POSTGRES, Copy, PostgresSite, Writer
from p2pos import Cluster, Net, run, wait_until

SERVERS = 3
PAUSE_S = 0.01
PATIENCE_S = 180


def start_writers(stack: contextlib.ExitStack, sockets: list[tuple[pathlib.Path, int]]) -> list[Writer]:
    writers = [Writer(directory, port, i, PAUSE_S) for i, (directory, port) in enumerate(sockets)]
    for writer in writers:
        stack.callback(writer.stop)
    return writers


def wait_for_commit(writers: list[Writer], since: float, limit_s: float = PATIENCE_S) -> tuple[int, float]:
    """The server and the time of the first acknowledged commit that began after `since`."""
    def find() -> list[tuple[int, float]]:
        return [(w.number, next(done for _, sent, done in w.commits if sent > since))
                for w in writers if w.commits and w.commits[-1][1] > since]
    found: list[tuple[int, float]] = wait_until("a commit", find, limit_s)
    return found[0]


def move_wal(copy: Copy, disk: pathlib.Path) -> None:
    run(["mv", copy.dir / "pg_wal", disk])
    run([*AS_POSTGRES, "ln", "-s", disk / "pg_wal", copy.dir])


def start_site(stack: contextlib.ExitStack, net: Net, options: tuple[str, ...], settings: str = "",
               disks: Sequence[pathlib.Path] = (), wal_disks: Sequence[pathlib.Path] = (),
               prepare: Callable[[Copy], None] | None = None) -> PostgresSite:
    """The first copies keep their data on `disks`, and their WAL on `wal_disks`. `prepare` gets each of them."""
    cluster = stack.enter_context(Cluster(SERVERS, hosts=net.hosts, netns=net.names)).form()
    site = PostgresSite(stack, cluster, settings, net)
    if "--address" in options:
        for copy in site.copies[1:]:
            copy.use_port(site.copies[0].port)
    for copy, disk in zip(site.copies, disks):
        copy.stop_postgres()
        run(["mv", copy.dir, disk])
        copy.dir = disk / copy.dir.name
        site.logs.add(pathlib.Path(f"{copy.dir}.p2pos/postgresql.log"))
        if wal_disks:
            move_wal(copy, wal_disks[copy.slot])
        if prepare:
            prepare(copy)
        copy.start_postgres()
    for copy in site.copies:
        copy.start_service(*options)
    site.wait_settled(site.copies[0], site.copies[1:], "--synchronous" in options)
    return site
