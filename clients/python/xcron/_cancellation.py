"""The event with which a worker cancels a handler."""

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

    def wait(self, timeout: float | None = None) -> bool:
        return self._record(super().wait(timeout))

    def _record(self, is_set: bool) -> bool:
        if is_set:
            self.is_seen = True
        return is_set
