#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Moves a floating IP of Hetzner Cloud or AWS with a p2pos service. docs/guides/floating-ip.md lists the settings.

floating-ip hold    Assign the address to this server, and keep it there (floating-ip@.service).
floating-ip probe   Keep the file `ready` while this server could take over (floating-ip-probe@.service).

Neither API accepts a fencing token, so a former holder's request can take effect at any time. The holder therefore
keeps reading the assignment. A stop sends no request, because a late one would take the address from the next holder.
"""
import contextlib
import http.client
import json
import os
import pathlib
import re
import signal
import socket
import sys
import time
import urllib.error
import urllib.request
from typing import Any, NoReturn, Protocol

METADATA = os.environ.get("METADATA_URL", "http://169.254.169.254")
TIMEOUT_S = 5
RETRY_DELAYS_S = (1, 2, 4, 8, 8)  # then the operation fails
QUICK_DELAYS_S = (0.5,) * 10 + RETRY_DELAYS_S  # a repair must notice its success before REPAIR_SECONDS are over
SLOW_FACTOR = 3  # probes, and polls after an error, wait this many poll intervals
PROBE_FALL = 2  # so many failed probes in a row make a server not ready, or a holder warn
BLIND = "p2pos-warning: it cannot use the provider's API, so it would not notice a loss of the floating IP"
LOSSES_MAX, LOSS_WINDOW_S = 2, 60  # with more, another program is competing for the address, and the unit fails


class ApiError(Exception):
    """Carries only an error code, because the messages of servers and libraries can quote credentials."""


class Provider(Protocol):
    def is_here(self) -> bool:
        """Returns whether the address is assigned to this server, or raises ApiError."""

    def assign(self) -> None:
        """Requests the address for this server, or raises ApiError."""


def log(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def notify_systemd(message: str) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.sendto(message.encode(), re.sub("^@", "\0", os.environ["NOTIFY_SOCKET"]))


def read_setting(name: str, pattern: str, meaning: str, default: str = "") -> str:
    value = os.environ.get(name, default)
    if not re.fullmatch(pattern, value, re.ASCII):
        sys.exit(f"{name} must be {meaning}")
    return value


def read_seconds(name: str) -> float:
    return float(read_setting(name, r"(?=.*[1-9])\d{1,4}(\.\d)?", "a number from 0.1 to 9999", "5"))


def read_error_code(error: urllib.error.HTTPError) -> str:
    try:
        return str(json.load(error)["error"]["code"])
    except (OSError, http.client.HTTPException, ValueError, LookupError, TypeError):
        return f"HTTP status {error.code}"


def fetch(method: str, url: str, headers: dict[str, str], body: bytes | None = None) -> str:
    request = urllib.request.Request(url, body, method=method)
    for name, value in headers.items():
        request.add_unredirected_header(name, value)
    try:
        # Through a proxy, the metadata would describe the proxy's server.
        proxies = urllib.request.ProxyHandler({} if url.startswith(f"{METADATA}/") else None)
        with urllib.request.build_opener(proxies).open(request, timeout=TIMEOUT_S) as response:
            return response.read().decode().strip()
    except urllib.error.HTTPError as error:
        raise ApiError(read_error_code(error)) from None
    except OSError as error:
        raise ApiError(f"{request.host}: {getattr(error, 'reason', error)}") from None
    except (http.client.HTTPException, ValueError):
        raise ApiError("invalid response") from None


class Hetzner:
    def __init__(self) -> None:
        self.url = os.environ.get("API_URL", "https://api.hetzner.cloud/v1")
        self.path = "floating_ips/" + read_setting("FLOATING_IP_ID", r"\d+", "the numeric ID of the floating IP")
        self.token = read_setting("HCLOUD_TOKEN", r"[!-~]+", "an API token")
        self.server = int(fetch("GET", f"{METADATA}/hetzner/v1/metadata/instance-id", {}))

    def call(self, path: str, resource: str, field: str, body: dict[str, int] | None = None) -> Any:
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        text = fetch("POST" if data else "GET", f"{self.url}/{path}", headers, data)
        try:
            return json.loads(text)[resource][field]
        except (ValueError, LookupError, TypeError):
            raise ApiError("invalid response") from None

    def run_action(self, name: str, body: dict[str, int]) -> None:
        """An action that the API has accepted can still fail."""
        action = self.call(f"{self.path}/actions/{name}", "action", "id", body)
        for delay in QUICK_DELAYS_S:
            time.sleep(delay)
            status = self.call(f"actions/{action}", "action", "status")
            if status != "running":
                break
        if status != "success":
            raise ApiError(f"action {action} has the status {status}")

    def is_here(self) -> bool:
        return self.call(self.path, "floating_ip", "server") == self.server

    def assign(self) -> None:
        try:
            self.run_action("assign", {"server": self.server})
        except ApiError as error:
            if str(error) != "floating_ip_assigned":
                raise
            # The documentation does not say whether this code means this server or another one.
            if not self.is_here():
                self.run_action("unassign", {})
                self.run_action("assign", {"server": self.server})


class Aws:
    def __init__(self) -> None:
        import botocore.config
        import botocore.session

        self.allocation = read_setting("FLOATING_IP_ID", r"eipalloc-\w+", "the allocation ID of the Elastic IP")
        token = fetch("PUT", f"{METADATA}/latest/api/token", {"X-aws-ec2-metadata-token-ttl-seconds": "60"})

        def read_metadata(path: str) -> str:
            return fetch("GET", f"{METADATA}/latest/meta-data/{path}", {"X-aws-ec2-metadata-token": token})

        self.interface = read_metadata(f"network/interfaces/macs/{read_metadata('mac')}/interface-id")
        session = botocore.session.Session()
        session.set_config_variable("ec2_metadata_service_endpoint", f"{METADATA}/")
        session.set_config_variable("metadata_service_timeout", TIMEOUT_S)
        if not session.get_credentials():  # a client would never look for them again
            raise ApiError("the instance has no IAM role")
        config = botocore.config.Config(connect_timeout=TIMEOUT_S, read_timeout=TIMEOUT_S, retries={"max_attempts": 0})
        self.client = session.create_client("ec2", read_metadata("placement/region"),
                                            endpoint_url=os.environ.get("API_URL"), config=config)

    def call(self, operation: str, **parameters: object) -> Any:
        try:
            return getattr(self.client, operation)(**parameters)
        except self.client.exceptions.ClientError as error:
            raise ApiError(error.response.get("Error", {}).get("Code", "invalid response")) from None
        except Exception as error:  # botocore's network and parser errors have no other common base
            raise ApiError(type(error).__name__) from None

    def is_here(self) -> bool:
        addresses = self.call("describe_addresses", AllocationIds=[self.allocation]).get("Addresses")
        if not addresses:
            raise ApiError("invalid response")
        return addresses[0].get("NetworkInterfaceId") == self.interface

    def assign(self) -> None:
        self.call("associate_address", AllocationId=self.allocation, NetworkInterfaceId=self.interface,
                  AllowReassociation=True)


PROVIDERS: dict[str, type[Provider]] = {"hetzner": Hetzner, "aws": Aws}
DELETED = ("not_found", "InvalidAllocationID.NotFound")


def acquire(provider: Provider, delays_s: tuple[float, ...]) -> None:
    """Returns once the provider reports the address at this server."""
    for delay in (0, *delays_s):
        time.sleep(delay)
        try:
            if provider.is_here():
                break
            provider.assign()
            if provider.is_here():
                break
        except ApiError as error:
            log(f"cannot assign the address: {error}")
    else:
        sys.exit("the provider has not confirmed the assignment")
    log("the address is assigned to this server")


def wait_for_loss(provider: Provider, poll_s: float) -> None:
    """An API outage is no loss: the provider keeps routing, and no other server could take the address."""
    failures, status = 0, None
    while True:
        if (wanted := BLIND if failures >= PROBE_FALL else "") != status:
            with contextlib.suppress(OSError):  # the next round repeats it
                notify_systemd(f"STATUS={wanted}")
                status = wanted
        time.sleep(poll_s * SLOW_FACTOR if failures else poll_s)
        try:
            if not provider.is_here():
                return
            failures = 0
        except ApiError as error:
            log(f"cannot read the assignment: {error}")
            if str(error) in DELETED:
                return
            failures += 1


def hold(provider: Provider, poll_s: float, repair_s: float) -> NoReturn:
    acquire(provider, RETRY_DELAYS_S)
    notify_systemd("READY=1")
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"the address has not returned within {repair_s:g} s"))
    losses: list[float] = []
    while True:
        wait_for_loss(provider, poll_s)
        log("the address is no longer assigned to this server")
        now = time.monotonic()
        losses = [at for at in losses if now - at < LOSS_WINDOW_S] + [now]
        if len(losses) > LOSSES_MAX:
            sys.exit("the address keeps moving away; check whether another program assigns it")
        # p2pos reports the service as running meanwhile, so the deadline must also interrupt a slow request.
        signal.setitimer(signal.ITIMER_REAL, repair_s)
        acquire(provider, QUICK_DELAYS_S)
        signal.setitimer(signal.ITIMER_REAL, 0)


def probe(provider: Provider, poll_s: float) -> NoReturn:
    ready = pathlib.Path(os.environ["RUNTIME_DIRECTORY"], "ready")
    was_here, failures = False, 0
    while True:
        try:
            was_here, failures = provider.is_here(), 0
            ready.touch()
        except ApiError as error:
            log(f"cannot read the assignment: {error}")
            failures += 1
            # The server that has the address can serve clients without the API.
            if failures >= PROBE_FALL and not was_here:
                ready.unlink(missing_ok=True)
        time.sleep(poll_s * SLOW_FACTOR)


def main() -> None:
    if sys.argv[1:] not in (["hold"], ["probe"]):
        sys.exit(__doc__)
    poll_s, repair_s = read_seconds("POLL_SECONDS"), read_seconds("REPAIR_SECONDS")
    try:
        provider = PROVIDERS[read_setting("PROVIDER", "|".join(PROVIDERS), " or ".join(PROVIDERS))]()
    except ApiError as error:
        sys.exit(f"cannot read the metadata of this server: {error}")
    if sys.argv[1] == "hold":
        hold(provider, poll_s, repair_s)
    else:
        probe(provider, poll_s)


if __name__ == "__main__":
    main()
