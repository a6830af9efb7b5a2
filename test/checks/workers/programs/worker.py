"""Like worker.ts, with two more arguments in front: the directory of the SDK, and "sync" or "async"."""

import asyncio
import json
import os
import signal
import sys
import time

directory, style, command, url, name = sys.argv[1:6]
sys.path.insert(0, directory)

import xcron


def print_event(event, run=None):
    fields = {} if run is None else {"id": run.id, "attempt": run.attempt, "path": run.path}
    os.write(1, (json.dumps({"event": event, **fields}) + "\n").encode())


def start(run):
    for row in range(1000 if run.path == "/throw" else 0):
        run.log(f"row {row + 1}")
    if run.path in ("/throw", "/hold"):
        run.log("é" * 1001 + f"\nattempt {run.attempt}")
    print_event("start", run)
    if run.path == "/crash":
        os.kill(os.getpid(), signal.SIGKILL)
    if run.path == "/throw":
        raise RuntimeError("the handler failed")
    if run.path == "/give-up":
        raise xcron.NonRetryableError("the input is invalid")
    if run.path == "/retry-after":
        raise xcron.RetryAfterError(600)


def is_held(run):
    return run.path == "/hold" and not os.path.exists(f"{run.id}-{run.attempt}")


def work(run):
    start(run)
    while is_held(run):
        if run.cancelled.wait(0.05):
            print_event("abort", run)
            break
    while is_held(run):
        time.sleep(0.05)
    print_event("end", run)


async def work_async(run):
    start(run)
    while is_held(run):
        try:
            await asyncio.sleep(0.05)
        except asyncio.CancelledError:
            print_event("abort", run)
    print_event("end", run)


if command == "skip":
    xcron.Client(url).skip(f"key:{name}")
else:
    print_event("launch")
    xcron.Receiver(name, work_async if style == "async" else work, url=url, concurrency=int(sys.argv[6])).run()
