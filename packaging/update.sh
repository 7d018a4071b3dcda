#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# p2pos-update: updates a p2pos that install.sh has installed (docs/guides/updates.md).
#
#   p2pos-update status|check|apply|rollback [--force]
#
# `p2posctl release verify` decides which release may be installed. The new version first gets a trial run: it runs as
# the service, but from its own directory and with a unit in /run. If the trial ends for any reason, including a power
# cut, the previous version is still in place, and `p2pos-update data` restores its database before the next start. Only
# a version that has started successfully is installed, by its own install.sh.
#
# Exit codes: 0 success, 1 refused or failed, 64 usage, 65 invalid signature, file or validity period, 66 no previous
# version, 69 site unavailable, 75 try again later, 77 not permitted.
set -eu

PREFIX=$(cd "$(dirname "$0")/../.." && pwd)
BIN=$PREFIX/bin
NEXT=$PREFIX/libexec/p2pos-next # the version on trial
TRUST=$PREFIX/share/p2pos/releases
STATE=/var/lib/p2pos-update
CONFIG=/etc/p2pos/config.json
DATA=/var/lib/p2pos
UNIT=/run/systemd/system/p2posd.service # overrides the installed unit
DROP_IN=$UNIT.d/zz-p2pos-next.conf      # overrides an administrator's ExecStart=
PROBATION=${PROBATION:-60}              # seconds
STARTS=3
MANIFEST_MAX=16384
CURL_USER=p2pos-update
FORCE=no

say() { printf '%s\n' "p2pos-update: $*" >&2; }
die() { # exit code, message
  code=$1
  shift
  say "$*"
  exit "$code"
}
# Stores a value so that it survives a power cut.
keep() { # name, line
  printf '%s\n' "$2" >"$STATE/$1.new"
  sync "$STATE/$1.new"
  mv "$STATE/$1.new" "$STATE/$1"
}
kept() { cat "$STATE/$1" 2>/dev/null || true; } # name
ctl() { "$BIN/p2posctl" "$@" 9>&-; } # its child processes must not inherit the lock
setting() { ctl config get "$1" --file "$CONFIG" 2>/dev/null || true; }
installed() { "$BIN/p2posd" --version | cut -d ' ' -f 2; }
running() { ctl --timeout 2s --field node.version status 2>/dev/null || true; }
state() { ctl --timeout 2s --field node.state status 2>/dev/null || true; }
now() { cut -d . -f 1 /proc/uptime; }
version_before() { find "$STATE/before" -name 'p2pos-*.tar.gz' 2>/dev/null | sed 's|.*/p2pos-||; s|-linux-.*||'; }

show() {
  row installed "$(installed)"
  row available "$(kept available)"
  row before "$(version_before)"
  row refused "$(kept refused | sort -u | xargs)"
}
row() { printf '%-10s %s\n' "$1" "${2:--}"; }

# ---- preconditions

architecture() { dpkg --print-architecture 2>/dev/null || uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/'; }

check_machine() {
  SYSTEM=linux-$(architecture)
  if [ ! -f "$PREFIX/share/p2pos/installed" ]; then
    if name=$(dpkg-query -S "$BIN/p2posd" 2>/dev/null); then
      die 1 "p2pos was installed from a package; to update it: apt-get install --only-upgrade ${name%%:*}"
    elif name=$(rpm -qf --qf '%{NAME}' "$BIN/p2posd" 2>/dev/null); then
      die 1 "p2pos was installed from a package; to update it: dnf upgrade $name"
    fi
    die 1 "install.sh did not install this p2pos: update it with the method that installed it"
  fi
  [ "$(id -u)" -eq 0 ] || die 77 "must be run as root"
  install -d -m 0755 "$STATE"
  # Any user who can read the file can lock it.
  (umask 077 && : >>"$STATE/lock")
  exec 9>"$STATE/lock"
  flock -n 9 || die 75 "another update is in progress"
}

# A daemon that has crashed is not stopped, because another version may be the repair.
is_stopped() {
  case $(systemctl show -p ActiveState --value p2posd.service) in
    inactive | deactivating) return 0 ;;
    failed) ! systemctl -q is-enabled p2posd.service ;;
    *) return 1 ;;
  esac
}

# Prints the ExecStart= that is in effect, on one line.
read_start_command() {
  systemctl cat p2posd.service | sed -n ':more; /\\$/{N; s/\\\n/ /; b more;}; s/^\s*ExecStart\s*=//p' | tail -n 1
}

# A trial run that cannot work says nothing about the release.
check_unit() {
  [ -d /run/systemd/system ] || die 69 "cannot start $VERSION because systemd is not running: update with install.sh"
  ! is_stopped || die 75 "not now: p2posd is stopped, and $VERSION needs a trial run; start p2posd, or update with install.sh --no-start"
  read_start_command | grep -qF "$BIN/p2posd" ||
    die 1 "cannot try $VERSION because ExecStart= of p2posd.service does not name $BIN/p2posd; see: systemctl cat p2posd"
}

# ---- downloading from the release site

# Only the updater needs curl, so it is installed on first use and not on every server.
install_curl() {
  [ -z "$proxy" ] || die 69 "curl is not installed, and apt does not use proxy.url: install curl first"
  command -v apt-get >/dev/null || die 69 "curl is not installed: install it with the system's package manager"
  echo "p2pos-update: installing curl" >&2
  apt-get update -qq </dev/null >&2 || true # the existing package lists may be good enough
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=300 \
    curl ca-certificates </dev/null >/dev/null || die 69 "could not install curl (see above): apt-get install curl"
}

# Sets `proxy` to the node's proxy in the form that curl needs, or to "".
find_proxy() {
  proxy=
  grep -qs '"proxy"' "$CONFIG" || return 0
  proxy=$(ctl config get proxy.url --file "$CONFIG" 2>/dev/null) ||
    die 1 "cannot read proxy.url; to find the error: p2posctl config check"
  proxy=$(printf '%s' "$proxy" | sed 's|^socks5:|socks5h:|') # with socks5:, curl would resolve the names itself
  proxy_except=$(setting proxy.except | tr -d '][" \n')
  proxy_file=$(setting proxy.credentials_file)
  [ -z "$proxy" ] || [ -z "$proxy_file" ] || [ -r "$proxy_file" ] || die 1 "cannot read proxy.credentials_file"
}

# Prints options for `curl --config`, because every user can read a command line.
proxy_options() {
  [ -n "$proxy" ] || return 0
  printf 'proxy = "%s"\nnoproxy = "localhost,127.0.0.0/8,::1,%s"\n' "$proxy" "$proxy_except"
  # curl decodes %XX in credentials.
  [ -z "$proxy_file" ] || sed -n '1{s/\r$//; s/%/%25/g; s/[\\"]/\\&/g; s/.*/proxy-user = "&"\n/p;}' "$proxy_file"
}

find_site() {
  grep -qs '^key ' "$TRUST" || die 1 "this build of p2pos trusts no release key, so it cannot check for updates ($TRUST)"
  url=$(setting update_feed_url)
  [ -n "$url" ] || url=$(sed -n 's/^url //p' "$TRUST")
  url=${url%/}
  case $url in
    https://*) ;;
    "") die 1 "no release site is configured: p2posctl config set update_feed_url https://…" ;;
    *) die 1 "update_feed_url must start with https://" ;;
  esac
  channel=$(setting update_channel)
  [ -n "$channel" ] || channel=stable
  find_proxy
  command -v curl >/dev/null || install_curl
  getent passwd "$CURL_USER" >/dev/null ||
    useradd --system --user-group --no-create-home --home-dir /nonexistent --shell /usr/sbin/nologin "$CURL_USER"
}

# curl handles untrusted input, so it runs as an unprivileged user, and its output is limited to the expected size.
fetch() { # name, size limit, file
  { proxy_options | setpriv --reuid="$CURL_USER" --regid="$CURL_USER" --clear-groups --no-new-privs \
    curl -q --config - --fail --silent --show-error --location --max-redirs 5 --proto =https --proto-redir =https \
    --connect-timeout 30 --speed-limit 1024 --speed-time "${SLOW:-30}" --max-time 600 -- "$url/$1" 2>"$STATE/curl" || true; } |
    head -c $(($2 + 1)) >"$3"
  [ "$(stat -c %s "$3")" -le "$2" ] || die 65 "$url/$1 exceeds the size limit of $2 bytes"
  [ ! -s "$STATE/curl" ] || die 69 "$url/$1: $(head -n 1 "$STATE/curl")"
}

# Sets VERSION to the newest version for this machine, or to "" if that is not newer than the installed one.
check() {
  find_site
  fetch "p2pos-$channel.manifest" $MANIFEST_MAX "$STATE/manifest"
  said=$(ctl release verify "$STATE/manifest" --trust "$TRUST" --channel "$channel" --system "$SYSTEM" \
    --installed "$(installed)" --seen "$(kept "seen-$channel")") || exit 65
  VERSION=$(printf '%s\n' "$said" | sed -n 's/^version  *//p')
  keep "seen-$channel" "$VERSION"
  case $said in
    newer*) ;;
    *) VERSION= ;;
  esac
  keep available "$VERSION"
}

download() {
  name=$(printf '%s\n' "$said" | sed -n 's/^file  *//p')
  size=$(printf '%s\n' "$said" | sed -n 's/^size  *//p')
  rm -rf "$STATE/new"
  mkdir "$STATE/new"
  file=$STATE/new/p2pos-$VERSION-$SYSTEM.tar.gz
  fetch "$name" "$size" "$file"
  [ "$(sha256sum <"$file" | cut -d ' ' -f 1)" = "$(printf '%s\n' "$said" | sed -n 's/^sha256  *//p')" ] ||
    die 65 "$url/$name does not match the checksum in the signed manifest"
}

# ---- changing the version

# Nodes restart one at a time, and only if the others keep quorum. A service needs no standby for that: its holder's
# supervisor keeps running, and the daemon extends its leases before the restart.
may_restart() { # options of `can upgrade`
  [ "$FORCE" = no ] || return 0
  why=$(ctl can upgrade "$@" 2>&1) || die 75 "not now: ${why#no: }"
}

# Unpacks the archive in $STATE/new to $NEXT, and checks that its daemon runs on this machine.
unpack() {
  rm -rf "$NEXT"
  mkdir -p "$NEXT"
  tar -xzf "$STATE/new/p2pos-$VERSION-$SYSTEM.tar.gz" -C "$NEXT" --no-same-owner || die 1 "$VERSION cannot be unpacked to $NEXT"
  why=$("$NEXT/bin/p2posd" --version 2>&1) || true
  [ "$why" = "p2posd $VERSION" ] || die 1 "$VERSION does not run on this machine: $why"
}

# An older version, as in a rollback, has no such program.
check_upgrade() {
  program=$NEXT/libexec/p2pos/p2pos-upgrade-check
  if [ -x "$program" ] && ! "$program" "$BIN" 9>&-; then
    rm -rf "$NEXT"
    exit 1
  fi
}

has_started() { # the state before the update
  [ "$(running)" = "$VERSION" ] && systemctl -q is-active p2posd.service || return 1
  case $(state) in healthy | "$1") ;; *) return 1 ;; esac
}

add_trial_unit() {
  sed "s|$PREFIX/|@next@/|g; s|/usr/local/|@next@/|g; s|@next@|$NEXT|g" "$NEXT/lib/systemd/system/p2posd.service" >"$UNIT.new"
  mv "$UNIT.new" "$UNIT"
  systemctl daemon-reload
  # What `systemctl edit` has written takes precedence over that unit, and will also apply to the new version.
  command=$(read_start_command | grep -F "$BIN/p2posd") || return 0
  mkdir -p "$UNIT.d"
  printf '[Service]\nExecPaths=%s\nExecStart=\nExecStart=%s\n' "$NEXT/bin" "$command" | sed "s|$BIN/p2posd|$NEXT/bin/p2posd|" >"$DROP_IN"
  systemctl daemon-reload
}

remove_trial_unit() {
  rm -f "$DROP_IN" "$UNIT"
  rmdir "$UNIT.d" 2>/dev/null || true
  systemctl daemon-reload
}

probation() {
  was=$(state)
  end=$(($(now) + PROBATION))
  say "starting $VERSION for a trial run"
  keep trying "$VERSION"
  add_trial_unit
  systemctl reset-failed p2posd.service # resets the restart counter
  systemctl restart --no-block p2posd.service
  until has_started "$was"; do
    starts=$(systemctl show -p NRestarts --value p2posd.service)
    [ "$(now)" -lt "$end" ] && [ "${starts:-0}" -lt $STARTS ] || return 1
    sleep 0.2
  done
}

# Returns to the installed version, whose files are unchanged.
abort_trial() { # restart or try-restart
  remove_trial_unit
  systemctl "$1" --no-block p2posd.service
  rm -rf "$NEXT"
}

# Archives the installed files in the format of install.sh. This includes the trust file, which an operator may have
# added.
archive_previous() {
  rm -rf "$STATE/before.new"
  mkdir "$STATE/before.new"
  { grep -v -e '/$' -e '^/etc/' -e "^$PREFIX/share/p2pos/installed\$" "$PREFIX/share/p2pos/installed" && echo "$TRUST"; } | sort -u |
    tar -czPf "$STATE/before.new/p2pos-$(installed)-$SYSTEM.tar.gz" --transform "s|^$PREFIX/||S;s|^/usr/local/||S" -T -
  rm -rf "$STATE/before"
  mv "$STATE/before.new" "$STATE/before"
}

# Installs the version that has passed its trial. If this is interrupted, the next run repeats it.
install_permanently() {
  (cd "$STATE/new" && sha256sum -- p2pos-* >SHA256SUMS)
  "$NEXT/libexec/p2pos/install.sh" --offline "$STATE/new" --method tarball --version "$VERSION" --prefix "$PREFIX" --no-start >&2 ||
    die 1 "$VERSION is running, but its installation is incomplete: the next update run resumes it"
  sync
  rm -f "$STATE/trying"
  remove_trial_unit
  if [ "$(running)" != "$VERSION" ] && ! is_stopped; then # the machine rebooted in the meantime
    may_restart --hold 0
    systemctl restart p2posd.service
  fi
  rm -rf "$NEXT" "$STATE/new" "$STATE/installing"
  keep available ""
}

# Completes or rolls back an interrupted run.
finish() {
  VERSION=$(kept installing)
  if [ -n "$VERSION" ]; then
    [ -x "$NEXT/libexec/p2pos/install.sh" ] || unpack
    install_permanently
  elif [ -e "$UNIT" ]; then
    say "an earlier update was interrupted during its trial run: rolling back"
    if is_stopped; then abort_trial try-restart; else abort_trial restart; fi
  fi
}

change() {
  unpack
  check_upgrade
  # If the update takes longer, other nodes see this member as offline, which also keeps them from restarting.
  may_restart --hold 30s
  trap 'abort_trial restart; exit 1' EXIT
  trap 'exit 1' INT TERM HUP
  if ! probation; then
    printf '%s\n' "$VERSION" >>"$STATE/refused"
    say "$VERSION did not come up within $PROBATION s or $STARTS starts: rolling back to $(installed)"
    exit 1
  fi
  archive_previous
  keep installing "$VERSION"
  trap - EXIT
  install_permanently
  ctl lease release restart >/dev/null 2>&1 || true
  say "$VERSION is installed"
}

apply() {
  check
  [ -n "$VERSION" ] || return 0
  if kept refused | grep -qxF "$VERSION"; then
    say "skipping $VERSION, which failed to start or was rolled back: waiting for a newer version; to try it again: rm $STATE/refused"
    return 0
  fi
  check_unit
  may_restart --hold 0
  download
  change
}

rollback() {
  VERSION=$(version_before)
  [ -n "$VERSION" ] || die 66 "there is no previous version to roll back to"
  check_unit
  now=$(installed)
  rm -rf "$STATE/new"
  cp -r "$STATE/before" "$STATE/new"
  change
  printf '%s\n' "$now" >>"$STATE/refused"
}

# ---- restoring the database before each start of the service

# The version on trial may have migrated the database to a schema that the previous one cannot read. It then kept a
# copy.
data() {
  [ -e "$STATE/trying" ] && [ ! -e "$UNIT" ] || return 0
  copy=$(find "$DATA" -maxdepth 1 -name 'p2pos.db.v*' ! -name '*.part' -newer "$STATE/trying" | head -n 1)
  if [ -n "$copy" ] && [ "$(kept trying)" != "$(installed)" ]; then
    # The daemon could have placed symbolic links there, so only its own user may follow them.
    # shellcheck disable=SC2016 # for the other shell
    setpriv --reuid=p2pos --regid=p2pos --clear-groups sh -c 'rm -f "$1-wal" "$1-shm" && mv -T "$2" "$1"' sh "$DATA/p2pos.db" "$copy"
  fi
  rm "$STATE/trying"
}

main() {
  umask 022
  for word; do
    case $word in
      status | check | apply | rollback | data | finish) what=$word ;;
      --force) FORCE=yes ;;
      *) die 64 "usage: p2pos-update status|check|apply|rollback [--force]" ;;
    esac
  done
  case ${what:-} in
    "") die 64 "usage: p2pos-update status|check|apply|rollback [--force]" ;;
    data) data && exit ;;
    status) ;;
    finish)
      check_machine
      finish
      exit
      ;;
    *)
      check_machine
      finish
      "$what"
      ;;
  esac
  show
}

main "$@"
