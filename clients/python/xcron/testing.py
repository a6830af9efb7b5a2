"""Records and runs jobs in tests, without a node. docs/python-sdk.md shows how to use it."""

import json
import re
import threading
from collections import Counter
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import count
from typing import Any, Literal, cast
from unittest.mock import patch
from urllib.parse import parse_qsl, unquote

from . import Client, EnqueuedJob, Job, JobCounts, Run, XcronError
from ._batch import _Entry
from ._error_reporting import _error_result
from ._job_type import _NO_JOBS
from ._payload import _parse_payload
from ._run import _current_run

__all__ = ["FakeQueue", "RecordedJob"]

_TASK_PATH = re.compile(r"/tasks/([^/?]+)(\?wait=.*|/executions/1|/executions\?|)$")
_JOBS_PATH = re.compile(r"/jobs(?:/([0-9]+))?(?:\?(.*))?$")
_COUNTED_AS = {"succeeded": ["completed"], "failed": ["completed", "failed"]}
_ids = count(1)


@dataclass(eq=False)
class RecordedJob:
    """A job in a `FakeQueue`."""

    id: str
    name: str
    request: dict[str, Any]  # Its item of `POST /v1/jobs`, with fields such as `app`, `key` and `delay`.
    _job: Job[Any, Any] = field(repr=False)
    state: Literal["pending", "running", "succeeded", "failed", "cancelled"] = "pending"
    result: Any = None  # As parsed JSON.
    progress: list[tuple[float, str | None]] = field(default_factory=list)  # Each percentage and message.
    _attempts: list[dict[str, Any]] = field(default_factory=list, repr=False)
    _created_at: datetime = field(default_factory=lambda: datetime.now(UTC), repr=False)
    _version: int = field(default=1, repr=False)
    _result_error: dict[str, str] = field(default_factory=dict, repr=False)

    @property
    def data(self) -> Any:
        """The payload as the handler gets it, or None if there is none."""
        return _parse_payload(self._job._payload_type, self.request["data"]) if "data" in self.request else None

    def run(self) -> Any:
        """Runs one attempt, even if the job is not due or has run. Returns the result, or raises the error."""
        at = datetime.fromisoformat(self.request["at"]) if "at" in self.request else self._created_at
        attempt = {"started_at": datetime.now(UTC), "node_id": "fake", "ended_at": None, "result": "open"}
        self._attempts.append(attempt)
        self.state = "running"
        body = json.dumps(self._body()).encode()
        try:
            run = Run(f"run_{self.id}", self.id, at, at, None, len(self._attempts), f"/{self.name}", {}, body)
            vars(run)["_on_progress"] = lambda percent, message: self.progress.append((percent, message))
            outcome = self._job._app._run_inline(run)
            self.result = json.loads(outcome.get("output", "null"))
            self._result_error = {"result_error": outcome["text"]} if "text" in outcome else {}
            self.state = "succeeded"
        except BaseException as error:
            self.state, report = "failed", _error_result(error)
            attempt |= {"excerpt": report["text"], **{f"error_{name}": one for name, one in report["error"].items()}}
            raise
        finally:
            attempt |= {"result": self.state, "ended_at": datetime.now(UTC)}
        return self.result

    def _body(self) -> dict[str, Any]:
        return {name: self.request[name] for name in ("job", "data", "validated") if name in self.request}

    def _is_due(self) -> bool:
        is_delayed = "cron" in self.request or re.search("[1-9]", self.request.get("delay", ""))
        is_later = "at" in self.request and datetime.fromisoformat(self.request["at"]) > datetime.now(UTC)
        return not (is_delayed or is_later)

    def _address(self, field: str) -> str | None:
        return f"{field}:{self.request['app']}:{self.name}:{self.request[field]}" if field in self.request else None

    def _view(self) -> dict[str, Any]:
        first, last = (self._attempts[0], self._attempts[-1]) if self._attempts else ({}, {})
        percent, message = self.progress[-1] if self.progress else (None, None)
        view: dict[str, Any] = dict(zip(("namespace", "app", "job"), self._job._type, strict=True))
        view |= {"id": self.id, "key": self.request.get("key"), "run": 1, "attempt": len(self._attempts)}
        view |= {"result_run": 1, "state": self.state, "progress": percent, "message": message, "error": None}
        view |= {"created_at": self._created_at, "started_at": first.get("started_at")}
        if self.state == "pending":
            view["state"] = "queued" if self._is_due() else "scheduled"
        if self.state == "succeeded":
            view |= {"progress": 100, **({} if self.result is None else {"result": self.result}), **self._result_error}
        if self.state == "failed":
            view["error"] = {"type": last["error_type"], "message": last["excerpt"], "stack": last["error_stack"]}
        return {**view, "finished_at": last.get("ended_at") or self._resource()["finished_at"]}

    def _resource(self) -> dict[str, Any]:
        """Returns the fields of its task and of its run that the SDK reads."""
        app, ended_at = self._job._app, None if self.state in ("pending", "running") else datetime.now(UTC)
        task: dict[str, Any] = {"id": self.id, "name": f"{app.name}:{self.name}", "namespace": app.client._namespace}
        task |= {"callback": {"url": f"xcron://{app.name}/{self.name}", "body": self._body()}, "finished_at": ended_at}
        run = {"state": self.state, "ended_at": ended_at, "result": self.result, "attempts": self._attempts}
        return {**task, "run_count": 1, **run, **self._result_error}


class FakeQueue:
    """
    A context manager that replaces the nodes for all apps and threads. With `inline`, each call ends with `run`.

    Payloads and results pass through the real encoding, and middleware runs. Keys, duplicates, cancellation, counts,
    pauses, `get` and `list` work. `result` runs its job if that is due, and otherwise raises TimeoutError. Priorities,
    limits, deadlines and notifications have no effect, and neither has Django's ENQUEUE_ON_COMMIT. Other requests,
    such as `sync`, raise NotImplementedError. A worker that the test starts still uses the nodes.
    The node's checks of a call's options do not run, but the payload limit applies.
    """

    def __init__(self, *, inline: bool = False) -> None:
        self.jobs: list[RecordedJob] = []  # In the order of their calls.
        self._is_inline = inline
        self._is_running = False
        self._paused: set[tuple[str | None, str, str]] = set()
        self._lock = threading.Lock()
        self._patches = ExitStack()

    def __enter__(self) -> FakeQueue:
        self._patches.enter_context(patch.object(Job, "_send", lambda job, entries: self._add_all(job, entries)))
        self._patches.enter_context(patch.object(Client, "_send", self._respond))
        self._patches.enter_context(patch.object(Client, "_is_fake", True))
        self._patches.enter_context(patch.object(Job, "counts", lambda job: self._count(job)))
        self._patches.enter_context(patch.object(Job, "pause", lambda job: self._paused.add(job._type)))
        self._patches.enter_context(patch.object(Job, "resume", lambda job: self._resume(job)))
        self._patches.enter_context(patch.object(Job, "cancel_queued", lambda job: self._cancel_queued(job)))
        self._patches.enter_context(patch.object(EnqueuedJob, "cancel", lambda handle: self._cancel(handle)))
        return self

    def __exit__(self, *_: object) -> None:
        self._patches.close()

    def run(self) -> None:
        """Runs the jobs that are due, and those that they enqueue. Raises the first error of a handler."""
        self._is_running = True
        try:
            for job in self.jobs:  # The list grows meanwhile.
                if self._claim(job):
                    job.run()
        finally:
            self._is_running = False

    def _claim(self, job: RecordedJob) -> bool:
        with self._lock:
            if is_claimed := job.state == "pending" and job._is_due() and job._job._type not in self._paused:
                job.state = "running"
            return is_claimed

    def _add_all(self, job: Job[Any, Any], entries: list[_Entry]) -> None:
        for entry in entries:
            with self._lock:
                stored, is_duplicate = self._add(job, json.loads(entry.content))
            entry.outcome = EnqueuedJob(stored.id, None, 1, job._app.client, is_duplicate, stored._version)
        self._run_if_inline()

    def _run_if_inline(self) -> None:
        # The jobs that a handler enqueues run after it has returned. Those of other threads do not wait for it.
        if self._is_inline and not (self._is_running and _current_run.get(None) is not None):
            self.run()

    def _count(self, job: Job[Any, Any]) -> JobCounts:
        counts: Counter[str] = Counter()
        for one in self.jobs:
            if one._job._type == job._type:
                states = {"pending": ["queued" if one._is_due() else "scheduled"], **_COUNTED_AS}
                counts.update(states.get(one.state, [one.state]))
        return cast(JobCounts, {**_NO_JOBS, **counts, "partial": False})

    def _resume(self, job: Job[Any, Any]) -> None:
        self._paused.discard(job._type)
        self._run_if_inline()

    def _cancel(self, handle: EnqueuedJob) -> bool:
        with self._lock:
            job = self._find(handle.id)
            if job is None or handle.duplicate or job._version != handle._version:
                return False
            if is_cancelled := job.state == "pending" and "cron" not in job.request:
                job.state = "cancelled"
            return is_cancelled

    def _cancel_queued(self, job: Job[Any, Any]) -> int:
        with self._lock:
            own = [one for one in self.jobs if one._job._type == job._type]
            queued = [one for one in own if one.state == "pending" and "cron" not in one.request]
            for one in queued:
                one.state = "cancelled"
            return len(queued)

    def _add(self, job: Job[Any, Any], request: dict[str, Any]) -> tuple[RecordedJob, bool]:
        added = RecordedJob(str(next(_ids)), job.name, request, job)
        if first := self._find(added._address("idempotency_key")):
            return first, True
        previous = self._find(added._address("key"))
        if previous and previous.state in ("pending", "running") and request.get("if_exists") == "keep":
            return previous, True
        if previous and previous.state == "pending":
            if previous.request | {"request_id": None} != request | {"request_id": None}:
                previous._version += 1
            previous.request = request
            return previous, False
        self.jobs.append(added)
        return added, False

    def _find(self, address: str | None) -> RecordedJob | None:
        for job in reversed(self.jobs) if address else ():
            if address in (job.id, job._address("key"), job._address("idempotency_key")):
                return job
        return None

    def _read_views(self, job_id: str | None, state: str | None) -> dict[str, Any]:
        if job_id is None:  # `list` keeps the jobs of its own type.
            views = [job._view() for job in reversed(self.jobs)]
            return {"items": [view for view in views if state in (None, view["state"])], "next_cursor": None}
        if (job := self._find(job_id)) is None:
            raise XcronError(f"FakeQueue has no job {job_id}", {"code": "task_not_found", "status": 404})
        return job._view()

    def _respond(self, method: str, path: str, *_: object, **__: object) -> tuple[Any, dict[str, str]]:
        if method == "GET" and (match := _JOBS_PATH.search(path)):
            return self._read_views(match[1], dict(parse_qsl(match[2] or "")).get("state")), {}
        if method not in ("GET", "DELETE") or (match := _TASK_PATH.search(path)) is None:
            raise NotImplementedError(f"FakeQueue does not support {method} {path}: use a node for this test")
        if (job := self._find(unquote(match[1]))) is None:
            raise XcronError(f"FakeQueue has no job {match[1]}", {"code": "task_not_found", "status": 404})
        if method == "DELETE" and job.state == "pending":
            job.state = "cancelled"
        if match[2].startswith("?wait") and self._claim(job):
            with suppress(Exception):  # `result` raises JobFailedError.
                job.run()
        elif match[2].startswith("?wait") and job.state == "pending":
            raise TimeoutError(f"the job {job.name} is not due or is paused: call `run` on its entry in FakeQueue.jobs")
        resource = job._resource()
        return {"items": [resource], "next_cursor": None} if match[2] == "/executions?" else resource, {}
