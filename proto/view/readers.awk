# SPDX-License-Identifier: Apache-2.0
# Prints the readers of the views in one header. Its arguments are proto/rpc/results_*.c, and then that header.
# README.md explains the notation. A member that does not match the schema stops the build.

function fail(text) {
  printf "%s:%d: %s\n", FILENAME, FNR, text >"/dev/stderr"
  exit 1
}

function emit(line) { body = body "\t" line "\n" }

# Returns the declaration that has the field: `owner`, one that it includes, or "".
function find_owner(owner, key,    list, n, found) {
  if ((owner, key) in types) return owner
  for (n = split(includes[owner], list, " "); n > 0 && !found; n--) found = find_owner(list[n], key)
  return found
}

# Sets `type` and `presence`. A field is optional unless each of `owners` requires it. Returns false if none has it.
function find_field(owners, key,    list, n, owner, is_optional, is_nullable) {
  type = ""
  for (n = split(owners, list, " "); n > 0; n--) {
    owner = find_owner(list[n], key)
    if (!owner || (owner, key) in optional) is_optional = 1
    if (owner) type = types[owner, key]
    if (sub(/\|null$/, "", type)) is_nullable = 1
  }
  presence = is_optional ? "VIEW_OPTIONAL" : is_nullable ? "VIEW_NULLABLE" : "VIEW_REQUIRED"
  return type != ""
}

# Sets `kind`, `reader` and `args` for the field at `path`, and returns the expression that reads it.
function read_field(path,    owners, step) {
  owners = view_types; reader = "&r"; kind = "self"
  if (path == ".") return "r.object"
  if (split(path, step, ".") == 2) {
    if (!find_field(owners, step[1])) fail("the schema has no field '" step[1] "' in " owners)
    owners = type; reader = "&in_" step[1]; path = step[2]
    if (!opened[view, reader]++)
      emit("const struct view_reader in_" step[1] " = view_open_field(&r, \"" step[1] "\", " presence ");")
  }
  if (!find_field(owners, path)) fail("the schema has no field '" path "' in " owners)
  key = "\"" path "\""; args = reader ", " key ", " presence
  kind = type in texts || type == "text" ? "text" : type ~ /^u?int$/ ? "number" : type == "bool" ? "flag" : \
    type ~ /^\[/ ? "array" : "object"
  return kind == "object" ? "view_open_field(" args ").object" : "view_read_" kind "(" args ")"
}

function emit_array(name, item) {
  emit("v." name " = (__typeof__(v." name "))xcalloc(view_read_count(" args ") + 1, sizeof(*v." name "));")
  emit("for (size_t i = 0, n = view_read_count(" args "); i < n; i++)\n\t\tv." name "[i] = " item ";")
}

# `c_type` has no spaces before its stars. `source` is the argument of FROM().
function emit_member(c_type, name, source,    side, value, inner) {
  split(source, side, / == /)
  value = read_field(side[1])
  inner = c_type; gsub(/^(struct view_|enum (view_)?)|\*/, "", inner)
  if (c_type == "bool" && kind == "text" && side[2] ~ /^"/) value = "view_is_same(" value ", " side[2] ")"
  else if (c_type == "bool" && kind == "flag" && side[2] == "false")
    value = "!" value " && view_has_value(" reader ", " key ")"
  else if (side[2] != "") fail("cannot compare '" side[1] "' with " side[2])
  else if (c_type == "bool" && kind == "number") value = "((void)" value ", view_has_value(" reader ", " key "))"
  else if (c_type == "bool") value = kind == "flag" ? value : value " != NULL"
  else if (c_type ~ /^(u?int64|size)_t$/ && kind == "number") value = "(" c_type ")" value
  else if (c_type ~ /^(u?int64|size)_t$/ && kind == "array") value = "(" c_type ")view_read_count(" args ")"
  else if (c_type ~ /^enum / && kind == "text") value = "view_parse_" inner "(" value ")"
  else if (c_type ~ /json_t\*$/ && kind ~ /self|array|object/) value = "(" c_type ")" value
  else if (c_type == "struct view_" inner && kind == "self") value = "read_" inner "(r)"
  else if (c_type == "struct view_" inner && kind == "object") value = "read_" inner "(view_open_field(" args "))"
  else if (c_type == "struct view_" inner "*" && kind == "array")
    return emit_array(name, "read_" inner "(view_open_item(" reader ", " key ", i))")
  else if (c_type == "const char**" && kind == "array")
    return emit_array(name, "view_read_text_item(" reader ", " key ", i)")
  else if (c_type != "const char*" || kind != "text") fail("'" name "' cannot hold a field of the type " type)
  if (c_type == "json_t*" && name == "json") { value = "json_incref(" value ")"; has_reference[view] = 1 }
  if (c_type ~ /^enum /) printf "\n%s view_parse_%s(const char *name);\n", c_type, inner
  emit("v." name " = " value ";")
}

function emit_members(line,    base, list, n, i, name, source, stars) {
  if (!match(line, /^(const |enum |struct )*[a-z0-9_]+ /) || !sub(/;$/, "", line)) fail("expected a declaration")
  base = substr(line, 1, RLENGTH - 1)
  n = split(substr(line, RLENGTH + 1), list, /, /)
  for (i = 1; i <= n; i++) {
    name = stars = source = list[i]
    sub(/[^*].*/, "", stars); gsub(/^\*+| .*/, "", name)
    if (!gsub(/.* FROM\(|\)$/, "", source)) {
      source = name == "json" ? "." : name
      if (!find_field(view_types, source)) sub(/^(is|has)_/, "", source)
    }
    emit_member(base stars, name, source)
  }
}

# ---- the schema ----

FILENAME ~ /\.c$/ {
  split($1 $2, word, /[(),]/)
  if (word[1] ~ /^(TYPE|RESULT|EVENT)$/) declaration = (word[1] == "EVENT" ? "event." : "") word[2]
  if (word[1] ~ /^(ENUM|STRING)$/) texts[word[2]] = 1
  if (word[1] == "INCLUDE") includes[declaration] = includes[declaration] " " word[2]
  if (word[1] ~ /^(FIELD|ADDED|OPTIONAL)$/) types[declaration, word[2]] = word[3]
  if (word[1] ~ /^(ADDED|OPTIONAL)$/) optional[declaration, word[2]] = 1
  next
}

# ---- the header ----

FNR == 1 { printf "/* Generated from %s and the schema. */\n", FILENAME }
{ gsub(/^\t+|[ \t]*\/\*.*|^\t* \*.*/, "") }
/^struct view_[a-z_]+ \{$/ { view = substr($2, 6) }
/^VIEW_OF\(/ {
  view_types = $0; gsub(/^VIEW_OF\(|,|\);$/, "", view_types)
  is_view[view] = is_reading = 1; body = ""
  next
}
is_reading && /^VIEW_DERIVED;$/ {
  printf "\nstatic void derive_%s(const struct view_reader *, struct view_%s *);\n", view, view
  emit("derive_" view "(&r, &v);")
}
is_reading && /^(VIEW_DERIVED|VIEW_END|\});$/ {
  printf "\nstatic struct view_%s read_%s(const struct view_reader r)\n{\n", view, view
  printf "\tstruct view_%s v = {0};\n\n\tif (!r.object)\n\t\treturn v;\n%s\treturn v;\n}\n", view, body
  is_reading = 0
}
is_reading && NF { emit_members($0) }
/^(int view_decode|struct view_[a-z_]+ view_read)_[a-z_]+\(const json_t \*.*;$/ {
  name = $0; gsub(/.* view_(decode|read)_|\(.*/, "", name)
  if (!(name in is_view) || is_public[name]++) next
  reply = $0; gsub(/.*\(const json_t \*|[,)].*/, "", reply)
  printf "\n%s\n{\n", substr($0, 1, length($0) - 1)
  if ($1 == "struct") {
    printf "\treturn read_%s(view_open(%s, &(struct view_error){0}));\n}\n", name, reply
    next
  }
  printf "\tconst struct view_reader r = view_open(%s, ret_error);\n", reply
  printf "\tstruct view_%s v = read_%s(r);\n\n", name, name
  if (name in has_reference) printf "\tif (view_check(&r))\n\t\tview_%s_deinit(&v);\n", name
  printf "\treturn VIEW_FINISH(&r, ret, v);\n}\n"
}
