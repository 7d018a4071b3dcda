# SPDX-License-Identifier: Apache-2.0
"""What a non-voting member knows of the other non-voting members, to which it has no connection."""
import unittest

from lib.advice import Console, runs
from lib.members import change_members, ids, invite, list_join_requests, start_joining
from p2pos import PATIENCE, Cluster, Net, Node, run, wait_until


def add_workers(c: Cluster, *nodes: Node) -> None:
    wait_until("they ask to join", lambda: ids(nodes) <= set(list_join_requests(c[0])))
    change_members(c, c[0], "approve", *ids(nodes), "--non-voting")
    c.wait_all("healthy", list(nodes))


def list_ips(node: Node, *options: str) -> list[str]:
    return sorted(node.ctl("member", "list", "--ips", "--timeout", f"{PATIENCE:.0f}s", *options).out.split())


class Workers(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(1)).form()
        self.join, _ = invite(self.c[0], "--non-voting", "--tag", "role=web,zone=x")

    @runs("see which voters are offline: p2posctl member list")
    def test_the_list_of_addresses_is_complete_or_the_command_fails(self) -> None:
        voter, workers = self.c[0], [self.c.add(host=f"127.0.0.{i}") for i in (2, 3, 4)]
        for n in workers:
            n.join(self.join)
            n.start()
        add_workers(self.c, *workers)
        self.c.wait_full([voter])
        wait_until("the voter has all tags", lambda: len(list_ips(voter, "--tag", "role=web", "--state", "online")) == 3)
        for n in workers:
            self.assertEqual(list_ips(n, "--tag", "role=web,zone=x", "--state", "online"), [w.host for w in workers])
        balancer, kept, gone = workers
        balancer.stop()
        gone.stop()
        wait_until("the voter misses it", lambda: voter.members()[gone.peer_id] == "offline")
        wait_until("it still counts the other", lambda: voter.members()[kept.peer_id] == "online")
        self.assertEqual(list_ips(balancer.start(), "--tag", "role=web", "--state", "online"), [balancer.host, kept.host])
        self.assertIs(balancer.rpc("member.list")["current"], False)
        self.assertNotIn("current", voter.rpc("member.list", max_age_ms=0))

        voter.stop()
        answer = balancer.ctl("member", "list", "--ips", "--timeout", "2s", check=False)
        self.assertEqual((answer.code, answer.out), (75, ""))
        self.assertIn(voter.peer_id[-6:], Console(balancer).follow(answer.err.splitlines()[-1])[0].out)

    def test_ping_connects_to_an_online_member(self) -> None:
        a, b = start_joining(self.c, self.join, 2)
        add_workers(self.c, a, b)
        self.c.wait_full()
        list_ips(a)
        self.assertEqual(a.json("peer", "ping", b.peer_id, "--count", "1")["received"], 1)
        b.stop()
        wait_until("it is offline", lambda: a.members()[b.peer_id] == "offline")
        self.assertEqual(a.ctl("--json", "peer", "ping", b.peer_id, check=False).json["error"]["reason"], "not_connected")


class TwoInterfaces(unittest.TestCase):
    def test_a_worker_lists_the_address_at_which_the_voter_reaches_another(self) -> None:
        net = self.enterContext(Net(3))
        second = net.second()
        run(["ip", "link", "del", "eth1"], netns=net.names[1])  # the balancer shares no link with the server
        run(["ip", "addr", "flush", "dev", "eth0"], netns=net.names[2])
        run(["ip", "addr", "add", "10.20.5.2/24", "dev", "eth0"], netns=net.names[2])  # a management network
        c = self.enterContext(Cluster(1, hosts=["0.0.0.0"], netns=net.names)).form()
        balancer, server = (c.add(host="0.0.0.0", netns=name) for name in net.names[1:])
        for n in balancer, server:
            n.join(c.join_string)
            n.start()
        add_workers(c, balancer, server)
        change_members(c, c[0], "tag", server.peer_id, "role=web")
        for n in c:
            wait_until(f"{n.name} lists it", lambda n=n: list_ips(n, "--tag", "role=web") == [second[2]])
