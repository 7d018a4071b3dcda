# SPDX-License-Identifier: Apache-2.0
"""The example handlers validate before they replace, and keep the previous state."""
import os
import pathlib
import tarfile
import tempfile
import unittest

from lib.handlers import HandlerCase
from p2pos import ROOT, run

EXAMPLES = ROOT / "packaging/examples/handlers"


def list_modes(top: pathlib.Path) -> dict[str, int]:
    return {str(p.relative_to(top)): p.stat().st_mode & 0o7777 for p in (top, *top.rglob("*"))}


class Deploy(HandlerCase):
    def start(self, topic: str) -> pathlib.Path:
        releases = self.cluster.dir / f"{topic}.releases"
        script = (EXAMPLES / "deploy.sh").read_text().replace("/srv/releases", str(releases))
        self.watch(self.cluster[1], topic, str(self.write(topic, script.encode(), 0o755)), "--attempts", "1")
        return releases

    def test_no_permission_is_widened(self) -> None:
        _, b, c = self.cluster
        releases, shop = self.start("modes"), self.cluster.dir / "shop"
        for name, mode in (("index.html", 0o644), (".env", 0o600), ("keys/run", 0o750), ("keys/shared", 0o640), ("open", 0o666)):
            self.write(f"shop/{name}", b"x", mode)
        (shop / "keys").chmod(0o710)
        for top in (0o700, 0o755):
            shop.chmod(top)
            expected = {**list_modes(shop), "open": 0o644}
            self.command("modes", b.peer_id, "--file", shop, "--admin-key", self.cluster.admin_key)
            self.assertEqual(list_modes((releases / "current").resolve()), expected)
            code = b.json("file", "send", shop, "--code")["code"]
            self.assertEqual(list_modes(pathlib.Path(c.json("file", "get", code, c.dir)["path"])), expected)

    def test_no_release_is_deleted_or_replaced_by_a_private_one(self) -> None:
        b = self.cluster[1]
        releases = self.start("all")
        for name, version in ("v1.2", b"a"), ("v1", b"b"), ("v1", b"c"), ("v1", b"d"):
            self.command("all", b.peer_id, "--file", self.write(f"{name}/version", version).parent)
        private = self.write("private/version", b"e").parent
        private.chmod(0o700)
        self.assertIn("chmod 755", self.command("all", b.peer_id, "--file", private, code=1)[0]["answer"])
        self.assertEqual({p.name: (p / "version").read_bytes() for p in releases.iterdir()},
                         {"v1.2": b"a", "v1": b"b", "v1~2": b"c", "v1~3": b"d", "previous": b"c", "current": b"d"})

    def test_the_previous_release_stays_and_a_bad_one_replaces_nothing(self) -> None:
        b = self.cluster[1]
        releases, archive = self.start("keep"), self.cluster.dir / "app.tar.gz"
        for version in (b"1", b"2", b"3", b"3"):
            with tarfile.open(archive, "w:gz") as tar:
                tar.add(self.write("version", version), "version")
            self.command("keep", b.peer_id, "--file", archive)
        tarfile.open(archive, "w:gz").close()
        self.assertIn("is empty", self.command("keep", b.peer_id, "--file", archive, code=1)[0]["answer"])
        self.command("keep", b.peer_id, "--file", self.write("app.tar.gz", b"no archive"), code=1)
        self.assertEqual([(releases / link / "version").read_bytes() for link in ("current", "previous")], [b"3", b"2"])

    def test_a_release_that_was_activated_by_hand_becomes_the_previous_one(self) -> None:
        b = self.cluster[1]
        releases = self.start("hand")
        for number, target in enumerate(("app", "./app/", f"{releases}/app/", "app/public")):
            self.write("hand.releases/app/public/version", b"good")
            (releases / "current").unlink(missing_ok=True)
            os.symlink(target, releases / "current")
            self.command("hand", b.peer_id, "--file", self.write("app/version", b"%d" % number).parent)
            self.assertEqual((releases / "current/version").read_bytes(), b"%d" % number)
            self.assertEqual([p.read_bytes() for p in (releases / "previous").rglob("version")], [b"good"], target)


class Certificate(unittest.TestCase):
    def make_pair(self, top: pathlib.Path) -> tuple[str, str]:
        run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=site",
             "-keyout", top / "key", "-out", top / "crt"])
        return (top / "crt").read_text(), (top / "key").read_text()

    def test_only_a_pair_that_loads_replaces_the_working_one(self) -> None:
        top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        site, sent, broken = top / "ssl/site.pem", top / "sent.pem", top / "broken"
        (top / "handler").write_text((EXAMPLES / "certificate.sh").read_text().replace("/etc/ssl/private/site.pem", str(site)))
        (top / "systemctl").write_text(f"#!/bin/sh\n[ ! -e {broken} ]\n")
        (top / "systemctl").chmod(0o755)

        def install(*parts: str) -> int:
            sent.write_text("".join(parts))
            return run(["env", f"PATH={top}:{os.environ['PATH']}", f"P2POS_MSG_FILE={sent}", "P2POS_MSG_FILE_NAME=sent.pem",
                        "sh", top / "handler"], check=False).code

        old, new = self.make_pair(top), self.make_pair(top)
        self.assertEqual(install(*old), 0)
        for parts in ((new[0], old[1]), new[:1], new[1:], (*new, old[0][:200])):
            self.assertEqual((install(*parts), site.read_text()), (1, "".join(old)))
        broken.touch()
        self.assertEqual((install(*new), site.read_text()), (1, "".join(old)))
        broken.unlink()
        self.assertEqual(install(*new), 0)
        self.assertEqual((site.read_text(), site.with_suffix(".pem.previous").read_text()), ("".join(new), "".join(old)))
        self.assertEqual(site.stat().st_mode & 0o777, 0o600)
        broken.touch()
        self.assertEqual((install(*new), site.read_text()), (1, "".join(new)), "a repetition rolls nothing back")
