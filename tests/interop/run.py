# SPDX-License-Identifier: Apache-2.0
"""All chapters, or those that are named, and how many of their rows passed."""
import os
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "e2e"))
sys.path.insert(0, str(HERE.parent / "lib"))
sys.path.insert(0, str(HERE))

import among  # noqa: E402,F401 (chapters register themselves)
import autotls  # noqa: E402,F401
import discovery  # noqa: E402,F401
import hub  # noqa: E402,F401
import js_rows  # noqa: E402
import junit  # noqa: E402
import messages  # noqa: E402
import mixed  # noqa: E402,F401
import page  # noqa: E402
import reach  # noqa: E402,F401
import relay  # noqa: E402,F401
import matrix  # noqa: E402,F401 (last, so that the table stands at the end)
from p2pos import LONG, Failed  # noqa: E402
from peer import KINDS, missing  # noqa: E402
from rows import cases, chapters, failures, row, skip  # noqa: E402

EXIT_SKIPPED = 77


def run_chapter(f, is_named):
    print(f"        {f.__name__.upper()}", flush=True)
    if f is among.among and not is_named and not LONG:  # it does not involve p2posd
        skip("peer <-> peer", "all rows of 'among'")
    elif f.__module__ in (js_rows.__name__, messages.__name__, page.__name__) and missing("js"):
        skip("js <-> p2posd", f"all rows of '{f.__name__}'", missing("js"))
    else:
        try:
            f()
        except Exception as e:  # the scene itself
            with row("-", f"the scene of '{f.__name__}'"):
                raise Failed(str(e)) from e
            skip("-", f"any further rows of '{f.__name__}'", "their setup failed")


def write_results(name):
    """Writes and returns the results since the last call."""
    results = cases.copy()
    cases.clear()
    junit.write(f"interop.{name}", results)
    return results


def main(wanted):
    unknown = set(wanted) - {f.__name__ for f in chapters}
    if unknown:
        print(f"no such chapter: {' '.join(sorted(unknown))}", file=sys.stderr)
        print(f"there are: {' '.join(f.__name__ for f in chapters)}", file=sys.stderr)
        return 64
    results = []
    if "rust" not in KINDS:
        skip("rust <-> p2posd", "all rows", "P2POS_NO_RUST is set")
        results += write_results("rust")
    for f in chapters:
        if not wanted or f.__name__ in wanted:
            run_chapter(f, is_named=bool(wanted))
            results += write_results(f.__name__)
    for text in failures:
        print(text)
    print(junit.format_totals(results))
    if failures:
        return 1
    return 0 if junit.count(results, "passed") else EXIT_SKIPPED


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
