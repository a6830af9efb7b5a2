"""Timeouts and keep-alives of the upgrade protocol, which is the fallback for older nodes."""

from __future__ import annotations

import selectors
import socket
import time
from concurrent.futures import wait

from ._poll import _Job

# The interval at which an upgraded connection checks for a shutdown or a disconnect.
_UPGRADE_CHECK_INTERVAL_SECONDS = 0.25
# A node pings each upgraded connection at least every 20 s, so a longer silence indicates a network failure.
_IDLE_TIMEOUT_SECONDS = 60
# The interval at which an upgraded connection notifies the node that a handler is still running.
_KEEP_ALIVE_INTERVAL_SECONDS = 10
# A worker sends this response before it closes an upgraded connection. It also covers a callback that is in flight,
# which the node immediately sends to another worker.
_NOT_STARTED_RESPONSE = b"HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"


def _send_keep_alives(job: _Job, sock: socket.socket, ready: selectors.BaseSelector) -> bool:
    """Keeps an upgraded connection open until the handler returns. Returns False if the node closes it first."""
    sent_at = time.monotonic()
    while not wait([job.result], _UPGRADE_CHECK_INTERVAL_SECONDS).done:
        if ready.select(0):  # The node sends nothing during a run, so this is the end of the stream.
            return False
        if time.monotonic() - sent_at >= _KEEP_ALIVE_INTERVAL_SECONDS:
            sent_at = time.monotonic()
            try:
                sock.sendall(b"HTTP/1.1 102 Processing\r\n\r\n")
            except OSError:
                return False
    return True
