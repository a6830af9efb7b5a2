"""Tests the backend for Django's Tasks framework, with SQLite and the node at XCRON_URL."""

import asyncio
import io
import logging
import os
import signal
import sys
import tempfile
import threading
import time
import unittest
from datetime import UTC, datetime, timedelta
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from typing import Any
from unittest.mock import patch

import django
from asgiref.sync import async_to_sync
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management import call_command
from django.db import connection, transaction
from django.test import TestCase, override_settings

import xcron
from test_xcron import DISTANT_CRON, TOKEN, URL, nodes, until
from xcron.django import exceptions, signals
from xcron.testing import FakeQueue

# If the backport is installed, the tests use it on every version of Django, as Wagtail does.
framework = import_module("django_tasks" if find_spec("django_tasks") else "django.tasks")
import_module(f"{framework.__name__}.signals")  # It applies `override_settings` to the backends.
default_task_backend, task = framework.default_task_backend, framework.task
DUMMY = f"{'django.tasks' if django.VERSION >= (6, 0) else 'django_tasks'}.backends.dummy.DummyBackend"
folder = tempfile.TemporaryDirectory(prefix="xcron-django-")
unittest.addModuleCleanup(folder.cleanup)
JOBS = {f"{__name__}.report": {"schedule": DISTANT_CRON}}
OPTIONS = {"APP": "shop", "URL": URL, "TOKEN": TOKEN, "JOB_DEFAULTS": {"retry": {"backoff": "100ms"}}, "JOBS": JOBS}
BACKEND = {"BACKEND": "xcron.django.XcronBackend", "QUEUES": ["default", "Bulk_mail"], "OPTIONS": OPTIONS}
DATABASES = ("default", "archive")
settings.configure(
    INSTALLED_APPS=["xcron"],
    DATABASES={name: {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{folder.name}/{name}"} for name in DATABASES},
    TASKS={"default": BACKEND, "other": {"BACKEND": DUMMY}},
)
django.setup()
for name in ("xcron", "django.tasks", "django_tasks"):
    logging.getLogger(name).addHandler(logging.NullHandler())
    logging.getLogger(name).propagate = False
released = threading.Event()
reports: list[str] = []


@task
def add(first: int, *, second: int = 0) -> Any:
    return connection.cursor().execute("SELECT %s + %s", [first, second]).fetchone()[0]


@task(queue_name="Bulk_mail", priority=10, takes_context=True)
async def fails_once_and_has_a_name_that_is_longer_than_the_name_of_a_job_can_be(context: Any) -> Any:
    if context.attempt == 1:
        raise ImproperlyConfigured("not yet")
    return [context.task_result.id, xcron.current_run().attempt]


@task(backend="other")
def returns_no_json() -> object:
    return object()


@task
def echo(value: Any) -> Any:
    return value


@task(takes_context=True)
def report(context: Any) -> int:
    reports.append(context.task_result.id)
    return len(reports)


@task(takes_context=True)
def own_id(context: Any) -> Any:
    return context.task_result.id


@task
def repeat(text: str, times: int) -> str:
    return text * times


@task
def look_up(depth: int) -> Any:
    # Python shortens a traceback whose frames repeat one line.
    if depth % 2:
        return look_up.func(depth - 1)
    return look_up.func(depth - 1) if depth else dict[str, int]()["sku"]


@task
async def export() -> None:
    xcron.current_run().progress(40, "rows")
    await asyncio.to_thread(released.wait)


def with_options(**options: Any) -> Any:
    return override_settings(TASKS={"default": BACKEND | {"OPTIONS": OPTIONS | options}, "other": {"BACKEND": DUMMY}})


def start_worker(test: unittest.TestCase, queue_name: str = "default") -> None:
    worker = default_task_backend.app(queue_name).worker(sync=False)
    worker.start()
    test.addCleanup(worker.stop)


def record(test: unittest.TestCase, signal: Any) -> list[Any]:
    """Returns a list that gets the ID and the status of each result that the signal is sent with."""
    sent = []

    def receive(task_result: Any, **_: object) -> None:
        sent.append((task_result.id, task_result.status))

    signal.connect(receive)
    test.addCleanup(signal.disconnect, receive)
    return sent


def is_finished(result: Any) -> Any:
    result.refresh()
    return result.is_finished


class Backend(unittest.TestCase):
    def test_the_command_runs_the_tasks_of_all_queues(self) -> None:
        added = add.enqueue(1, second=2)
        retried = asyncio.run(fails_once_and_has_a_name_that_is_longer_than_the_name_of_a_job_can_be.aenqueue())
        opaque = returns_no_json.using(backend="default").enqueue()
        overdue = add.using(run_after=datetime(2020, 1, 1, tzinfo=UTC), queue_name="Bulk_mail").enqueue(4)
        undeclared = nodes.call("POST", "/v1/jobs", {"jobs": [{"app": "shop", "job": "os.getpid"}]})["items"][0]

        def stop_when_finished() -> None:
            try:
                until(lambda: all(map(is_finished, (added, retried, opaque, overdue))))
                (schedule,) = nodes.list(tag="app:shop")
                nodes.run(schedule["id"])
                until(lambda: len(reports) == 1 and report.get_result(reports[0]).is_finished)
                nodes.run(schedule["id"])
                until(lambda: len(reports) == 2)
            finally:
                os.kill(os.getpid(), signal.SIGTERM)

        threading.Thread(target=stop_when_finished).start()
        call_command("xcron_worker", stdout=(output := io.StringIO()))
        self.assertEqual((added.return_value, overdue.return_value), (3, 4))
        self.assertEqual([report.get_result(one).return_value for one in reports], [1, 2])
        self.assertIn(f"{__name__}.add id={added.id} attempt=1 SUCCESSFUL in ", output.getvalue())
        self.assertIn(f"id={retried.id} attempt=1 FAILED in ", output.getvalue())
        self.assertLessEqual(added.started_at, added.finished_at)
        self.assertEqual((retried.return_value, retried.attempts), ([retried.id, 2], 2))
        self.assertEqual([error.exception_class for error in retried.errors], [ImproperlyConfigured])
        self.assertIn("not yet", retried.errors[0].traceback)
        self.assertEqual((opaque.status, opaque.attempts), ("SUCCESSFUL", 1))
        self.assertRaisesRegex(xcron.XcronError, "not stored", getattr, opaque, "return_value")
        self.assertFalse(any(run["attempts"] for run in nodes.executions(undeclared["id"])))

    @with_options(APP="interrupted", JOB_DEFAULTS={"retry": {"attempts": 1}, "timeout": "1h"})
    def test_a_second_interrupt_reports_the_running_task(self) -> None:
        result, stop = export.enqueue(), xcron.Receiver.stop
        self.addCleanup(released.set)
        released.clear()

        def interrupt_when_running() -> None:
            try:
                until(lambda: (nodes.job_view(result.id) or {"progress": None})["progress"] == 40)
            finally:
                os.kill(os.getpid(), signal.SIGINT)

        def interrupt_first_stop(worker: xcron.Receiver, timeout: Any, **options: Any) -> None:
            if timeout is None:
                os.kill(os.getpid(), signal.SIGINT)
            stop(worker, timeout, **options)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        threading.Thread(target=interrupt_when_running).start()
        with patch.object(xcron.Receiver, "stop", interrupt_first_stop):
            call_command("xcron_worker", "--queue=default", stdout=io.StringIO())
        self.assertEqual(export.get_result(result.id).status, "FAILED")

    @with_options(APP="failures", JOB_DEFAULTS={"retry": {"attempts": 1}})
    def test_reports_failures_as_django_does(self) -> None:
        finished = record(self, signals.task_finished)
        start_worker(self)
        shallow, deep, large = look_up.enqueue(0), look_up.enqueue(200), repeat.enqueue("x", 20_000)
        until(lambda: all(map(is_finished, (shallow, deep, large))))
        self.assertRegex(shallow.errors[0].traceback, r"(?s)^Traceback .* in _run\n.* in look_up\n.*\nKeyError: 'sku'$")
        self.assertRegex(deep.errors[0].traceback, r"(?s)^\[truncated\]\n  File .*\nKeyError: 'sku'$")
        self.assertEqual((large.status, dict(finished)[large.id]), ("SUCCESSFUL", "SUCCESSFUL"))
        self.assertRaisesRegex(xcron.XcronError, "more than 16384 bytes", getattr, large, "return_value")

    def test_imports_further_task_modules(self) -> None:
        Path(folder.name, "chores.py").write_text(f"from {framework.__name__} import task\n@task\ndef sweep(): ...")
        with patch.object(sys, "path", [folder.name, *sys.path]), with_options(TASK_MODULES=["chores"]):
            self.assertIn("chores.sweep", default_task_backend.app()._jobs)

    def test_stores_the_options_of_a_call(self) -> None:
        at = datetime.now(UTC).replace(microsecond=0) + timedelta(days=1)
        for priority, level in ((100, 1), (49, 2), (0, 3), (-1, 4), (-50, 5)):
            sent = add.using(run_after=at, priority=priority).enqueue((1, 2), second=3)
            stored: Any = nodes.get(sent.id)
            self.assertEqual((stored["next_at"], stored["priority"] or 3), (at, level))
            self.assertEqual(add.get_result(sent.id), sent)
        nodes.cancel(sent.id)
        self.assertEqual(add.get_result(sent.id).status, "FAILED")

    def test_a_notification_is_the_argument_of_its_task(self) -> None:
        notification = {"type": "execution.failed"}
        with FakeQueue(inline=True):
            enqueued = default_task_backend._job(echo, "default").enqueue(notification)
            self.assertEqual(enqueued.result(), notification)

    def test_keeps_the_names_that_stored_jobs_have(self) -> None:
        self.assertEqual(default_task_backend.app("Bulk_mail").name, "shop-bulk-mail-23a3a68463f1")

    def test_has_no_result_for_other_ids(self) -> None:
        others = []
        for options in ({"APP": "blog"}, {"NAMESPACE": "staging"}):
            with with_options(ENQUEUE_ON_COMMIT=True, **options):
                others.append(add.enqueue(1).id)
                with transaction.atomic():
                    others.append(add.enqueue(1).id)
        plain = nodes.create({"schedule": DISTANT_CRON, "callback": {"url": "xcron://shop/x", "body": "text"}})
        for result_id in (
            *others,
            plain["id"],
            "1",
            "0",
            "1-run-1",
            "0-0",
            "a" * 30 + "-default",
            "9" * 19,
            "",
            "key:a",
            "../workers",
        ):
            with self.subTest(result_id):
                self.assertRaises(exceptions.TaskResultDoesNotExist, default_task_backend.get_result, result_id)

    def test_names_a_wrong_setting(self) -> None:
        self.assertRaisesRegex(ImproperlyConfigured, "mial", call_command, "xcron_worker", "--queue=mial")
        for options in ({"ULR": URL}, {"JOBS": {"ULR": {"priority": 1}}}):
            with override_settings(TASKS={"default": BACKEND | {"OPTIONS": options}}):
                self.assertRaisesRegex(ImproperlyConfigured, "ULR", call_command, "xcron_worker")
        for name in ("ENQUEUE_ON_COMMIT", "TASK_MODULES"):
            with with_options(**{name: "false"}):
                self.assertRaisesRegex(ImproperlyConfigured, name, add.enqueue, 1)


class Transactions(unittest.TestCase):
    def setUp(self) -> None:
        self.app = self.id().rpartition(".test_")[2].replace("_", "-")[:40].strip("-")
        changed = with_options(APP=self.app)
        changed.enable()
        self.addCleanup(changed.disable)

    def stored(self) -> list[Any]:
        """Returns the first argument of each job that the node has."""
        jobs: Any = nodes.list(name=f"{self.app}:")
        return sorted(job["callback"]["body"]["data"]["args"][0] for job in jobs)

    def test_enqueues_at_the_commit(self) -> None:
        enqueued, changing = record(self, signals.task_enqueued), [1]
        with transaction.atomic():
            result = echo.enqueue(changing)
            changing.append(2)
            awaited = async_to_sync(own_id.using(queue_name="Bulk_mail").aenqueue)()
            self.assertFalse(is_finished(result) or is_finished(awaited))
            self.assertEqual((result.status, self.stored(), enqueued), ("READY", [], []))
        self.assertEqual(enqueued, [(result.id, "READY"), (awaited.id, "READY")])
        start_worker(self)
        start_worker(self, "Bulk_mail")
        until(lambda: is_finished(result) and is_finished(awaited))
        self.assertEqual((result.return_value, awaited.return_value), ([1], awaited.id))
        self.assertLess(len(awaited.id), 64)

    def test_a_rollback_drops_only_its_own_tasks(self) -> None:
        with transaction.atomic():
            echo.enqueue("before")
            with transaction.atomic():
                dropped = echo.enqueue("in the savepoint")
                transaction.set_rollback(True)
            self.assertRaises(exceptions.TaskResultDoesNotExist, dropped.refresh)
            transaction.on_commit(lambda: echo.enqueue("in a hook"))
        with transaction.atomic():
            echo.enqueue("in the transaction")
            transaction.set_rollback(True)
        self.assertEqual(self.stored(), ["before", "in a hook"])

    def test_a_manual_savepoint_keeps_its_tasks_like_any_hook(self) -> None:
        hooks = []
        with transaction.atomic():
            savepoint = transaction.savepoint()
            echo.enqueue("sent")
            transaction.on_commit(lambda: hooks.append("ran"))
            transaction.savepoint_rollback(savepoint)
        self.assertEqual((self.stored(), hooks), (["sent"], ["ran"]))

    def test_run_after_becomes_a_delay_so_that_the_retention_applies(self) -> None:
        at = datetime.now(UTC) + timedelta(days=3650)
        with patch.object(xcron.Job, "_submit", autospec=True, side_effect=xcron.Job._submit) as submit:
            with transaction.atomic():
                result = echo.using(run_after=at).enqueue(1)
        self.assertEqual(submit.call_args.args[1]._options.keys(), {"delay"})
        stored: Any = next(nodes.list(name=f"{self.app}:"))
        self.assertTrue(at - timedelta(milliseconds=1) <= stored["next_at"] < at + timedelta(hours=1))
        self.assertEqual(echo.get_result(result.id).task.run_after, at)

    def test_waits_for_every_database(self) -> None:
        for rolled_back in (*DATABASES, None):
            with transaction.atomic("archive"):
                with transaction.atomic():
                    echo.enqueue(rolled_back)
                    transaction.set_rollback(rolled_back == "default")
                self.assertEqual(self.stored(), [])
                transaction.set_rollback(rolled_back == "archive", "archive")
        self.assertEqual(self.stored(), [None])

    def test_does_not_wait_without_autocommit(self) -> None:
        transaction.set_autocommit(False)
        self.addCleanup(transaction.set_autocommit, True)
        with transaction.atomic():
            echo.enqueue(1)
        transaction.commit()
        self.assertEqual(self.stored(), [1])

    def test_validates_before_the_commit(self) -> None:
        with transaction.atomic():
            self.assertRaises(TypeError, echo.enqueue, object())
            self.assertRaisesRegex(xcron.XcronError, "reference", echo.enqueue, "x" * 800_000)

    def test_names_each_lost_task_and_continues(self) -> None:
        hooks = []
        jobs = {f"{__name__}.add": {"on_failure": {"url": "not a URL"}}}  # Only the node refuses it.
        with with_options(APP=self.app, ENQUEUE_ON_COMMIT=True, JOBS=jobs), self.assertLogs("xcron") as logs:
            with self.assertRaisesRegex(xcron.XcronError, "transaction has committed.*: 1$"), transaction.atomic():
                with transaction.atomic():  # Django replaces its list of hooks.
                    transaction.on_commit(lambda: hooks.append("dropped"))
                    transaction.set_rollback(True)
                first = add.enqueue(1)
                transaction.on_commit(transaction.atomic(lambda: None))
                _, second = echo.enqueue(2), add.enqueue(3)
                transaction.on_commit(lambda: hooks.append("ran"))
        self.assertEqual((self.stored(), hooks, len(logs.output)), ([2], ["ran"], 2))
        for result, line in zip((first, second), logs.output, strict=True):
            self.assertRegex(line, rf"^ERROR.* {__name__}.add \(id {result.id}\) may be lost")
            self.assertEqual((result.status, result.errors[0].exception_class), ("FAILED", xcron.XcronError))

    def test_an_outage_delays_a_commit_by_one_timeout(self) -> None:
        has_time = []

        def fail(client: xcron.Client, *_: object) -> None:
            has_time.append(client._deadline() - time.monotonic() > 1800)
            raise xcron.XcronError("no node responds")

        with with_options(ENQUEUE_ON_COMMIT=True, TIMEOUT=3600), patch.object(xcron.Client, "_send", fail):
            for count in (3, 1):
                with self.assertRaises(xcron.XcronError), transaction.atomic():
                    for number in range(count):
                        echo.enqueue(number)
        self.assertEqual(has_time, [True, False, False, True])

    def test_the_error_of_an_earlier_hook_drops_no_task(self) -> None:
        with self.assertRaises(ZeroDivisionError), transaction.atomic():
            echo.enqueue(1)
            transaction.on_commit(lambda: 1 / 0)
            echo.enqueue(2)
        self.assertEqual(self.stored(), [1, 2])

    def test_can_enqueue_before_the_commit(self) -> None:
        with with_options(APP=self.app, ENQUEUE_ON_COMMIT=False), transaction.atomic():
            echo.enqueue(1)
            self.assertEqual(self.stored(), [1])

    @patch.dict("os.environ", XCRON_NAMESPACE="staging")
    def test_obeys_the_namespace_variable(self) -> None:
        for options, namespace in (({}, "staging"), ({"NAMESPACE": None}, None)):
            with with_options(APP=self.app, **options):
                result = echo.enqueue(1)
                stored: Any = nodes.get(result.id)
                self.assertEqual((stored["namespace"], echo.get_result(result.id).args), (namespace, [1]))


@with_options(ENQUEUE_ON_COMMIT=True)
class WithoutNode(TestCase):
    def test_runs_a_task_in_the_transaction_of_the_test(self) -> None:
        statuses = []

        def record(task_result: Any, **_: object) -> None:
            statuses.append(task_result.status)

        for one in (signals.task_enqueued, signals.task_started, signals.task_finished):
            one.connect(record)
        with FakeQueue() as queue:
            result = add.enqueue(1, second=2)
            self.assertEqual((queue.jobs[0].data["args"], add.get_result(result.id).status), ([1], "READY"))
            with self.assertNumQueries(1):
                queue.run()
            self.assertEqual(add.get_result(result.id).return_value, 3)
        self.assertEqual(statuses, ["READY", "RUNNING", "SUCCESSFUL"])
        self.assertFalse(connection.closed_in_transaction)

    def test_sends_a_priority_only_if_one_is_set(self) -> None:
        urgent = fails_once_and_has_a_name_that_is_longer_than_the_name_of_a_job_can_be
        with FakeQueue() as queue:
            for one in (add, add.using(priority=50), urgent, urgent.using(priority=0)):
                one.enqueue()
            with override_settings(TASKS={"default": BACKEND | {"OPTIONS": {"JOB_DEFAULTS": {"priority": 4}}}}):
                add.enqueue()
        self.assertEqual([job.request["options"].get("priority") for job in queue.jobs], [None, 1, 2, 3, 4])


if __name__ == "__main__":
    unittest.main()
