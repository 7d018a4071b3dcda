# SPDX-License-Identifier: Apache-2.0
"""p2posd gets a certificate from a broker and an authority as they are published, and serves browsers with it."""
import base64
import hashlib
import socket
import ssl
from typing import Any

from broker import DOMAIN, Forge, missing
from p2pos import Cluster, Node, fault_library, wait_until
from peer import WSS, Peer
from peer import missing as no_peer
from rows import chapter, check, row, skip

WITH = "forge <-> p2posd"
TOKEN = "let-me-in"  # noqa: S105


def zone(node: Node) -> str:
    return f"{node.json('node', 'id')['peer_id_cid']}.{DOMAIN}"


def shown(forge: Forge, node: Node) -> str | None:
    """The certificate that a browser is shown and takes, by its hash; None where nobody listens."""
    context = ssl.create_default_context(cadata=forge.root())
    try:
        with socket.create_connection(("127.0.0.1", node.config["auto_tls"]["port"])) as s, \
                context.wrap_socket(s, server_hostname=f"127-0-0-1.{zone(node)}") as tls:
            return hashlib.sha256(tls.getpeercert(binary_form=True) or b"").hexdigest()
    except ConnectionError:
        return None


def refused(node: Node, step: str, why: str) -> None:
    """A run comes to nothing, and says so."""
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
        with row(WITH, "a certificate that browsers take"):
            first = wait_until("it is shown", lambda: shown(forge, n))
            check(n.json("autotls", "status")["state"] == "ok")
        address = f"/ip4/127.0.0.1/tcp/{n.config['auto_tls']['port']}/tls/sni/127-0-0-1.{zone(n)}/ws"
        with row(WITH, "its address is told"):
            announced = n.json("node", "addresses")["announce"]
            check(address in announced, announced)
            join = n.json("node", "join-string")["join"].removeprefix("p2pos-join://")
            check("/sni/" not in base64.urlsafe_b64decode(join + "==").decode())  # servers have shorter ones
        browse(forge, n, address)
        with row(WITH, "all that it takes answers, and the names lead here"):
            tested = n.json("autotls", "test")
            check(tested["ok"] and len(tested["checks"]) == 5, tested)
            names = n.json("autotls", "dns")["checks"]
            check([x["answer"] for x in names][1:] == ["127.0.0.1"], names)
        with row(WITH, "it is kept over a restart"):
            asked = restart(forge, n)
            check(shown(forge, n) == first and forge.door.asked == asked)
            for file in ("account.key", "key.pem", "cert.pem"):
                mode = (n.dir / "autotls" / file).stat().st_mode & 0o777
                check(mode == 0o600, file, oct(mode))
        with row(WITH, "a new one when somebody asks for it"):
            be_unknown(forge, n)
            steps = n.ctl("-v", "autotls", "renew").err
            check("registration: the broker is dialling this node\n" in steps and "certificate: ok\n" in steps, steps)
            second = shown(forge, n)
            check(second and second != first)
        refusals(forge, n)
        with row(WITH, "a name server that has not heard of it yet"):
            ordinary = n.config["dns"]
            n.configure(dns={"servers": [f"127.0.0.1:{forge.lagging_name_server()}"]})
            restart(forge, n)
            change(n, cache_dir="empty")
            wait_until("it is waited for", lambda: "the name server still returns 'not set yet'" in
                       n.ctl("autotls", "status").out)
            n.configure(dns=ordinary)
            change(n, cache_dir="autotls")
        with row(WITH, "a new one after two thirds of its time"):
            n.extra_env = {**n.extra_env, **fault_library(), "P2POS_CLOCK_OFFSET_S": str(61 * 86400)}
            restart(forge, n)
            wait_until("it is another one", lambda: shown(forge, n) not in (None, second))


def be_unknown(forge: Forge, node: Node) -> None:
    """Pebble remembers one name in a hundred, whatever it is told, and then the broker is not needed."""
    node.stop()
    (node.dir / "autotls" / "account.key").unlink()
    restart(forge, node)


def restart(forge: Forge, node: Node) -> int:
    """How often the broker had been asked before."""
    node.stop()
    asked = forge.door.asked
    node.start()
    wait_until("a certificate is shown", lambda: shown(forge, node))
    return asked


def browse(forge: Forge, node: Node, address: str) -> None:
    """js-libp2p, as a browser, would ask the machine's name server, which knows nothing of ours."""
    root = forge.dir / "root.pem"
    root.write_text(forge.root())
    why = no_peer("go")
    if why:
        skip("go -> p2posd", "comes by that address", why)
        return
    with row("go -> p2posd", "comes by that address"), Peer("go", trusts=root, stacks=[WSS]) as peer:
        peer.do("dial", addr=f"{address}/p2p/{node.peer_id}")


def refusals(forge: Forge, node: Node) -> None:
    """Whatever they refuse, the certificate that is there stays in use."""
    be_unknown(forge, node)
    before = shown(forge, node)
    with row(WITH, "a broker that wants another token"):
        change(node, forge_auth="wrong")
        refused(node, "registration", "403 Forbidden")
    with row(WITH, "a broker that cannot dial this node"):
        change(node, forge_auth=TOKEN)
        node.configure(announce=["/ip4/127.0.0.1/tcp/1"])
        node.ctl("node", "reload")
        refused(node, "registration", "the broker could not dial this node")
        node.configure(announce=[])
        node.ctl("node", "reload")
    with row(WITH, "an authority that does not like the address of its owner"):
        old = node.config["auto_tls"]
        check(shown(forge, node) == before)
        change(node, cache_dir="another", user_email="nobody")
        wait_until("it is refused", lambda: "invalidContact" in (node.json("autotls", "status")["last_error"] or ""))
        change(node, **{**old, "cache_dir": "autotls", "user_email": ""})
        check(wait_until("it is shown again", lambda: shown(forge, node)) == before)
