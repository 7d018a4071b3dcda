# SPDX-License-Identifier: Apache-2.0
"""Follows the hints that p2posctl prints for wrong arguments, files and keys (see lib/advice.py)."""
import json
import pathlib
import shutil
import sys
import tempfile

from lib.abilities import needs
from lib.advice import Console, Row, runs
from p2pos import ROOT, Formed, fault_library, join_string, strangers
from signing import Admin

UNKNOWN_IDS = strangers(4)
SIGN = "p2posctl member sign draft.json"
SIGN_NEW = f"p2posctl member plan > draft.json && {SIGN} --admin-key @admin.key"  # signs the current membership again
MANUAL = "p2posctl help --man errors"
# Pauses the daemon until the command that follows has exited, or for two seconds if the command allows a minute.
PAUSE = ("paused() { pid=$(tr -dc 0-9 <$NODE/p2pos.lock); kill -STOP $pid; "
         "case $* in *1m) (sleep 2; kill -CONT $pid) >/dev/null 2>&1 & ;; esac; "
         '"$@"; code=$?; kill -CONT $pid; return $code; }; paused')

# Sets $DELAY to a command that takes two seconds if the command that follows allows a minute, and otherwise hangs.
SLOW = 'slow() { case $* in *1m) DELAY="sleep 2" "$@" ;; *) DELAY="exec sleep 60" "$@" ;; esac; }; slow'

# A fake control socket that answers every request with a fixed line or an empty result, or closes the connection.
ODD = """
import json, os, socket, subprocess, sys, threading
if os.path.exists('odd.sock'): os.remove('odd.sock')
s = socket.socket(socket.AF_UNIX)
s.bind('odd.sock')
s.listen()
def talk():
    while True:
        c = s.accept()[0]
        for line in c.makefile():
            if not sys.argv[1]: break
            if sys.argv[1] == '{}': c.sendall(json.dumps({'jsonrpc': '2.0', 'id': json.loads(line)['id'], 'result': {}}).encode() + b'\\n')
            else: c.sendall(sys.argv[1].encode() + b'\\n')
        c.shutdown(socket.SHUT_RDWR)
threading.Thread(target=talk, daemon=True).start()
sys.exit(subprocess.run(sys.argv[2:], check=False).returncode)
"""

# These run against a two-node cluster. The working directory has the admin files and those of
# WithConsole.setUpClass().
WORDS = [
    Row("use a duration such as 500ms, 30s or 5m", "p2posctl --timeout soon status", "p2posctl --timeout 30s status"),
    Row("use auto, always or never", "p2posctl --color red status", "p2posctl --color never status"),
    Row("did you mean '%s'? List the commands: p2posctl --help", "p2posctl member lst", "p2posctl member list"),
    Row("the subcommands are%s; see what they do: p2posctl help %s", "p2posctl member move ID --admin-key @admin.key"),
    Row("list the commands: p2posctl --help", "p2posctl xyzzyxyzzy"),
    Row("list the options: p2posctl help options", "p2posctl --nonsense"),
    Row("list the options: p2posctl %s --help", "p2posctl member list --nonsense"),
    Row("list the commands: p2posctl --help; or show the options of one: p2posctl COMMAND --help", "p2posctl status --watch=2s --watch=3s",
        words={"COMMAND": "status"}),
    Row("switch the terminal to UTF-8, for example with LANG=C.UTF-8",
        "p2posctl config set log.level $(printf 'd\\351bug')", "p2posctl config set log.level $(LANG=C.UTF-8; echo info)"),
    Row("use --json instead of --field to see all fields", "p2posctl status --field nothing", "p2posctl status --json"),
    Row("use a duration such as 2s", "p2posctl status --watch=soon", "p2posctl status --watch=2s | head -n 1"),
    Row("use healthy, degraded or unconfigured", "p2posctl health --wait-for fine", "p2posctl health --wait-for healthy"),
    Row("use a pair such as type=state", "p2posctl events --filter state", "timeout 1 p2posctl events --filter type=state || test $? = 124"),
    Row("use a duration such as 2h, or a timestamp such as 2026-11-20T02:00:00Z", "p2posctl timeline --since yesterday",
        "p2posctl timeline --since 2h && p2posctl timeline --since 2026-11-20T02:00:00Z"),
    Row("create a support bundle: p2posctl debug bundle", "p2posctl timeline admin.key",
        "p2posctl timeline p2pos-bundle-*.tar.gz"),
    Row("use a number such as 100", "p2posctl timeline --cluster --limit 0", "p2posctl timeline --cluster --limit 100"),
    Row("use status, check, apply or rollback", "p2posctl update later", "p2posctl update --help"),
    Row("update p2pos the way it was installed, for example with the package manager", "p2posctl update status", "p2posctl version"),
    Row("specify the key file: --key @FILE", "echo 'p2pos release 1' >release; p2posctl release sign release", words={"FILE": "admin.key"}),
    Row("use --trust with a file that lists the public release keys", "p2posctl release verify release", "p2posctl release verify release --trust none; test $? = 66"),
    Row("use up to 8 lines of the form: key CAESI...", "echo key x >whom; p2posctl release verify release --trust whom",
        "echo key $(p2posctl key show-id @admin.key --field public_key) >whom; p2posctl release verify release --trust whom; test $? = 65"),
    Row("use bash, zsh or fish", "p2posctl completion csh", "p2posctl completion bash"),
    Row("use error, warn, info or debug; list the modules: p2posctl log level", "p2posctl log level loud", "p2posctl log level info"),
    Row("use a size such as 64MiB, 1GiB or 5000", "p2posctl peer perf ID --up much", "p2posctl peer perf ID --up 5000 --down 5000"),
    Row("pass a JSON object, such as '{\"peer\":\"12D3KooW...\"}'", "p2posctl rpc call member.get '{'", "p2posctl rpc call member.get '{\"peer\":\"ID\"}'"),
    Row("use commands, config, methods or errors", "p2posctl help --man pages", "p2posctl help --man errors"),
    Row("give a longer prefix, or the full ID", "p2posctl member remove 12D3 --dry-run", "p2posctl member remove ID --dry-run"),
    Row("enter more characters of the peer ID", "p2posctl member show 12D3KooW", "p2posctl member show ID"),
    Row("write one peer ID per line; # starts a comment", "echo 'node one' > bad.txt; p2posctl member set @bad.txt --dry-run",
        "echo '# node one' > good.txt; echo ID >> good.txt; p2posctl member set @good.txt --dry-run --force"),
    Row("peer IDs start with 12D3KooW or Qm and have 46 to 52 characters", "p2posctl member add 12D3bad --dry-run",
        "p2posctl member add ID --dry-run"),
    Row("use a socket path of at most 107 characters", f"p2posctl --socket /tmp/{'x' * 110} status", "p2posctl --socket $P2POS_SOCKET status"),
    Row("list the undeliverable messages: p2posctl msg dead; show the usage: p2posctl msg dead --help", "p2posctl msg dead bury 1"),
    Row("p2posctl msg send ID \"the disk is full\"", "p2posctl msg send ID"),
    Row("in scripts, send single messages instead: p2posctl msg send --help", "p2posctl --json msg chat ID"),
    Row("list this node's groups: p2posctl group list", "p2posctl group leave nobody"),
    Row("to delete the group: p2posctl group leave NAME",
        "p2posctl group create mine ID >/dev/null; p2posctl group remove mine $(p2posctl node id --field peer_id)", words={"NAME": "mine"}),
    Row("to send links and special files, archive them first: tar -czf FILE DIRECTORY",
        "mkdir -p some; ln -sf /dev/null some/link; p2posctl file send some ID", "tar -czf some.tgz some && p2posctl file send some.tgz ID"),
    Row("list the files: p2posctl file list", "p2posctl file accept 99999"),
    Row("create a new code: p2posctl file send PATH --code", "p2posctl file get a3c5h-r4rbv-67yr2-1haqs-nf2w0", words={"PATH": "admin.key"}),
    Row("name a receiver: p2posctl file send PATH ID; or create a download code: p2posctl file send PATH --code", "p2posctl file send admin.key",
        words={"PATH": "admin.key"}),
    Row("split it into parts: split -b 8G FILE", "truncate -s 9G large; p2posctl file send large ID; rm large",
        "echo x >small && split -b 8G small && p2posctl file send xaa ID", codes=(0, 65)),
    Row("send it under another name: --name NAME", "echo x >.hidden; p2posctl file send .hidden ID", words={"NAME": "hidden"}),
    Row("use delivered, read or reply", "p2posctl msg send ID x --wait soon", "p2posctl msg send ID x --wait delivered"),
    Row("use a duration from 1m to 30d", "p2posctl msg send ID x --ttl 5s", "p2posctl msg send ID x --ttl 1m"),
    Row("a topic has 1 to 64 characters from a-z 0-9 . _ -; a media type looks like text/plain",
        "p2posctl msg send ID x --topic Deploy --admin-key @admin.key", "p2posctl msg send ID x --topic deploy --admin-key @admin.key"),
    Row("list the members: p2posctl member list", f"p2posctl msg send {UNKNOWN_IDS[0]} x"),
    Row("list the messages: p2posctl msg list", "p2posctl msg show 99999"),
    Row("list all keys: p2posctl config schema", "p2posctl config get log.lvl", "p2posctl config get log.level"),
    Row("show the allowed values: p2posctl config schema", "p2posctl config set heartbeat.interval soon",
        "p2posctl config set heartbeat.interval 30s"),
    Row("list the tokens: p2posctl http token list; show the usage: p2posctl http token --help", "p2posctl http token bury x"),
    Row("list the tokens: p2posctl http token list", "p2posctl http token revoke nobody"),
    Row("the HTTP API is disabled; to enable it: p2posctl config set http.listen 127.0.0.1:4103", "p2posctl http token", "p2posctl config get http.listen"),
    Row("use only one of the two options", "p2posctl config show --show-secrets --effective", "p2posctl config show --effective"),
    Row("specify the file: --file FILE", "p2posctl --socket none.sock config set log.level info", words={"FILE": "$NODE/config.json"}),
    Row("specify the file: p2posctl config check FILE", "p2posctl --socket none.sock config check", words={"FILE": "$NODE/config.json"}),
    Row("to print them anyway, add --force", "p2posctl config show --show-secrets"),
    Row("to reload it: p2posctl node reload", "p2posctl config apply $NODE/config.json"),
    Row("create a cluster: p2posctl init --cluster ID; or join one: p2posctl join STRING", "p2posctl config check none.json",
        words={"ID": "fresh", "STRING": "OTHERS", "OTHERS": join_string("fresh", "CAESIGgxFFNJdREkI2WO7IMfEDb+/FQr1IpnuaV1Nf9T/mZi")},
        codes=(0, 73)),
    Row("existing backups are never overwritten: choose another file name", "p2posctl db backup $NODE/config.json", "p2posctl db backup $NODE/c.db"),
    Row("check that this is the control socket of p2posd", "python3 odd.py hello p2posctl --socket odd.sock status", "p2posctl --socket $P2POS_SOCKET status"),
    Row("check that p2posd and this client have the same version: p2posctl version", "python3 odd.py '{}' p2posctl --socket odd.sock member plan"),
    Row("see why it stopped: journalctl -u p2posd -n 30", "python3 odd.py '' p2posctl --socket odd.sock status"),
    Row("try again, or allow more time: --timeout 1m", f"{PAUSE} p2posctl status --timeout 500ms"),
    Row("start it again: systemctl start p2posd", MANUAL, "p2posctl health --wait-for healthy"),
    Row("show the errors: p2posctl config check", "cp $NODE/config.json good; echo '{' > $NODE/config.json; p2posctl node reload",
        "cat good > $NODE/config.json; p2posctl node reload", codes=(78,)),
    Row("is in a world-readable file; run: chmod o= %s", "p2posctl config check forge.json",
        "p2posctl config check forge.json --strict"),
    Row("is in a file that other users can read; run: chmod 600 %s", "p2posctl config check key.json", "p2posctl config check key.json"),
    # Hints for rare errors are taken from the manual page that lists them.
    Row("this is a bug; please report it and attach a support bundle: p2posctl debug bundle", MANUAL),
    Row("try again shortly, or wait for the node to start: --wait-daemon", MANUAL, "p2posctl status --wait-daemon"),
    Row("systemctl restart p2posd", MANUAL, "p2posctl health --wait-for healthy"),
    Row("check the free space in the data directory, then check the database: p2posctl db check", MANUAL),
    Row("show recent events: p2posctl timeline", "p2posctl member evidence"),
    Row("show the method's parameters: p2posctl rpc call rpc.describe '{\"method\":\"NAME\"}'", "p2posctl rpc call node.id '{\"surplus\":1}'",
        "p2posctl rpc call node.id", words={"NAME": "node.id"}),
    Row("list the available methods: p2posctl rpc list", "p2posctl rpc call no.method"),
    Row("list the available methods: p2posctl rpc list", "p2posctl rpc call rpc.describe '{\"method\":\"no.method\"}'"),
    Row("list the members: p2posctl member list; list the join requests: p2posctl member pending", f"p2posctl member show {UNKNOWN_IDS[0]}"),
    Row("list the members: p2posctl member list; list the connected peers: p2posctl peer list", "p2posctl member show 12D3KooWxxxxxxx"),
    Row("trace the connection: p2posctl peer trace ADDR", f"p2posctl peer connect /ip4/127.0.0.1/tcp/1/p2p/{UNKNOWN_IDS[0]}"),
    Row("correct the /p2p/ID part of the address, or its DNS record", f"p2posctl peer connect $(echo ADDR | sed s,/p2p/.*,/p2p/{UNKNOWN_IDS[0]},)",
        "p2posctl peer connect ADDR"),
    Row("connect to it: p2posctl peer connect ADDR", f"p2posctl peer ping {UNKNOWN_IDS[0]}", "p2posctl peer ping ID -c 1"),
]

KEYS = [
    Row("specify the key file: --system-key @FILE", "p2posctl admin new --cluster demo --out alice", words={"FILE": "system.key"}),
    Row("use an address such as example.org or /ip4/192.0.2.7/tcp/4100",
        "p2posctl admin bundle --admin-key @admin.key --bootstrap 'no domain' --out b1",
        "for b in example.org /ip4/192.0.2.7/tcp/4100; do p2posctl admin bundle --admin-key @admin.key --bootstrap $b --out b1; done"),
    Row("use show, verify or renew", "p2posctl admin proof look @admin.proof", "p2posctl admin proof show @admin.proof"),
    Row("use a duration such as 365d", "p2posctl admin proof renew @admin.proof --system-key @system.key --ttl long",
        "p2posctl admin proof renew @admin.proof --system-key @system.key --ttl 365d"),
    Row("use a duration of at least 1m, such as 365d or 12h", "p2posctl admin new --cluster demo --system-key @system.key --out carol --ttl 1s",
        "p2posctl admin new --cluster demo --system-key @system.key --out carol --ttl 12h"),
    Row("a cluster ID has 1 to 64 characters from A-Z a-z 0-9 . _ -", "p2posctl admin new --cluster a/b --system-key @system.key --out dave",
        "p2posctl admin new --cluster demo --system-key @system.key --out dave"),
    Row("use the JSON file admin.proof", "p2posctl admin proof show @admin.key", "p2posctl admin proof show @admin.proof"),
    Row("use the file admin.bundle", "p2posctl admin import @admin.key --out in",
        "p2posctl admin import @admin.bundle --out in"),
    Row("use at least 8 characters, preferably several words", "echo x > w; p2posctl admin bundle --admin-key @admin.key --passphrase @w --out b2",
        "echo several words > w; p2posctl admin bundle --admin-key @admin.key --passphrase @w --out b2"),
    Row("extract the key first: p2posctl admin import BUNDLE --passphrase @FILE --out DIR",
        "p2posctl --no-input member sign draft.json --admin-key @b2", words={"BUNDLE": "@b2", "FILE": "w", "DIR": "opened"}),
    Row("get the key from a node's configuration: p2posctl config get system_pubkey",
        "p2posctl admin proof verify @admin.proof --system-pubkey me",
        "p2posctl admin proof verify @admin.proof --system-pubkey $(p2posctl config get system_pubkey)"),
    Row("use base64, pem, hex, protobuf or encrypted", "p2posctl key convert @admin.key --to der", "p2posctl key convert @admin.key --to pem"),
    Row("supported formats: libp2p protobuf (base64 or binary), PKCS#8 PEM, or a seed (hex or binary)", "p2posctl key convert @admin.proof",
        "p2posctl key convert @admin.key --to pem > k.pem && p2posctl key convert @k.pem"),
    Row("write the key to a file: --out FILE", "p2posctl --json key convert @admin.key", words={"FILE": "again.key"}),
    Row("use a time in the future, such as 2036-01-01T00:00:00Z", "p2posctl keygen --new-system --admin-valid-to later",
        "p2posctl keygen --new-system --admin-valid-to 2036-01-01T00:00:00Z"),
    Row("use the base64 libp2p format, as in NODE_PRIV_B64", "p2posctl keygen --node-priv me",
        "p2posctl keygen --node-priv $(p2posctl keygen | sed -n s/NODE_PRIV_B64=//p)"),
    Row("a key file contains one line of base64", "p2posctl key show-id @admin.proof", "p2posctl key show-id @admin.key"),
    Row("use @FILE, or - for standard input", "p2posctl key convert admin.key",
        "p2posctl key convert @admin.key && p2posctl key convert - <admin.key"),
    Row("check the path; @FILE names a file, - is standard input", "p2posctl key convert @adnim.key", "p2posctl key convert @admin.key"),
    Row("check the contents of the file or argument that you gave", "p2posctl member verify @admin.key",
        "p2posctl member export | p2posctl member verify -"),
    Row("a key file contains one line of base64; to create one: p2posctl key generate",
        "p2posctl admin new --cluster demo --system-key @admin.proof --out erin",
        "p2posctl key generate --out s.key && p2posctl admin new --cluster demo --system-key @s.key --out erin --force"),
    Row("save it as UTF-8", "p2posctl member list --json | iconv -t UTF-16 > wide.txt; p2posctl member set @wide.txt --dry-run",
        "echo ID | iconv -t UTF-8 > wide.txt; p2posctl member set @wide.txt --dry-run --force"),
    Row("check that the directory exists and that you can write to it", "p2posctl key generate --out none/k", "mkdir none && p2posctl key generate --out none/k"),
    Row("check that the directory exists, is writable and has free space", "p2posctl init --cluster demo --data-dir admin.key/n",
        "p2posctl init --cluster demo --data-dir n"),
    Row("nothing was changed; choose another path, or move the existing file away", "p2posctl key generate --out admin.key",
        "p2posctl key generate --out another.key"),
    Row("keys are never overwritten: restore the file, or move it away to generate a new key",
        "mkdir p1; echo x > p1/node.key; chmod 600 p1/node.key; p2posctl init --cluster demo --data-dir p1",
        "mv p1/node.key p1/away && p2posctl init --cluster demo --data-dir p1"),
    Row("a key must be a regular file that only its owner can read", "mkdir -p p2/node.key; p2posctl init --cluster demo --data-dir p2",
        "rmdir p2/node.key && p2posctl init --cluster demo --data-dir p2"),
    Row("keep the key where only you and root can read or replace it",
        "mkdir linked; mkdir -m 777 open; p2posctl key generate --out open/key; ln -s ../open/key linked/node.key; "
        "p2posctl init --cluster demo --data-dir linked",
        "chmod 700 open && p2posctl init --cluster demo --data-dir linked"),
    Row("chmod 600 %s", "mkdir p3; p2posctl key generate > p3/node.key; chmod 644 p3/node.key; p2posctl init --cluster demo --data-dir p3",
        "p2posctl init --cluster demo --data-dir p3"),
]

SIGNING = [
    Row("specify the key file: --admin-key @FILE", SIGN, words={"FILE": "admin.key"}),
    Row("specify the proof file: --admin-proof @FILE", f"{SIGN} --admin-key @bob.key", words={"FILE": "bob/admin.proof"}),
    Row("use the JSON file admin.proof", f"{SIGN} --admin-key @admin.key --admin-proof @admin.key",
        f"{SIGN} --admin-key @admin.key --admin-proof @admin.proof"),
    Row("use the file admin.key or admin.bundle", f"{SIGN} --admin-key @admin.proof",
        f"{SIGN} --admin-key @admin.key && {SIGN} --admin-key @admin.bundle"),
    Row("renew it: p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof",
        f"{SIGN} --admin-key @admin.key --admin-proof @old.proof", f"{SIGN} --admin-key @admin.key"),
    Row("inspect the proof: p2posctl admin proof show @admin.proof; renew it: p2posctl admin proof renew "
        "@admin.proof --system-key @system.key --out admin.proof", "p2posctl member publish @old.json",
        f"{SIGN_NEW} > s1.json && p2posctl member publish @s1.json"),
    Row("use only one of the two", f"{SIGN} --admin-key @admin.key --signer true", f"{SIGN} --admin-key @admin.key"),
    Row("test the signer manually: it receives the text on standard input", f"{SIGN} --admin-proof @admin.proof --signer false",
        f"echo text | SIGNER admin.key && {SIGN} --admin-proof @admin.proof --signer 'SIGNER admin.key'"),
    Row("the signer must print a 64-byte Ed25519 signature in base64", f"{SIGN} --admin-proof @admin.proof --signer cat",
        f"{SIGN} --admin-proof @admin.proof --signer 'SIGNER admin.key'"),
    Row("the signer must sign the exact input, with the key of the admin named in the proof",
        f"{SIGN} --admin-proof @admin.proof --signer 'SIGNER bob.key'", f"{SIGN} --admin-proof @admin.proof --signer 'SIGNER admin.key'"),
    Row("allow more time: --timeout 1m",
        f"{SLOW} {SIGN} --admin-proof @admin.proof --signer '$DELAY; SIGNER admin.key' --timeout 1s"),
    Row("create a new draft: p2posctl member plan", "p2posctl member sign admin.proof --admin-key @admin.key"),
    Row("create a draft that includes it: p2posctl member plan", "p2posctl member diff bare.json",
        "p2posctl member plan > d.json && p2posctl member diff d.json"),
    Row("use the key of the admin named in the draft", "p2posctl member sign named.json --admin-key @admin.key",
        "p2posctl member sign named.json --admin-key @bob/admin.key"),
    Row("sign a draft first: p2posctl member sign DRAFT --admin-key @admin.key", "p2posctl member publish @two.txt", words={"DRAFT": "draft.json"},
        then=f"{SIGN_NEW} > signed.json && p2posctl member publish @signed.json"),
    Row("also specify the admin key: --admin-key @FILE",
        f"{SIGN_NEW} > s2.json; p2posctl member publish @s2.json --to ADDR --expect-hash $(p2posctl member export --field hash)",
        words={"FILE": "admin.key"}),
    Row("check the address, and verify the snapshot: p2posctl member verify @FILE",
        f"{SIGN_NEW} > s3.json; p2posctl member publish @s3.json --to /ip4/127.0.0.1/tcp/1/p2p/{UNKNOWN_IDS[0]}",
        "p2posctl member publish @s3.json --to ADDR", words={"FILE": "s3.json"}),
    Row("see which check fails: p2posctl member verify @FILE", "p2posctl rpc call member.publish '{\"snapshot\":{}}'",
        words={"FILE": "draft.json"}, codes=(65,)),
    Row("run it on a terminal, or add --yes", f"p2posctl member add {UNKNOWN_IDS[0]} --admin-key @admin.key --force </dev/null"),
    Row("create a new plan from the current membership: p2posctl member plan", f"{SIGN_NEW} > s4.json; p2posctl member publish @s4.json --expect-hash 00"),
    Row("enter more characters of the hash", "p2posctl explain snapshot SHORT", "p2posctl explain snapshot HASH"),
    Row("show its changes:   p2posctl member diff %lld %lld\n", "p2posctl explain snapshot 1"),
    Row("restore it:         p2posctl member rollback %.12s --admin-key @admin.key\n", "p2posctl explain snapshot 1"),
    Row("list the accepted snapshots: p2posctl member history; or check a snapshot file: p2posctl member verify @FILE",
        "p2posctl explain snapshot 63", words={"FILE": "signed.json"}),
    Row("list the stored snapshots: p2posctl member history", "p2posctl member export 0123456789", "p2posctl member export HASH"),
    Row("p2posctl explain snapshot HASH", "p2posctl explain snap shot"),
    Row("check the state of the node: p2posctl explain", "p2posctl member set @five.txt --admin-key @admin.key"),
    Row("to proceed anyway: --force", "p2posctl member set @five.txt --admin-key @admin.key --yes </dev/null"),
    Row("see which members are offline: p2posctl explain; to publish anyway: --force", "p2posctl member set @two.txt --admin-key @admin.key --yes",
        "p2posctl health --wait-for healthy"),
]

INIT = "p2posctl init --cluster demo"
SETTING_UP = [
    Row("p2posctl init --cluster prod", "p2posctl init"),
    Row("use 1 to 64 characters from A-Z a-z 0-9 . _ -", "p2posctl init --cluster a/b --data-dir s0",
        "p2posctl init --cluster a-b --data-dir s0"),
    Row("use a domain such as example.org", f"{INIT} --dns 'no domain' --data-dir s1", f"{INIT} --dns example.org --data-dir s1"),
    Row("use a duration such as 7d", f"{INIT} --join-ttl long --data-dir s1", f"{INIT} --join-ttl 7d --data-dir s1"),
    Row("use HOST:PORT, [IPV6]:PORT or PORT", f"{INIT} --listen here --data-dir s2",
        f"{INIT} --listen 127.0.0.1:4100 --listen '[::1]:4100' --listen 4101 --data-dir s2"),
    Row("use an address such as 192.0.2.7 or vm.example.org:4100", f"{INIT} --announce there --data-dir s3",
        f"{INIT} --announce 192.0.2.7 --announce vm.example.org:4100 --data-dir s3"),
    Row("nothing was changed; to start over, stop p2posd, move that file away and repeat this command",
        "p2posctl init --cluster other --data-dir s1",
        "mv s1/config.json away && p2posctl init --cluster other --data-dir s1"),
    Row("nothing was changed; specify the directory with that cluster's keys: --out DIR", f"mv s2/admin keys; {INIT} --data-dir s2", words={"DIR": "keys"}),
    Row("join that cluster instead, or create another one with new keys: --out DIR",
        f"{INIT} --data-dir again && rm again/config.json again/node.key.new; {INIT} --data-dir again",
        words={"DIR": "new-keys"}),
    Row("locate the error: p2posctl config check %s", f"echo '{{' > s3/config.json; {INIT} --data-dir s3",
        f"rm s3/config.json && {INIT} --data-dir s3", codes=(78,)),
    Row("p2posctl join 'p2pos-join://...', or: p2posctl join --local", "p2posctl join", "p2posctl join JOIN --data-dir MEMBER",
        codes=(0, 65, 69)),  # the join string is a placeholder, and there is no node on this network
]

# These run as an unprivileged user. The node's directory belongs to root.
UNPRIVILEGED = [
    Row("use sudo, or add your user to the p2pos group: usermod -aG p2pos YOU", "nobody p2posctl status", words={"YOU": "me"}),
    Row("use sudo, or run this as a user with read access", "nobody p2posctl key show-id @$NODE/node.key"),
    Row("use sudo: the configuration is owned by root", "nobody p2posctl config set log.level debug --file $NODE/config.json"),
    Row("use sudo: the configuration is owned by root", "nobody p2posctl config set log.level debug --file OPEN/config.json"),
]


class WithConsole(Formed):
    SIZE = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.console = console = Console(cls.node, ID=cls.other.peer_id, ADDR=cls.other.addr)
        signer = f"{sys.executable} {console.dir}/signer.py"
        (console.dir / "signer.py").write_text(
            f"import sys\nsys.path.insert(0, {str(ROOT / 'tests/e2e')!r})\nfrom signing import Key\n"
            "print(Key.load(sys.argv[1]).sign(sys.stdin.read()))\n")
        (console.dir / "odd.py").write_text(ODD)
        clock = fault_library()
        console.words["YESTERDAY"] = f"env LD_PRELOAD={clock['LD_PRELOAD']} P2POS_CLOCK_OFFSET_S=-86400"
        console.type("p2posctl admin new --cluster demo --system-key @system.key --out bob && cp bob/admin.key bob.key")
        admin = Admin(console.dir)
        (console.dir / "old.proof").write_text(json.dumps(admin.prove("2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z")))
        admin.proof = admin.prove("2020-01-01T00:00:00Z", "2021-01-01T00:00:00Z")
        (console.dir / "old.json").write_text(json.dumps(admin.snapshot([cls.node.peer_id], "2020-06-01T00:00:00Z")))
        for name, key in (("forge", {"auto_tls": {"forge_auth": "hush"}}),
                          ("key", {"node_private_key": (cls.node.dir / "node.key").read_text().strip()})):
            (console.dir / f"{name}.json").write_text(json.dumps({**cls.node.config, **key}))
            (console.dir / f"{name}.json").chmod(0o644)
        members = [cls.node.peer_id, cls.other.peer_id]
        (console.dir / "two.txt").write_text("\n".join(members))
        (console.dir / "five.txt").write_text("\n".join([*members, *UNKNOWN_IDS[1:]]))
        draft = json.loads(console.type("p2posctl member plan").out)
        for name, change in (("draft", {}), ("bare", {"base": None}), ("named", {"issuer_peer_id": Admin(console.dir / "bob").peer_id})):
            (console.dir / f"{name}.json").write_text(json.dumps({k: v for k, v in {**draft, **change}.items() if v is not None}))
        console.words["SIGNER"] = signer

    def follow_rows(self, rows: list[Row]) -> None:
        for row in rows:
            with self.subTest(row.text):
                self.console.follow_row(row)


class Arguments(WithConsole):
    @runs(*[r.text for r in WORDS])
    def test_the_hints_for_wrong_arguments_work(self):
        self.follow_rows(WORDS)


class Setup(WithConsole):
    @runs(*[r.text for r in KEYS])
    def test_the_hints_for_keys_and_files_work(self):
        self.follow_rows(KEYS)

    @needs("netns")  # join --local sends a multicast query
    @runs(*[r.text for r in SETTING_UP])
    def test_the_hints_for_setup_commands_work(self):
        self.console.words.update(JOIN=self.cluster.join_string, MEMBER=self.other.dir)
        self.follow_rows(SETTING_UP)

    @needs("users")
    @runs(*[r.text for r in UNPRIVILEGED])
    def test_the_hints_for_unprivileged_users_work(self):
        with tempfile.TemporaryDirectory() as tmp:
            pathlib.Path(tmp).chmod(0o755)
            shutil.copy(self.node.dir / "config.json", tmp)
            (pathlib.Path(tmp) / "config.json").chmod(0o644)
            self.console.words["OPEN"] = tmp
            self.follow_rows(UNPRIVILEGED)


class Signing(WithConsole):
    @runs(*[r.text for r in SIGNING])
    def test_the_hints_for_signing_and_publishing_work(self):
        hashes = []
        while not hashes or sum(h[0] == hashes[0][0] for h in hashes) < 2 or hashes[0][0].isdigit():
            self.console.type(f"{SIGN_NEW} > x.json && p2posctl member publish @x.json")
            hashes = [s["hash"] for s in self.node.json("member", "history")["snapshots"]]
        self.console.words.update(SHORT=hashes[0][0], HASH=hashes[0][:12])
        self.follow_rows(SIGNING)
