"""Sends jobs in requests of `POST /v1/jobs`, and gives each job one outcome."""

import json
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace

from ._client import Client
from ._enqueued_job import EnqueuedJob
from ._error_reporting import _log
from ._errors import XcronError
from ._key_order import _KeyState, _Receipt

_JOBS_MAX = 125
# A node remembers a generated id for ten minutes, and the retries of a job can take twice the timeout.
_BRIEF_CALL_SECONDS_MAX = 4 * 60
_BATCH_BYTES_MAX = 512 * 1024  # Half of what nginx accepts by default. A larger job is sent alone.
_JOB_BYTES_MAX = 1000 * 1024  # A job with its options. nginx rejects a request of over 1 MiB by default.
_PAYLOAD_BYTES_MAX = 768 * 1024


@dataclass(eq=False)
class _Entry:
    key: str | None
    content: bytes
    called_at: float
    state: _KeyState | None
    kind: bytes | None  # The options, if the first payload wins. Only calls of one kind are merged.
    is_droppable: bool  # It changes no existing job, so it cannot undo another call.
    is_defined: bool  # Its options are the whole definition, so it needs no settings from a worker.
    outcome: EnqueuedJob | XcronError | None = None

    def merge(self) -> bool:
        """Takes the key's last receipt if its request was sent after this call began. An older job may have ended."""
        receipt = self.state and self.state.receipt
        if not receipt or receipt.kind != self.kind or receipt.sent_at <= self.called_at:
            return False
        self.outcome = replace(receipt.job, duplicate=True)
        return True

    def share_receipt(self, sent_at: float) -> None:
        if self.state is not None:
            kind, job = self.kind, self.outcome
            self.state.receipt = _Receipt(kind, sent_at, job) if kind and isinstance(job, EnqueuedJob) else None

    def fail_temporarily(self, error: XcronError) -> None:
        # That this copy was not executed says nothing about an earlier one.
        if not (isinstance(self.outcome, XcronError) and self.outcome.code == "outcome_unknown"):
            self.outcome = error


def _send_batch(client: Client, pending: Sequence[_Entry]) -> XcronError | None:
    """Sets the outcome of each entry that it sends. If it gives up, it returns the error that stopped it."""
    count_max, retries, deadline = _JOBS_MAX, 0, 0.0
    while pending:
        sent = _select_next(pending)[:count_max]
        if not sent:
            return None
        count_max = min(2 * count_max, _JOBS_MAX)
        started_at = time.monotonic()
        try:
            retried = _send_request(client, sent)
        except XcronError as error:
            is_invalid = error.status in (400, 413)
            if is_invalid and len(sent) > 1:  # One job can cause this, for example by its nesting depth.
                count_max = len(sent) // 2
                continue
            for entry in sent:
                entry.fail_temporarily(error)
            if not is_invalid:
                return error
            retried = {}
        finally:
            for entry in sent:
                entry.share_receipt(started_at)
        finished = set(sent) - retried.keys()
        pending = [entry for entry in pending if entry not in finished]
        if retries == 0:
            deadline = min(started_at + client._timeout, client._deadline())
        retries = retries + 1 if retried else 0
        if retried:
            backoff = min(0.1 * 2**retries, 2)
            if time.monotonic() + backoff >= deadline:
                return next(iter(retried.values()))
            time.sleep(backoff)
    return None


def _select_next(pending: Sequence[_Entry]) -> list[_Entry]:
    """
    Merges what it can, and returns the jobs of the next request. It has one job per key, because in a retried request,
    a job that had changed nothing could undo the next one. Droppable jobs of different kinds can follow each other.
    """
    selected: list[_Entry] = []
    last_by_key: dict[str, _Entry | None] = {}  # None once a job of the key has to wait.
    for entry in pending:
        if isinstance(entry.outcome, EnqueuedJob):  # It has been merged.
            continue
        if entry.key in last_by_key:
            last = last_by_key[entry.key]
            if not (last and last.is_droppable and entry.is_droppable and last.kind != entry.kind):
                last_by_key[entry.key] = None
                continue
        elif entry.merge():
            continue
        selected.append(entry)
        if entry.key:
            last_by_key[entry.key] = entry
    return selected


def _send_request(client: Client, entries: Sequence[_Entry]) -> dict[_Entry, XcronError]:
    """Returns the entries to send again, with their errors."""
    body = b'{"jobs":[%b]}' % b",".join(entry.content for entry in entries)
    headers = {"xcron-generated-ids": "true"} if client._timeout <= _BRIEF_CALL_SECONDS_MAX else {}
    if all(entry.is_defined for entry in entries):
        headers["xcron-jobs-defined"] = "true"
    receipts = client.call("POST", f"{client._root}/jobs", body, repeatable=True, headers=headers)["items"]
    if len(receipts) != len(entries):
        raise XcronError(f"the response has {len(receipts)} results for {len(entries)} jobs")
    retried = {}
    for entry, receipt in zip(entries, receipts, strict=True):
        if "error" not in receipt:
            is_duplicate, version = receipt.get("duplicate", False), receipt.get("version")
            entry.outcome = EnqueuedJob(
                receipt["id"], receipt["next_at"], receipt["run"], client, is_duplicate, version
            )
            for warning in receipt.get("warnings", ()):
                job = json.loads(entry.content)
                _log.warning("%s:%s:%s: %s", job["app"], job["job"], job["key"], warning)
        elif (error := XcronError(receipt["error"]["detail"], receipt["error"])).status in (503, 504):
            entry.fail_temporarily(error)
            retried[entry] = error
        else:
            entry.outcome = error
    return retried


def _not_sent(cause: XcronError) -> XcronError:
    """A rejection such as `unauthorized` keeps its code. A code such as `outcome_unknown` would be untrue."""
    problem = {"code": cause.code, "status": cause.status} if (cause.status or 500) < 500 else None
    return XcronError(f"the job was not sent, because an earlier request failed: {cause}", problem, was_sent=False)
