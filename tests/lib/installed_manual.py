# SPDX-License-Identifier: Apache-2.0
"""installed_manual.py PREFIX: checks that the installed manual is complete, and that none of its links is dead."""
import pathlib
import re
import sys
from collections.abc import Iterator


def list_references(prefix: str) -> Iterator[tuple[pathlib.Path, str]]:
    """Yields each file with a path that it refers to."""
    top = pathlib.Path(prefix, "share/doc/p2pos")
    guide, rules = top / "docs/guides/monitoring.md", top / "grafana/alerts.yml"
    yield top / "README.md", "SECURITY.md"
    yield guide, prefix + re.findall(r"`/usr(/\S+/alerts.yml)`", guide.read_text())[0]
    for page in top.rglob("*.md"):
        for target in re.findall(r"\]\(([^)#:]+)[)#]", page.read_text()):
            yield page, target
    for target in set(re.findall(r"file://(/[^#\s]+)#", rules.read_text())):
        yield rules, target


def main() -> None:
    dead = [f"{file}: {target} is not installed" for file, target in list_references(sys.argv[1])
            if not (file.parent / target).exists()]
    sys.exit("\n".join(dead) or None)


if __name__ == "__main__":
    main()
