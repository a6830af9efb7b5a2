"""The calls that operate on all jobs of one type."""

from __future__ import annotations

import typing
from typing import cast

from ._errors import XcronError
from ._threads import _in_thread, _write_in_thread
from ._transport import _idempotency
from ._types import JobCounts

if typing.TYPE_CHECKING:
    from ._app import App

_NO_JOBS = dict.fromkeys(("scheduled", "queued", "running", "paused", "completed", "cancelled", "failed"), 0)


class _JobType:
    """The base class of `Job`. Its calls cover only the namespace of the client."""

    if typing.TYPE_CHECKING:
        name: str
        _app: App

    def counts(self) -> JobCounts:
        """Counts the jobs of this type by state."""
        client = self._app.client
        listed = client.call("GET", f"{client._root}/job-types?app={self._app.name}")
        # A client without a namespace lists the types of all namespaces.
        own = (one["counts"] for one in listed["items"] if (one["namespace"], one["app"], one["job"]) == self._type)
        return cast(JobCounts, {**next(own, _NO_JOBS), "partial": listed["partial"] or listed["truncated"]})

    def pause(self) -> None:
        """New jobs are accepted and wait, and running ones finish. Like `resume`, it needs the role `operator`."""
        self._operate("pause-jobs")

    def resume(self) -> None:
        self._operate("resume-jobs")

    def cancel_queued(self) -> int:
        """
        Cancels the jobs that are due, delayed or waiting for a retry, and returns their number. Running jobs and
        schedules continue. After an error, some jobs may remain: call it again.
        """
        client, cancelled, cursor = self._app.client, 0, None
        while True:
            body = {"filter": {"app": self._app.name, "job": self.name, "queued": True}, "cursor": cursor}
            page = client.call("POST", f"{client._root}/tasks/bulk/cancel", body, repeatable=True)
            if page["failed"]:
                problem = page["failed"][0]["error"]
                raise XcronError(f"some jobs may not be cancelled: {problem['detail']}", problem)
            cancelled += int(page["done"])
            if (cursor := page["next_cursor"]) is None:
                return cancelled

    async def acounts(self) -> JobCounts:
        return await _in_thread(self._app.client, "read", self.counts)

    async def apause(self) -> None:
        await _write_in_thread(self._app.client, self.pause)

    async def aresume(self) -> None:
        await _write_in_thread(self._app.client, self.resume)

    async def acancel_queued(self) -> int:
        return await _write_in_thread(self._app.client, self.cancel_queued)

    @property
    def _type(self) -> tuple[str | None, str, str]:
        return self._app.client._namespace, self._app.name, self.name

    def _operate(self, operation: str) -> None:
        body = {field: one for field, one in zip(("namespace", "app", "job"), self._type) if one is not None}
        self._app.client.call("POST", f"/v1/cluster/{operation}", body, repeatable=True, headers=_idempotency())
