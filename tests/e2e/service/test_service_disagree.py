# SPDX-License-Identifier: Apache-2.0
"""Servers whose definitions disagree. tests/unit/proto/service/network/test_exclusion.c has the races and partitions."""

from lib.addresses import BOTH, CIDR, LONG_TERM, MANY, V4, V6, AddressCase, name_addresses
from lib.candidate import wait_service
from lib.leases import wait_voter_set
from lib.older import OLDER_RUNNER
from lib.sites import Process
from p2pos import P2POSCTL, needs_older, run, timed, wait_until

ONLY = {address: ("--address", CIDR[address]) for address in (V4, V6)}


class Case(AddressCase):
    SERVERS = 3

    def setUp(self):
        super().setUp()
        self.web, self.api = f"web-{self.service}", f"api-{self.service}"
        wait_voter_set(*self.cluster)
        wait_until("all names are known", lambda: all(m.get("name") for n in self.cluster for m in n.status()["members"]))
        self.names = [node.rpc("node.id")["name"] for node in self.cluster]

    def serve(self, server: int, service: str, *options: str, state: str, reason: str = "",
              program: object = P2POSCTL) -> Process:
        node, self.service = self.cluster[server], service
        self.addCleanup(node.ctl, "service", "remove", service, "--dir", node.dir, check=False)
        process = self.servers[server].start_program([program, *self.command(server, *options, *LONG_TERM)[1:]],
                                                     node.dir / f"{service}.log")
        self.addCleanup(self.end, process)
        self.wait_candidate(server, state, reason)
        return process

    def add(self, server: int, service: str, *options: str, check: bool = True) -> str:
        node = self.cluster[server]
        return run([P2POSCTL, "--socket", node.socket, "service", "add", service, "--dir", node.dir, "--dry-run", *options,
                    *LONG_TERM], netns=self.net.names[server], check=check).err


class Disagreement(Case):
    def test_a_forgotten_standby_does_not_take_a_moved_address(self):
        holder = self.serve(0, self.web, *ONLY[V4], state="running")
        self.serve(2, self.web, *BOTH, state="standby")
        wait_service(self.cluster, self.web, standbys=1)
        self.assertIn(f"service '{self.web}' on {self.names[2]} also defines {CIDR[V6]}", self.add(1, self.api, *ONLY[V6]))
        rival = self.serve(1, self.api, *ONLY[V6], state="running")
        conflict = f"address {V6} is held by service '{self.api}' on {self.names[1]}"
        wait_service(self.cluster, self.web, level="warning", reason=f"{self.names[2]} cannot take over: {conflict}")
        for command in "explain", "doctor":
            self.assertIn(conflict, " ".join(self.cluster[0].ctl(command, check=False).out.split()))
        self.end(holder)
        wait_service(self.cluster, self.web, state="no_holder", standbys=0)
        self.assertEqual(self.configured(2), [])
        self.end(rival)
        self.wait_served(2)

    def test_a_second_definition_on_one_network_is_refused_unless_it_exists(self):
        shared = ("--address", "10.78.0.100/16")  # on the network of the cluster
        self.serve(1, self.web, *shared, "--ready", "false", state="not_ready")
        wait_service(self.cluster, self.web, state="no_holder")
        add = ("service", "add", self.api, "--dir", self.cluster.dir, *ONLY[V4], *shared)
        refused = self.cluster[0].ctl(*add, check=False)
        self.assertEqual(refused.code, 78, refused.err)
        self.assertIn(f"service '{self.web}' on {self.names[1]} also defines {shared[1]}", refused.err)
        self.assertFalse((self.cluster.dir / f"{self.api}.json").exists())
        for options in ["--yes"], []:
            self.assertRegex(self.cluster[0].ctl(*add, *options).err, "warning: .* also defines")

    def test_the_last_of_256_addresses_conflicts_too(self):
        self.serve(0, self.web, *name_addresses(MANY), state="running")
        wait_service(self.cluster, self.web, state="running")
        self.assertIn(f"service '{self.web}' on {self.names[0]} also defines {CIDR[V6]}",
                      self.add(1, self.api, *ONLY[V6], check=False))  # it then finds the address in use
        self.serve(1, self.api, *ONLY[V6], state="not_ready", reason=f"{V6} is held by service '{self.web}'")

    def test_two_networks_may_use_one_address(self):
        self.ip(1, "link add apart type veth peer name far")
        self.addCleanup(self.ip, 1, "link delete apart")
        self.ip(1, "link set eth0 arp off")  # Linux answers for an address on all interfaces
        self.addCleanup(self.ip, 1, "link set eth0 arp on")
        for link in "apart", "far":
            self.ip(1, f"link set {link} up")
        self.serve(1, self.api, "--address", f"{V4}@apart", state="running")
        holder = self.serve(0, self.web, *ONLY[V4], state="running")
        self.serve(2, self.web, *ONLY[V4], state="standby")
        self.end(holder)
        self.wait_served(2, [V4])
        self.assertEqual(self.configured(1), [V4])

    @timed
    def test_a_standby_that_lacks_an_address_is_the_last_choice(self):
        holder = self.serve(0, self.web, *BOTH, state="running")
        wait_service(self.cluster, self.web, state="running")
        self.assertEqual(self.add(1, self.web, *BOTH), "")
        self.assertIn("the definitions differ", self.add(1, self.web, *ONLY[V4]))
        self.serve(1, self.web, *ONLY[V4], "--priority", "100", state="standby")
        wait_service(self.cluster, self.web, standbys=1)
        self.assertIn(f"last choice: lacks address {CIDR[V6]}", self.cluster[0].ctl("service", "show", self.web).out)
        loss = f"loses address {CIDR[V6]} on a move to {self.names[1]}"
        refusal = self.cluster[0].ctl("node", "drain", "--wait", "--timeout", "2s", check=False)
        self.assertIn(loss, refusal.err)
        self.assertNotEqual(refusal.code, 0)

        self.serve(2, self.web, *BOTH, state="standby")
        wait_service(self.cluster, self.web, standbys=2)
        self.end(holder)
        self.wait_served(2)
        self.assertNotIn("starting", self.log(1))
        self.serve(0, self.web, *BOTH, state="standby")
        self.assertIn(loss, self.cluster[2].ctl("service", "move", self.web, self.names[1]).err)
        self.assertEqual(self.configured(1), [V4])


class OlderMajority(Case):
    @needs_older
    def test_an_older_holder_is_respected_and_older_members_confirm(self):
        for node in self.cluster[0], self.cluster[2]:
            node.stop()
            node.runner = OLDER_RUNNER
            node.start().wait_state("healthy")
        holder = self.serve(0, self.web, *ONLY[V4], state="running")
        self.serve(1, self.api, *ONLY[V4], state="not_ready", reason=f"is held by service '{self.web}'")
        self.end(holder)
        self.wait_served(1, [V4])
