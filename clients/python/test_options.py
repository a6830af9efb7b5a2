"""Tests the options of jobs and tasks against the node at XCRON_URL."""

import typing
import unittest
from datetime import UTC, datetime, timedelta, timezone
from typing import Any
from unittest.mock import patch
from uuid import uuid4
from zoneinfo import ZoneInfo

import xcron
from test_jobs import AppTestCase, echo
from test_xcron import DISTANT_CRON, nodes
from xcron._duration import _to_seconds
from xcron._options import _CHOICES, _COUNTS, _DURATIONS, _TYPES

HOUR = timedelta(hours=1)


def nest(name: str, value: object) -> Any:
    field, _, member = name.partition(".")
    others = {"retry.backoff": {"backoff_max": "24h"}, "retry.backoff_max": {"backoff": 0}}.get(name, {})
    return {field: {member: value, **typing.cast(Any, others)} if member else value}


class Options(AppTestCase):
    def test_python_values_in_a_definition_and_in_the_client(self) -> None:
        options: Any = {"schedule": DISTANT_CRON, "timezone": ZoneInfo("Asia/Tokyo"), "group": 7, "timeout": 300}
        options |= {"deadline": HOUR, "give_up_after": 3600.0, "jitter": HOUR, "retry": {"backoff": 1.5}}
        options |= {"expect": {"within": HOUR}, "history": {"age": HOUR}, "start_within": HOUR, "description": "Yearly"}
        self.app.job(**options)(echo)
        self.app.sync()
        created = nodes.create(options | {"key": uuid4(), "callback": {"url": "xcron://options/a"}})
        for task in typing.cast(Any, [nodes.get(f"key:{self.app.name}:echo"), created]):
            self.assertEqual([task["timezone"], task["group"], task["timeout"]], ["Asia/Tokyo", "7", "5m"])
            hours = [task["deadline"], task["give_up_after"], task["jitter"], task["expect"]["within"]]
            self.assertEqual({*hours, task["history"]["age"], task["start_within"]}, {"1h"})
            self.assertEqual(task["description"], "Yearly")
            self.assertEqual(task["retry"]["backoff"], "1500ms")
        updated = nodes.update(created["id"], {"timezone": UTC, "jitter": None, "timeout": HOUR})
        self.assertEqual([updated["timezone"], updated["jitter"], updated["timeout"]], ["UTC", None, "1h"])

    def test_a_success_rule_is_returned_unchanged(self) -> None:
        rule: xcron.SuccessRule = {"json": {"next": "none", "failed_at": ""}, "or_status": [404]}
        task = nodes.create({"schedule": DISTANT_CRON, "callback": {"url": "http://127.0.0.1:9/"}, "success_if": rule})
        self.addCleanup(nodes.cancel, task["id"])
        self.assertEqual(task["success_if"], rule)

    def test_variables_and_alert_after_are_written_and_reset(self) -> None:
        url = "http://127.0.0.1:9/?day=${run.date-1d}"
        definition: xcron.NewTask = {"schedule": DISTANT_CRON, "callback": {"url": url}}
        task = nodes.put("dated", {**definition, "variables": "url", "alert_after": 3})[0]
        self.assertEqual([task["callback"]["url"], task["variables"], task["alert_after"]], [url, "url", 3])
        task = nodes.update(task["id"], {"variables": "off", "alert_after": None})
        self.assertEqual([task["variables"], task["alert_after"]], ["off", None])
        read: Any = {**definition, "variables": "off", "alert_after": None, "failed_runs": None}
        self.assertEqual(nodes.put("dated", read)[1], "unchanged")
        self.assertEqual(nodes.create(read)["variables"], "off")

    def test_unknown_fields_are_sent_back(self) -> None:
        stored = {"budget": 5, "callback": {"url": "xcron://a/", "proxy": "eu"}, "retry": {"curve": "flat"}}
        with patch.object(nodes, "_send", return_value=(stored, {"xcron-result": "unchanged"})) as send:
            nodes.put("k", typing.cast(Any, nodes.get("7")))
        self.assertEqual(send.call_args.args[2], stored)

    def test_the_schedule_of_a_job_takes_alert_after(self) -> None:
        self.assertRaisesRegex(TypeError, "needs a schedule", lambda: self.app.job(alert_after=4)(echo))
        self.app.job(schedule=DISTANT_CRON, alert_after=4)(echo)
        self.app.sync()
        self.assertEqual(typing.cast(Any, nodes.get(f"key:{self.app.name}:echo"))["alert_after"], 4)

    def test_python_values_in_a_call(self) -> None:
        job = self.app.job(retention=HOUR, limit=None)(echo)
        for key in (0, uuid4()):
            job.schedule(key=key, cron=DISTANT_CRON, timezone=ZoneInfo("Asia/Tokyo"))
            self.assertEqual([job.cancel(key), job.cancel(str(key))], [True, False])
        self.start(self.app)
        self.assertEqual(job.schedule(1, delay=-HOUR).result(60), 1)

    def test_the_delay_of_an_error(self) -> None:
        delays: list[xcron.Duration] = ["5m", "1 min 30s", HOUR, -1]
        self.assertEqual([xcron.SnoozeError(one).delay for one in delays], [300, 90, 3600, 0])
        self.assertRaisesRegex(ValueError, "delay must be seconds", xcron.RetryAfterError, "soon")

    def test_a_wrong_option_fails_in_the_definition(self) -> None:
        cases: list[tuple[str, object]] = [
            ("retyr", {}),
            ("retry", 3),
            ("retry", {"backoff": "2m", "backoff_max": "1m"}),
            ("retry", {"backoff": "21m"}),
            ("retry.attemps", 3),
            ("retry.attempts", "3"),
            ("retention", "30s"),
            ("timeout", "5M"),
            ("timeout", float("inf")),
            ("deadline", []),
            ("overlap", "never"),
            ("priority", True),
            ("alert_after", 0),
            ("alert_after", 101),
            ("variables", "url"),
            ("tags", "mail"),
            ("tags", [1]),
            ("on_failure", "https://example.com"),
            ("on_failure", {}),
            ("ends_at", datetime(2030, 1, 1)),
            ("timezone", timezone(HOUR)),
        ]
        for name, value in cases:
            with self.subTest(name), self.assertRaisesRegex((TypeError, ValueError), f"option {name} of the job echo"):
                self.app.job(schedule=DISTANT_CRON, **nest(name, value))(echo)

    def test_the_rules_match_those_of_the_node(self) -> None:
        ranges: list[tuple[str, float, float, float]] = [(name, 1, most, 1) for name, most in _COUNTS.items()]
        ranges += [(name, _to_seconds(least), _to_seconds(most), 0.001) for name, (least, most) in _DURATIONS.items()]
        for name, least, most, step in ranges:
            task: Any = {"schedule": "in 1h" if name == "retention" else DISTANT_CRON, "misfire": "all"}
            task |= {"callback": {"url": "xcron://options/a"}, "on_failure": {"url": "xcron://options/b"}}
            with self.subTest(name):
                for value in (least, most):
                    nodes.create(task | nest(name, value))
                for value in (least - step, most + step):
                    self.assertRaises(xcron.XcronError, nodes.create, task | nest(name, value))
        self.assertRaisesRegex(
            xcron.XcronError, "backoff_max", nodes.create, task | {"retry": {"backoff": "1200001ms"}}
        )
        known = {*_DURATIONS, *_COUNTS, *_CHOICES, *_TYPES}
        self.assertEqual(xcron.NewTask.__annotations__.keys() - known, {"name", "success_if", "variables"})


if __name__ == "__main__":
    unittest.main()
