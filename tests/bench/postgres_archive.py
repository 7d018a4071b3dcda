# SPDX-License-Identifier: Apache-2.0
"""What a backup tool does for `postgres.py random`: a WAL archive that all servers share, a base backup, restores."""
import contextlib
import pathlib
import shutil
from collections.abc import Iterator

from lib.postgres_site import AS_POSTGRES, Copy, Session, make_directory
from p2pos import free_port, run, wait_until
from postgres_setup import move_wal

UNREACHABLE_S = 6  # until a command gives up on an unreachable archive
END_OF_BACKUP = "recovery_target = immediate"


def wait_archived(session: Session) -> int:
    """Until the archive has all WAL that the server has written so far. Returns its timeline."""
    segment, = session.query("select pg_walfile_name(pg_create_restore_point('archived'))")
    session.query("select pg_switch_wal()")
    sql = f"select from pg_ls_archive_statusdir() where name = '{segment}.ready'"
    wait_until(f"{segment} is archived", lambda: session.query(f"select exists ({sql})") == ["f"], pause=0.1)
    return int(segment[:8], 16)


class Archive:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.dir = make_directory(stack)
        self.backup = self.dir / "backup"
        connect = f"test -e {self.dir}/unreachable && sleep {UNREACHABLE_S} && exit 1"
        # It overwrites, because a promotion that cannot reach the archive may choose the timeline of a drill.
        self.settings = ("archive_mode = on\n"
                         f"archive_command = '{connect}; cp %p {self.dir}/$$ && mv {self.dir}/$$ {self.dir}/%f'\n"
                         f"restore_command = '{connect}; cp {self.dir}/%f %p 2>/dev/null'\n")

    @contextlib.contextmanager
    def unreachable_archive(self, _: Copy) -> Iterator[None]:
        (self.dir / "unreachable").touch()
        yield
        (self.dir / "unreachable").unlink()

    def take_backup(self, primary: Copy) -> None:
        """Replaces the last one. It includes its own WAL, because a failover can leave a gap in the archive."""
        shutil.rmtree(self.backup, ignore_errors=True)
        primary.run_program("pg_basebackup", "-N", "-c", "fast", "--no-manifest", "-h", primary.node.host,
                            "-p", primary.port, "-U", "repl", "-D", self.backup)

    def recover(self, copy: Copy, directory: pathlib.Path, target: str) -> int:
        """Restores the backup on the server of `copy`, out of reach of the clients. Returns the new timeline.

        The server promotes itself, archives its timeline and is stopped. The recovery settings stay behind.
        """
        port = free_port()
        run(["cp", "-a", self.backup, directory])
        (directory / "standby.signal").unlink(missing_ok=True)
        run([*AS_POSTGRES, "touch", directory / "recovery.signal"])
        (directory / "postgresql.conf").write_text(copy.settings)
        with (directory / "postgresql.auto.conf").open("a") as file:
            file.write(f"{target}\nrecovery_target_action = promote\nrecovery_target_timeline = current\n")
        copy.run_program("pg_ctl", "start", "-s", "-D", directory, "-o", f"-p {port}", "-l", copy.base / "restore.log")
        with contextlib.closing(Session(copy.base, port)) as session:
            wait_until("the recovery ends", lambda: session.query("select pg_is_in_recovery()") == ["f"])
            timeline = wait_archived(session)
        copy.run_program("pg_ctl", "stop", "-s", "-D", directory)
        return timeline

    def run_drill(self, copy: Copy) -> int:
        """A trial restore whose operator forgot to turn archiving off. Returns the timeline that it has used."""
        timeline = self.recover(copy, self.dir / "drill", END_OF_BACKUP)
        shutil.rmtree(self.dir / "drill")
        return timeline

    def restore(self, copy: Copy, target: str) -> None:
        """Replaces the stopped copy."""
        wal = (copy.dir / "pg_wal").resolve()
        self.recover(copy, self.dir / "restored", target)
        shutil.rmtree(wal)
        shutil.rmtree(copy.dir)
        run(["mv", self.dir / "restored", copy.dir])
        move_wal(copy, wal.parent)
