#!/usr/bin/env bats
# SPDX-License-Identifier: Apache-2.0
# install.sh on machines to throw away (machine.bash): what it makes, what it leaves, and how it
# refuses. Real programs and real keys; systemd and building are seen in e2e/fleet.
# shellcheck disable=SC2016,SC2030,SC2031,SC2154 # lines of shell for the machine; what bats sets

bats_require_minimum_version 1.5.0
load machine

setup_file() { make_material; }
setup() { machine_start; }
teardown() { machine_stop; }

# A join string of a cluster that is elsewhere.
join_string() {
  inside sh -c 'cd /tmp && tar -xzf /mnt/p2pos-*.tar.gz ./bin/p2posctl &&
    ./bin/p2posctl --field join init --cluster prod --data-dir /tmp/other --listen 127.0.0.1:4199'
}

find_invitation() { grep -o "p2pos-join://[^']*" <<<"$output"; }
decode_invitation() { find_invitation | cut -d/ -f3 | tr _- /+ | base64 -d 2>/dev/null; }

@test "init makes a node that is healthy, and says so in one line of JSON" {
  run --separate-stderr offline --init demo --json
  exits 0
  says_one_line
  holds "changed" test "$(result changed)" = true
  holds "healthy" test "$(result state)" = healthy
  holds "a string for others" grep -q '^p2pos-join://' <<<"$(result identity.join)"
  holds "the id of the node" grep -q '^12D3KooW' <<<"$(result identity.node.peer_id)"
  holds "the way it took" test "$(result method)" = tarball
  for file in system.key admin.key admin.proof admin.bundle; do
    holds "$file is for root alone" test "$(inside stat -c %U:%a "/root/p2pos-demo/$file")" = root:600
  done
  holds "no private key in what it prints" test -z "$(shell 'for f in /root/p2pos-demo/*.key; do grep -F "$(cat $f)" <<<"$1" || true; done' "$output$stderr")"
  says_not bundle\":\"p2pos
}

@test "on a terminal, a typed --init offers to encrypt the system key, and a script gets no question" {
  stub answer-prompts <"$BATS_TEST_DIRNAME/../lib/answer-prompts"
  run inside answer-prompts '/mnt/install.sh --offline /mnt --init demo --no-start; :'
  exits 0
  says_not passphrase
  shell "rm -r /root/p2pos-demo /etc/p2pos/config.json /var/lib/p2pos/*"
  run inside answer-prompts 'set -m; /mnt/install.sh --offline /mnt --init demo --no-start; :'
  exits 0
  holds "the key is encrypted" inside grep -q '^{"encrypted_key"' /root/p2pos-demo/system.key
}

@test "without --json it shows the secrets' places, an invitation and the status" {
  run offline --init demo --dns init.example.org
  exits 0
  says "/root/p2pos-demo/system.key"
  holds "one string" test "$(grep -c p2pos-join:// <<<"$output")" = 1
  holds "the DNS name is in it" grep -q '"init.example.org"' <<<"$(decode_invitation)"
  says "_dnsaddr.init.example.org. IN TXT"
  says "healthy  (1 of 1 members online"
  says_not "Admin bundle"
  run offline --init demo --show-bundle --announce 127.0.0.7 --announce '[::1]:4107'
  exits 0
  says "dnsaddr=/ip6/::1/tcp/4107/"
  holds "the address is in the invitation" grep -q /ip4/127.0.0.7/ <<<"$(decode_invitation)"
  holds "the running node announces it" grep -q /ip4/127.0.0.7/tcp/4100 <<<"$(inside p2posctl node addresses)"
  says "Admin bundle for the web UI (a secret):"
}

@test "the printed invitation gets a server approved by name, also after a second run" {
  run offline --init demo --announce 127.0.0.1
  says "' | sudo /mnt/install.sh --offline /mnt --join -"
  invitation=$(find_invitation)
  offline --init demo
  shell 'p2posctl -q join "$1" --data-dir /tmp/web2 --listen 127.0.0.1:4102
    p2posctl -q config set node.name web2 --file /tmp/web2/config.json
    p2posd --data-dir /tmp/web2 >/dev/null 2>&1 &
    timeout "$2" sh -c "until p2posctl member approve web2 --admin-key @admin.key --yes; do sleep 0.1; done"' "$invitation" "$patience"
  run offline --init demo
  exits 0
  says "the join string contains no secret"
  holds "a formed cluster gets no further invitation" test "$(inside p2posctl invite list | grep -c open)" = 2
  holds "open invitations are no problem" test -z "$(inside p2posctl --field problems status | grep invitation)"
}

@test "the join string is not passed as an argument" {
  run offline --join "$(join_string)" --dry-run
  exits 0
  says "p2posctl join @"
  says_not p2pos-join://
}

@test "the web UI, the examples, the rules for needrestart and handlers.d are installed" {
  offline --init demo
  holds "the committed page" test "$(shell 'cd /usr/local/share/p2pos/web && sha256sum index.html')" = \
    "$(cat "$BATS_TEST_DIRNAME/../../web/index.html.sha256")"
  holds "an example" inside test -x /usr/local/share/doc/p2pos/examples/handlers/disk.sh
  holds "the rules for needrestart" inside grep -q override_rc /etc/needrestart/conf.d/p2pos.conf
  holds "handlers.d, for root alone" test "$(inside stat -c %U:%a /etc/p2pos/handlers.d)" = root:755
}

@test "a second run changes nothing" {
  use_complete_material
  offline --init demo
  before=$(traces) pid=$(inside pgrep -x p2posd)
  run --separate-stderr offline --init demo --json
  exits 0
  holds "it says so" test "$(result changed)" = false
  holds "not a file" diff <(echo "$before") <(traces)
  holds "the same daemon" test "$(inside pgrep -x p2posd)" = "$pid"
  run --separate-stderr offline --json
  holds "without --init neither" test "$(result changed)" = false
}

@test "join takes the string as a word, a file, or standard input" {
  string=$(join_string)
  shell "echo '$string' >/tmp/string"
  run --separate-stderr offline --join "$string" --json
  exits 0
  holds "waiting to be let in" test "$(result state)" = unconfigured
  holds "of that cluster" test "$(result identity.cluster.id)" = prod
  for way in @/tmp/string -; do
    run --separate-stderr inside sh -c "/mnt/install.sh --offline /mnt --join $way --json </tmp/string"
    exits 0
    holds "the same node" test "$(result changed)" = false
  done
}

@test "a damaged or missing join string stops it before anything is installed" {
  string=$(join_string)
  before=$(traces)
  shell "echo '${string%??????????????????????????????}' >/tmp/cut; echo >/tmp/empty"
  for bad in nonsense p2pos-join:// p2pos-join://e30 'p2pos-join://eyJ2IjoxLCJj!' @/tmp/cut @/tmp/empty; do
    run offline --join "$bad"
    exits 65
    says_one_line
  done
  run offline --join @/no/such/file
  exits 66
  says_one_line
  run inside sh -c '/mnt/install.sh --offline /mnt --join - </dev/null'
  exits 66
  run --separate-stderr offline --join nonsense --json
  exits 65
  holds "the error as JSON" test "$(result error.reason)" = data_invalid
  holds "nothing is there" diff <(echo "$before") <(traces)
}

@test "a string that only p2posctl sees through leaves no node, and the right one finishes the job" {
  string=$(join_string)
  false_one=p2pos-join://$(printf '{"v":1,"cluster_id":"prod","system_pubkey":"x"}' | base64 -w 0 | tr -d =)
  run --separate-stderr offline --join "$false_one" --json
  exits 65
  holds "p2posctl's own words" test "$(result error.code)" = 65
  holds "no configuration" inside test ! -e /etc/p2pos/config.json
  run --separate-stderr offline --join "$string" --json
  exits 0
  holds "unconfigured" test "$(result state)" = unconfigured
}

@test "wrong usage is told in one line" {
  wrong() {
    run install_sh "$@"
    exits 64
    says_one_line
  }
  wrong --what
  wrong --init
  wrong --init ""
  wrong --init a --join b
  wrong --init "two words"
  wrong --init "$(printf 'a%.0s' {1..65})"
  wrong --dns example.org
  wrong --purge
  wrong --uninstall --init a
  wrong --prefix relative
  wrong --prefix '/with space'
  wrong --prefix /
  wrong --method rpm
  wrong --method deb
  wrong --method deb --offline /mnt --prefix /opt
  run --separate-stderr install_sh --what --json
  exits 64
  holds "as JSON, too" test "$(result error.reason)" = usage
}

@test "a dry run needs no root and touches nothing" {
  before=$(traces)
  run inside setpriv --reuid nobody --regid nogroup --clear-groups /mnt/install.sh --offline /mnt --init demo --dry-run
  exits 0
  says "  useradd"
  says "  /usr/local/bin/p2posctl init --cluster demo"
  holds "nothing is there" diff <(echo "$before") <(traces)
}

@test "without root it says so" {
  run inside setpriv --reuid nobody --regid nogroup --clear-groups /mnt/install.sh --offline /mnt
  exits 77
  says "must be run as root"
}

@test "an unsupported system gets one message before anything changes" {
  shell "mkdir -p /run/systemd/system /usr/local/stubs"
  before=$(traces)
  for row in 'uname|echo Darwin|Linux, not Darwin' 'getconf|false|not another C library' \
    'getconf|echo glibc 2.30|glibc 2.31 or later, not 2.30' 'systemctl|echo systemd 246|systemd 247 or later, not 246'; do
    IFS='|' read -r program script message <<<"$row"
    printf '#!/bin/sh\n%s\n' "$script" | stub "$program"
    run offline --init demo
    exits 69
    says "$message; nothing was changed"
    says_one_line
    inside rm "/usr/local/stubs/$program"
  done
  holds "nothing has changed" diff <(echo "$before") <(traces)
  printf '#!/bin/sh\necho glibc 2.31\n' | stub getconf
  printf '#!/bin/sh\necho systemd 247\n' | stub systemctl
  run offline --dry-run
  exits 0
}

@test "a read-only file system is seen before anything changes" {
  shell "mount --bind /etc /etc && umount /etc" # leaves its own traces once
  before=$(traces)
  for place in /usr/local /etc /var/lib; do
    shell "mount --bind $place $place && mount -o remount,ro,bind $place"
    run offline --init demo
    exits 73
    says "cannot write to $place: its file system is mounted read-only"
    says_one_line_but_the_first
    shell "umount $place"
  done
  holds "nothing is there" diff <(echo "$before") <(traces)
}
# The first line tells what is about to be installed.
says_one_line_but_the_first() { holds "one line of error" test "$(grep -vc 'installing p2pos' <<<"$output")" -eq 1; }

@test "a key of the wrong owner or mode is told, not repaired, and then it goes on" {
  offline --no-start --init demo
  id=$(inside p2posctl --field peer_id key show-id @/var/lib/p2pos/node.key)
  for wrong in 'chmod 644' 'chown nobody'; do
    shell "$wrong /var/lib/p2pos/node.key"
    run offline --init demo
    exits 77
    says "/var/lib/p2pos/node.key is"
    shell "chown p2pos:p2pos /var/lib/p2pos/node.key && chmod 600 /var/lib/p2pos/node.key"
  done
  shell "chmod 666 /etc/p2pos/config.json"
  run offline
  exits 77
  shell "chmod 640 /etc/p2pos/config.json"
  run --separate-stderr offline --init demo --json
  exits 0
  holds "healthy" test "$(result state)" = healthy
  holds "the same node" test "$(result identity.node.peer_id)" = "$id"
}

@test "init gives the service what a run cut short has left with root, and nothing of others" {
  offline --no-start --init demo
  shell "chown root:root /var/lib/p2pos/node.key /etc/p2pos/config.json && chmod 600 /etc/p2pos/config.json"
  run inside p2posctl init --cluster demo
  exits 0
  holds "the key is the service's" test "$(inside stat -c '%U %a' /var/lib/p2pos/node.key)" = "p2pos 600"
  holds "the configuration is readable" test "$(inside stat -c '%U:%G %a' /etc/p2pos/config.json)" = "root:p2pos 640"
  shell "chown nobody /var/lib/p2pos/node.key"
  run inside p2posctl init --cluster demo
  exits 78
  says "belongs to another user"
  holds "it is as it was" test "$(inside stat -c %U /var/lib/p2pos/node.key)" = nobody
}

@test "a key that is none is never replaced" {
  offline --no-start --init demo
  shell "echo nonsense >/var/lib/p2pos/node.key && rm /etc/p2pos/config.json"
  run offline --init demo
  exits 78
  holds "it is as it was" test "$(inside cat /var/lib/p2pos/node.key)" = nonsense
}

@test "another cluster's machine is left as it is" {
  offline --init demo
  before=$(inside sha256sum /etc/p2pos/config.json /var/lib/p2pos/node.key)
  run offline --join "$(join_string)"
  exits 73
  run offline --init other
  exits 73
  holds "nothing lost" test "$(inside sha256sum /etc/p2pos/config.json /var/lib/p2pos/node.key)" = "$before"
  holds "and it runs" inside p2posctl health
}

# Ends the installer, as kill does, where it puts a file of this name in its place.
cut_at() { # name
  stub mv <<TEXT
#!/bin/sh
case "\$*" in *$1) kill -9 \$PPID; exit 1 ;; esac
exec /usr/bin/mv "\$@"
TEXT
  run offline --init demo
  exits 137
  inside rm /usr/local/stubs/mv
}

@test "a run cut short at any file is finished by the next, and removed whole" {
  clean=$(names)
  for name in installed p2posd p2posctl p2posd.service config.example.json; do
    cut_at "$name"
    run install_sh --uninstall --purge --yes
    exits 0
    holds "$name: nothing is left" diff <(echo "$clean") <(names)
    cut_at "$name"
    run --separate-stderr offline --init demo --json
    exits 0
    holds "$name: healthy" test "$(result state)" = healthy
    holds "$name: no leftovers" test -z "$(inside find /usr/local -name '*.p2pos-new')"
    install_sh --uninstall --purge --yes
    inside rm -r /root/p2pos-demo
  done
}

@test "two at once: the second says that the first is at it" {
  mkfifo "$BATS_TEST_TMPDIR/held"
  inside sh -c 'exec 9>/run/p2pos-install.lock; flock 9; echo held; exec sleep infinity' >"$BATS_TEST_TMPDIR/held" &
  wait_for_line "$BATS_TEST_TMPDIR/held"
  run offline
  exits 75
}

@test "an installation elsewhere goes first" {
  offline --no-start
  run offline --prefix /opt/p2pos
  exits 1
  says "p2pos is installed in /usr/local/bin: remove it with --uninstall first, or use --prefix /usr/local"
  says "/mnt/install.sh --uninstall && /mnt/install.sh --offline /mnt"
  inside tee /usr/local/bin/p2posd <<<$'#!/bin/sh\necho p2posd 20990101-0000'
  run offline --prefix /opt/p2pos
  exits 1
  says "a switch needs version 20990101-0000 or later"
}

@test "what an administrator has set for the whole machine is never lowered" {
  shell 'mkdir -p /etc/sysctl.d; echo net.core.rmem_max=16777216 >/etc/sysctl.d/05-mine.conf'
  offline --no-start
  last=$(inside /lib/systemd/systemd-sysctl --cat-config | sed -n 's/^net.core.rmem_max *= *//p' | tail -n 1)
  holds "the last word is the administrator's" test "$last" = 16777216
}

@test "below another prefix the unit is where the system looks, and names the programs" {
  use_complete_material
  clean=$(names)
  run offline --prefix /opt/p2pos --init demo
  exits 0
  says "healthy  (1 of 1 members online"
  way=$(grep '^  export PATH=' <<<"$output")
  holds "it says how p2posctl is found" shell "$way; p2posctl health"
  holds "also from now on" shell "$(grep '^  echo .export PATH=' <<<"$output"); . ~/.profile; p2posctl health; rm ~/.profile"
  holds "the manual has no dead link" inside python3 - /opt/p2pos <"$repo/tests/lib/installed_manual.py"
  holds "the unit" inside grep -qx 'ExecStart=/opt/p2pos/bin/p2posd' /usr/local/lib/systemd/system/p2posd.service
  run install_sh --uninstall --purge --yes
  exits 0
  shell "rm -r /root/p2pos-demo"
  holds "it goes whole" diff <(echo "$clean") <(names)
}

@test "uninstall keeps configuration, keys and data; installing again brings the node back" {
  id=$(offline --init demo --json 2>/dev/null | python3 -c 'import json,sys; print(json.load(sys.stdin)["identity"]["node"]["peer_id"])')
  run install_sh --uninstall
  exits 0
  for path in /etc/p2pos/config.json /var/lib/p2pos/node.key /var/lib/p2pos/p2pos.db; do
    holds "$path stays" inside test -f "$path"
  done
  for path in /usr/local/bin/p2posd /usr/local/bin/p2posctl /usr/local/share/p2pos; do
    holds "$path goes" inside test ! -e "$path"
  done
  holds "no daemon" inside flock --wait "$patience" /var/lib/p2pos/p2pos.lock true
  run --separate-stderr install_sh --uninstall --json
  exits 0
  holds "nothing twice" test "$(result changed)" = false
  run --separate-stderr offline --json
  exits 0
  holds "healthy" test "$(result state)" = healthy
  holds "the same node" test "$(inside p2posctl --field node.peer_id status)" = "$id"
}

@test "purge without a terminal wants --yes, and then leaves nothing but the cluster's secrets" {
  clean=$(names)
  offline --init demo
  run install_sh --uninstall --purge
  exits 64
  says "use --yes to confirm without a terminal"
  holds "nothing lost" inside p2posctl health
  shell "echo 'deb http://x y z' >/etc/apt/sources.list.d/p2pos-backports.list"
  shell "mkdir /run/p2pos-postgres-105 && touch /run/p2pos-postgres-105/db.upstream"
  run install_sh --uninstall --purge --yes
  exits 0
  says "the cluster's secrets were kept: /root/p2pos-demo"
  holds "they do" inside test -f /root/p2pos-demo/system.key
  shell "rm -r /root/p2pos-demo"
  holds "a standby's settings are gone" inside test ! -e /run/p2pos-postgres-105
  holds "nothing is left" diff <(echo "$clean") <(names)
}

@test "purge empties a state directory that is a mount point" {
  shell "mkdir /var/lib/p2pos && mount -t tmpfs disk /var/lib/p2pos"
  offline --init demo
  run install_sh --uninstall --purge --yes
  exits 0
  holds "the disk is empty" test -z "$(inside ls -A /var/lib/p2pos)"
  holds "the configuration is gone" inside test ! -e /etc/p2pos
}

@test "purge on a terminal asks for the cluster's id" {
  offline --init demo
  run shell 'echo other | script -qec "/mnt/install.sh --uninstall --purge" /dev/null'
  exits 1
  says "Type the cluster id to confirm"
  holds "nothing lost" inside p2posctl health
  run shell 'echo demo | script -qec "/mnt/install.sh --uninstall --purge" /dev/null'
  exits 0
  holds "gone" inside test ! -e /var/lib/p2pos
}

@test "under systemd the service is enabled and restarted once, and a second run leaves it alone" {
  shell "mkdir -p /run/systemd/system"
  stub systemctl <<'TEXT'
#!/bin/sh
echo "$*" >>/tmp/systemctl
case $1 in
  is-active | is-enabled) grep -q restart /tmp/systemctl ;;
  restart)
    install -d -o p2pos -g p2pos /run/p2pos
    setsid setpriv --reuid p2pos --regid p2pos --init-groups p2posd </dev/null >/tmp/p2posd.log 2>&1 3>&- 9>&- &
    ;;
esac
TEXT
  offline --no-start --init demo
  run offline
  exits 0
  says "starting p2posd.service"
  run offline
  exits 0
  says_not "starting p2posd.service"
  holds "in order" diff <(printf '%s\n' "daemon-reload" "enable --quiet p2posd.service" "restart p2posd.service" "try-restart p2pos-state.service") \
    <(inside grep -vE '^(is-|list-units|--version)' /tmp/systemctl)
}
