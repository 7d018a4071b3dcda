# SPDX-License-Identifier: Apache-2.0
"""p2pos-update on disposable machines (tests/bats/machine-init), with a release site on loopback.

install.sh installs p2pos from an archive that is built like a release. Newer versions are the same programs with
another version string, or programs that fail. A stub provides the parts of systemd that p2posd.service needs. Needs
root.
"""
import datetime
import functools
import hashlib
import json
import os
import pathlib
import platform
import shutil
import signal
import subprocess
import tempfile
import unittest

from lib import advice
from lib.abilities import needs
from lib.certificates import Authority
from p2pos import LONG, P2POSCTL, P2POSD, PATIENCE, PLAIN_CTL, ROOT, Answer, Failed, long_test, run, wait_until

SYSTEM = "linux-" + {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
CURRENT = run([P2POSD, "--version"]).out.split()[1]
# Later versions of the same length, so that they can be patched into the programs.
NEW, NEWER = (f"2099{month}01-0000{CURRENT[13:]}" for month in ("01", "02"))
CHANNEL = "develop" if CURRENT.endswith("-dev") else "stable"
SITE = "https://127.0.0.1:4443"
SYSTEMCTL = """#!/bin/bash
# Runs the effective unit: its user, its ExecStartPre and ExecStop, and restarts after a failure.
run=/run/service
for unit in {/etc,/run,/usr/local/lib}/systemd/system/p2posd.service; do [ ! -e $unit ] || break; done
text=$(cat $unit {/etc,/run}/systemd/system/p2posd.service.d/*.conf 2>/dev/null)
line() { sed -n "s|^$1=[-+]*||p" <<<"$text"; }
serve() {
  for n in 0 1 2 3 4 5; do
    echo $n >$run/restarts
    $(line ExecStartPre | grep p2pos-update)
    setpriv --reuid=p2pos --regid=p2pos --init-groups $(line ExecStart | tail -n 1) >>$run/log 2>&1 &
    echo $! >$run/main
    wait $! && break
    sleep 0.1
  done
}
stop() {
  [ ! -e $run/pid ] || kill -9 "$(cat $run/pid)" 2>/dev/null
  [ ! -e $run/main ] || kill "$(cat $run/main)" 2>/dev/null
  while [ -e "/proc/$(cat $run/main 2>/dev/null || echo none)/exe" ]; do sleep 0.02; done # no process reaps it here
  rm -f $run/pid $run/main
}
mkdir -p $run
case "$*" in
  *NRestarts*) cat $run/restarts ;; # first, because the next pattern matches this query too
  *ActiveState*) [ -e $run/pid ] && echo active || echo inactive ;;
  cat*) echo "$text" ;;
  try-restart*) [ ! -e $run/pid ] || "$0" restart "${@:2}" ;;
  *restart*p2posd* | *start*p2posd*)
    [ "$1" != restart ] || eval "$(line ExecStop | sed s/%n/p2posd.service/)" 2>/dev/null
    stop
    echo 0 >$run/restarts
    install -d -o p2pos -g p2pos /run/p2pos
    serve </dev/null >/dev/null 2>&1 9>&- 3>&- &
    echo $! >$run/pid ;;
  list-jobs*) echo "1 p2posd.service restart running" ;;
  *is-active*) p2posctl --timeout 60s rpc call rpc.hello >/dev/null 2>&1 ;;
  stop*) stop ;;
esac
"""
# A stub that kills its caller, like a power cut, when it is called with the given argument.
CUT = """#!/bin/sh
case "$*" in *"{what}"*) kill -9 $PPID; exit 1 ;; esac
exec /usr/bin/{name} "$@"
"""


@functools.cache
def stripped(program: pathlib.Path) -> bytes:
    with tempfile.NamedTemporaryFile() as to:
        # The updater is a script. Sanitizers would only add to the bytes that it packs, hashes and unpacks.
        run(["strip", "-o", to.name, pathlib.Path(PLAIN_CTL).with_name(program.name) if PLAIN_CTL else program])
        return pathlib.Path(to.name).read_bytes()


def release(version: str, to: pathlib.Path, trust: str, p2posd: str | None = None) -> pathlib.Path:
    """Builds the archive that `make release` publishes for this system. `p2posd` is a script that replaces the
    program.
    """
    files = {f"bin/{program.name}": stripped(program).replace(CURRENT.encode(), version.encode()) for program in (P2POSD, P2POSCTL)}
    if p2posd:
        files["bin/p2posd"] = f'#!/bin/sh\n[ "$1" != --version ] || {{ echo p2posd {version}; exit; }}\n{p2posd}\n'.encode()
    files["libexec/p2pos/p2pos-update"] = (ROOT / "packaging/update.sh").read_bytes()
    files["libexec/p2pos/p2pos-upgrade-check"] = (ROOT / "packaging/upgrade-check.sh").read_bytes()
    files["libexec/p2pos/install.sh"] = (ROOT / "install.sh").read_bytes()
    unit = (ROOT / "packaging/systemd/p2posd.service.in").read_text()
    for name, place in (("bindir", "bin"), ("libexecdir", "libexec/p2pos"), ("docdir", "share/doc/p2pos")):
        unit = unit.replace(f"@{name}@", f"/usr/local/{place}")
    files["lib/systemd/system/p2posd.service"] = unit.encode()
    files["share/p2pos/releases"] = trust.encode()
    files["share/p2pos/version"] = version.encode()  # installed last, so it shows that the installation is complete
    with tempfile.TemporaryDirectory() as tree:
        for name, data in files.items():
            file = pathlib.Path(tree, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(data)
            file.chmod(0o755 if "/bin" in f"/{name}" or "libexec" in name else 0o644)
        path = to / f"p2pos-{version}-{SYSTEM}.tar.gz"
        run(["tar", "-C", tree, "--owner=0", "--group=0", "-I", "gzip -1", "-cf", path, "."])
    return path


class Machine:
    """A disposable machine with p2pos installed, and its release site."""

    def __init__(self, material: pathlib.Path) -> None:
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="p2pos-update-"))
        for name in ("up", "work", "root"):
            (self.dir / name).mkdir()
        os.mkfifo(self.dir / "ready")
        self.log = (self.dir / "log").open("w")
        self.unshare = subprocess.Popen(
            ["unshare", "--mount", "--net", "--pid", "--uts", "--fork", "--kill-child", "bash", "-eu",
             ROOT / "tests/bats/machine-init", self.dir, material], stdout=self.log, stderr=self.log)
        (self.dir / "ready").read_text()
        self.pid = run(["pgrep", "-P", self.unshare.pid]).out.strip()
        self.site = subprocess.Popen(self.argv("python3 /mnt/release_site.py /mnt /mnt/site.pem /mnt/site.key 4443"),
                                     stdout=subprocess.PIPE, text=True)
        assert self.site.stdout
        if self.site.stdout.readline() != "open\n":
            raise Failed(f"no release site: {(self.dir / 'log').read_text()}")

    def __enter__(self) -> "Machine":
        return self

    def __exit__(self, *_: object) -> None:
        os.kill(int(self.pid), signal.SIGKILL)
        self.unshare.wait()
        self.site.wait()
        assert self.site.stdout
        self.site.stdout.close()
        self.log.close()
        shutil.rmtree(self.dir, ignore_errors=True)

    def argv(self, line: str) -> list[str]:
        path = "/usr/local/stubs:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
        return ["setsid", "--wait", "nsenter", "--target", self.pid, "--mount", "--net", "--pid", "--uts", "--root", "--",
                "env", "-i", "-C", "/root", "HOME=/root", f"PATH={path}", "CURL_CA_BUNDLE=/mnt/authority.pem", "PROBATION=60",
                f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}", "bash", "-c", line]

    def type(self, line: str) -> Answer:
        done = subprocess.run(self.argv(line), stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=2 * PATIENCE)
        return Answer(done)

    def do(self, line: str) -> str:
        answer = self.type(line)
        if answer.code:
            raise Failed(f"$ {line}\n{answer.out}{answer.err}exit {answer.code}\n{self.type('tail -n 20 /run/service/log').out}")
        return str(answer.out)

    def write(self, path: str, text: str) -> None:
        subprocess.run(self.argv(f"mkdir -p $(dirname {path}); cat >{path}; chmod 755 {path}"), input=text, text=True, check=True)

    def install(self) -> None:
        """Installs p2pos with install.sh and starts a single-node cluster."""
        self.write("/usr/local/stubs/systemctl", SYSTEMCTL)
        self.do(f"/mnt/install.sh --offline /mnt --version {CURRENT} --no-start && p2posctl init --cluster demo --listen 127.0.0.1:4100 && mkdir -p /run/systemd/system")
        self.do(f"p2posctl --socket /none config set update_channel {CHANNEL} --file /etc/p2pos/config.json; systemctl start p2posd")
        self.wait_healthy()

    def wait_healthy(self) -> None:
        self.do("p2posctl --wait-daemon=60s --timeout 60s -q health --wait-for healthy")

    @property
    def running(self) -> str:
        return self.do("p2posctl --wait-daemon=60s --field node.version status").strip()

    def update(self, what: str) -> Answer:
        return self.type(f"p2posctl update {what}")

    def status(self) -> dict[str, str | None]:
        return json.loads(self.do("p2posctl --json update status"))  # type: ignore[no-any-return]


class Publisher:
    """Creates three trusted keys and an untrusted one, and signs manifests."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.dir = directory
        for n in range(4):
            run([P2POSCTL, "key", "generate", "--out", directory / f"{n}.key"])
        keys = [run([P2POSCTL, "key", "show-id", f"@{directory}/{n}.key", "--field", "public_key"]).out.strip() for n in range(3)]
        self.trust = f"url {SITE}\n" + "".join(f"key {key}\n" for key in keys)

    def manifest(self, file: pathlib.Path, version: str, keys: str = "01", age_days: int = 0, system: str = SYSTEM,
                 first: str = "p2pos release 1") -> str:
        start = datetime.datetime.now(datetime.timezone.utc) - datetime.timedelta(days=age_days, hours=1)
        stamps = [f"{at:%Y-%m-%dT%H:%M:%SZ}" for at in (start, start + datetime.timedelta(days=30))]
        data = file.read_bytes()
        text = (f"{first}\nversion {version}\nchannels stable develop\nvalid {' '.join(stamps)}\n"
                f"file {system} {file.name} {len(data)} {hashlib.sha256(data).hexdigest()}\n")
        for n in keys:
            text = run([P2POSCTL, "release", "sign", "-", "--key", f"@{self.dir}/{n}.key"], stdin=text).out
        return text


@needs("netns", "mounts", "containers", "users")
class WithMachine(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.dir = pathlib.Path(tempfile.mkdtemp(prefix="p2pos-release-"))
        cls.addClassCleanup(shutil.rmtree, cls.dir)
        cls.publisher = Publisher(cls.dir)
        cls.material = cls.dir / "material"
        cls.material.mkdir()
        authority = Authority(cls.dir)
        authority.sign(cls.material / "site.pem", cls.material / "site.key", "DNS:localhost,IP:127.0.0.1,DNS:releases.test")
        for file in (authority.path, ROOT / "install.sh", ROOT / "tests/e2e/lib/release_site.py"):
            shutil.copy(file, cls.material)
        (cls.material / "p2pos-supervisor").write_bytes(stripped(P2POSCTL.with_name("p2pos-supervisor")))
        release(CURRENT, cls.material, cls.publisher.trust)
        cls.new = release(NEW, cls.material, cls.publisher.trust)
        cls.newer = release(NEWER, cls.material, cls.publisher.trust)
        sums = run(["sh", "-c", f"cd {cls.material} && sha256sum *"]).out
        (cls.material / "SHA256SUMS").write_text(sums)

    def setUp(self) -> None:
        self.machine = self.enterContext(Machine(self.material))
        self.machine.install()

    def publish(self, text: str) -> None:
        self.machine.write(f"/mnt/p2pos-{CHANNEL}.manifest", text)

    def assert_version(self, version: str) -> None:
        """Asserts that this version is completely installed and running."""
        m = self.machine
        self.assertEqual(m.running, version)
        self.assertEqual(m.do("p2posd --version; cat /usr/local/share/p2pos/version").split(), ["p2posd", version, version])
        self.assertEqual(m.do("ls -d /run/systemd/system/* /usr/local/libexec/p2pos-next 2>/dev/null || true"), "")


class Updates(WithMachine):
    def test_only_root_can_hold_the_lock(self) -> None:
        m, lock = self.machine, "/var/lib/p2pos-update/lock"
        self.publish(self.publisher.manifest(self.new, NEW))
        self.assertEqual(m.update("check").code, 0)
        self.assertEqual(m.type(f"flock {lock} p2posctl update check").code, 75)
        self.assertEqual(m.do(f"stat -c %a {lock} /run/p2pos-install.lock").split(), ["600", "600"])

    def test_an_obstacle_stops_the_update_before_the_trial_run(self) -> None:
        m, link = self.machine, "/etc/systemd/system/multi-user.target.wants/p2pos-lease@db.service"
        self.publish(self.publisher.manifest(self.new, NEW))
        m.do(f"mkdir -p $(dirname {link}) && ln -s /lib/systemd/system/p2pos-lease@.service {link}")
        for answer in m.update("apply --force"), m.type(f"/mnt/install.sh --offline /mnt --version {NEW}"):
            self.assertEqual(answer.code, 1)
            self.assertIn("p2pos-lease@db.service is a lease unit", answer.err)
            self.assert_version(CURRENT)
        self.assertIsNone(m.status()["refused"])

    def test_the_download_uses_the_proxy_of_the_node(self) -> None:
        m = self.machine
        self.publish(self.publisher.manifest(self.new, NEW))
        m.write("/root/tinyproxy.conf", "Port 3128\nListen 127.0.0.1\nTimeout 600\nMaxClients 9\nBasicAuth alice secret\n")
        m.write("/root/hosts", "127.0.0.1 releases.test\n")  # only the proxy knows this name
        m.do("unshare -m sh -c 'mount --bind /root/hosts /etc/hosts && tinyproxy -c /root/tinyproxy.conf' >/dev/null 2>&1")
        wait_until("the proxy listens", lambda: m.do("ss -Hltn sport = 3128"))
        m.do("echo alice:secret | install -m 640 -g p2pos /dev/stdin /etc/p2pos/proxy")
        m.do("p2posctl config set update_feed_url https://releases.test:4443 && p2posctl config set proxy.url http://127.0.0.1:3128")
        self.assertIn("407", m.update("check").err)
        m.do("p2posctl config set proxy.credentials_file /etc/p2pos/proxy && p2posctl update check")
        self.assertEqual(m.status()["available"], NEW)
        m.do("""p2posctl config set proxy.except '["10.0.0.0/8", ".test"]'""")
        self.assertIn("resolve", m.update("check").err)

    @advice.runs("check the update state: p2posctl update status")
    def test_the_update_and_its_rollback_work(self) -> None:
        m = self.machine
        self.publish(self.publisher.manifest(self.new, NEW))
        key = m.do("sha256sum /var/lib/p2pos/node.key")
        self.assertEqual(m.update("check").code, 0)
        self.assertEqual(m.status()["available"], NEW)
        self.assert_version(CURRENT)
        answer = m.update("apply")  # restarting the only node would lose quorum
        self.assertEqual((answer.code, "not now" in answer.err), (75, True), answer.err)
        error = m.type("p2posctl --json update apply").json["error"]
        self.assertEqual((error["code"], error["message"][:7]), (75, "not now"))
        for command in advice.commands(error["hint"]):
            m.do(command)
        advice.mark_followed(error["hint"])
        answer = m.update("apply --force")
        self.assertEqual(answer.code, 0, answer.err)
        self.assert_version(NEW)
        m.wait_healthy()
        self.assertEqual({k: v for k, v in m.status().items() if k != "api"}, {"installed": NEW, "available": None, "before": CURRENT, "refused": None})
        asked = m.do("cat /mnt/asked")
        self.assertEqual(m.update("apply --force").code, 0)
        self.assertEqual(m.do("cat /mnt/asked"), f"{asked}p2pos-{CHANNEL}.manifest\n", "nothing is fetched twice")
        answer = m.update("rollback --force")
        self.assertEqual(answer.code, 0, answer.err)
        self.assert_version(CURRENT)
        self.assertEqual(m.status()["refused"], NEW)
        self.assertEqual(m.update("apply").code, 0)
        self.assert_version(CURRENT)
        self.assertEqual(m.do("sha256sum /var/lib/p2pos/node.key"), key)

    def test_nodes_update_one_at_a_time_and_only_if_quorum_remains(self) -> None:
        m = self.machine
        join = m.do("p2posctl node join-string --field join").strip()
        for n in (2, 3):
            m.do(f"p2posctl join '{join}' --data-dir /root/n{n} --listen 127.0.0.1:410{n}")
            m.do(f"setsid p2posd --data-dir /root/n{n} >/root/n{n}.log 2>&1 </dev/null & echo $! >/root/n{n}.pid")
        ids = " ".join(m.do(f"p2posctl --wait-daemon=60s --socket /root/n{n}/p2posd.sock --field peer_id node id").strip() for n in (2, 3))
        m.do(f"p2posctl member add {ids} --admin-key @/root/p2pos-demo/admin.key --force --yes")
        wait_until("three are there", lambda: m.do("p2posctl can restart --hold=0 || true").startswith("yes"))
        self.publish(self.publisher.manifest(self.new, NEW))

        def refused(why: str) -> None:
            answer = m.update("apply")
            self.assertEqual((answer.code, why in answer.err), (75, True), answer.err)
            self.assertEqual(m.running, CURRENT)

        # After a membership change, the voters wait for one term.
        wait_until("n2 has the lease", lambda: m.type("p2posctl --socket /root/n2/p2posd.sock can restart --hold 20s").code == 0)
        wait_until("this node knows the holder", lambda: m.do("p2posctl lease show restart --field holder || true").startswith("12D3"))
        refused("holds the restart lease")
        m.do("p2posctl lease release restart; kill -STOP $(cat /root/n3.pid)")
        wait_until("two are there", lambda: m.do("p2posctl can restart --hold=0 || true").startswith("no"))
        refused("1 of 3 members would stay online")
        m.do("kill -CONT $(cat /root/n3.pid)")
        wait_until("three are there again", lambda: m.do("p2posctl can restart --hold=0 || true").startswith("yes"))

        # A standby that is not ready forbids a stop of the server, but no update.
        m.do("install /mnt/p2pos-supervisor /usr/local/libexec/p2pos")
        m.do("setsid p2posctl service run job --term 1m -- sh -c 'echo $$ >>/root/job; exec sleep 600' >job.log 2>&1 &")
        wait_until("it runs", lambda: m.do("test -s job && p2posctl service show job --field state") == "running\n")
        work = m.do("cat job")
        m.do("setsid p2posctl --socket /root/n2/p2posd.sock service run job --term 1m --require false -- true >job2.log 2>&1 &")
        wait_until("a stop is refused", lambda: "no ready standby" in m.type("p2posctl can restart --hold=0").out)
        answer = m.update("apply")
        self.assertEqual(answer.code, 0, answer.err)
        self.assert_version(NEW)
        wait_until("its supervisor is back", lambda: m.do("p2posctl service show job --field state") == "running\n")
        self.assertEqual(m.do("test -e /proc/$(head -n 1 job)/exe && cat job"), work)
        self.assertEqual(m.do("p2posctl lease show restart --field holder || true").strip(), "", "others may go now")


class LocalChanges(WithMachine):
    def test_an_edited_unit_is_tried_with_the_new_version(self) -> None:
        m, unit = self.machine, "/etc/systemd/system/p2posd.service"
        self.publish(self.publisher.manifest(self.new, NEW))
        m.do(f"mkdir -p {unit}.d; cp /usr/local/lib/systemd/system/p2posd.service {unit}")
        m.write(f"{unit}.d/override.conf", "[Service]\nExecStart=\nExecStart=/opt/wrapper\n")
        answer = m.update("apply --force")
        self.assertEqual((answer.code, "does not name" in answer.err, m.status()["refused"]), (1, True, None), answer.err)
        m.do(f"rm {unit}.d/override.conf && p2posctl update apply --force")
        self.assert_version(NEW)

    def test_a_stopped_daemon_stays_stopped(self) -> None:
        m = self.machine
        self.publish(self.publisher.manifest(self.new, NEW))
        m.do("systemctl stop p2posd; touch /run/systemd/system/p2posd.service")  # as after an interrupted trial
        for options in ("", "--force"):
            answer = m.update(f"apply {options}")
            self.assertEqual((answer.code, "p2posd is stopped" in answer.err), (75, True), answer.err)
        self.assertEqual(m.do("systemctl show -p ActiveState --value p2posd"), "inactive\n")
        self.assertEqual([m.status()[key] for key in ("installed", "refused")], [CURRENT, None])


class BadReleases(WithMachine):
    def test_untrusted_or_broken_releases_change_nothing(self) -> None:
        m, site = self.machine, self.publisher
        pid = m.do("cat /run/service/main")

        def refused(code: int, word: str, how: str = "", name: str = f"p2pos-{CHANNEL}.manifest") -> None:
            with self.subTest(word):
                m.do(f"rm -f /mnt/*.how; [ -z '{how}' ] || printf %s '{how}' >/mnt/{name}.how")
                # Only the silent server gets a short timeout, because a stall would trigger it too.
                answer = m.type(f"SLOW={1 if how == 'silent' else 30} p2posctl update apply --force")
                self.assertEqual((answer.code, word in answer.err), (code, True), answer.err)
                self.assertEqual(m.do("cat /run/service/main"), pid)

        refused(69, "404")
        self.publish(site.manifest(self.new, NEW, keys="0"))
        refused(65, "not signed by two")
        self.publish(site.manifest(self.new, NEW, keys="03"))
        refused(65, "not signed by two")
        self.publish(site.manifest(self.new, NEW).replace("version 2", "version 3"))
        refused(65, "not signed by two")
        self.publish(site.manifest(self.new, NEW, age_days=31))
        refused(65, "it has expired")
        self.publish(site.manifest(self.new, NEW, age_days=-1))
        refused(65, "it is not valid yet")
        self.publish(site.manifest(self.new, NEW, system="linux-s390x"))
        refused(65, "no package for this platform")
        good = site.manifest(self.newer, NEWER)
        self.publish(good)
        refused(65, "exceeds the size limit", "endless")
        refused(69, "curl:", "cut")
        refused(69, "curl:", "silent")
        refused(69, "curl:", "http://127.0.0.1:4444/x")
        refused(69, "curl:", "cut", self.newer.name)
        refused(65, "exceeds the size limit", "endless", self.newer.name)
        m.do(f"cp /mnt/{self.newer.name} /mnt/kept; printf damaged | dd of=/mnt/{self.newer.name} conv=notrunc bs=1 seek=5000 2>/dev/null")
        refused(65, "does not match the checksum")
        m.do(f"mv /mnt/kept /mnt/{self.newer.name}")
        self.publish(site.manifest(self.new, NEW))  # the site has already announced NEWER
        refused(65, "offers an older version")
        m.do("mv /mnt/authority.pem /mnt/other.pem; cp /mnt/site.pem /mnt/authority.pem; sed -i s/A/B/ /mnt/authority.pem")
        refused(69, "curl:")
        m.do("p2posctl config set update_feed_url http://127.0.0.1:4443 --file /etc/p2pos/config.json")
        refused(1, "https://")
        m.do("sed -i /^key/d /usr/local/share/p2pos/releases")
        refused(1, "trusts no release key")
        m.do("rm /usr/local/share/p2pos/installed")
        refused(1, "install.sh did not install this p2pos")
        self.assertEqual(m.running, CURRENT)

    def test_a_version_that_fails_to_start_is_rolled_back(self) -> None:
        m = self.machine
        # Like a schema migration, this keeps a copy and leaves a database that the previous version cannot read.
        spoil = "cd /var/lib/p2pos; [ -e p2pos.db.v9 ] || cp p2pos.db p2pos.db.v9; printf 'no database' >p2pos.db; "
        for version, how in ((NEW, "exit 1"), (NEWER, "exec sleep 1000")):
            with self.subTest(how), tempfile.TemporaryDirectory() as to:
                file = release(version, pathlib.Path(to), self.publisher.trust, spoil + how)
                self.publish(self.publisher.manifest(file, version))
                subprocess.run(m.argv(f"cat >/mnt/{file.name}"), input=file.read_bytes(), check=True)
                answer = m.type("PROBATION=3 p2posctl update apply --force")
                self.assertEqual((answer.code, "did not come up" in answer.err), (1, True), answer.err)
                m.wait_healthy()
                self.assert_version(CURRENT)
                self.assertIn(version, str(m.status()["refused"]))
                self.assertEqual(m.do("ls /var/lib/p2pos | grep db.v || true"), "")
        self.assertIn("waiting for a newer version", m.update("apply --force").err)


@long_test
class PowerCuts(WithMachine):
    def test_a_power_cut_at_any_step_leaves_a_working_node_that_can_update(self) -> None:
        m = self.machine
        steps = (("tar", "-xzf"), ("mv", "trying"), ("mv", "/run/systemd/system"), ("tar", "-czPf"), ("mv", "installing"),
                 ("mv", "/bin/p2posd"), ("mv", "share/p2pos/version"), ("rm", "trying"), ("rm", "p2pos-next"))
        for name, what in steps if LONG else steps[2::3]:  # the trial, the installation and the clean-up
            with self.subTest(f"{name} {what}"):
                here, there, file = (CURRENT, NEW, self.new) if m.running == CURRENT else (NEW, NEWER, self.newer)
                if m.running == NEWER:
                    m.do(f"/mnt/install.sh --offline /mnt --version {CURRENT} --no-start; rm -rf /var/lib/p2pos-update; systemctl restart p2posd")
                    here, there, file = CURRENT, NEW, self.new
                self.publish(self.publisher.manifest(file, there))
                m.write(f"/usr/local/stubs/{name}", CUT.format(name=name, what=what))
                self.assertNotEqual(m.update("apply --force").code, 0)
                m.do(f"rm /usr/local/stubs/{name}; systemctl stop p2posd; rm -rf /run/systemd/system/*; systemctl start p2posd")
                m.wait_healthy()
                self.assertIn(m.running, (here, there))
                answer = m.update("apply --force")
                self.assertEqual(answer.code, 0, answer.err)
                self.assert_version(there)
