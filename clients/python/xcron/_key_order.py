"""The order of the calls with one key, and the receipt that they can share."""

from __future__ import annotations

import threading
import time
from dataclasses import dataclass, field

from ._enqueued_job import EnqueuedJob
from ._errors import XcronError


@dataclass(eq=False)
class _Turn:
    """The place of a call among those of its keys."""

    previous: list[_Turn] = field(default_factory=list)  # A call that gives up leaves these to the next one.
    has_ended: threading.Event = field(default_factory=threading.Event)

    def wait(self, deadline: float) -> None:
        while self.previous:
            if not self.previous[-1].has_ended.wait(min(deadline - time.monotonic(), threading.TIMEOUT_MAX)):
                detail = "the call was not sent, because earlier calls with its key did not finish in time"
                raise XcronError(detail, was_sent=False)
            inherited = self.previous.pop().previous
            self.previous += [turn for turn in inherited if turn not in self.previous]


@dataclass(frozen=True)
class _Receipt:
    """The response to a call whose first payload wins."""

    kind: bytes
    sent_at: float
    job: EnqueuedJob


@dataclass(eq=False)
class _KeyState:
    """It exists while a call with the key refers to it."""

    last_turn: _Turn | None = None
    receipt: _Receipt | None = None  # Only that of the key's last write.


def _order_key(key: object, idempotency_key: object) -> str | None:
    """Calls without a key are ordered by their idempotency key, so that they can be merged too."""
    if key is not None:
        return key if isinstance(key, str) else str(key)
    return None if idempotency_key is None else f"\0{idempotency_key}"
