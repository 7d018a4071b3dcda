# SPDX-License-Identifier: Apache-2.0
"""p2posd gets a certificate from an unmodified broker and CA, and serves browsers with it."""
import base64
import hashlib
import socket
import ssl
from typing import Any

from broker import DOMAIN, Forge, missing
from p2pos import PATIENCE, Cluster, Node, fault_library, wait_until
from peer import WSS, Peer
from peer import missing as no_peer
from rows import chapter, check, row, skip

WITH = "forge <-> p2posd"
TOKEN = "let-me-in"  # noqa: S105


def zone(node: Node) -> str:
    return f"{node.json('node', 'id')['peer_id_cid']}.{DOMAIN}"


def read_certificate(forge: Forge, node: Node) -> str | None:
    """Returns the hash of the certificate that a browser would receive and accept, or None if the port is closed."""
    context = ssl.create_default_context(cadata=forge.root())
    try:
        with socket.create_connection(("127.0.0.1", node.config["auto_tls"]["port"]), PATIENCE) as s, \
                context.wrap_socket(s, server_hostname=f"127-0-0-1.{zone(node)}") as tls:
            return hashlib.sha256(tls.getpeercert(binary_form=True) or b"").hexdigest()
    except ConnectionError:
        return None


def refused(node: Node, step: str, why: str) -> None:
    """Asserts that a renewal fails at this step, and that the status shows the reason."""
    error = node.json("autotls", "renew", check=False)["error"]
    check(error["reason"] == "autotls_failed" and error["data"]["step"] == step and why in error["message"], error)
    status = node.json("autotls", "status")
    check(why in status["last_error"] and status["next_try_at"], status)


def change(node: Node, **settings: Any) -> None:
    node.configure(auto_tls={**node.config["auto_tls"], **settings})
    node.ctl("node", "reload")


@chapter
def autotls() -> None:
    why = missing()
    if why:
        skip(WITH, "all rows of 'autotls'", why)
        return
    with Cluster(1) as c, Forge(c.dir, token=TOKEN) as forge:
        n = c[0]
        n.init("demo")
        forge.prepare(n, mode="on", forge_auth=TOKEN)
        n.start()
        with row(WITH, "p2posd gets a certificate that browsers accept"):
            first = wait_until("it is shown", lambda: read_certificate(forge, n))
            check(n.json("autotls", "status")["state"] == "ok")
        address = f"/ip4/127.0.0.1/tcp/{n.config['auto_tls']['port']}/tls/sni/127-0-0-1.{zone(n)}/ws"
        with row(WITH, "the secure address is announced"):
            announced = n.json("node", "addresses")["announce"]
            check(address in announced, announced)
            join = n.json("node", "join-string")["join"].removeprefix("p2pos-join://")
            check("/sni/" not in base64.urlsafe_b64decode(join + "==").decode())  # servers use the shorter addresses
        browse(forge, n, address)
        with row(WITH, "autotls test and autotls dns pass"):
            tested = n.json("autotls", "test")
            check(tested["ok"] and len(tested["checks"]) == 5, tested)
            names = n.json("autotls", "dns")["checks"]
            check([x["answer"] for x in names][1:] == ["127.0.0.1"], names)
        with row(WITH, "the certificate survives a restart"):
            connections = restart(forge, n)
            check(read_certificate(forge, n) == first and forge.proxy.connections == connections)
            for file in ("account.key", "key.pem", "cert.pem"):
                mode = (n.dir / "autotls" / file).stat().st_mode & 0o777
                check(mode == 0o600, file, oct(mode))
        with row(WITH, "autotls renew gets a new certificate"):
            forget_account(forge, n)
            steps = n.ctl("-v", "autotls", "renew").err
            check("registration: the broker is dialling this node\n" in steps and "certificate: ok\n" in steps, steps)
            second = read_certificate(forge, n)
            check(second and second != first)
        refusals(forge, n)
        with row(WITH, "a lagging name server is waited for"):
            ordinary = n.config["dns"]
            n.configure(dns={"servers": [f"127.0.0.1:{forge.lagging_name_server()}"]})
            restart(forge, n)
            change(n, cache_dir="empty")
            wait_until("it is waited for", lambda: "the name server still returns 'not set yet'" in
                       n.ctl("autotls", "status").out)
            n.configure(dns=ordinary)
            change(n, cache_dir="autotls")
        with row(WITH, "it is renewed after two thirds of its lifetime"):
            n.extra_env = {**n.extra_env, **fault_library(), "P2POS_CLOCK_OFFSET_S": str(61 * 86400)}
            restart(forge, n)
            wait_until("it is another one", lambda: read_certificate(forge, n) not in (None, second))


def forget_account(forge: Forge, node: Node) -> None:
    """Deletes the ACME account. Pebble reuses one authorization in a hundred despite its settings, which would skip
    the broker.
    """
    node.stop()
    (node.dir / "autotls" / "account.key").unlink()
    restart(forge, node)


def restart(forge: Forge, node: Node) -> int:
    """Restarts the node. Returns the number of broker connections before the start."""
    node.stop()
    connections = forge.proxy.connections
    node.start()
    wait_until("a certificate is shown", lambda: read_certificate(forge, node))
    return connections


def browse(forge: Forge, node: Node, address: str) -> None:
    """Dials the address with go-libp2p. js-libp2p, like a browser, would use the host's resolver, which does not
    know the zone.
    """
    root = forge.dir / "root.pem"
    root.write_text(forge.root())
    why = no_peer("go")
    if why:
        skip("go -> p2posd", "go connects to the secure address", why)
        return
    with row("go -> p2posd", "go connects to the secure address"), Peer("go", trusts=root, stacks=[WSS]) as peer:
        peer.do("dial", addr=f"{address}/p2p/{node.peer_id}")


def refusals(forge: Forge, node: Node) -> None:
    """After any refusal, the existing certificate stays in use."""
    forget_account(forge, node)
    before = read_certificate(forge, node)
    with row(WITH, "a wrong broker token is reported"):
        change(node, forge_auth="wrong")
        refused(node, "registration", "403 Forbidden")
    with row(WITH, "a broker that cannot dial this node"):
        change(node, forge_auth=TOKEN)
        node.configure(announce=["/ip4/127.0.0.1/tcp/1"])
        node.ctl("node", "reload")
        refused(node, "registration", "the broker could not dial this node")
        node.configure(announce=[])
        node.ctl("node", "reload")
    with row(WITH, "an email address that the CA rejects is reported"):
        old = node.config["auto_tls"]
        check(read_certificate(forge, node) == before)
        change(node, cache_dir="another", user_email="nobody")
        wait_until("it is refused", lambda: "invalidContact" in (node.json("autotls", "status")["last_error"] or ""))
        change(node, **{**old, "cache_dir": "autotls", "user_email": ""})
        check(wait_until("it is shown again", lambda: read_certificate(forge, node)) == before)
