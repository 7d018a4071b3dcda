# SPDX-License-Identifier: Apache-2.0
"""The browser client of the Go implementation against p2posd. It connects over secure WebSocket with an admin key
and without identify, pulls the snapshot, requests the status, and pushes a snapshot that it has signed.
"""
import json

from js_rows import JS
from lib.certificates import Authority
from p2pos import Cluster, ctl, free_port, strangers, wait_until
from peer import WSS, Peer, dial_addr
from rows import Admin, chapter, check, held, row, same


@chapter
def page() -> None:
    with Cluster(2) as c:
        node, authority = c.form()[0], Authority(c.dir)
        keys = node.dir / "admin"
        authority.sign(node.dir / "cert.pem", node.dir / "key.pem")
        node.stop()
        node.configure(wss={"cert": "cert.pem", "key": "key.pem"}, auto_tls={"port": free_port()})
        node.start()
        c.wait_full()
        with Peer("js", trusts=authority.path, begin="page", admin_key=(keys / "admin.key").read_text()) as js:
            admin, extra_member = Admin(node, js), strangers(1)[0]
            with row(JS, "the browser client of the Go implementation connects") as note:
                seen = js.do("dial", addr=dial_addr(node, WSS))
                check((seen["stack"], seen["muxer"]) == (WSS, "/yamux/1.0.0"), seen)
                note(seen["stack"])
            with row(JS, "it reads the current snapshot"):
                a = js.do("pull", peer=node.peer_id)["answer"]
                check(same(a["snapshot"], held(node)) and "error" not in a, a)
            with row(JS, "it sees which members are online"):
                a = js.do("status", peer=node.peer_id, scope="cluster")["answer"]
                check({p["peer_id"]: p["reachability"] for p in a["peers"]} == {n.peer_id: "online" for n in c}, a)
            with row(JS, "it publishes a snapshot"):
                a = js.do("push", peer=node.peer_id, snapshot=admin.sign([*(n.peer_id for n in c), extra_member]))["answer"]
                check(a["applied"] is True, a)
                wait_until("both nodes have it", lambda: all(extra_member in n.members() for n in c))
            with row(JS, "it removes a member"):
                a = js.do("push", peer=node.peer_id, snapshot=admin.sign([n.peer_id for n in c]))["answer"]
                check(a["applied"] is True and extra_member not in node.members(), a)
        # This client can present its proof only inside a signed snapshot, so its admin requests are refused until then.
        ctl("admin", "new", "--cluster", "demo", "--system-key", f"@{keys}/system.key", "--out", c.dir / "second")
        with Peer("js", trusts=authority.path, begin="page", admin_key=(c.dir / "second/admin.key").read_text()) as js:
            js.do("dial", addr=dial_addr(node, WSS))
            proof = json.loads((c.dir / "second/admin.proof").read_text())
            with row(JS, "a new admin gets access with its first snapshot"):
                js.refused("pull", peer=node.peer_id)
                admin = Admin(node, js)
                admin.key, admin.proof = (c.dir / "second/admin.key").read_text(), proof
                a = js.do("push", peer=node.peer_id, snapshot=admin.sign([n.peer_id for n in c]))["answer"]
                check(a["applied"] is True, a)
                check("snapshot" in js.do("pull", peer=node.peer_id)["answer"])
