"""The order of the calls with one key, and the receipt that they can share."""

import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from weakref import WeakSet, WeakValueDictionary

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


class _KeyOrder:
    """Orders the calls of one app that have the same job and key."""

    def __init__(self) -> None:
        self._forget_calls()
        _key_orders.add(self)

    def _forget_calls(self) -> None:
        self._lock = threading.Lock()
        self._states: WeakValueDictionary[tuple[str, str], _KeyState] = WeakValueDictionary()

    def state(self, job: str, key: str) -> _KeyState:
        with self._lock:
            return self._states.setdefault((job, key), _KeyState())

    @contextmanager
    def take_turn(self, job_keys: list[tuple[str, str]], deadline: float) -> Iterator[None]:
        """Waits for the previous calls with these keys, so that their retries cannot overwrite this call."""
        states, turn = {self.state(*job_key) for job_key in job_keys}, _Turn()
        try:
            with self._lock:  # Taking all turns at once rules out a deadlock between two batches.
                turn.previous = list({state.last_turn for state in states if state.last_turn})
                for state in states:
                    state.last_turn = turn
            turn.wait(deadline)
            yield
        finally:
            turn.has_ended.set()


_key_orders: WeakSet[_KeyOrder] = WeakSet()


def _forget_parent_calls() -> None:
    """A forked child does not have the threads that would end the calls of its parent."""
    for key_order in _key_orders:
        key_order._forget_calls()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forget_parent_calls)


def _order_key(key: object, idempotency_key: object) -> str | None:
    """Calls without a key are ordered by their idempotency key, so that they can be merged too."""
    if key is not None:
        return key if isinstance(key, str) else str(key)
    return None if idempotency_key is None else f"\0{idempotency_key}"
