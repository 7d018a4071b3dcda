# SPDX-License-Identifier: Apache-2.0
"""A healthy holder keeps its virtual IP through the disturbances of the failover benchmark."""
import sys
import unittest

from lib.abilities import needs
from p2pos import ROOT, long_test, timed, wait_until

sys.path.append(str(ROOT / "tests" / "bench"))
from failover import Contender  # noqa: E402
from failover_steady import HOLDER, OTHERS, REBOOT_S, ROWS, Result, Row, SteadySite, measure_row, stall  # noqa: E402


class SteadyCase(unittest.TestCase):
    def assert_stays(self, row: Row, *options: str) -> Result:
        result = measure_row(Contender("p2pos", options=options), row)
        self.assertEqual((result.moves, result.two_owners_s, result.owners), (0, 0, [HOLDER]), result.log)
        return result

    def assert_uninterrupted(self, row: Row, *options: str) -> Result:
        result = self.assert_stays(row, *options)
        self.assertEqual((result.removals, result.broken_uploads), (0, 0), result.log)
        return result


@needs("netns")
@timed
class LastServer(SteadyCase):
    def test_a_tiebreaker_keeps_the_address_up_while_both_other_servers_reboot(self):
        result = self.assert_uninterrupted(ROWS["Both other servers reboot, with `--tiebreaker`"])
        self.assertIn("without quorum", result.log)
        self.assertLess(result.outage_s, REBOOT_S / 2)

    @long_test
    def test_without_a_tiebreaker_the_address_is_down_and_returns_to_the_holder(self):
        self.assertGreater(self.assert_stays(ROWS["Both other servers reboot"]).outage_s, REBOOT_S / 2)

    @long_test
    def test_the_cluster_shrinks_to_the_holder(self):
        self.assert_uninterrupted(ROWS["The cluster shrinks to one server"])


@needs("netns")
@timed
@long_test
class SlowNetwork(SteadyCase):
    def test_no_upload_breaks_on_a_full_port(self):
        for ms in (300, 500):
            with self.subTest(ms=ms):
                self.assert_uninterrupted(ROWS[f"Uploads fill a queue of {ms} ms"])

    def test_a_far_voter_completes_the_quorum(self):
        self.assert_uninterrupted(ROWS["The only other server is 500 ms away"])


@needs("netns")
@timed
@long_test
class Lapses(SteadyCase):
    def test_the_address_returns_to_the_holder_after_each_stall_of_the_others(self):
        def stall_repeatedly(site: SteadySite) -> None:
            for seconds in (1, 4, 4, 4):
                stall(OTHERS, seconds, site)
                wait_until("the service runs again", lambda: site.owners() and site.is_settled(), pause=0.3)

        self.assertGreaterEqual(self.assert_stays(Row(stall_repeatedly, 35)).removals, 3)

    def test_a_longer_term_outlasts_a_stall_of_half_its_length(self):
        self.assert_uninterrupted(ROWS["The holder stalls for 2 s"], "--term", "4s")

    def test_the_address_returns_to_the_holder_when_the_switch_forwards_again(self):
        self.assertEqual(self.assert_stays(ROWS["The switch stops forwarding for 2 s"]).removals, 1)
