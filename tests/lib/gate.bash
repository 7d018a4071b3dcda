# SPDX-License-Identifier: Apache-2.0
# gate.bash: remembers which stages of `tests/run --release` have passed, and on which commit.
# shellcheck shell=bash disable=SC2154 # tests/run sets the selection

gate_dir=build/gate
gate_commit="" # empty in other runs

is_gate() { [ -n "$gate_commit" ]; }
# Some stages test the working tree and others a clone, so both must be the same.
is_at_gate_commit() {
  local changes
  changes=$(git status --porcelain --untracked-files=normal) || return 1
  [ -z "$changes" ] && [ "$(git rev-parse HEAD)" = "$gate_commit" ]
}

begin_gate() {
  local stage
  if [ ! -e .git ] || ! gate_commit=$(git rev-parse HEAD) || ! is_at_gate_commit; then
    echo "tests/run: --release needs a git checkout without uncommitted changes" >&2
    return 1
  fi
  # These would select fewer seeds, or other programs.
  unset SEEDS LEASE_SEEDS SAMPLE NODES MEMBERS BUILD LIBRARIES P2POS_BUILD P2POS_OLDER P2POS_CACHE
  # Each version gets new seeds, but a further commit cannot avoid one that has failed.
  export P2POS_SEED=$((16#$(sha256sum VERSION | cut -c 1-7)))
  for stage in $selected; do
    is_pass_valid "$stage" || rm -rf "${gate_dir:?}/$stage"
  done
  mkdir -p "$gate_dir"
}

# A pass stays valid until a commit changes a file that the stage may depend on. The first two stages prepare the
# machine, so they always run.
is_pass_valid() { # stage
  local commit unrelated pages
  ! contains "download build" "$1" || return 1
  commit=$(cat "$gate_dir/$1/commit" 2>/dev/null) || return 1
  read -ra unrelated <<<"$(list_unrelated_files "$1")"
  git diff --quiet "$commit" "$gate_commit" -- . "${unrelated[@]/#/:!}" 2>/dev/null || return 1
  mapfile -t pages < <(list_pages "$1")
  [ "${#pages[@]}" -eq 0 ] || git diff --quiet "$commit" "$gate_commit" -- "${pages[@]}"
}

# Prints the commit of the stage's valid pass, or else HEAD.
find_tested_commit() { # stage
  { is_gate && cat "$gate_dir/$1/commit" 2>/dev/null; } || git rev-parse HEAD
}

# Fails unless the stage has passed before.
restore_pass() { # stage
  [ -d "$gate_dir/$1" ] && mkdir -p "$P2POS_RESULTS" && cp -R "$gate_dir/$1/results/." "$P2POS_RESULTS" &&
    echo "passed earlier, on $(cut -c 1-8 "$gate_dir/$1/commit"), in $(cat "$gate_dir/$1/time")" >"$log_dir/$1.time"
}

save_pass() { # stage
  local new=$gate_dir/$1.new
  is_at_gate_commit && python3 tests/lib/report.py passed && rm -rf "$new" && mkdir "$new" &&
    cp -R "$P2POS_RESULTS" "$new/results" && cp "$log_dir/$1.time" "$new/time" &&
    echo "$gate_commit" >"$new/commit" && mv -T "$new" "$gate_dir/$1"
}

print_gate_verdict() {
  local stage missing=""
  for stage in $selected; do [ -d "$gate_dir/$stage" ] || missing+=" $stage"; done
  if ! is_at_gate_commit; then
    echo "release gate: FAILED, because the checkout has changed during the run"
    return 1
  elif [ -n "$missing" ]; then
    echo "release gate: FAILED; these stages have not passed:$missing"
    return 1
  fi
  echo "release gate: $gate_commit has passed"
}
