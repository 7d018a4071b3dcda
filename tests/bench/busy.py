# SPDX-License-Identifier: Apache-2.0
"""Needless failovers of a virtual IP on busy servers, under the shipped units: p2pos and keepalived side by side.

Needs root, systemd-nspawn, nft and a C compiler. It uses up the CPUs and the memory of this machine, so run it on one
that has no other work. Each contender gets three containers with a real systemd, and a client as in failover.py. Nothing
fails, but for the whole run:

- busy loops compete for the CPUs;
- one process holds most of the available memory, and reads a large file to push everything else out of the page cache;
- every fsync of p2posd takes 200 ms longer;
- every server drops 5 % of the frames that it receives, including ARP;
- every server flushes and reloads a firewall with 60,000 networks once a minute.

With --services, the servers have further services with one address each and no check. The client watches only the first.
"""
import argparse
import concurrent.futures
import contextlib
import itertools
import multiprocessing
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from failover import PORT, SERVERS, VIP, Application, Client, end_program, print_header, print_row  # noqa: E402
from p2pos import PROGRAMS, ROOT, Net, run, wait_until  # noqa: E402
from lib.containers import Container  # noqa: E402

LOSS_PERCENT = 5
RELOAD_S = 60
NETWORKS = 60000
SETUP_S = 300
CLIENT_NICE = -15  # otherwise the gaps would be those of the client and the application
SLOW_FSYNC = """
#include <sys/syscall.h>
#include <unistd.h>
int fsync(int fd) { usleep(200000); return syscall(SYS_fsync, fd); }
int fdatasync(int fd) { usleep(200000); return syscall(SYS_fdatasync, fd); }
"""
# The arguments are the bytes to hold and the file to read. The OOM killer takes this process first.
MEMORY_HOG = """
import pathlib, sys
pathlib.Path("/proc/self/oom_score_adj").write_text("1000")
held = b"x" * int(sys.argv[1])
with open(sys.argv[2], "rb") as file:
    while True:
        file.read(1 << 20) or file.seek(0)
"""
FIREWALL = f"""flush ruleset
table netdev loss {{
    chain ingress {{ type filter hook ingress device eth0 priority 0; numgen random mod 100 < {LOSS_PERCENT} drop; }}
}}
table inet firewall {{
    set blocked {{
        type ipv4_addr; flags interval
        elements = {{ {", ".join(f"100.{64 + (i >> 10)}.{i >> 2 & 255}.{i % 4 * 64}/27" for i in range(NETWORKS))} }}
    }}
    chain input {{ type filter hook input priority 0; ip saddr @blocked drop; }}
}}
"""
KEEPALIVED = """vrrp_instance web{number} {{
    interface eth0
    virtual_router_id {number}
    priority {priority}
    advert_int 1
    virtual_ipaddress {{
        {address}/16
    }}
}}
"""


def install(tmp: pathlib.Path) -> pathlib.Path:
    """Returns the /usr/local of the containers."""
    for program in PROGRAMS:
        (tmp / program.name).symlink_to(program)
    run(["make", "-s", "-C", ROOT, "-o", "all", "install", f"BUILD={tmp}", f"DESTDIR={tmp}", "PREFIX=/usr/local", "MAKE=true"])
    # The unit allows no code from other directories.
    run(["cc", "-shared", "-fPIC", "-o", tmp / "usr/local/bin/slow-fsync.so", "-x", "c", "-"], stdin=SLOW_FSYNC)
    return tmp / "usr/local"


def start_p2pos(servers: list[Container], addresses: list[str]) -> None:
    first, *others = servers
    for server in servers:
        server.write("etc/systemd/system/p2posd.service.d/disk.conf",
                     "[Service]\nEnvironment=LD_PRELOAD=/usr/local/bin/slow-fsync.so\n")
        server.do("systemd-sysusers p2pos.conf && systemd-tmpfiles --create p2pos.conf && systemctl daemon-reload")
    first.do("p2posctl init --cluster demo && systemctl start p2posd")
    for server in others:
        server.do(f"p2posctl join '{first.do('p2posctl node join-string').strip()}' && systemctl start p2posd")
        first.wait(f"p2posctl member pending | grep -w {server.name}")
    ids = " ".join(server.do("p2posctl node id --field peer_id").strip() for server in others)
    first.do(f"p2posctl member approve {ids} --admin-key @/root/p2pos-demo/admin.key --yes")
    for server in servers:
        server.wait("p2posctl health && p2posctl status --field lease_status.phase | grep -x agreed")
    for server in servers:
        for number, address in enumerate(addresses, 1):
            check = f"--check tcp://127.0.0.1:{PORT}" if address == VIP else ""
            server.do(f"p2posctl service add web{number} --address {address}/16 {check}")
    for number in range(1, len(addresses) + 1):
        first.wait(f"p2posctl service show web{number} --field standbys | grep -x {len(others)}")


def start_keepalived(servers: list[Container], addresses: list[str]) -> None:
    for i, server in enumerate(servers):
        server.write("etc/keepalived/keepalived.conf", "".join(
            KEEPALIVED.format(number=number, priority=150 - 25 * i, address=address)
            for number, address in enumerate(addresses, 1)))
        server.do("systemctl start keepalived")


def observe(name: str, installed: pathlib.Path, args: argparse.Namespace, barrier: threading.Barrier) -> list[object]:
    with contextlib.ExitStack() as stack:
        stack.callback(barrier.abort)  # after a failure, the others must not wait for this one
        net = stack.enter_context(Net(SERVERS + 2))
        tmp = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-bench-")))
        servers = [stack.enter_context(Container(f"web{i + 1}", net.names[i], tmp / f"web{i + 1}", installed))
                   for i in range(SERVERS)]
        for server in servers:
            server.wait_for_boot()
            server.write("firewall.nft", FIREWALL)
        os.setpriority(os.PRIO_PROCESS, 0, CLIENT_NICE)  # for this thread, and those that it starts
        for i in range(SERVERS):
            stack.callback(Application(net.names[i], i).stop)
        client = Client(*net.names[SERVERS:])
        stack.callback(client.stop)
        os.setpriority(os.PRIO_PROCESS, 0, 0)
        addresses = [VIP, *(f"10.77.128.{i}" for i in range(1, args.services))]
        (start_p2pos if name == "p2pos" else start_keepalived)(servers, addresses)
        wait_until("the client gets replies", lambda: client.replies)

        barrier.wait(SETUP_S)
        first, client.two_owners_s, end = len(client.replies) - 1, 0, time.monotonic() + args.seconds
        reloads = 0
        while (began := time.monotonic()) < end:
            for server in servers:
                run(["nft", "-f", server.root / "firewall.nft"], netns=server.netns, patience=SETUP_S)
            reloads += 1
            time.sleep(max(0, min(end, began + RELOAD_S) - time.monotonic()))
        client.stop()
        replies = [*client.replies[first:], (time.monotonic(), client.replies[-1][1])]
        gaps = [b[0] - a[0] for a, b in itertools.pairwise(replies)]
        return [name, sum(a[1] != b[1] for a, b in itertools.pairwise(replies)), sum(gap > 0.2 for gap in gaps),
                f"{max(gaps) * 1000:.0f} ms", f"{client.two_owners_s:.1f} s", reloads]


def start_load(stack: contextlib.ExitStack, tmp: pathlib.Path, args: argparse.Namespace) -> list[subprocess.Popen[bytes]]:
    """Each process has its own session, and with that its own share of the CPUs, as a service would."""
    available = int(re.findall(r"MemAvailable: +(\d+)", pathlib.Path("/proc/meminfo").read_text())[0]) * 1024
    held = int(available * args.memory_percent / 100)
    with open(tmp / "sparse", "wb") as file:
        file.truncate(held + 1)
    commands = [[sys.executable, "-c", MEMORY_HOG, str(held), str(tmp / "sparse")],
                *[["sh", "-c", "while :; do :; done"]] * args.spinners]
    processes = [subprocess.Popen(["timeout", str(args.seconds + SETUP_S), *command], start_new_session=True)
                 for command in commands]
    for process in processes:
        stack.callback(end_program, process)
    return processes


def main() -> None:
    cores = len(os.sched_getaffinity(0))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=3600)
    parser.add_argument("--services", type=int, default=1)
    parser.add_argument("--spinners", type=int, default=10 * cores, help="busy loops; the default is 10 per core")
    parser.add_argument("--memory-percent", type=float, default=95, help="of the available memory; the default is 95")
    args = parser.parse_args()
    names = ["p2pos", *(["keepalived"] if shutil.which("keepalived") else [])]
    with contextlib.ExitStack() as stack:
        tmp = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="p2pos-bench-", dir="/var/tmp")))
        installed = install(tmp)
        barrier = stack.enter_context(multiprocessing.Manager()).Barrier(len(names) + 1)
        pool = stack.enter_context(concurrent.futures.ProcessPoolExecutor(len(names)))
        rows = [pool.submit(observe, name, installed, args, barrier) for name in names]
        try:
            barrier.wait(SETUP_S)
        except threading.BrokenBarrierError:
            sys.exit("\n".join(f"{name}: {row.exception()!r}" for name, row in zip(names, rows)))
        load = start_load(stack, tmp, args)
        loads = [os.getloadavg()[0]]
        while concurrent.futures.wait(rows, timeout=10).not_done:
            loads.append(os.getloadavg()[0])
        print(f"{args.seconds:.0f} s on {cores} cores. Load: mean {statistics.mean(loads):.1f}, highest {max(loads):.1f}.\n")
        print_header("Contender", "Failovers", "Gaps over 200 ms", "Longest gap", "Two owners", "Firewall reloads")
        for row in rows:
            print_row(*row.result())
        if any(process.poll() is not None for process in load):
            sys.exit("A load process ended early, so the result is not valid. Try a lower --memory-percent.")


if __name__ == "__main__":
    main()
