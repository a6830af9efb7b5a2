"""Runs async handlers on an event loop."""

import asyncio
import inspect
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from contextvars import copy_context

from ._django_connections import _await_with_connections, _django_db
from ._poll import _Job


async def _resolve(returned: object) -> object:
    while inspect.isawaitable(returned):
        returned = await returned
    return returned


async def _await_handler(job: _Job, returned: object) -> tuple[object, BaseException | None]:
    """Returns the handler's exception instead of raising it, because SystemExit would stop the event loop."""
    job.task = asyncio.current_task()
    if job.run._cancellation.is_requested:
        job.cancel_task_soon()

    async def resolve() -> object:
        try:
            return await _resolve(returned)
        finally:
            job.task = None  # A cancellation during the cleanup would repeat a job that has done its work.

    try:
        return await _await_with_connections(resolve()), None
    except BaseException as error:
        return None, error


def _await_inline(returned: object) -> object:
    """Blocks until a handler has finished on a new event loop. The calling thread may be running another loop."""
    if not inspect.isawaitable(returned):
        return returned
    if _django_db() is not None and asyncio._get_running_loop() is None:
        # `sync_to_async` then runs in the calling thread, and so in its transaction.
        return sys.modules["asgiref.sync"].async_to_sync(_resolve)(returned)
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(copy_context().run, lambda: asyncio.run(_resolve(returned))).result()


def _run_event_loop(loop: asyncio.AbstractEventLoop) -> None:
    with closing(loop):
        while True:
            # A task that a handler has created can raise SystemExit, which interrupts the loop.
            with suppress(SystemExit):
                return loop.run_forever()
