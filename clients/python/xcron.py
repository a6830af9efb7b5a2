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

# A node asks at least every 20 s whether a receiver is there. If it does not, the network is gone.
_SILENT_SECONDS = 60
# So often a receiver tells the node that it is still at work.
_AT_WORK_SECONDS = 10
# The answer of a receiver that leaves, also to a callback that is on its way. Another one gets it at once.
_NOT_BEGUN = b"HTTP/1.1 503 Leaving\r\nxcron-begun: no\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"

# What you say about a task, and what you hear about it. docs/http-api.md explains each field.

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


class Expected(TypedDict, total=False):
    succeeded_by: str
    within: str


# The name of this field is a word of Python, so no class can have it.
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


class NewTask(_Settings, total=False):
    """A new task needs `schedule` and `callback`. A change has only the fields that change."""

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
    """A node has refused the request, or no node has answered."""

    def __init__(self, detail: str, problem: Mapping[str, Any] | None = None, *, was_sent: bool = True) -> None:
        super().__init__(detail)
        given = problem or {}
        self.detail = detail
        self.code: str = given.get("code", "not_reached")  # docs/errors.md lists them.
        self.status: int | None = given.get("status")  # None if no node has answered.
        self.errors: Sequence[FieldError] = given.get("errors", ())
        self.task_id: str | None = given.get("task_id")
        self.was_sent = was_sent


class Client:
    """
    Creates and changes tasks. Each is named by its id, or as `key:` and its key.

    Without a URL, it asks the nodes that XCRON_URL or XCRON_SERVER names. With several URLs, the next node is asked when
    one does not answer. `timeout` is for a whole call, in seconds, and `try_timeout` for each node that is asked: one
    that works answers within 5 seconds, if only to say that nobody leads. Threads can share a client.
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
        self._nodes = _nodes_of(url)
        self._first = 0
        self._headers = _authorization(token)
        self._root = _root_of(namespace)
        self._timeout = timeout
        self._try_timeout = try_timeout

    def create(self, task: NewTask) -> Task:
        """Creates a task. If the call has to be repeated, there is still only one."""
        return cast(Task, self._ask("POST", f"{self._root}/tasks", task, _once(), True)[0])

    def put(self, key: str, task: NewTask) -> tuple[Task, Literal["created", "changed", "unchanged"]]:
        """Creates the task with this key, or makes it match `task` exactly. Call it at each start of your program."""
        told, headers = self._ask("PUT", self._path(f"key:{key}"), task, {}, True)
        return told, cast(Any, headers["xcron-result"])

    def get(self, task: str) -> Task | None:
        """Returns None if there is no such task."""
        try:
            return cast(Task, self.call("GET", self._path(task)))
        except XcronError as error:
            if error.code == "task_not_found":
                return None
            raise

    def list(self, *, tag: str | None = None, state: str | None = None, name: str | None = None) -> Iterator[Task]:
        """All tasks that fit, page by page. `name` is a part of the name."""
        return self._pages(f"{self._root}/tasks", {"tag": tag, "state": state, "name": name})

    def update(self, task: str, changes: NewTask, *, seen: Task | None = None) -> Task:
        """
        Changes the given fields. With `seen`, the task as you have read it, this is refused if somebody else has
        changed it since then.
        """
        headers = {} if seen is None else {"if-match": f'"{seen["id"]}-{seen["version"]}"'}
        # Repeated, it would be refused because of the version that it has made itself.
        return cast(Task, self._ask("PATCH", self._path(task), changes, headers, seen is None)[0])

    def pause(self, task: str) -> Task:
        return cast(Task, self.call("POST", f"{self._path(task)}/pause", repeatable=True))

    def resume(self, task: str) -> Task:
        return cast(Task, self.call("POST", f"{self._path(task)}/resume", repeatable=True))

    def run(self, task: str, body: object = None) -> Task:
        """Runs the task once now, in addition to its schedule. This run can have a body of its own."""
        given = {} if body is None else {"body": body}
        return cast(Task, self._ask("POST", f"{self._path(task)}/run", given, _once(), True)[0])

    def skip(self, task: str, at: Instant | None = None) -> datetime | None:
        """
        Skips the next run, and returns when the one after it is due. With `at`, which is `next_at` of the task, the
        call may be repeated without skipping another one.
        """
        given = {} if at is None else {"at": at}
        told = self.call("POST", f"{self._path(task)}/skip", given, repeatable=at is not None)
        return cast("datetime | None", told["next_at"])

    def cancel(self, task: str) -> Task:
        """Ends the task for good. One that is over already is returned as it is."""
        try:
            return cast(Task, self.call("DELETE", self._path(task)))
        except XcronError as error:
            # Also what a second try hears if the answer to the first one was lost.
            if error.code == "task_finished":
                return cast(Task, self.call("GET", self._path(task)))
            raise

    def executions(self, task: str) -> Iterator[Execution]:
        """The runs of the task, newest first."""
        return self._pages(f"{self._path(task)}/executions", {})

    def failures(self) -> Iterator[Failure]:
        """The runs of all tasks that have failed for good, most recent first."""
        return self._pages(f"{self._root}/dead-letters", {})

    def retry(self, run: Execution) -> Task:
        """Tries a run again that has failed for good, or that waits for its next attempt."""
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
        Reports how a long job goes on or ends. `run_id` and `token` are `id` and `report_token` of its run. If the
        error has the code `report_late`, the run is over, and the work can be stopped.
        """
        given = {"status": status, "progress": progress, "message": message}
        # The token of the run takes the place of that of the client.
        self._ask("POST", f"/v1/executions/{quote(run_id, safe='')}/report", given, _authorization(token), True)

    def call(self, method: str, path: str, body: object = None, *, repeatable: bool | None = None) -> Any:
        """
        Any other request of docs/http-api.md, with its path from `/v1` on. Say `repeatable` if it does no harm when it
        arrives twice. Times in the answer are datetimes.
        """
        may_repeat = method in ("GET", "PUT", "DELETE") if repeatable is None else repeatable
        return self._ask(method, path, body, {}, may_repeat)[0]

    def _path(self, task: str) -> str:
        return f"{self._root}/tasks/{quote(task, safe='')}"

    def _pages(self, path: str, query: Mapping[str, str | None]) -> Iterator[Any]:
        asked = {name: value for name, value in query.items() if value is not None}
        while True:
            page = self.call("GET", f"{path}?{urlencode(asked)}")
            yield from page["items"]
            if page["next_cursor"] is None:
                return
            asked["cursor"] = page["next_cursor"]

    def _ask(
        self, method: str, path: str, body: object, headers: Mapping[str, str], repeatable: bool
    ) -> tuple[Any, Mapping[str, str]]:
        content = None if body is None else _json_of(body)
        sent = {"content-type": "application/json", **self._headers, **headers}
        ends = time.monotonic() + self._timeout
        tries = 0
        while True:
            at = self._first
            limit = max(0.001, min(self._try_timeout, ends - time.monotonic()))
            try:
                return _ask_once(self._nodes[at], limit, method, path, content, sent)
            except XcronError as error:
                tries += 1
                # After 503 and 429, and without a connection, the request was certainly not carried out.
                was_refused = error.status in (429, 503) or not error.was_sent
                is_unknown = error.status in (None, 502, 504)
                pause = min(0.2 * 2 ** (tries // len(self._nodes)), 2)
                if not (was_refused or (is_unknown and repeatable)) or time.monotonic() + pause >= ends:
                    raise
            # Another thread may have moved on already.
            if self._first == at:
                self._first = (at + 1) % len(self._nodes)
            if tries % len(self._nodes) == 0:
                time.sleep(pause)


@dataclass(frozen=True)
class Run:
    """A callback."""

    id: str  # The same for all attempts. Remember it to avoid doing the work twice.
    task_id: str
    scheduled_at: datetime
    planned_at: datetime  # The time that the schedule names. It is earlier than scheduled_at if the task has `jitter`.
    last_success_at: datetime | None
    attempt: int
    path: str  # The path and query of an `xcron://` URL. By HTTP, your server knows it.
    headers: Mapping[str, str]  # Their names are in lower case.
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def report_token(self) -> str:
        """For `Client.report`, if the task has `"completion": "report"`."""
        return self.headers["xcron-report-token"]


class CallbackRefused(Exception):
    """The request is not signed with the secret, was changed, or is too old. Answer 401."""


class HeaderItems(Protocol):
    """The headers of your framework: `request.headers` of http.server, Flask, Django, FastAPI …"""

    def items(self) -> Iterable[tuple[str, str]]: ...


def verify(headers: HeaderItems, body: bytes, secret: str | Sequence[str], *, tolerance: float = 300) -> Run:
    """
    Reads a callback that came by HTTP, and raises CallbackRefused unless it is signed with the secret. `body` is what
    came, before anything has parsed it. Give several secrets while one replaces another.
    """
    given = {name.lower(): value for name, value in headers.items()}
    keys = [_key_of(one) for one in ([secret] if isinstance(secret, str) else secret)]
    sent_at = given.get("webhook-timestamp", "")
    signed = f"{given.get('webhook-id', '')}.{sent_at}.".encode() + body
    signatures = given.get("webhook-signature", "").encode().split()
    wanted = [b"v1," + base64.b64encode(hmac.digest(key, signed, "sha256")) for key in keys]
    if not any(hmac.compare_digest(one, right) for one in signatures for right in wanted):
        raise CallbackRefused("the request is not signed with this secret")
    # The age is checked after the signature, because an unsigned time proves nothing.
    if not sent_at.isdecimal() or abs(time.time() - int(sent_at)) > tolerance:
        raise CallbackRefused(f"the callback was sent more than {tolerance:g} s ago, or the clocks differ")
    return _run_of(given, body, "")


class GiveUp(Exception):
    """Raise it in your work if another attempt is no use: the run has failed."""


class Receiver:
    """
    Gets the callbacks of `xcron://NAME/…` for a program without an address, which opens connections to the nodes.
    `work` is called for each, in up to `at_once` threads. If it raises, the run is tried again.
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
            raise ValueError(f"at_once is {at_once}: a receiver takes at least one callback at a time")
        self._work = work
        self._nodes = _nodes_of(url)
        self._path = f"{_root_of(namespace)}/receivers/{quote(name, safe='')}"
        self._headers = {"connection": "upgrade", "upgrade": "xcron", **_authorization(token)}
        self._threads = [threading.Thread(target=self._keep_place, args=(at,), daemon=True) for at in range(at_once)]
        self._threads.append(threading.Thread(target=self._say_at_work, daemon=True))
        self._stopping = threading.Event()
        self._stopped = threading.Event()
        # Wakes the threads that wait for a callback.
        self._woken, self._waker = socket.socketpair()
        self._busy: set[socket.socket] = set()
        self._lock = threading.Lock()
        self._told = ""

    def run(self) -> None:
        """Takes callbacks until SIGTERM or Ctrl-C. Then it finishes what has begun, and others get the rest."""
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        with suppress(KeyboardInterrupt):
            self.start()
            while True:
                time.sleep(60)
        self.stop()

    def start(self) -> None:
        """Begins to take callbacks, beside whatever else your program does."""
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        """Takes nothing new, and returns when everything that has begun is answered."""
        self._stopping.set()
        self._waker.close()
        for thread in self._threads[:-1]:
            if thread.is_alive():
                thread.join()
        self._stopped.set()
        self._woken.close()

    def _keep_place(self, at: int) -> None:
        """Keeps one connection open, over which one callback comes at a time."""
        pause = 0.25
        tries = 0
        while not self._stopping.is_set():
            node = self._nodes[(at + tries) % len(self._nodes)]
            tries += 1
            try:
                with closing(_connection(node, 10)) as connection:
                    self._take_callbacks(connection, urlsplit(node).path + self._path)
                self._told = ""
                pause = 0.25
            except (OSError, HTTPException, ValueError, XcronError) as problem:
                # All places have the same problem.
                if self._told != str(problem):
                    self._told = str(problem)
                    _log.warning("%s: %s", node, problem)
                if tries % len(self._nodes) == 0:
                    self._stopping.wait(pause)
                    pause = min(2 * pause, 2)

    def _take_callbacks(self, connection: HTTPConnection, path: str) -> None:
        connection.request("POST", path, headers=self._headers)
        sock = connection.sock
        answer = connection.getresponse()
        if answer.status != 101:
            raise _refusal(answer.status, answer.read(), "the server")
        sock.settimeout(_SILENT_SECONDS)
        requests = answer.fp
        with selectors.DefaultSelector() as ready:
            ready.register(sock, selectors.EVENT_READ)
            ready.register(self._woken, selectors.EVENT_READ)
            # The first question follows at once, and may have come together with the answer.
            if not self._answer(sock, requests):
                raise ConnectionError("the connection has ended at once")
            while ready.select(_SILENT_SECONDS):
                if self._stopping.is_set():
                    sock.sendall(_NOT_BEGUN)
                    sock.settimeout(1)
                    with suppress(OSError):
                        while sock.recv(4096):
                            pass
                    return
                if not self._answer(sock, requests):
                    return

    def _answer(self, sock: socket.socket, requests: BufferedReader) -> bool:
        """Answers one request. False if the connection has ended."""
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
        if method != "OPTIONS":  # With that, the node asks whether this program is there.
            with self._lock:
                self._busy.add(sock)
            try:
                self._work(_run_of(headers, body, path))
            except GiveUp as reason:
                status, text = 422, str(reason).encode()
            except (Exception, SystemExit) as error:
                _log.exception("run %s has failed", headers.get("webhook-id"))
                status, text = 500, f"{type(error).__name__}: {error}".encode()
            with self._lock:
                self._busy.discard(sock)
        head = f"HTTP/1.1 {status} Answer\r\ncontent-type: text/plain; charset=utf-8\r\ncontent-length: {len(text)}"
        sock.sendall(f"{head}\r\n\r\n".encode() + text)
        return True

    def _say_at_work(self) -> None:
        """Nodes wait only so long for a sign of life, and so do proxies on the way."""
        while not self._stopped.wait(_AT_WORK_SECONDS):
            with self._lock:
                for sock in self._busy:
                    with suppress(OSError):
                        sock.sendall(b"HTTP/1.1 102 Processing\r\n\r\n")


def _nodes_of(url: str | Sequence[str] | None) -> Sequence[str]:
    known = (os.environ.get("XCRON_URL"), os.environ.get("XCRON_SERVER"), "http://127.0.0.1:8000")
    given = next(one for one in (url, *known) if one)
    nodes = [one.strip().rstrip("/") for one in (given.split(",") if isinstance(given, str) else given)]
    for node in nodes or [""]:
        if re.match("https?://[^/]", node, re.IGNORECASE) is None:
            raise ValueError(f"{node!r} is not the URL of a node: write http://127.0.0.1:8000, for example")
    return nodes


def _root_of(namespace: str | None) -> str:
    if namespace is None:
        return "/v1"
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}", namespace) is None:
        raise ValueError(
            f"{namespace!r} is not a namespace: write up to 64 letters, digits, dots, hyphens and underscores"
        )
    return f"/v1/namespaces/{namespace}"


def _authorization(token: str | None) -> Mapping[str, str]:
    return {} if token is None else {"authorization": f"Bearer {token}"}


def _once() -> Mapping[str, str]:
    """A request that is repeated with the same key has no further effect."""
    return {"idempotency-key": str(uuid.uuid4())}


def _connection(node: str, timeout: float) -> HTTPConnection:
    parts = urlsplit(node)
    return (HTTPSConnection if parts.scheme == "https" else HTTPConnection)(parts.netloc, timeout=timeout)


def _ask_once(
    node: str, timeout: float, method: str, path: str, content: bytes | None, headers: Mapping[str, str]
) -> tuple[Any, Mapping[str, str]]:
    with closing(_connection(node, timeout)) as connection:
        try:
            connection.connect()
        except OSError as error:
            raise XcronError(f"there is no xcron node at {node}: {error}", was_sent=False) from error
        try:
            connection.request(method, urlsplit(node).path + path, content, headers)
            answer = connection.getresponse()
            text = answer.read()
        except (OSError, HTTPException) as error:
            raise XcronError(f"the node at {node} does not answer: {error}") from error
    if answer.status >= 300:
        raise _refusal(answer.status, text, node)
    try:
        return _with_times(json.loads(text)), {name.lower(): value for name, value in answer.headers.items()}
    except ValueError:
        raise _refusal(answer.status, text, node) from None


def _refusal(status: int, text: bytes, node: str) -> XcronError:
    try:
        problem = json.loads(text)
        return XcronError(problem["detail"], {**problem, "status": status})
    except (ValueError, TypeError, KeyError):
        return XcronError(f"the server at {node} (status {status}) is not an xcron node", {"status": status})


def _json_of(body: object) -> bytes:
    return json.dumps(body, ensure_ascii=False, allow_nan=False, default=_text_of).encode()


def _text_of(value: object) -> str:
    """The text of a datetime in JSON, which has none."""
    if not isinstance(value, datetime):
        raise TypeError(f"{value!r} cannot be written as JSON")
    if value.tzinfo is None:
        remedy = "add .astimezone() if it is local time, or .replace(tzinfo=timezone.utc) if it is UTC"
        # With the status that a node would answer, because programs hand it on.
        problem = {"code": "validation_failed", "status": 400}
        raise XcronError(f"{value} has no time zone: {remedy}", problem, was_sent=False)
    return value.astimezone(timezone.utc).isoformat(timespec="milliseconds")


def _with_times(value: Any) -> Any:
    """Turns the times of an answer into datetimes. Bodies and headers stay as their owner has written them."""
    if isinstance(value, list):
        return [_with_times(one) for one in value]
    if not isinstance(value, dict):
        return value
    return {
        name: one
        if name in ("body", "headers")
        else _time_of(one)
        if isinstance(one, str) and (name in ("at", "next", "through") or name.endswith("_at"))
        else _with_times(one)
        for name, one in value.items()
    }


def _time_of(text: str) -> datetime:
    # Before 3.11, Python does not know the Z.
    return datetime.fromisoformat(text.replace("Z", "+00:00"))


def _run_of(headers: Mapping[str, str], body: bytes, path: str) -> Run:
    scheduled_at = headers["xcron-scheduled-at"]
    last_success_at = headers.get("xcron-last-success-at")
    return Run(
        id=headers["webhook-id"],
        task_id=headers["xcron-task-id"],
        scheduled_at=_time_of(scheduled_at),
        planned_at=_time_of(headers.get("xcron-planned-at", scheduled_at)),
        last_success_at=None if last_success_at is None else _time_of(last_success_at),
        attempt=int(headers["xcron-attempt"]),
        path=path,
        headers=headers,
        body=body,
    )


def _key_of(secret: str) -> bytes:
    """Secrets are base64, with or without `whsec_` before it."""
    text = secret.strip().removeprefix("whsec_").rstrip("=").replace("-", "+").replace("_", "/")
    try:
        key = base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
    except ValueError:
        key = b""
    if not key:
        raise ValueError("the secret must be base64, as `openssl rand -base64 32` prints it")
    return key
