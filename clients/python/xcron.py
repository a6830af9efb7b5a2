"""
Jobs, a client and a worker for xcron. Install it with pip, or copy this file into your project. It needs Python 3.9
or newer, and no packages. docs/python-sdk.md shows how to use it.
"""

from __future__ import annotations

import asyncio
import base64
import hmac
import inspect
import json
import logging
import math
import os
import random
import re
import selectors
import signal
import socket
import threading
import time
import traceback
import types
import typing
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import CancelledError, Future, wait
from contextlib import closing, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import MISSING, dataclass, field, fields, is_dataclass
from datetime import date, datetime, timedelta, timezone
from enum import Enum, EnumMeta
from functools import cached_property, partial, update_wrapper
from http.client import HTTPConnection, HTTPException, HTTPSConnection, parse_headers
from io import BufferedReader
from itertools import accumulate
from queue import SimpleQueue
from typing import Any, Generic, Literal, NamedTuple, Protocol, TypedDict, TypeVar, Union, cast, overload
from urllib.parse import quote, urlencode, urlsplit
from weakref import WeakValueDictionary

if typing.TYPE_CHECKING:
    from typing_extensions import Unpack

_log = logging.getLogger("xcron")
_current_run: ContextVar[Run] = ContextVar("xcron.current_run")

# The error codes with which a node responds 503 before it executes a request.
_NOT_EXECUTED_CODES = (
    "starting",
    "no_leader",
    "stopping",
    "storage_failed",
    "overloaded",
    "too_many_connections",
    "too_many_subscribers",
)

_POLL_WAIT_SECONDS = 10
# A job needs a heartbeat once it is this old. Shorter jobs cost no extra request.
_HEARTBEAT_DELAY_SECONDS = 0.5
# How long a shutdown waits for cancelled handlers, and then for a node to accept the results.
_CANCEL_GRACE_SECONDS = 2
_FLUSH_TIMEOUT_SECONDS = 10
_CANCELLED_TEXT = "the worker stopped before the handler finished"
# How long a handler may continue after the node has ended its attempt, before it is reported.
_STUCK_AFTER_SECONDS = 5
# A proxy may have closed a connection that was idle for longer.
_REUSE_SECONDS = 2
# The number of open polls that offer slots.
_OFFERS_MAX = 4

# The limits of a poll request.
_BATCH_MAX = 1000
_REPORTS_MAX = 100
_REPORT_BYTES_MAX = 128 * 1024
_TEXT_MAX = 1000
_CAUSES_MAX = 8
_STACK_BYTES_MAX = 4096
_RESULT_BYTES_MAX = 16 * 1024
_RETRY_AFTER_MAX_SECONDS = 86_400

# The interval at which a worker that uses the upgrade protocol tries polling again.
_PROBE_INTERVAL_SECONDS = 10
# The interval at which an upgraded connection checks for a shutdown or a disconnect.
_UPGRADE_CHECK_INTERVAL_SECONDS = 0.25
# A node pings each upgraded connection at least every 20 s, so a longer silence indicates a network failure.
_IDLE_TIMEOUT_SECONDS = 60
# The interval at which an upgraded connection notifies the node that a handler is still running.
_KEEP_ALIVE_INTERVAL_SECONDS = 10
# A worker sends this response before it closes an upgraded connection. It also covers a callback that is in flight,
# which the node immediately sends to another worker.
_NOT_STARTED_RESPONSE = b"HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"

# Tells a schedule that has ended from a wrong one, which has the same error code.
_NO_RUNS_LEFT = re.compile("never fires with this ends_at|no due time in the future|has already run")

# The settings that apply to every run of a job. The others apply only to its schedule.
_RUN_FIELDS = {"retry", "timeout", "deadline", "delivery", "give_up_after", "limit", "tags", "on_failure", "on_success"}

# The types of task definitions and responses. docs/http-api.md explains each field.

Instant = Union[datetime, str]  # A datetime needs a time zone.
Duration = Union[timedelta, float, str]  # A number is in seconds. A string has a unit, such as "30s".
_Data = TypeVar("_Data")
_Return = TypeVar("_Return")
ExecutionState = Literal["attempting", "running", "waiting", "succeeded", "failed", "skipped", "cancelled", "unknown"]


class Callback(TypedDict, total=False):
    url: str
    method: Literal["POST", "PUT", "PATCH", "GET", "DELETE"]
    headers: Mapping[str, str | None]
    body: Any


class Retry(TypedDict, total=False):
    attempts: int
    backoff: str
    backoff_max: str


class Notice(TypedDict, total=False):
    url: str | None
    headers: Mapping[str, str | None]
    format: Literal["json", "chat", "discord"]
    waiting: bool
    recovered: bool


class History(TypedDict, total=False):
    runs: int | None
    age: str | None


class Expected(TypedDict, total=False):
    succeeded_by: str
    within: str


# `except` is a Python keyword, so the class syntax cannot declare this field.
_Except = TypedDict("_Except", {"except": "Sequence[str] | None"}, total=False)


class _Settings(_Except, total=False):
    tags: Sequence[str]
    name: str | None
    dst: Literal["once", "skip", "both"]
    callback: Callback
    retry: Retry
    timeout: str
    completion: Literal["response", "report"]
    deadline: str | None
    delivery: Literal["at_least_once", "at_most_once"]
    misfire: Literal["latest", "skip", "all"]
    misfire_max: int
    overlap: Literal["allow", "skip", "queue", "replace"]
    max_runs: int | None
    give_up_after: str | None
    limit: str | None
    jitter: str | None
    otherwise: Literal["skip", "next_workday", "previous_workday"]
    workdays: str | None
    signature: str | None
    expect: Expected | None
    on_failure: Notice | None
    on_success: Notice | None
    history: History | None


class NewTask(_Settings, total=False):
    """A new task requires `schedule` and `callback`. An update contains only the fields to change."""

    key: str
    schedule: Instant
    if_past: Literal["run", "skip"]
    timezone: str
    starts_at: Instant | None
    ends_at: Instant | None


class _JobSettings(NewTask, total=False):
    data: object  # The payload of the runs of `schedule`.


class _Timing(TypedDict, total=False):
    at: Instant
    if_past: Literal["run", "skip"]
    delay: Duration
    debounce: Duration
    max_wait: Duration
    cron: str
    timezone: str


class _WorkOptions(TypedDict, total=False):
    concurrency: int
    sync: bool
    on_error: Callable[[BaseException, Run | None], None]
    loop: asyncio.AbstractEventLoop


class LastRun(TypedDict):
    id: str
    state: ExecutionState
    scheduled_at: datetime
    ended_at: datetime | None
    status: int | None
    error: str | None
    attempts: int


class Task(_Settings):
    id: str
    namespace: str | None
    key: str | None
    schedule: str
    timezone: str | None
    starts_at: datetime | None
    ends_at: datetime | None
    state: Literal["scheduled", "paused", "completed", "cancelled"]
    version: int
    next_at: datetime | None
    last_scheduled_at: datetime | None
    run_count: int
    open_executions: int
    last_run: LastRun | None
    created_at: datetime
    updated_at: datetime
    finished_at: datetime | None


class _Thrown(TypedDict, total=False):
    error_type: str
    error_stack: str


class Attempt(_Thrown):
    number: int
    result: Literal["open", "succeeded", "failed", "lost", "withheld"]
    node_id: str
    started_at: datetime | None
    ended_at: datetime | None
    status: int | None
    error: str | None
    excerpt: str | None


class _Result(TypedDict, total=False):
    result: Any  # The JSON value that a succeeded run stored, if any.


class Execution(_Result):
    id: str
    task_id: str
    run: int
    trigger: Literal["schedule", "manual", "backfill"]
    scheduled_at: datetime
    nominal_at: datetime
    late: bool
    state: ExecutionState
    failures: int
    next_attempt_at: datetime | None
    deadline_at: datetime | None
    created_at: datetime
    ended_at: datetime | None
    attempts: Sequence[Attempt]


class TaskInShort(TypedDict):
    id: str
    namespace: str | None
    key: str | None
    name: str | None
    state: str


class Failure(TypedDict):
    task: TaskInShort
    execution: Execution


class FieldError(TypedDict):
    path: str
    message: str


class XcronError(Exception):
    """A node rejected the request, or no node responded."""

    def __init__(self, detail: str, problem: Mapping[str, Any] | None = None, *, was_sent: bool = True) -> None:
        super().__init__(detail)
        given = problem or {}
        self.detail = detail
        self.code: str = given.get("code", "not_reached")  # docs/errors.md lists them.
        self.status: int | None = given.get("status")  # None if no node responded.
        self.errors: Sequence[FieldError] = given.get("errors", ())
        self.task_id: str | None = given.get("task_id")
        self.was_sent = was_sent


class Client:
    """
    Creates and updates tasks. Methods identify a task by its ID, or by `key:` followed by its key.

    Without a URL, the client uses the nodes in XCRON_URL or XCRON_SERVER. With several URLs, it fails over to the next
    node when one does not respond. `timeout` limits a call including its retries, in seconds. `try_timeout` limits each
    request to a node: a healthy node responds within 5 seconds, even if only to report that there is no leader. The
    client is thread-safe.
    """

    def __init__(
        self,
        url: str | Sequence[str] | None = None,
        *,
        token: str | None = None,
        namespace: str | None = None,
        timeout: float = 30,
        try_timeout: float = 6,
    ) -> None:
        self._nodes = _parse_nodes(url)
        self._first = 0
        self._headers = _authorization(token)
        self._namespace = namespace
        self._root = _path_prefix(namespace)
        self._timeout = timeout
        self._try_timeout = try_timeout

    def create(self, task: NewTask) -> Task:
        """Creates a task. The request has an idempotency key, so its retries never create a duplicate."""
        return cast(Task, self._send("POST", f"{self._root}/tasks", task, _idempotency(), True)[0])

    def put(self, key: str, task: NewTask) -> tuple[Task, Literal["created", "changed", "unchanged"]]:
        """Creates the task with this key, or updates it to match `task` exactly. Call it on every program start."""
        result, headers = self._send("PUT", self._path(f"key:{key}"), task, {}, True)
        return result, cast(Any, headers["xcron-result"])

    def get(self, task: str) -> Task | None:
        """Returns the task, or None if it does not exist."""
        return cast("Task | None", self._find(self._path(task)))

    def list(self, *, tag: str | None = None, state: str | None = None, name: str | None = None) -> Iterator[Task]:
        """Yields all matching tasks, fetching pages as needed. `name` matches a substring of the name."""
        return self._paginate(f"{self._root}/tasks", {"tag": tag, "state": state, "name": name})

    def update(self, task: str, changes: NewTask, *, seen: Task | None = None) -> Task:
        """
        Updates the given fields. Pass a previously read task as `seen` to make the update conditional: the node rejects
        it if the task has changed since.
        """
        headers = {} if seen is None else {"if-match": f'"{seen["id"]}-{seen["version"]}"'}
        # A conditional update is not idempotent: it increments the version, so the node would reject a retry.
        return cast(Task, self._send("PATCH", self._path(task), changes, headers, seen is None)[0])

    def pause(self, task: str) -> Task:
        return cast(Task, self.call("POST", f"{self._path(task)}/pause", repeatable=True))

    def resume(self, task: str) -> Task:
        return cast(Task, self.call("POST", f"{self._path(task)}/resume", repeatable=True))

    def run(self, task: str, body: object = None) -> Task:
        """Runs the task once now, in addition to its schedule. `body` overrides the callback body for this run."""
        given = {} if body is None else {"body": body}
        return cast(Task, self._send("POST", f"{self._path(task)}/run", given, _idempotency(), True)[0])

    def skip(self, task: str, at: Instant | None = None) -> datetime | None:
        """
        Skips the next run and returns the due time of the following one. Passing the task's `next_at` as `at` makes the
        call idempotent.
        """
        given = {} if at is None else {"at": at}
        result = self.call("POST", f"{self._path(task)}/skip", given, repeatable=at is not None)
        return cast("datetime | None", result["next_at"])

    def cancel(self, task: str) -> Task:
        """Ends the task permanently. If the task has already finished, returns it unchanged."""
        try:
            return cast(Task, self.call("DELETE", self._path(task)))
        except XcronError as error:
            # A retry also gets this error if the response to the first request was lost.
            if error.code == "task_finished":
                return cast(Task, self.call("GET", self._path(task)))
            raise

    def executions(self, task: str) -> Iterator[Execution]:
        """Yields the runs of the task, newest first."""
        return self._paginate(f"{self._path(task)}/executions", {})

    def failures(self) -> Iterator[Failure]:
        """Yields the permanently failed runs of all tasks, most recent first."""
        return self._paginate(f"{self._root}/dead-letters", {})

    def retry(self, run: Execution) -> Task:
        """Retries a run that has failed permanently or is waiting for its next attempt."""
        return cast(Task, self.call("POST", f"{self._path(run['task_id'])}/executions/{run['run']}/retry"))

    def report(
        self,
        run_id: str,
        token: str,
        status: Literal["running", "succeeded", "failed"],
        *,
        progress: int | None = None,
        message: str | None = None,
    ) -> None:
        """
        Reports the progress or outcome of a long-running job. `run_id` and `token` are the run's `id` and
        `report_token`. If the error has the code `report_late`, the run has already finished and the caller can stop
        the job.
        """
        given = {"status": status, "progress": progress, "message": message}
        # The run's report token replaces the client's API token.
        self._send("POST", f"/v1/executions/{quote(run_id, safe='')}/report", given, _authorization(token), True)

    def call(self, method: str, path: str, body: object = None, *, repeatable: bool | None = None) -> Any:
        """
        Sends any other request of docs/http-api.md. The path starts with `/v1`. Set `repeatable` if the request is
        idempotent. Timestamps in the response are converted to datetimes.
        """
        may_repeat = method in ("GET", "PUT", "DELETE") if repeatable is None else repeatable
        return self._send(method, path, body, {}, may_repeat)[0]

    def _path(self, task: str) -> str:
        return f"{self._root}/tasks/{quote(task, safe='')}"

    def _find(self, path: str) -> Any:
        try:
            return self.call("GET", path)
        except XcronError as error:
            if error.code in ("task_not_found", "execution_not_found"):
                return None
            raise

    def _paginate(self, path: str, query: Mapping[str, str | None]) -> Iterator[Any]:
        params = {name: value for name, value in query.items() if value is not None}
        while True:
            page = self.call("GET", f"{path}?{urlencode(params)}")
            yield from page["items"]
            if page["next_cursor"] is None:
                return
            params["cursor"] = page["next_cursor"]

    def _send(
        self,
        method: str,
        path: str,
        body: object,
        headers: Mapping[str, str],
        repeatable: bool,
        within: float = math.inf,
    ) -> tuple[Any, Mapping[str, str]]:
        content = None if body is None else _encode_json(body)
        sent = {"content-type": "application/json", **self._headers, **headers}
        deadline = time.monotonic() + min(self._timeout, within)
        attempts = 0
        while True:
            at = self._first
            limit = max(0.001, min(self._try_timeout, deadline - time.monotonic()))
            try:
                return _send_once(self._nodes[at], limit, method, path, content, sent)
            except XcronError as error:
                attempts += 1
                # A proxy can respond with 503 after it has forwarded the request, so the status alone proves nothing.
                was_rejected = error.status == 429 or error.code in _NOT_EXECUTED_CODES or not error.was_sent
                is_unknown = error.status in (None, 502, 503, 504)
                backoff = min(0.2 * 2 ** (attempts // len(self._nodes)), 2)
                if not (was_rejected or (is_unknown and repeatable)) or time.monotonic() + backoff >= deadline:
                    raise
            # Another thread may have failed over already.
            if self._first == at:
                self._first = (at + 1) % len(self._nodes)
            if attempts % len(self._nodes) == 0:
                time.sleep(backoff)


@dataclass(frozen=True)
class Run:
    """A received callback."""

    id: str  # The same for all attempts. Use it to deduplicate work.
    task_id: str
    scheduled_at: datetime
    planned_at: datetime  # The time in the schedule. It is earlier than scheduled_at if the task has `jitter`.
    last_success_at: datetime | None
    attempt: int
    path: str  # The path and query of an `xcron://` URL. For HTTP callbacks, get them from your server.
    headers: Mapping[str, str]  # Header names are lowercase.
    body: bytes

    @property
    def nominal_at(self) -> datetime:
        """The time that the schedule names, before a move to a workday and `jitter`. It identifies the occurrence."""
        nominal_at = self.headers.get("xcron-nominal-at")
        return self.scheduled_at if nominal_at is None else _parse_time(nominal_at)

    @cached_property
    def cancelled(self) -> threading.Event:
        """A worker sets this event when the handler should stop. It is never set for an HTTP callback."""
        return cast(threading.Event, self.__dict__.setdefault("cancelled", threading.Event()))

    def __getstate__(self) -> dict[str, Any]:
        # An event cannot be pickled or copied.
        return {name: value for name, value in self.__dict__.items() if name != "cancelled"}

    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def report_token(self) -> str:
        """The token to pass to `Client.report` if the task has `"completion": "report"`."""
        return self.headers["xcron-report-token"]


class CallbackRefused(Exception):
    """The request is not signed with the secret, was modified, or is too old. Respond with 401."""


class HeaderItems(Protocol):
    """The headers of your framework: `request.headers` of http.server, Flask, Django, FastAPI …"""

    def items(self) -> Iterable[tuple[str, str]]: ...


def verify(headers: HeaderItems, body: bytes, secret: str | Sequence[str], *, tolerance: float = 300) -> Run:
    """
    Verifies and parses an HTTP callback. Raises CallbackRefused unless it is signed with the secret. `body` is the raw,
    unparsed request body. Pass several secrets during a secret rotation.
    """
    given = {name.lower(): value for name, value in headers.items()}
    keys = [_decode_secret(one) for one in ([secret] if isinstance(secret, str) else secret)]
    sent_at = given.get("webhook-timestamp", "")
    signed = f"{given.get('webhook-id', '')}.{sent_at}.".encode() + body
    signatures = given.get("webhook-signature", "").encode().split()
    expected = [b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256")) for key in keys]
    if not any(hmac.compare_digest(one, right) for one in signatures for right in expected):
        raise CallbackRefused("the signature does not match this request and secret")
    # The age is checked after the signature, because an unsigned timestamp proves nothing.
    if not sent_at.isdecimal() or abs(time.time() - int(sent_at)) > tolerance:
        raise CallbackRefused(
            f"the callback was sent more than {tolerance:g} s ago or in the future: check for clock skew"
        )
    return _parse_run(given, body, "")


class NonRetryableError(Exception):
    """Raise this exception in a handler to fail the run without further attempts."""


GiveUp = NonRetryableError  # The name in earlier releases.


class RetryAfterError(Exception):
    """Raise this exception in a handler to fail the attempt and delay the next one. A number is in seconds."""

    def __init__(self, delay: float | timedelta, message: str = "") -> None:
        super().__init__(delay, message)
        self.delay = delay.total_seconds() if isinstance(delay, timedelta) else delay
        if not self.delay >= 0:
            raise ValueError(f"delay must not be negative, got {delay}")

    def __str__(self) -> str:
        return self.args[1] or f"retry after {self.delay:g} s"


class SnoozeError(RetryAfterError):
    """Raise this exception in a handler to run it again after the delay, without using an attempt."""


class PayloadRejectedError(NonRetryableError):
    """The worker rejects a payload that its producer accepted, so another version of the worker may run it."""


@dataclass(eq=False)
class _Job:
    """A run that occupies a slot until its handler returns."""

    run: Run
    lease: str | None = None  # None in the upgrade protocol.
    lease_seconds: float = math.inf
    started_at: float = field(default_factory=time.monotonic)
    is_listed: bool = False  # An open poll lists the lease.
    is_revoked: bool = False  # The node has ended the attempt, and ignores its result.
    task: asyncio.Task[Any] | None = None
    result: Future[dict[str, Any]] = field(default_factory=Future)

    def cancel(self) -> None:
        if not self.run.cancelled.is_set():
            self.run.cancelled.set()
            if self.task is not None:
                with suppress(RuntimeError):  # The event loop may be closed.
                    self.task.get_loop().call_soon_threadsafe(self.task.cancel)


class _Report(NamedTuple):
    """An item that the worker resends until a poll that contains it succeeds."""

    kind: Literal["results", "released", "lost"]
    value: object
    lease_seconds: float = math.inf


@dataclass(eq=False)
class _Poll:
    """A request in flight. A connection of the upgrade protocol counts as a poll that offers one slot."""

    take: int = 0
    wait: float = 0
    reports: Sequence[_Report] = ()
    jobs: Sequence[_Job] = ()
    is_upgrade: bool = False
    id: str = field(default_factory=lambda: uuid.uuid4().hex)
    cursor: int = 0  # The worker's failover cursor when the request started.
    sock: socket.socket | None = None
    is_aborted: bool = False


class Receiver:
    """
    A worker. It polls the nodes for the runs of `xcron://NAME/…`, so it needs no listening address.

    The worker calls the handler `work` in up to `concurrency` threads (`at_once` is an alias). If the handler raises,
    the run is retried. If it returns an awaitable, the worker awaits it on `loop`, or else on its own event loop.
    `on_error` receives handler errors with their run, and connection errors with None. By default they are logged.
    """

    def __init__(
        self,
        name: str,
        work: Callable[[Run], object],
        *,
        url: str | Sequence[str] | None = None,
        token: str | None = None,
        namespace: str | None = None,
        concurrency: int | None = None,
        at_once: int = 1,
        on_error: Callable[[BaseException, Run | None], None] | None = None,
        loop: asyncio.AbstractEventLoop | None = None,
    ) -> None:
        self._concurrency = at_once if concurrency is None else concurrency
        if self._concurrency < 1:
            raise ValueError(f"concurrency must be at least 1, got {self._concurrency}")
        self._work = work
        self._on_error = on_error or _log_error
        self._nodes = _parse_nodes(url)
        self._path = f"{_path_prefix(namespace)}/receivers/{quote(name, safe='')}"
        self._headers = _authorization(token)
        self._id = uuid.uuid4().hex
        identity = {"host": socket.gethostname(), "pid": os.getpid(), "sdk": "xcron-python"}
        self._description: dict[str, Any] = {"identity": identity}  # Every poll has these fields.
        self._queue: SimpleQueue[_Job | None] = SimpleQueue()
        self._dispatcher = threading.Thread(target=self._dispatch, daemon=True)
        self._threads = [threading.Thread(target=self._run_slot, daemon=True) for _ in range(self._concurrency)]
        # Guards the fields below, and wakes the dispatcher when they change.
        self._changed = threading.Condition()
        self._loop = loop
        self._loop_thread: threading.Thread | None = None
        self._jobs: set[_Job] = set()
        self._polls: set[_Poll] = set()
        self._reports: list[_Report] = []
        self._has_backlog = False  # Whether the last offer got a job for every slot.
        self._idle_connections: list[tuple[HTTPConnection, float]] = []  # To the current node, with the time of use.
        self._cursor = 0  # Selects the node, and increases with each failover.
        self._failures = 0
        self._resume_at = 0.0
        self._reported_errors: set[str] = set()
        self._probe_at: float | None = None  # When to try polling again. Set only during the fallback.
        self._is_stopping = False
        self._cancel_at = math.inf

    def run(self, *, stop_timeout: float | None = None) -> None:
        """Handles runs until SIGTERM or Ctrl-C, then calls `stop(stop_timeout)`."""
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        with suppress(KeyboardInterrupt):
            self.start()
            while not self._is_stopping:
                time.sleep(1)
        self.stop(stop_timeout)

    def start(self) -> None:
        """Starts handling runs in background threads."""
        for thread in (*self._threads, self._dispatcher):
            thread.start()

    def stop(self, timeout: float | None = None) -> None:
        """
        Stops accepting runs, waits for the handlers in flight and sends their results. After `timeout` seconds, the
        worker cancels the handlers, and abandons those that have not returned two seconds later.
        """
        with self._changed:
            self._is_stopping = True
            if timeout is not None:
                self._cancel_at = min(self._cancel_at, time.monotonic() + timeout)
            self._changed.notify()
        # A handler that stops its own worker cannot wait for itself.
        if self._dispatcher.is_alive() and threading.current_thread() not in (*self._threads, self._loop_thread):
            self._dispatcher.join()

    def _dispatch(self) -> None:
        """Sends polls until the worker stops, then shuts it down gracefully."""
        with self._changed:
            self._poll_until(lambda: self._is_stopping, lambda: math.inf)
            for poll in [poll for poll in self._polls if poll.take > 0]:
                self._abort(poll)
            self._poll_until(lambda: all(job.run.cancelled.is_set() for job in self._jobs), lambda: self._cancel_at)
            for job in self._jobs:
                job.cancel()
            abandon_at = time.monotonic() + _CANCEL_GRACE_SECONDS
            self._poll_until(lambda: not self._jobs, lambda: abandon_at)
            flush_until = time.monotonic() + _FLUSH_TIMEOUT_SECONDS
            self._poll_until(self._is_flushed, lambda: flush_until)
            for poll in list(self._polls):
                self._abort(poll)
            self._close_idle_connections()
            for _ in self._threads:
                self._queue.put(None)
            if self._loop is not None and self._loop_thread is not None:
                self._loop.call_soon_threadsafe(self._loop.stop)

    def _is_flushed(self) -> bool:
        reports = [*self._reports, *(report for poll in self._polls for report in poll.reports)]
        if self._failures >= max(2, len(self._nodes)):
            # No node is reachable. Only results justify delaying the shutdown further.
            return all(report.kind == "lost" for report in reports)
        # The upgrade connection of an abandoned handler never closes.
        return not reports and not any(poll.take > 0 and not (poll.is_upgrade and self._jobs) for poll in self._polls)

    def _poll_until(self, is_done: Callable[[], bool], deadline: Callable[[], float]) -> None:
        while not is_done() and (now := time.monotonic()) < deadline():
            if now < self._resume_at:
                wake_at = self._resume_at
            else:
                self._offer_slots()
                wake_at = min(self._send_reports(now), self._send_heartbeats(now))
            self._changed.wait(min(wake_at, deadline(), now + 60) - now)

    def _offer_slots(self) -> None:
        offers = [poll.take for poll in self._polls if poll.take > 0]
        free = self._concurrency - sum(offers) - sum(job.lease is not None for job in self._jobs)
        if free <= 0 and not self._polls and all(job.is_revoked for job in self._jobs):
            # The worker must count as connected while cancelled handlers occupy all slots.
            self._start_poll(_Poll(wait=_POLL_WAIT_SECONDS))
        if free <= 0 or self._is_stopping:
            return
        if self._probe_at is not None:
            for _ in range(free):
                self._start_poll(_Poll(take=1, is_upgrade=True))
        elif len(offers) < _OFFERS_MAX:
            # A node responds only after it has committed a poll's results. During a backlog they travel separately,
            # so that the next jobs need not wait for that, unless the jobs outrun the commits.
            is_separate = self._has_backlog and len(self._reports) < _REPORTS_MAX
            reports = () if is_separate else self._take_reports()
            # Only the response confirms the reports, so a poll that contains some is short.
            wait = min([1, *(report.lease_seconds / 4 for report in reports)]) if reports else _POLL_WAIT_SECONDS
            self._start_poll(_Poll(take=min(free, _BATCH_MAX), wait=wait, reports=reports))

    def _send_reports(self, now: float) -> float:
        """Sends the remaining reports, or the probe that ends the fallback. Returns the time of the next probe."""
        if any(poll.take == 0 and poll.wait == 0 for poll in self._polls):
            return math.inf
        probe_at = math.inf if self._probe_at is None or self._is_stopping else self._probe_at
        if not self._reports and now < probe_at:
            return probe_at
        self._start_poll(_Poll(reports=self._take_reports()))
        return math.inf

    def _send_heartbeats(self, now: float) -> float:
        """Lists each long job in an open poll, which renews its lease. Returns when the next job needs a poll."""
        delays = {
            job: min(_HEARTBEAT_DELAY_SECONDS, job.lease_seconds / 4)
            for job in self._jobs
            if job.lease is not None and not job.is_listed and not job.is_revoked
        }
        due_at = min((job.started_at + delay for job, delay in delays.items()), default=math.inf)
        if now < due_at:
            return due_at
        # Jobs that are almost due share the poll.
        jobs = [job for job, delay in delays.items() if job.started_at + delay / 2 <= now][:_BATCH_MAX]
        for job in jobs:
            job.is_listed = True
        # A node requires a heartbeat after a third of the lease, and ignores one before a quarter.
        self._start_poll(_Poll(wait=min(_POLL_WAIT_SECONDS, *(job.lease_seconds * 0.3 for job in jobs)), jobs=jobs))
        return self._send_heartbeats(now)

    def _take_reports(self) -> Sequence[_Report]:
        sizes = accumulate(len(json.dumps(report.value)) for report in self._reports[:_REPORTS_MAX])
        count = sum(size <= _REPORT_BYTES_MAX for size in sizes)
        taken, self._reports = self._reports[:count], self._reports[count:]
        return taken

    def _start_poll(self, poll: _Poll) -> None:
        poll.cursor = self._cursor
        self._polls.add(poll)
        threading.Thread(target=self._run_poll, args=(poll,), daemon=True).start()

    def _abort(self, poll: _Poll) -> None:
        poll.is_aborted = True
        if poll.sock is None:  # The request is still connecting, and will not be sent.
            self._finish(poll, is_confirmed=False)
        elif not poll.is_upgrade:
            with suppress(OSError):
                # SSLSocket.shutdown is not safe while another thread reads.
                socket.socket.shutdown(poll.sock, socket.SHUT_RDWR)

    def _finish(self, poll: _Poll, *, is_confirmed: bool) -> None:
        if poll not in self._polls:
            return
        self._polls.remove(poll)
        for job in poll.jobs:
            job.is_listed = False
        if not is_confirmed:
            self._reports[:0] = poll.reports
            if poll.take > 0 and poll.sock is not None and not poll.is_upgrade:
                self._reports.append(_Report("lost", poll.id))
                for oldest in [report for report in self._reports if report.kind == "lost"][:-_REPORTS_MAX]:
                    self._reports.remove(oldest)
        self._changed.notify()

    def _run_poll(self, poll: _Poll) -> None:
        node = self._nodes[poll.cursor % len(self._nodes)]
        try:
            (self._serve_upgrade if poll.is_upgrade else self._send_poll)(poll, node)
        except Exception as cause:
            error = cause
            if not isinstance(cause, XcronError):
                error = XcronError(f"the node at {node} did not respond: {cause}")
                error.__cause__ = cause
            with self._changed:
                self._finish(poll, is_confirmed=False)
                should_report = not poll.is_aborted and self._fail_over(poll, cast(XcronError, error))
            if should_report:
                self._report_error(error, None)

    def _fail_over(self, poll: _Poll, error: XcronError) -> bool:
        """Selects the next node or the fallback after a failed request. Returns whether to report the error."""
        now = time.monotonic()
        if error.code in ("route_not_found", "feature_level_too_low") and not poll.is_upgrade:
            self._probe_at = now + _PROBE_INTERVAL_SECONDS
            self._reports = [report for report in self._reports if report.kind != "lost"]
            if not poll.jobs and not self._reports:
                return False
        if poll.cursor != self._cursor:  # Another request has failed over already.
            return False
        self._cursor += 1
        self._failures += 1
        self._close_idle_connections()
        rounds, remainder = divmod(self._failures, len(self._nodes))
        if remainder == 0:
            leases = [*(job.lease_seconds for job in self._jobs), *(one.lease_seconds for one in self._reports)]
            backoff = min(0.05 * 2 ** min(rounds, 6), 2, *(lease / 8 for lease in leases))
            self._resume_at = now + backoff * random.uniform(0.5, 1)
        # A single failure is normal during a failover, unless the node rejected the request as invalid.
        if (self._failures == 1 and not 400 <= (error.status or 0) < 500) or error.detail in self._reported_errors:
            return False
        if len(self._reported_errors) >= _REPORTS_MAX:
            self._reported_errors.clear()
        self._reported_errors.add(error.detail)
        return True

    def _reset_failures(self) -> None:
        self._failures = 0
        self._reported_errors.clear()

    def _close_idle_connections(self) -> None:
        while self._idle_connections:
            self._idle_connections.pop()[0].close()

    def _connect(self, poll: _Poll, node: str, timeout: float) -> HTTPConnection:
        """Returns a connection for this poll, and reuses an idle one if possible."""
        with self._changed:
            if self._idle_connections and time.monotonic() - self._idle_connections[-1][1] > _REUSE_SECONDS:
                self._close_idle_connections()
            can_reuse = self._idle_connections and poll.cursor == self._cursor
            connection = self._idle_connections.pop()[0] if can_reuse else None
        try:
            if connection is None:
                connection = _connection(node, timeout)
                connection.connect()
            connection.sock.settimeout(poll.wait + timeout)
            with self._changed:
                if poll.is_aborted:
                    raise ConnectionAbortedError
                poll.sock = connection.sock
            return connection
        except OSError:
            if connection is not None:
                connection.close()
            raise

    def _send_poll(self, poll: _Poll, node: str) -> None:
        body: dict[str, Any] = {
            **self._description,
            "id": poll.id,
            "worker": self._id,
            "concurrency": self._concurrency,
            "take": poll.take,
            "wait_ms": math.ceil(poll.wait * 1000),
            "running": [job.lease for job in poll.jobs],
        }
        for report in poll.reports:
            body.setdefault(report.kind, []).append(report.value)
        # The request must time out early enough for a failover before a lease expires.
        leases = [*(job.lease_seconds for job in poll.jobs), *(report.lease_seconds for report in poll.reports)]
        timeout = max(1, min([2 if self._is_stopping else 5, *(lease / 5 for lease in leases)]))
        sent_at = time.monotonic()
        connection = self._connect(poll, node, timeout)
        try:
            headers = {"content-type": "application/json", **self._headers}
            connection.request("POST", f"{urlsplit(node).path}{self._path}/poll", json.dumps(body).encode(), headers)
            response = connection.getresponse()
            jobs, revoked = _parse_poll_response(response.status, response.read(), node)
        except Exception:
            connection.close()
            raise
        if poll.wait > 0 and not (jobs or revoked or poll.reports):
            # Avoid a busy loop if the server responds immediately.
            time.sleep(max(0, sent_at + min(0.05, poll.wait) - time.monotonic()))
        with self._changed:
            if connection.sock is None or poll.is_aborted or poll.cursor != self._cursor:
                connection.close()
            else:
                self._idle_connections.append((connection, time.monotonic()))
            self._finish(poll, is_confirmed=True)
            self._reset_failures()
            if poll.take > 0:
                self._has_backlog = len(jobs) == poll.take
            if self._probe_at is not None:
                self._probe_at = None
                for upgrade in [one for one in self._polls if one.is_upgrade]:
                    self._abort(upgrade)
            for job in poll.jobs:
                if job.lease in revoked:
                    job.is_revoked = True
                    job.cancel()
                    threading.Thread(target=self._report_if_stuck, args=(job,), daemon=True).start()
            for job in jobs:
                if not self._start_job(job):
                    self._reports.append(_Report("released", job.lease, job.lease_seconds))

    def _report_if_stuck(self, job: _Job) -> None:
        if wait([job.result], _STUCK_AFTER_SECONDS).not_done:
            error = TimeoutError("the handler ignores its cancellation, and keeps its slot until it returns")
            self._report_error(error, job.run)

    def _start_job(self, job: _Job) -> bool:
        """Passes the job to a slot. Returns False if the worker is stopping."""
        with self._changed:
            if self._is_stopping:
                return False
            self._jobs.add(job)
            self._queue.put(job)
            return True

    def _run_slot(self) -> None:
        while (job := self._queue.get()) is not None:
            result = self._execute(job)
            job.result.set_result(result)
            with self._changed:
                self._jobs.remove(job)
                if job.lease is not None and not job.is_revoked:
                    took_ms = round((time.monotonic() - job.started_at) * 1000)
                    value = {"lease": job.lease, "took_ms": took_ms, **result}
                    self._reports.append(_Report("results", value, job.lease_seconds))
                self._changed.notify()

    def _execute(self, job: _Job) -> dict[str, Any]:
        """Calls the handler, and returns the result for the node."""
        try:
            returned = self._work(job.run)
            if inspect.isawaitable(returned):
                loop = returned.get_loop() if asyncio.isfuture(returned) else self._event_loop()
                returned, failure = asyncio.run_coroutine_threadsafe(_await_handler(job, returned), loop).result()
                if failure is not None:
                    raise failure
            if not job.run.cancelled.is_set():
                return self._success_result(returned)
        except SnoozeError as snooze:
            return _error_result(snooze)
        except BaseException as error:
            if not (job.run.cancelled.is_set() and isinstance(error, (asyncio.CancelledError, CancelledError))):
                self._report_error(error, job.run)
                return _error_result(error)
        # A cancelled handler may have returned early, so its run must not count as succeeded.
        return {"status": 500, "text": _CANCELLED_TEXT}

    def _success_result(self, returned: object) -> dict[str, Any]:
        return {"status": 200}

    def _event_loop(self) -> asyncio.AbstractEventLoop:
        """Returns the loop that all handlers share, so that they can share connection pools and locks."""
        with self._changed:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._loop_thread = threading.Thread(target=_run_event_loop, args=(self._loop,), daemon=True)
                self._loop_thread.start()
            return self._loop

    def _report_error(self, error: BaseException, run: Run | None) -> None:
        try:
            self._on_error(error, run)
        except BaseException:
            _log.exception("on_error failed")

    def _serve_upgrade(self, poll: _Poll, node: str) -> None:
        """The fallback for older nodes: upgrades a connection, and handles its requests one at a time."""
        with closing(self._connect(poll, node, 10)) as connection, selectors.DefaultSelector() as ready:
            sock = connection.sock
            headers = {"connection": "upgrade", "upgrade": "xcron", **self._headers}
            connection.request("POST", urlsplit(node).path + self._path, headers=headers)
            response = connection.getresponse()
            if response.status != 101:
                raise _parse_error(response.status, response.read(), node)
            ready.register(sock, selectors.EVENT_READ)
            # The first ping follows immediately, and may already be buffered with the upgrade response.
            if not self._handle_request(sock, response.fp, ready):
                raise ConnectionError("the connection closed before the first request")
            with self._changed:
                self._reset_failures()
            idle_since = time.monotonic()
            while not poll.is_aborted and time.monotonic() - idle_since < _IDLE_TIMEOUT_SECONDS:
                if ready.select(_UPGRADE_CHECK_INTERVAL_SECONDS) and not poll.is_aborted:
                    if not self._handle_request(sock, response.fp, ready):
                        break
                    idle_since = time.monotonic()
            sock.settimeout(1)
            with suppress(OSError):
                sock.sendall(_NOT_STARTED_RESPONSE)
                while sock.recv(4096):
                    pass
        with self._changed:
            self._finish(poll, is_confirmed=True)

    def _handle_request(self, sock: socket.socket, requests: BufferedReader, ready: selectors.BaseSelector) -> bool:
        """Handles one request of the upgrade protocol. Returns False if the connection must close."""
        line = requests.readline().decode("latin-1").split()
        if len(line) != 3:
            return False
        method, path, _ = line
        headers = {name.lower(): value for name, value in parse_headers(requests).items()}
        length = int(headers.get("content-length", 0))
        body = requests.read(length)
        if len(body) < length:
            return False
        result: dict[str, Any] = {"status": 200}
        if method != "OPTIONS":  # An OPTIONS request is the node's liveness ping.
            job = _Job(_parse_run(headers, body, path))
            if not self._start_job(job):
                return False
            if not _send_keep_alives(job, sock, ready):
                with self._changed:
                    job.cancel()
                    self._changed.notify()
                job.result.result()
                return False
            result = job.result.result()
        text = result.get("output", result.get("text", "")).encode()
        head = f"HTTP/1.1 {result['status']} Result\r\ncontent-type: text/plain; charset=utf-8\r\n"
        if "output" in result:
            head += "xcron-result: json\r\n"
        if "deferred" in result:
            head += "xcron-deferred: yes\r\n"
        for name, value in result.get("error", {}).items():
            head += f"xcron-error-{name}: {base64.b64encode(value.encode()).decode()}\r\n"
        if "retry_after_ms" in result:
            head += f"retry-after: {math.ceil(result['retry_after_ms'] / 1000)}\r\n"
        sock.sendall(f"{head}content-length: {len(text)}\r\n\r\n".encode() + text)
        return True


class JobFailedError(Exception):
    """The job failed permanently, was cancelled or was skipped. `execution` is its last run, if it had one."""

    def __init__(self, task: Task, execution: Execution | None) -> None:
        super().__init__(task, execution)
        self.task_id = task["id"]
        self.execution = execution
        self.state = "cancelled" if task["state"] == "cancelled" else execution["state"] if execution else "skipped"

    def __str__(self) -> str:
        attempts = self.execution["attempts"] if self.execution else ()
        reason = attempts and (attempts[-1]["excerpt"] or attempts[-1]["error"])
        return f"the job {self.args[0]['name']} ended in the state {self.state}" + (f": {reason}" if reason else "")


@dataclass
class EnqueuedJob:
    """A job that has been written to disk."""

    id: str  # The ID of its task.
    next_at: datetime | None  # None if the job has started, has finished or is paused.
    _run: int = field(repr=False)  # The first run that can have the result.
    _client: Client = field(repr=False)

    def result(self, timeout: float | None = None) -> Any:
        """Returns the result as parsed JSON. Raises JobFailedError, or TimeoutError after `timeout` seconds."""
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        while True:
            left = max(0.001, deadline - time.monotonic())
            path = f"{self._client._path(self.id)}?wait={_format_duration(min(left, self._client._try_timeout / 3, 2))}"
            task, _ = self._client._send("GET", path, None, {}, True, within=left + 1)
            execution = None
            # A later run with the same key can supersede this one.
            for run in range(self._run, task["run_count"] + 1):
                self._run = run
                execution = self._client._find(f"{self._client._path(self.id)}/executions/{run}")
                if execution is not None and execution["state"] == "succeeded":
                    return execution.get("result")
                if execution is not None and execution["ended_at"] is None:
                    break
            else:
                if task["finished_at"] is not None:
                    raise JobFailedError(task, execution)
            if time.monotonic() >= deadline:
                raise TimeoutError(f"the job {task['name']} did not finish within {timeout} s, and was not cancelled")


class Job(Generic[_Data, _Return]):
    """A function that `App.job` has decorated. Calling it runs the function in this process."""

    def __init__(self, app: App, handler: Callable[..., _Return], name: str, settings: Mapping[str, Any]) -> None:
        update_wrapper(self, handler)
        self.name = name
        self._app = app
        self._handler = handler
        self._settings = settings
        self._parameters = list(inspect.signature(handler).parameters.values())
        if len(self._parameters) > 1 or any(one.kind > one.POSITIONAL_OR_KEYWORD for one in self._parameters):
            raise TypeError(f"the job {name} can take only one positional parameter: put its fields into a dataclass")
        if "schedule" not in settings and (unused := settings.keys() - _RUN_FIELDS):
            raise TypeError(f"the option {min(unused)} of the job {name} is unknown or needs a schedule")

    def __call__(self, *data: _Data) -> _Return:
        return self._handler(*data)

    def enqueue(self, data: _Data | None = None, *, key: str | None = None) -> EnqueuedJob:
        """Runs the job as soon as possible. A later call with the same key replaces a run that has not started."""
        return self._submit(data, key, {})

    def schedule(self, data: _Data | None = None, *, key: str | None = None, **timing: Unpack[_Timing]) -> EnqueuedJob:
        """Runs the job `at` a time, after a `delay`, after `debounce` without a call, or repeatedly by `cron`."""
        given: dict[str, Any] = {name: value for name, value in timing.items() if value is not None}
        if len(given.keys() & {"at", "delay", "debounce", "cron"}) != 1:
            raise TypeError("schedule() needs exactly one of the options at, delay, debounce and cron")
        if "debounce" in given:
            if key is None:
                raise TypeError("debounce needs a key")
            given["delay"] = given.pop("debounce")
        durations = {name: _format_duration(given[name]) for name in ("delay", "max_wait") if name in given}
        return self._submit(data, key, given | durations)

    def cancel(self, key: str) -> bool:
        """Cancels the job with this key. Returns False if there is none, or if it has finished."""
        client, address = self._app.client, f"key:{self._app.name}:{self.name}:{key}"
        with self._app._in_order((self.name, key)):
            task = client.get(address)
            return task is not None and task["finished_at"] is None and client.cancel(address)["state"] == "cancelled"

    def _submit(self, data: object, key: str | None, timing: Mapping[str, Any]) -> EnqueuedJob:
        client, request_id = self._app.client, _request_id()
        options = {name: value for name, value in self._settings.items() if name in _RUN_FIELDS}
        item = {**timing, "app": self._app.name, "options": options, "request_id": request_id}
        with self._app._in_order((self.name, key or request_id)):
            item |= self._envelope(data, is_recurring="cron" in timing) | ({} if key is None else {"key": key})
            [receipt] = client.call("POST", f"{client._root}/jobs", {"jobs": [item]}, repeatable=True)["items"]
        if "error" in receipt:
            raise XcronError(receipt["error"]["detail"], receipt["error"])
        return EnqueuedJob(receipt["id"], receipt["next_at"], receipt["run"], client)

    @cached_property
    def _payload_type(self) -> Any:
        """Resolved on first use, because the annotation may name a class that is defined after the job."""
        return typing.get_type_hints(self._handler).get(self._parameters[0].name, Any) if self._parameters else Any

    def _envelope(self, data: object, *, is_recurring: bool) -> dict[str, Any]:
        """Validates a payload, and returns the callback body."""
        payload_type = self._payload_type
        try:
            given = _copy_payload(data)
            parsed = _parse_payload(payload_type, given)
            complete = _copy_payload(parsed)
            again = _parse_payload(payload_type, complete)
            if again != parsed and _copy_payload(again) != complete:  # A class may not define equality.
                raise ValueError("it changes each time that it is validated")
        except (TypeError, ValueError, AssertionError) as error:
            detail = f"the payload of the job {self.name} is invalid: {error}"
            raise XcronError(detail, {"code": "validation_failed", "status": 400}, was_sent=False) from error
        # All attempts of a run share a default such as a random ID, but the runs of a schedule must not.
        stored = given if is_recurring else complete
        envelope = {"job": self.name, "data": stored, "validated": None if payload_type is Any else True}
        return {name: value for name, value in envelope.items() if value is not None}

    def _register(self) -> str:
        """Creates or updates the task of the job's schedule, and returns what happened to it."""
        app, task = self._app, dict(self._settings)
        key = f"{app.name}:{self.name}"
        body = self._envelope(task.pop("data", None), is_recurring=True)
        task["callback"] = {"url": f"xcron://{app.name}/{self.name}", "body": body}
        task |= {"name": key, "tags": [f"app:{app.name}", *task.get("tags", ())]}
        try:
            stored, result = app.client.put(key, cast(NewTask, task))
        except XcronError as error:
            error.args = (f"the schedule of the job {key} is not registered: {error}",)
            raise
        if result == "changed":
            _log.warning("sync changed the schedule of the job %s, which is now %s", key, stored["schedule"])
        return result


class _JobDecorator(Protocol):
    @overload
    def __call__(self, handler: Callable[[_Data], _Return], /) -> Job[_Data, _Return]: ...
    @overload
    def __call__(self, handler: Callable[[], _Return], /) -> Job[None, _Return]: ...


class App:
    """A set of jobs that share their workers. Pass a client to set the nodes, the token or the namespace."""

    def __init__(self, name: str, client: Client | None = None) -> None:
        if re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,58}[a-z0-9])?", name) is None:
            raise ValueError(f"{name!r} is not an app name: write up to 60 lowercase letters, digits and hyphens")
        self.name = name
        self.client = client or Client()
        self._jobs: dict[str, Job[Any, Any]] = {}
        self._lock = threading.Lock()
        self._last_calls: WeakValueDictionary[tuple[str, str], threading.Event] = WeakValueDictionary()

    @overload
    def job(self, handler: Callable[[_Data], _Return], /) -> Job[_Data, _Return]: ...
    @overload
    def job(self, handler: Callable[[], _Return], /) -> Job[None, _Return]: ...
    @overload
    def job(self, /, **settings: Unpack[_JobSettings]) -> _JobDecorator: ...
    def job(self, handler: Any = None, /, **settings: Any) -> Any:
        """Decorates a function as a job. The annotation of its parameter validates the payload."""
        if handler is None:
            return partial(self.job, **settings)
        if not callable(handler):
            raise TypeError(f"job() takes only keyword options, such as name={handler!r}")
        name = settings.pop("name", None) or handler.__name__
        if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}", name) is None:
            raise ValueError(f"{name!r} is not a job name: write up to 64 letters, digits and inner . - _")
        if name in self._jobs:
            raise ValueError(f"the app {self.name} has two jobs with the name {name}")
        self._jobs[name] = Job(self, handler, name, settings)
        return self._jobs[name]

    def sync(self, *, prune: bool = False) -> dict[str, list[str]]:
        """Registers the schedules, and returns their keys by outcome. `prune` cancels those that no job defines."""
        keys: dict[str, list[str]] = {"created": [], "changed": [], "unchanged": [], "pruned": []}
        defined = {f"{self.name}:{name}": job for name, job in self._jobs.items() if "schedule" in job._settings}
        for key, job in defined.items():
            keys[job._register()].append(key)
        for task in self.client.list(tag=f"app:{self.name}") if prune else ():
            key = task["key"] or ""
            # A client without a namespace lists the tasks of all namespaces.
            is_own = task.get("namespace") == self.client._namespace and key.rpartition(":")[0] == self.name
            if is_own and key not in defined and task["finished_at"] is None:
                self.client.cancel(task["id"])
                keys["pruned"].append(key)
        return keys

    def work(self, *, stop_timeout: float | None = None, **options: Unpack[_WorkOptions]) -> None:
        """Registers the schedules, and runs jobs until SIGTERM or Ctrl-C."""
        self.worker(**options).run(stop_timeout=stop_timeout)

    def worker(self, **options: Unpack[_WorkOptions]) -> Receiver:
        """Returns a worker to `start` and `stop` in the background. It registers the schedules when it starts."""
        return _AppWorker(self, **options)

    @contextmanager
    def _in_order(self, job_key: tuple[str, str]) -> Iterator[None]:
        """Waits for the previous call with this key, so that its retries cannot overwrite this call."""
        with self._lock:
            previous = self._last_calls.get(job_key)
            done = self._last_calls[job_key] = threading.Event()
        try:
            if previous is not None:
                previous.wait()
            yield
        finally:
            done.set()


def current_run() -> Run:
    """Returns the run that the calling job handles. Raises LookupError outside a job's worker."""
    return _current_run.get()


class _AppWorker(Receiver):
    def __init__(self, app: App, *, sync: bool = True, **options: Any) -> None:
        super().__init__(app.name, self._run_job, url=app.client._nodes, namespace=app.client._namespace, **options)
        self._headers = app.client._headers
        # An annotation that cannot be resolved fails here, and not in every run.
        self._definitions = {name: (job, job._payload_type) for name, job in app._jobs.items()}
        self._schedules = [job for job in app._jobs.values() if sync and "schedule" in job._settings]
        if len(app._jobs) <= _BATCH_MAX:  # Otherwise the worker gets all job types.
            self._description["jobs"] = list(app._jobs)

    def start(self) -> None:
        for job in self._schedules:
            try:
                job._register()
            except XcronError as error:
                # A full quota must not stop the worker that frees it.
                has_ended = error.code == "instant_past" or _NO_RUNS_LEFT.search(error.detail)
                if not has_ended and error.code != "quota_exceeded":
                    raise
                self._report_error(error, None)
                if not has_ended:
                    threading.Thread(target=self._register_later, args=(job,), daemon=True).start()
        super().start()

    def _register_later(self, job: Job[Any, Any]) -> None:
        delay = 1
        while not self._is_stopping:
            try:
                job._register()
                return
            except XcronError as error:
                if error.code != "quota_exceeded":
                    self._report_error(error, None)
            time.sleep(delay)
            delay = min(2 * delay, 60)

    def _run_job(self, run: Run) -> object:
        try:
            body = run.json()
            name = body["job"]
        except (ValueError, TypeError, KeyError):
            raise NonRetryableError('the body of a job must be {"job": NAME, "data": PAYLOAD}') from None
        if name not in self._definitions:  # This is retried, because a newer version may know the job.
            raise LookupError(f"the app has no job with the name {name!r}")
        job, payload_type = self._definitions[name]
        try:
            data = _parse_payload(payload_type, body.get("data"))
        except (TypeError, ValueError, AssertionError) as error:
            rejection = PayloadRejectedError if body.get("validated") is True else NonRetryableError
            raise rejection(f"the payload of the job {name} is invalid: {error}") from None
        _current_run.set(run)  # The task of an async handler inherits the context of this thread.
        return job(data) if job._parameters else job()

    def _success_result(self, returned: object) -> dict[str, Any]:
        try:
            output = json.dumps(returned, ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=_to_json)
            if len(output.encode()) > _RESULT_BYTES_MAX:
                raise ValueError(f"it exceeds {_RESULT_BYTES_MAX} bytes")
        except Exception as error:  # A retry would only repeat the effects of the job.
            raise NonRetryableError(f"the job ran, but its result cannot be stored: {error}") from None
        return {"status": 204} if returned is None else {"status": 200, "output": output}


def _copy_payload(payload: object) -> Any:
    return json.loads(json.dumps(payload, allow_nan=False, default=partial(_to_json, is_payload=True)))


def _to_json(value: Any, *, is_payload: bool = False) -> object:
    if hasattr(value, "model_dump_json"):
        text = value.model_dump_json(by_alias=True, round_trip=is_payload)
        # Pydantic would replace a SecretStr with asterisks, for example.
        if is_payload and value.model_validate_json(text).model_dump() != value.model_dump():
            raise ValueError(f"this {type(value).__name__} changes in a round trip through JSON")
        return json.loads(text)
    if is_dataclass(value):
        return {one.name: getattr(value, one.name) for one in fields(value) if one.init}
    if isinstance(value, date):
        return value.isoformat().replace("+00:00", "Z")
    if isinstance(value, (Enum, uuid.UUID)):
        return value.value if isinstance(value, Enum) else str(value)
    raise TypeError(f"JSON cannot represent a {type(value).__name__}")


def _parse_payload(hint: Any, value: Any, path: str = "data") -> Any:
    """Converts parsed JSON to the annotated type. Ignores unknown fields, which a newer producer may send."""
    hint = getattr(hint, "__supertype__", hint)  # Unwraps a NewType.
    kind, args = typing.get_origin(hint) or hint, typing.get_args(hint)
    if hasattr(kind, "model_validate_json"):
        return kind.model_validate_json(json.dumps(value))
    if kind in (Any, object) or (kind is Literal and value in args):
        return value
    if kind in (Union, getattr(types, "UnionType", Union)):
        for option in sorted(args, key=lambda one: one is not type(value)):  # An exact match needs no conversion.
            with suppress(TypeError, ValueError):
                return _parse_payload(option, value, path)
    elif isinstance(value, list) and kind in (list, Sequence):
        return [_parse_payload(args[0] if args else Any, one, f"{path}/{at}") for at, one in enumerate(value)]
    elif isinstance(value, dict) and kind in (dict, Mapping) and args[:1] in ((), (str,), (Any,)):
        return {name: _parse_payload(args[1] if args else Any, one, f"{path}/{name}") for name, one in value.items()}
    elif isinstance(value, dict) and is_dataclass(kind):
        hints = typing.get_type_hints(kind)
        for one in fields(kind):
            if one.init and one.name not in value and one.default is MISSING and one.default_factory is MISSING:
                raise ValueError(f"{path}/{one.name}: is missing")
        names = [one.name for one in fields(kind) if one.init and one.name in value]
        return hint(**{name: _parse_payload(hints[name], value[name], f"{path}/{name}") for name in names})
    elif isinstance(value, dict) and hasattr(kind, "__total__"):  # A TypedDict.
        hints = typing.get_type_hints(kind)
        # With postponed annotations, __required_keys__ also has the keys that are NotRequired.
        for name in kind.__required_keys__ - value.keys():
            if "NotRequired" not in str(kind.__annotations__[name]):
                raise ValueError(f"{path}/{name}: is missing")
        return {name: _parse_payload(hints.get(name, Any), one, f"{path}/{name}") for name, one in value.items()}
    elif isinstance(value, str) and kind in (datetime, date, uuid.UUID):
        return _parse_time(value) if kind is datetime else date.fromisoformat(value) if kind is date else hint(value)
    elif isinstance(kind, EnumMeta):
        return hint(value)
    elif type(value) is hint or (hint is float and type(value) is int):
        return value
    raise ValueError(f"{path}: cannot convert this {type(value).__name__} to {inspect.formatannotation(hint)}")


def _format_duration(duration: Duration) -> str:
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    return seconds if isinstance(seconds, str) else f"{round(seconds * 1000)}ms"


def _send_keep_alives(job: _Job, sock: socket.socket, ready: selectors.BaseSelector) -> bool:
    """Keeps an upgraded connection open until the handler returns. Returns False if the node closes it first."""
    sent_at = time.monotonic()
    while not wait([job.result], _UPGRADE_CHECK_INTERVAL_SECONDS).done:
        if ready.select(0):  # The node sends nothing during a run, so this is the end of the stream.
            return False
        if time.monotonic() - sent_at >= _KEEP_ALIVE_INTERVAL_SECONDS:
            sent_at = time.monotonic()
            try:
                sock.sendall(b"HTTP/1.1 102 Processing\r\n\r\n")
            except OSError:
                return False
    return True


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


def _log_error(error: BaseException, run: Run | None) -> None:
    if run is None:
        _log.warning("%s", error)
    elif isinstance(error, PayloadRejectedError):
        _log.warning("run %s needs another version of the worker: %s", run.id, error)
    else:
        _log.error("run %s failed", run.id, exc_info=error)


def _error_result(error: BaseException) -> dict[str, Any]:
    result: dict[str, Any] = {"status": 422 if isinstance(error, NonRetryableError) else 500}
    if isinstance(error, RetryAfterError):
        delay = min(error.delay, 2**32 if isinstance(error, SnoozeError) else _RETRY_AFTER_MAX_SECONDS)
        result = {"status": 503, "retry_after_ms": max(1, math.ceil(delay * 1000))}
    if isinstance(error, (SnoozeError, PayloadRejectedError)):
        result["deferred"] = True
    texts: list[str] = []
    stacks = []
    cause: BaseException | None = error
    while cause is not None and len(texts) < _CAUSES_MAX:
        text = type(cause).__name__
        with suppress(Exception):  # A broken __str__ must not cost the slot.
            text = str(cause) if isinstance(cause, (NonRetryableError, RetryAfterError)) else f"{text}: {cause}"
        # The innermost frame comes first, so that truncation keeps it.
        stacks += [f"Caused by: {text}" if texts else text, "".join(traceback.format_tb(cause.__traceback__)[::-1])]
        texts.append(text)
        cause = cause.__cause__ if cause.__suppress_context__ else cause.__context__
    thrown = {"type": type(error).__name__[:100], "stack": _join_within(stacks, "\n", _STACK_BYTES_MAX)}
    return {**result, "text": _join_within(texts, ": ", _TEXT_MAX), "error": thrown}


def _join_within(parts: Sequence[str], separator: str, bytes_max: int) -> str:
    """Gives each part an equal share. The mark lets the node redact a secret that was cut."""
    share, mark = bytes_max // len(parts) - len(separator), b"[truncated]"
    encoded = [part.encode(errors="replace") for part in parts]
    shortened = [part if len(part) <= share else part[: share - len(mark)] + mark for part in encoded]
    return separator.join(part.decode(errors="ignore") for part in shortened)


def _parse_poll_response(status: int, text: bytes, node: str) -> tuple[Sequence[_Job], set[str]]:
    """Returns the new jobs and the leases to stop."""
    if status == 200:
        with suppress(ValueError, TypeError, KeyError):
            response = json.loads(text)
            jobs = [
                _Job(
                    _parse_run(job["headers"], (job["body"] or "").encode("utf-8", "replace"), job["path"]),
                    job["lease"],
                    job["lease_ms"] / 1000,
                )
                for job in response["jobs"]
            ]
            return jobs, set(response["stop"])
    raise _parse_error(status, text, node)


def _parse_nodes(url: str | Sequence[str] | None) -> Sequence[str]:
    known = (os.environ.get("XCRON_URL"), os.environ.get("XCRON_SERVER"), "http://127.0.0.1:8000")
    given = next(one for one in (url, *known) if one)
    nodes = [one.strip().rstrip("/") for one in (given.split(",") if isinstance(given, str) else given)]
    for node in nodes or [""]:
        if re.match("https?://[^/]", node, re.IGNORECASE) is None:
            raise ValueError(f"{node!r} is not the URL of a node: write http://127.0.0.1:8000, for example")
    return nodes


def _path_prefix(namespace: str | None) -> str:
    if namespace is None:
        return "/v1"
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}", namespace) is None:
        raise ValueError(
            f"{namespace!r} is not a namespace: write up to 64 letters, digits, dots, hyphens and underscores"
        )
    return f"/v1/namespaces/{namespace}"


def _authorization(token: str | None) -> Mapping[str, str]:
    return {} if token is None else {"authorization": f"Bearer {token}"}


def _request_id() -> str:
    """Returns a unique id that starts with the time, because a node stores ordered ids with fewer page writes."""
    return f"{time.time_ns() // 1_000_000:012x}{os.urandom(10).hex()}"


def _idempotency() -> Mapping[str, str]:
    """Returns a new idempotency key header. A duplicate request with the same key has no effect."""
    return {"idempotency-key": _request_id()}


def _connection(node: str, timeout: float) -> HTTPConnection:
    parts = urlsplit(node)
    return (HTTPSConnection if parts.scheme == "https" else HTTPConnection)(parts.netloc, timeout=timeout)


def _send_once(
    node: str, timeout: float, method: str, path: str, content: bytes | None, headers: Mapping[str, str]
) -> tuple[Any, Mapping[str, str]]:
    with closing(_connection(node, timeout)) as connection:
        try:
            connection.connect()
        except OSError as error:
            raise XcronError(f"no xcron node is reachable at {node}: {error}", was_sent=False) from error
        try:
            connection.request(method, urlsplit(node).path + path, content, headers)
            response = connection.getresponse()
            text = response.read()
        except (OSError, HTTPException) as error:
            raise XcronError(f"the node at {node} did not respond: {error}") from error
    if response.status >= 300:
        raise _parse_error(response.status, text, node)
    try:
        return _parse_times(json.loads(text)), {name.lower(): value for name, value in response.headers.items()}
    except ValueError:
        raise _parse_error(response.status, text, node) from None


def _parse_error(status: int, text: bytes, node: str) -> XcronError:
    try:
        problem = json.loads(text)
        return XcronError(problem["detail"], {**problem, "status": status})
    except (ValueError, TypeError, KeyError):
        return XcronError(f"the server at {node} (status {status}) is not an xcron node", {"status": status})


def _encode_json(body: object) -> bytes:
    return json.dumps(body, ensure_ascii=False, allow_nan=False, default=_encode_datetime).encode()


def _encode_datetime(value: object) -> str:
    """Serializes a datetime, for which JSON has no type."""
    if not isinstance(value, datetime):
        raise TypeError(f"{value!r} is not JSON serializable")
    if value.tzinfo is None:
        remedy = "add .astimezone() if it is local time, or .replace(tzinfo=timezone.utc) if it is UTC"
        # Use the status that a node would return, because callers forward it.
        problem = {"code": "validation_failed", "status": 400}
        raise XcronError(f"{value} has no time zone: {remedy}", problem, was_sent=False)
    return value.astimezone(timezone.utc).isoformat(timespec="milliseconds")


def _parse_times(value: Any) -> Any:
    """Converts the timestamps in a response to datetimes. Bodies, headers and results are user data and stay as is."""
    if isinstance(value, list):
        return [_parse_times(one) for one in value]
    if not isinstance(value, dict):
        return value
    return {
        name: one
        if name in ("body", "headers", "result")
        else _parse_time(one)
        if isinstance(one, str) and (name in ("at", "next", "through") or name.endswith("_at"))
        else _parse_times(one)
        for name, one in value.items()
    }


def _parse_time(text: str) -> datetime:
    # Before Python 3.11, fromisoformat accepts no Z suffix, and only fractions of three or six digits.
    text = re.sub(r"\.\d+", lambda fraction: fraction[0][:7].ljust(7, "0"), text)
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def _parse_run(headers: Mapping[str, str], body: bytes, path: str) -> Run:
    scheduled_at = headers["xcron-scheduled-at"]
    last_success_at = headers.get("xcron-last-success-at")
    return Run(
        id=headers["webhook-id"],
        task_id=headers["xcron-task-id"],
        scheduled_at=_parse_time(scheduled_at),
        planned_at=_parse_time(headers.get("xcron-planned-at", scheduled_at)),
        last_success_at=None if last_success_at is None else _parse_time(last_success_at),
        attempt=int(headers["xcron-attempt"]),
        path=path,
        headers=headers,
        body=body,
    )


def _decode_secret(secret: str) -> bytes:
    """Decodes a base64 secret, with or without the prefix `whsec_`."""
    text = secret.strip().removeprefix("whsec_").rstrip("=").replace("-", "+").replace("_", "/")
    try:
        key = base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except ValueError:
        key = b""
    if not key:
        raise ValueError("the secret must be base64, with or without the prefix whsec_")
    return key
