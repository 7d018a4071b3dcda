# SPDX-License-Identifier: Apache-2.0
# Booted Debian machines with the package that `tests/packages SUITE` last built, for following a guide. Their network
# has no way out. The script sets these variables, and then calls prepare_machines.
# shellcheck source=tests/lib/machines.bash
. tests/lib/machines.bash

SUITE=
MACHINES=    # their names; the number in a name is the last part of its address
PACKAGES=    # to install beside p2pos
INITIAL_DEB= # to install instead of that package
FROM_BUILD=  # if set, `make install` takes the place of a package
LOGS=        # a command that shows a machine's logs after a failure
GUIDE=       # the page
GUIDE_EDITS= # a sed script that fills in its placeholders
PATIENCE=${P2POS_PATIENCE:-120}
trees=$PWD/build/machines

say() { printf '%s: %3s s  %s\n' "${0##*/}" "$SECONDS" "$*"; }
on() { inside "$1" "cd /; set -e; $2"; }
die() {
  local m
  for m in $MACHINES; do
    on "$m" "$LOGS" || true
  done
  machines_die "FAILED: $*"
}
wait_for() { # what, command…
  local what=$1 until=$((SECONDS + PATIENCE))
  shift
  until "$@" >/dev/null 2>&1; do
    [ "$SECONDS" -lt "$until" ] || die "timed out waiting until $what"
    sleep 0.5
  done
}

# A script can replace this. It runs with the network of this machine.
extend_image() { :; } # root

# The build is linked against this machine's libraries, some of which have another name in a later Debian.
install_build() { # root
  local library
  make -rs ${P2POS_CC:+"CC=$P2POS_CC"} install DESTDIR="$1" >/dev/null
  for library in $(ldd build/{p2posd,p2posctl,p2pos-supervisor} | awk '$2 == "=>" { print $3 }' | sort -u); do
    chroot "$1" test -e "$library" || cp -L "$library" "$1$library"
  done
  tree_inside "$1" 'ldconfig && systemd-sysusers && systemd-tmpfiles --create p2pos.conf' 2>/dev/null
}

# Installs the packages once, into a layer that all machines share.
make_image() {
  local root deb=/root/p2pos.deb
  machine_make image "$trees/$SUITE"
  machine_prepare_apt image
  root=$(machine_root image)
  if [ -n "$FROM_BUILD" ]; then deb=; else cp "${INITIAL_DEB:-$trees/$SUITE.deb}" "$root$deb"; fi
  tree_inside "$root" "apt-get install -y -qq --no-install-recommends $PACKAGES $deb" \
    >"$machines_dir/output" 2>&1 </dev/null || machines_die "cannot install the packages: $(tail -n 20 "$machines_dir/output")"
  [ -z "$FROM_BUILD" ] || install_build "$root"
  extend_image "$root"
  rm "$root/usr/sbin/policy-rc.d"
  umount "$root"
}

make_network() {
  local m
  mkdir -p /run/netns
  mount -t tmpfs tmpfs /run/netns
  ip link add switch up type bridge
  for m in $MACHINES; do
    ip netns add "$m"
    ip link add "$m" up master switch type veth peer name host0 netns "$m"
    ip -n "$m" address add "10.77.6.${m##*[a-z]}/24" dev host0
    ip -n "$m" link set lo up
    ip -n "$m" link set host0 up
  done
}

boot() { machine_start "$1" "/run/netns/$1" --link-journal=no --capability=CAP_NET_ADMIN; }

# Runs the block of the guide that begins with this comment.
follow_guide() { # name, comment
  local block
  block=$(sed -n "/^# $2/,/^\`\`\`/p" "$GUIDE" | sed "\$d; $GUIDE_EDITS; s/192[.]0[.]2[.]/10.77.6./g")
  [ -n "$block" ] || die "the guide has no block '$2'"
  if [ -n "${ON_TERMINAL:-}" ]; then
    install tests/lib/answer-prompts "$(machine_root "$1")/root/"
    echo "$block" >"$(machine_root "$1")/root/block"
    block='/root/answer-prompts ". /root/block"'
  fi
  on "$1" "$block" >"$machines_dir/output" 2>&1 || die "$2, on $1: $(cat "$machines_dir/output")"
}

# The same for a block that asks questions.
follow_guide_on_terminal() { ON_TERMINAL=1 follow_guide "$@"; }

clean_up() {
  local m
  for m in "${!machine_process[@]}"; do machine_halt "$m" 2>/dev/null; done
  for m in "${!machine_process[@]}"; do machine_off "$m"; done
  for m in image $MACHINES; do umount --lazy "$(machine_root "$m")" 2>/dev/null || true; done
  rm -rf "$machines_dir"
}

# Starts the script again in new namespaces, and returns only there.
prepare_machines() { # arguments of the script
  machines_need
  [ -d "$trees/$SUITE" ] || machines_die "there is no base tree for $SUITE; run: tests/packages --download $SUITE"
  [ -n "$FROM_BUILD" ] || [ -f "$trees/$SUITE.deb" ] ||
    machines_die "there is no package for $SUITE; run: tests/packages --quick $SUITE"
  # The packages are installed with this machine's network. The second step has its own.
  case ${P2POS_GUIDE_STEP:-} in
    '')
      P2POS_GUIDE_STEP=image machines_enclosed "$0" "$@"
      exit
      ;;
    image) machines_dir=$(mktemp -d /var/tmp/p2pos-guide.XXXXXX) ;;
    guide) machines_dir=$P2POS_GUIDE_DIR ;;
  esac
  trap clean_up EXIT
  trap 'exit 1' INT TERM HUP
  if [ "$P2POS_GUIDE_STEP" = image ]; then
    make_image
    P2POS_GUIDE_STEP=guide P2POS_GUIDE_DIR=$machines_dir exec unshare --net "$0" "$@"
  fi
  make_network
}
