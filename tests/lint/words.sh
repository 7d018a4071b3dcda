#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Calls and words that do not belong in the tree: unbounded string functions, promises of work,
# files too long to hold one idea.
set -u
cd "$(dirname "$0")/../.." || exit 1
bad=0
found() {
  [ -n "$1" ] || return 0
  echo "$1" | sed "s|\$|   <- $2|"
  bad=1
}
all=$(tests/lint/sources.sh '*.[ch]') || exit 1
src=$(echo "$all" | grep -E '^(proto|config|daemon|cli)/')
# Commands and the supervisor decide on the structs of proto/view, in which a misspelt field does not compile. Only
# functions that print, and the places in lookups.txt, may look a field up by name. The supervisor may also read its
# service file and its own flag "changed".
find_lookups() {
  # shellcheck disable=SC2016 # an awk program
  echo "$src" | grep '^cli/' | grep -vxFf tests/lint/exempt.txt | xargs -r awk '
    FILENAME ~ /\.txt$/ {
      if (NF == 1) listed[$1]
      for (i = 2; i <= NF; i++) listed[$1, $i]
      next
    }
    FNR == 1 { name = ""; folder = FILENAME; sub(/[^\/]*$/, "", folder); is_supervisor = folder ~ /^cli\/(supervisor|cmd\/service\/[a-z]+)\// }
    /^[a-z_].*\(/ { name = $0; sub(/^__attribute__.*\)\) /, "", name); sub(/\(.*/, "", name); sub(/.*[ *]/, "", name) }
    (folder in listed) || (FILENAME in listed) || ((FILENAME, name) in listed) { next }
    is_supervisor && (name ~ /^print_/ || /definition\.json|"changed"/) { next }
    !is_supervisor && name ~ /(^|_)(print|show|describe|format|note|warn)(_|$)/ { next }
    /(json_object_get|jsontext_get|json_unpack|out_text|out_number|out_name)\(/ { print FILENAME ":" FNR ":" $0 }
  ' tests/lint/lookups.txt || echo 'cannot check the lookups'
}
# The size of a quorum may be returned, or stored in a field for display. It may not be compared, or kept in a variable.
find_own_counts() {
  call='(members|snapshot|leases)_quorum\('
  size="($call|node_facts_quorum\()"
  echo "$src" | grep -vx proto/p2pos/quorum.c |
    xargs -r grep -HnE " ([<>]=?|[=!]=) $size|${size}[^;]*\) ([<>]=?|[=!]=) |size_t .* = $call"
}
# shellcheck disable=SC2086 # the file names are words
{
  found "$(grep -nE '\b(strcpy|strcat|sprintf|vsprintf|gets|strtok|atoi|atol|alloca|system|popen)\(' $src)" 'forbidden call'
  found "$(grep -nE '\bjson_object_((get|set|del)n|iter_key_len|keylen)' $all)" 'needs Jansson 2.14; use proto/base/jsontext.h'
  found "$(grep -nE '\b(TODO|FIXME|XXX|HACK)\b' $src)" 'a promise instead of work'
  found "$(grep -nE '[^_a-z](malloc|calloc|realloc|strdup)\(' $src | grep -vE '(sodium_|json_|x)(malloc|calloc|realloc|strdup)' | grep -v '^proto/base/mem.c')" 'use proto/base/mem.h'
  found "$(grep -lE '.' $src | xargs wc -l | awk '$2 != "total" && $1 > 700 { print $2 ": " $1 " lines" }')" 'look for the second idea'
}
found "$(find_own_counts)" 'count with proto/p2pos/quorum.h'
found "$(echo "$src" | grep '^proto/membership/.*c$' |
  xargs -r grep -HnE '\b(reset_(is_[a-z]+|refuses|verify)|admin_proof_(check|verify|period)|snapshot_(check|proof_now))\(')" \
  'ask proto/trust'
found "$(find_lookups)" 'decode the reply with proto/view'
found "$(echo "$all" | grep -E '(^|/)(utils?|common|helpers?|manager|misc)\.[ch]$')" 'a name that says nothing'
[ "$bad" -eq 0 ] && echo "words: nothing forbidden"
exit "$bad"
