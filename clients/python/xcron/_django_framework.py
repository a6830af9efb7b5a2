"""The Tasks framework: that of Django 6, or else its backport. With both, the backport creates Django's tasks."""

from typing import TYPE_CHECKING

import django

if TYPE_CHECKING or django.VERSION >= (6, 0):
    from django.tasks import TaskContext, exceptions, signals, task_backends
    from django.tasks.backends.base import BaseTaskBackend
    from django.tasks.base import Task, TaskError, TaskResult, TaskResultStatus
    from django.utils.json import normalize_json
else:
    try:
        from django_tasks import TaskContext, exceptions, signals, task_backends
    except ModuleNotFoundError as error:
        raise ImportError("before Django 6, the xcron backend needs the package django-tasks") from error
    from django_tasks.backends.base import BaseTaskBackend
    from django_tasks.base import Task, TaskError, TaskResult, TaskResultStatus
    from django_tasks.utils import normalize_json
