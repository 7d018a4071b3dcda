#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# install.sh: puts p2posd and p2posctl on this machine, out of the checkout it lies in or out of a
# directory (--offline), and, if asked, makes the machine the first node of a new cluster or lets it
# join one. It installs only: identity is the business of `p2posctl init` and `p2posctl join`.
#
# Every step looks first and changes only what is not as it should be. So a second run changes
# nothing, and a run that was cut short is finished by running it again; configuration, keys and
# database are never touched, but by --uninstall --purge. It asks one question at most (--purge),
# and only where a terminal answers; without one it never waits for anybody.
#
# Exit: 0, 1 (refused or failed), 64 usage, 65 damaged input, 66 missing input, 69 packages are not
# available or the system is unsupported, 73 cannot write, 75 another run is at it, 77 not allowed,
# 130 and 143 when interrupted; and what p2posctl said.
set -eu

PREFIX=/usr/local
PREFIX_GIVEN=no
METHOD=auto
VERSION=${P2POS_VERSION:-}
OFFLINE=
INIT_ID=
DNS=
ANNOUNCE=
SHOW_BUNDLE=
JOIN=
JOIN_TEXT=
INVITES= # yes if --init ends with an invitation
START=yes
DRY_RUN=no
YES=no
JSON=no
UNINSTALL=no
DEMO=no
KEEP=no
PURGE=no

CONFIG=/etc/p2pos/config.json
HANDLERS=/etc/p2pos/handlers.d
STATE=/var/lib/p2pos
CACHE=/var/cache/p2pos
RUN=/run/p2pos
LOG=/var/log/p2posd.log
LOCK=/run/p2pos-install.lock
INSTALLING=/run/p2pos-installing # tells p2pos-lifecycle that this is no upgrade
GLIBC_MIN=2.31
SYSTEMD_MIN=247
NGTCP2_MIN=1.11 # these three as the Makefile says
GNUTLS_MIN=3.7.3
SQLITE_MIN=3.37
BUILD_PACKAGES="gcc make pkg-config libc6-dev libuv1-dev libsodium-dev libsqlite3-dev libc-ares-dev libminiupnpc-dev
  libjansson-dev libgnutls28-dev libsmartcols-dev libpq-dev
  libmnl-dev libnftnl-dev libsystemd-dev libunistring-dev uthash-dev scdoc zlib1g-dev"

HERE=
SELF=install.sh
SOURCE=    # checkout, archive (of sources), tarball (of programs) or deb
MATERIAL=  # its file, but for the checkout
TMP=
STEP=
CHANGED=no # anything on this machine
RESTART=no # programs or unit are others now
IDENTITY=  # what p2posctl said, with --json
REPORTED=no

usage() {
  cat <<'TEXT'
usage: sudo ./install.sh [--init ID [--dns NAME] | --join STRING|@FILE|-] [OPTION]…
       sudo ./install.sh --uninstall [--purge] [--yes]
       sudo ./install.sh --demo [--keep]

Install p2posd and p2posctl, and optionally create or join a cluster. It is safe to run again.

  --init ID        Create the cluster ID with this machine as its first node, and invite two more
  --dns NAME       With --init: set the DNS name through which nodes find each other
  --show-bundle    With --init: print the admin bundle for the web UI, which is a secret
  --join STRING    Ask to join a cluster with an invitation or a join string (@FILE reads a file, - stdin)
  --announce ADDR  With --init or --join: set the public IP address or host name of a server behind NAT
  --no-start       Install without starting the daemon
  --offline DIR    Install without a network, from a directory made by packaging/offline.sh
  --method METHOD  With --offline: install a deb or a tarball; auto (default) prefers the deb
  --version V      Install exactly this version, or fail (default: $P2POS_VERSION)
  --prefix DIR     Install under DIR (default: /usr/local; a deb always installs under /usr)
  --demo           Build, then show a temporary cluster of three nodes; install only the packages that this needs
  --keep           With --demo: leave the cluster running until Ctrl-C
  --uninstall      Stop all units and remove the programs; keep configuration, keys, data and services
  --purge          With --uninstall: also remove configuration, node key and data
  --yes            Do not ask for confirmation before --purge, or for a passphrase with --init
  --json           Print the result as JSON on stdout, and progress messages on stderr
  --dry-run        Print the commands without running them
TEXT
}

# ---- talking

say() { printf '%s\n' "install.sh: $*"; }

json_text() { printf '"%s"' "$(printf '%s' "$1" | tr '\n\t' '  ' | sed 's/[\\"]/\\&/g')"; }

reason_of() {
  case $1 in
    64) echo usage ;;
    65) echo data_invalid ;;
    66) echo no_input ;;
    69) echo unavailable ;;
    73) echo cannot_create ;;
    75) echo busy ;;
    77) echo permission_denied ;;
    *) echo failed ;;
  esac
}

die() { # exit code, message
  code=$1
  shift
  printf '%s\n' "install.sh: $*" >&2
  report_error "$code" "$*"
  exit "$code"
}
report_error() { # exit code, message
  REPORTED=yes
  [ "$JSON" = yes ] || return 0
  printf '{"error":{"code":%s,"reason":"%s","message":%s}}\n' "$1" "$(reason_of "$1")" "$(json_text "$2")" >&3
}

# Runs a command that changes something, or prints it.
run() {
  if [ "$DRY_RUN" = yes ]; then
    printf '  %s\n' "$*"
  else
    "$@" </dev/null
  fi
}

clean_up() {
  code=$?
  [ -z "$TMP" ] || rm -rf "$TMP"
  [ "$code" -eq 0 ] || [ "$REPORTED" = yes ] ||
    die 1 "failed while ${STEP:-starting} (see above); run install.sh again to resume"
}
interrupted() { # exit code
  [ "$DEMO" = no ] || die "$1" "interrupted while ${STEP:-starting}"
  die "$1" "interrupted while ${STEP:-starting}; run install.sh again to resume"
}

# ---- what is wanted

parse_arguments() {
  while [ $# -gt 0 ]; do
    case $1 in
      --init | --join | --prefix | --offline | --method | --version | --dns | --announce)
        [ -n "${2:-}" ] || die 64 "$1 needs a value"
        case $1 in
          --init) INIT_ID=$2 ;;
          --join) JOIN=$2 ;;
          --prefix) PREFIX=${2%/} PREFIX_GIVEN=yes ;;
          --offline) OFFLINE=$2 ;;
          --method) METHOD=$2 ;;
          --version) VERSION=$2 ;;
          --dns) DNS=$2 ;;
          --announce) ANNOUNCE="$ANNOUNCE --announce $2" ;;
        esac
        shift
        ;;
      --show-bundle) SHOW_BUNDLE=--show-bundle ;;
      --no-start) START=no ;;
      --dry-run) DRY_RUN=yes ;;
      --yes) YES=yes ;;
      --json) JSON=yes ;;
      --uninstall) UNINSTALL=yes ;;
      --purge) PURGE=yes ;;
      --demo) DEMO=yes ;;
      --keep) KEEP=yes ;;
      -h | --help)
        usage
        exit 0
        ;;
      *) die 64 "unknown argument '$1' (see --help)" ;;
    esac
    shift
  done
}

check_arguments() {
  [ "$DEMO" = no ] || [ "$INIT_ID$JOIN$OFFLINE$UNINSTALL$JSON$PREFIX_GIVEN" = nonono ] ||
    die 64 "--demo cannot be used with --init, --join, --offline, --prefix, --uninstall or --json"
  [ "$DEMO" = yes ] || [ "$KEEP" = no ] || die 64 "--keep requires --demo"
  [ -z "$INIT_ID" ] || [ -z "$JOIN" ] || die 64 "--init and --join cannot be used together"
  case $INIT_ID in
    *[!A-Za-z0-9._-]*) die 64 "--init: invalid cluster id '$INIT_ID': use only A-Z a-z 0-9 . _ -" ;;
  esac
  [ "${#INIT_ID}" -le 64 ] || die 64 "--init: the cluster id must not be longer than 64 characters"
  [ -n "$INIT_ID" ] || [ -z "$DNS$SHOW_BUNDLE" ] || die 64 "--dns and --show-bundle require --init"
  [ -n "$INIT_ID$JOIN" ] || [ -z "$ANNOUNCE" ] || die 64 "--announce requires --init or --join"
  [ "$UNINSTALL" = yes ] || [ "$PURGE" = no ] || die 64 "--purge requires --uninstall"
  [ "$UNINSTALL" = no ] || [ -z "$INIT_ID$JOIN$OFFLINE" ] ||
    die 64 "--uninstall cannot be used with --init, --join or --offline"
  case $PREFIX in
    *[!A-Za-z0-9._/+-]* | *..*) die 64 "--prefix: invalid path '$PREFIX': use only A-Z a-z 0-9 . _ / + - and no '..'" ;;
    /*) ;;
    *) die 64 "--prefix must be an absolute path other than /: '$PREFIX'" ;;
  esac
  case $METHOD in
    auto | tarball) ;;
    deb) [ "$PREFIX_GIVEN" = no ] || [ "$PREFIX" = /usr ] || die 64 "--prefix cannot be used with --method deb: a deb installs under /usr" ;;
    *) die 64 "--method must be auto, deb or tarball, not '$METHOD'" ;;
  esac
  [ -n "$OFFLINE" ] || [ "$METHOD" = auto ] || die 64 "--method requires --offline DIR: install.sh does not download releases"
  [ -z "$OFFLINE" ] || [ -d "$OFFLINE" ] || die 66 "--offline: no such directory: $OFFLINE"
  [ -z "$OFFLINE" ] || OFFLINE=$(cd "$OFFLINE" && pwd)
  case $OFFLINE in *[[:space:]\'\"]*) die 64 "--offline: the path must not contain spaces or quotes: '$OFFLINE'" ;; esac
}

# Reads the join string now: later steps have no standard input, and nothing should be installed for
# a damaged one.
read_join() {
  [ -n "$JOIN" ] || return 0
  case $JOIN in
    -)
      JOIN_TEXT=$(cat)
      [ -n "$JOIN_TEXT" ] || die 66 "--join -: there is no join string on standard input"
      ;;
    @*)
      [ -f "${JOIN#@}" ] || die 66 "--join: no such file: ${JOIN#@}"
      JOIN_TEXT=$(cat "${JOIN#@}" 2>/dev/null) || die 77 "--join: cannot read ${JOIN#@}"
      ;;
    *) JOIN_TEXT=$JOIN ;;
  esac
  JOIN_TEXT=$(printf '%s' "$JOIN_TEXT" | tr -d ' \t\r\n')
  coded=${JOIN_TEXT#p2pos-join://}
  [ "$coded" != "$JOIN_TEXT" ] || die 65 "--join: not a join string: it must start with p2pos-join://"
  while [ $((${#coded} % 4)) -ne 0 ]; do coded="$coded="; done
  printf '%s' "$coded" | tr '_-' '/+' | base64 -d 2>/dev/null | grep -q '^{.*"system_pubkey".*}$' ||
    die 65 "--join: the join string is incomplete or damaged: copy all of it from 'p2posctl node join-string'"
}

# Sets SELF for commands that are printed. A pipe has no name, and --uninstall deletes the installed copy.
find_self() {
  for file in ${OFFLINE:+"$OFFLINE/install.sh"} "$0"; do
    case $file in
      */libexec/p2pos/*) ;;
      *.sh) [ ! -f "$file" ] || SELF=$(realpath "$file" | sed 's|[^A-Za-z0-9._/+-]|\\&|g') ;;
    esac
  done
  [ -x "$SELF" ] || SELF="sh $SELF"
}

# ---- what is here

has_systemd() { [ -d /run/systemd/system ]; }
has_program() { command -v "$1" >/dev/null 2>&1; }

# The version of an installed package, or nothing.
installed_version() {
  # shellcheck disable=SC2016 # dpkg's variables, not the shell's
  found=$(dpkg-query -W -f '${db:Status-Abbrev} ${Version}' "$1" 2>/dev/null) || return 0
  case $found in ii*) printf '%s\n' "${found##* }" ;; esac
}

# Also finds a package that is held or half installed. Of a removed one, the status is config-files.
# shellcheck disable=SC2016 # dpkg's variables, not the shell's
query_deb() { dpkg-query -W -f '${db:Status-Status} ${Version}' p2pos 2>/dev/null | grep -v '^not-installed'; }
has_rpm() { [ -e /usr/bin/p2posd ] && rpm -q p2pos >/dev/null 2>&1; }
package_version() {
  if found=$(query_deb); then
    [ "${found% *}" = config-files ] || echo "${found#* }"
  elif has_rpm; then
    rpm -q --qf '%{VERSION}-%{RELEASE}' p2pos
  fi
}

missing_of() { # packages
  for package in "$@"; do
    need=$(requirement_of "$package")
    case $need in
      'program '*) has_program "${need#* }" ;;
      'header '*) echo "#include <${need#* }>" | gcc -E - ;;
      'library '*) pkg-config --exists "${need#* }" ;;
      *) [ -n "$(installed_version "$package")" ] ;;
    esac >/dev/null 2>&1 || printf ' %s' "$package"
  done
}

# What the build needs from a Debian package. Any other source of it will do. Libraries have their pkg-config names.
requirement_of() { # package
  case $1 in
    gcc | make | patch | pkg-config | scdoc | socat) echo "program $1" ;;
    dnsmasq-base) echo "program dnsmasq" ;;
    xz-utils) echo "program xz" ;;
    libc6-dev) echo "header gnu/libc-version.h" ;;
    libunistring-dev) echo "header unicase.h" ;;
    uthash-dev) echo "header uthash.h" ;;
    libuv1-dev) echo "library libuv" ;;
    libc-ares-dev) echo "library libcares" ;;
    libgnutls28-dev) echo "library gnutls" ;;
    zlib1g-dev) echo "library zlib" ;;
    libngtcp2*-dev) echo "library ${1%-dev} >= $NGTCP2_MIN" | tr - _ ;;
    libsodium-dev | libmnl-dev | libnftnl-dev | libpq-dev | libsystemd-dev) echo "library ${1%-dev}" ;;
    libsqlite3-dev | libminiupnpc-dev | libjansson-dev | libsmartcols-dev) echo "${1%-dev}" | sed 's/^lib/library /' ;;
    *) echo "package $1" ;;
  esac
}

# The build works without scdoc, and leaves out the manual pages.
describe_missing() { # packages
  for package in $(missing_of "$@"); do
    [ "$package" = scdoc ] || printf ', %s' "$(requirement_of "$package")"
  done | cut -c 3-
}

# An unknown version passes.
is_older() { [ -n "$1" ] && ! printf '%s\n' "$2" "$1" | sort -C -V; } # version, minimum
unsupported() { die 69 "unsupported system: $1; nothing was changed (see 'Supported systems' in docs/start/install.md)"; }

check_system() {
  [ "$(uname -s)" = Linux ] || unsupported "p2pos needs Linux, not $(uname -s)"
  found=$(getconf GNU_LIBC_VERSION 2>/dev/null) || unsupported "p2pos needs glibc $GLIBC_MIN or later, not another C library"
  ! is_older "${found#* }" "$GLIBC_MIN" || unsupported "p2pos needs glibc $GLIBC_MIN or later, not ${found#* }"
  [ "$DEMO" = no ] && has_systemd || return 0
  found=$(systemctl --version | sed -n '1s/^systemd \([0-9]*\).*/\1/p')
  ! is_older "$found" "$SYSTEMD_MIN" || unsupported "p2pos needs systemd $SYSTEMD_MIN or later, not $found"
}

# Before the development files are installed, the library's own package shows which version they would have.
check_library() { # name, minimum, name for pkg-config, package
  found=$(pkg-config --modversion "$3" 2>/dev/null || installed_version "$4")
  ! is_older "$found" "$2" ||
    unsupported "a build from source needs $1 $2 or later, not ${found%%-*}, so install a package of p2pos instead"
}
check_libraries() {
  check_library GnuTLS "$GNUTLS_MIN" gnutls libgnutls30
  check_library SQLite "$SQLITE_MIN" sqlite3 libsqlite3-0
}

check_programs() {
  lacks=
  for program in cmp find flock getent groupadd useradd ${OFFLINE:+gzip ldd sha256sum tar} \
    $(has_systemd || [ "$START" = no ] || echo setpriv setsid); do
    has_program "$program" || lacks="$lacks $program"
  done
  [ -z "$lacks" ] || die 69 "programs are missing from PATH:$lacks"
}

# Where an installed unit has its programs: whose they are, one of both must go before the other comes.
installed_bindir() {
  for dir in /etc /usr/local/lib /usr/lib; do
    unit=$dir/systemd/system/p2posd.service
    [ -f "$unit" ] || continue
    found=$(sed -n 's|^ExecStart=\(.*\)/p2posd.*|\1|p' "$unit")
    [ "$dir" != /etc ] || [ -e "$found/p2posd" ] || continue # an administrator's copy outlasts its installation
    echo "$found"
    return
  done
}

# The shell's own test may say yes to root whatever is mounted there.
is_writable() { env test -w "$1"; }

# Refuses where no later step could write.
check_writable() { # directories
  for dir in "$@"; do
    while [ ! -d "$dir" ]; do dir=$(dirname "$dir"); done
    is_writable "$dir" || die 73 "cannot write to $dir: $(why_not "$dir")"
  done
}
why_not() { # directory
  case ,$(findmnt -n -o OPTIONS -T "$1" 2>/dev/null | tail -n 1), in
    *,ro,*) echo "its file system is mounted read-only" ;;
    *) echo "the file system is full, or root has no write permission" ;;
  esac
}

refuse_switch() { # reason
  has=$("${bindir:-/usr/bin}/p2posd" --version 2>/dev/null | sed -n '1s/^p2posd //p')
  ! is_older "$(echo "$VERSION" | sed 's/-dev/~/')" "$(echo "$has" | sed 's/-dev/~/')" ||
    die 1 "$1; a switch needs version $has or later, because $VERSION may not read the node's data"
  self=${SUDO_USER:+sudo }$SELF
  options=${OFFLINE:+ --offline $OFFLINE --method $METHOD --version $VERSION}
  [ "$PREFIX_GIVEN" = no ] || options="$options --prefix $PREFIX"
  [ "$START" = yes ] || options="$options --no-start"
  die 1 "$1; to switch, and keep the node's identity, data and services: $self --uninstall && $self$options"
}

check_machine() {
  [ "$DRY_RUN" = yes ] || [ "$(id -u)" -eq 0 ] || die 77 "must be run as root: sudo ./install.sh"
  [ "$UNINSTALL" = no ] || return 0
  package=$(package_version)
  bindir=$(installed_bindir)
  [ -z "$package" ] || [ "$SOURCE" = deb ] || refuse_switch "the package p2pos $package is installed"
  if [ -n "$bindir" ] && [ "$SOURCE" = deb ]; then
    [ "${package:+/usr/bin}" = "$bindir" ] || refuse_switch "p2pos is installed in $bindir without a package"
  elif [ -n "$bindir" ] && [ "$bindir" != "$PREFIX/bin" ]; then
    refuse_switch "p2pos is installed in $bindir: remove it with --uninstall first, or use --prefix ${bindir%/bin}"
  fi
  [ "$DRY_RUN" = yes ] || check_writable "$PREFIX" /etc /var/lib /run
}

lock() {
  [ "$DRY_RUN" = no ] || return 0
  # Any user who can read the file can lock it.
  (umask 077 && : >>"$LOCK") || die 73 "cannot write $LOCK"
  exec 9>"$LOCK"
  flock -n 9 || die 75 "another install.sh is running"
}

# ---- where it comes from

architecture() { dpkg --print-architecture 2>/dev/null || uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/'; }

# The newest of the files that match, or the one of the version that is wanted. What leads to a
# release (-dev) is older than it.
newest() { # files
  for file in "$@"; do
    [ -f "$file" ] || continue
    version=$(version_in "$file")
    [ "${VERSION:-$version}" = "$version" ] || continue
    case $file in *.deb) revision=$(dpkg-deb -f "$file" Version | sed 's/.*-//') ;; *) revision=0 ;; esac
    printf '%s %s %s\n' "$(printf '%s' "$version" | sed 's/[0-9]$/&-release/')" "$revision" "$file"
  done | LC_ALL=C sort -k 1,1 -k 2,2V | tail -n 1 | cut -d ' ' -f 3-
}
# A package spells 20261121-0000-dev as 20261121.0000~dev-1.
version_in() { # file
  case $1 in
    *.deb) dpkg-deb -f "$1" Version | sed 's/-[^-]*$//' | tr '.~' '--' ;;
    *) basename "$1" | sed 's/^p2pos-//; s/-linux-.*//; s/\.tar\.[gx]z$//' ;;
  esac
}
sources_in() { # directory
  for file in "$1"/p2pos-*.tar.gz "$1"/p2pos-*.tar.xz; do
    case $file in *-linux-*) ;; *) printf '%s\n' "$file" ;; esac
  done
}

# Decides what to install: the first that is there of a package, programs, sources, this checkout.
find_material() {
  if [ -n "$OFFLINE" ]; then
    here=$(architecture)
    [ "$METHOD" != deb ] || has_program apt-get || die 69 "--method deb needs apt-get, which is missing"
    if [ "$METHOD" != tarball ] && [ "$PREFIX_GIVEN" = no ] && has_program apt-get; then
      try_material deb "$(newest "$OFFLINE"/p2pos_*_"$here".deb)"
    fi
    if [ "$METHOD" != deb ]; then
      try_material tarball "$(newest "$OFFLINE"/p2pos-*-linux-"$here".tar.gz)"
      # shellcheck disable=SC2046 # a list of files, whose directory has no blanks (checked)
      try_material archive "$(newest $(sources_in "$OFFLINE"))"
    fi
    [ "$METHOD" = auto ] || [ -n "$SOURCE" ] || die 66 "--method $METHOD: $OFFLINE contains no $METHOD of p2pos${VERSION:+ $VERSION} for $here"
    check_sums
  fi
  if [ -z "$SOURCE" ]; then
    [ -n "$HERE" ] || die 66 "cannot find p2pos${VERSION:+ $VERSION}: run install.sh from a checkout, or use --offline DIR with a directory that contains it"
    has=$(cat "$HERE/VERSION")
    [ "${VERSION:-$has}" = "$has" ] || die 66 "version $VERSION was requested, but this checkout is version $has"
    SOURCE=checkout VERSION=$has
  fi
  [ "$SOURCE" != deb ] || PREFIX=/usr
  say "installing p2pos $VERSION from ${MATERIAL:-this checkout}"
}
try_material() { # kind, file
  [ -z "$SOURCE" ] && [ -n "$2" ] || return 0
  SOURCE=$1 MATERIAL=$2
  VERSION=$(version_in "$2")
}

# A directory that came on a stick or over a bad line is trusted as far as its list of sums.
check_sums() {
  [ -f "$OFFLINE/SHA256SUMS" ] || die 66 "$OFFLINE has no SHA256SUMS (to create it: cd $OFFLINE && sha256sum * >SHA256SUMS)"
  wrong=$(cd "$OFFLINE" && sha256sum -c --quiet SHA256SUMS 2>/dev/null | sed 's/:.*//' | head -n 1) || true
  [ -z "$wrong" ] || die 65 "$OFFLINE/$wrong is damaged: its checksum does not match SHA256SUMS"
  for file in "$OFFLINE"/*.deb ${MATERIAL:+"$MATERIAL"}; do
    [ ! -f "$file" ] || grep -qF "  $(basename "$file")" "$OFFLINE/SHA256SUMS" ||
      grep -qF " *$(basename "$file")" "$OFFLINE/SHA256SUMS" || die 65 "$file is not in SHA256SUMS"
  done
}

# ---- packages

# apt with the packages of the directory as its only source. The machine's own lists and sources are
# neither read nor changed.
make_repository() {
  [ ! -d "$TMP/apt" ] || return 0
  mkdir -p "$TMP/apt/lists/partial" "$TMP/apt/cache/archives/partial"
  chmod 755 "$TMP"
  : >"$TMP/apt/Packages"
  for deb in "$OFFLINE"/*.deb; do
    [ -f "$deb" ] || continue
    ln -s "$deb" "$TMP/apt/"
    dpkg-deb -f "$deb"
    printf 'Filename: ./%s\nSize: %s\nSHA256: %s\n\n' "$(basename "$deb")" "$(stat -L -c %s "$deb")" \
      "$(sha256sum "$deb" | cut -d ' ' -f 1)"
  done >"$TMP/apt/Packages"
  echo "deb [trusted=yes] file:$TMP/apt ./" >"$TMP/apt/sources.list"
  apt_offline update -qq
}
apt_offline() {
  DEBIAN_FRONTEND=noninteractive apt-get -o Dir::Etc::SourceList="$TMP/apt/sources.list" -o Dir::Etc::SourceParts=/dev/null \
    -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts=/dev/null \
    -o Dir::State::Lists="$TMP/apt/lists" -o Dir::Cache="$TMP/apt/cache" -o APT::Sandbox::User=root \
    -o APT::Default-Release= -o Acquire::Languages=none -o DPkg::Lock::Timeout=300 "$@" </dev/null
}

install_from_directory() { # packages
  say "installing packages from $OFFLINE:" "$@"
  if [ "$DRY_RUN" = yes ]; then
    run apt-get install -y --no-install-recommends "$@"
    return
  fi
  if ! make_repository >"$TMP/apt.log" 2>&1 ||
    ! apt_offline install -y --no-install-recommends "$@" >>"$TMP/apt.log" 2>&1; then
    tail -n 20 "$TMP/apt.log" >&2
    die 69 "$OFFLINE does not contain all required packages:" "$@"
  fi
  CHANGED=yes
}

install_packages() { # packages
  STEP="installing packages"
  if ! has_program apt-get; then
    lacks=$(describe_missing "$@")
    [ -z "$lacks" ] || die 69 "missing: $lacks; install them, with their development files, and run install.sh again"
    return
  fi
  missing=$(missing_of "$@")
  [ -n "$missing" ] || return 0
  if [ -n "$OFFLINE" ]; then
    # shellcheck disable=SC2086 # a list of words
    install_from_directory $missing
    return
  fi
  dry=
  [ "$DRY_RUN" = no ] || dry=--dry-run
  # shellcheck disable=SC2086 # lists of words
  packaging/apt-packages.sh $dry $missing </dev/null ||
    die 69 "could not install the required packages (see above); missing: $(describe_missing $missing)"
  CHANGED=yes
}

# APT would not wait for the lock of the machine's download directory.
apt_quietly() {
  run env DEBIAN_FRONTEND=noninteractive apt-get -qq -y -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300 \
    -o Dir::Cache::Archives="$TMP" "$@"
}

# Removes the package without its scripts, by way of an empty one. The scripts of earlier releases delete the guards of
# a service's units. They also stay after `apt-get remove`, and a later purge would delete the node's key and data.
drop_deb() {
  found=$(query_deb) || return 0
  install -d -m 0755 "$TMP/empty" "$TMP/empty/DEBIAN"
  printf '%s\n' "Package: p2pos" "Version: ${found#* }+empty" "Architecture: $(architecture)" \
    "Maintainer: install.sh" "Description: placeholder during the removal of p2pos" >"$TMP/empty/DEBIAN/control"
  CHANGED=yes
  dpkg-deb -b "$TMP/empty" "$TMP/empty.deb" >/dev/null &&
    apt_quietly -o APT::Sandbox::User=root install "$TMP/empty.deb" && apt_quietly purge p2pos
}

# ---- files

# APT's ngtcp2 is preferred, because it gets the system's updates. Where that is too old, make builds the library.
provide_ngtcp2() {
  set -- libngtcp2-dev libngtcp2-crypto-gnutls-dev
  [ -n "$(missing_of "$@")" ] || return 0
  if [ -n "$OFFLINE" ]; then
    export P2POS_NGTCP2_SOURCE="${P2POS_NGTCP2_SOURCE:-$OFFLINE}"
    ! ls "$OFFLINE/$1"_*.deb >/dev/null 2>&1 || install_packages "$@"
  elif [ "$(id -u)" -eq 0 ] && has_program apt-get && [ -n "$(packaging/apt-packages.sh --dry-run "$@")" ]; then
    install_packages "$@"
  fi
  [ -z "$(missing_of "$@")" ] || install_packages patch xz-utils
}

# Sets $build to the directory of the programs.
build_sources() { # directory
  # shellcheck disable=SC2086 # a list of words
  install_packages $BUILD_PACKAGES
  provide_ngtcp2
  STEP=building
  say "building"
  build=build
  is_writable "$1" || build=$TMP/build
  [ "$DEMO" = no ] || build=$build/quick
  run make -s -C "$1" BUILD="$build" -j "$(nproc)" all || die 1 "the build failed (see above)"
}

# Builds, and lays out in a directory of its own what belongs on the machine.
stage_sources() { # directory
  build_sources "$1"
  run make -s -C "$1" BUILD="$build" install DESTDIR="$TMP/stage" PREFIX="$PREFIX"
}

stage_archive() {
  case $MATERIAL in *.xz) command -v xz >/dev/null || install_packages xz-utils ;; esac
  mkdir -p "$TMP/source"
  tar -xf "$MATERIAL" -C "$TMP/source" --strip-components 1 || die 65 "$MATERIAL is not a valid source archive"
  stage_sources "$TMP/source"
}

# The programs of a tarball were made for /usr/local; only their units and alert rules name a prefix.
stage_tarball() {
  mkdir -p "$TMP/stage$PREFIX"
  tar -xzf "$MATERIAL" -C "$TMP/stage$PREFIX" --no-same-owner || die 65 "$MATERIAL is not a valid binary archive"
  find "$TMP/stage$PREFIX/lib/systemd" -type f -exec sed -i "s|/usr/local/|$PREFIX/|g" {} +
  find "$TMP/stage$PREFIX" -name alerts.yml -exec sed -i "s|file:///.*/share/doc/|file://$PREFIX/share/doc/|" {} +
  depends=$TMP/stage$PREFIX/share/doc/p2pos/depends
  if [ -f "$depends" ] && has_program apt-get; then
    # shellcheck disable=SC2046 # a list of words
    install_packages $(cat "$depends")
  fi
  lacks=$(find "$TMP/stage$PREFIX/bin" "$TMP/stage$PREFIX/libexec" -type f -exec env LC_ALL=C ldd {} + 2>&1 |
    sed -n 's/^[[:space:]]*\([^ ]*\) => not found/\1/p; s|.*/\([^/]*\): version .\(.*\). not found.*|\1(\2)|p' |
    sort -u | tr '\n' ' ')
  [ "$DRY_RUN" = yes ] || [ -z "$lacks" ] || die 69 "libraries are missing: $lacks"
}

# Below another prefix the system would not look for units and the like.
move_system_files() {
  case $PREFIX in /usr | /usr/local) return 0 ;; esac
  for dir in systemd sysusers.d tmpfiles.d sysctl.d; do
    [ -d "$TMP/stage$PREFIX/lib/$dir" ] || continue
    mkdir -p "$TMP/stage/usr/local/lib"
    mv "$TMP/stage$PREFIX/lib/$dir" "$TMP/stage/usr/local/lib/"
  done
}

# needrestart reads only /etc. The file is also placed if needrestart is missing, because it may be installed later.
stage_needrestart() {
  rules=$TMP/stage$PREFIX/share/p2pos/needrestart.conf
  [ ! -f "$rules" ] || install -D -m 0644 "$rules" "$TMP/stage/etc/needrestart/conf.d/p2pos.conf"
}

# Puts one file in its place, whole or not at all.
put() { # staged file, place
  if [ -L "$1" ]; then
    [ "$(readlink "$1")" != "$(readlink "$2" 2>/dev/null)" ] || return 0
  elif cmp -s "$1" "$2" && [ "$(stat -c %a "$1")" = "$(stat -c %a "$2")" ]; then
    return 0
  fi
  rm -f "$2.p2pos-new"
  if ! cp -d --preserve=mode,links "$1" "$2.p2pos-new" || ! mv -fT "$2.p2pos-new" "$2"; then
    rm -f "$2.p2pos-new"
    die 73 "cannot write $2: $(why_not "$(dirname "$2")")"
  fi
  CHANGED=yes
  case $2 in */bin/* | */libexec/* | *.service) RESTART=yes ;; esac
  case $2 in */sysctl.d/*) SYSCTL=$2 ;; esac
}

# The list of what belongs to us is written before the first file comes and after the last one has
# gone: whatever cuts a run short, --uninstall knows all there is.
copy_files() {
  STEP="copying files"
  if [ "$DRY_RUN" = yes ]; then
    printf '  copy changed files from %s to /\n' "$TMP/stage"
    return
  fi
  list=$PREFIX/share/p2pos/installed
  SYSCTL=
  (cd "$TMP/stage" && find . \( -type f -o -type l \) -printf '/%P\n' | sort) >"$TMP/files"
  (cd "$TMP/stage" && find . -mindepth 1 -type d -printf '/%P\n' | sort) >"$TMP/dirs"
  cat "$TMP/files" >"$TMP/installed"
  printf '%s\n%s\n' "$list" "$(dirname "$list")/" >>"$TMP/installed"
  while read -r dir; do
    if [ ! -d "$dir" ] || grep -qsxF "$dir/" "$list"; then echo "$dir/"; fi
  done <"$TMP/dirs" >>"$TMP/installed"
  sort -u "$TMP/installed" -o "$TMP/installed"
  install -d -m 0755 "$(dirname "$list")"
  sort -u "$TMP/installed" "$(if [ -f "$list" ]; then echo "$list"; else echo /dev/null; fi)" >"$TMP/both"
  put_list "$TMP/both"
  while read -r dir; do [ -d "$dir" ] || install -d -m 0755 "$dir"; done <"$TMP/dirs"
  while read -r file; do put "$TMP/stage$file" "$file"; done <"$TMP/files"
  comm -13 "$TMP/installed" "$TMP/both" >"$TMP/gone"
  remove_listed "$TMP/gone"
  put_list "$TMP/installed"
}
put_list() { # file
  chmod 644 "$1"
  put "$1" "$list"
}

# Files first, the list among them last; then the directories that were made for them (a name with a
# slash at its end), inner ones first. One that has something of others in it stays.
remove_listed() { # list of what goes
  sed '/\/$/d' "$1" | grep -vxF "$list" | while read -r file; do rm -f "$file" "$file.p2pos-new"; done
  ! grep -qxF "$list" "$1" || rm -f "$list"
  sed -n 's|/$||p' "$1" | sort -r | while read -r dir; do rmdir "$dir" 2>/dev/null || true; done
}

# An older version, as after a rollback, has no such program.
run_lifecycle() { # step
  program=$PREFIX/libexec/p2pos/p2pos-lifecycle
  [ ! -x "$program" ] || [ ! -f "$CONFIG" ] || run "$program" "$1"
}

# An older version, as in a rollback, has no such program.
check_upgrade() {
  program=$TMP/stage$PREFIX/libexec/p2pos/p2pos-upgrade-check
  [ -f "$program" ] || return 0
  obstacles=$(sh "$program" "$PREFIX/bin" 2>&1 </dev/null) || die 1 "${obstacles#p2pos: }"
}

install_programs() {
  case $SOURCE in
    deb)
      has=$(installed_version p2pos)
      brings=$(dpkg-deb -f "$MATERIAL" Version)
      [ "$has" != "$brings" ] || return 0
      STEP="installing the package"
      [ -z "$has" ] || dpkg --compare-versions "$has" lt "$brings" ||
        die 1 "p2pos $has is installed, which is newer than $brings: nothing was changed"
      # The package checks too, but APT would hide the reason among its own errors.
      [ ! -f "$CONFIG" ] || dpkg-deb -x "$MATERIAL" "$TMP/stage"
      check_upgrade
      install_from_directory "p2pos=$brings"
      grep -s '^p2pos: \(warning\|changed\)' "$TMP/apt.log" || true
      [ -n "$has" ] || run touch "$INSTALLING" # the package only warns about a unit that does not start
      RESTART=yes
      return
      ;;
    checkout) stage_sources "$HERE" ;;
    archive) stage_archive ;;
    tarball) stage_tarball ;;
  esac
  check_upgrade
  move_system_files
  stage_needrestart
  drop_deb || say "warning: dpkg still lists the removed package p2pos; purging it may delete this node"
  [ -n "$(installed_bindir)" ] || run touch "$INSTALLING"
  copy_files
  run_lifecycle relink
  [ -z "${SYSCTL:-}" ] || apply_sysctl "$SYSCTL"
}

# Once, when the file comes; from then on the system does it at each start. A larger value stays, and other
# files go before ours.
apply_sysctl() { # file
  tool=/lib/systemd/systemd-sysctl
  [ -x "$tool" ] || return 0
  sed -n 's/^\([a-z._]*\)=/\1 /p' "$1" | tr . / | while read -r key value; do
    [ "$(cat "/proc/sys/$key" 2>/dev/null || echo 0)" -ge "$value" ] || "$tool" --prefix="/$key" 2>/dev/null ||
      say "could not set $key to $value; 'p2posctl doctor' explains the effect"
  done
}

prepare_user() {
  STEP="creating the user p2pos"
  if ! getent group p2pos >/dev/null; then
    run groupadd --system p2pos
    CHANGED=yes
  fi
  if ! getent passwd p2pos >/dev/null; then
    run useradd --system --gid p2pos --home-dir "$STATE" --no-create-home --shell /usr/sbin/nologin p2pos
    CHANGED=yes
  fi
  if ! getent passwd p2pos-check >/dev/null; then
    run useradd --system --user-group --home-dir /nonexistent --no-create-home --shell /usr/sbin/nologin p2pos-check
    CHANGED=yes
  fi
  make_dir root "$(dirname "$CONFIG")"
  make_dir p2pos "$STATE"
  if [ ! -d "$HANDLERS" ]; then
    run install -d -o root -g root -m 0755 "$HANDLERS"
    CHANGED=yes
  fi
}
make_dir() { # owner, directory
  [ "$(stat -c %U:%G:%a "$2" 2>/dev/null)" != "$1:p2pos:750" ] || return 0
  run install -d -o "$1" -g p2pos -m 0750 "$2"
  CHANGED=yes
}

# ---- the node

# A key that others can read, or the daemon cannot, is the operator's to judge: nothing is repaired.
check_secrets() {
  [ "$DRY_RUN" = no ] || return 0
  [ ! -e "$STATE/node.key" ] || [ "$(stat -c %U:%a "$STATE/node.key")" = p2pos:600 ] ||
    die 77 "$STATE/node.key is $(stat -c '%U:%G with mode %a' "$STATE/node.key"): if you trust this key, set its owner to p2pos:p2pos and its mode to 600"
  [ ! -e "$CONFIG" ] || [ "$(stat -c %U:%G:%a "$CONFIG")" = root:p2pos:640 ] ||
    die 77 "$CONFIG is $(stat -c '%U:%G with mode %a' "$CONFIG"): set its owner to root:p2pos and its mode to 640"
}

# An invitation is a secret, and each is new. So --json and a cluster that has formed get the plain join string.
needs_invitation() {
  [ "$JSON$START" = noyes ] || return 1
  members=$("$PREFIX/bin/p2posctl" --field members health 2>/dev/null) || true
  [ "${members:-1}" = 1 ]
}

make_identity() {
  STEP="configuring the node"
  check_secrets
  [ -n "$INIT_ID$JOIN" ] || return 0
  [ -f "$CONFIG" ] || { CHANGED=yes RESTART=yes; }
  if [ -n "$INIT_ID" ]; then
    set -- init --cluster "$INIT_ID" ${DNS:+--dns "$DNS"} ${SHOW_BUNDLE:+"$SHOW_BUNDLE"}
    ! needs_invitation || export P2POS_INSTALLER_INVITES="${INVITES:=yes}" # so that init prints no second string
  else
    printf '%s\n' "$JOIN_TEXT" >"$TMP/join" # ps would show an invitation among the arguments
    set -- join "@$TMP/join"
  fi
  set -f # [IPV6]:PORT is not a pattern
  # shellcheck disable=SC2086 # a list of words
  set -- "$@" $ANNOUNCE
  set +f
  before=$(cksum "$CONFIG" 2>/dev/null) || true
  if [ -n "$INIT_ID" ] && [ "$JSON$DRY_RUN$YES" = nonono ] && [ -t 0 ]; then
    # It offers to encrypt the system key if a person has typed install.sh.
    P2POS_INSTALLER_PID=$$ "$PREFIX/bin/p2posctl" "$@" || leave $?
  elif [ "$JSON" = no ] || [ "$DRY_RUN" = yes ]; then
    run "$PREFIX/bin/p2posctl" "$@" || leave $?
  else
    IDENTITY=$("$PREFIX/bin/p2posctl" --json "$@" </dev/null) || {
      code=$?
      printf '%s\n' "$IDENTITY" >&3
      leave "$code"
    }
  fi
  [ -n "$ANNOUNCE" ] && [ "$before" != "$(cksum "$CONFIG" 2>/dev/null)" ] || return 0
  CHANGED=yes
  [ "$RESTART" = yes ] || ! is_answering || run "$PREFIX/bin/p2posctl" -q node reload
}
# For errors that p2posctl has told, in the form that was wanted.
leave() { # exit code
  REPORTED=yes
  exit "$1"
}

start_under_systemd() {
  [ "$DRY_RUN" = no ] || RESTART=yes
  if [ "$RESTART" = no ] && systemctl is-active --quiet p2posd.service && systemctl is-enabled --quiet p2posd.service; then
    return
  fi
  say "starting p2posd.service"
  run systemctl daemon-reload
  run systemctl enable --quiet p2posd.service
  # One step for running and not: after a run that was cut short the old programs may still run.
  run systemctl restart p2posd.service || die 1 "p2posd failed to start: see 'journalctl -u p2posd -n 30'"
  [ ! -f "$PREFIX/libexec/p2pos/p2pos-state" ] || run systemctl try-restart p2pos-state.service
  CHANGED=yes
}

is_answering() { "$PREFIX/bin/p2posctl" version --daemon >/dev/null 2>&1; }

stop_in_background() {
  run "$PREFIX/bin/p2posctl" node stop
  # It has answered, but it still says goodbye and closes the database.
  [ ! -e "$STATE/p2pos.lock" ] || run flock --wait 20 "$STATE/p2pos.lock" true
}

# No systemd: the daemon runs in the background until the machine stops; nothing restarts it.
start_in_background() {
  if is_answering; then
    [ "$RESTART" = yes ] || return 0
    say "p2posd is already running; stopping it first"
    stop_in_background
  fi
  say "systemd is not running: starting p2posd in the background, logging to $LOG"
  run install -d -o p2pos -g p2pos -m 0755 "$RUN"
  CHANGED=yes
  if [ "$DRY_RUN" = yes ]; then
    printf '  %s\n' "setpriv --reuid p2pos --regid p2pos --init-groups $PREFIX/bin/p2posd >>$LOG 2>&1 &"
    return
  fi
  setsid setpriv --reuid p2pos --regid p2pos --init-groups "$PREFIX/bin/p2posd" \
    </dev/null >>"$LOG" 2>&1 3>&- 9>&- &
}

start_daemon() {
  STEP="starting p2posd"
  [ "$START" = yes ] || return 0
  if [ "$DRY_RUN" = no ] && [ ! -f "$CONFIG" ]; then
    say "p2posd was not started: $CONFIG does not exist yet (create it with 'p2posctl init' or 'p2posctl join')"
    START=no
  elif has_systemd; then
    start_under_systemd
  else
    start_in_background
  fi
}

start_enabled_units() {
  STEP="starting the enabled units"
  [ -e "$INSTALLING" ] || return 0
  if [ "$START" = yes ] && ! run_lifecycle start; then
    run touch "$INSTALLING"
    die 1 "p2pos is installed, but an enabled unit did not start; repair or disable it, and run install.sh again"
  fi
  run rm -f "$INSTALLING"
}

# The updater relies on this step too. An older version, as after a rollback, has no such program.
restart_standbys() {
  STEP="restarting the supervisors of standbys"
  program=$PREFIX/libexec/p2pos/p2pos-restart-standbys
  [ "$RESTART" = no ] || [ ! -x "$program" ] || run "$program" || say "a supervisor did not start: see 'p2posctl doctor'"
}

show_status() {
  STEP="waiting for the daemon"
  [ "$START" = yes ] || return 0
  if [ -n "$INIT_ID" ]; then
    run "$PREFIX/bin/p2posctl" --wait-daemon=30s --timeout 30s -q health --wait-for healthy ||
      die $? "the node is running but not healthy: see 'p2posctl explain'"
  fi
  run "$PREFIX/bin/p2posctl" --wait-daemon=30s status || die $? "p2posd is not responding: see 'journalctl -u p2posd' or $LOG"
}

# A repeated run leaves the earlier invitations valid, because a server may still be compiling with one.
show_invitation() {
  STEP="creating an invitation"
  [ -n "$INVITES" ] || return 0
  set -- "$PREFIX/bin/p2posctl" --field join invite --uses 2 --ttl 24h
  [ "$DRY_RUN" = no ] || { run "$@"; return; }
  invitation=$("$@" </dev/null) || leave $?
  cat <<TEXT

Run this on two more servers within 24 hours. The invitation in it is a secret:
  echo '$invitation' | sudo ${OFFLINE:-.}/install.sh ${OFFLINE:+--offline $OFFLINE }--join -

When they have finished, approve them here by their host names:
  sudo p2posctl member approve NAME NAME --admin-key @admin.key --yes

For further servers, or after 24 hours, create another invitation:
  sudo p2posctl invite --uses N
TEXT
}

show_path() {
  case :$PATH:/usr/bin: in *:"$PREFIX/bin":*) return 0 ;; esac
  say "p2posctl is in $PREFIX/bin, which is not in your PATH; to add it for this and future shells:"
  # shellcheck disable=SC2016 # for the reader's shell
  printf '  export PATH="%s/bin:$PATH"\n  echo '\''export PATH="%s/bin:$PATH"'\'' >>~/.profile\n' "$PREFIX" "$PREFIX"
}

# Builds in the checkout, so that the quick tests need not build again.
run_demo() {
  [ -n "$HERE" ] || die 66 "--demo: run install.sh from a checkout"
  BUILD_PACKAGES="$(echo "$BUILD_PACKAGES" | sed 's/ scdoc//') dnsmasq-base socat" # the demo builds no manual pages
  PATH=$PATH:/usr/sbin:/sbin # for dnsmasq
  # shellcheck disable=SC2086 # a list of words
  [ "$DRY_RUN" = yes ] || [ "$(id -u)" -eq 0 ] || [ -z "$(missing_of $BUILD_PACKAGES)" ] ||
    die 77 "--demo must be run as root to install these packages:$(missing_of $BUILD_PACKAGES)"
  build_sources "$HERE"
  STEP="running the demo"
  if [ "$KEEP" = no ]; then
    run packaging/demo.sh "$build" || leave $?
  elif [ "$DRY_RUN" = yes ]; then
    run packaging/demo.sh "$build" --keep
  else
    keep_demo
  fi
}

# A signal is the normal end here, and a shell handles none while it runs a command in the foreground.
keep_demo() {
  packaging/demo.sh "$build" --keep </dev/null &
  trap 'kill $!; wait $! || leave $?; leave 0' INT TERM HUP
  wait $! || leave $?
}

# ---- the other way

cluster_here() { sed -n 's/.*"cluster_id"[[:space:]]*:[[:space:]]*"\([^"]*\)".*/\1/p' "$CONFIG" 2>/dev/null | head -n 1; }

confirm_purge() {
  id=$(cluster_here)
  [ "$YES" = no ] && [ "$DRY_RUN" = no ] && [ -n "$id" ] || return 0
  (: </dev/tty) 2>/dev/null || die 64 "--purge deletes this node's key and data: use --yes to confirm without a terminal"
  printf '%s' "install.sh: this permanently deletes the key and data of this node of cluster $id. Type the cluster id to confirm: " >/dev/tty
  read -r answer </dev/tty || answer=
  [ "$answer" = "$id" ] || die 1 "the input does not match $id: nothing was changed"
}

stop_daemon() {
  STEP="stopping p2posd"
  if has_systemd; then
    # As in p2pos-lifecycle, which an older installation lacks. Enablement links and guards stay until a purge.
    run systemctl stop 'p2pos-service@*' || die 1 "a supervisor did not stop (see above); stop it, and try again"
    run systemctl stop 'p2pos-*' 2>/dev/null || true
    run systemctl stop 'p2posd.service*' # a pattern, because the unit may not be loaded
  elif [ -x "$PREFIX/bin/p2posctl" ] && is_answering; then
    stop_in_background
  fi
}

remove_programs() {
  STEP="removing the programs"
  bindir=$(installed_bindir)
  [ "$PREFIX_GIVEN" = yes ] || [ -z "$bindir" ] || PREFIX=${bindir%/bin}
  package=$(package_version)
  [ -z "$bindir$package" ] || stop_daemon
  if [ -n "$package" ]; then
    say "removing the package p2pos $package"
    CHANGED=yes
  fi
  drop_deb
  ! has_rpm || run rpm -e --noscripts p2pos
  list=$PREFIX/share/p2pos/installed
  if [ ! -f "$list" ]; then
    # A run that was cut short before the first file came.
    [ -f "$list.p2pos-new" ] || return 0
    run rm -f "$list.p2pos-new"
    rmdir "$(dirname "$list")" 2>/dev/null || true
    return
  fi
  say "removing the files installed under $PREFIX"
  CHANGED=yes
  if [ "$DRY_RUN" = yes ]; then
    sed 's/^/  rm /' "$list"
    return
  fi
  cp "$list" "$TMP/gone"
  remove_listed "$TMP/gone"
}

purge() {
  STEP="removing data"
  id=$(cluster_here)
  for path in "$(dirname "$CONFIG")" "$STATE" "$STATE-update" "$STATE-notify" /var/lib/private/p2pos-web "$STATE-web" \
    /etc/systemd/system/*.d/p2pos-*@????????.conf /run/systemd/system/*.d/p2pos-*@????????.conf \
    /etc/systemd/system/p2pos-service@*.d/50-sandbox.conf /etc/systemd/system/p2pos-service@.service.d/50-fd-store.conf \
    "$STATE-handlers" "$INSTALLING" \
    /etc/needrestart/conf.d/p2pos.conf.rpmnew /etc/needrestart/conf.d/p2pos.conf.rpmsave \
    $(find /etc/systemd/system -name 'p2pos[d-]*' -xtype l 2>/dev/null) \
    $(find /var/lib/systemd/deb-systemd-helper-enabled -name 'p2pos[d-]*' 2>/dev/null) \
    "$CACHE" "$RUN" "$RUN-readers" "$RUN"-postgres-[0-9]* "$RUN"-units.lock "$RUN"-reboot.lock \
    /var/lib/p2pos-reboot.json "$LOG" /etc/apt/preferences.d/p2pos-backports \
    /etc/apt/sources.list.d/p2pos-backports.list /etc/apt/sources.list.d/p2pos-backports.sources; do
    [ -e "$path" ] || [ -L "$path" ] || continue
    if [ ! -L "$path" ] && mountpoint -q "$path" 2>/dev/null; then # it can only be emptied
      [ -n "$(ls -A "$path")" ] || continue
      run find "$path" -mindepth 1 -delete
    else
      run rm -rf "$path"
    fi
    CHANGED=yes
  done
  for user in p2pos p2pos-check p2pos-update; do
    getent passwd "$user" >/dev/null || continue
    run userdel "$user"
    CHANGED=yes
  done
  ! getent group p2pos >/dev/null || run groupdel p2pos
  secrets=${HOME:-/root}/p2pos-$id
  [ -z "$id" ] || [ ! -d "$secrets" ] ||
    say "the cluster's secrets were kept: $secrets (they give full control of the cluster; delete them when you no longer need them)"
}

uninstall() {
  [ "$PURGE" = no ] || confirm_purge
  remove_programs
  [ "$PURGE" = no ] || purge
  [ "$CHANGED" = no ] || ! has_systemd || run systemctl daemon-reload
  [ "$CHANGED" = yes ] || say "there is nothing to remove"
  for guard in /etc/systemd/system/*.d/p2pos-*@????????.conf; do
    [ ! -f "$guard" ] || say "$(basename "${guard%.d/*}") belongs to a service, and cannot start without p2pos;" \
      "to allow that: rm '$guard' && systemctl daemon-reload"
  done
}

# ---- all of it

report() {
  [ "$JSON" = yes ] || return 0
  state=
  if [ "$DRY_RUN" = no ] && [ "$UNINSTALL" = no ] && [ "$START" = yes ]; then
    state=$("$PREFIX/bin/p2posctl" --field node.state status 2>/dev/null) || true
  fi
  bool=$([ "$CHANGED" = yes ] && echo true || echo false)
  {
    printf '{"api":1,"changed":%s,"dry_run":%s' "$bool" "$([ "$DRY_RUN" = yes ] && echo true || echo false)"
    if [ "$UNINSTALL" = yes ]; then
      printf ',"uninstalled":true,"purged":%s' "$([ "$PURGE" = yes ] && echo true || echo false)"
    else
      printf ',"version":%s,"method":"%s","prefix":%s' "$(json_text "$VERSION")" "$SOURCE" "$(json_text "$PREFIX")"
      printf ',"started":%s' "$([ "$START" = yes ] && echo true || echo false)"
      [ -z "$state" ] || printf ',"state":%s' "$(json_text "$state")"
      [ -z "$IDENTITY" ] || printf ',"identity":%s' "$IDENTITY"
    fi
    printf '}\n'
  } >&3
}

main() {
  exec 3>&1
  umask 022 # other users run the built and installed files; secrets get their modes explicitly
  trap clean_up EXIT
  trap 'interrupted 130' INT
  trap 'interrupted 143' TERM HUP
  # A wrong flag before it is answered as JSON, too.
  case " $* " in *" --json "*) JSON=yes ;; esac
  [ "$JSON" = no ] || exec 1>&2
  parse_arguments "$@"
  check_arguments
  read_join
  # Through a pipe it has no place of its own, and takes all from a directory.
  if [ -f "$(dirname "$0")/daemon/main.c" ]; then
    HERE=$(cd "$(dirname "$0")" && pwd)
  fi
  find_self
  cd "${HERE:-/}"
  TMP=$(mktemp -d) || die 73 "cannot create a temporary directory"
  [ "$UNINSTALL" = yes ] || check_system
  if [ "$DEMO" = yes ]; then
    check_libraries
    run_demo
  elif [ "$UNINSTALL" = yes ]; then
    check_machine
    lock
    uninstall
  else
    [ "$(id -u)" -ne 0 ] || check_programs # the PATH of other users lacks sbin
    find_material
    case $SOURCE in checkout | archive) check_libraries ;; esac
    check_machine
    lock
    install_programs
    prepare_user
    make_identity
    start_daemon
    start_enabled_units
    restart_standbys
    show_status
    show_invitation
    show_path
  fi
  report
}

main "$@"
