# SPDX-License-Identifier: Apache-2.0
"""Many virtual IPs and a large firewall: p2pos and keepalived side by side, on the sites of failover.py. Needs root.

    tests/bench/failover_scale.py power --services N --addresses N    idle CPU time, and the outage after a power loss
    tests/bench/failover_scale.py firewall [--elements N]             how long nft takes on the holder and on a standby

All services start on the first server. After its power loss, a client asks every address that has not answered yet, every
10 ms. The outage ends with the last first answer. The contenders run one after the other. The CPU time of a server is that
of all its long-lived processes: for p2pos, p2posd and every supervisor.
"""
import argparse
import contextlib
import itertools
import random
import shutil
import socket
import statistics
import sys
import time

from failover import KEEPALIVED, P2POS, SERVERS, Contender, FailoverSite, print_header, print_row  # extends sys.path
from lib.namespaces import open_socket
from p2pos import P2POSCTL, PATIENCE, run, wait_until
from timing import measure_cpu

INTERVAL_S = 0.01
PORT = 8081


def start_keepalived(site: FailoverSite, server: int, services: list[list[str]]) -> None:
    """An advertisement cannot list 256 addresses, so all but the first are "excluded" from it."""
    config = site.dir / f"{server}.conf"
    config.write_text("global_defs {\nvrrp_version 3\n}\n" + "".join(
        f"vrrp_instance s{k} {{\ninterface eth0\nvirtual_router_id {k + 1}\npriority {150 - 25 * server}\n"
        f"advert_int {site.contender.advert_s}\nvirtual_ipaddress {{\n{addresses[0]}/16\n}}\n"
        + ("virtual_ipaddress_excluded {\n" + "/16\n".join(addresses[1:]) + "/16\n}\n" if addresses[1:] else "") + "}\n"
        for k, addresses in enumerate(services)))
    site.start_program(server, "keepalived", "-nlP", "-f", config, "-p", f"{config}.pid", "-r", f"{config}.vrrp")


def count_addresses(site: FailoverSite, server: int) -> int:
    return run(["ip", "-n", site.net.names[server], "address", "show", "to", "10.77.128.0/17"]).out.count("inet ")


def start_services(site: FailoverSite, services: list[list[str]]) -> None:
    for server in range(SERVERS):
        if site.contender.advert_s:
            start_keepalived(site, server, services)
        else:
            for k, addresses in enumerate(services):
                site.start_program(server, P2POSCTL, "--socket", site.cluster[server].socket, "service", "run", f"s{k}",
                                   *(f"--address={address}/16" for address in addresses))
        wait_until("the first server has every address",
                   lambda: count_addresses(site, 0) == sum(map(len, services)), pause=0.2)
    if not site.contender.advert_s:
        wait_until("every service has two standbys", lambda: all(
            site.cluster[0].rpc("service.get", service=f"s{k}")["standbys"] == SERVERS - 1
            for k in range(len(services))), pause=0.2)


def wait_for_answers(client: socket.socket, echoes: list[socket.socket], addresses: set[str]) -> None:
    """Returns when each address has answered from one of the servers in `echoes`."""
    end = time.monotonic() + PATIENCE
    while addresses:
        if time.monotonic() > end:
            sys.exit(f"{len(addresses)} addresses did not answer")
        for address in addresses:
            with contextlib.suppress(OSError):
                client.sendto(address.encode(), socket.MSG_DONTWAIT, (address, PORT))
        time.sleep(INTERVAL_S)
        for echo in echoes:
            with contextlib.suppress(BlockingIOError):
                while True:
                    request, sender = echo.recvfrom(32, socket.MSG_DONTWAIT)
                    echo.sendto(request, sender)
        with contextlib.suppress(BlockingIOError):
            while True:
                addresses = addresses - {client.recv(32, socket.MSG_DONTWAIT).decode()}


def measure_power_loss(contender: Contender, services: list[list[str]], seconds: float) -> tuple[float, ...]:
    """The outage in ms, and the CPU time in ms/s of all processes of the holder, of its p2posd, and of all nodes."""
    with contextlib.ExitStack() as stack:
        site = FailoverSite(stack, contender)
        *echoes, client = (stack.enter_context(open_socket(name, socket.AF_INET, socket.SOCK_DGRAM))
                           for name in site.net.names[:SERVERS + 1])
        for echo in echoes:
            echo.bind(("", PORT))
        start_services(site, services)
        addresses = {address for service in services for address in service}
        wait_for_answers(client, echoes[:1], addresses)
        time.sleep(min(seconds, 6) + random.random())  # past the first announcements, to any point between two renewals
        nodes = [server.list_processes() for server in site.servers]
        groups = [nodes[0], [] if contender.advert_s else [site.cluster[0].proc.pid], [*itertools.chain(*nodes)]]
        cpu = measure_cpu(seconds, *groups)
        if count_addresses(site, 0) != len(addresses):
            sys.exit(f"{contender.name}: an address has moved without a fault")
        site.servers[0].set_link(False)
        began = time.monotonic()
        site.servers[0].freeze()
        wait_for_answers(client, echoes[1:], addresses)
        return (time.monotonic() - began) * 1000, *cpu


def time_firewall_tools(contender: Contender, elements: int) -> None:
    networks = ",\n".join(f"{20 + (i >> 15)}.{i >> 7 & 255}.{i % 128 * 2}.0/24" for i in range(elements))
    scripts = [f"flush ruleset\ntable inet filter {{ set blocked {{ type ipv4_addr; flags interval; elements = {{ {networks} }}; }}; }}",
               "add element inet filter blocked { 9.9.9.0/24 }", "list ruleset"]
    with contextlib.ExitStack() as stack:
        site = FailoverSite(stack, contender)
        start_services(site, [["10.77.128.1"]])
        for server, role in ((1, "standby"), (0, "holder")):
            cells = []
            for script in scripts:
                began = time.monotonic()
                answer = run(["timeout", "20", "nft", "-f", "-"], netns=site.net.names[server], stdin=script + "\n", check=False)
                cells.append(f"exit {answer.code}" if answer.code else f"{(time.monotonic() - began) * 1000:.0f} ms")
            print_row(contender.name, role, *cells, "no" if count_addresses(site, 0) else "yes")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("mode", choices=("power", "firewall"))
    parser.add_argument("--services", type=int, default=1)
    parser.add_argument("--addresses", type=int, default=1, help="of each service")
    parser.add_argument("--elements", type=int, default=100000)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=10, help="for which the idle CPU time is measured")
    args = parser.parse_args()
    contenders = (KEEPALIVED[:1] if shutil.which("keepalived") else []) + P2POS[:1]
    if args.mode == "firewall":
        print_header("Contender", "Server", "Reload", "Add an element", "List", "Address moved")
        for contender in contenders:
            time_firewall_tools(contender, args.elements)
        return
    numbers = [range(k * args.addresses, (k + 1) * args.addresses) for k in range(args.services)]
    services = [[f"10.77.{128 + n // 250}.{1 + n % 250}" for n in service] for service in numbers]
    print_header("Contender", "Outage: median (range)", "Idle CPU: holder", "Its p2posd", "All nodes")
    for contender in contenders:
        outages, *cpu = zip(*(measure_power_loss(contender, services, args.seconds) for _ in range(args.rounds)))
        print_row(contender.name, f"{statistics.median(outages):.0f} ms ({min(outages):.0f} to {max(outages):.0f})",
                  *(f"{statistics.median(rounds):.1f} ms/s" for rounds in cpu))


if __name__ == "__main__":
    main()
