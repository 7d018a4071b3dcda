# SPDX-License-Identifier: Apache-2.0
"""A member that announces an unsupported release is a problem."""
import unittest

from p2pos import P2POSD, ROOT, Cluster, Node, wait_until


def restart_with_version(node: Node, version: str) -> None:
    """Runs a copy of p2posd that differs only in the version that it announces."""
    own = (ROOT / "VERSION").read_text().strip()
    copy = node.dir / f"p2posd-{version}"
    copy.write_bytes(P2POSD.read_bytes().replace(own[:len(version)].encode(), version.encode()))
    copy.chmod(0o755)
    node.stop()
    node.runner = ["sh", "-c", f'shift; exec {copy} "$@"', "-"]
    node.start()


class TooOld(unittest.TestCase):
    def test_the_problem_names_the_member_until_it_is_upgraded(self) -> None:
        with Cluster(2) as c:
            c.form()

            def find_problems() -> list[str]:
                return [p["text"] for p in c[0].ask("node.status")["problems"] if p["code"] == "member_too_old"]

            self.assertEqual(find_problems(), [])
            restart_with_version(c[1], "20270102-1000")
            self.assertIn("n2", wait_until("it is reported", find_problems)[0])
            restart_with_version(c[1], "20270104-2201")
            wait_until("it is supported", lambda: not find_problems())


if __name__ == "__main__":
    unittest.main()
