"""Runs the blocking requests of awaitable calls outside the event loop."""

import asyncio
import os
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from typing import Literal, cast
from weakref import WeakKeyDictionary

from ._client import Client, _timed_from
from ._errors import XcronError

# The async calls of a client share this many threads for writes, and as many for reads.
_THREADS_MAX = 32  # As many as the idle connections of a process.

# While no node responds, requests would fill the loop's default executor, which also resolves host names.
# Reads of results have their own threads, so that they delay no write. A forked child inherits no threads.
_executors: WeakKeyDictionary[Client, dict[tuple[int, str], ThreadPoolExecutor]] = WeakKeyDictionary()


def _executor(client: Client, kind: str, size: int) -> ThreadPoolExecutor:
    executors, key = _executors.setdefault(client, {}), (os.getpid(), kind)
    return executors.get(key) or executors.setdefault(key, ThreadPoolExecutor(size, f"xcron-{kind}"))


async def _in_thread[Value](client: Client, kind: Literal["read", "write"], call: Callable[[], Value]) -> Value:
    executor, context, is_awaited = _executor(client, kind, _THREADS_MAX), copy_context(), True
    try:
        # `submit` blocks until a new thread runs. On a busy machine, a burst of calls took 0.2 s to start 32 threads.
        submitted = _executor(client, "submit", 1).submit(executor.submit, lambda: is_awaited and context.run(call))
        running = await asyncio.wrap_future(submitted)
        return cast(Value, await asyncio.wrap_future(running))
    finally:
        is_awaited = False


async def _write_in_thread[Value](client: Client, call: Callable[[], Value]) -> Value:
    """Limits the wait for a thread. Otherwise, each call during an outage would wait for all earlier ones to fail."""
    called_at = time.monotonic()
    deadline = called_at + client._timeout

    def call_unless_late() -> Value:
        if time.monotonic() >= deadline:
            detail = f"the call was not sent, because earlier calls did not finish within {client._timeout} s"
            raise XcronError(detail, was_sent=False)
        with _timed_from(called_at):
            return call()

    return await _in_thread(client, "write", call_unless_late)
