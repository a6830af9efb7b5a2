"""The event with which a worker cancels a handler."""

from __future__ import annotations

import threading


class _Cancellation(threading.Event):
    """Records whether the handler has found it set. Only such a handler may have returned before finishing its work."""

    is_seen = False

    @property
    def is_requested(self) -> bool:
        """Like `is_set`, for the worker's own reads."""
        return super().is_set()

    def is_set(self) -> bool:
        return self._record(super().is_set())

    isSet = is_set  # In Python 3.9, the inherited alias bypasses an override.

    def wait(self, timeout: float | None = None) -> bool:
        return self._record(super().wait(timeout))

    def _record(self, is_set: bool) -> bool:
        if is_set:
            self.is_seen = True
        return is_set
