# SPDX-License-Identifier: Apache-2.0
"""The work that the chaos test runs under a lease: chaos_worker.py RECORDS MACHINE

Two processes, one of them in its own session, append `LEASE TOKEN MACHINE PID TIME` to the shared file RECORDS
20 times a second. PID is the first process's and identifies the run. Under an odd fencing token the second process
ignores SIGTERM. Both exit when RECORDS is deleted, so nothing outlives the test.
"""
import os
import signal
import sys
import time


def main() -> None:
    records = os.open(sys.argv[1], os.O_WRONLY | os.O_APPEND)
    token = int(os.environ["P2POS_LEASE_TOKEN"])
    prefix = f"{os.environ['P2POS_LEASE_NAME']} {token} {sys.argv[2]} {os.getpid()}"
    if os.fork() == 0:
        os.setsid()
        if token % 2:
            signal.signal(signal.SIGTERM, signal.SIG_IGN)
    while os.fstat(records).st_nlink:
        os.write(records, f"{prefix} {time.monotonic():.3f}\n".encode())
        time.sleep(0.05)


if __name__ == "__main__":
    main()
