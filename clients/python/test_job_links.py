"""Tests `after` in tasks and jobs against the node at XCRON_URL."""

import unittest
from datetime import UTC, datetime, timedelta
from typing import Any, cast
from unittest.mock import patch

import xcron
from test_jobs import AppTestCase, echo
from test_xcron import DISTANT_CRON, TOKEN, URL, nodes, until

CALLBACK: xcron.Callback = {"url": "xcron://nobody/"}


def define(app: xcron.App, **settings_by_job: Any) -> xcron.App:
    for name, settings in settings_by_job.items():
        app.job(name=name, **settings)(echo)
    return app


class Tasks(unittest.TestCase):
    def test_after_is_written_read_and_filtered_by(self) -> None:
        nodes.put("dump", {"schedule": DISTANT_CRON, "callback": CALLBACK})
        task = nodes.create({"key": "upload", "after": ["dump"], "callback": CALLBACK})
        self.assertEqual([task["schedule"], task["after"]], ["@after", ["dump"]])
        _, result = nodes.put("upload", {"schedule": task["schedule"], "after": task["after"], "callback": CALLBACK})
        self.assertEqual(result, "unchanged")
        self.assertEqual([one["key"] for one in nodes.list(upstream="dump")], ["upload"])
        task = nodes.update(task["id"], {"after": None, "schedule": DISTANT_CRON})
        self.assertEqual([task["after"], task["warnings"]], [None, ['the task no longer runs after "dump"']])

    def test_run_with_chain_runs_the_later_steps_and_names_those_left_out(self) -> None:
        nodes.put("fetch", {"schedule": DISTANT_CRON, "callback": CALLBACK})
        for key in ("parse", "archive"):
            nodes.create({"key": key, "after": ["fetch"], "callback": CALLBACK})
        nodes.pause("key:archive")
        [warning] = nodes.run("key:fetch", chain=True)["warnings"]
        self.assertRegex(warning, "archive.* paused")
        self.assertEqual([run["trigger"] for run in nodes.executions("key:parse")], ["manual"])
        with self.assertRaises(xcron.XcronError) as refused:
            nodes.run("key:fetch", chain=True)
        self.assertEqual(refused.exception.code, "chain_busy")


class Jobs(AppTestCase):
    def test_a_run_names_its_upstream_run(self) -> None:
        name = self.app.name
        self.start(define(self.app, load={"after": ["extract"]}, extract={"schedule": "@every 1s"}))
        self.addCleanup(xcron.App(name, nodes).sync, prune=True)

        def find_succeeded() -> list[xcron.Execution]:
            return [run for run in nodes.executions(f"key:{name}:load") if run["state"] == "succeeded"]

        until(find_succeeded)
        load = find_succeeded()[0]
        [upstream] = load["upstream"]
        [extract] = [run for run in nodes.executions(f"key:{name}:extract") if run["id"] == upstream["execution_id"]]
        self.assertEqual([upstream["key"], upstream["state"]], [f"{name}:extract", "succeeded"])
        self.assertEqual(load["scheduled_at"], extract["scheduled_at"])
        self.assertIsInstance(load["released_at"], datetime)

    def test_sync_registers_upstream_jobs_first_and_prunes_them_last(self) -> None:
        keys = [f"ordered:{job}" for job in ("extract", "load", "mail")]
        mail = {"schedule": DISTANT_CRON, "after": ("ordered:load",)}
        app = xcron.App("ordered", nodes)
        define(app, mail=mail, load={"after": ["extract"]}, extract={"schedule": DISTANT_CRON})
        self.assertEqual([app.sync()["created"], app.sync()["unchanged"]], [keys, keys])
        stored = [(task["schedule"], task["after"]) for task in nodes.list(tag="app:ordered")]
        self.assertEqual(stored, [(DISTANT_CRON, None), ("@after", keys[:1]), (DISTANT_CRON, keys[1:2])])
        with patch("xcron._job._log") as log:
            self.assertEqual(xcron.App("ordered", nodes).sync(prune=True)["pruned"], keys)
        log.warning.assert_not_called()

    def test_sync_logs_warnings(self) -> None:
        define(xcron.App("source", nodes), extract={"schedule": DISTANT_CRON}).sync()
        nodes.pause("key:source:extract")
        with self.assertLogs("xcron") as logs:
            define(xcron.App("sink", nodes), load={"after": ["source:extract"]}).sync()
            xcron.App("source", nodes).sync(prune=True)
        written, cancelled = logs.output
        self.assertIn('sink:load: "source:extract" is paused', written)
        self.assertIn('source:extract: these tasks run after "source:extract"', cancelled)

    def test_schedule_logs_warnings(self) -> None:
        report = xcron.App("monthly", nodes).job(name="report")(echo)
        self.addCleanup(report.cancel, "acme")
        with self.assertLogs("xcron") as logs:
            report.schedule(key="acme", cron="0 19 1-7 * +3")
            report.schedule(key="acme", cron="0 19 1-7 * 3")
        (logged,) = logs.output
        self.assertRegex(logged, "monthly:report:acme: .* every Wednesday")

    def test_an_empty_after_means_no_upstream_jobs(self) -> None:
        define(self.app, a={"schedule": DISTANT_CRON, "after": []}, b={"schedule": DISTANT_CRON, "after": None})
        self.app.sync()
        for job in ("a", "b"):
            task = nodes.get(f"key:{self.app.name}:{job}")
            assert task is not None
            self.assertIsNone(task["after"])

    def test_a_definition_rejects_a_wrong_after(self) -> None:
        cases: list[tuple[Any, str]] = [
            ({"after": "extract"}, "after of the job load must be a list of job names"),
            ({"after": [echo]}, "after of the job load must be a list of job names"),
            ({"after": ["load"]}, "the job load cannot run after itself"),
            ({"after": []}, "after of the job load is empty"),
            ({"after": ["extract"], "timezone": "Asia/Tokyo"}, "the job load inherits timezone"),
        ]
        for settings, error in cases:
            with self.subTest(error), self.assertRaisesRegex((TypeError, ValueError), error):
                define(self.app, load=settings)

    def test_wrong_links_are_rejected_before_anything_is_written(self) -> None:
        cycle = {"a": {"after": ["b"]}, "b": {"after": ["c"]}, "c": {"after": ["a"]}}
        cases: list[tuple[Any, str]] = [
            ({"load": {"after": ["extract"]}}, "load runs after extract, but the app wrong has no such job"),
            ({"load": {"after": ["extract"]}, "extract": {}}, "load runs after extract, which has no schedule"),
            ({"a": {"after": ["wrong:a"]}}, "a cycle: wrong:a runs after wrong:a$"),
            (cycle, "a cycle: wrong:a runs after wrong:b runs after wrong:c runs after wrong:a$"),
        ]
        for jobs, error in cases:
            app = define(xcron.App("wrong", nodes), valid={"schedule": DISTANT_CRON}, **jobs)
            with self.subTest(error):
                self.assertRaisesRegex(ValueError, error, app.sync)
                self.assertRaisesRegex(ValueError, error, app.worker)
        with self.assertRaisesRegex(xcron.XcronError, "other:missing"):
            self.start(define(xcron.App("wrong", nodes), load={"after": ["other:missing"]}))
        self.assertEqual(list(nodes.list(tag="app:wrong")), [])

    def test_a_call_rejects_after(self) -> None:
        load = self.app.job(after=["extract"])(echo)
        options, error = cast(Any, {"key": "a", "after": ["extract"]}), "no option after: set it in the definition"
        self.assertRaisesRegex(TypeError, error, load.enqueue, 1, **options)
        self.assertRaisesRegex(TypeError, error, load.schedule, 1, **options)
        self.assertRegex(str(load.enqueue_many([xcron.JobItem(1, cron=DISTANT_CRON, **options)])), error)
        self.assertTrue(load.enqueue(1).cancel())

    def test_a_worker_starts_although_its_chain_has_ended(self) -> None:
        ended = {"schedule": DISTANT_CRON, "ends_at": datetime.now(UTC) - timedelta(hours=1)}
        self.start(define(self.app, extract=ended, load={"after": ["extract"]}, mail={"after": ["load"]}))
        self.assertEqual(len(self.errors), 3)

    def test_a_worker_starts_although_an_upstream_job_has_completed(self) -> None:
        self.start(define(self.app, extract={"schedule": "@every 1s", "max_runs": 1}))
        until(lambda: list(nodes.list(tag=f"app:{self.app.name}", state="completed")))
        self.start(define(self.app, load={"after": ["extract"]}))
        self.assertIn("load is not registered", str(self.errors))

    def test_a_chain_is_registered_once_the_quota_has_room(self) -> None:
        client = xcron.Client(URL, token=TOKEN, namespace="chain")
        nodes.call("POST", "/v1/cluster/set-quota", {"namespace": "chain", "tasks": 1})
        client.create({"schedule": DISTANT_CRON, "callback": CALLBACK})
        self.start(define(xcron.App("full", client), load={"after": ["extract"]}, extract={"schedule": DISTANT_CRON}))
        nodes.call("POST", "/v1/cluster/set-quota", {"namespace": "chain", "tasks": 3})
        until(lambda: client.get("key:full:load"))
        self.assertEqual(len(self.errors), 2)


if __name__ == "__main__":
    unittest.main()
