# SPDX-License-Identifier: Apache-2.0
# A machine to throw away: this one's file systems under an overlay, with processes, network and
# mounts of its own, in which root may do what it likes. No systemd runs there.

repo=$(cd "$BATS_TEST_DIRNAME/../.." && pwd)
patience=${P2POS_PATIENCE:-60}

# Once a run: the directory that --offline takes, without the libraries, which are here.
make_material() {
  "$repo/tests/lib/abilities" mounts netns users containers >&2 || return 1
  local new=$BATS_FILE_TMPDIR/material tree=$BATS_FILE_TMPDIR/tree
  [ ! -d "$BATS_SUITE_TMPDIR/material" ] || return 0
  "$repo/packaging/offline.sh" --build "${P2POS_BUILD:-build}" --no-packages "$new" >/dev/null
  (cd "$new" && sha256sum -c --quiet SHA256SUMS)
  cp -a "$new" "$BATS_SUITE_TMPDIR/complete"
  # Every installation hashes, unpacks and copies the programs, and three quarters of them are debug information.
  mkdir "$tree"
  tar -xzf "$new"/p2pos-*.tar.gz -C "$tree"
  strip -g "$tree"/bin/p2pos{d,ctl} "$tree/libexec/p2pos/p2pos-supervisor"
  # It also starts several processes for each file and each dependency. See use_complete_material.
  rm -r "$tree"/share/{doc/p2pos/docs,p2pos/ansible}
  echo libc6 >"$tree/share/doc/p2pos/depends"
  tar -czf "$new"/p2pos-*.tar.gz -C "$tree" .
  (cd "$new" && sha256sum install.sh p2pos-*.tar.gz >SHA256SUMS)
  mv "$new" "$BATS_SUITE_TMPDIR/material"
}

machine_start() {
  machine=$BATS_TEST_TMPDIR/machine
  mkdir -p "$machine"/{up,work,root}
  mkfifo "$machine/ready"
  unshare --mount --net --pid --uts --fork --kill-child bash -eu "$BATS_TEST_DIRNAME/machine-init" \
    "$machine" "$BATS_SUITE_TMPDIR/material" >"$machine/log" 2>&1 3>&- &
  machine_unshare=$!
  local is_ready=yes
  wait_for_line "$machine/ready" || is_ready=no
  if ! machine_pid=$(pgrep -P "$machine_unshare") || [ "$is_ready" = no ]; then
    cat "$machine/log" >&2
    return 1
  fi
}
# Opening a FIFO only for reading would block forever if its writer has failed.
wait_for_line() { read -rt "$patience" _ <>"$1"; }

machine_stop() {
  [ -n "${machine_pid:-}" ] || return 0
  # Its first process takes all others with it; unshare itself only waits for that.
  kill -KILL "$machine_pid"
  wait "$machine_unshare" 2>/dev/null || true
}

# Runs a command in the machine, without a terminal.
inside() {
  setsid --wait nsenter --target "$machine_pid" --mount --net --pid --uts --root -- \
    /usr/bin/env -i -C /root HOME=/root LANG=C.UTF-8 "PATH=/usr/local/stubs:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" \
    "$@" 3>&-
}
# The same for a line of shell, with words for it.
shell() { inside /bin/bash -euc "$1" bash "${@:2}"; }

# Gives the machine the directory as offline.sh wrote it, with the manual, the Ansible role and all dependencies.
use_complete_material() { tar -c -C "$BATS_SUITE_TMPDIR/complete" . | inside tar -x -C /mnt; }

# The installer as it came with the directory.
install_sh() { inside /mnt/install.sh "$@"; }
offline() { install_sh --offline /mnt "$@"; }

# A program that comes before the real one.
stub() { # name, with the script on standard input
  inside mkdir -p /usr/local/stubs
  inside tee "/usr/local/stubs/$1" >/dev/null
  inside chmod 755 "/usr/local/stubs/$1"
}

# Lists the files that the machine has written below /etc and /var, from the upper layer of its overlay. The lower layer
# is the host's file system, which unrelated services may change at any time.
list_written() { # format of find
  (cd "$machine/up" && find . -regextype egrep -regex '\./(etc|var/(lib|cache|log))(/.*)?' -printf "$1")
}
# What lies where the installer may write, with times and sizes: equal before and after what changes
# nothing. What the daemon itself writes is left out.
traces() {
  {
    inside find /usr/local /opt /root /run \( -path /usr/local/stubs -o -path '/run/p2pos*' -o -path /run/mount \) \
      -prune -o -printf '%y %m %U:%G %s %t %p\n'
    list_written '%y %m %U:%G %s %t /%P\n' | grep -vE ' /var/(lib/p2pos/|log)'
  } | sort
}
# The same by name, with owners and modes: equal before coming and after going.
names() {
  inside find /usr/local /opt /root /run -path /usr/local/stubs -prune -o \
    ! -path /run/p2pos-install.lock -printf '%y %m %U:%G %p\n' | sort
  # A file that was only rewritten has the same entry on the host.
  comm -23 <(list_written '%y %m %U:%G /%P\n' | sort) \
    <(list_written '/%P\0' | xargs -0 sh -c 'find "$@" -maxdepth 0 -printf "%y %m %U:%G %p\n"' - 2>/dev/null | sort)
  inside sort /etc/passwd /etc/group
}

# What must hold, told when it does not.
holds() { # sentence, command…
  local what=$1
  shift
  "$@" || {
    echo "not so: $what" >&2
    echo "status ${status:-}, output:" >&2
    printf '%s\n' "${output:-}" >&2
    return 1
  }
}
exits() { holds "exit code $1" test "$status" -eq "$1"; }
says() { holds "says: $1" grep -qF -- "$1" <<<"$output"; }
says_not() { ! grep -qF -- "$1" <<<"$output" || holds "does not say: $1" false; }
says_one_line() { holds "one line" test "$(wc -l <<<"$output")" -eq 1; }
# A value of the last line, which is JSON: `result changed`.
result() { tail -n 1 <<<"$output" | /usr/bin/python3 -S -c 'import json, sys
value = json.load(sys.stdin)
for key in sys.argv[1].split("."): value = value[key]
print(json.dumps(value) if isinstance(value, bool) else value)' "$1"; }
