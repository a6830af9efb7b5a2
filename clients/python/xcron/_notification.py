"""The payload of a job that `on_failure` or `on_success` names. docs/alerts.md explains each field."""

from typing import Required, TypedDict


class _Task(TypedDict):
    id: str
    key: str | None
    name: str | None
    tags: list[str]


class _Execution(TypedDict):
    id: str
    run: int
    state: str
    scheduled_at: str
    attempts: int


class _Response(TypedDict):
    status: int
    excerpt: str | None


class _Error(TypedDict):
    type: str
    message: str


class _Upstream(TypedDict):
    key: str
    cause: str  # "failed", "missed" or "paused".


class Notification(TypedDict, total=False):
    """The notification of a run has every field but `upstream`. Others, such as a test, have no task or execution."""

    type: Required[str]
    task: _Task
    execution: _Execution
    reason: str | None
    error: _Error | None
    response: _Response | None
    text: str
    occurred_at: str
    upstream: _Upstream  # The upstream task that has blocked the run for an hour.
