"""Like app.ts, with two more arguments in front: the directory of the SDK, and "sync" or "async"."""

import asyncio
import json
import os
import re
import select
import signal
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

directory, style, url, name, version_text, namespace = sys.argv[1:]
sys.path.insert(0, directory)

import xcron

version = int(version_text)
app = xcron.App(name, xcron.Client(url, namespace=namespace or None))
handles = []
has_aborted = threading.Event()


class PaymentError(Exception):
    pass


@dataclass
class Action:
    action: str
    text: str


@dataclass
class Greeting:
    name: str if version == 1 else list[str]


def print_event(event, **fields):
    os.write(1, (json.dumps({"event": event, **fields}) + "\n").encode())


def is_finished():
    run = xcron.current_run()
    return os.path.exists(f"{run.id}-{run.attempt}")


def start(data):
    run = xcron.current_run()
    snoozes = data.action == "snooze" and not is_finished()
    print_event("start", id=run.id, attempt=run.attempt, text=data.text)
    if snoozes:
        raise xcron.SnoozeError(1)
    if data.action == "throw":
        raise PaymentError("the payment failed") from ValueError("the card has expired")
    if data.action == "give-up":
        raise xcron.NonRetryableError("the order does not exist")
    if data.action == "retry-after":
        raise xcron.RetryAfterError(600)


def act(data: Action):
    start(data)
    if data.action == "hang" and xcron.current_run().attempt == 1:
        time.sleep(3600)
    while data.action == "hold" and not is_finished():
        if xcron.current_run().cancelled.wait(0.05):
            print_event("abort")
            has_aborted.set()
            break
    while data.action == "outlast" and not has_aborted.is_set():
        time.sleep(0.05)
    return data.text


async def act_async(data: Action):
    start(data)
    try:
        while data.action == "hold" and not is_finished():
            await asyncio.sleep(0.05)
    except asyncio.CancelledError:
        print_event("abort")
        raise
    return data.text


def echo(data):
    return data


def greet(_: Greeting):
    return version


def notified(notification: xcron.Notification):
    print_event("notification", text=f"{notification['type']} {notification['task']['id']}")


def print_outcome(run):
    try:
        yield
    except Exception as error:
        print_event("middleware", text=f"{run.job} {run.attempt}: {error}")
        raise
    print_event("middleware", text=f"{run.job} {run.attempt}: succeeded")


act_options = {"name": "act", "retry": {"attempts": 2, "backoff": "100ms"}}
if version == 4:
    act_options.update(timeout="1h", on_failure={"url": f"xcron://{name}/notified"})
    app.job(notified)
    app.middleware(print_outcome)
if version == 5:
    act_options.update(group_concurrency=1)
jobs = {"echo": app.job(priority=2, retention="1h")(echo), "greet": app.job(greet)}
jobs["act"] = app.job(**act_options)(act_async if style == "async" else act)
app.job(
    name="report",
    schedule=f"0 {version} 29 2 *",
    timezone="Asia/Tokyo",
    data={"pages": 3},
    priority=4,
    group_concurrency=3,
    retention="1h",
)(echo)
if version == 1:
    app.job(name="legacy", schedule="0 0 29 2 *")(echo)
if version == 2:
    jobs["added"] = app.job(name="added")(lambda: version)
if version == 3:
    app.job(name="ended", schedule="0 0 29 2 *", ends_at=datetime.now(UTC) - timedelta(hours=1))(echo)


def to_options(call):
    return {re.sub("([A-Z])", r"_\1", option).lower(): call[option] for option in call}


def describe(outcome):
    if isinstance(outcome, xcron.XcronError):
        return {"kind": "refused", "code": outcome.code, "message": str(outcome)}
    handles.append(outcome)
    next_at = outcome.next_at and outcome.next_at.isoformat()
    return {"handle": len(handles) - 1, "id": outcome.id, "nextAt": next_at, "duplicate": outcome.duplicate}


def execute(method, job=None, data=None, key=None, **call):
    if method == "enqueue":
        submit = jobs[job].schedule if call.keys() & {"at", "delay", "debounce", "cron"} else jobs[job].enqueue
        return describe(submit(data, key=key, **to_options(call)))
    if method == "enqueueMany":
        items = (xcron.JobItem(**to_options(item)) if len(item) > 1 else item["data"] for item in call["items"])
        return [describe(outcome) for outcome in jobs[job].enqueue_many(items)]
    if method == "result":
        return handles[call["handle"]].result(call["timeoutMs"] / 1000 if "timeoutMs" in call else None)
    if method == "resultById":
        return jobs[job].result(call["id"])
    if method == "cancelQueued":
        return jobs[job].cancel_queued()
    if method == "results":
        with ThreadPoolExecutor(len(handles)) as threads:
            return list(threads.map(xcron.EnqueuedJob.result, handles))
    if method == "cancel":
        return jobs[job].cancel(key)
    if method == "sync":
        return app.sync(prune=call["prune"])
    if "stopTimeoutMs" in call:
        print_event("reply")
        app.work(concurrency=2, sync=call["sync"], stop_timeout=call["stopTimeoutMs"] / 1000)
        sys.exit()
    worker = app.worker(concurrency=2, sync=call["sync"])
    worker.start()

    def stop(*_):
        worker.stop()
        sys.exit()

    signal.signal(signal.SIGTERM, stop)
    return None


def read_line():
    # Python runs a signal handler only between two instructions of the main thread. A signal that reaches another
    # thread, or arrives just before a blocking read, would wait until that read ends.
    while not select.select([sys.stdin], [], [], 0.1)[0]:
        pass
    return sys.stdin.buffer.raw.readline()


while line := read_line():
    try:
        print_event("reply", value=execute(**json.loads(line)))
    except xcron.JobFailedError as error:
        attempts = error.execution and error.execution["attempts"]
        error_type = attempts[-1].get("error_type", "") if attempts else ""
        print_event("reply", error={"kind": "failed", "state": error.state, "type": error_type, "message": str(error)})
    except xcron.XcronError as error:
        print_event("reply", error=describe(error))
    except TimeoutError:
        print_event("reply", error={"kind": "timeout"})
