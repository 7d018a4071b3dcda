#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Checks that the lints find seeded mistakes in a small tree without .git. Where git is installed, the tree is inside
# another repository that ignores it, like an unpacked source archive.
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
outer=$(mktemp -d)
trap 'rm -rf "$outer"' EXIT
LICENCE='/* SPDX-License-Identifier: Apache-2.0 */'
PAGE=missing # without its suffix, so that this script does not cite it
bad=0

write_file() { # path, lines
  mkdir -p "$(dirname "$1")"
  printf '%s\n' "${@:2}" >"$1"
}
expect() { # exit code, pattern of the whole output, command
  local output code=0
  output=$("${@:3}" 2>&1 </dev/null) || code=$?
  # shellcheck disable=SC2053 # it is a pattern
  [[ $code != "$1" || $output != $2 ]] || return 0
  printf 'selftest: %s: expected exit code %s and "%s", got %s and:\n%s\n' "${*:3}" "$1" "$2" "$code" "$output"
  bad=1
}

! command -v git >/dev/null || env -u GIT_DIR git init -q "$outer"
echo '*' >"$outer/.gitignore"
mkdir -p "$outer"/tree/{tests/lint,config,daemon,cli}
cd "$outer/tree"
cp "$root"/tests/lint/{{sources,newer,words,headers,arrows,python,tidy}.sh,lookups.txt,ruff.toml,clang-tidy.yml} tests/lint
# The examples in its text cite pages that this tree lacks, so it goes where no lint reads it.
install -D "$root/tests/lint/cites.py" build/lint/cites.py
write_file tests/lint/exempt.txt proto/base/old.c
for file in proto/base/{old.c,new.c,new.h}; do write_file "$file" "$LICENCE"; done
for file in {build,web/node_modules,.venv}/util.c; do write_file "$file" "$PAGE.md"; done

expect 0 proto/base/new.c tests/lint/newer.sh '*.c'
expect 1 '*no file matches*' tests/lint/newer.sh '*.none'
expect 0 'cites: *' python3 build/lint/cites.py
for lint in words headers arrows; do expect 0 "$lint: *" "tests/lint/$lint.sh"; done

echo tests/e2e/test_old.py >>tests/lint/exempt.txt
write_file tests/e2e/test_old.py
write_file tests/e2e/lease/test_a.py 'from test_old import Server' 'from p2pos import long_test  # unlike test_b'
expect 0 'arrows: *' tests/lint/arrows.sh
write_file tests/e2e/web/test_a.py 'import test_b as b' '    from test_c import Case' 'from lease import test_d'
expect 1 '*:1: imports * test_b;*:2: imports * test_c;*:3: imports * test_d;*test_a.py: two test files *' tests/lint/arrows.sh
rm -r tests/e2e
write_file tests/lint/exempt.txt proto/base/old.c

write_file proto/lease/value/a.c '#include "proto/lease/'{internal,value/values_private,grant/voter}'.h"'
expect 0 'arrows: *' tests/lint/arrows.sh
while read -r file header; do
  write_file "$file" "#include \"proto/$header\""
  expect 1 "$file:1:*" tests/lint/arrows.sh
  rm "$file"
done <<END
proto/lease/grant/holder.c lease/grant/voter_private.h
proto/lease/grant/view.c lease/grant/watch_private.h
proto/lease/leases.c lease/grant/acquisition_private.h
proto/lease/value/b.c lease/voters/voters_private.h
proto/lease/value/b.c membership/members.h
proto/lease/value/values.h lease/value/values_private.h
daemon/a.c lease/grant/voter.h
daemon/a.c lease/internal.h
END
rm -r proto/lease

rm proto/base/old.c
expect 1 '*old.c does not exist*' tests/lint/newer.sh '*.c'
write_file proto/base/new.h "$LICENCE" 'size_t count(void);'
write_file proto/base/new.c "$LICENCE" '#include <stddef.h>' '#include "proto/base/new.h"'
expect 1 '*new.h*does not compile alone' tests/lint/headers.sh
write_file proto/base/new.h "$LICENCE"
write_file proto/base/util.c "/* $PAGE.md */" '#include "daemon/node.h"' 'strcpy(a, b);'
expect 1 'proto/base/util.c: no licence line' tests/lint/headers.sh
expect 1 '*util.c:1: there is no *' python3 build/lint/cites.py
expect 1 '*util.c:2: * may not include *' tests/lint/arrows.sh
expect 1 '*util.c:3:*forbidden call*a name that says nothing' tests/lint/words.sh
write_file cli/supervisor/loop.c 'void print_view(void)' ' out_text(v, "a");' 'bool holds(void)' ' out_number(v, "a");'
expect 1 '*forbidden call?cli/supervisor/loop.c:4:*decode the reply with proto/view*' tests/lint/words.sh
for file in cli/{cmd/new.c,cmd/old.c,ui/view.c}; do
  write_file "$file" 'int pass_on(void)' ' out_text(v, "a");' 'bool is_drained(void)' ' json_object_get(v, "draind_at");'
done
echo cli/cmd/old.c >>tests/lint/exempt.txt
echo cli/cmd/new.c pass_on >>tests/lint/lookups.txt
expect 0 'cli/cmd/new.c:4?cli/supervisor/loop.c:4' sh -c 'tests/lint/words.sh | grep proto/view | cut -d: -f1,2 | sort'
write_file proto/base/count.c 'a >= members_quorum(n);' 'snapshot_quorum(s) > a;' 'size_t q = leases_quorum(l);'
expect 1 '*count.c:1:*count.c:2:*count.c:3:*count with proto/p2pos/quorum.h*' tests/lint/words.sh

# shellcheck disable=SC2317,SC2329 # expect calls it
read_view() { # member
  write_file build/view.h 'struct view_outage {' $'\tVIEW_OF(Outage);' $'\t'"$1" '};'
  awk -f "$root/proto/view/readers.awk" "$root"/proto/rpc/results_*.c build/view.h
}
expect 0 '*v.down_ms = *"down_ms", VIEW_REQUIRED*' read_view 'int64_t down_ms;'
expect 1 "*view.h:3: the schema has no field 'downtime'*" read_view 'int64_t downtime;'
expect 1 "*view.h:3: 'reason' cannot hold a field of the type text*" read_view 'int64_t reason;'

# Stubs stand in for ruff and mypy, which the quick tier does not install.
write_file new.py
mkdir "$outer/bin"
ln -s "$(command -v dirname)" "$outer/bin"
lint_python=(env "PATH=$outer/bin" tests/lint/python.sh "$(tests/lint/newer.sh '*.py' 2>/dev/null || true)")
expect 0 'skipped ruff: *skipped mypy: *as root' "${lint_python[@]}"
for tool in ruff mypy; do
  write_file "$outer/bin/$tool" '#!/bin/sh' "echo $tool rejects \"\$*\"; exit 1"
  chmod +x "$outer/bin/$tool"
  expect 1 "*$tool rejects * new.py*" "${lint_python[@]}"
  rm "$outer/bin/$tool"
done

# This clang-tidy has a finding whenever the file `finding` exists, so a pass then comes from the cache.
# shellcheck disable=SC2016 # for the stub
write_file "$outer/bin/clang-tidy" '#!/bin/sh' '[ "$1" = --version ] || ! cat finding'
chmod +x "$outer/bin/clang-tidy"
lint_c=(env "PATH=$outer/bin:$PATH" "P2POS_CACHE=$outer/cache" TIDY_FLAGS=-I. tests/lint/tidy.sh proto/base/new.c)
for input in proto/base/new.{c,h} tests/lint/clang-tidy.yml; do
  expect 0 '' "${lint_c[@]}"
  write_file finding wrong
  expect 0 '' "${lint_c[@]}"
  echo >>"$input"
  for _ in 1 2; do expect 1 wrong "${lint_c[@]}"; done
  rm finding
done

if command -v clang-format-19 >/dev/null && command -v git >/dev/null; then
  mkdir "$outer/format" && cd "$outer/format" && cp "$root/.clang-format" .
  unset GIT_DIR GIT_INDEX_FILE GIT_WORK_TREE
  write_file old.c 'int  old;'
  git init -q && git add . && git -c user.name=test -c user.email=test@localhost commit -q --no-gpg-sign -m base
  format=(env FORMAT_BASE=HEAD python3 "$root/tests/lint/format.py")
  git mv old.c renamed.c
  expect 0 'format: * clean (0)' "${format[@]}" --check
  write_file new.h 'int  new;'
  expect 1 'new.h: is not formatted*' "${format[@]}" --check
  git add new.h
  expect 1 'new.h: is not formatted*' "${format[@]}" --check
  expect 0 '*new.h*' "${format[@]}"
  expect 0 'format: * clean (1)' "${format[@]}" --check
fi

[ "$bad" -eq 0 ] && echo "selftest: the lints find the seeded mistakes"
exit "$bad"
