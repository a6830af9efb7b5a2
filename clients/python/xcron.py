"""
A client for xcron, and a receiver for its callbacks. Copy this file into your project. It needs Python 3.9 or newer,
and no packages. docs/python-sdk.md shows how to use it.
"""

from __future__ import annotations

import base64
import hmac
import json
import logging
import os
import re
import selectors
import signal
import socket
import threading
import time
import uuid
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass
from datetime import datetime, timezone
from http.client import HTTPConnection, HTTPException, HTTPSConnection, parse_headers
from io import BufferedReader
from typing import Any, Literal, Protocol, TypedDict, Union, cast
from urllib.parse import quote, urlencode, urlsplit

_log = logging.getLogger("xcron")

# A node pings each receiver at least every 20 s, so a longer silence indicates a network failure.
_IDLE_TIMEOUT_SECONDS = 60
# The interval at which a receiver notifies the node that a handler is still running.
_KEEP_ALIVE_INTERVAL_SECONDS = 10
# A receiver sends this response when it shuts down. It also covers a callback that is in flight, which the node
# immediately sends to another receiver.
_NOT_STARTED_RESPONSE = b"HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"

# The types of task definitions and responses. docs/http-api.md explains each field.

Instant = Union[datetime, str]  # A datetime needs a time zone.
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
    format: Literal["json", "chat"]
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
    timezone: str
    starts_at: Instant | None
    ends_at: Instant | None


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


class Attempt(TypedDict):
    number: int
    result: Literal["open", "succeeded", "failed", "lost", "withheld"]
    node_id: str
    started_at: datetime | None
    ended_at: datetime | None
    status: int | None
    error: str | None
    excerpt: str | None


class Execution(TypedDict):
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
        try:
            return cast(Task, self.call("GET", self._path(task)))
        except XcronError as error:
            if error.code == "task_not_found":
                return None
            raise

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

    def _paginate(self, path: str, query: Mapping[str, str | None]) -> Iterator[Any]:
        params = {name: value for name, value in query.items() if value is not None}
        while True:
            page = self.call("GET", f"{path}?{urlencode(params)}")
            yield from page["items"]
            if page["next_cursor"] is None:
                return
            params["cursor"] = page["next_cursor"]

    def _send(
        self, method: str, path: str, body: object, headers: Mapping[str, str], repeatable: bool
    ) -> tuple[Any, Mapping[str, str]]:
        content = None if body is None else _encode_json(body)
        sent = {"content-type": "application/json", **self._headers, **headers}
        deadline = time.monotonic() + self._timeout
        attempts = 0
        while True:
            at = self._first
            limit = max(0.001, min(self._try_timeout, deadline - time.monotonic()))
            try:
                return _send_once(self._nodes[at], limit, method, path, content, sent)
            except XcronError as error:
                attempts += 1
                # After a 503, a 429 or a failure to connect, the request was definitely not executed.
                was_rejected = error.status in (429, 503) or not error.was_sent
                is_unknown = error.status in (None, 502, 504)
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


class GiveUp(Exception):
    """Raise this exception in a handler to fail the run without further attempts."""


class Receiver:
    """
    Connects to the nodes and receives the callbacks of `xcron://NAME/…`, so the worker needs no listening address.
    Calls the handler `work` for each callback, in up to `at_once` threads. If it raises, the run is retried.
    """

    def __init__(
        self,
        name: str,
        work: Callable[[Run], object],
        *,
        url: str | Sequence[str] | None = None,
        token: str | None = None,
        namespace: str | None = None,
        at_once: int = 1,
    ) -> None:
        if at_once < 1:
            raise ValueError(f"at_once must be at least 1, got {at_once}")
        self._work = work
        self._nodes = _parse_nodes(url)
        self._path = f"{_path_prefix(namespace)}/receivers/{quote(name, safe='')}"
        self._headers = {"connection": "upgrade", "upgrade": "xcron", **_authorization(token)}
        self._threads = [threading.Thread(target=self._run_slot, args=(at,), daemon=True) for at in range(at_once)]
        self._threads.append(threading.Thread(target=self._send_keep_alives, daemon=True))
        self._stopping = threading.Event()
        self._stopped = threading.Event()
        # Wakes the threads that are waiting for a callback.
        self._woken, self._waker = socket.socketpair()
        self._busy: set[socket.socket] = set()
        self._lock = threading.Lock()
        self._last_error = ""

    def run(self) -> None:
        """Handles callbacks until SIGTERM or Ctrl-C, then finishes those in flight. Other workers get the rest."""
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        with suppress(KeyboardInterrupt):
            self.start()
            while True:
                time.sleep(60)
        self.stop()

    def start(self) -> None:
        """Starts handling callbacks in background threads."""
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        """Stops accepting callbacks, and returns after responding to all that are in flight."""
        self._stopping.set()
        self._waker.close()
        for thread in self._threads[:-1]:
            if thread.is_alive():
                thread.join()
        self._stopped.set()
        self._woken.close()

    def _run_slot(self, at: int) -> None:
        """Keeps one connection open and handles its callbacks one at a time."""
        backoff = 0.25
        attempts = 0
        while not self._stopping.is_set():
            node = self._nodes[(at + attempts) % len(self._nodes)]
            attempts += 1
            try:
                with closing(_connection(node, 10)) as connection:
                    self._serve_connection(connection, urlsplit(node).path + self._path)
                self._last_error = ""
                backoff = 0.25
            except (OSError, HTTPException, ValueError, XcronError) as problem:
                # All slots get the same error, so log it only once.
                if self._last_error != str(problem):
                    self._last_error = str(problem)
                    _log.warning("%s: %s", node, problem)
                if attempts % len(self._nodes) == 0:
                    self._stopping.wait(backoff)
                    backoff = min(2 * backoff, 2)

    def _serve_connection(self, connection: HTTPConnection, path: str) -> None:
        connection.request("POST", path, headers=self._headers)
        sock = connection.sock
        response = connection.getresponse()
        if response.status != 101:
            raise _parse_error(response.status, response.read(), "the server")
        sock.settimeout(_IDLE_TIMEOUT_SECONDS)
        requests = response.fp
        with selectors.DefaultSelector() as ready:
            ready.register(sock, selectors.EVENT_READ)
            ready.register(self._woken, selectors.EVENT_READ)
            # The first ping follows immediately, and may already be buffered with the upgrade response.
            if not self._handle_request(sock, requests):
                raise ConnectionError("the connection closed before the first request")
            while ready.select(_IDLE_TIMEOUT_SECONDS):
                if self._stopping.is_set():
                    sock.sendall(_NOT_STARTED_RESPONSE)
                    sock.settimeout(1)
                    with suppress(OSError):
                        while sock.recv(4096):
                            pass
                    return
                if not self._handle_request(sock, requests):
                    return

    def _handle_request(self, sock: socket.socket, requests: BufferedReader) -> bool:
        """Handles one request. Returns False if the connection has closed."""
        line = requests.readline().decode("latin-1").split()
        if len(line) != 3:
            return False
        method, path, _ = line
        headers = {name.lower(): value for name, value in parse_headers(requests).items()}
        length = int(headers.get("content-length", 0))
        body = requests.read(length)
        if len(body) < length:
            return False
        status, text = 200, b""
        if method != "OPTIONS":  # An OPTIONS request is the node's liveness ping.
            with self._lock:
                self._busy.add(sock)
            try:
                self._work(_parse_run(headers, body, path))
            except GiveUp as reason:
                status, text = 422, str(reason).encode()
            except (Exception, SystemExit) as error:
                _log.exception("run %s failed", headers.get("webhook-id"))
                status, text = 500, f"{type(error).__name__}: {error}".encode()
            with self._lock:
                self._busy.discard(sock)
        head = f"HTTP/1.1 {status} Answer\r\ncontent-type: text/plain; charset=utf-8\r\ncontent-length: {len(text)}"
        sock.sendall(f"{head}\r\n\r\n".encode() + text)
        return True

    def _send_keep_alives(self) -> None:
        """Sends keep-alives while handlers run, because nodes and proxies time out on a silent connection."""
        while not self._stopped.wait(_KEEP_ALIVE_INTERVAL_SECONDS):
            with self._lock:
                for sock in self._busy:
                    with suppress(OSError):
                        sock.sendall(b"HTTP/1.1 102 Processing\r\n\r\n")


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


def _idempotency() -> Mapping[str, str]:
    """Returns a new idempotency key header. A duplicate request with the same key has no effect."""
    return {"idempotency-key": str(uuid.uuid4())}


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
    """Converts the timestamps in a response to datetimes. Callback bodies and headers are user data and stay as is."""
    if isinstance(value, list):
        return [_parse_times(one) for one in value]
    if not isinstance(value, dict):
        return value
    return {
        name: one
        if name in ("body", "headers")
        else _parse_time(one)
        if isinstance(one, str) and (name in ("at", "next", "through") or name.endswith("_at"))
        else _parse_times(one)
        for name, one in value.items()
    }


def _parse_time(text: str) -> datetime:
    # Before Python 3.11, fromisoformat does not accept the Z suffix.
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
