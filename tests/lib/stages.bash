# SPDX-License-Identifier: Apache-2.0
# stages.bash: the tiers of tests/run, their schedule and their stages. Stage NAME is the function stage_NAME. A stage
# reports a part that it left out with the line "skipped WHAT: REASON", and returns 77 if that was everything.
# shellcheck shell=bash disable=SC2034,SC2154 # tests/run reads the tiers, and sets the selection

# shellcheck source=tests/lib/prerequisites.bash
. tests/lib/prerequisites.bash

QUICK="build quick-lint text unit corpus smoke"
SYSTEM="build quick-lint text shell tidy web-lint asan-unit count sim asan-sim peers previous-build debian-tree deb
  installer packages e2e web faults interop timed restricted"
LONG="build seeds long-asan-sim deep-tidy clang-build large-model long-e2e asan-timed long-interop postgres chaos watchdog
  kernels arm64 release image fleet debian older-releases planted mutants long-fuzz"
BY_NAME="lint sanitizers clang model fuzz" # groups of stages, and short forms of long stages

# The schedule. The phases run one after the other, the lanes of a phase in parallel, and the comma-separated stages of
# a lane in order. Text checks come first, then the other deterministic stages, then real processes. Tests that depend
# on a real deadline have the machine to themselves.
PHASES=(
  "build download"
  "quick-lint,shell,tidy text,web-lint debian-tree"
  "unit,corpus,asan-unit,asan-sim count,sim,peers,previous-build deb"
  "smoke,e2e web,faults packages installer,interop"
  "timed"
  "restricted"
)

PREVIOUS_RELEASE=98cdce4c
OLDER_RELEASES="115e4a88 391946e4 96d1df0" # a cluster can also be upgraded from these, one node at a time

build() { echo "make $*" && make -s -j "$(nproc)" ${P2POS_CC:+"CC=$P2POS_CC"} "$@"; }
record() { python3 tests/lib/record.py "$@"; }
run_e2e() { python3 tests/e2e/run.py --parallel "$@"; }

# ---- the quick tier

# This also builds what later stages share, because they run make in parallel.
stage_build() {
  local size
  build all build/libtest.a build/libfault.so build/libnomem.so || return 1
  strip -o build/p2posd.stripped build/p2posd
  size=$(stat -c %s build/p2posd.stripped)
  echo "stripped p2posd: $size bytes"
  # This finds a library that is linked in by accident. It leaves room for ngtcp2.
  [ "$size" -lt 2900000 ]
}
stage_quick_lint() { make -s lint-quick && python3 tests/faults/run.py --check; }
stage_unit() { build check; }
stage_corpus() { build check-corpus; }
stage_text() { build all && run_e2e @text; }
stage_smoke() { build all && run_e2e @main; }
stage_named() { build all build/libnomem.so && run_e2e "${named_tests[@]}"; }

# ---- the system tier

stage_lint() { stage_quick_lint && stage_text && stage_shell && stage_tidy && stage_web_lint; }
stage_tidy() { make -s lint-new; }
stage_clang() { make -s lint-clang; }
stage_model() { record model python3 tests/model/run.py; }
stage_count() { build build/bench && python3 tests/bench/fixed.py; }
stage_sanitizers() { build check-asan; }
stage_asan_unit() { build asan-programs && build check-asan-unit && build check-asan-corpus; }
stage_sim() { build check-sim-small && SAMPLE=1 build check-sim-large; }
stage_asan_sim() { SAMPLE=1 build check-asan-sim-small; }
stage_fuzz() { build fuzz-build && FUZZ_SECONDS=${FUZZ_SECONDS:-1} make -s fuzz-smoke; }
stage_shell() {
  shellcheck install.sh .ci/run packaging/{.,man,examples,examples/handlers,compat}/*.sh tests/{run,fresh-machine,packages,restricted} \
    tests/lint/*.sh tests/lib/{*.sh,*.bash,abilities,install-packages,promtool,restrict,run-programs} \
    tests/fuzz/smoke tests/platforms/{image,release} tests/shell/{*-packages,ngtcp2,run} \
    tests/bats/{*.ba*,machine-init} tests/e2e/{fleet,fleet-site,fleet-postgres,fleet-provision,fleet-reboot,fleet-ansible} &&
    (cd packaging/ansible && LC_ALL=C.UTF-8 ansible-lint --offline --nocolor --profile production site.yml) &&
    tests/shell/apt-packages && tests/shell/install-packages && tests/shell/ngtcp2 &&
    record run tests/shell/run && tests/lint/selftest.sh &&
    echo "shell: clean"
}

# The unit tests of proto/ and the simulator make no system calls that a restriction could affect.
stage_restricted() {
  local programs
  mapfile -t programs < <(find tests/unit/{cli,config,daemon} -name 'test_*.c' | sed 's|^tests/unit|build/tests|; s|\.c$||')
  build all build/libfault.so "${programs[@]}" && record restricted tests/restricted "${programs[@]}"
}

stage_deb() { tests/packages --build trixie; }
stage_packages() {
  [ -d "$results_dir/$round/deb" ] || stage_deb || return 1
  tests/packages --install trixie && tests/e2e/fleet-postgres --setup-only trixie
}
stage_installer() { build all && record installer bats --tap tests/bats; }

build_release() { # commit
  local source=build/release-$1 settings=()
  [ ! -d "$source" ] || return 0
  if ! has_commit "$1"; then
    echo "skipped release $1: the git history lacks it; in a shallow clone, run git fetch --unshallow"
    return "$EXIT_SKIPPED"
  fi
  # These releases cannot build ngtcp2 themselves.
  build all || return 1
  if [ -d build/ngtcp2 ]; then
    settings=(NGTCP2=static "PKG_CONFIG=pkg-config --with-path=../ngtcp2/lib/pkgconfig"
      CFLAGS=-I../ngtcp2/include LDFLAGS=-L../ngtcp2/lib)
  fi
  rm -rf "$source.new" && mkdir -p "$source.new" && git archive "$1" | tar -x -C "$source.new" &&
    build -C "$source.new" OPT=-O0 WARN=-w "${settings[@]}" all && mv "$source.new" "$source"
}
stage_previous_build() { build_release "$PREVIOUS_RELEASE"; }
# Selects the release for the mixed-version tests that follow. Without it, they report themselves as skipped.
use_previous_release() {
  [ -z "${P2POS_OLDER:-}" ] || return 0
  build_release "$PREVIOUS_RELEASE"
  case $? in
    0) export P2POS_OLDER=$PWD/build/release-$PREVIOUS_RELEASE/build ;;
    "$EXIT_SKIPPED") ;;
    *) return 1 ;;
  esac
}
# Builds the programs with sanitizers, and selects them for the tests that follow.
use_sanitizers() {
  build all asan-programs && export P2POS_BUILD=$PWD/build/asan P2POS_PLAIN_CTL=$PWD/build/p2posctl
}
use_checker() { ! has go || build build/linearizable; }
use_page() { use_node build/node 20.19 && build web; }

stage_e2e() { use_sanitizers && use_previous_release && use_checker && run_e2e --only untimed @e2e --without @text; }
stage_faults() { build all build/libnomem.so && run_e2e --only untimed @faults; }
stage_web() { build all && use_page && use_previous_release && run_e2e --only untimed @web; }
stage_timed() {
  local groups=(@e2e)
  if is_root; then
    groups+=(@faults @web)
    use_page || return 1
  fi
  build all build/libnomem.so && use_previous_release && use_checker && run_e2e --only timed "${groups[@]}"
}
stage_web_lint() {
  use_page || return 1
  (cd build/web && sha256sum -c --quiet ../../web/index.html.sha256) || {
    echo "web: the page differs from web/index.html.sha256. If that is intended, run: make web-update"
    return 1
  }
  record web make -s check-web
}
stage_peers() { P2POS_NO_RUST=1 tests/interop/run --build; }
# 16 MiB are more than the 10,000 packets after which go-libp2p rotates its QUIC connection ids.
stage_interop() { use_sanitizers && P2POS_NO_RUST=1 P2POS_PERF_BYTES=$((16 << 20)) tests/interop/run; }

# ---- the long tier

stage_seeds() {
  local first=$((RANDOM * 32768 + RANDOM))
  echo "SEEDS=$first-$((first + 3999))"
  build build/sim/{mixed,leases,failover,postgres,steady,years} && SEEDS=$first-$((first + 3999)) build/sim/mixed &&
    SEEDS=$first-$((first + 999)) build/sim/postgres && SEEDS=$first-$((first + 999)) build/sim/years &&
    SEEDS=$first-$((first + 999)) build/sim/steady &&
    SEEDS=$first-$first LEASE_SEEDS=1000 build/sim/leases && SEEDS=$first-$((first + 999)) build/sim/failover
}
stage_long_asan_sim() { build check-asan-sim; }
stage_deep_tidy() { TIDY_DEEP=1 make -s lint-c; }
stage_clang_build() { build CC=clang BUILD=build/clang all; }
stage_large_model() { record model python3 tests/model/run.py --large; }
stage_postgres() { build all && python3 tests/bench/postgres.py failovers --term 3s; }
# The long variants measure time and need the CPU, so one class runs at a time.
stage_long_e2e() {
  build all build/libnomem.so && use_previous_release && use_checker && use_page &&
    P2POS_LONG=1 P2POS_JOBS=1 run_e2e @e2e @faults @web
}
stage_asan_timed() { use_sanitizers && use_previous_release && P2POS_JOBS=1 run_e2e --only timed @e2e; }
stage_long_interop() { build all && P2POS_LONG=1 tests/interop/run; }
stage_chaos() {
  build all && use_previous_release && CHAOS_S=3600 DRILL_S=3600 python3 tests/e2e/run.py chaos drill &&
    CHAOS_S=600 python3 tests/e2e/run.py chaos_service
}
# Some tests reach the code for older peers only with these releases.
stage_older_releases() {
  local release
  build all || return 1
  for release in $OLDER_RELEASES; do
    build_release "$release" || return
    P2POS_OLDER=$PWD/build/release-$release/build run_e2e --only mixed @e2e || return 1
  done
}
run_on_amd64() { # Python script
  [ "$(dpkg --print-architecture)" = amd64 ] || { echo "skipped stage: needs amd64" && return "$EXIT_SKIPPED"; }
  build all build/libfault.so && python3 "$1"
}
stage_watchdog() { run_on_amd64 tests/e2e/watchdog_vm.py; }
stage_kernels() { run_on_amd64 tests/platforms/kernels.py; }
stage_arm64() { run_on_amd64 tests/platforms/arm64.py; }
stage_release() { make -s release && tests/platforms/release; }
stage_image() { tests/platforms/image; }
stage_fleet() { tests/e2e/fleet --machines 3 --suite trixie; }
stage_debian() {
  local suite
  LIBRARIES=system tests/packages --quick bookworm || return 1
  for suite in bookworm trixie; do
    tests/packages "$suite" && tests/e2e/fleet-postgres "$suite" && tests/e2e/fleet-provision "$suite" || return 1
    tests/e2e/fleet-reboot "$suite" || return 1
  done
  cp build/machines/{trixie,bullseye}.deb && tests/packages --install bullseye &&
    tests/e2e/fleet-provision bullseye || return 1
  tests/fresh-machine --suite bookworm --source shallow --tests &&
    tests/fresh-machine --suite trixie --source archive --tests || return 1
  tests/fresh-machine --suite bookworm --container-user && tests/fresh-machine --suite trixie --container || return 1
  tests/e2e/fleet --suite bookworm && tests/e2e/fleet-ansible
}
stage_planted() { build planted; }
stage_mutants() { build mutants; }
stage_long_fuzz() { build fuzz; }
