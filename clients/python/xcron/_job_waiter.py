"""Waits for any number of jobs over a few connections. It has no thread while no job is awaited."""

import asyncio
import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Any
from weakref import WeakKeyDictionary

from ._client import Client
from ._errors import XcronError

_POLL_JOBS_MAX = 2000  # The maximum of `POST /v1/jobs/results`.
_SPARE_POLLS = 2  # How many long polls there may be in addition to those that the number of jobs requires.
_WAIT_MS_PER_JOB = 5  # A larger poll is repeated less often. The largest waits 10 s, which proxies allow.
_WAIT_MS_MIN = 2000
_SHORT_WAIT_MS = 50  # While all long polls are in use, new jobs share one poll with this wait.
_RETRY_SECONDS = 1


@dataclass(eq=False)
class _Awaited:
    id: str
    run: int
    done: threading.Event = field(default_factory=threading.Event)
    outcome: Any = None  # Its item of a response, or an exception. None: it timed out, or must be read directly.
    on_done: Callable[[], object] = lambda: None


def _is_retryable(error: Exception) -> bool:
    return isinstance(error, XcronError) and error.status in (None, 429, 502, 503, 504)


class _JobWaiter:
    def __init__(self) -> None:
        self._lock = threading.RLock()  # The garbage collector can close an abandoned coroutine in any thread.
        self._queued: dict[_Awaited, None] = {}
        self._job_count = self._long_poll_count = 0
        self._has_short_poll = False

    @contextmanager
    def polling(self, client: Client, job: _Awaited) -> Iterator[None]:
        try:
            with self._lock:
                self._job_count += 1
                self._queued[job] = None
                self._start_polls(client)
            yield
        finally:
            with self._lock:
                self._job_count -= 1
                self._queued.pop(job, None)
                job.done.set()

    def _start_polls(self, client: Client) -> None:
        """Starts no poll beside a short one, so that the jobs of that poll move to the next long poll."""
        while self._queued and not self._has_short_poll:
            jobs = list(islice(self._queued, _POLL_JOBS_MAX))
            is_long = self._long_poll_count < _SPARE_POLLS + self._job_count / _POLL_JOBS_MAX
            for job in jobs:
                del self._queued[job]
            try:
                threading.Thread(target=self._poll, args=(client, jobs, is_long), daemon=True).start()
            except RuntimeError:  # The process has too many threads, or is exiting.
                _settle(jobs, None)
                continue
            self._long_poll_count += is_long
            self._has_short_poll = not is_long

    def _poll(self, client: Client, jobs: list[_Awaited], is_long: bool) -> None:
        wait_ms = max(_WAIT_MS_MIN, len(jobs) * _WAIT_MS_PER_JOB) if is_long else _SHORT_WAIT_MS
        path = f"{client._root}/jobs/results?wait={wait_ms}ms"
        body = {"jobs": [{"id": job.id, "run": job.run} for job in jobs]}
        try:
            response, _ = client._send("POST", path, body, {}, True, wait=wait_ms / 1000)
            for item in response["items"]:
                _settle([jobs[item["index"]]], item)
            time.sleep(response["retry_after_ms"] / 1000)
        except Exception as error:
            if _is_retryable(error):
                time.sleep(_RETRY_SECONDS)
            else:
                _settle(jobs, error)
        with self._lock:
            self._long_poll_count -= is_long
            self._has_short_poll &= is_long
            self._queued.update((job, None) for job in jobs if not job.done.is_set())
            self._start_polls(client)


def _settle(jobs: list[_Awaited], outcome: object) -> None:
    for job in jobs:
        job.outcome = outcome
        job.done.set()
        with suppress(RuntimeError):  # The event loop of a cancelled call may be closed.
            job.on_done()


# A client holds no waiter, so that it can be pickled. A forked child has its own, because it inherits no threads.
_waiters: WeakKeyDictionary[Client, dict[int, _JobWaiter]] = WeakKeyDictionary()


def _waiter_of(client: Client) -> _JobWaiter:
    return _waiters.setdefault(client, {}).setdefault(os.getpid(), _JobWaiter())


def _wait_for_job(client: Client, task_id: str, run: int, seconds: float) -> Any:
    job = _Awaited(task_id, run)
    with _waiter_of(client).polling(client, job):
        job.done.wait(min(seconds, threading.TIMEOUT_MAX))
        return job.outcome


async def _await_job(client: Client, task_id: str, run: int, seconds: float) -> Any:
    loop, done = asyncio.get_running_loop(), asyncio.Event()
    job = _Awaited(task_id, run, on_done=lambda: loop.call_soon_threadsafe(done.set))
    timer = loop.call_later(min(seconds, threading.TIMEOUT_MAX), done.set)
    try:
        with _waiter_of(client).polling(client, job):
            await done.wait()
            return job.outcome
    finally:
        timer.cancel()
