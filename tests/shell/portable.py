# SPDX-License-Identifier: Apache-2.0
"""Tests packaging/portable with the real APT and signed mirrors in a temporary directory."""
import itertools
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from unittest import mock

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "packaging/portable"))
import debian_tree  # noqa: E402
import toolchain  # noqa: E402

PUBLISH = """mkdir -p "$1/debian/dists/$2/main/binary-amd64" && cd "$1/debian"
mkdir -p -m 755 tree/DEBIAN
mkdir -p tree/usr && echo "$1" >tree/usr/origin
printf 'Package: %s\\nVersion: %s\\nArchitecture: amd64\\nMaintainer: none\\nDescription: none\\n' "$3" "$4" >tree/DEBIAN/control
SOURCE_DATE_EPOCH=$(date -u -d "$4" +%s) dpkg-deb --root-owner-group -b tree "$3.deb"
apt-ftparchive packages . >"dists/$2/main/binary-amd64/Packages"
apt-ftparchive -o APT::FTPArchive::Release::Label=Debian -o "APT::FTPArchive::Release::Codename=$2" release "dists/$2" >release
gpg --yes --clearsign --output "dists/$2/InRelease" release
"""


class Mirrors(unittest.TestCase):
    def shell(self, script: str, *words: str) -> str:
        done = subprocess.run(["sh", "-euc", script, "-", *words], cwd=self.dir, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, f"{script} {words}: {done.stderr}")
        return done.stdout.strip()

    def publish(self, mirror: str, suite: str, package: str = "liba", day: str = "20250101") -> None:
        self.shell(PUBLISH, mirror, suite, package, day)

    def setUp(self) -> None:
        """The host's only source is the mirror `own`, which has only Debian 13."""
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, APT_CONFIG=f"{self.dir}/apt.conf", GNUPGHOME=str(self.dir)))
        self.enterContext(mock.patch.multiple(debian_tree, KEYRING=f"{self.dir}/keys.gpg",
                                              PUBLIC_MIRROR=f"copy:{self.dir}/public", ARCHIVE=f"copy:{self.dir}/archive"))
        self.addCleanup(self.shell, "gpgconf --kill all")
        (self.dir / "apt.conf").write_text(f'Dir "{self.dir}"; APT::Architecture "amd64"; APT::Sandbox::User "root";')
        self.shell("""mkdir -p etc/apt/apt.conf.d var/lib/apt/lists/partial var/cache/apt
            gpg --batch --passphrase '' --quick-generate-key mirror ed25519 sign never && gpg --export >keys.gpg
            echo "deb [signed-by=$PWD/keys.gpg] copy:$PWD/own/debian trixie main" >etc/apt/sources.list""")
        self.publish("own", "trixie")
        self.shell("apt-get update")

    def find_origin(self) -> str:
        debian_tree.unpack(self.dir / "tree", ["bookworm"], "amd64", ["liba"])
        return (self.dir / "tree/usr/origin").read_text().strip()

    def test_prefers_the_own_mirror_then_the_public_one_then_the_archive(self) -> None:
        for mirror in ("archive", "public", "own"):
            self.publish(mirror, "bookworm")
            self.assertEqual(self.find_origin(), mirror)

    def test_ignores_the_default_release_of_the_host(self) -> None:
        (self.dir / "etc/apt/apt.conf.d/release").write_text('APT::Default-Release "trixie";')
        self.publish("own", "bookworm")
        self.assertEqual(self.find_origin(), "own")

    def test_names_the_alternative_if_the_keyring_lacks_the_key(self) -> None:
        self.publish("public", toolchain.SYSTEM_SUITES[0])
        self.shell("gpg --batch --passphrase '' --quick-generate-key old ed25519 sign never && gpg --export old >keys.gpg")
        with mock.patch("sys.argv", ["toolchain.py", self.shell("dpkg --print-architecture"), f"{self.dir}/out"]), \
                self.assertRaisesRegex(SystemExit, "(?s)cannot download and verify.*keyring.*LIBRARIES=system"):
            toolchain.main()

    def find_version(self, ngtcp2: str) -> str:
        """Returns the version that debian/rules gives a package with the mirror's libraries."""
        packages = debian_tree.unpack(self.dir / "tree", ["trixie"], "amd64", ["liba", "libb"])
        return self.shell("""mkdir -p build/deb/toolchain build/deb/ngtcp2
            echo "$1" >build/deb/toolchain/serial && echo "$2" >build/deb/ngtcp2/version
            make -n -f "$3/packaging/debian/rules" override_dh_gencontrol DEB_VERSION=1-1+bundled | sed -n 's/.* -v//p'""",
                          str(toolchain.compute_serial(packages)), ngtcp2, str(ROOT))

    def test_the_version_rises_with_each_library_and_only_then(self) -> None:
        self.publish("own", "trixie", "libb", "20260601")
        first = self.find_version("1.11.0-1+deb13u9")
        self.assertEqual(self.find_version("1.11.0-1+deb13u9"), first)
        self.publish("own", "trixie", "liba", "20250102")  # still older than libb
        versions = ["1-1", first, *map(self.find_version, ["1.11.0-1+deb13u9", "1.11.0-1+deb13u10", "1.22.1-1"])]
        for older, newer in itertools.pairwise(versions):
            self.shell('dpkg --compare-versions "$1" lt "$2"', older, newer)
            self.assertEqual(newer.count("-"), 1, "install.sh and the RPM split the version at the hyphen")


if __name__ == "__main__":
    unittest.main()
