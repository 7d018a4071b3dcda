# SPDX-License-Identifier: Apache-2.0
"""Prints a compilation database for the C files on standard input. The Makefile sets COMPILE to the command."""
import json
import os
import pathlib
import shlex
import sys

COMPILE = shlex.split(os.environ["COMPILE"])

print(json.dumps([{"directory": str(pathlib.Path.cwd()), "file": file, "arguments": [*COMPILE, "-c", file]}
                  for file in sys.stdin.read().splitlines()], indent=1))
