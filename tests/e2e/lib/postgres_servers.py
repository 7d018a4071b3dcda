# SPDX-License-Identifier: Apache-2.0
"""What happens to an ordinary database server: package upgrades and further addresses."""
import contextlib
import os
import pathlib
import re
import shutil
from collections.abc import Iterator

from lib.postgres_site import BIN, Copy
from p2pos import run, wait_until

SECOND_NETWORK = "fd00:77::"


def bind(copy: Copy, source: pathlib.Path, target: object) -> None:
    """Only for the programs that the copy starts from now on."""
    copy.wrapper += ("unshare", "-m", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"', source, target)


def find_program(copy: Copy) -> pathlib.Path:
    return pathlib.Path(copy.base, f"{copy.node.name}-bin", "postgres")


def install_own_programs(copy: Copy) -> None:
    """Call it before the service starts. The machine's own installation is never changed."""
    assert BIN
    directory = find_program(copy).parent
    directory.mkdir()
    run(["cp", "-a", BIN / "postgres", *BIN.glob("pg_*"), directory])
    bind(copy, directory, BIN)


def unpack_package(copy: Copy) -> pathlib.Path:
    return pathlib.Path(shutil.copy(f"{BIN}/postgres", f"{find_program(copy)}.dpkg-new"))


def upgrade_like_rpm(copy: Copy) -> None:
    unpack_package(copy).rename(find_program(copy))


def upgrade_like_dpkg(copy: Copy) -> None:
    """It stops the server, and is so slow that the service starts the old program again."""
    before = copy.find_postmaster()
    copy.run_program("pg_ctl", "stop", "-sW", "-D", copy.dir)
    unpacked = unpack_package(copy)
    wait_until("the old program runs again", lambda: runs_installed_program(copy, before), pause=0.1)
    unpacked.rename(find_program(copy))


def runs_installed_program(copy: Copy, other_than: int = 0) -> bool:
    try:
        pid = copy.find_postmaster()
        return pid != other_than and os.path.samefile(f"/proc/{pid}/exe", find_program(copy)) and bool(
            copy.query("select 1"))
    except (OSError, IndexError):  # the pid file is missing or still empty
        return False


def wait_upgraded(copy: Copy) -> None:
    wait_until(f"{copy.node.name} runs the new program", lambda: runs_installed_program(copy), pause=0.1)


def read_upstream(copy: Copy) -> str:
    return str(re.findall(r"\bhost=(\S+)", copy.query("show primary_conninfo")[0])[0])


def add_second_address(copy: Copy) -> None:
    """p2posd uses it from its next start. PostgreSQL does not listen on it."""
    ip = copy.second_host = f"{SECOND_NETWORK}{copy.slot + 1}"
    run(["ip", "address", "replace", f"{ip}/64", "dev", "eth0", "nodad"], netns=copy.netns)
    listen = [a for a in copy.node.config["listen"] if ip not in a]
    copy.node.configure(listen=[*listen, f"[{ip}]:{copy.node.port}"])


def restart_daemon(copy: Copy) -> None:
    copy.node.stop()
    copy.node.start()


@contextlib.contextmanager
def daemon_on_second_address(copy: Copy) -> Iterator[None]:
    """The copy's p2posd restarts, and reaches the others only at their second addresses."""
    def has_moved() -> bool:
        others = [c for c in copy.node.rpc("service.get", service="db")["candidates"] if not c["self"]]
        return bool(others) and all(c["online"] and (c["address"] or "").startswith(SECOND_NETWORK) for c in others)

    copy.node.stop()
    run(["nft", "-f", "-"], netns=copy.netns, stdin="table ip second { chain input {\ntype filter hook input priority 0\n"
        f"th sport {copy.node.port} drop\nth dport {copy.node.port} drop\n}}\n}}\n")
    copy.node.start()
    wait_until("p2posd uses the second addresses", has_moved, pause=0.1)
    yield
    run(["nft", "delete", "table", "ip", "second"], netns=copy.netns)
