# SPDX-License-Identifier: Apache-2.0
# stages.bash: the tiers of tests/run, their schedule and their stages. Stage NAME is the function stage_NAME. A stage
# reports a part that it left out with the line "skipped WHAT: REASON", and returns 77 if that was everything.
# shellcheck shell=bash disable=SC2034,SC2154 # tests/run reads the tiers, and sets the selection

# shellcheck source=tests/lib/prerequisites.bash
. tests/lib/prerequisites.bash

QUICK="build text unit short-sim corpus smoke"
SYSTEM="build size quick-lint text shell tidy web-lint asan-unit count reads sim previous-build
  debian-tree installer e2e asan-smoke web faults timed restricted"
RELEASE="build packages peers interop model large-model planted seeds full-asan fuzz full-deb debian-11 debian-12
  debian-13 release-build release-files upgrade guides asan-e2e slow-e2e slow-web fresh-booted
  fresh-container fresh-unstable fresh-ubuntu postgres-versions chaos sabotage bench"
LONG="build $(sed -n 's/^gate  *//p' tests/excused.txt)"
BY_NAME="lint" # a group of stages

# The schedule. The phases run one after the other, the lanes of a phase in parallel, and the comma-separated stages of
# a lane in order. Text checks come first, then the other deterministic stages, then real processes. Tests that depend
# on a real deadline run beside no other real processes. A lane that begins with & only computes. It continues beside the
# later phases at the lowest priority, and so takes the CPU time that they leave.
PHASES=(
  "build download"
  "size,quick-lint,shell text,web-lint,reads debian-tree &count,sim,model,tidy"
  "unit,asan-unit short-sim,corpus,peers,previous-build"
  "smoke,e2e web,faults packages installer,interop,asan-smoke"
  "timed"
  "restricted"
  # The release gate. Two lanes mostly wait for real processes, and two compute at a low priority.
  "asan-e2e,slow-e2e,slow-web,chaos full-deb,debian-11,debian-12,debian-13,upgrade,guides,postgres-versions
    seeds,planted,large-model full-asan,release-build,fuzz"
  "release-files,sabotage fresh-booted,fresh-container,fresh-unstable,fresh-ubuntu"
  "bench"
)

PREVIOUS_RELEASE=09cbd14e

build() { echo "make $*" && make -rs -j "$(nproc)" ${P2POS_CC:+"CC=$P2POS_CC"} "$@"; }
record() { python3 tests/lib/record.py "$@"; }
run_e2e() { tests/lib/clean-env python3 tests/e2e/run.py --parallel "$@"; }
hash_sources() { tests/lint/sources.sh "$@" | xargs -d '\n' b2sum; } # patterns
# For a deterministic check: with P2POS_CACHE, it is not repeated for the same inputs.
run_unless_passed() { # name, description of all inputs, command...
  local pass
  pass=${P2POS_CACHE:-}/$1/$(hash_input <<<"$2")
  [ -n "${P2POS_CACHE:-}" ] || { "${@:3}"; return; }
  [ ! -f "$pass" ] || { echo "skipped $1: the same files have passed before" && return; }
  "${@:3}" && install -D -m 0644 /dev/null "$pass"
}

# Prints the C test programs that a stage has. It reads the tree, so a mistake in the Makefile cannot shorten the list.
list_programs() { # stage
  case $1 in
    unit | asan-unit | full-asan) find tests/unit -name 'test_*.c' | sed 's|/unit||' ;;&
    corpus | asan-unit) find tests/fuzz -name 'fuzz_*.c' | sed 's|^tests/fuzz|replay|' ;;
    sim) find tests/sim -name '*.c' | sed 's|^tests/||' ;;
  esac | sed 's/\.c$//'
}

# ---- the quick tier

# On its own, the quick tier shares the demo's unoptimized build, and runs a quarter of the seeds.
use_quick_build() { export BUILD=build/quick P2POS_BUILD=$PWD/build/quick SAMPLE=1; }

# This also builds what later stages share, because they run make in parallel.
stage_build() { build all "${BUILD:-build}"/{libtest.a,libfault.so,libnomem.so,p2posd-core}; }
stage_unit() { build check-unit; }
stage_short_sim() { build check-sim-short; }
stage_corpus() { build check-corpus; }
stage_text() { build all && run_e2e @text; }
stage_smoke() { build all && run_e2e @main; }
stage_named() { build all build/{libnomem.so,p2posd-core} && run_e2e "${named_tests[@]}"; }

# ---- the system tier

# This finds a library that is linked in by accident. It leaves room for ngtcp2.
stage_size() {
  local size limit=3300000
  build all && strip -o build/p2posd.stripped build/p2posd || return 1
  size=$(stat -c %s build/p2posd.stripped)
  echo "stripped p2posd: $size bytes; the limit is $limit"
  [ "$size" -lt "$limit" ]
}
stage_quick_lint() { make -s lint-quick && python3 tests/faults/run.py --check && python3 tests/bench/short.py --check; }
stage_lint() { stage_quick_lint && stage_text && stage_shell && stage_tidy && stage_web_lint; }
stage_tidy() { make -s lint-new; }
# The search is exhaustive, and reads no file outside tests/model.
stage_model() {
  run_unless_passed model "$(spin -V && hash_sources 'tests/model/*')" record model python3 tests/model/run.py
}
stage_count() { build build/bench && python3 tests/bench/fixed.py; }
stage_reads() {
  build all && python3 tests/bench/reads.py --count &&
    python3 tests/bench/largest.py --count "peer.get peer: string" "member.plan add: selectors"
}
# The stages full-asan and seeds of the release gate run what these two leave out.
stage_asan_unit() { build asan-programs && SAMPLE=1 build check-asan-unit && build check-asan-corpus; }
stage_sim() {
  local sampled="crowd liveness"
  build check-sim WITHOUT_SIMS="$sampled" && SAMPLE=1 build check-sim SIMS="$sampled"
}
stage_shell() {
  shellcheck install.sh .ci/run packaging/{.,man,examples,examples/handlers}/*.sh tests/{run,fresh-machine,lifecycle,packages,restricted} \
    tests/lint/*.sh tests/lib/{*.sh,*.bash,abilities,answer-prompts,clean-env,install-packages,prometheus,restrict,run-programs} \
    tests/fuzz/smoke tests/sim/fresh-seeds tests/platforms/{image,release} tests/shell/{*-packages,run} \
    tests/with-postgres \
    tests/bats/{*.ba*,machine-init} tests/e2e/{fleet,fleet-site,fleet-postgres,fleet-provision,fleet-reboot,fleet-ansible} \
    tests/e2e/fleet-{upgrade,sabotage} &&
    run_unless_passed ansible-lint "$(dpkg-query -W 'ansible*' && hash_sources 'packaging/ansible/*')" \
      env -C packaging/ansible LC_ALL=C.UTF-8 ansible-lint --offline --nocolor --profile production site.yml &&
    tests/shell/apt-packages && tests/shell/install-packages && python3 tests/shell/downloads.py &&
    python3 -B tests/shell/portable.py && record run tests/shell/run && tests/lint/selftest.sh &&
    echo "shell: clean"
}

# The unit tests of proto/ and the simulator make no system calls that a restriction could affect.
run_restricted() { # kinds
  local programs
  mapfile -t programs < <(find tests/unit/{cli,config,daemon} -name 'test_*.c' | sed 's|^tests/unit|build/tests|; s|\.c$||')
  build all build/libfault.so "${programs[@]}" && record restricted tests/restricted "$1" "${programs[@]}"
}
stage_restricted() { run_restricted "docker user"; }

stage_installer() { build all && record installer bats --tap tests/bats; }

build_release() { # commit, [directory, settings for make...]
  local source=${2:-build/release-$1} settings=("${@:3}")
  [ $# -gt 1 ] || settings=(OPT=-O0)
  [ ! -d "$source" ] || return 0
  if ! has_commit "$1"; then
    echo "skipped release $1: the git history lacks it; in a shallow clone, run git fetch --unshallow"
    return "$EXIT_SKIPPED"
  fi
  # The release uses our ngtcp2, and would otherwise download its own.
  build all || return 1
  if [ -d build/ngtcp2 ]; then
    settings+=(NGTCP2=static NGTCP2_DIR=../ngtcp2 NGTCP2_BUILT=)
  fi
  rm -rf "$source.new" && mkdir -p "$source.new" && git archive "$1" | tar -x -C "$source.new" &&
    build -C "$source.new" WARN=-w "${settings[@]}" all && mv "$source.new" "$source"
}
build_optimized_release() { build_release "$1" "build/optimized-$1"; } # for tests/bench/compare.py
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

stage_e2e() { build all && use_previous_release && use_checker && run_e2e --stage e2e; }
stage_asan_smoke() { use_sanitizers && use_previous_release && run_e2e --stage e2e @main test_description test_authors; }
stage_faults() { build all build/libnomem.so && run_e2e --stage faults @faults; }
# The headless shell is the same engine without the browser's own user interface, which takes 40 % of the CPU time.
run_browser_tests() { # stage
  build all && use_page && use_previous_release &&
    CHROMIUM=${CHROMIUM:-$(command -v chromium-headless-shell || command -v chromium)} run_e2e --stage "$1" @web
}
stage_web() { run_browser_tests web; }
stage_timed() {
  local groups=(@e2e)
  if is_root; then
    groups+=(@faults @web)
    use_page || return 1
  fi
  build all build/libnomem.so && use_previous_release && use_checker && run_e2e --stage timed "${groups[@]}"
}
stage_web_lint() {
  use_page || return 1
  (cd build/web && sha256sum -c --quiet ../../web/index.html.sha256) || {
    echo "web: the page differs from web/index.html.sha256. If that is intended, run: make web-update"
    return 1
  }
  run_unless_passed lint-web "$(node -v && hash_sources 'web/*')" make -s lint-web && record web make -s check-web-unit
}
stage_peers() { P2POS_NO_RUST=1 tests/interop/run --build; }
# 16 MiB are more than the 10,000 packets after which go-libp2p rotates its QUIC connection ids.
stage_interop() { use_sanitizers && P2POS_NO_RUST=1 P2POS_PERF_BYTES=$((16 << 20)) tests/interop/run; }

# ---- the release gate

# Prints the git pathspecs of files that cannot change the result of a stage, except those that list_pages names.
list_unrelated_files() { # stage
  local notes='docs/internals/*.md CHANGELOG.md' end_to_end='tests/e2e tests/faults'
  local manual='*.md docs/*.png docs/*.svg' page='web tests/e2e/web'
  local in_process='tests/sim tests/unit tests/fuzz tests/model tests/lib/*.[ch]' machines='tests/e2e/fleet* tests/packages'
  [[ $1 == fresh-* ]] || printf 'tests/fresh-machine tests/restricted '
  [[ $1 == fresh-* || $1 == release-files ]] || printf 'tests/platforms tests/lifecycle '
  case $1 in
    # These check the manual or the page itself, or the packages that contain them.
    full-deb) echo "$notes $end_to_end tests/bench tests/sim" ;;
    release-build | debian-13) echo "$notes $in_process $end_to_end tests/bench" ;;
    release-files) echo "$notes $in_process tests/bench tests/e2e/*test_*.py" ;;
    fresh-booted) echo "$page" ;;
    slow-web) echo "$manual $in_process $machines" ;;
    # The others do not.
    seeds | planted) echo "$manual $page $end_to_end tests/bench tests/fuzz tests/model cli daemon install.sh" ;;
    model | large-model) echo "$manual $page *.[ch] $end_to_end tests/bench tests/sim tests/fuzz install.sh packaging" ;;
    fuzz) echo "$manual $page $end_to_end tests/bench tests/sim tests/model install.sh" ;;
    full-asan) echo "$manual $page $end_to_end tests/bench tests/model install.sh" ;;
    debian-1?) echo "$manual $page $in_process $end_to_end tests/bench" ;;
    packages | upgrade | guides | sabotage) echo "$manual $page $in_process tests/bench tests/e2e/*test_*.py" ;;
    asan-e2e | slow-e2e | chaos | peers | interop) echo "$manual $page $in_process $machines" ;;
    postgres-versions) echo "$manual $page $in_process" ;;
    bench) echo "$manual $page $machines tests/unit tests/fuzz tests/model tests/e2e/*test_*.py" ;;
    fresh-*) echo "$manual $page" ;;
  esac
}
# Prints the files with the tests of a stage that may read pages of the manual.
list_readers() { # stage
  case $1 in
    full-asan) find tests/unit -name '*.c' ;;
    packages) echo tests/e2e/fleet-postgres ;;
    upgrade) echo tests/e2e/fleet-upgrade ;;
    guides) printf '%s\n' tests/e2e/fleet-{postgres,provision,reboot} ;;
    sabotage) echo tests/e2e/fleet-sabotage ;;
    postgres-versions) printf '%s\n' tests/e2e/{fleet-postgres,postgres/*.py,lib/*.py} ;;
    slow-*) git grep -l @long_test -- 'tests/*.py' && printf '%s\n' tests/e2e/lib/*.py ;;
    chaos) git ls-files 'tests/e2e/*chaos*.py' 'tests/e2e/*drill*.py' ;;
  esac
}
# Prints the git pathspecs of the pages that those tests name outside comments, such as a guide whose commands they run.
list_pages() { # stage
  [[ $1 != fresh-* ]] || echo README.md
  list_readers "$1" | xargs -r grep -hvE '^\s*(# |/?\*)' | grep -oE '[[:alnum:]_-]+\.md' | sort -u | sed 'p; s|^|docs/*|'
}

choose_seed() { echo "${P2POS_SEED:-$((RANDOM * 32768 + RANDOM))}"; }
list_simulators() { printf '%s\n' tests/sim/*.c | sed 's/^tests/build/; s/\.c$//'; }
# The slow simulations get fewer rounds, so that all of them take about 15 minutes of CPU time.
count_rounds() { # program
  case ${1##*/} in
    crowd | forecast | gaps | liveness | neighbours | scale | topology) echo 1 ;;
    changes | failover | leases | mixed) echo 5 ;;
    *) echo 8 ;;
  esac
}
# The portable package, because it fails to link if the code calls a function that an older system lacks.
stage_packages() {
  LIBRARIES=bundled tests/packages --build trixie || return 1
  tests/packages --install trixie && tests/lifecycle trixie && tests/e2e/fleet-postgres --setup-only trixie
}
stage_seeds() {
  local program first
  # shellcheck disable=SC2046 # a list of words
  lower_priority && build $(list_simulators) || return 1
  CASES=10000 build/sim/forecast || return 1
  SEEDS=1600 build/sim/postgres_forecast || return 1 # enough cases for its assertion of a rate
  first=$(choose_seed)
  SEEDS=$((first + 1000))-$((first + 1999)) SIM_TEST='any*' build/sim/long_lived_cluster || return 1
  for program in $(list_simulators); do echo "$(count_rounds "$program") $program"; done |
    record seeds xargs -L 1 -P "$(nproc)" tests/sim/fresh-seeds "$first"
}
stage_full_asan() { lower_priority 15 && build check-asan-unit && SAMPLE=1 build check-asan-sim-small; }
stage_planted() { lower_priority && build planted; }
stage_large_model() { lower_priority && record model python3 tests/model/run.py --large; }
stage_fuzz() {
  lower_priority && build fuzz-build && FUZZ_SEED=$(choose_seed) FUZZ_RUNS=-1 FUZZ_SECONDS=5 make -s fuzz-smoke
}

# The portable package serves every Debian release. Other stages overwrite SUITE.deb, so the copy is named after its commit.
name_full_deb() { echo "build/machines/$(find_tested_commit full-deb).deb"; }
stage_full_deb() (
  lower_priority 7 && LIBRARIES=bundled tests/packages --full-build bookworm && mv build/machines/bookworm.deb "$(name_full_deb)"
)
use_full_deb() { # suite
  ! has_failed full-deb || { echo "the stage full-deb has failed" && return 1; }
  [ -f "$(name_full_deb)" ] || stage_full_deb || return 1
  tests/packages --download "$1" && cp "$(name_full_deb)" "build/machines/$1.deb"
}
stage_debian_11() { use_full_deb bullseye && tests/packages --install bullseye; }
stage_debian_12() { use_full_deb bookworm && tests/packages --install bookworm; }
# The default package. The stages packages, upgrade and guides run the portable one on Debian 13.
stage_debian_13() { tests/packages --quick trixie; }
stage_upgrade() {
  [ -f "build/machines/release-$PREVIOUS_RELEASE.deb" ] ||
    LIBRARIES=bundled tests/packages --release "$PREVIOUS_RELEASE" trixie || return 1
  use_full_deb trixie && tests/e2e/fleet-upgrade "$PREVIOUS_RELEASE" trixie
}
stage_guides() {
  use_full_deb trixie && tests/e2e/fleet-postgres trixie && tests/e2e/fleet-postgres --convert trixie &&
    tests/e2e/fleet-provision trixie && tests/e2e/fleet-reboot trixie
}
stage_sabotage() { use_full_deb trixie && tests/e2e/fleet-sabotage trixie; }
# The stage download cannot do this: it runs beside the build, and some test files call the programs when they are loaded.
download_test_files() { python3 tests/e2e/run.py --stage slow-e2e --download; }
stage_slow_e2e() {
  build all build/libnomem.so && download_test_files && use_previous_release && use_checker && run_e2e --stage slow-e2e
}
stage_asan_e2e() { use_sanitizers && stage_e2e; }
stage_slow_web() { run_browser_tests slow-web; }
stage_postgres_versions() {
  local prefix code=0
  use_full_deb bookworm && tests/e2e/fleet-postgres --upgrades bookworm && build all && use_previous_release || return 1
  # The user postgres may be unable to read the checkout.
  prefix=$(mktemp -d /var/tmp/p2pos-postgres.XXXXXX) && chmod 755 "$prefix" || return 1
  micromamba create -qy -p "$prefix/18" --override-channels -c conda-forge postgresql=18 &&
    tests/with-postgres "$prefix/18" python3 tests/e2e/run.py --parallel service_postgres postgres_takeover \
      postgres_copies.Copies.test_a_failover_slot_survives_two_moves \
      postgres_prerequisites.Changes.test_a_move_is_refused_until_a_new_failover_slot_is_synchronized || code=1
  micromamba create -qy -p "$prefix/14" --override-channels -c conda-forge postgresql=14 &&
    tests/with-postgres "$prefix/14" python3 tests/e2e/run.py --parallel \
      postgres_compare.Compare.test_before_version_15_the_profile_has_the_version_of_glibc || code=1
  rm -rf "$prefix"
  return "$code"
}
stage_release_build() (lower_priority && make -s release)
stage_release_files() {
  [ -d "$results_dir/$round/release-build" ] || stage_release_build || return 1
  tests/platforms/release && use_full_deb bookworm && tests/lifecycle bookworm build/release
}
stage_fresh_booted() { run_restricted booted && tests/fresh-machine --suite bookworm --source shallow --tests; }
stage_fresh_container() { tests/fresh-machine --suite trixie --container; }
stage_fresh_unstable() { tests/fresh-machine --suite sid --nspawn --user-settings; }
stage_fresh_ubuntu() { tests/fresh-machine --suite bookworm --nspawn --ubuntu-flags --superseded; }

run_chaos() { # seconds for leases and for health, seconds for services
  local code=0
  local -x CHAOS_SEED DRILL_SEED
  CHAOS_SEED=$(choose_seed) DRILL_SEED=$(choose_seed)
  build all && use_previous_release || return 1
  CHAOS_S=$1 DRILL_S=$1 run_e2e chaos drill || code=1
  CHAOS_S=$2 run_e2e chaos_service || code=1
  return "$code"
}
stage_chaos() { run_chaos 180 120; }
stage_bench() {
  build all build/{bench,libfault.so,sim/growth} && use_page && build_optimized_release "$PREVIOUS_RELEASE" &&
    P2POS_NO_RUST=1 tests/interop/run --bench && record bench python3 tests/bench/short.py
}

# ---- the long tier

stage_long_asan_sim() { build check-asan-sim; }
stage_large_star() { build build/sim/topology && NODES=512 SIM_TEST='idle*' build/sim/topology; }
stage_deep_tidy() { TIDY_DEEP=1 make -s lint-c; }
stage_clang_build() { build CC=clang BUILD=build/clang all; }
stage_postgres() {
  build all && python3 tests/bench/postgres.py failovers --term 3s &&
    python3 tests/bench/postgres.py random --term 3s --small-wal archive &&
    python3 tests/bench/postgres.py random --term 3s --small-wal no-archive
}
# The long variants measure time and need the CPU, so one class runs at a time.
stage_long_e2e() {
  build all build/libnomem.so && download_test_files && use_previous_release && use_checker && use_page &&
    P2POS_LONG=1 P2POS_JOBS=1 run_e2e @e2e @faults @web
}
stage_asan_timed() { use_sanitizers && use_previous_release && P2POS_JOBS=1 run_e2e --stage timed @e2e; }
stage_long_interop() { build all && P2POS_LONG=1 tests/interop/run; }
stage_long_chaos() { run_chaos 3600 600; }
run_on_amd64() { # Python script
  [ "$(dpkg --print-architecture)" = amd64 ] || { echo "skipped stage: needs amd64" && return "$EXIT_SKIPPED"; }
  build all build/libfault.so && python3 "$1"
}
stage_watchdog() { run_on_amd64 tests/e2e/watchdog_vm.py; }
stage_kernels() { run_on_amd64 tests/platforms/kernels.py; }
stage_arm64() { run_on_amd64 tests/platforms/arm64.py; }
stage_image() { tests/platforms/image; }
stage_fleet() { tests/e2e/fleet --machines 3 --suite trixie; }
# The combinations that the release gate leaves out.
stage_long_debian() {
  tests/packages --quick bookworm && LIBRARIES=bundled tests/packages trixie || return 1
  use_full_deb bookworm && tests/e2e/fleet-postgres bookworm && tests/e2e/fleet-postgres --convert bookworm &&
    tests/e2e/fleet-provision bookworm &&
    tests/e2e/fleet-reboot bookworm && tests/e2e/fleet-sabotage bookworm && tests/e2e/fleet-ansible || return 1
  use_full_deb bullseye && tests/e2e/fleet-provision bullseye || return 1
  tests/fresh-machine --suite trixie --source archive --tests && tests/fresh-machine --suite bookworm --container-user &&
    tests/e2e/fleet --suite bookworm
}
stage_mutants() { build mutants; }
stage_long_fuzz() { build fuzz; }
