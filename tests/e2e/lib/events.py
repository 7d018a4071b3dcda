# SPDX-License-Identifier: Apache-2.0
"""Reads events from a subscription on the control socket."""
from typing import Any

from p2pos import Line


def read_events(line: Line, *actions: str) -> dict[str, Any]:
    """Reads until each of the actions has occurred, and returns the last event of each."""
    events: dict[str, Any] = {}
    while not set(actions) <= set(events):
        event = line.read()["params"]
        events[event["action"]] = event
    return events
