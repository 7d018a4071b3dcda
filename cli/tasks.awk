# SPDX-License-Identifier: Apache-2.0
# Prints the table of help.c: a row for each section of docs/start/tasks.md, then one for each page in docs/README.md.
function print_row(words) {
  words = words substr(page, index(page, "/")); gsub(/[^A-Za-z0-9]+/, " ", words)
  if (page) printf "{\" %s \", \"%s\", \"%s\", \"%s\", \"%s\"},\n", words, title, substr(text, 2), commands, page
  title = text = commands = page = ""
}
FILENAME ~ /README/ {
  for (print_row(title text); match($0, /\[[^]]*\]\([a-z]+\/[^)#]*\)/); $0 = substr($0, RSTART + RLENGTH)) {
    split(substr($0, RSTART, RLENGTH - 1), link, /\]\(/); page = link[2]; print_row(link[1])
  }
  next
}
{ gsub(/[\\"]/, "\\\\&") }
/^## / { print_row(title text); title = substr($0, 4); next }
/^```/ { is_code = !is_code; next }
is_code { commands = commands "    " $0 "\\n"; next }
title && !page && match($0, /\]\([^)#]+/) { page = "start/" substr($0, RSTART + 2, RLENGTH - 2); sub(/^start\/\.\.\//, "", page) }
NF { gsub(/\[|\]\([^)]*\)|`/, ""); text = text " " $0 }
