# SPDX-License-Identifier: Apache-2.0
"""The faults and the actions of a DBA that postgres.py applies to a server."""
import contextlib
import errno
import functools
import os
import pathlib
import random
import signal
from collections.abc import Callable, Iterator

from lib.postgres_site import Copy, PostgresSite
from p2pos import P2POSCTL, Failed, run, wait_until


class Faults:
    """Each method causes a fault at a server, and returns the function that repairs it."""

    def __init__(self, site: PostgresSite, options: tuple[str, ...]) -> None:
        self.site, self.options = site, options

    def boot(self, server: int) -> None:
        copy = self.site.copies[server]
        copy.restore_power()
        copy.stop_service()
        copy.node.stop()
        copy.node.start()
        copy.start_service(*self.options)

    def cut_power(self, server: int) -> Callable[[], None]:
        self.site.copies[server].cut_power()
        return functools.partial(self.boot, server)

    def cut_off(self, server: int) -> Callable[[], None]:
        self.site.cut_off(self.site.copies[server])
        return self.site.heal

    def freeze(self, server: int) -> Callable[[], None]:
        copy = self.site.copies[server]

        def send(signum: int) -> None:
            for process in (copy.supervisor, copy.node.proc):
                assert process
                process.send_signal(signum)
        send(signal.SIGSTOP)
        return functools.partial(send, signal.SIGCONT)

    def restart_postgres(self, server: int) -> Callable[[], None]:
        """The server is back during the failover, and its init system starts PostgreSQL without the lease."""
        repair = self.cut_power(server)
        self.site.copies[server].restore_power()
        wait_until("the old primary starts", lambda: self.site.copies[server].start_postgres() or True, pause=0.2)
        return repair


# ---- Actions, which need no repair ----

def kill_backend(copy: Copy) -> None:
    with copy.connect() as session:
        os.kill(int(session.query("select pg_backend_pid()")[0]), signal.SIGKILL)


def kill_postmaster(copy: Copy) -> None:
    os.kill(copy.find_postmaster(), signal.SIGKILL)


def kill_driver(copy: Copy) -> None:
    os.kill(copy.find_driver(), signal.SIGKILL)


def restart_for_setting(copy: Copy) -> None:
    copy.query(f"alter system set shared_buffers = '{random.randrange(16, 64)}MB'")
    with contextlib.suppress(Failed):  # the service may start the server first
        copy.run_program("pg_ctl", "restart", "-s", "-D", copy.dir, "-l", copy.base / f"{copy.node.name}.log")


def stop_immediately(copy: Copy) -> None:
    copy.run_program("pg_ctl", "stop", "-sW", "-m", "immediate", "-D", copy.dir)


def end_sessions(copy: Copy) -> None:
    copy.query("select pg_terminate_backend(pid) from pg_stat_activity where pid <> pg_backend_pid() and usename <> ''")


def move_here(copy: Copy) -> None:
    copy.node.ctl("service", "move", "db", copy.node.peer_id, check=False)  # a refusal harms nothing


def rebuild(copy: Copy) -> None:
    answer = run([P2POSCTL, "--socket", copy.node.socket, "service", "postgres", "rebuild", copy.dir, "--yes"],
                 netns=copy.netns, check=False)
    if answer.code and "is the primary" not in answer.err:
        raise Failed(answer.err)


# ---- Conditions, which last while something else happens ----

@contextlib.contextmanager
def fill_disk(directory: pathlib.Path) -> Iterator[None]:
    ballast = directory / "ballast"
    with ballast.open("wb", buffering=0) as file:
        try:
            while True:
                file.write(bytes(2**20))
        except OSError as e:
            if e.errno != errno.ENOSPC:
                raise
    yield
    ballast.unlink()


def full_data_disk(copy: Copy) -> contextlib.AbstractContextManager[None]:
    return fill_disk(copy.dir.parent)


def full_wal_disk(copy: Copy) -> contextlib.AbstractContextManager[None]:
    return fill_disk((copy.dir / "pg_wal").resolve().parent)


@contextlib.contextmanager
def paused_replay(copy: Copy) -> Iterator[None]:
    copy.query("select pg_wal_replay_pause() where pg_is_in_recovery()")
    yield
    with contextlib.suppress(Failed):  # a restart or a promotion ends the pause too
        copy.query("select pg_wal_replay_resume()")
