"""Defers an enqueue until the open transactions of this thread have committed."""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable
from functools import cache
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


def _open_transactions() -> list[Any]:
    """Omits connections without autocommit, whose hooks may never run."""
    return [one for one in connections.all(initialized_only=True) if one.in_atomic_block and one.commit_on_exit]


@cache
def _warn_once(alias: str) -> None:
    remedy = f"set ENQUEUE_ON_COMMIT in the OPTIONS of TASKS[{alias!r}] to True, or to False to keep this behavior"
    _log.warning("a task was enqueued inside a transaction, so it can run before the commit: %s", remedy)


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
    Calls `on_end` with None or the error. It raises nothing, because Django would skip its remaining hooks. The log
    record of an error has the result, with the task's arguments, in its attribute `task_result`.
    """

    def __init__(self, job: Job[Any, Any], item: JobItem[Any], result: Any, on_end: Callable[[Any], None]) -> None:
        job._encode(item, None)  # An invalid call fails now, while the transaction can still roll back.
        self.result, self._job, self._item, self._on_end = result, job, item, on_end
        self._deferred_at = time.monotonic()
        transactions = _open_transactions()
        self._uncommitted = len(transactions)
        _deferred[result.id] = self
        for connection in transactions:
            connection.on_commit(self._on_commit)

    def _on_commit(self) -> None:
        self._uncommitted -= 1
        if self._uncommitted != 0:
            return
        try:
            self._send()
        except Exception as error:
            text = "the transaction has committed, but the task %s (id %s) may be lost: %s"
            _log.exception(
                text, self.result.task.module_path, self.result.id, error, extra={"task_result": self.result}
            )
            self._on_end(error)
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
