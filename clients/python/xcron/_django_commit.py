"""Defers an enqueue until the open transactions of this thread have committed."""

import math
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any
from weakref import WeakValueDictionary

from django.db import connections

from ._client import _timed_from
from ._error_reporting import _log
from ._errors import XcronError
from ._job import Job, JobItem

_BRIEF_TRY_SECONDS = 0.3

# By result ID. Only Django's hooks hold the values, so a rollback removes them.
_deferred: WeakValueDictionary[str, _DeferredEnqueue] = WeakValueDictionary()
_outage = threading.local()
_failures: ContextVar[list[XcronError] | None] = ContextVar("xcron_commit_failures", default=None)


def _open_transactions() -> list[Any]:
    """Omits connections without autocommit, whose hooks may never run."""
    return [one for one in connections.all(initialized_only=True) if one.in_atomic_block and one.commit_on_exit]


def _install_hook_runner(connection: Any) -> None:
    """
    Django skips the remaining hooks after one that raises, and has no public way to run code after the last one
    (`run_and_clear_commit_hooks` in django/db/backends/base/base.py). The replacement raises the error of an enqueue
    after all hooks, and sends the tasks that the error of another hook would drop.
    """
    if "run_and_clear_commit_hooks" in vars(connection):
        return
    run_hooks = connection.run_and_clear_commit_hooks

    def run_all_hooks() -> None:
        remaining = connection.run_on_commit  # Django removes each hook from this list before it calls it.
        with _collect_failures():
            try:
                run_hooks()
            finally:
                for _, hook, *_ in remaining:
                    if isinstance(hook, _DeferredEnqueue):
                        hook()

    connection.run_and_clear_commit_hooks = run_all_hooks


@contextmanager
def _collect_failures() -> Iterator[list[XcronError]]:
    """Only the outermost call raises, because a hook can commit a transaction of its own."""
    if (failures := _failures.get()) is not None:
        yield failures
        return
    token = _failures.set(failures := [])
    try:
        yield failures
    finally:
        _failures.reset(token)
    if failures:
        first, *others = failures
        if others:
            first.detail += f". Further tasks that may be lost, and that the logger xcron names: {len(others)}"
            first.args = (first.detail,)
        raise first


def _with_delay(item: JobItem[Any]) -> JobItem[Any]:
    """
    Replaces `at`, because a node keeps a job with a key and an instant for days, regardless of its `retention`.
    The application's clock therefore decides when `run_after` is due.
    """
    options = dict(item._options)
    if (at := options.pop("at", None)) is not None and (seconds := at.timestamp() - time.time()) > 0:
        options["delay"] = f"{math.ceil(seconds * 1000)}ms"
    return JobItem(item.data, key=item.key, **options)


class _DeferredEnqueue:
    """
    A commit hook that calls `on_end` with None or the error. The log record of an error has the result, with the task's
    arguments, in its attribute `task_result`.
    """

    def __init__(self, job: Job[Any, Any], item: JobItem[Any], result: Any, on_end: Callable[[Any], None]) -> None:
        job._encode(item, None)  # An invalid call fails now, while the transaction can still roll back.
        self.result, self._job, self._item, self._on_end = result, job, item, on_end
        self._deferred_at = time.monotonic()
        transactions = _open_transactions()
        self._uncommitted = len(transactions)
        _deferred[result.id] = self
        for connection in transactions:
            _install_hook_runner(connection)
            connection.on_commit(self)

    def __call__(self) -> None:
        self._uncommitted -= 1
        if self._uncommitted != 0:
            return
        try:
            self._send()
        except Exception as error:
            task = f"{self.result.task.module_path} (id {self.result.id})"
            text = f"the transaction has committed, but the task {task} may be lost: {error}"
            _log.exception("%s", text, extra={"task_result": self.result})
            self._on_end(error)
            failure = XcronError(text, vars(error), was_sent=getattr(error, "was_sent", False))
            failure.__cause__ = error
            with _collect_failures() as failures:
                failures.append(failure)
        else:
            self._on_end(None)

    def _send(self) -> None:
        """Once a call has timed out, those that waited behind it try only briefly, and not each for the timeout."""
        started_at = time.monotonic()
        if self._deferred_at < getattr(_outage, "seen_at", -math.inf):
            started_at -= max(0, self._job._app.client._timeout - _BRIEF_TRY_SECONDS)
        try:
            with _timed_from(started_at):
                self._job._submit(_with_delay(self._item))
            _outage.seen_at = -math.inf
        except XcronError as error:
            if error.status is None or error.status >= 500 or error.status == 429:
                _outage.seen_at = time.monotonic()
            raise
        finally:
            del _deferred[self.result.id]
