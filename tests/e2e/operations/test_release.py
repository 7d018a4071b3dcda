# SPDX-License-Identifier: Apache-2.0
"""`make release` is reproducible, and its files suit install.sh, apt, rpm and p2pos-update.

Nothing is compiled: a stub for packaging/build-deb.sh builds a Debian package of one small program.
"""
import hashlib
import os
import pathlib
import shutil
import tempfile
import unittest

from p2pos import P2POSCTL, ROOT, Answer, run

VERSION = "20260101-0000"
BUILD_DEB = """#!/bin/sh
[ "$LIBRARIES" = bundled ] || exit
mkdir -p "$2/tree/DEBIAN" "$2/tree/usr/bin" "$2/tree/usr/libexec/p2pos" "$2/tree/usr/share/p2pos" "$2/tree/lib/systemd/system"
install -D -m 0644 /dev/null "$2/tree/etc/needrestart/conf.d/p2pos.conf"
for name in p2posd p2posctl; do strip -o "$2/tree/usr/bin/$name" {program}; done
printf 'Package: p2pos\\nVersion: 20260101.0000-1\\nArchitecture: %s\\nMaintainer: none <none@example.org>\\nDescription: none\\n' "$3" >"$2/tree/DEBIAN/control"
dpkg-deb --root-owner-group -b "$2/tree" "$2/p2pos_20260101.0000-1_$3.deb"
rm -r "$2/tree"
"""


class Releases(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="p2pos-release-")))
        shutil.copytree(ROOT / "packaging", self.dir / "packaging")
        stub = self.dir / "packaging/build-deb.sh"
        stub.write_text(BUILD_DEB.format(program=shutil.which("true")))  # small, because it is compressed many times
        self.tarball = self.dir / f"p2pos-{VERSION}.tar.xz"
        run(["tar", "-C", ROOT, "--transform", f"s,^,p2pos-{VERSION}/,", "-cJf", self.tarball, "Makefile", "VERSION", "install.sh", "packaging"])
        keys = [run([P2POSCTL, "key", "generate", "--out", self.dir / f"{n}.key", "--field", "public_key"]).out for n in (1, 2)]
        (self.dir / "releases").write_text("url https://example.org\n" + "".join(f"key {key}" for key in keys))

    def make(self, name: str, **env: str) -> dict[str, str]:
        out = self.dir / name
        run([self.dir / "packaging/release.sh", self.tarball, out, self.dir / "releases", "amd64 arm64", self.dir / "1.key", self.dir / "2.key"],
            env={"P2POSCTL": str(P2POSCTL), **env})
        return {file.name: hashlib.sha256(file.read_bytes()).hexdigest() for file in out.iterdir() if file.is_file()}

    def test_the_same_sources_give_the_same_bytes(self) -> None:
        first = self.make("one")
        umask = os.umask(0o077)
        try:
            second = self.make("two")
        finally:
            os.umask(umask)
        dated = {"SHA256SUMS", "p2pos-stable.manifest", "p2pos-develop.manifest"}  # these contain the signing time
        self.assertEqual({name for name in first if first[name] != second.get(name)} - dated, set())
        self.assertEqual(set(first), dated | {f"p2pos-{VERSION}.tar.xz", *(
            name for cpu, rpm in (("amd64", "x86_64"), ("arm64", "aarch64"))
            for name in (f"p2pos-{VERSION}-linux-{cpu}.tar.gz", f"p2pos_20260101.0000-1_{cpu}.deb", f"p2pos-20260101.0000-1.{rpm}.rpm"))})
        out = self.dir / "one"
        run(["sh", "-c", f"cd {out} && sha256sum --quiet -c SHA256SUMS"])
        for channel in ("stable", "develop"):
            for system in ("linux-amd64", "linux-arm64"):
                output = run([P2POSCTL, "release", "verify", out / f"p2pos-{channel}.manifest", "--trust", self.dir / "releases",
                              "--channel", channel, "--system", system]).out
                self.assertIn(first[f"p2pos-{VERSION}-{system}.tar.gz"], output)
        files = run(["tar", "-tzf", out / f"p2pos-{VERSION}-linux-amd64.tar.gz"]).out
        for file in ("bin/p2posd", "libexec/p2pos/install.sh", "lib/systemd/system/p2pos-update.timer", "share/p2pos/releases"):
            self.assertIn(f"./{file}\n", files)
        owned = run(["rpm", "-qpl", out / "p2pos-20260101.0000-1.x86_64.rpm"]).out.split()
        self.assertEqual(owned, ["/etc/needrestart/conf.d/p2pos.conf", "/usr/bin/p2posctl", "/usr/bin/p2posd",
                                 "/usr/libexec/p2pos", "/usr/share/p2pos"])

    def download(self, suite: str, architecture: str) -> Answer:
        """Downloads the package with an apt that knows only this repository, and prints the name of the file."""
        root = pathlib.Path(tempfile.mkdtemp(dir=self.dir))
        for directory in ("etc/apt", "var/lib/apt/lists/partial", "var/cache/apt"):
            (root / directory).mkdir(parents=True)
        (root / "etc/apt/sources.list").write_text(f"deb [signed-by={self.dir}/site/p2pos.asc] copy:{self.dir}/site {suite} main\n")
        (root / "config").write_text(f'Dir "{root}"; APT {{ Architecture "{architecture}"; Architectures "{architecture}"; Sandbox::User "root"; }};')
        return run(["sh", "-c", f"cd {root} && apt-get -qq update && apt-get -qq download p2pos && ls *.deb"],
                   env={"APT_CONFIG": str(root / "config"), "LC_ALL": "C"}, check=False)

    def test_apt_verifies_the_repository_and_gets_pre_releases_only_from_develop(self) -> None:
        site, env = self.dir / "site", {"GNUPGHOME": str(self.dir)}
        self.addCleanup(run, ["gpgconf", "--kill", "all"], env=env)
        run(["gpg", "--batch", "--passphrase", "", "--quick-generate-key", "p2pos releases", "ed25519", "sign", "never"], env=env)
        self.make("site", APT_KEY="p2pos releases", **env)
        self.assertEqual(self.download("stable", "arm64").out, "p2pos_20260101.0000-1_arm64.deb\n")

        run(["sh", "-c", BUILD_DEB.format(program=shutil.which("true")).replace("0101.0000", "0202.0000~dev"), "sh", "", site, "amd64"],
            env={"LIBRARIES": "bundled"})
        script = self.dir / "packaging/apt-repository.sh"
        self.assertIn("cannot sign with the key 'unknown'", run([script, site, "unknown"], env=env, check=False).err)
        run([script, site, "p2pos releases"], env=env)
        self.assertEqual(self.download("stable", "amd64").out, "p2pos_20260101.0000-1_amd64.deb\n")
        self.assertEqual(self.download("develop", "amd64").out, "p2pos_20260202.0000~dev-1_amd64.deb\n")

        signed = site / "dists/stable/InRelease"
        signed.write_text(signed.read_text().replace("Label: p2pos", "Label: other"))
        self.assertIn("is not signed", self.download("stable", "amd64").err)
