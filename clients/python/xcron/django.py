"""A backend for the Tasks framework of Django 6 and its backport. docs/python-sdk.md shows how to use it."""

import hashlib
import re
import secrets
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from functools import cache, partial
from importlib import import_module
from json import loads
from typing import TYPE_CHECKING, Any

from django import VERSION
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.utils import timezone
from django.utils.module_loading import autodiscover_modules

from . import App, Client, Job, JobItem, SnoozeError, XcronError, current_run
from ._django_commit import _deferred, _DeferredEnqueue, _open_transactions
from ._options import _RUN_FIELDS
from ._result import _encode_result, _reject_failed_response, _result_not_stored
from ._transport import _Default

if TYPE_CHECKING or VERSION >= (6, 0):  # Here the backport also creates Django's own tasks.
    from django.tasks import TaskContext, TaskResult, TaskResultStatus, exceptions, signals
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import Task, TaskError
    from django.utils.json import normalize_json
else:
    from django_tasks import TaskContext, TaskResult, TaskResultStatus, exceptions, signals
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.base import Task, TaskError
    from django_tasks.utils import normalize_json

__all__ = ["XcronBackend"]

_CLIENT_OPTIONS = ("URL", "TOKEN", "NAMESPACE", "TIMEOUT", "PROXY")
_OPTIONS = ("APP", *_CLIENT_OPTIONS, "ENQUEUE_ON_COMMIT", "TASK_MODULES", "JOB_DEFAULTS", "JOBS")
# A result ID is the ID of a job, that of a schedule's run, or one that was chosen before the job existed.
_JOB_OR_RUN_ID = re.compile(r"(?P<job>[0-9]{1,19})(?P<run>-(run-)?[0-9]{1,25})?")
_CHOSEN_ID = re.compile(r"(?P<key>(?P<path_hash>[0-9a-f]{10})[0-9a-f]{20})-(?P<queue>.+)")
# Every other state of a job is READY.
_STATUSES = {"running": "RUNNING", "succeeded": "SUCCESSFUL", "failed": "FAILED", "cancelled": "FAILED"}
_ERROR_TYPE_MAX = 100
_DEFAULT_PRIORITY = 3
_PRIORITY_MINIMUMS = (50, 1, 0, -49)  # The lowest Django priority of the xcron priorities 1 to 4.

_tasks: dict[str, Task] = {}  # The declared tasks by dotted path. Nothing else is ever run.
# Django creates a backend per thread. Those with the same alias and options share their apps.
_apps: dict[tuple[str, str, str], App] = {}
_lock = threading.Lock()


class _TaskResult(TaskResult):
    @property
    def return_value(self) -> Any:
        """Raises if the task has succeeded with a result that was not stored."""
        if isinstance(value := super().return_value, XcronError):
            raise value
        return value


class XcronBackend(BaseTaskBackend):
    """
    Each queue is an app, and each task is a job of that app. The queue `mail` is the app `APP--mail`.

    The option TIMEOUT is the seconds for which a call retries, and PROXY is the URL of an outbound proxy. In JOBS, an
    `on_failure` URL can name a task as `xcron://APP/DOTTED.PATH`. A worker runs the tasks of each installed app's
    `tasks` module, of TASK_MODULES, and of the modules that are imported at its start.

    A task is never interrupted, but `current_run` lets it check for a cancellation. `task_started` and `task_finished`
    are sent for each attempt. On Django 6, the signals and exceptions are those of `django.tasks`, even with the
    backport.

    A task that must not be retried can have the job option `"delivery": "at_most_once"`. A name that xcron does
    not allow is replaced with its end and a hash. Examples are a dotted path of over 64 characters, an `APP--QUEUE` of
    over 60, and a queue name with characters other than lowercase letters, digits and hyphens.
    """

    supports_async_task = supports_defer = supports_get_result = supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        if unknown := self.options.keys() - _OPTIONS:
            raise ImproperlyConfigured(f"TASKS[{alias!r}] has no option {min(unknown)}: use {', '.join(_OPTIONS)}")
        if not isinstance(self.options.get("ENQUEUE_ON_COMMIT", True), bool):
            raise ImproperlyConfigured(f"the option ENQUEUE_ON_COMMIT of TASKS[{alias!r}] must be True or False")
        if not isinstance(self.options.get("TASK_MODULES", ()), (list, tuple)):
            raise ImproperlyConfigured(f"the option TASK_MODULES of TASKS[{alias!r}] must be a list of module names")

    def app(self, queue_name: str = "default") -> App:
        """Returns the app of a queue. It has every declared task, because `using` can select any queue."""
        if self.queues and queue_name not in self.queues:
            raise ImproperlyConfigured(f"the queue {queue_name} is not in QUEUES: {', '.join(sorted(self.queues))}")
        for task in self._discover_tasks():
            self._job(task, queue_name)
        if unknown := self.options.get("JOBS", {}).keys() - _tasks.keys():
            raise ImproperlyConfigured(f"the option JOBS names {min(unknown)}, which is not a declared task")
        return self._app(queue_name)

    def _app(self, queue_name: str) -> App:
        key, option = (self.alias, repr(self.options), queue_name), self.options.get
        if key not in _apps:
            client = Client(
                option("URL"),
                token=option("TOKEN"),
                namespace=option("NAMESPACE", _Default.ENVIRONMENT),
                timeout=option("TIMEOUT", 30),
                proxy=option("PROXY"),
            )
            _apps.setdefault(key, App(self._app_name(queue_name), client))
        return _apps[key]

    def _app_name(self, queue_name: str) -> str:
        name = self.options.get("APP", "django")
        if queue_name == "default":
            return str(name)
        # The default app refuses a wrong name, which would otherwise be converted.
        return _fit_name(f"{self._app('default').name}--{queue_name}", r"[a-z0-9][a-z0-9-]{0,58}[a-z0-9]")

    def validate_task(self, task: Task) -> None:
        super().validate_task(task)
        _declare(task)

    def enqueue(self, task: Task, args: Any, kwargs: Any) -> TaskResult:
        self.validate_task(task)
        now, at = timezone.now(), task.run_after
        call: dict[str, Any] = {
            "args": normalize_json(args),
            "kwargs": normalize_json(kwargs),
            "queue_name": task.queue_name,
            "priority": task.priority,
            "run_after": at and at.isoformat(),
            "enqueued_at": now.isoformat(),
        }
        job, priority = self._job(task, task.queue_name), _priority_of(task)
        if priority is None and _tasks[task.module_path].priority:  # `using` has reset the declared priority.
            priority = _DEFAULT_PRIORITY
        if at is not None and timezone.is_naive(at):
            at = timezone.make_aware(at, timezone.get_default_timezone())
        options: dict[str, Any] = {"priority": priority, "at": at if at and at > datetime.now(at.tzinfo) else None}
        if self._waits_for_commit(job):
            # The job has no ID before the commit, so a random key finds it. Until then, only this process has a result.
            key = _hash_path(task.module_path) + secrets.token_hex(10)
            call["id"] = f"{key}-{task.queue_name}"
            result = self._result(task, call["id"], call)
            _DeferredEnqueue(job, JobItem(call, key=key, **options), result, partial(self._end_deferral, result))
            return result
        result = self._result(task, job._submit(JobItem(call, **options)).id, call)
        signals.task_enqueued.send(type(self), task_result=result)
        return result

    def _waits_for_commit(self, job: Job[Any, Any]) -> bool:
        if job._app.client._is_fake or not _open_transactions():  # The transaction of a TestCase never commits.
            return False
        return bool(self.options.get("ENQUEUE_ON_COMMIT", True))

    def _end_deferral(self, result: TaskResult, error: Exception | None) -> None:
        """Runs after the commit. Until then, the result is READY and `task_enqueued` has not been sent."""
        if error is None:
            signals.task_enqueued.send_robust(type(self), task_result=result)
        else:
            _fail(result, error)

    def get_result(self, result_id: str) -> TaskResult:
        """
        A task that waits for a retry is READY, and a cancelled one is FAILED. Raises TaskResultDoesNotExist once
        retention has deleted the job. A result ID is not always the job's ID: for a task that was enqueued on commit,
        it consists of the job's key and the queue's name.
        """
        result_id, client = str(result_id), self._app("default").client
        if deferred := _deferred.get(result_id):
            return replace(deferred.result, errors=[], worker_ids=[])
        stored, run = self._find(result_id)
        task, call = self._identify(stored)
        view: Any = task and client.job_view(stored["id"], run=run and run["run"])
        if not view:
            raise exceptions.TaskResultDoesNotExist(result_id)
        if run is None and stored["run_count"]:
            run = client._find(f"{client._path(stored['id'])}/executions/{view['run']}")
        attempts = [one for one in run["attempts"] if one["result"] != "withheld"] if run else []
        cause = view.get("result_error")
        return _update(
            self._result(task, result_id, call),
            status=TaskResultStatus(_STATUSES.get(view["state"], "READY")),
            started_at=_local(attempts[0]["started_at"] if attempts else view["started_at"]),
            last_attempted_at=_local(attempts[-1]["started_at"] if attempts else view["started_at"]),
            finished_at=_local(view["finished_at"]),
            errors=[_stored_error(one) for one in attempts if one["result"] in ("failed", "lost")],
            worker_ids=[one["node_id"] for one in attempts],  # They do not identify the worker's process.
            _return_value=_result_not_stored(view["id"], cause) if cause else view.get("result"),
        )

    def _find(self, result_id: str) -> tuple[Any, Any]:
        """Returns the stored job, and the run if the ID names one."""
        client = self._app("default").client
        if parts := _JOB_OR_RUN_ID.fullmatch(result_id):
            run = parts["run"] and client._find(f"/v1/executions/{result_id}")
            return (None if parts["run"] and not run else client.get(parts["job"])), run
        if (parts := _CHOSEN_ID.fullmatch(result_id)) and (task := self._find_task(_hash_path, parts["path_hash"])):
            app_name, job_name = self._app_name(parts["queue"]), _job_name(task.module_path)
            return client.get(f"key:{app_name}:{job_name}:{parts['key']}"), None
        return None, None

    def _identify(self, stored: Any) -> tuple[Task | None, Any]:
        """Returns the declared task and the payload of a stored job, if it belongs to this backend."""
        body: Any = stored["callback"].get("body") if stored else None
        call = body.get("data", {}) if isinstance(body, dict) and "job" in body else None
        if not isinstance(call, dict) or stored["namespace"] != self._app("default").client._namespace:
            return None, None
        if (task := self._find_task(_job_name, body["job"])) is None:
            return None, None
        queue_name = call.setdefault("queue_name", task.queue_name)  # A schedule runs in the task's own queue.
        if not isinstance(queue_name, str) or (self.queues and queue_name not in self.queues):
            return None, None
        is_own = stored["callback"]["url"] == f"xcron://{self._app_name(queue_name)}/{body['job']}"
        return (task, call) if is_own else (None, None)

    def _find_task(self, convert_path: Callable[[str], str], wanted: str) -> Task | None:
        tasks = list(_tasks.values()) if wanted in map(convert_path, list(_tasks)) else self._discover_tasks()
        return next((task for task in tasks if convert_path(task.module_path) == wanted), None)

    def _discover_tasks(self) -> list[Task]:
        """Also finds the tasks of other backends, which `using` can send to this one."""
        autodiscover_modules("tasks")
        for name in self.options.get("TASK_MODULES", ()):
            import_module(name)
        for module in list(sys.modules.values()):
            for value in list(getattr(module, "__dict__", {}).values()):
                if issubclass(type(value), Task):  # `isinstance` would evaluate lazy objects.
                    _declare(value)
        return list(_tasks.values())

    def _list_queues(self) -> set[str]:
        return self.queues or {"default", *(task.queue_name for task in self._discover_tasks())}

    def _job(self, task: Task, queue_name: str) -> Job[Any, Any]:
        app, path = self._app(queue_name), task.module_path
        name = _job_name(path)

        def handler(call: Any = None) -> Any:
            if call and "type" in call:  # A notification is the only argument of the task that its URL names.
                call = {"args": [call]}
            return self._run(_tasks[path], {"queue_name": queue_name, **(call or {})})

        with _lock:
            if name not in app._jobs:
                options = {**self.options.get("JOB_DEFAULTS", {}), **self.options.get("JOBS", {}).get(path, {})}
                if queue_name != _tasks[path].queue_name:  # A schedule runs only in the task's own queue.
                    options = {option: value for option, value in options.items() if option in _RUN_FIELDS}
                app.job(name=name, **{"priority": _priority_of(_tasks[path]), **options})(handler)
        return app._jobs[name]

    def _run(self, task: Task, call: dict[str, Any]) -> Any:
        run, now = current_run(), timezone.now()
        result = self._result(task, call.get("id", run.task_id) if "enqueued_at" in call else run.id, call)
        _update(result, status=TaskResultStatus.RUNNING, started_at=now, last_attempted_at=now)
        result.worker_ids.extend([self._app(call["queue_name"]).name] * run.attempt)
        signals.task_started.send(type(self), task_result=result)
        context = [TaskContext(task_result=result)] if task.takes_context else []
        try:
            # An async task sends its queries to this thread, whose connections the worker renews.
            returned = _reject_failed_response(task.call(*context, *result.args, **result.kwargs))
        except SnoozeError:
            raise
        except BaseException as error:
            vars(error)["_xcron_error_type"] = _importable_path(type(error))
            signals.task_finished.send_robust(type(self), task_result=_fail(result, error))
            raise
        with suppress(Exception):  # The worker then finds the cause itself, unless it can encode the value.
            returned = normalize_json(returned)
        stored = _encode_result(returned)
        value = (
            _result_not_stored(run.task_id, stored["text"]) if "text" in stored else loads(stored.get("output", "null"))
        )
        _update(result, status=TaskResultStatus.SUCCESSFUL, finished_at=timezone.now(), _return_value=value)
        signals.task_finished.send_robust(type(self), task_result=result)  # A broken receiver must not repeat the task.
        return returned

    def _result(self, task: Task, result_id: str, call: dict[str, Any]) -> TaskResult:
        """The runs of a schedule have only a queue name."""
        run_after, enqueued_at = (call.get(n) and datetime.fromisoformat(call[n]) for n in ("run_after", "enqueued_at"))
        changes = {"queue_name": call["queue_name"], "priority": call.get("priority", task.priority)}
        return _TaskResult(
            task=replace(task, backend=self.alias, run_after=run_after, **changes),
            id=result_id,
            status=TaskResultStatus.READY,
            enqueued_at=enqueued_at,
            started_at=None,
            finished_at=None,
            last_attempted_at=None,
            args=call.get("args", []),
            kwargs=call.get("kwargs", {}),
            backend=self.alias,
            errors=[],
            worker_ids=[],
        )


def _declare(task: Task) -> None:
    """Keeps the task as it was defined, and not the copies that `using` makes."""
    if task.module_path not in _tasks or _tasks[task.module_path].func is not task.func:
        _tasks[task.module_path] = task


@cache
def _hash_path(path: str) -> str:
    """Keeps a result ID short. Stored IDs depend on the result."""
    return hashlib.sha256(path.encode()).hexdigest()[:10]


@cache
def _job_name(path: str) -> str:
    return _fit_name(path, r"[A-Za-z0-9][A-Za-z0-9_.]{0,63}")


def _fit_name(name: str, pattern: str) -> str:
    """Replaces a name that xcron does not allow with its end and a hash. Stored jobs depend on the result."""
    if re.fullmatch(pattern, name):
        return name
    readable = re.sub("[^a-z0-9]+", "-", name.lower())[-47:].strip("-")
    return f"{readable}-{hashlib.sha256(name.encode()).hexdigest()[:12]}".lstrip("-")


def _priority_of(task: Task) -> int | None:
    """Omits Django's default, so that a job option can apply."""
    return 1 + sum(1 for least in _PRIORITY_MINIMUMS if task.priority < least) if task.priority else None


def _importable_path(kind: type) -> str:
    """Returns the first class in the hierarchy that `TaskError.exception_class` can import."""
    paths = (f"{one.__module__}.{one.__name__}" for one in kind.__mro__ if one.__qualname__ == one.__name__)
    return next(path for path in paths if len(path) <= _ERROR_TYPE_MAX)


def _fail(result: TaskResult, error: BaseException) -> TaskResult:
    text = "".join(traceback.format_exception(error))
    result.errors.append(TaskError(exception_class_path=_importable_path(type(error)), traceback=text))
    return _update(result, status=TaskResultStatus.FAILED, finished_at=timezone.now())


def _stored_error(attempt: Any) -> TaskError:
    """
    An attempt can also fail outside the task, for example when its lease expires. A node stores only the newest
    traceback, so older errors have just their message.
    """
    path = attempt.get("error_type") or ""
    text = attempt.get("error_stack") or attempt["excerpt"] or attempt["error"] or attempt["result"]
    return TaskError(exception_class_path=path if "." in path else "xcron.JobFailedError", traceback=text)


def _local(time: datetime | None) -> Any:
    return time if time is None or settings.USE_TZ else timezone.make_naive(time, timezone.get_default_timezone())


def _update(result: TaskResult, **fields: object) -> TaskResult:
    for name, value in fields.items():
        object.__setattr__(result, name, value)  # The class is frozen, and Django's own backends do the same.
    return result
