# SPDX-License-Identifier: Apache-2.0
"""Mocks of Hetzner Cloud and AWS: the API, the metadata service, and a routed network that follows the assignment."""
import abc
import contextlib
import http.server
import json
import socket
import threading
import time
import urllib.parse

from lib.namespaces import open_socket, run_ip
from p2pos import Net, run

GATEWAY = "10.77.0.254"
ADDRESS = "203.0.113.10"
SECRET = "n0tF0rTheL0g"
Reply = tuple[int, str]


class Request(http.server.BaseHTTPRequestHandler):
    def answer(self) -> None:
        self.sender = self.server.cloud.net.hosts.index(self.client_address[0])
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        status, text = self.server.cloud.answer(self)
        with contextlib.suppress(OSError):  # the client may have given up
            self.send_response(status)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text.encode())

    do_GET = do_POST = do_PUT = answer

    def log_message(self, *_: object) -> None:
        pass


class Cloud(abc.ABC):
    """Servers are indexes into the Net, whose hub becomes their router."""
    THROTTLED: tuple[int, str]
    FORBIDDEN: tuple[int, str]
    DELETED: tuple[int, str]

    def __init__(self, net: Net) -> None:
        self.net = net
        self.owner: int | None = None
        self.outage: Reply | None = None  # the answer to every API request
        self.refused: set[int] = set()  # servers that may not assign
        self.delayed: set[int] = set()  # servers whose assignments are accepted, and wait in `pending`
        self.pending: list[int] = []
        self.requests: list[tuple[int, float]] = []  # sender and time
        self.responsive = threading.Event()
        self.responsive.set()
        self.lock = threading.RLock()

    def __enter__(self) -> "Cloud":
        run(["sysctl", "-qw", "net.ipv4.ip_forward=1"], netns=self.net.hub)
        for i, (name, host) in enumerate(zip(self.net.names, self.net.hosts)):
            run_ip(self.net.hub, f"link set v{i} nomaster", f"address add {GATEWAY}/32 dev v{i}",
                   f"route add {host} dev v{i}")
            run_ip(name, f"address del {host}/16 dev eth0", f"address add {host}/32 dev eth0",
                   f"route add {GATEWAY} dev eth0", f"route add default via {GATEWAY}")
        self.http = http.server.ThreadingHTTPServer((GATEWAY, 80), Request, bind_and_activate=False)
        self.http.socket.close()
        self.http.socket = open_socket(self.net.hub, socket.AF_INET, socket.SOCK_STREAM)
        self.http.socket.bind((GATEWAY, 80))
        self.http.socket.listen()
        self.http.cloud = self
        threading.Thread(target=self.http.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.responsive.set()
        self.http.shutdown()
        self.http.server_close()

    def answer(self, request: Request) -> Reply:
        if request.path.startswith("/metadata/"):
            return self.answer_metadata(request, request.path.removeprefix("/metadata/"))
        self.requests.append((request.sender, time.monotonic()))
        self.responsive.wait()
        with self.lock:
            return self.outage or self.answer_api(request)

    def accept(self, server: int) -> None:
        if server in self.delayed:
            self.pending.append(server)
        else:
            self.assign(server)

    def assign(self, server: int) -> None:
        with self.lock:
            self.route(self.net.hosts[server])
            self.owner = server

    @abc.abstractmethod
    def route(self, host: str) -> None: ...

    @abc.abstractmethod
    def make_error(self, status: int, code: str) -> Reply:
        """The message quotes the secret, which must not reach a log."""

    @abc.abstractmethod
    def answer_metadata(self, request: Request, path: str) -> Reply: ...

    @abc.abstractmethod
    def answer_api(self, request: Request) -> Reply: ...


class HetznerCloud(Cloud):
    THROTTLED, FORBIDDEN, DELETED = (429, "rate_limit_exceeded"), (403, "token_readonly"), (404, "not_found")
    FIRST_ID = 40
    needs_unassign = False
    fails_actions = False
    locked_requests = 0  # so many further requests for an action find another one in progress

    def route(self, host: str) -> None:
        run_ip(self.net.hub, f"route replace {ADDRESS} via {host}")

    def make_error(self, status: int, code: str) -> Reply:
        return status, json.dumps({"error": {"code": code, "message": SECRET}})

    def answer_metadata(self, request: Request, path: str) -> Reply:
        return (200, str(self.FIRST_ID + request.sender)) if path == "hetzner/v1/metadata/instance-id" else (404, "")

    def answer_api(self, request: Request) -> Reply:
        if request.headers["Authorization"] != f"Bearer {SECRET}":
            return self.make_error(401, "unauthorized")
        match request.command, request.path.removeprefix("/api"):
            case "GET", "/floating_ips/4711":
                server = None if self.owner is None else self.FIRST_ID + self.owner
                return 200, json.dumps({"floating_ip": {"id": 4711, "ip": ADDRESS, "server": server}})
            case "GET", "/actions/13":
                status = "running" if request.sender in self.pending else "error" if self.fails_actions else "success"
                return 200, json.dumps({"action": {"id": 13, "status": status}})
            case "POST", _ if request.sender in self.refused:
                return self.make_error(*self.FORBIDDEN)
            case "POST", _ if self.locked_requests:
                self.locked_requests -= 1
                return self.make_error(423, "locked")
            case "POST", "/floating_ips/4711/actions/unassign":
                self.owner = None
            case "POST", "/floating_ips/4711/actions/assign" if request.headers["Content-Type"] == "application/json":
                if self.needs_unassign and self.owner is not None:
                    return self.make_error(422, "floating_ip_assigned")
                if not self.fails_actions:
                    self.accept(json.loads(request.body)["server"] - self.FIRST_ID)
            case _:
                return self.make_error(*self.DELETED)
        return 201, json.dumps({"action": {"id": 13, "status": "running"}})


class AwsCloud(Cloud):
    THROTTLED, FORBIDDEN = (503, "RequestLimitExceeded"), (403, "UnauthorizedOperation")
    DELETED = (400, "InvalidAllocationID.NotFound")
    ALLOCATION = "eipalloc-0123456789abcdef0"

    def route(self, host: str) -> None:
        run(["nft", "add table ip cloud; flush table ip cloud; "
             "add chain ip cloud edge { type nat hook prerouting priority -100; }; "
             f"add rule ip cloud edge ip daddr {ADDRESS} dnat to {host}"], netns=self.net.hub)

    def make_error(self, status: int, code: str) -> Reply:
        return status, (f"<Response><Errors><Error><Code>{code}</Code><Message>{SECRET}</Message></Error></Errors>"
                        "<RequestID>1</RequestID></Response>")

    def answer_metadata(self, request: Request, path: str) -> Reply:
        if (request.command, path) == ("PUT", "latest/api/token"):
            return (200, SECRET) if request.headers["X-aws-ec2-metadata-token-ttl-seconds"] else (400, "")
        if request.headers["X-aws-ec2-metadata-token"] != SECRET:
            return 401, ""
        value = {
            "mac": "02:00:00:00:00:01",
            "network/interfaces/macs/02:00:00:00:00:01/interface-id": f"eni-{request.sender}",
            "placement/region": "eu-central-1",
            "iam/security-credentials/": "web",
            "iam/security-credentials/web": json.dumps({"AccessKeyId": "mock", "SecretAccessKey": SECRET,
                                                        "Token": SECRET, "Expiration": "2999-01-01T00:00:00Z"}),
        }.get(path.removeprefix("latest/meta-data/"))
        return (200, value) if value else (404, "")

    def answer_api(self, request: Request) -> Reply:
        if request.headers["X-Amz-Security-Token"] != SECRET or "eu-central-1" not in request.headers["Authorization"]:
            return self.make_error(401, "AuthFailure")
        query = dict(urllib.parse.parse_qsl(request.body))
        match query:
            case {"Action": "DescribeAddresses", "AllocationId.1": self.ALLOCATION}:
                owner = "" if self.owner is None else f"<networkInterfaceId>eni-{self.owner}</networkInterfaceId>"
                result = f"<addressesSet><item><publicIp>{ADDRESS}</publicIp>{owner}</item></addressesSet>"
            case {"Action": "AssociateAddress", "AllocationId": self.ALLOCATION, "AllowReassociation": "true"}:
                if request.sender in self.refused:
                    return self.make_error(*self.FORBIDDEN)
                self.accept(int(query["NetworkInterfaceId"].removeprefix("eni-")))
                result = "<associationId>eipassoc-1</associationId>"
            case _:
                return self.make_error(*self.DELETED)
        return 200, f"<{query['Action']}Response>{result}</{query['Action']}Response>"
