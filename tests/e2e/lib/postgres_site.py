# SPDX-License-Identifier: Apache-2.0
"""A PostgreSQL primary and its streaming standbys, one beside each node of a cluster. Needs root."""
import contextlib
import functools
import json
import os
import pathlib
import shutil
import signal
import socket
import struct
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from typing import Any

from lib import sites
from lib.candidate import read_service
from p2pos import P2POSCTL, PATIENCE, Cluster, Failed, Net, free_port, run, wait_until

BIN = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"), key=lambda p: int(p.parent.name), default=None)
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups")
PASSWORD = "it's secret"
REWIND_GRANT = ("grant execute on function pg_ls_dir(text, boolean, boolean), pg_stat_file(text, boolean), "
                "pg_read_binary_file(text), pg_read_binary_file(text, bigint, bigint, boolean) to repl")


class Session:
    """A client for simple queries over a Unix socket without a password. A psql for each would cost too much CPU."""

    def __init__(self, directory: pathlib.Path, port: int, timeout: float = PATIENCE, parameters: bytes = b"") -> None:
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(timeout)
        self.stream = self.socket.makefile("rb")
        hello = struct.pack("!I", 3 << 16) + b"user\0postgres\0" + parameters + b"\0"
        try:
            self.socket.connect(f"{directory}/.s.PGSQL.{port}")
            self.socket.sendall(struct.pack("!I", len(hello) + 4) + hello)
            self.read_rows()
        except (OSError, Failed) as e:
            self.close()
            raise Failed(f"cannot connect: {e}") from e

    def send(self, sql: str) -> None:
        self.socket.sendall(b"Q" + struct.pack("!I", len(sql) + 5) + sql.encode() + b"\0")

    def read_rows(self) -> list[str]:
        """The first column of each row."""
        rows, error = [], ""
        while len(head := self.stream.read(5)) == 5:
            body = self.stream.read(struct.unpack("!I", head[1:])[0] - 4)
            if head[:1] == b"D":
                rows.append(body[6:6 + max(struct.unpack_from("!i", body, 2)[0], 0)].decode())
            elif head[:1] == b"E":
                error = body.replace(b"\0", b" ").decode(errors="replace")
            elif head[:1] == b"Z" and not error:
                return rows
            elif head[:1] == b"Z":
                break
        raise Failed(error or "the server closed the connection")

    def query(self, sql: str) -> list[str]:
        try:
            self.send(sql)
            return self.read_rows()
        except OSError as e:
            raise Failed(str(e)) from e

    def close(self) -> None:
        self.stream.close()
        self.socket.close()


class Writer(threading.Thread):
    """Inserts into the table `log` of one server whenever that accepts it, in one session for as long as that lasts."""

    def __init__(self, directory: pathlib.Path, port: int, number: int, pause: float) -> None:
        super().__init__(daemon=True)
        self.directory, self.port, self.number, self.pause = directory, port, number, pause
        self.commits: list[tuple[int, float, float]] = []  # the row, and when it was sent and acknowledged
        self.writable: list[tuple[int, float, float]] = []  # the timeline and times of writes that wait for no standby
        self.is_done = threading.Event()
        self.start()

    def run(self) -> None:
        row = self.number << 40
        while not self.is_done.wait(self.pause * 10):
            with contextlib.suppress(Failed), contextlib.closing(Session(self.directory, self.port, 5)) as session:
                while not self.is_done.wait(self.pause):
                    row, sent = row + 1, time.monotonic()
                    if session.query("select pg_is_in_recovery()") == ["t"]:
                        self.is_done.wait(self.pause * 4)
                        continue
                    wal, = session.query("set local synchronous_commit = off; "
                                         "select pg_walfile_name(pg_current_wal_lsn()), pg_current_xact_id()")
                    self.writable.append((int(wal[:8], 16), sent, time.monotonic()))
                    session.query(f"insert into log values ({row})")
                    self.commits.append((row, sent, time.monotonic()))

    def stop(self) -> None:
        self.is_done.set()
        self.join()


def count_overlaps(writers: list[Writer]) -> int:
    """The writes that a server accepted although another one had accepted a write on the same or a later timeline."""
    first: dict[tuple[int, int], float] = {}
    for w in writers:
        for timeline, _, done in w.writable:
            first.setdefault((timeline, w.number), done)
    return sum(any(other >= timeline and server != w.number and at < sent for (other, server), at in first.items())
               for w in writers for timeline, sent, _ in w.writable)


def list_processes_in(directory: pathlib.Path) -> Iterator[int]:
    """Every process of a PostgreSQL server has its data directory as its working directory."""
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if pathlib.Path(os.readlink(entry / "cwd")).is_relative_to(directory):
                yield int(entry.name)


def kill_processes_in(directory: pathlib.Path) -> None:
    while pids := list(list_processes_in(directory)):
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGQUIT)
                os.kill(pid, signal.SIGCONT)
        time.sleep(0.05)
    for path in directory.glob("*/postmaster.pid"):  # a server that was killed has left its shared memory behind
        for line in path.read_text().splitlines()[6:7]:
            run(["ipcrm", "-m", *line.split()[1:]], check=False)


def list_processes_naming(directory: pathlib.Path) -> Iterator[int]:
    """A supervisor's helpers and checks, and a server that is still starting, have the directory in their arguments."""
    for entry in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.fsencode(directory) + b"/" in (entry / "cmdline").read_bytes():
                yield int(entry.name)


def wait_unused(directory: pathlib.Path) -> None:
    """The processes of a killed supervisor outlive it for a moment, in which they can create files or start a server."""
    def is_unused() -> bool:
        pids = list(list_processes_naming(directory))
        sites.send_signal(pids, signal.SIGCONT)
        kill_processes_in(directory)
        if pids:
            raise Failed(f"processes {pids}")
        return True
    wait_until(f"no process uses {directory}", is_unused)


def make_directory(stack: contextlib.ExitStack) -> pathlib.Path:
    base = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-pg-")))
    shutil.chown(base, "postgres")
    stack.callback(wait_unused, base)
    return base


@functools.cache
def make_template() -> tempfile.TemporaryDirectory[str]:
    base = tempfile.TemporaryDirectory(prefix="p2pos-pg-")
    shutil.chown(base.name, "postgres")
    run([*AS_POSTGRES, f"{BIN}/initdb", "-D", f"{base.name}/data", "-N", "--wal-segsize=1", "--no-locale", "-A", "trust"])
    return base


class Copy(sites.Server):
    """A server with one data directory, and the `service run` that manages it."""

    def __init__(self, site: "PostgresSite", slot: int, settings: str) -> None:
        node, base = site.cluster[slot], site.base
        super().__init__(site, slot, node, f"p2pos_{node.peer_id[-12:].lower()}")  # its application_name as a standby
        self.base, self.dir = base, base / node.name
        self.port = free_port()
        self.log_path = base / f"{node.name}-service.log"
        self.supervisor: sites.Process | None = None
        self.wrapper: tuple[object, ...] = ()  # a command that runs its supervisor and the programs of PostgreSQL
        self.settings = (f"listen_addresses = '{node.host}'\nport = {self.port}\nunix_socket_directories = '{base}'\n"
                         f"wal_log_hints = on\nwal_keep_size = 128MB\ndynamic_shared_memory_type = mmap\n{settings}")

    def run_program(self, program: str, *args: object) -> None:
        run([*self.wrapper, *AS_POSTGRES, f"{BIN}/{program}", *args], netns=self.node.netns,
            env={"PGPASSWORD": PASSWORD})

    def remove_runtime_files(self) -> None:
        """As a reboot does."""
        for path in pathlib.Path("/run").glob(f"p2pos-postgres-*/{self.name}-*"):
            path.unlink()

    def start_postgres(self) -> None:
        (self.dir / "postgresql.conf").write_text(self.settings)
        self.run_program("pg_ctl", "start", "-s", "-D", self.dir, "-l", self.base / f"{self.node.name}.log")

    def stop_postgres(self) -> None:
        with contextlib.suppress(Failed):  # it may have ended with its supervisor
            self.run_program("pg_ctl", "stop", "-s", "-D", self.dir)
        wait_until(f"{self.node.name} has no server", lambda: not any(list_processes_in(self.dir)))

    def use_port(self, port: int) -> None:
        """Servers behind a virtual IP have the same port, so each needs its own directory for the socket."""
        self.stop_postgres()
        self.base, self.port = self.base / f"{self.node.name}-socket", port
        run([*AS_POSTGRES, "mkdir", self.base])
        self.settings += f"port = {port}\nunix_socket_directories = '{self.base}'\n"
        self.start_postgres()

    def copy_files(self) -> None:
        """Replaces the stopped data directory with a file copy of itself."""
        old = self.dir.rename(self.base / "copied")
        run(["cp", "-a", old, self.dir])
        shutil.rmtree(old)

    def roll_back(self, snapshot: pathlib.Path) -> None:
        """As in a real snapshot, pg_control keeps its inode."""
        run(["find", f"{self.dir}/", f"{self.dir}/pg_wal/", "-type", "f", "!", "-name", "pg_control", "-delete"])
        # PostgreSQL does not start with the empty directory of a slot that was created after the snapshot.
        run(["find", self.dir / "pg_replslot", "-mindepth", "1", "-delete"])
        run(["sh", "-c", 'tar -cC "$1" . | tar -xC "$2" --overwrite --keep-directory-symlink', "-", snapshot, self.dir])

    def write_files(self, files: dict[str, str]) -> None:
        for name, text in files.items():
            run([*AS_POSTGRES, "install", "-D", "-m", "600", "/dev/null", self.dir / name])
            (self.dir / name).write_text(text)

    def read_files(self, *directories: str) -> dict[str, str]:
        return {str(path.relative_to(self.dir)): path.read_text()
                for name in directories for path in (self.dir / name).rglob("*") if path.is_file()}

    def clone(self, source: "Copy") -> None:
        """Replaces the data directory with a base backup."""
        shutil.rmtree(self.dir, ignore_errors=True)
        self.run_program("pg_basebackup", "-RN", "-c", "fast", "-h", source.node.host, "-p", source.port, "-U", "repl",
                         "-D", self.dir)
        (self.dir / "postgresql.conf").write_text(self.settings)

    def start_service(self, *options: str, program: Sequence[object] = (P2POSCTL,)) -> None:
        self.supervisor = self.start_program(
            [*self.wrapper, *program, "--socket", self.node.socket, "service", "run", "db", "--postgres", self.dir,
             *options], self.log_path, start_new_session=True)

    def stop_service(self, signum: int = signal.SIGKILL) -> None:
        if self.supervisor:
            self.supervisor.send_signal(signum)
            self.supervisor.wait(PATIENCE)
            self.supervisor = None

    def find_postmaster(self) -> int:
        return int((self.dir / "postmaster.pid").read_text().split()[0])

    def find_driver(self) -> int:
        assert self.supervisor
        for pid in sites.list_tree(self.supervisor.pid):
            with contextlib.suppress(OSError):
                _, name, _, parent = pathlib.Path(f"/proc/{pid}/stat").read_text().split()[:4]
                if name == "(p2pos-postgres)" and int(parent) == self.supervisor.pid:
                    return pid
        raise Failed("no driver runs")

    def connect(self, parameters: bytes = b"") -> contextlib.closing[Session]:
        return contextlib.closing(Session(self.base, self.port, parameters=parameters))

    def query(self, sql: str) -> list[str]:
        with self.connect() as session:
            return session.query(sql)

    def change_settings(self, *assignments: str) -> bool:
        for assignment in assignments:
            self.query(f"alter system set {assignment}")
        return self.query("select pg_reload_conf()") == ["t"]

    def log(self) -> str:
        return self.log_path.read_text(errors="replace") if self.log_path.exists() else ""


class PostgresSite(sites.Site):
    """The first copy is the primary. Leaving `stack` removes everything."""

    def __init__(self, stack: contextlib.ExitStack, cluster: Cluster, settings: str = "", net: Net | None = None) -> None:
        super().__init__(net)
        self.cluster = cluster
        self.copies: list[Copy] = []
        stack.callback(self.remove_runtime_files)  # after the last process has ended
        self.base = make_directory(stack)
        self.copies = [Copy(self, slot, settings) for slot in range(len(cluster.nodes))]
        stack.enter_context(self)
        stack.callback(self.add_server_logs)
        first = self.copies[0]
        run(["cp", "-a", f"{make_template().name}/data", first.dir])
        (first.dir / "pg_hba.conf").write_text(
            "local all all trust\nhost replication repl all scram-sha-256\nhost postgres repl all scram-sha-256\n")
        first.start_postgres()
        first.query("set password_encryption = 'scram-sha-256';"  # not the default in version 13
                    f"create role repl login replication password $${PASSWORD}$$; {REWIND_GRANT};"
                    "create table log (x bigint)")
        quoted = PASSWORD.replace("'", "\\'")
        first.query(f"alter system set primary_conninfo = $$user=repl password='{quoted}'$$")
        for copy in self.copies[1:]:
            copy.clone(first)
            copy.start_postgres()

    def remove_runtime_files(self) -> None:
        for copy in self.copies:
            copy.remove_runtime_files()

    def add_server_logs(self) -> None:
        self.logs.update(self.base.glob("*.log"), self.base.glob("*.p2pos/*.log"))

    def read_view(self, observer: Copy) -> dict[str, Any]:
        return dict(read_service(observer.node, "db"))

    def read_candidate(self, copy: Copy) -> dict[str, Any]:
        return dict(next((c for c in self.read_view(copy)["candidates"] if c["self"]), {"state": "", "reason": ""}))

    def read_record(self, observer: Copy) -> dict[str, Any]:
        return dict(json.loads(observer.node.rpc("lease.value", lease="db")["value"] or "{}"))

    def wait_state(self, copy: Copy, state: str, reason: str = "") -> None:
        def has_state() -> bool:
            found = self.read_candidate(copy)
            if found["state"] != state or reason not in (found["reason"] or ""):
                raise Failed(f"{found['state']}: {found['reason']}")
            return True
        wait_until(f"{copy.node.name} is {state} {reason}", has_state, pause=0.05)

    def wait_settled(self, primary: Copy, standbys: list[Copy], is_synchronous: bool = False) -> None:
        """Until the standbys stream from this primary, and every node knows that they are ready."""
        names = sorted(copy.name for copy in standbys)
        self.wait_state(primary, "running")
        wait_until("the standbys stream", lambda: names == sorted(primary.query(
            "select application_name from pg_stat_replication where state = 'streaming'"
            + (" and sync_state = 'quorum'" if is_synchronous else ""))), pause=0.2)
        if names and not is_synchronous and self.read_record(primary)["quorum"]:  # the default mode
            wait_until("commits are synchronous", lambda: names == sorted(self.read_record(primary)["standbys"]), pause=0.2)
        for copy in (*standbys, primary):
            wait_until("the standbys are ready", lambda copy=copy: self.read_view(copy)["standbys"] == len(standbys),
                       pause=0.05)
