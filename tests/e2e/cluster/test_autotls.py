# SPDX-License-Identifier: Apache-2.0
"""A node orders a certificate only when it is told to, or after it has been dialled from outside.

The broker and the CA are closed local ports here. tests/interop/autotls.py uses real ones.
"""
import unittest
from typing import Any

from lib.advice import Console, runs
from p2pos import Cluster, Net, Node, free_port, run, wait_until

ORDER_BEGINS = "action=autotls_begins"


def unreachable_ca(**more: Any) -> dict[str, Any]:
    """Returns settings with an unreachable broker and CA."""
    return {"auto_tls": {"port": free_port(), "broker": "https://registration.forge.test:1", "acme": "https://127.0.0.1:1/dir",
                         **more},
            "dns": {"servers": ["127.0.0.1:1"]}}


class Activation(unittest.TestCase):
    def test_autotls_is_off_by_default(self):
        with Cluster(2) as c:
            c.form()
            for n in c:
                self.assertNotIn("auto_tls", n.config)
                self.assertEqual(n.json("autotls", "status")["state"], "off")
                self.assertNotIn("AutoTLS", n.ctl("status").out)
                self.assertNotIn(ORDER_BEGINS, n.log())

    def test_auto_mode_waits_for_a_connection_from_another_network(self):
        here, neighbour, far = "20.0.0.1", "20.0.0.2", "21.0.0.1"  # three public addresses
        with Net(3) as net, Cluster(3, hosts=[here, neighbour, far], netns=net.names) as c:
            for name, host in zip(net.names, (here, neighbour, far), strict=True):
                run(["ip", "addr", "add", f"{host}/32", "dev", "eth0"], netns=name)
            for name, host in zip(net.names, (here, neighbour, far), strict=True):
                for other in {here, neighbour, far} - {host}:
                    run(["ip", "route", "add", other, "dev", "eth0", "src", host], netns=name)
            first = c[0]
            join = first.init("demo")["join"]
            first.configure(**unreachable_ca(mode="auto"))
            first.start()
            for n in (c[1], c[2]):
                self.assertNotIn(ORDER_BEGINS, first.log())
                status = first.json("autotls", "status")
                self.assertEqual((status["state"], status["steps"][0]["state"]), ("waiting", "waiting"))
                n.join(join)
                n.start()
                wait_until("it was seen", lambda n=n: any(o["peers"] for o in first.json("node", "addresses")["observed"])
                           and n.peer_id in first.ctl("--json", "peer", "list").out)
            first.wait_log(ORDER_BEGINS)
            self.assertIn("/ip4/20.0.0.1/", first.ctl("autotls", "test", check=False).out)

    @runs("State     off; to get a certificate automatically: p2posctl config set auto_tls.mode on\n",
          "enable AutoTLS: p2posctl config set auto_tls.mode on",
          "see which step failed: p2posctl autotls status",
          "Next try  in %s (attempt %lld)      Try now: p2posctl autotls renew\n",
          "this node has not been reached from outside yet; if no other server can test it, order a certificate anyway: "
          "p2posctl config set auto_tls.mode on")
    def test_the_hints_to_enable_and_to_retry_work(self):
        with Cluster(1) as c:
            n = c[0]
            n.init("demo")
            n.configure(**unreachable_ca())
            n.start()
            console = Console(n)
            refused = console.type("p2posctl autotls renew", check=False)
            self.assertEqual(refused.code, 1)
            console.follow(refused.err)
            n.wait_log("action=autotls_failed")
            self.switch_off(n)
            console.follow(console.type("p2posctl autotls status").out)
            n.wait_log("action=autotls_failed")
            n.ctl("config", "set", "auto_tls.mode", "auto")
            alone = console.type("p2posctl autotls status").out
            self.assertIn("reachability waiting", alone)
            console.follow(alone)
            wait_until("it is tried", lambda: n.json("autotls", "status")["state"] == "failed")
            console.follow(console.type("p2posctl autotls renew", check=False).err)
            status = console.type("p2posctl autotls status").out
            self.assertRegex(status, r"order FAIL -> registration - (?s:.*)\n +order: fetching the ACME directory.*refused\n")
            console.follow(status, codes=(1,))  # the CA is unreachable
            self.assertRegex(console.type("p2posctl doctor", check=False).out, r"WARN +autotls +order: fetching the ACME directory")

    def switch_off(self, n: Node) -> None:
        n.ctl("config", "set", "auto_tls.mode", "off")
        self.assertEqual(n.json("autotls", "status")["state"], "off")
