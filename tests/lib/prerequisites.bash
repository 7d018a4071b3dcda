# SPDX-License-Identifier: Apache-2.0
# prerequisites.bash: what each stage of tests/run needs, and the stage that downloads it.
# shellcheck shell=bash disable=SC2154 # tests/run sets the selection

# shellcheck source=tests/lib/node.sh
. tests/lib/node.sh

NEED_ROOT="web slow-web peers interop long-e2e long-interop watchdog kernels arm64 release-build bench" # their tools are downloaded only by root
BOOT_MACHINES="packages fleet debian-11 debian-12 debian-13 upgrade guides sabotage postgres-versions
  release-files fresh-booted fresh-container fresh-unstable fresh-ubuntu long-debian image"
NEED_GIT="bench debian-tree full-deb release-build $BOOT_MACHINES" # they install a clone of HEAD

BUILD_PACKAGES="gcc make pkg-config libc6-dev libuv1-dev libsodium-dev libsqlite3-dev libc-ares-dev libminiupnpc-dev
  libjansson-dev libgnutls28-dev libngtcp2-dev libngtcp2-crypto-gnutls-dev libsmartcols-dev libpq-dev uthash-dev zlib1g-dev
  libmnl-dev libnftnl-dev libsystemd-dev libunistring-dev libcmocka-dev patch xz-utils python3 procps util-linux"
PROBE_PACKAGES="iproute2 nftables mount" # for abilities that only root can have
MANUAL_PACKAGES="sqlite3 openssl curl openssh-client socat"
E2E_PACKAGES="$MANUAL_PACKAGES git cron postgresql miniupnpd dnsmasq-base nginx-light haproxy xz-utils rpm
  scdoc debootstrap systemd-container dbus resource-agents e2fsprogs kmod psmisc apt-utils gpg gpg-agent
  openssh-server sudo pgbackrest strace tinyproxy-bin shadowsocks-libev redis-server conntrack iptables libpam-systemd
  obfs4proxy"
LONG_TEST_PACKAGES="conntrackd keepalived patroni etcd-server python3-etcd ansible-core python3-botocore locales ipvsadm
  podman runc busybox-static"
BENCH_PACKAGES="serf keepalived patroni etcd-server etcd-client python3-etcd corosync mosquitto rsync chromium"
LONG_WEB_PACKAGES="firefox-esr libnss3-tools dnsdist"

has() { command -v "$1" >/dev/null; }
hash_input() { b2sum -l 128 | cut -d ' ' -f 1; }
# A source archive may have been unpacked inside another repository.
has_commit() { [ -e .git ] && git cat-file -e "$1^{commit}" 2>/dev/null; }
wants() { # stage...
  local stage
  for stage; do ! contains "$selected" "$stage" || return 0; done
  return 1
}

# Prints the Debian packages that a stage needs in addition to BUILD_PACKAGES.
list_packages() { # stage
  case $1 in
    download | build | size | quick-lint | web-lint | unit | short-sim | sim | corpus | planted | asan-unit | *asan-sim | full-asan | seeds | mutants) ;;
    large-star) ;;
    previous-build | release-build) echo git ;;
    smoke) ;;
    text | restricted) ! tests/lib/abilities netns >/dev/null || echo "$MANUAL_PACKAGES" ;;
    named) ! is_root || echo "$E2E_PACKAGES" ;;
    lint) list_packages text && list_packages shell && list_packages tidy ;;
    tidy | deep-tidy) echo clang-tidy clang-format-19 python3-pip ;;
    clang-build) echo clang ;;
    fuzz | long-fuzz) echo clang libclang-rt-dev ;;
    model | large-model) echo spin ;;
    count | reads) echo valgrind ;;
    watchdog | kernels) echo qemu-system-x86 busybox-static kmod xz-utils iproute2 nftables netbase ipvsadm ;;
    arm64) echo gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user ;;
    release-files) echo debootstrap systemd-container e2fsprogs openssh-client qemu-system-arm qemu-user-static ;;
    image) echo debootstrap systemd-container podman runc netavark aardvark-dns iptables docker-compose ;;
    shell) echo shellcheck clang-format-19 ansible-lint git apt-utils dpkg-dev gpg gpg-agent ;;
    fresh-container | long-debian) echo "$E2E_PACKAGES" podman runc ;;
    slow-e2e) echo "$E2E_PACKAGES" "$LONG_TEST_PACKAGES" ;;
    bench) echo "$E2E_PACKAGES" "$BENCH_PACKAGES" ;;
    installer) echo "$E2E_PACKAGES" bats ;;
    long-e2e) echo "$E2E_PACKAGES" "$LONG_TEST_PACKAGES" "$LONG_WEB_PACKAGES" chromium python3-pip ;;
    web) echo "$E2E_PACKAGES" chromium-headless-shell python3-pip ;;
    slow-web) list_packages web && echo "$LONG_WEB_PACKAGES" ;;
    timed | *interop) echo "$E2E_PACKAGES" chromium ;;
    *) echo "$E2E_PACKAGES" ;;
  esac
}

# Prints the reason and fails if the machine permits no part of the stage. In other stages, single tests are skipped.
check_abilities() { # stage
  case $1 in
    installer | full-deb | debian-tree) tests/lib/abilities mounts netns users containers ;;
    restricted | fresh-booted) tests/lib/abilities mounts netns users sysctl userns cgroups containers loop priority ptrace ipv6 ;;
    postgres | *chaos) tests/lib/abilities mounts netns users ;;
    bench | sabotage*) tests/lib/abilities mounts netns users containers cgroups loop ;;
    *) ! contains "$BOOT_MACHINES" "$1" || tests/lib/abilities mounts netns users containers cgroups ;;
  esac
}

# Prints why the stage cannot run here, if there is a reason.
find_obstacle() { # stage
  check_abilities "$1" || return 0
  if contains "$NEED_GIT" "$1" && ! has_commit HEAD; then
    echo "needs a git checkout"
  elif [ "$1" = postgres-versions ] && ! has micromamba; then
    echo "needs micromamba"
  elif is_root; then
    return 0
  elif contains "$NEED_ROOT" "$1"; then
    echo "needs root"
  elif [ "$1" = web-lint ] && ! has npm; then
    echo "needs npm"
  elif has dpkg-query; then
    # shellcheck disable=SC2046 # a list of words
    packaging/apt-packages.sh $(list_packages "$1") 2>&1 | sed 's/^packages: //'
  fi
}

# Every stage needs these. Without root, this fails and names the missing ones.
# shellcheck disable=SC2086 # a list of words
install_build_packages() {
  has dpkg-query || return 0
  if is_root; then
    tests/lib/install-packages $BUILD_PACKAGES $PROBE_PACKAGES
  else
    packaging/apt-packages.sh $BUILD_PACKAGES
  fi
}

install_node() { { has node && has npm; } || tests/lib/install-packages nodejs npm; }
# Go 1.21 and later download the release that go.mod names. With an older one, the interop stage skips Go's rows.
install_go() {
  local version
  ! has go || return 0
  apt-get update -qq || true # an unrelated repository may be dead
  version=$(LC_ALL=C apt-cache policy golang-go | sed -n 's/^  Candidate: \([0-9].*\)/\1/p')
  ! dpkg --compare-versions "${version#*:}" ge 1.21~ || tests/lib/install-packages golang-go
}
# Debian has no ruff, and its mypy is old.
install_python_linters() {
  [ -x build/tools/bin/ruff ] ||
    python3 -m pip install -q --root-user-action ignore --no-compile --target build/tools ruff==0.17.7 mypy==2.4.1
}

# Downloads what the selected stages need, so that a registry that is down fails the run at once, and as this stage.
stage_download() {
  local stage
  is_root || return 0
  # shellcheck disable=SC2046 # a list of words
  tests/lib/install-packages $(for stage in $selected; do list_packages "$stage"; done | tr ' ' '\n' | sort -u) || return 1
  if wants lint tidy deep-tidy; then
    install_python_linters || return 1
  fi
  if wants lint web-lint web slow-web timed long-e2e bench; then
    install_node && use_node build/node 20.19 && make -s web/node_modules/.from-lock.json || return 1
  fi
  if wants web long-e2e; then
    make -s site-tools || return 1
  fi
  if wants peers interop long-interop bench; then
    install_node && install_go && tests/interop/run --download || return 1
  fi
  if wants e2e asan-e2e long-e2e; then
    install_node && (cd tests/e2e/openrpc && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error) || return 1
  fi
  if wants e2e asan-e2e timed slow-e2e long-e2e; then
    tests/lib/prometheus build || return 1
    has go || tests/lib/install-packages golang-go || return 1
    (cd tests/linearizable && go mod download) || return 1
  fi
}

# This is apart from the other downloads, because it takes minutes and the lints do not need it.
# With P2POS_CACHE, new checkouts share the tree for three days. After that, Debian may have replaced its packages.
stage_debian_tree() {
  local kept
  [ -n "${P2POS_CACHE:-}" ] || { tests/packages --download trixie; return; }
  kept=$P2POS_CACHE/trees/$(cat tests/lib/machines.bash packaging/apt-packages.sh | hash_input)
  mkdir -p "$P2POS_CACHE/trees" build/machines &&
    find "$P2POS_CACHE/trees" -mindepth 1 -maxdepth 1 -mtime +2 -exec rm -rf --one-file-system {} + || return 1
  if [ -d "$kept" ] && [ ! -d build/machines/trixie ]; then
    cp -a "$kept"/trixie{,.loaded} build/machines || return 1
  fi
  tests/packages --download trixie || return 1
  [ -d "$kept" ] || { mkdir "$kept.$$" && cp -a build/machines/trixie{,.loaded} "$kept.$$" && mv -T "$kept.$$" "$kept"; }
}
