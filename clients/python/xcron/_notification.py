"""The payload of a job that `on_failure` or `on_success` names. docs/alerts.md explains each field."""

# The worker validates payloads against these annotations, so Python 3.9 must be able to evaluate them.
from typing import Optional, TypedDict


class _Task(TypedDict):
    id: str
    key: Optional[str]
    name: Optional[str]
    tags: list[str]


class _Execution(TypedDict):
    id: str
    run: int
    state: str
    scheduled_at: str
    attempts: int


class _Response(TypedDict):
    status: int
    excerpt: Optional[str]


class _Error(TypedDict):
    type: str
    message: str


class _Upstream(TypedDict):
    key: str
    cause: str  # "failed", "missed" or "paused".


class _Details(TypedDict, total=False):
    task: _Task
    execution: _Execution
    reason: Optional[str]
    error: Optional[_Error]
    response: Optional[_Response]
    text: str
    occurred_at: str
    upstream: _Upstream  # The upstream task that has blocked the run for an hour.


class Notification(_Details):
    """The notification of a run has every field but `upstream`. Others, such as a test, have no task or execution."""

    type: str
