# SPDX-License-Identifier: Apache-2.0
"""A node starts despite temporary problems: a listen address that does not exist yet, or a full disk."""
import contextlib
import pathlib
import unittest

from lib.abilities import needs
from p2pos import Cluster, Net, run, wait_until

BLOCK = 4096


@needs("netns", "mounts")
class Start(unittest.TestCase):
    def test_a_listen_address_is_used_once_it_appears(self) -> None:
        with Net(2) as net, Cluster(2, netns=net.names, hosts=[net.hosts[0], "10.77.0.50"]) as c:
            early, late = c[0], c[1]
            early.join(late.init()["join"])
            late.start()
            late.wait_log("listen_address_away address=10.77.0.50:4100")
            self.assertNotIn("/ip4/10.77.0.50/", str(late.status()), "it tells others an address that it has not")
            early.start()
            for stack in ("tcp/4100", "udp/4100/quic-v1"):
                a = early.ctl("peer", "connect", f"/ip4/10.77.0.50/{stack}/p2p/{late.peer_id}", check=False)
                self.assertNotEqual(a.code, 0, a.out)

            run(["ip", "addr", "add", "10.77.0.50/16", "dev", "eth0"], netns=net.names[1])
            late.wait_log("listen_address_here address=10.77.0.50:4100")
            for stack in ("tcp/4100", "udp/4100/quic-v1"):
                early.ctl("peer", "connect", f"/ip4/10.77.0.50/{stack}/p2p/{late.peer_id}")

    def test_a_node_starts_on_a_full_disk(self) -> None:
        with Cluster(1) as c:
            node = c[0]
            run(["mount", "-t", "tmpfs", "-o", "size=80m,mode=0700", "tmpfs", node.dir])
            try:
                node.init()
                node.start()
                for attempt in range(3):
                    fill(node.dir / f"ballast{attempt}")
                    node.kill()
                    node.start()
                    self.assertEqual(node.state, "healthy")
                    wait_until("it says what is wrong", lambda: "disk" in node.ctl("explain").out)
                (node.dir / "ballast0").unlink()
                wait_until("it sees that there is room", lambda: "disk" not in node.ctl("explain").out)
                self.assertTrue((node.dir / "p2pos.reserve").exists(), "for the next time")
            finally:
                node.stop()
                run(["umount", "-l", node.dir])


def fill(path: pathlib.Path) -> None:
    """Fills the file system with this file."""
    with path.open("wb", buffering=0) as f, contextlib.suppress(OSError):
        while f.write(bytes(BLOCK)):
            pass
