#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# link-manual.sh DIR: adapts the links of the manual that `make install` has copied to DIR. A link to a file that is not
# installed, such as a test, becomes text that names the file.
set -eu
cd "$1"

# These are installed at another place than in the source.
find . -name '*.md' -exec sed -i -E 's#(\]\((\.\./)*)(packaging/(examples|grafana)|config/(config\.example))#\1\4\5#g' {} +
sed -i 's#](\.\./\.\./#](../#g' examples/README.md

grep -roE --include='*.md' '\]\([^)#:]+[)#]' . | sed 's/](//; s/.$//' | sort -u | while IFS=: read -r page target; do
  [ -e "${page%/*}/$target" ] ||
    sed -i -z -E "s|\[([^][]*)\]\($target(#[^)]*)?\)|\1 (\`${target##*../}\` in the source)|g" "$page"
done
