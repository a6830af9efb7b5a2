"""Runs async handlers on an event loop."""

from __future__ import annotations

import asyncio
import inspect
from contextlib import closing, suppress

from ._poll import _Job


async def _await_handler(job: _Job, returned: object) -> tuple[object, BaseException | None]:
    """Returns the handler's exception instead of raising it, because SystemExit would stop the event loop."""
    job.task = asyncio.current_task()
    if job.task is not None and job.run.cancelled.is_set():
        job.task.cancel()
    try:
        while inspect.isawaitable(returned):
            returned = await returned
    except BaseException as error:
        return None, error
    return returned, None


def _run_event_loop(loop: asyncio.AbstractEventLoop) -> None:
    with closing(loop):
        while True:
            # A task that a handler has created can raise SystemExit, which interrupts the loop.
            with suppress(SystemExit):
                return loop.run_forever()
