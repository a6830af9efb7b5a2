"""The option `after`, which lets the schedule of a job wait for other jobs or tasks (docs/dependencies.md)."""

from collections.abc import Mapping, Sequence
from graphlib import CycleError, TopologicalSorter
from typing import Any

_INHERITED_SCHEDULE = "@after"


def _parse_after(job: str, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Checks what a definition can show without the other jobs of its app. Adds the schedule if it is inherited."""
    others = {name: value for name, value in settings.items() if name != "after"}
    if (after := settings.get("after")) is None:
        return others
    subject = f"the option after of the job {job}"
    if not isinstance(after, (list, tuple)) or not all(isinstance(name, str) for name in after):
        raise TypeError(f'{subject} must be a list of job names, such as ["extract"]')
    if job in after:
        raise ValueError(f"the job {job} cannot run after itself")
    if settings.get("schedule") not in (None, _INHERITED_SCHEDULE):
        return dict(settings)
    if not after:
        raise ValueError(f"{subject} is empty: name a job, or give {job} a schedule")
    for option in ("timezone", "dst"):  # A node would ignore them.
        if settings.get(option) is not None:
            raise TypeError(f"the job {job} inherits {option} with its schedule: remove it, or give {job} a schedule")
    return {**settings, "schedule": _INHERITED_SCHEDULE}


def _is_task_key(name: str) -> bool:
    return ":" in name


def _to_upstream_key(app: str, name: str) -> str:
    return name if _is_task_key(name) else f"{app}:{name}"


def _check_upstream_jobs(app: str, settings_by_job: Mapping[str, Mapping[str, Any]]) -> None:
    """Checks that each job name in `after` belongs to a job with a schedule. Only a node can check a task key."""
    for job, settings in settings_by_job.items():
        for name in settings.get("after", ()):
            if _is_task_key(name):
                continue
            subject = f"the job {job} runs after {name}"
            if name not in settings_by_job:
                remedy = f"if another program registers it, write its key, such as {app}:{name}"
                raise ValueError(f"{subject}, but the app {app} has no such job: {remedy}")
            if "schedule" not in settings_by_job[name]:
                raise ValueError(f"{subject}, which has no schedule: give {name} one, or let its handler enqueue {job}")


def _sort_upstream_first(after_by_key: Mapping[str, Sequence[str]]) -> list[str]:
    """Returns the keys, with upstream tasks before their dependent tasks. Raises ValueError if they form a cycle."""
    try:
        return [key for key in TopologicalSorter(after_by_key).static_order() if key in after_by_key]
    except CycleError as error:
        raise ValueError(f"the jobs form a cycle: {' runs after '.join(reversed(error.args[1]))}") from None
