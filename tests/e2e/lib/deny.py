# SPDX-License-Identifier: Apache-2.0
"""deny.py RULE... -- COMMAND...: runs a command for which some system calls fail, using libseccomp.

A RULE is CALL[,INDEX=VALUE]...:ERROR. For example, socket,0=10:EAFNOSUPPORT refuses IPv6 sockets.
"""
import ctypes
import errno
import os
import signal
import sys

# From seccomp.h.
SCMP_ACT_ALLOW, SCMP_ACT_ERRNO, SCMP_CMP_EQ = 0x7FFF0000, 0x00050000, 4


class Comparison(ctypes.Structure):
    _fields_ = [("arg", ctypes.c_uint), ("op", ctypes.c_int), ("datum_a", ctypes.c_uint64), ("datum_b", ctypes.c_uint64)]


def deny_calls(*rules: str) -> tuple[str, ...]:
    """Returns the prefix for a command."""
    return sys.executable, __file__, *rules, "--"


def load_filter(rules: list[str]) -> None:
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.seccomp_init(SCMP_ACT_ALLOW))
    for rule in rules:
        pattern, error = rule.split(":")
        call, *conditions = pattern.split(",")
        comparisons = (Comparison * len(conditions))(*(
            Comparison(int(index), SCMP_CMP_EQ, int(value)) for index, value in (text.split("=") for text in conditions)))
        number = library.seccomp_syscall_resolve_name(call.encode())
        action = SCMP_ACT_ERRNO | getattr(errno, error)
        if code := library.seccomp_rule_add_array(context, action, number, len(comparisons), comparisons):
            sys.exit(f"deny.py: cannot add the rule {rule}: {os.strerror(-code)}")
    if code := library.seccomp_load(context):
        sys.exit(f"deny.py: cannot load the filter: {os.strerror(-code)}")


def main(args: list[str]) -> None:
    end = args.index("--")
    load_filter(args[:end])
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and the command would inherit that
        signal.signal(number, signal.SIG_DFL)
    os.execvp(args[end + 1], args[end + 1:])


if __name__ == "__main__":
    main(sys.argv[1:])
