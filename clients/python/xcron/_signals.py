"""Turns SIGTERM into a request for a graceful shutdown."""

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

_previous_handlers: list[Any] = []
_forking = threading.local()


@contextmanager
def _handle_sigterm(handler: Callable[[], None]) -> Iterator[None]:
    """Has no effect outside the main thread, which alone can install a signal handler."""
    previous = None
    with suppress(ValueError):
        previous = signal.signal(signal.SIGTERM, lambda *_: handler()) or signal.SIG_DFL
        _previous_handlers.append(previous)
    try:
        yield
    finally:
        if previous is not None:
            _restore_handler()


def _restore_handler() -> None:
    if _previous_handlers:
        signal.signal(signal.SIGTERM, _previous_handlers.pop())


def _before_fork() -> None:
    """Blocks SIGTERM, because a child would lose one that arrives before it has restored the previous handler."""
    if _previous_handlers:
        _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})


def _after_fork() -> None:
    if (mask := vars(_forking).pop("mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_restore_handler)
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork)
