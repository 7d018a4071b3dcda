# SPDX-License-Identifier: Apache-2.0
"""packaging/ngtcp2.sh and packaging/apt-packages.sh with the real APT, which reaches only a proxy on loopback."""
# ruff: noqa: ANN001, ANN002, ANN003, ANN201, ANN206
import email.utils
import fcntl
import hashlib
import http.server
import io
import os
import pathlib
import re
import subprocess
import tarfile
import tempfile
import threading
import unittest
import urllib.parse

PACKAGING = pathlib.Path(__file__).resolve().parents[2] / "packaging"
POOL = "/debian/pool/main/n/ngtcp2"
PINNED = "1.11.0-1+deb13u1"


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def make_archive(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w:xz", preset=0) as archive:
        for name, text in files.items():
            info = tarfile.TarInfo(name)
            info.size = len(text)
            archive.addfile(info, io.BytesIO(text.encode()))
    return out.getvalue()


def make_upstream(text="upstream"):
    return make_archive({
        "ngtcp2/configure": "", "ngtcp2/COPYING": "licence", "ngtcp2/content": f"{text}\n",
        "ngtcp2/Makefile": "all:\ninstall:\n\tmkdir -p out/include out/lib && cp content out/lib\n"})


def make_patches(version):
    return make_archive({
        "debian/copyright": "licence", "debian/patches/series": "# a comment\n\nfix\n",
        "debian/patches/fix": f"--- a/content\n+++ b/content\n@@ -1 +1 @@\n-upstream\n+patched by {version}\n"})


class Proxy(http.server.BaseHTTPRequestHandler):
    """Serves the same files for every host, and forwards nothing."""

    def do_GET(self):
        body = self.server.files.get(urllib.parse.unquote(urllib.parse.urlsplit(self.path).path).replace("/./", "/"))
        self.send_response(404 if body is None else 200)
        self.send_header("Content-Length", str(len(body or b"")))
        self.end_headers()
        self.wfile.write(body or b"")

    def log_message(self, *_):
        pass


class AptCase(unittest.TestCase):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.dir = pathlib.Path(temporary.name)
        self.dir.chmod(0o755)
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
        self.files = server.files = {}
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        for folder in ("bin", "etc/apt/apt.conf.d", "etc/apt/preferences.d", "etc/apt/sources.list.d", "var/log/apt",
                       "var/lib/dpkg", "var/lib/apt/lists/partial", "var/cache/apt/archives/partial"):
            (self.dir / folder).mkdir(parents=True)
        (self.dir / "var/lib/dpkg/status").touch()
        proxy = f"http://127.0.0.1:{server.server_port}"
        self.configure(f'Dir "{self.dir}"; Dir::State::status "{self.dir}/var/lib/dpkg/status";'
                       f'Acquire {{ http::Proxy "{proxy}"; https::Proxy "{proxy}"; Retries::Delay "false"; }};')
        self.env = {"PATH": f"{self.dir}/bin:/usr/bin:/bin", "APT_CONFIG": str(self.dir / "apt.conf"),
                    "http_proxy": proxy, "https_proxy": proxy}

    def configure(self, line):
        with (self.dir / "apt.conf").open("a") as file:
            print(line, file=file)

    def copy_script(self, name, **constants):
        text = (PACKAGING / name).read_text()
        for key, value in constants.items():
            text, count = re.subn(rf"(?m)^{key}=.*", f"{key}={value}", text)
            self.assertEqual(count, 1, key)
        (self.dir / name).write_text(text)
        return ["sh", self.dir / name]

    def run_command(self, *command, code=0):
        done = subprocess.run(command, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout


class Ngtcp2(AptCase):
    @classmethod
    def setUpClass(cls):
        cls.keys = tempfile.TemporaryDirectory()
        cls.addClassCleanup(cls.keys.cleanup)
        cls.addClassCleanup(subprocess.run, ["gpgconf", "--homedir", cls.keys.name, "--kill", "all"], check=True)
        for name in ("debian", "other"):
            cls.run_gpg("--passphrase=", "--quick-generate-key", name, "ed25519", "sign")

    @classmethod
    def run_gpg(cls, *arguments, data=b""):
        return subprocess.run(["gpg", "--batch", "--homedir", cls.keys.name, *arguments], input=data,
                              capture_output=True, check=True).stdout

    def setUp(self):
        super().setUp()
        keyring = self.dir / "keyring.gpg"
        keyring.write_bytes(self.run_gpg("--export", "debian"))
        keyring.chmod(0o644)
        self.script = self.copy_script("ngtcp2.sh", VERSION=PINNED, KEYRING=keyring, SUITE="trixie",
                                       UPSTREAM_URL="http://upstream.invalid/ngtcp2-1.11.0.tar.xz",
                                       UPSTREAM_SHA256=sha256(make_upstream()), PATCHES_SHA256=sha256(make_patches(PINNED)))
        self.out = self.dir / "out"

    def publish(self, version, key="debian"):
        files = {f"ngtcp2_{version}.dsc": f"Version: {version}\n".encode(),
                 f"ngtcp2_{version.split('-')[0]}.orig.tar.xz": make_upstream(),
                 f"ngtcp2_{version}.debian.tar.xz": make_patches(version)}
        self.files.update({f"{POOL}/{name}": data for name, data in files.items()})
        index = (f"Package: ngtcp2\nBinary: ngtcp2\nVersion: {version}\nDirectory: pool/main/n/ngtcp2\nChecksums-Sha256:\n" +
                 "".join(f" {sha256(data)} {len(data)} {name}\n" for name, data in files.items())).encode()
        release = (f"Codename: trixie\nDate: {email.utils.formatdate(usegmt=True)}\nComponents: main\n"
                   f"SHA256:\n {sha256(index)} {len(index)} main/source/Sources\n")
        self.files["/debian/dists/trixie/main/source/Sources"] = index
        self.files["/debian/dists/trixie/InRelease"] = self.run_gpg("-u", key, "--clearsign", data=release.encode())

    def assert_builds(self, version):
        self.run_command(*self.script, self.out)
        self.assertEqual((self.out / "version").read_text(), f"{version}\n")
        self.assertEqual((self.out / "notice").read_text(), f"==== ngtcp2 {version}\n\nlicence\n\n")
        self.assertEqual((self.out / "lib/content").read_text(), f"patched by {version}\n" if "-" in version else "upstream\n")

    def assert_refuses(self, code, text):
        output = self.run_command(*self.script, self.out, code=code)
        self.assertIn(text, output)
        self.assertFalse(self.out.exists())
        return output

    def test_the_pinned_version_comes_first(self):
        self.publish(PINNED)
        self.publish("1.11.0-1+deb13u2")
        self.assert_builds(PINNED)

    def test_a_signed_successor_replaces_it(self):
        self.configure('APT::Default-Release "bookworm"; APT::Update::Post-Invoke { "false"; };')
        for version in ("1.11.0-1+deb13u2", "1.22.1-1~deb13u1"):
            self.files.clear()
            self.publish(version)
            self.assert_builds(version)

    def test_another_signature_is_refused_whatever_the_machine_allows(self):
        self.configure('APT::Get::AllowUnauthenticated "true"; Acquire::AllowInsecureRepositories "true";')
        self.publish("1.22.1-1", key="other")
        self.assert_refuses(69, "is not signed")

    def test_a_changed_file_of_the_successor_is_not_used(self):
        self.publish("1.11.0-2")
        self.files[f"{POOL}/ngtcp2_1.11.0-2.debian.tar.xz"] = make_patches("1.11.0-3")
        self.assert_builds("1.11.0")

    def test_an_older_signed_version_is_refused(self):
        self.publish("1.3.0-1")
        self.assert_refuses(69, "has only version 1.3.0-1")

    def test_the_upstream_release_is_used_if_it_has_the_checksum(self):
        self.files["/ngtcp2-1.11.0.tar.xz"] = make_upstream("changed")
        self.assert_refuses(69, "wrong checksum")
        self.files["/ngtcp2-1.11.0.tar.xz"] = make_upstream()
        self.assert_builds("1.11.0")

    def test_without_a_source_one_message_names_the_file_to_bring(self):
        (name,) = re.findall(r"(?m)^ngtcp2: .* Copy \S+/(\S+) ", self.assert_refuses(69, "P2POS_NGTCP2_SOURCE=DIR"))
        self.env["P2POS_NGTCP2_SOURCE"] = str(self.dir)
        self.assert_refuses(69, name)
        (self.dir / name).write_bytes(make_upstream("changed"))
        self.assert_refuses(65, "has the wrong checksum")
        (self.dir / name).write_bytes(make_upstream())
        self.assert_builds("1.11.0")

    def test_a_saved_download_builds_without_a_network(self):
        for published, built in ((PINNED, PINNED), ("1.11.0-2", "1.11.0")):
            self.publish(published)
            self.run_command(*self.script, "--download", self.dir / built)
            self.files.clear()
            self.env["P2POS_NGTCP2_SOURCE"] = str(self.dir / built)
            self.assert_builds(built)
            del self.env["P2POS_NGTCP2_SOURCE"]


class Packages(AptCase):
    """A stub of dpkg records what APT would install."""

    def setUp(self):
        super().setUp()
        self.calls = self.dir / "calls"
        for name, line in (("id", "echo 0"), ("dpkg", f'echo "$@" >>{self.calls}')):
            (self.dir / "bin" / name).write_text(f"#!/bin/sh\n{line}\n")
            (self.dir / "bin" / name).chmod(0o755)
        self.configure(f'Dir::Bin::dpkg "{self.dir}/bin/dpkg";')
        self.files["/good/example.deb"] = b"deb"
        self.files["/good/Packages"] = ("Package: p2pos-example\nVersion: 1\nArchitecture: all\nFilename: example.deb\n"
                                        f"Size: 3\nSHA256: {sha256(b'deb')}\n").encode()
        (self.dir / "etc/apt/sources.list").write_text("deb [trusted=yes] http://mirror.invalid/good ./\n")
        self.command = [str(PACKAGING / "apt-packages.sh"), "p2pos-example"]

    def assert_installed(self):
        self.assertRegex(self.calls.read_text(), "--unpack .*p2pos-example")
        self.calls.unlink()

    def take_lock(self, path):
        file = (self.dir / path).open("w")
        self.addCleanup(file.close)
        fcntl.lockf(file, fcntl.LOCK_EX)
        return file

    def test_a_dead_repository_does_not_stop_it(self):
        (self.dir / "etc/apt/sources.list.d/dead.list").write_text("deb http://mirror.invalid/dead stable main\n")
        self.assertIn("continuing with the others", self.run_command(*self.command))
        self.assert_installed()

    def test_a_package_that_no_source_has_is_an_error(self):
        self.files.clear()
        self.assertIn("Unable to locate package p2pos-example", self.run_command(*self.command, code=100))

    def test_it_waits_for_each_lock(self):
        self.env |= {"LANG": "C.UTF-8", "LANGUAGE": "de"}
        for path in ("lib/apt/lists/lock", "lib/dpkg/lock-frontend", "lib/dpkg/lock", "cache/apt/archives/lock"):
            lock = self.take_lock(f"var/{path}")
            with subprocess.Popen(self.command, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  text=True) as process:
                message = next((line for line in process.stdout if "waiting" in line), "")
                lock.close()
                rest = process.stdout.read()
            self.assertIn(f"{path}. It is held by process {os.getpid()}", message)
            self.assertEqual(process.returncode, 0, rest)
            self.assert_installed()

    def test_the_wait_ends(self):
        self.take_lock("var/lib/dpkg/lock-frontend")
        output = self.run_command(*self.copy_script("apt-packages.sh", LOCK_SECONDS=1), "p2pos-example", code=1)
        self.assertIn("timed out after 1 s waiting for", output)


if __name__ == "__main__":
    unittest.main()
