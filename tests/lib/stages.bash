# SPDX-License-Identifier: Apache-2.0
# stages.bash: the stages of tests/run, and what each needs installed. Stage NAME is the function stage_NAME.
# shellcheck shell=bash

# shellcheck source=tests/lib/node.sh
. tests/lib/node.sh

PREVIOUS_RELEASE=391946e4
OLDEST_RELEASE=96d1df0 # from which a cluster can be upgraded one node at a time
BUILD_PACKAGES="gcc make pkg-config libc6-dev git libuv1-dev libsodium-dev libsqlite3-dev libc-ares-dev libminiupnpc-dev
  libjansson-dev libgnutls28-dev libngtcp2-dev libngtcp2-crypto-gnutls-dev libsmartcols-dev libpq-dev uthash-dev zlib1g-dev
  libmnl-dev libnftnl-dev libsystemd-dev libunistring-dev libcmocka-dev python3 procps util-linux"
NETWORK_PACKAGES="iproute2 nftables sqlite3 openssl curl"
E2E_PACKAGES="$NETWORK_PACKAGES iputils-arping cron postgresql miniupnpd dnsmasq-base nginx-light haproxy xz-utils rpm scdoc
  debootstrap systemd-container dbus resource-agents e2fsprogs kmod psmisc apt-utils gpg gpg-agent"

has() { command -v "$1" >/dev/null; }
build() { echo "make $*" && make -s -j "$(nproc)" "$@"; }

list_packages() { # stage
  echo "$BUILD_PACKAGES"
  case $1 in
    build | quick-lint | unit | sim | corpus | planted | sanitizers | *asan-* | seeds | mutants) ;;
    smoke) ! is_root || echo "$NETWORK_PACKAGES" ;;
    lint | tidy | deep-tidy) echo clang-tidy python3-pip ;;
    clang* | fuzz | long-fuzz) echo clang libclang-rt-dev ;;
    model | large-model) echo spin ;;
    count) echo valgrind ;;
    watchdog) echo qemu-system-x86 busybox-static xz-utils ;;
    shell) echo shellcheck ansible-lint ;;
    debian) echo "$E2E_PACKAGES" openssh-client ;;
    installer) echo "$E2E_PACKAGES" bats ;;
    web) echo "$E2E_PACKAGES" chromium ;;
    *) echo "$E2E_PACKAGES" ;;
  esac
}

# Installs what does not come from a fixed Debian package.
install_tools() { # stage
  case $1 in
    lint | tidy | deep-tidy) # Debian has no ruff, and its mypy is old.
      [ -x build/tools/bin/ruff ] ||
        python3 -m pip install -q --root-user-action ignore --target build/tools ruff==0.17.7 mypy==2.4.1
      ;;
    e2e) tests/lib/promtool build/promtool && { has go || tests/lib/install-packages golang-go; } ;;
    web) install_node ;;
    peers | *interop) install_node && install_go ;;
  esac
}
install_node() { { has node && has npm; } || tests/lib/install-packages nodejs npm; }
# Go 1.21 and later download the release that go.mod names. With an older one, the interop stage skips Go's rows.
install_go() {
  local version
  ! has go || return 0
  apt-get update -qq || return 1
  version=$(LC_ALL=C apt-cache policy golang-go | sed -n 's/^  Candidate: \([0-9].*\)/\1/p')
  ! dpkg --compare-versions "${version#*:}" ge 1.21~ || tests/lib/install-packages golang-go
}

# ---- the quick tier

# This also builds what later stages share, because they run make in parallel.
stage_build() {
  local size
  build all build/libtest.a build/libfault.so build/libnomem.so || return 1
  strip -o build/p2posd.stripped build/p2posd
  size=$(stat -c %s build/p2posd.stripped)
  echo "stripped p2posd: $size bytes"
  [ "$size" -lt 2500000 ]
}
stage_quick_lint() { make -s lint-quick; }
stage_unit() { build check; }
stage_corpus() { build check-corpus; }
stage_smoke() { build all build/libfault.so && P2POS_BUILD=$PWD/build python3 tests/e2e/run.py --parallel @main; }

# ---- the system tier

stage_lint() { make -s lint; }
stage_tidy() { make -s lint-new; }
stage_clang() { make -s lint-clang; }
stage_model() { python3 tests/model/run.py; }
stage_count() { build build/bench && python3 tests/bench/fixed.py; }
stage_sanitizers() { build check-asan; }
stage_asan_unit() { build asan-programs && build check-asan-unit; }
# At idle priority, a simulation may wait for the CPU as long as the end-to-end tests run.
stage_sim() { P2POS_PROGRAM_SECONDS=3600 build check-sim-small; }
stage_asan_sim() { SAMPLE=1 P2POS_PROGRAM_SECONDS=3600 build check-asan-sim; }
stage_fuzz() { build fuzz-build && FUZZ_SECONDS=${FUZZ_SECONDS:-1} make -s fuzz-smoke; }
stage_shell() {
  shellcheck install.sh .ci/run packaging/{.,man,examples,examples/handlers,compat}/*.sh tests/{run,fresh-machine,packages} \
    tests/lint/*.sh tests/lib/{*.sh,*.bash,install-packages,promtool,run-programs} tests/fuzz/smoke tests/shell/*-packages \
    tests/bats/{*.ba*,machine-init} tests/e2e/{fleet,fleet-site,fleet-postgres,fleet-ansible} &&
    (cd packaging/ansible && LC_ALL=C.UTF-8 ansible-lint --offline --nocolor --profile production site.yml) &&
    tests/shell/apt-packages && tests/shell/install-packages && echo "shell: clean"
}

stage_fleet() { tests/e2e/fleet --machines 3 --suite trixie; }
# One build on a fresh Debian 13 serves the unit tests, the package and the PostgreSQL guide. The fleet's trees are
# completed first, so that they do not change while this stage uses them.
stage_packages() {
  tests/e2e/fleet --trees-only --suite trixie && tests/packages --quick trixie &&
    tests/e2e/fleet-postgres --setup-only trixie
}
stage_installer() { build all && bats tests/bats; }

# Builds a release once and exports P2POS_OLDER, so that the mixed-version tests run it.
use_release() { # commit
  local source=$PWD/build/release-$1
  [ -z "${P2POS_OLDER:-}" ] || return 0
  if [ ! -d "$source" ]; then
    git cat-file -e "$1^{commit}" 2>/dev/null || {
      echo "skipped mixed-version tests: commit $1 is missing; in a shallow clone, run git fetch --unshallow"
      return 0
    }
    rm -rf "$source.new" && mkdir -p "$source.new" && git archive "$1" | tar -x -C "$source.new" &&
      build -C "$source.new" OPT=-O0 WARN=-w all && mv "$source.new" "$source" || return 1
  fi
  export P2POS_OLDER=$source/build
}
# Builds the programs with sanitizers, and selects them for the tests that follow.
use_sanitizers() {
  build all asan-programs && export P2POS_BUILD=$PWD/build/asan P2POS_PLAIN_CTL=$PWD/build/p2posctl
}
stage_e2e() {
  use_sanitizers && use_release "$PREVIOUS_RELEASE" && { ! has go || build build/linearizable; } && python3 tests/e2e/run.py
}
# Most rows of the fault matrix run in other stages. This runs the rest, and checks that every row has tests.
stage_faults() { build all && P2POS_BUILD=$PWD/build python3 tests/faults/run.py --new; }
stage_web() {
  use_node build/node 20.19 || { echo "web: Node.js 20.19 or later is required, and npm could not download it" && return 1; }
  make -s web || { echo "web: the page could not be built; npm needs access to its registry" && return 1; }
  (cd build/web && sha256sum -c --quiet ../../web/index.html.sha256) || {
    echo "web: the page differs from web/index.html.sha256. If that is intended, run: make web-update"
    return 1
  }
  build all && make -s check-web && python3 tests/e2e/run.py web web_remote web_changes web_messages web_events
}
# The lock makes the interop stage wait for peers that are still being built. At idle priority, a download can time out
# while it waits for the CPU, so the build gets three attempts.
stage_peers() {
  mkdir -p build || return 1
  for _ in 1 2 3; do
    ! P2POS_NO_RUST=1 flock --close build/peers.lock tests/interop/run --build || return 0
  done
  return 1
}
# 16 MiB are more than the 10,000 packets after which go-libp2p rotates its QUIC connection ids.
stage_interop() {
  use_sanitizers && P2POS_NO_RUST=1 P2POS_PERF_BYTES=$((16 << 20)) flock --close build/peers.lock tests/interop/run
}

# ---- the long tier

stage_seeds() {
  local first=$((RANDOM * 32768 + RANDOM))
  echo "SEEDS=$first-$((first + 3999))"
  build build/sim/{mixed,leases,failover} && SEEDS=$first-$((first + 3999)) build/sim/mixed &&
    SEEDS=$first-$first LEASE_SEEDS=1000 build/sim/leases && SEEDS=$first-$((first + 999)) build/sim/failover
}
stage_long_asan_sim() { build check-asan-sim; }
stage_deep_tidy() { rm -rf build/tidy && make -s lint-new ANALYZER_NODES=225000; }
stage_clang_build() { build CC=clang BUILD=build/clang all; }
stage_large_model() { python3 tests/model/run.py --large; }
stage_postgres() {
  build all && use_release "$PREVIOUS_RELEASE" && P2POS_LONG=1 python3 tests/e2e/run.py service_postgres postgres_copies &&
    python3 tests/bench/postgres.py failovers --term 3s
}
stage_long_faults() {
  P2POS_LONG=1 make -s faults &&
    P2POS_LONG=1 python3 tests/e2e/run.py test_contact_nat.BehindRouters contact_invite drill durability explain faults update
}
stage_long_interop() { build all && P2POS_LONG=1 flock --close build/peers.lock tests/interop/run; }
stage_chaos() {
  build all && use_release "$PREVIOUS_RELEASE" && CHAOS_S=3600 DRILL_S=3600 python3 tests/e2e/run.py chaos drill &&
    CHAOS_S=600 python3 tests/e2e/run.py chaos_service
}
# These files use P2POS_OLDER. Some of their cases reach the code for older peers only with this release.
stage_oldest_release() {
  build all build/libfault.so && use_release "$OLDEST_RELEASE" &&
    python3 tests/e2e/run.py previous_release chain revoke msg_guarantees registry views drill chaos
}
# The kernel is unpacked, not installed.
stage_watchdog() {
  [ "$(dpkg --print-architecture)" = amd64 ] || { echo "skipped watchdog: needs amd64" && return 0; }
  if [ ! -d build/kernel/boot ]; then
    mkdir -p build/kernel && (cd build/kernel &&
      apt-get download "$(apt-cache depends linux-image-amd64 | grep -om 1 'linux-image-[0-9].*')" &&
      dpkg-deb -x ./*.deb . && rm ./*.deb) || return 1
  fi
  build all && python3 tests/e2e/watchdog_vm.py build/kernel
}
stage_debian() {
  local suite
  for suite in bookworm trixie; do
    tests/packages "$suite" && tests/e2e/fleet-postgres "$suite" && tests/fresh-machine --suite "$suite" --tests || return 1
  done
  tests/e2e/fleet --suite bookworm && tests/e2e/fleet-ansible
}
stage_planted() { build planted; }
stage_mutants() { build mutants; }
stage_long_fuzz() { build fuzz; }
